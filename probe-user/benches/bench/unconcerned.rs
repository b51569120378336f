//! Measures traffic that no rule concerns, with and without netsplit on its path.

use std::{
    io::{self, Read, Write},
    net::{TcpListener, TcpStream},
    thread,
    time::{Duration, Instant},
};

use netsplit_cut::cut::Guard;
use netsplit_host::within;
use netsplit_protocol::cut::BackendChoice;
use netsplit_spec::policy::PlannedRule;

use crate::{
    Explain, Failure,
    cuts::for_an_hour,
    harness::{self, Pair},
    report::{Better, Goal, Measurement, Row},
    statistics::median,
};

const METHOD: &str = "One TCP connection over veth, each way of attaching with a pair of namespaces of its own, in turn: a \
stream for a while, then one byte to and fro. A cut of another port is in force, or of 200 with a rule each. \"Without, again\" is a second pair \
without netsplit: how far it is from the first is what this machine cannot tell apart. The ratio is to the one without, \
round by round, at the median.";

/// The goal: how much slower traffic with netsplit may be than traffic without it.
const WITHIN: f64 = 0.02;

/// The same for a stream past nft, which has no goal for round trips.
const WITHIN_BY_NFT: f64 = 0.05;

const BY_NFT: &str = "netsplit, nft, 200 rules";

const WITHOUT: &str = "without";

const CASES: [(&str, &str); 2] = [("stream", "MiB/s"), ("round trip", "µs")];

struct Rig {
    name: &'static str,
    client: TcpStream,
    server: TcpStream,
    // Fields are dropped in this order, so the cut is reverted before `_pair` removes its namespaces.
    _cut: Option<Guard>,
    _pair: Pair,
}

pub(crate) fn measure(quick: bool) -> Result<(Measurement, Vec<Goal>), Failure> {
    let (rounds, slice) = if quick { (5, 50) } else { (60, 100) };
    let slice = Duration::from_millis(slice);
    let ways = [
        (WITHOUT, None),
        ("without, again", None),
        ("netsplit, xdp", Some((BackendChoice::Xdp, 1))),
        ("netsplit, tc", Some((BackendChoice::Tc, 1))),
        ("netsplit, tc, 200 rules", Some((BackendChoice::Tc, 200))),
        (BY_NFT, Some((BackendChoice::Nft, 200))),
    ];
    let mut rigs = Vec::new();
    for (name, choice) in ways {
        rigs.push(Rig::new(name, choice)?);
    }
    let mut samples = vec![<[Vec<f64>; 2]>::default(); rigs.len()];
    for _ in 0..rounds {
        for (rig, samples) in rigs.iter().zip(&mut samples) {
            samples[0].push(rig.stream(slice).explain("a TCP stream")?);
            samples[1].push(rig.round_trip(slice).explain("a round trip")?);
        }
    }
    let (mut rows, mut goals) = (Vec::new(), Vec::new());
    for (which, (case, unit)) in CASES.iter().enumerate() {
        for (rig, all) in rigs.iter().zip(&samples) {
            let ratios: Vec<_> =
                all[which].iter().zip(&samples[0][which]).map(|(with, without)| with / without).collect();
            let row = Row::of(&format!("{case}, {unit}"), rig.name, "", &all[which]);
            let Some((row, ratio)) = row.zip(median(&ratios)) else { continue };
            rows.push(Row { ratio: Some(ratio), ..row });
            if rig.name.starts_with("netsplit") && (rig.name != BY_NFT || which == 0) {
                let within = if rig.name == BY_NFT { WITHIN_BY_NFT } else { WITHIN };
                // It is not a failure if traffic with netsplit is faster.
                let worse = if which == 0 { 1.0 - ratio } else { ratio - 1.0 };
                let percent = within * 100.0;
                goals.push(Goal {
                    what: format!("{}: {case} of unconcerned traffic within {percent:.0} %", rig.name),
                    figure: format!("{:+.1} %", (ratio - 1.0) * 100.0),
                    met: worse <= within,
                });
            }
        }
    }
    let measurement = Measurement {
        name: "unconcerned",
        title: "Traffic that is not concerned",
        unit: "as the case says",
        better: Better::Higher,
        method: METHOD,
        rows,
        missing: Vec::new(),
    };
    Ok((measurement, goals))
}

impl Rig {
    fn new(name: &'static str, choice: Option<(BackendChoice, u16)>) -> Result<Self, Failure> {
        let pair = Pair::new();
        // The ports are apart, so that they make no range.
        let rule = |number: u16| PlannedRule { ports: harness::port(5432 + 2 * number), ..harness::rule() };
        let cut = choice.map(|(choice, rules)| {
            harness::cut(&for_an_hour(choice, pair.node_target(), (0..rules).map(rule).collect()))
        });
        let listener = within(&pair.node_target(), || TcpListener::bind((Pair::V4, 7000)));
        let listener = listener.explain("the node's namespace")?.explain("a listener")?;
        let client = within(&pair.peer_target(), || TcpStream::connect((Pair::V4, 7000)));
        let client = client.explain("the peer's namespace")?.explain("a connection")?;
        let (server, _) = listener.accept().explain("a connection")?;
        for end in [&client, &server] {
            end.set_nodelay(true).explain("a connection")?;
        }
        Ok(Self { name, client, server, _cut: cut, _pair: pair })
    }

    /// Returns the MiB per second in one direction.
    #[expect(clippy::cast_precision_loss, reason = "far below 2^52")]
    fn stream(&self, slice: Duration) -> io::Result<f64> {
        const PIECE: usize = 1 << 16;
        let began = Instant::now();
        let (sent, took) = thread::scope(|scope| {
            let sender = scope.spawn(|| {
                let piece = vec![1_u8; PIECE];
                let mut sent = 0_u64;
                while began.elapsed() < slice {
                    (&self.client).write_all(&piece)?;
                    sent += PIECE as u64;
                }
                // A zero marks the end of the stream, because the connection is used again.
                (&self.client).write_all(&[0])?;
                io::Result::Ok(sent)
            });
            let mut piece = vec![0_u8; PIECE];
            loop {
                let read = (&self.server).read(&mut piece)?;
                if read == 0 || piece[read - 1] == 0 {
                    break;
                }
            }
            let took = began.elapsed();
            let sent = sender.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))?;
            io::Result::Ok((sent, took))
        })?;
        Ok(sent as f64 / f64::from(1 << 20) / took.as_secs_f64())
    }

    /// Returns the microseconds that a byte needs to the server and back, at the median.
    fn round_trip(&self, slice: Duration) -> io::Result<f64> {
        let began = Instant::now();
        thread::scope(|scope| {
            let echo = scope.spawn(|| {
                let mut byte = [0];
                loop {
                    (&self.server).read_exact(&mut byte)?;
                    (&self.server).write_all(&byte)?;
                    if byte == [0] {
                        return io::Result::Ok(());
                    }
                }
            });
            let (mut trips, mut last) = (Vec::new(), false);
            while !last {
                last = began.elapsed() >= slice;
                let mut byte = [u8::from(!last)];
                let sent = Instant::now();
                (&self.client).write_all(&byte)?;
                (&self.client).read_exact(&mut byte)?;
                trips.push(sent.elapsed().as_secs_f64() * 1e6);
            }
            echo.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))?;
            Ok(median(&trips).unwrap_or(0.0))
        })
    }
}
