//! Patroni's part in acknowledged writes that reached no standby.

use crate::{
    causes::{Advice, Cause, Run, Unreplicated, lasted, synchronous},
    patroni::{
        command::{self, Varied},
        log,
        replication::{COMMIT, local_commit},
    },
};
use netsplit_history::{WaitEnd, patroni::Decision, recording};
use netsplit_protocol::events::{Event, Standbys};

pub(crate) fn unreplicated(run: &Run<'_>) -> Option<Cause> {
    let primary = LonePrimary::find(run)?;
    let advice = primary.remedy(run).and_then(|remedy| advise(remedy, &primary.writes, run));
    Some(describe(&primary, primary.crash_test(run), run).advising(advice))
}

/// A primary that acknowledged writes which no standby received.
struct LonePrimary<'r> {
    /// The facts that do not depend on Patroni.
    writes: Unreplicated<'r>,
    /// The event from which on it had no synchronous standby, if it had one before.
    given_up: Option<&'r Event>,
    /// Whether failsafe mode kept it writable without the DCS while an acknowledged write had reached no standby.
    is_kept_by_failsafe: bool,
}

impl<'r> LonePrimary<'r> {
    fn find(run: &Run<'r>) -> Option<Self> {
        let writes = Unreplicated::find(run)?;
        Some(Self {
            given_up: synchronous_given_up(run, &writes),
            is_kept_by_failsafe: is_kept_by_failsafe(run, &writes),
            writes,
        })
    }
}

/// Returns the event from which on the primary had no synchronous standby, if it had one before.
fn synchronous_given_up<'r>(run: &Run<'r>, writes: &Unreplicated<'_>) -> Option<&'r Event> {
    if run.setup.synchronous != Some(true) {
        return None;
    }
    let (mut given_up, mut was_synchronous) = (None, false);
    let changes = run.of::<Option<Standbys>>(&writes.time.primary);
    for (event, standbys) in changes.take_while(|(event, _)| event.boot_ns <= writes.at) {
        let has_one = !synchronous(standbys.as_ref()).is_empty();
        if has_one || standbys.is_none() {
            given_up = None;
        } else if was_synchronous {
            given_up = Some(event);
        }
        was_synchronous = has_one;
    }
    given_up
}

fn is_kept_by_failsafe(run: &Run<'_>, writes: &Unreplicated<'_>) -> bool {
    let wait = writes.time.longest;
    log(run).any(|line| {
        line.node == writes.time.primary
            && (wait.acknowledged..wait.until).contains(&line.at())
            && line.decision() == Some(Decision::FailsafeHolds)
    })
}

/// What would have kept the writes from being acknowledged without a standby.
#[derive(Clone, Copy)]
enum Remedy {
    /// Open the paths to the standbys, if any were closed.
    OpenPaths,
    /// Turn `synchronous_mode_strict` on.
    StrictMode { needs_synchronous_mode: bool },
}

/// How the operator can find out what a crash of the primary would lose.
enum CrashTest {
    /// Run this command.
    Command(String),
    /// Replace the names of nodes in the scenario by their roles, and then run this command.
    CommandWithRoles(String),
    /// Add a step to the scenario.
    NewStep,
}

impl LonePrimary<'_> {
    fn remedy(&self, run: &Run<'_>) -> Option<Remedy> {
        // The account of the lost writes has the advice then.
        if self.writes.time.longest.end == WaitEnd::Promotion {
            return None;
        }
        let is_synchronous = run.setup.synchronous == Some(true);
        let is_strict = is_synchronous && run.setup.synchronous_strict == Some(true);
        // A commit waited for no standby in spite of strict mode, or there is none that may be synchronous.
        if is_strict || self.writes.time.standbys.is_empty() {
            return Some(Remedy::OpenPaths);
        }
        Some(Remedy::StrictMode { needs_synchronous_mode: !is_synchronous })
    }

    /// Returns `None` if the run has tried a crash, or is a recording without steps.
    fn crash_test(&self, run: &Run<'_>) -> Option<CrashTest> {
        if !self.writes.is_crash_untried(run) || recording(&run.evidence.events).is_some() {
            return None;
        }
        let Some(command) = command::crash(run) else { return Some(CrashTest::NewStep) };
        if !self.writes.lasts_to_the_end_of_the_fault(run) {
            Some(CrashTest::NewStep)
        } else if run.environment.nodes.iter().any(|node| command::is_named(run, node)) {
            Some(CrashTest::CommandWithRoles(command))
        } else {
            Some(CrashTest::Command(command))
        }
    }
}

fn describe(primary: &LonePrimary<'_>, crash_test: Option<CrashTest>, run: &Run<'_>) -> Cause {
    let node = &primary.writes.time.primary;
    let mut cause = primary.writes.cause(run);
    let mut lines = Vec::new();
    if let Some(event) = primary.given_up {
        lines.push(format!("Patroni gave up synchronous replication at {}.", run.when(event.boot_ns)));
        cause.events.push(run.witness(event, format!("{node} has no synchronous standby")));
    }
    if primary.is_kept_by_failsafe {
        lines.push(format!("`failsafe_mode` kept {node} writable without the DCS."));
    }
    lines.extend(crash_test.map(|test| test.in_words(node)));
    cause.with_lines(lines)
}

impl CrashTest {
    fn in_words(&self, primary: &str) -> String {
        match self {
            Self::Command(command) => format!("To try a crash: `{command}`"),
            Self::CommandWithRoles(command) => format!(
                "Any node can lead a new lab, so write `@leader` for {primary}, and `@replica` for its standbys. Then try a crash: `{command}`"
            ),
            Self::NewStep => {
                "To try a crash, add a step with `power_off = true` and `node = \"@leader\"` in that time."
                    .to_owned()
            }
        }
    }
}

fn advise(remedy: Remedy, writes: &Unreplicated<'_>, run: &Run<'_>) -> Option<Advice> {
    match remedy {
        Remedy::OpenPaths => writes.open_the_path(run),
        Remedy::StrictMode { needs_synchronous_mode } => {
            let (mut needs, mut with) = (String::new(), Vec::new());
            if needs_synchronous_mode {
                needs.push_str(" It needs `synchronous_mode=true`.");
                with.push("synchronous_mode=true".to_owned());
            }
            if let Some(value) = local_commit(run) {
                needs = format!("{needs} It needs `synchronous_commit=on`, which is `{value}` now.");
                with.push(format!("{COMMIT}=on"));
            }
            let effect = format!(
                "makes each commit wait for a standby.{needs} In this run, clients could then not have written for about {}.",
                lasted(writes.time.longest.acknowledged, writes.time.longest.until)
            );
            let varied = Varied { key: "synchronous_mode_strict", from: "false", to: "true" };
            command::advice(run, &varied, &with, &effect)
        }
    }
}
