//! What Patroni adds to the reasons why writes reached no standby, or why a stream came back late.

use crate::{
    command::{self, Varied},
    log,
};
use netsplit_causes::{Advice, Cause, Run, STREAM_TIMEOUT, SlowStreams, Unreplicated, lasted, synchronous};
use netsplit_model::events::{Event, Standbys};
use netsplit_record::{WaitEnd, patroni::Decision};

const RECEIVER: &str = "postgresql.parameters.wal_receiver_timeout";
const SENDER: &str = "postgresql.parameters.wal_sender_timeout";

pub(crate) fn unreplicated(run: &Run<'_>) -> Option<Cause> {
    let found = Unreplicated::find(run)?;
    let (mut cause, primary) = (found.cause(run), &found.time.primary);
    let given_up = synchronous_given_up(run, &found);
    if let Some(event) = given_up {
        let when = run.when(event.boot_ns);
        cause.because = format!("{} Patroni gave up synchronous replication at {when}.", cause.because);
        cause.events.push(run.witness(event, format!("{primary} has no synchronous standby")));
    }
    if is_kept_by_failsafe(run, &found) {
        cause.because = format!("{} `failsafe_mode` kept {primary} writable without the DCS.", cause.because);
    }
    if let Some(trial) = how_to_try_a_crash(run, &found) {
        cause.because = format!("{} {trial}", cause.because);
    }
    Some(cause.advising(advice(run, &found)))
}

/// Returns the event from which on the primary had no synchronous standby, if it had one before.
fn synchronous_given_up<'r>(run: &Run<'r>, found: &Unreplicated<'_>) -> Option<&'r Event> {
    if run.setup.synchronous != Some(true) {
        return None;
    }
    let (mut given_up, mut was_synchronous) = (None, false);
    let changes = run.of::<Option<Standbys>>(&found.time.primary);
    for (event, standbys) in changes.take_while(|(event, _)| event.boot_ns <= found.at) {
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

fn is_kept_by_failsafe(run: &Run<'_>, found: &Unreplicated<'_>) -> bool {
    let wait = found.time.longest;
    log(run).any(|said| {
        said.node == found.time.primary
            && (wait.acknowledged..wait.until).contains(&said.event.boot_ns)
            && said.decision() == Some(Decision::FailsafeHolds)
    })
}

fn how_to_try_a_crash(run: &Run<'_>, found: &Unreplicated<'_>) -> Option<String> {
    if !found.is_crash_untried(run) || netsplit_record::recording(&run.evidence.events).is_some() {
        return None;
    }
    match command::crash(run).filter(|_| found.lasts_to_the_end_of_the_fault(run)) {
        Some(command) if run.environment.nodes.iter().any(|node| command::is_named(run, node)) => {
            let primary = &found.time.primary;
            Some(format!(
                "The file names nodes, and any node can lead a new lab. Write `@leader` for {primary}, and `@replica` for its standbys. Then try a crash: `{command}`"
            ))
        }
        Some(command) => Some(format!("To try a crash: `{command}`")),
        None => Some(
            "To try a crash, add a step with `power_off = true` and `node = \"@leader\"` in that time."
                .to_owned(),
        ),
    }
}

/// Returns the setting that would have kept the writes from being acknowledged.
fn advice(run: &Run<'_>, found: &Unreplicated<'_>) -> Option<Advice> {
    // The account of the lost writes has the advice then.
    if found.time.longest.end == WaitEnd::Promotion {
        return None;
    }
    // A commit waited for no standby in spite of strict mode, or there is none that may be synchronous.
    if run.setup.synchronous_strict == Some(true) && run.setup.synchronous == Some(true)
        || found.time.standbys.is_empty()
    {
        return found.open_the_path(run);
    }
    let (needs, with) = if run.setup.synchronous == Some(true) {
        ("", Vec::new())
    } else {
        (" It needs `synchronous_mode=true`.", vec!["synchronous_mode=true".to_owned()])
    };
    let effect = format!(
        "makes each commit wait for a standby.{needs} In this run, clients could then not have written for about {}.",
        lasted(found.time.longest.acknowledged, found.time.longest.until)
    );
    command::advice(
        run,
        &Varied { key: "synchronous_mode_strict", from: "false", to: "true" },
        &with,
        &effect,
    )
}

pub(crate) fn slow_stream(run: &Run<'_>) -> Option<Cause> {
    let cause = SlowStreams::find(run)?.cause(run);
    let to = format!("{}s", STREAM_TIMEOUT.as_secs());
    let varied = Varied { key: RECEIVER, from: run.setting(RECEIVER).unwrap_or("60s"), to: &to };
    Some(cause.advising(command::advice(run, &varied, &[format!("{SENDER}={to}")], &SlowStreams::effect())))
}
