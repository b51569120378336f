//! Measures this netsplit beside another build of it, such as that of an earlier commit.

use std::{
    path::Path,
    process::Command,
    time::{Duration, Instant},
};

use aya::programs::ProgramInfo;
use netsplit_cut::backend::datapath::program_names;
use netsplit_spec::cluster::Target;
use probe_ebpf::{decode::tcp_flag::ACK, frames::Frame};

use crate::{
    Explain, Failure,
    flood::Flooded,
    harness::{Pair, output_of, pins_of},
    kernel::{Kind, test_run},
    report::{Better, Measurement, Row},
};

const METHOD: &str = "Both commands make the same cut, each in a namespace of its own, and take turns round by round. A packet by XDP or TC is \
the program alone, by BPF_PROG_TEST_RUN. A packet by nft is its share of a flood of UDP over veth, the sending included. An apply is the time \
until the command returns. \"Cold\": no datapath is loaded yet. \"Warm\": another cut already holds it. The ratio is to the other build.";

/// One build of the command.
#[derive(Clone, Copy)]
struct Build<'p>(&'p Path);

/// A cut of one build, which ends when this is dropped.
struct InForce<'p> {
    build: Build<'p>,
    id: String,
}

impl<'p> Build<'p> {
    fn apply(self, on: &Target, rule: &str) -> Result<InForce<'p>, Failure> {
        let mut apply = Command::new(self.0);
        apply.args(["apply", "--action", "drop", "--for", "1h", "--on", &on.to_string()]);
        let output = output_of(apply.args(rule.split_whitespace()));
        if output.code != Some(0) {
            return Err(Failure::new(format!("{}: {}", self.0.display(), output.complaint())));
        }
        Ok(InForce { build: self, id: output.out.trim().to_owned() })
    }
}

impl Drop for InForce<'_> {
    fn drop(&mut self) {
        output_of(Command::new(self.build.0).args(["revert", &self.id]));
    }
}

/// The two builds, the other one first.
struct Race<'p> {
    builds: [Build<'p>; 2],
    rounds: usize,
    rows: Vec<Row>,
}

pub(crate) fn measure(other: &Path, quick: bool) -> Result<Measurement, Failure> {
    let builds = [Build(other), Build(Path::new(env!("CARGO_BIN_EXE_netsplit")))];
    let mut race = Race { builds, rounds: if quick { 3 } else { 60 }, rows: Vec::new() };
    for kind in [Kind::Xdp, Kind::Tc] {
        race.programs(kind)?;
    }
    race.flood("a named port", "--protocol udp --ports 7000", true)?;
    race.flood("all ports", "--protocol any --peers 10.99.0.2", false)?;
    for backend in ["xdp", "tc", "nft"] {
        for is_warm in [false, true] {
            race.apply(backend, is_warm)?;
        }
    }
    Ok(Measurement {
        name: "against",
        title: "This build beside another",
        unit: "as the case says",
        better: Better::Lower,
        method: METHOD,
        rows: race.rows,
        missing: Vec::new(),
    })
}

impl Race<'_> {
    /// Takes samples of the builds in turn. `sample` gets the index of a build.
    fn run(&mut self, case: &str, sample: impl Fn(usize) -> Result<f64, Failure>) -> Result<(), Failure> {
        let (mut of_other, mut of_this) = (Vec::new(), Vec::new());
        for _ in 0..self.rounds {
            of_other.push(sample(0)?);
            of_this.push(sample(1)?);
        }
        self.rows.extend(Row::of(case, "the other build", "", &of_other));
        self.rows.extend(Row::of(case, "this build", "", &of_this).map(|row| row.against(&of_other)));
        Ok(())
    }

    fn programs(&mut self, kind: Kind) -> Result<(), Failure> {
        let [xdp, tc, _] = program_names();
        let (backend, name) = if matches!(kind, Kind::Xdp) { ("xdp", xdp) } else { ("tc", tc) };
        let (pairs, mut cuts, mut programs) = ([Pair::new(), Pair::new()], Vec::new(), Vec::new());
        for (build, pair) in self.builds.iter().zip(&pairs) {
            // Test runs arrive on `lo`.
            let rule = format!("--ports 5432 --peers 10.0.0.2 --interfaces * --backend {backend}");
            cuts.push(build.apply(&pair.node_target(), &rule)?);
            let program = ProgramInfo::from_pin(pins_of(&pair.node_target()).join(name)).explain(name)?;
            programs.push(program.fd().explain(name)?);
        }
        for (case, port, verdict) in [("pass", 80, kind.passes()), ("drop", 5432, kind.drops())] {
            let frame = Frame::tcp(40000, port, ACK).bytes();
            self.run(&format!("{case} by {}, ns", kind.name()), |build| {
                let ran = test_run(&programs[build], &frame, 50_000).explain(case)?;
                if ran.verdict != verdict {
                    return Err(Failure::new(format!("{case}: verdict {}, not {verdict}", ran.verdict)));
                }
                Ok(f64::from(ran.ns))
            })?;
        }
        Ok(())
    }

    /// Only a rule that `spares_a_port` lets a part of the flood pass.
    fn flood(&mut self, title: &str, rule: &str, spares_a_port: bool) -> Result<(), Failure> {
        let (nodes, mut cuts) = ([Flooded::new()?, Flooded::new()?], Vec::new());
        for (build, node) in self.builds.iter().zip(&nodes) {
            cuts.push(build.apply(&node.target(), &format!("{rule} --backend nft"))?);
        }
        if spares_a_port {
            self.run("pass by nft, ns", |build| nodes[build].nanoseconds(false))?;
        }
        self.run(&format!("drop by nft, {title}, ns"), |build| nodes[build].nanoseconds(true))
    }

    fn apply(&mut self, backend: &str, is_warm: bool) -> Result<(), Failure> {
        let (builds, pairs, mut others) = (self.builds, [Pair::new(), Pair::new()], Vec::new());
        for (build, pair) in builds.iter().zip(&pairs).filter(|_| is_warm) {
            others.push(build.apply(&pair.node_target(), &format!("--ports 7001 --backend {backend}"))?);
        }
        let case = format!("apply by {backend}, {}, ms", if is_warm { "warm" } else { "cold" });
        self.run(&case, |build| {
            // The kernel frees what the last revert has removed.
            std::thread::sleep(Duration::from_millis(50));
            let (target, began) = (pairs[build].node_target(), Instant::now());
            let _cut = builds[build].apply(&target, &format!("--ports 7000 --backend {backend}"))?;
            Ok(began.elapsed().as_secs_f64() * 1e3)
        })
    }
}
