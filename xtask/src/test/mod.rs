//! `cargo xtask test`: runs the checks that must pass before a change is merged, as far as this machine allows.
//!
//! `parts` lists them, `machine` finds out which can run, and `phases` times them.

mod labs;
mod machine;
mod parts;
mod phases;

use std::{env, time::Instant};

use crate::{
    command::{self, ALL_TESTS},
    failure::Failure,
    needs::Group,
    setup,
};
use machine::Machine;
use netsplit_setup::priority::Raised;
use parts::{Kind, LONG, Need, PARTS, Part, Stage, Weight, Work, filter};
use phases::Phases;

/// This nice value has the weight of five sessions, one for each test that runs at a time.
const NICE: i8 = -7;

/// Run the linters, the unit tests, the simulator, the browser, the cuts, and failovers on labs.
///
/// It installs what these need. It leaves out what this machine cannot run, and says so at its end. With `CI=true`, that is a failure.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Run the rest instead: hosts, pods, containers, other kernels, other systems, the whole procedure, and the public interface. It
    /// installs Docker, Podman, QEMU and Kubernetes.
    #[arg(long, conflicts_with = "quick")]
    heavy: bool,
    /// Only the tests of this kind, the heavy ones too.
    #[arg(long, value_enum, conflicts_with = "quick")]
    only: Option<Kind>,
    /// Only tests that end within a few minutes after the build. Linters, clusters, the browser and long searches are left out.
    #[arg(long)]
    quick: bool,
    /// Print what would run and what would be left out. Install and run nothing.
    #[arg(long)]
    dry_run: bool,
}

impl Args {
    fn wants(&self, part: &Part) -> bool {
        let by_weight = match part.weight {
            Weight::Quick => !self.heavy,
            Weight::Usual => !self.heavy && !self.quick,
            Weight::Heavy => self.heavy || self.only.is_some(),
        };
        by_weight && self.only.is_none_or(|kind| kind == part.kind)
    }
}

/// What runs on this machine, and what does not.
#[derive(Default)]
struct Plan {
    parts: Vec<&'static Part>,
    /// Each reason, with the names of the parts that it keeps from running.
    left_out: Vec<(String, Vec<&'static str>)>,
    has_nextest: bool,
    has_clippy: bool,
    is_quick: bool,
}

pub(crate) fn run(args: &Args) -> Result<(), Failure> {
    let (began, machine) = (Instant::now(), Machine::new());
    let plan = Plan::of(args, |need| machine.lacks(need));
    plan.check(env::var("CI").is_ok_and(|value| value == "true"))?;
    eprintln!("── to run");
    for part in &plan.parts {
        eprintln!("  {}", part.name);
    }
    let mut done = Ok(());
    if !args.dry_run {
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
    fn of(args: &Args, lacks: impl Fn(Need) -> Option<String>) -> Self {
        let mut plan = Self {
            has_nextest: lacks(Need::Installed(Group::Tests)).is_none(),
            // The heavy tests use the same build as the others.
            has_clippy: !args.quick && lacks(Need::Component("clippy")).is_none(),
            is_quick: args.quick,
            ..Self::default()
        };
        for part in PARTS.iter().filter(|part| args.wants(part)) {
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
    fn check(&self, is_ci: bool) -> Result<(), Failure> {
        let problem = if self.parts.is_empty() {
            "this machine can run none of these tests"
        } else if is_ci && !self.left_out.is_empty() {
            "with CI=true, every test must run, and this machine would leave out"
        } else {
            return Ok(());
        };
        Err(Failure::HostCannot(format!("{problem}:\n{}", self.reasons())))
    }

    fn reasons(&self) -> String {
        let each = self.left_out.iter().map(|(why, names)| format!("  {}\n      {why}", names.join("\n  ")));
        each.collect::<Vec<_>>().join("\n")
    }

    fn groups(&self) -> Vec<Group> {
        let mut groups = Vec::from_iter(self.has_nextest.then_some(Group::Tests));
        for need in self.parts.iter().flat_map(|part| part.needs) {
            if let Need::Installed(group) = need
                && !groups.contains(group)
            {
                groups.push(*group);
            }
        }
        // `Servers` has all of `Demo`, and two installations of one Patroni would disturb each other.
        if groups.contains(&Group::Servers) {
            groups.retain(|group| *group != Group::Demo);
        }
        groups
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
                let mut build = self.cargo_test();
                phases.phase("building the tests", || command::run(build.args(["--quiet", "--no-run"])))?;
                self.checks(phases, Stage::AfterBuild)
            },
        )?;
        phases.side_by_side(|phases| self.checks(phases, Stage::BesideTests), |phases| self.tests(phases))
    }

    fn checks(&self, phases: &mut Phases, now: Stage) -> Result<(), Failure> {
        self.parts.iter().try_for_each(|part| match part.work {
            Work::Check(stage, check) if stage == now => phases.phase(part.name, check),
            _ => Ok(()),
        })
    }

    /// Only nextest can choose among all tests. Without the features, cargo builds just those that need no more than openssl.
    fn cargo_test(&self) -> std::process::Command {
        let mut cargo = command::cargo();
        cargo.arg("test").args(if self.has_nextest { &ALL_TESTS[..] } else { &["--workspace"] });
        cargo
    }

    fn tests(&self, phases: &mut Phases) -> Result<(), Failure> {
        let (clusters, others): (Vec<_>, Vec<_>) =
            self.parts.iter().partition(|part| part.kind == Kind::Cluster);
        match filter(&others) {
            None => {}
            Some(_) if !self.has_nextest => {
                let mut cargo = self.cargo_test();
                cargo.args(["--quiet", "--no-fail-fast"]);
                if !self.groups().contains(&Group::Openssl) {
                    cargo.args(["--", "--skip", "tests::chains::", "--skip", "tests::keys::"]);
                }
                phases.phase("tests without a cluster", || command::run(&mut cargo))?;
            }
            Some(all) if self.is_quick => phases.nextest("quick tests", &format!("({all}) - ({LONG})"))?,
            Some(all) => phases.nextest("tests without a cluster", &all)?,
        }
        // nextest runs no doctests. They belong to the last part.
        let has_unit_tests = self.parts.last().map(|part| part.name) == PARTS.last().map(|part| part.name);
        if self.has_nextest && has_unit_tests && !self.is_quick {
            phases.phase("doctests", || command::run(self.cargo_test().args(["--quiet", "--doc"])))?;
        }
        // These come last and alone: on full processors, clusters miss their own time limits.
        let Some(all) = filter(&clusters) else { return Ok(()) };
        let _priority = Raised::to(NICE);
        labs::removed_after(|| phases.nextest("tests with clusters", &all))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const USUAL: Args = Args { heavy: false, only: None, quick: false, dry_run: false };

    fn without_root(need: Need) -> Option<String> {
        (need == Need::Privileges).then(|| "no root".to_owned())
    }

    #[test]
    fn each_part_belongs_to_one_of_the_two_commands() {
        for part in PARTS {
            assert_ne!(USUAL.wants(part), Args { heavy: true, ..USUAL }.wants(part), "{}", part.name);
            assert!(Args { only: Some(part.kind), ..USUAL }.wants(part), "{}", part.name);
        }
    }

    #[test]
    fn the_usual_and_the_quick_tests_install_nothing_heavy() {
        use Group::{Bpftool, Browser, Clients, Demo, Kernel, Openssl, Shellcheck, Tests};
        assert_eq!(
            Plan::of(&USUAL, |_| None).groups(),
            [Tests, Shellcheck, Demo, Kernel, Bpftool, Openssl, Clients, Browser]
        );
        assert_eq!(Plan::of(&Args { quick: true, ..USUAL }, |_| None).groups(), [Tests, Kernel, Openssl]);
    }

    #[test]
    fn what_is_left_out_is_named_is_not_installed_and_fails_only_in_ci() {
        let plan = Plan::of(&USUAL, without_root);
        assert_eq!(
            plan.reasons(),
            "  failovers on labs\n  what netsplit leaves in the kernel\n  psql, psycopg and curl under faults\n  \
            netsplit client, and cuts without root\n  cuts\n      no root"
        );
        assert!(!plan.groups().contains(&Group::Demo));
        plan.check(false).unwrap();
        assert!(matches!(plan.check(true), Err(Failure::HostCannot(why)) if why.ends_with("no root")));
    }

    #[test]
    fn the_host_tests_need_no_root_and_no_test_at_all_is_no_success() {
        let only = |kind| Plan::of(&Args { only: Some(kind), ..USUAL }, without_root);
        only(Kind::Host).check(true).unwrap();
        only(Kind::Cluster).check(false).unwrap_err();
    }

    #[test]
    fn the_unit_tests_need_only_a_compiler() {
        let plan = Plan::of(&USUAL, |_| Some("missing".to_owned()));
        assert!(plan.groups().is_empty() && filter(&plan.parts).is_some());
    }
}
