//! Measures how many nanoseconds the programs alone need for a packet.

use std::os::fd::{AsFd, BorrowedFd, OwnedFd};

use netsplit_spec::policy::Action;
use probe_ebpf::{
    decode::tcp_flag::ACK,
    frames::{Frame, Network},
};

use crate::{
    Explain, Failure,
    datapaths::{Loaded, PORT, Size},
    kernel::{Kind, load, test_run},
    report::{Better, Goal, Measurement, Missing, Row},
    statistics::median,
    xdp_filter::XdpFilter,
};

const METHOD: &str = "The programs alone, by BPF_PROG_TEST_RUN and the kernel's own timer, contender after contender, \
round after round. Pass and drop: many repeats a call. Reject and reset rewrite the frame, so only the first repeat of a \
call does the work: calls of one repeat, of which the empty program's in the same round is taken off, since the timer \
itself costs more than the program, and the empty program's own cost put back. A near miss goes to the port that is cut, from a peer that is not. Rules hold on `lo`, where test runs \
arrive. The ratio is to the empty program.";

/// The goals. The first two are nanoseconds above the empty program. The third is how much more the largest ruleset may cost
/// than the smallest.
const UNCONCERNED_NS: f64 = 20.0;
const DROP_NS: f64 = 40.0;
const GROWTH: f64 = 1.10;

const SMALL: Size = Size { rules: 1, peers: 1 };

const EMPTY: &str = "empty program";

const XDP_FILTER: &str = "xdp-filter";

/// One program with one frame.
struct Contender<'a> {
    case: &'static str,
    who: String,
    size: String,
    kind: Kind,
    program: BorrowedFd<'a>,
    frame: &'a [u8],
    /// The verdict that the program must return. Any other verdict means that another path was measured.
    verdict: u32,
    /// Whether the program rewrites the frame. If so, only the first run of a call does the work.
    rewrites: bool,
}

/// The frames that the programs get.
struct Frames {
    /// A frame that the cut hits.
    hit: Vec<u8>,
    /// The same frame from another peer.
    near: Vec<u8>,
    /// A frame to another port.
    missed: Vec<u8>,
}

/// Datapaths with one action, at both hooks.
struct Ours {
    case: &'static str,
    size: Size,
    rewrites: bool,
    loaded: [(Kind, Loaded); 2],
}

impl Ours {
    fn new(case: &'static str, action: Action, size: Size) -> Result<Self, Failure> {
        let loaded = [
            (Kind::Xdp, Loaded::new(Kind::Xdp, size.rules(action))?),
            (Kind::Tc, Loaded::new(Kind::Tc, size.rules(action))?),
        ];
        Ok(Self { case, size, rewrites: action != Action::Drop, loaded })
    }
}

pub(crate) fn measure(quick: bool) -> Result<(Measurement, Vec<Goal>), Failure> {
    let sizes: &[Size] = if quick {
        &[SMALL, Size { rules: 256, peers: 1000 }]
    } else {
        &[
            SMALL,
            Size { rules: 256, peers: 256 },
            Size { rules: 1, peers: 100_000 },
            Size { rules: 256, peers: 100_000 },
        ]
    };
    let mut ours = Vec::new();
    for &size in sizes {
        ours.push(Ours::new("drop", Action::Drop, size)?);
    }
    ours.push(Ours::new("reject", Action::Reject, SMALL)?);
    ours.push(Ours::new("reset", Action::Reset, SMALL)?);
    let filter = XdpFilter::load(PORT);
    let empty = |kind| load(kind, kind.passes()).explain("the empty program does not load");
    let empties = [(Kind::Xdp, empty(Kind::Xdp)?), (Kind::Tc, empty(Kind::Tc)?)];
    let near = Network::V4 { source: [10, 0, 0, 9], destination: [10, 0, 0, 1], options: 0 };
    let frames = Frames {
        hit: Frame::tcp(40000, PORT, ACK).bytes(),
        near: Frame { network: near, ..Frame::tcp(40000, PORT, ACK) }.bytes(),
        missed: Frame::tcp(40000, 80, ACK).bytes(),
    };
    let contenders = contenders(&ours, filter.as_ref().ok(), &empties, &frames);
    let samples = race(quick, &contenders)?;
    let rows = rows(&contenders, &samples);
    let goals = goals(&rows, sizes);
    let measurement = Measurement {
        name: "packet",
        title: "Nanoseconds a packet",
        unit: "ns",
        better: Better::Lower,
        method: METHOD,
        rows,
        missing: filter.err().map(|failure| Missing::everywhere(XDP_FILTER, &failure)).into_iter().collect(),
    };
    Ok((measurement, goals))
}

fn contenders<'a>(
    ours: &'a [Ours],
    filter: Option<&'a XdpFilter>,
    empties: &'a [(Kind, OwnedFd)],
    Frames { hit, near, missed }: &'a Frames,
) -> Vec<Contender<'a>> {
    let mut all = Vec::new();
    for (kind, empty) in empties {
        all.extend([false, true].map(|rewrites| Contender {
            case: "pass",
            who: format!("{EMPTY}, {}", kind.name()),
            size: String::new(),
            kind: *kind,
            program: empty.as_fd(),
            frame: missed,
            verdict: kind.passes(),
            rewrites,
        }));
    }
    if let Some(filter) = filter {
        let (kind, program) = (Kind::Xdp, filter.program());
        for (case, frame, verdict) in [("pass", missed, kind.passes()), ("drop", hit, kind.drops())] {
            let (who, size) = (XDP_FILTER.to_owned(), "1 port".to_owned());
            all.push(Contender { case, who, size, kind, program, frame, verdict, rewrites: false });
        }
    }
    for Ours { case, size, rewrites, loaded } in ours {
        for (kind, loaded) in loaded {
            let one = |case, frame: &'a [u8], verdict| Contender {
                case,
                who: format!("netsplit, {}", kind.name()),
                size: size.text(),
                kind: *kind,
                program: loaded.program(),
                frame,
                verdict,
                rewrites: *rewrites,
            };
            if !rewrites {
                all.push(one("pass", missed, kind.passes()));
                all.push(one("near miss", near, kind.passes()));
            }
            all.push(one(case, hit, if *rewrites { kind.answers() } else { kind.drops() }));
        }
    }
    all
}

/// Runs the contenders in turn. Returns the nanoseconds of each round for each contender.
fn race(quick: bool, contenders: &[Contender<'_>]) -> Result<Vec<Vec<f64>>, Failure> {
    let (rounds, repeats, calls) = if quick { (20, 10_000, 200) } else { (150, 50_000, 1000) };
    let mut samples = vec![Vec::with_capacity(rounds); contenders.len()];
    for _ in 0..rounds {
        for (contender, samples) in contenders.iter().zip(&mut samples) {
            samples.push(if contender.rewrites {
                let each = (0..calls).map(|_| contender.run(1)).collect::<Result<Vec<_>, _>>()?;
                median(&each).unwrap_or(0.0)
            } else {
                contender.run(repeats)?
            });
        }
    }
    Ok(samples)
}

impl Contender<'_> {
    fn run(&self, repeats: u32) -> Result<f64, Failure> {
        let what = || format!("{} of {} ({})", self.case, self.who, self.size);
        let ran = test_run(&self.program, self.frame, repeats).explain(what())?;
        if ran.verdict != self.verdict {
            return Err(Failure::new(format!("{}: verdict {}, not {}", what(), ran.verdict, self.verdict)));
        }
        Ok(f64::from(ran.ns))
    }

    fn is_empty_program(&self) -> bool {
        self.who.starts_with(EMPTY)
    }
}

fn rows(contenders: &[Contender<'_>], samples: &[Vec<f64>]) -> Vec<Row> {
    let empty = |kind: Kind, rewrites: bool| {
        let found = contenders
            .iter()
            .position(|it| it.is_empty_program() && it.kind == kind && it.rewrites == rewrites);
        found.map_or(&[][..], |at| &samples[at])
    };
    let mut rows = Vec::new();
    for (contender, samples) in contenders.iter().zip(samples) {
        let base = empty(contender.kind, false);
        if contender.rewrites && contender.is_empty_program() {
            continue;
        }
        let samples: Vec<_> = if contender.rewrites {
            let calls = empty(contender.kind, true).iter().zip(base);
            samples.iter().zip(calls).map(|(all, (call, base))| all - call + base).collect()
        } else {
            samples.clone()
        };
        let above: Vec<_> = samples.iter().zip(base).map(|(ns, base)| ns - base).collect();
        let row = Row::of(contender.case, &contender.who, &contender.size, &samples);
        rows.extend(row.map(|row| Row { above: median(&above), ..row.against(base) }));
    }
    rows
}

fn goals(rows: &[Row], sizes: &[Size]) -> Vec<Goal> {
    let mut goals = Vec::new();
    for (case, limit, traffic) in [
        ("pass", UNCONCERNED_NS, "traffic that no rule concerns"),
        ("drop", DROP_NS, "a drop with its counters"),
    ] {
        for kind in [Kind::Xdp, Kind::Tc] {
            let hook = kind.name();
            let who = format!("netsplit, {hook}");
            let of = |size: &Size| {
                let fits = |row: &&Row| row.case == case && row.contender == who && row.size == size.text();
                rows.iter().find(fits)
            };
            let all: Vec<_> = sizes.iter().filter_map(of).collect();
            let above = all.iter().filter_map(|row| row.above).fold(f64::MIN, f64::max);
            goals.push(Goal {
                what: format!(
                    "{hook}: {traffic} costs at most {limit} ns above the empty program, at any size"
                ),
                figure: format!("{above:.1} ns"),
                met: above <= limit,
            });
            if let (Some(small), Some(large)) = (all.first(), all.last()) {
                let (large_ns, small_ns) = (large.figures.median, small.figures.median);
                let growth = large_ns / small_ns;
                let [most, more] = [GROWTH, growth].map(|factor| (factor - 1.0) * 100.0);
                let sizes = format!("with {} than with {}", large.size, small.size);
                goals.push(Goal {
                    what: format!("{hook}: {traffic} costs at most {most:.0} % more {sizes}"),
                    figure: format!("{more:+.1} %, {large_ns:.1} ns against {small_ns:.1} ns"),
                    met: growth <= GROWTH,
                });
            }
        }
    }
    goals
}
