//! Finds out which of the chosen parts this machine can run, and runs them, the cheap ones first.

use std::{env, time::Instant};

use netsplit_setup::priority::Raised;

use super::{
    labs,
    machine::Machine,
    part::{Kind, Need, Part, Stage, Work},
    parts::filter,
    phases::Phases,
};
use crate::{
    command::{self, ALL_TESTS},
    failure::Failure,
    needs::Group,
    setup,
};

/// This nice value has the weight of five sessions, one for each test that runs at a time.
const NICE: i8 = -7;

/// Without clusters, the processors need not be partly idle. So one more test runs at a time than `.config/nextest.toml` says.
const WITHOUT_CLUSTERS: &[&str] = &["--test-threads", "6"];

/// What a command wants to run.
pub(super) struct Choice {
    pub(super) parts: Vec<&'static Part>,
    pub(super) tests: Tests,
}

/// Which tests run.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Tests {
    /// All tests of the chosen parts.
    All,
    /// Those tests of the chosen parts that match this filter of nextest.
    Matching(String),
    /// The tests with this text in their names. If no part is chosen, they can be in any.
    Named(String),
}

/// What runs on this machine, and what does not.
pub(super) struct Plan {
    pub(super) parts: Vec<&'static Part>,
    tests: Tests,
    /// Each reason, with the names of the parts that it keeps from running.
    left_out: Vec<(String, Vec<&'static str>)>,
    has_nextest: bool,
    has_clippy: bool,
}

pub(super) fn run(choice: Choice, is_dry_run: bool) -> Result<(), Failure> {
    let (began, machine) = (Instant::now(), Machine::new());
    let plan = Plan::of(choice, |need| machine.lacks(need));
    plan.check(env::var("CI").is_ok_and(|value| value == "true"))?;
    eprintln!("── to run");
    for part in &plan.parts {
        eprintln!("  {:<15} {}", part.name, part.what);
    }
    if let Tests::Named(name) = &plan.tests {
        eprintln!("  only the tests with `{name}` in their names");
    }
    let mut done = Ok(());
    if !is_dry_run {
        let mut phases = Phases::default();
        done = plan.run(&mut phases);
        phases.summary(began.elapsed());
    }
    if !plan.left_out.is_empty() {
        eprintln!("\n── left out\n{}", plan.reasons());
    }
    done
}

impl Plan {
    /// `lacks` returns why the machine cannot meet a need.
    pub(super) fn of(choice: Choice, lacks: impl Fn(Need) -> Option<String>) -> Self {
        let mut plan = Self {
            parts: Vec::new(),
            tests: choice.tests,
            left_out: Vec::new(),
            has_nextest: lacks(Need::Installed(Group::Tests)).is_none(),
            // Every choice compiles with clippy, so that all share one build.
            has_clippy: lacks(Need::Component("clippy")).is_none(),
        };
        for part in choice.parts {
            let Some(why) = part.needs.iter().copied().find_map(&lacks) else {
                plan.parts.push(part);
                continue;
            };
            match plan.left_out.iter_mut().find(|(known, _)| *known == why) {
                Some((_, names)) => names.push(part.name),
                None => plan.left_out.push((why, vec![part.name])),
            }
        }
        plan
    }

    /// Fails if nothing can run, or if CI would leave something out.
    pub(super) fn check(&self, is_ci: bool) -> Result<(), Failure> {
        if self.left_out.is_empty() || !self.parts.is_empty() && !is_ci {
            return Ok(());
        }
        let problem = if self.parts.is_empty() {
            "this machine can run none of these tests"
        } else {
            "with CI=true, every test must run, and this machine would leave out"
        };
        Err(Failure::HostCannot(format!("{problem}:\n{}", self.reasons())))
    }

    pub(super) fn reasons(&self) -> String {
        let each = self.left_out.iter().map(|(why, names)| format!("  {}\n      {why}", names.join(", ")));
        each.collect::<Vec<_>>().join("\n")
    }

    /// Returns what set-up has to install.
    pub(super) fn groups(&self) -> Vec<Group> {
        let mut groups = Vec::new();
        if self.has_nextest && self.has_tests() {
            groups.push(Group::Tests);
        }
        for need in self.parts.iter().flat_map(|part| part.needs) {
            if let Need::Installed(group) = need
                && !groups.contains(group)
            {
                groups.push(*group);
            }
        }
        // Two installations of one Patroni would disturb each other.
        let is_included = |group: &Group| groups.iter().any(|other| other.includes(*group));
        groups.iter().copied().filter(|group| !is_included(group)).collect()
    }

    fn has_tests(&self) -> bool {
        matches!(self.tests, Tests::Named(_)) || filter(&self.parts).is_some()
    }

    /// Runs all phases. Phases that fail quickly come first. The first failure ends the run.
    fn run(&self, phases: &mut Phases) -> Result<(), Failure> {
        if self.has_clippy {
            command::lint_what_is_compiled();
        }
        self.checks(phases, Stage::First)?;
        // Set-up waits for the network and the disk, so the compiler can use the processors meanwhile.
        phases.side_by_side(
            |phases| {
                phases.phase("set-up", || setup::ensure(&self.groups()))?;
                self.checks(phases, Stage::AfterSetUp)
            },
            |phases| {
                if self.has_tests() || self.parts.iter().any(|part| part.needs_build()) {
                    phases.phase("building the tests", || self.build())?;
                }
                self.checks(phases, Stage::AfterBuild)
            },
        )?;
        phases.side_by_side(|phases| self.checks(phases, Stage::BesideTests), |phases| self.tests(phases))
    }

    /// Builds the tests, and also the bench, so that clippy sees it.
    fn build(&self) -> Result<(), Failure> {
        let mut cargo = command::cargo();
        cargo.args(["test", "--quiet", "--no-run", "--tests", "--examples"]);
        if self.has_nextest {
            cargo.args(ALL_TESTS).args(["--bench", "bench"]);
        } else {
            cargo.arg("--workspace");
        }
        command::run(&mut cargo)
    }

    fn checks(&self, phases: &mut Phases, now: Stage) -> Result<(), Failure> {
        self.parts.iter().try_for_each(|part| match part.work {
            Work::Check(stage, check) if stage == now => phases.phase(part.name, check),
            _ => Ok(()),
        })
    }

    fn tests(&self, phases: &mut Phases) -> Result<(), Failure> {
        let wanted = match &self.tests {
            Tests::All => "all()",
            Tests::Matching(wanted) => wanted,
            Tests::Named(name) => {
                let among = filter(&self.parts).unwrap_or_else(|| "all()".to_owned());
                return with_clusters(|| phases.nextest("tests", &format!("({among}) & test(~{name})"), &[]));
            }
        };
        let (clusters, others): (Vec<_>, Vec<_>) =
            self.parts.iter().partition(|part| part.kind == Kind::Cluster);
        if let Some(all) = filter(&others) {
            if self.has_nextest {
                phases.nextest(
                    "tests without a cluster",
                    &format!("({all}) & ({wanted})"),
                    WITHOUT_CLUSTERS,
                )?;
            } else {
                phases.phase("tests without a cluster", || self.without_nextest())?;
            }
        }
        // These come last and alone: on full processors, clusters miss their own time limits.
        let Some(all) = filter(&clusters) else { return Ok(()) };
        with_clusters(|| phases.nextest("tests with clusters", &all, &[]))
    }

    /// Only nextest can choose among all tests. Without the features, cargo builds just those that need no more than openssl.
    fn without_nextest(&self) -> Result<(), Failure> {
        let mut cargo = command::cargo();
        cargo.args(["test", "--workspace", "--tests", "--quiet", "--no-fail-fast"]);
        if !self.groups().contains(&Group::Openssl) {
            cargo.args(["--", "--skip", "tls::tests::chains::", "--skip", "tls::tests::keys::"]);
        }
        command::run(&mut cargo)
    }
}

fn with_clusters(tests: impl FnOnce() -> Result<(), Failure>) -> Result<(), Failure> {
    let _priority = Raised::to(NICE);
    labs::removed_after(tests)
}
