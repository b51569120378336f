//! `cargo xtask test` and `cargo xtask check`: run the checks and tests, as far as this machine allows.
//!
//! `parts` lists them, and each command chooses some. `plan` runs those that the `machine` can run, and `phases` times them.

pub(crate) mod change;
pub(crate) mod check;
mod junit;
mod labs;
mod machine;
mod part;
mod parts;
mod phases;
mod plan;

use clap::builder::{PossibleValue, PossibleValuesParser};

use crate::failure::Failure;
use part::{Kind, Part, Weight};
use parts::{LONG, PARTS};
use plan::{Choice, Tests};

/// Run the linters, the unit tests, the simulator, the browser, the cuts, and a failover on a lab.
///
/// It installs what these need. It leaves out what this machine cannot run, and says so at its end. With `CI=true`, that is a failure.
#[derive(Debug, Default, clap::Args)]
pub(crate) struct Args {
    /// Run all other parts instead: hosts, pods, containers, old kernels, other systems, the whole procedure, and more. It installs
    /// Docker, Podman, QEMU and Kubernetes.
    #[arg(long, conflicts_with = "quick")]
    heavy: bool,
    /// Only these parts, with their own set-up. Separate several by commas.
    #[arg(long, value_name = "NAME", value_delimiter = ',', value_parser = part_names())]
    #[arg(conflicts_with_all = ["heavy", "only", "quick"])]
    part: Vec<String>,
    /// Also these parts. It takes the names of `--part`.
    #[arg(long, value_name = "NAME", value_delimiter = ',', value_parser = part_names(), hide_possible_values = true)]
    with: Vec<String>,
    /// Only the tests with this text in their names, to repeat one that failed. It installs no servers, unless `--part` names a part.
    #[arg(long, value_name = "NAME", value_parser = test_name, conflicts_with_all = ["heavy", "only", "quick", "with"])]
    test: Option<String>,
    /// Only the tests of this kind, the heavy ones too.
    #[arg(long, value_enum, conflicts_with = "quick")]
    only: Option<Kind>,
    /// Only tests that end within a few minutes after the build. Clusters, the browser and long searches are left out.
    #[arg(long)]
    quick: bool,
    /// Print what would run and what would be left out. Install and run nothing.
    #[arg(long)]
    dry_run: bool,
}

pub(crate) fn run(args: &Args) -> Result<(), Failure> {
    let choice = args.choice();
    if args.test.is_some() && !choice.parts.is_empty() && parts::filter(&choice.parts).is_none() {
        return Err(Failure::Failed(format!(
            "`{}` has no tests to choose from: leave out `--test`",
            args.part.join(",")
        )));
    }
    plan::run(choice, args.dry_run)
}

/// Runs one test of a part, with the part's set-up.
pub(crate) fn run_one(part: &str, test: &str) -> Result<(), Failure> {
    run(&Args { part: vec![part.to_owned()], test: Some(test.to_owned()), ..Args::default() })
}

impl Args {
    fn choice(&self) -> Choice {
        let tests = match &self.test {
            Some(name) => Tests::Named(name.clone()),
            None if self.quick => Tests::Matching(format!("not ({LONG})")),
            None => Tests::All,
        };
        Choice { parts: PARTS.iter().filter(|part| self.wants(part)).collect(), tests }
    }

    fn wants(&self, part: &Part) -> bool {
        if self.part.iter().chain(&self.with).any(|name| name == part.name) {
            return true;
        }
        if !self.part.is_empty() || self.test.is_some() {
            return false;
        }
        let by_weight = match part.weight {
            Weight::Quick => !self.heavy,
            Weight::Usual => !self.heavy && !self.quick,
            Weight::Heavy => self.heavy || self.only.is_some(),
        };
        by_weight && self.only.is_none_or(|kind| kind == part.kind)
    }
}

fn part_names() -> PossibleValuesParser {
    PossibleValuesParser::new(PARTS.iter().map(|part| PossibleValue::new(part.name).help(part.what)))
}

/// Refuses a text that nextest would read as a part of its filter.
fn test_name(text: &str) -> Result<String, &'static str> {
    if text.is_empty() || !text.chars().all(|letter| letter.is_alphanumeric() || "_:".contains(letter)) {
        return Err("a test's name has only letters, digits, `_` and `::`, as in `cut::lease::a_cut_ends`");
    }
    Ok(text.to_owned())
}

#[cfg(test)]
mod tests;
