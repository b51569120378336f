//! Runs the phases of the tests, and says how long each took and what failed.

use std::{
    cmp::Reverse,
    fs,
    panic::resume_unwind,
    thread,
    time::{Duration, Instant},
};

use super::junit::{self, Outcome, TestCase};
use crate::{
    command::{self, ALL_TESTS},
    failure::Failure,
    needs::tool_command,
};

/// nextest's exit code if a test did not pass.
const TESTS_FAILED: u8 = 100;

#[derive(Default)]
pub(super) struct Phases {
    done: Vec<Took>,
    /// Each try of each test.
    tests: Vec<TestCase>,
}

struct Took {
    what: String,
    time: Duration,
    outcome: Outcome,
}

impl Phases {
    /// Runs two rows of phases at the same time. If one fails, the other ends, too.
    pub(super) fn side_by_side(
        &mut self,
        checks: impl FnOnce(&mut Self) -> Result<(), Failure> + Send,
        others: impl FnOnce(&mut Self) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        let mut beside = Self::default();
        let outcomes = thread::scope(|scope| {
            let running = scope.spawn(|| checks(&mut beside).inspect_err(|_| command::ask_to_end()));
            let others = others(self).inspect_err(|_| command::ask_to_end());
            [others, running.join().unwrap_or_else(|panic| resume_unwind(panic))]
        });
        self.done.extend(beside.done);
        Failure::first(outcomes)
    }

    pub(super) fn phase(
        &mut self,
        name: &str,
        work: impl FnOnce() -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        eprintln!("\n── {name}");
        let started = Instant::now();
        let done = work();
        // A phase that was ended from outside has no result.
        if !matches!(done, Err(Failure::Interrupted)) {
            let outcome = if done.is_ok() { Outcome::Passed } else { Outcome::Failed };
            self.done.push(Took { what: name.to_owned(), time: started.elapsed(), outcome });
        }
        done
    }

    /// Runs the tests that match a filter. If some were spoiled and none has failed, it runs those once more.
    pub(super) fn nextest(&mut self, name: &str, filter: &str, options: &[&str]) -> Result<(), Failure> {
        let before = self.tests.len();
        let first = self.one_try(name, filter, options, 1);
        let has_run_all = matches!(first, Err(Failure::Ended { code: TESTS_FAILED, .. }));
        if has_run_all && let Some(spoiled) = junit::second_try(&self.tests[before..]) {
            if let Some(phase) = self.done.last_mut() {
                phase.outcome = Outcome::Spoiled;
            }
            return self.one_try("second try of spoiled tests", &spoiled, options, 2);
        }
        first
    }

    /// `.config/nextest.toml` has the settings.
    fn one_try(&mut self, name: &str, filter: &str, options: &[&str], number: u8) -> Result<(), Failure> {
        let report = crate::root().join("target/nextest/default/junit.xml");
        // If nextest cannot start, the report of an earlier run must not count.
        let _ = fs::remove_file(&report);
        let mut nextest = tool_command("cargo-nextest")?;
        nextest
            .args(["nextest", "run"])
            .args(ALL_TESTS)
            .args(["-E", filter])
            .args(options)
            .env("TEST_TRY", number.to_string());
        let done = self.phase(name, || command::run(&mut nextest));
        self.tests.extend(junit::read(&fs::read_to_string(report).unwrap_or_default()));
        done
    }

    /// Prints how long each phase and the slowest tests took, and why tests did not pass.
    pub(super) fn summary(&mut self, total: Duration) {
        const SLOWEST: usize = 10;
        const LINES: usize = 30;
        self.tests.sort_by_key(|test| Reverse(test.time));
        if !self.tests.is_empty() {
            eprintln!("\n── the slowest tests");
        }
        for test in self.tests.iter().take(SLOWEST) {
            print_row(test.time, test.outcome, &format!("{} {}", test.binary, test.name));
        }
        eprintln!("\n── summary");
        self.done.sort_by_key(|phase| Reverse(phase.time));
        for phase in &self.done {
            print_row(phase.time, phase.outcome, &phase.what);
        }
        eprintln!("{:>8.1} s  in total", total.as_secs_f64());
        for test in self.tests.iter().filter(|test| test.outcome != Outcome::Passed) {
            eprintln!("\n── {} {} {}", word(test.outcome), test.binary, test.name);
            for line in test.message.lines().take(LINES) {
                eprintln!("    {line}");
            }
            eprintln!("  repeat it alone: cargo xtask test --test {}", test.name);
        }
    }
}

fn print_row(time: Duration, outcome: Outcome, what: &str) {
    eprintln!("{:>8.1} s  {:<7}  {what}", time.as_secs_f64(), word(outcome));
}

fn word(outcome: Outcome) -> &'static str {
    match outcome {
        Outcome::Passed => "ok",
        Outcome::Spoiled => "SPOILED",
        Outcome::Failed => "FAILED",
    }
}
