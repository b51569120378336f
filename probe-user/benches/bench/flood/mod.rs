//! Measures packets per second over veth, past the same cut made by netsplit, iptables and nft.

mod contender;
mod sender;

use std::time::{Duration, Instant};

use netsplit_cut::cut::Guard;
use netsplit_host::within;
use netsplit_spec::cluster::Target;

use self::{
    contender::{Contender, MISSED_PORT, PORT, source},
    sender::{Sender, Template},
};
use crate::{
    Explain, Failure,
    harness::{self, Pair},
    report::{Better, Goal, Measurement, Missing, Row, some},
};

const METHOD: &str = "A flood of UDP over veth, from one namespace to another; packets are counted at the node's interface \
and, those that pass, at its UDP. \"Frames\" are sent as a driver would (live frames of BPF_PROG_TEST_RUN, no skb until the \
node makes one), on one processor that also receives them, so that the figure is the cost of both; not every kernel does \
that. \"Sockets\" are two packet sockets with a thread each, as every kernel has them, whose skbs are the sender's main cost; \
native XDP on veth has to copy each. Packets hit come from entries spread over the list; \"unconcerned\" ones go to \
another port. iptables has a rule for each entry, nft a set. Each contender has a pair of namespaces of its own, in turn. \
The ratio is to no filter at all.";

const BASELINE: &str = "no filter";

pub(crate) fn measure(quick: bool) -> (Measurement, Vec<Goal>) {
    let (sizes, rounds): (&[usize], _) = if quick { (&[1, 100], 1) } else { (&[1, 100, 1000, 10_000], 15) };
    let (mut rows, mut missing) = (Vec::new(), Vec::new());
    for &entries in sizes {
        let (figures, lacking) = of_size(entries, rounds);
        rows.extend(figures);
        missing.extend(lacking);
    }
    let goals = goals(&rows, sizes);
    let measurement = Measurement {
        name: "flood",
        title: "Packets a second over veth",
        unit: "thousands a second",
        better: Better::Higher,
        method: METHOD,
        rows,
        missing,
    };
    (measurement, goals)
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Case {
    HitFrames,
    HitSockets,
    UnconcernedFrames,
    UnconcernedSockets,
}

impl Case {
    const ALL: [Self; 4] =
        [Self::HitFrames, Self::HitSockets, Self::UnconcernedFrames, Self::UnconcernedSockets];

    const fn words(self) -> &'static str {
        match self {
            Self::HitFrames => "hit, frames",
            Self::HitSockets => "hit, sockets",
            Self::UnconcernedFrames => "unconcerned, frames",
            Self::UnconcernedSockets => "unconcerned, sockets",
        }
    }

    const fn is_hit(self) -> bool {
        matches!(self, Self::HitFrames | Self::HitSockets)
    }
}

/// The packets per second in each round, in thousands, or the failure that ended the measurement.
type Samples = Result<Vec<f64>, Failure>;

/// A node with one contender's filter in force, and the sender at the other end of the cable.
struct Rig {
    name: String,
    pair: Pair,
    sender: Sender,
    _cut: Option<Guard>,
    samples: [Samples; 4],
}

fn of_size(entries: usize, rounds: usize) -> (Vec<Row>, Vec<Missing>) {
    let (mut rigs, mut missing) = (Vec::new(), Vec::new());
    for contender in Contender::all() {
        match Rig::new(contender, entries) {
            Ok(rig) => rigs.push(rig),
            Err(failure) => {
                missing
                    .push(Missing { size: size(entries), ..Missing::everywhere(contender.name(), &failure) });
            }
        }
    }
    for _ in 0..rounds {
        for (case, which) in Case::ALL.into_iter().zip(0..) {
            for rig in &mut rigs {
                // A case that failed once is not tried again.
                if rig.samples[which].is_err() {
                    continue;
                }
                let rate = rig.rate(case, entries);
                match (&mut rig.samples[which], rate) {
                    (Ok(samples), Ok(rate)) => samples.push(rate / 1e3),
                    (samples, Err(failure)) => *samples = Err(failure),
                    (Err(_), Ok(_)) => {}
                }
            }
        }
    }
    let mut rows = Vec::new();
    for (case, which) in Case::ALL.into_iter().zip(0..) {
        let baseline =
            rigs.iter().find(|rig| rig.name == BASELINE).and_then(|rig| rig.samples[which].as_deref().ok());
        for rig in &rigs {
            let (case, contender, size) = (case.words().to_owned(), rig.name.clone(), size(entries));
            match &rig.samples[which] {
                Err(failure) => missing.push(Missing { case, contender, size, reason: failure.to_string() }),
                Ok(samples) => {
                    let row = Row::of(&case, &contender, &size, samples);
                    rows.extend(row.map(|row| row.against(baseline.unwrap_or_default())));
                }
            }
        }
    }
    (rows, missing)
}

fn size(entries: usize) -> String {
    some(entries, "entry", "entries")
}

impl Rig {
    fn new(contender: Contender, entries: usize) -> Result<Self, Failure> {
        let pair = Pair::new();
        pair.exec("ethtool -K eth0 gro on");
        pair.exec(&format!("ip route add default via {}", Pair::PEER_V4));
        let cut = within(&pair.node_target(), || contender.put_in_force(entries))
            .explain("the node's namespace")??;
        let sender = Sender::new(&pair)?;
        let (name, samples) = (contender.name(), [const { Ok(Vec::new()) }; 4]);
        Ok(Self { name, pair, sender, _cut: cut, samples })
    }

    /// Returns how many packets per second arrived at the node. Fails if the node did not drop or pass them as the case
    /// expects.
    #[expect(clippy::cast_precision_loss, reason = "far below 2^52")]
    fn rate(&self, case: Case, entries: usize) -> Result<f64, Failure> {
        const SLICE: Duration = Duration::from_millis(40);
        let (arrived, passed) = (self.arrived()?, self.passed()?);
        // The sources are in the middle of each quarter of the list.
        let templates = [1, 3, 5, 7].map(|eighth| Template {
            source: source(entries, entries * eighth / 8),
            port: if case.is_hit() { PORT } else { MISSED_PORT },
        });
        let took = match case {
            Case::HitSockets | Case::UnconcernedSockets => {
                let began = Instant::now();
                self.sender.by_sockets(&templates, 2 * SLICE)?;
                began.elapsed().as_secs_f64()
            }
            Case::HitFrames | Case::UnconcernedFrames => {
                let (sent, took) = self.sender.by_frames(&templates, SLICE)?;
                let arrived = self.arrived()? - arrived;
                if arrived * 100 < sent * 95 {
                    let what = format!("{sent} frames were sent and {arrived} arrived");
                    return Err(self.odd(case, entries, &what));
                }
                took
            }
        };
        let arrived = self.arrived()? - arrived;
        let filtered = case.is_hit() && self.name != BASELINE;
        // On a busy machine, up to 256 packets that count as arrived still wait in the ring of the veth.
        let deadline = Instant::now() + Duration::from_secs(5);
        while !filtered && (self.passed()? - passed) * 100 < arrived * 95 && Instant::now() < deadline {
            std::thread::sleep(SLICE);
        }
        let passed = self.passed()? - passed;
        let well = if filtered { passed * 100 < arrived } else { passed * 100 >= arrived * 95 };
        if arrived < 100 || !well {
            return Err(self.odd(case, entries, &format!("{arrived} packets arrived and {passed} passed")));
        }
        Ok(arrived as f64 / took)
    }

    fn odd(&self, case: Case, entries: usize, what: &str) -> Failure {
        Failure::new(format!("{}, {}, {}: {what}", self.name, case.words(), size(entries)))
    }

    /// Returns how many packets have arrived at the node's interface so far.
    fn arrived(&self) -> Result<u64, Failure> {
        let output = harness::run("ip", &["-n", &self.pair.node, "-s", "-j", "link", "show", "eth0"]);
        let output: serde_json::Value = serde_json::from_str(&output).explain("the interface's counters")?;
        output[0]["stats64"]["rx"]["packets"].as_u64().ok_or_else(|| Failure::new("no counter of packets"))
    }

    /// Returns how many packets have reached the node's UDP so far, whether or not they were read (`/proc/net/snmp`).
    fn passed(&self) -> Result<u64, Failure> {
        let read = || std::fs::read_to_string("/proc/thread-self/net/snmp");
        let text = within(&self.pair.node_target(), read).explain("the node's namespace")?;
        let text = text.explain("the node's counters")?;
        let mut udp = text.lines().filter_map(|line| line.strip_prefix("Udp: "));
        let (names, values) = udp.next().zip(udp.next()).ok_or_else(|| Failure::new("no counters of UDP"))?;
        let all = names.split_whitespace().zip(values.split_whitespace());
        let ours = all.filter(|(name, _)| ["InDatagrams", "NoPorts", "InErrors"].contains(name));
        Ok(ours.filter_map(|(_, value)| value.parse::<u64>().ok()).sum())
    }
}

/// A node that can be flooded from one source, for a cut that the caller makes.
pub(crate) struct Flooded(Rig);

impl Flooded {
    pub(crate) fn new() -> Result<Self, Failure> {
        Ok(Self(Rig { name: "netsplit".to_owned(), ..Rig::new(Contender::None, 1)? }))
    }

    pub(crate) fn target(&self) -> Target {
        self.0.pair.node_target()
    }

    /// Returns the time that one packet takes, at the port that is cut or at another one.
    pub(crate) fn nanoseconds(&self, is_hit: bool) -> Result<f64, Failure> {
        Ok(1e9 / self.0.rate(if is_hit { Case::HitSockets } else { Case::UnconcernedSockets }, 1)?)
    }
}

fn goals(rows: &[Row], sizes: &[usize]) -> Vec<Goal> {
    let mut goals = Vec::new();
    for &entries in sizes {
        for case in [Case::HitFrames, Case::HitSockets] {
            let here = || rows.iter().filter(|row| row.size == size(entries) && row.case == case.words());
            let is_ours = |row: &&Row| row.contender.starts_with("netsplit");
            let others = || here().filter(|row| !is_ours(row) && row.contender != BASELINE);
            let best = others().max_by(|a, b| a.figures.median.total_cmp(&b.figures.median));
            let Some(best) = best else { continue };
            for row in here().filter(is_ours) {
                let ratio = row.figures.median / best.figures.median;
                goals.push(Goal {
                    what: format!("{}: ahead of all others, {}, {}", row.contender, row.case, row.size),
                    figure: format!("{ratio:.2} times {}", best.contender),
                    met: ratio >= 1.0,
                });
            }
        }
    }
    goals
}
