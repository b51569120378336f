//! Measures the time from the call of apply to the first packet that is dropped, and from the call of revert to the first
//! packet that passes again.

mod contender;
mod line;

use std::time::{Duration, Instant};

use netsplit_cut::cut::Guard;
use netsplit_host::within;
use netsplit_protocol::cut::BackendChoice;

use self::{
    contender::{CommandLine, Conditions, Contender, IPTABLES, Library, others},
    line::Line,
};
use crate::{
    Explain, Failure,
    harness::Pair,
    report::{Better, Goal, Measurement, Missing, Row},
    statistics::Summary,
};

const METHOD: &str = "A sender in another namespace sends a UDP packet over veth every 10 µs, each with a number. The node \
applies and reverts, contender after contender; the first three packets in a row that do not arrive, or do again, say when \
it was in force, by the sender's clock. \"Cold\": no datapath is loaded yet. \"Warm\": another cut already holds it. \
\"Return\" is when the call or the process was done. The shell loop drops ten peers, the sender last. The ratio is to one \
iptables call.";

/// The goal for netsplit as a library, as a running controller uses it.
const CONTROLLER_MS: f64 = 1.0;

const CASES: [&str; 4] =
    ["apply to first drop", "apply to return", "revert to first pass", "revert to return"];

/// A contender with a cable of its own.
struct Rig {
    contender: Box<dyn Contender>,
    line: Line,
    // Fields are dropped in this order, so the cut is reverted before `pair` removes its namespaces.
    _surroundings: Option<Guard>,
    pair: Pair,
    samples: [Vec<f64>; 4],
    spent: Duration,
    /// The failure that excluded this contender.
    failed: Option<Failure>,
}

pub(crate) fn measure(quick: bool) -> Result<(Measurement, Vec<Goal>), Failure> {
    // A slow contender, such as one that loads programs each time, gets fewer rounds.
    let (rounds, patience) = if quick { (3, 2) } else { (200, 20) };
    let folder = tempfile::tempdir().explain("a folder")?;
    let mut contenders = others(folder.path())?;
    for choice in [BackendChoice::Xdp, BackendChoice::Tc, BackendChoice::Nft] {
        for warm in [true, false] {
            let conditions = Conditions { choice, warm };
            contenders.push(Box::new(Library { conditions, cut: None }));
            contenders.push(Box::new(CommandLine { conditions, cut: String::new() }));
        }
    }
    let mut rigs = contenders.into_iter().map(Rig::new).collect::<Result<Vec<_>, _>>()?;
    for round in 0..rounds {
        for rig in &mut rigs {
            if rig.failed.is_none() && (round < 3 || rig.spent < Duration::from_secs(patience)) {
                rig.failed = rig.once().err();
            }
        }
    }
    let (well, failed): (Vec<_>, Vec<_>) = rigs.iter().partition(|rig| rig.failed.is_none());
    let rows = rows(&well);
    let goals = goals(&rows);
    let measurement = Measurement {
        name: "reaction",
        title: "From the call to the first packet",
        unit: "ms",
        better: Better::Lower,
        method: METHOD,
        rows,
        missing: failed
            .iter()
            .filter_map(|rig| Some(Missing::everywhere(rig.contender.name(), rig.failed.as_ref()?)))
            .collect(),
    };
    Ok((measurement, goals))
}

impl Rig {
    fn new(contender: Box<dyn Contender>) -> Result<Self, Failure> {
        let pair = Pair::new();
        let line = Line::new(&pair)?;
        let surroundings = within(&pair.node_target(), || contender.surroundings());
        Ok(Self {
            contender,
            line,
            _surroundings: surroundings.explain("the node's namespace")?,
            pair,
            samples: Default::default(),
            spent: Duration::ZERO,
            failed: None,
        })
    }

    /// Applies and reverts once, from inside the node's namespace, so that entering it is not measured.
    fn once(&mut self) -> Result<(), Failure> {
        let began = Instant::now();
        let Self { contender, line, samples, .. } = self;
        let named = |name: String| move |error| Failure::new(format!("{name}: {error}"));
        let times = within(&self.pair.node_target(), || {
            let cut = line.watch(true, || contender.apply()).map_err(named(contender.name()))?;
            let healed = line.watch(false, || contender.revert()).map_err(named(contender.name()))?;
            Ok([cut.in_force, cut.returned, healed.in_force, healed.returned])
        });
        for (samples, time) in samples.iter_mut().zip(times.explain("the node's namespace")??) {
            samples.push(time.as_secs_f64() * 1e3);
        }
        self.spent += began.elapsed();
        Ok(())
    }
}

fn rows(rigs: &[&Rig]) -> Vec<Row> {
    let iptables = rigs.iter().find(|rig| rig.contender.name() == IPTABLES);
    let mut rows = Vec::new();
    for (which, case) in CASES.iter().enumerate() {
        let reference = iptables.map_or(&[][..], |rig| &rig.samples[which]);
        let all = rigs.iter().filter_map(|rig| Row::of(case, &rig.contender.name(), "", &rig.samples[which]));
        rows.extend(all.map(|row| row.against(reference)));
    }
    rows
}

fn goals(rows: &[Row]) -> Vec<Goal> {
    let mut goals = Vec::new();
    for Row { case, contender, figures: Summary { median, .. }, ratio, .. } in rows {
        if contender.starts_with("netsplit library") && case.contains("first") {
            goals.push(Goal {
                what: format!("{contender}: {case} takes less than {CONTROLLER_MS} ms at the median"),
                figure: format!("{median:.2} ms"),
                met: *median < CONTROLLER_MS,
            });
        }
        if contender.starts_with("netsplit command")
            && case.contains("return")
            && let Some(ratio) = ratio
        {
            let (limit, calls) = if contender.contains("nft") {
                (20.0, "20 iptables calls")
            } else {
                (1.0, "one iptables call")
            };
            goals.push(Goal {
                what: format!("{contender}: {case} is no slower than {calls}"),
                figure: format!("{median:.2} ms, {ratio:.2} times as long"),
                met: *ratio <= limit,
            });
        }
    }
    goals
}
