//! What follows from waiting for a standby, and from not waiting.

use crate::{
    Said,
    command::{self, Varied},
    log,
};
use netsplit_causes::{Cause, Lost, PhaseState, Run, Subject, earlier, lasted, later, synchronous};
use netsplit_model::{
    clock::BootInstant,
    document::in_a_row,
    events::{Configured, InsideState, PathUse, Standbys},
};
use netsplit_record::patroni::Decision;

/// The seconds within which commits go on after their standby was replaced.
const SLACK: u64 = 4;

const SENDER: &str = "postgresql.parameters.wal_sender_timeout";
const COMMIT: &str = "postgresql.parameters.synchronous_commit";

/// The proposed `wal_sender_timeout`, in seconds.
const SENDER_TIMEOUT: u64 = 10;

/// Commits waited for a synchronous standby that was silent, or for any standby in strict mode.
pub(crate) fn wait_for_a_standby(run: &Run<'_>) -> Option<Cause> {
    let part = run.longest_phase(|phase| phase.seen.state == PhaseState::WaitsForStandby)?;
    let (phase, timings) = (&run.phases[part], run.environment.timings);
    let primary = phase.seen.node.as_deref()?;
    let what = format!(
        "Commits waited for {}, although {primary} stayed the primary.",
        lasted(phase.from, phase.to)
    );
    let cause = |name, because, events| {
        Cause::new(name, Subject::Outage, what.clone(), because, events).in_part(Some(part))
    };
    let halfway = phase.from + phase.length() / 2;
    let (middle, standbys) = run.last::<Option<Standbys>>(primary, halfway)?;
    let is_assigned =
        |said: &Said<'_>| said.node == primary && matches!(said.decision(), Some(Decision::Synchronous(_)));
    let any = Decision::Synchronous(vec!["*".to_owned()]);
    let wants_any = log(run)
        .filter(is_assigned)
        .any(|said| said.event.boot_ns <= phase.to && said.decision() == Some(any.clone()));
    if (run.setup.synchronous_strict == Some(true) || wants_any) && standbys.iter().flatten().next().is_none()
    {
        let effect =
            "lets the primary commit alone when it has no standby. Those writes are lost if it fails, too.";
        let varied = Varied { key: "synchronous_mode_strict", from: "true", to: "false" };
        let up: Vec<_> = run
            .evidence
            .nodes
            .iter()
            .filter(|node| run.why_away(node, halfway).is_none() && may_be_synchronous(run, node))
            .collect();
        let change = match run.closed(PathUse::Replication, halfway).from(&up).to(&[primary]).some() {
            // Patroni chooses only a standby that has its member key.
            Some(paths) => Some(paths.and(run.closed(PathUse::Store, halfway).from(&up)).advice()),
            None => command::advice(run, &varied, &[], effect),
        };
        let because =
            "No standby streamed, and `synchronous_mode_strict` forbids a commit without one.".to_owned();
        let events = vec![run.witness(middle, format!("no standby streams from {primary}"))];
        return Some(cause("synchronous-strict", because, events).advising(change));
    }
    let (before, standbys) = run.last::<Option<Standbys>>(primary, phase.from)?;
    let names = synchronous(standbys.as_ref());
    let is_at_the_end = |at| {
        phase.from < at && at <= later(phase.to, SLACK) && phase.to <= later(at, timings.loop_wait + SLACK)
    };
    let given_up = names.iter().find_map(|name| {
        let mut changes = run.of::<Option<Standbys>>(primary).filter(|(event, _)| event.boot_ns > phase.from);
        let (event, now) =
            changes.find(|(_, now)| now.is_some() && !synchronous(now.as_ref()).contains(name))?;
        is_at_the_end(event.boot_ns).then(|| (*name, event, now.iter().any(|now| now.contains_key(*name))))
    });
    let all = Some(in_a_row(names.iter().copied(), "or")).filter(|_| !names.is_empty())?;
    let mut events = vec![run.witness(before, format!("a commit on {primary} needs {all}"))];
    events.extend(
        given_up.map(|(name, event, _)| run.witness(event, format!("{name} is no longer synchronous"))),
    );
    events.extend(
        log(run)
            .filter(is_assigned)
            .find(|said| is_at_the_end(said.event.boot_ns))
            .map(|said| said.witness(run)),
    );
    let is_set_by_hand = run.setup.synchronous == Some(false) && !log(run).any(|said| is_assigned(&said));
    let has_stream_ended = matches!(given_up, Some((.., false)));
    if is_set_by_hand && !has_stream_ended {
        let because = "`synchronous_mode` is off, so Patroni does not adjust `synchronous_standby_names` to the standbys that are left.";
        return Some(cause("synchronous-standby", because.to_owned(), events));
    }
    let because = match given_up {
        Some((name, _, true)) => format!("The standby was {name}, until Patroni gave it up."),
        Some((name, _, false)) => format!(
            "The standby was {name}, until its stream ended. A silent stream lasts for `wal_sender_timeout`."
        ),
        None => format!("The standby was {all}."),
    };
    let effect = "ends a silent stream sooner, so that Patroni chooses another standby. A standby that stalls for 10 s must connect again.";
    let varied =
        Varied { key: SENDER, from: run.setting(SENDER).unwrap_or("60s"), to: &format!("{SENDER_TIMEOUT}s") };
    let helps = phase.to > later(phase.from, SENDER_TIMEOUT + SLACK)
        && can_choose_another(run, primary, &names, later(phase.from, SENDER_TIMEOUT));
    let change = if helps { command::advice(run, &varied, &[], effect) } else { None };
    Some(cause("synchronous-standby", because, events).advising(change))
}

/// Returns whether the primary could have made another standby synchronous at this moment. Without one, it would go on alone, and no
/// node could replace it.
fn can_choose_another(run: &Run<'_>, primary: &str, silent: &[&str], at: BootInstant) -> bool {
    let (view, closed) = (run.view(at), run.closed(PathUse::Replication, at));
    let works = |node: &str| run.why_away(node, at).is_none() && run.closed_to_the_store(node, at).is_none();
    let mut others = view.replication.get(primary).into_iter().flatten().flat_map(Standbys::keys);
    view.etcd != Some(false)
        && works(primary)
        && others.any(|node| {
            run.evidence.nodes.contains(node)
                && !silent.contains(&node.as_str())
                && works(node)
                && !closed.has(node, primary)
                && may_be_synchronous(run, node)
        })
}

/// An older record has the tag `nosync` only among those of its lab.
fn may_be_synchronous(run: &Run<'_>, node: &String) -> bool {
    let is_nosync = run.all::<Configured>().any(|(_, configured)| configured.nosync.contains(node))
        || run.environment.lab.iter().any(|lab| lab.tags.contains(&format!("{node}.nosync=true")));
    !is_nosync && !run.setup.nofailover.contains(node)
}

/// Acknowledged writes were lost in a failover to a node that was on an older timeline, or for which commits had not waited.
pub(crate) fn lost(run: &Run<'_>, lost: &Lost<'_>) -> Option<Cause> {
    let (old, new) = lost.node.as_deref().zip(lost.successor.as_deref()).filter(|(old, new)| old != new)?;
    let takeovers = run.takeovers();
    let takeover =
        takeovers.iter().find(|one| lost.takeover.is_some_and(|it| it.at == one.event.boot_ns))?.event;
    let mut events = lost.witnesses(run);
    events.push(run.witness(takeover, format!("{new} takes the leader key")));
    let cause = |name, because, events| Cause::new(name, Subject::LostWrites, lost.what(), because, events);
    let timeline = |node| {
        let mut states =
            run.of::<InsideState>(node).rev().filter(|(event, _)| event.boot_ns < takeover.boot_ns);
        states.find_map(
            |(_, state)| if let InsideState::Answers(inside) = state { Some(inside.timeline) } else { None },
        )
    };
    let mut states = run.of::<Option<Standbys>>(old).filter(|(event, _)| event.boot_ns < takeover.boot_ns);
    let streamed = states.rfind(|(_, standbys)| standbys.iter().any(|standbys| standbys.contains_key(new)));
    let promoted = takeovers.iter().rfind(|one| one.new == old && one.event.boot_ns < takeover.boot_ns);
    let has_followed =
        streamed.is_some_and(|(event, _)| promoted.is_none_or(|it| it.event.boot_ns <= event.boot_ns));
    let is_older = timeline(new).zip(timeline(old)).is_some_and(|(of_new, of_old)| of_new < of_old);
    // A node that was down reports no timeline. An earlier leader that never followed its successor is still on the older one.
    if !has_followed && (is_older || promoted.is_some_and(|it| it.old == new)) {
        let effect = "keeps a node on an older timeline from taking over. Clients then cannot write until a newer node is back.";
        let change = command::advice(
            run,
            &Varied {
                key: "check_timeline",
                from: run.setting("check_timeline").unwrap_or("false"),
                to: "true",
            },
            &[],
            effect,
        );
        let because = format!("{new} had never followed {old}, so it was on an older WAL timeline.");
        return Some(cause("older-timeline", because, events).advising(change));
    }
    let commit =
        run.setting(COMMIT).filter(|it| ["local", "off", "false", "no", "0"].contains(&&*it.to_lowercase()));
    let price = format!(
        "Commits take one more round trip, and hang for up to {} if it goes silent.",
        run.setting(SENDER).map_or("60 s".to_owned(), |it| format!("`wal_sender_timeout={it}`"))
    );
    if let Some(from) = commit.filter(|_| run.setup.synchronous == Some(true)) {
        let effect = format!("makes each commit wait for the synchronous standby. {price}");
        let change = command::advice(run, &Varied { key: COMMIT, from, to: "on" }, &[], &effect);
        let because =
            format!("`synchronous_commit` is `{from}`, so {old} did not wait for its synchronous standby.");
        return Some(cause("local-commit", because, events).advising(change));
    }
    let was_asynchronous = streamed.map(|(_, standbys)| synchronous(standbys.as_ref()).is_empty());
    if run.setup.synchronous == Some(true)
        || !was_asynchronous.unwrap_or(run.setup.synchronous == Some(false))
    {
        return None;
    }
    events.extend(
        streamed.map(|(event, _)| run.witness(event, format!("{new} is an asynchronous standby of {old}"))),
    );
    let with = Vec::from_iter(commit.map(|_| format!("{COMMIT}=on")));
    let needs = commit
        .map(|it| format!(" It needs `synchronous_commit=on`, which is `{it}` now."))
        .unwrap_or_default();
    let effect = format!("makes each commit wait for the standby that may take over.{needs} {price}");
    let change =
        command::advice(run, &Varied { key: "synchronous_mode", from: "false", to: "true" }, &with, &effect);
    let mut because = format!("Replication is asynchronous, so {old} did not wait for a standby.");
    // If the old primary is still up, the phases of the outage name the cut.
    if run.is_patroni_away(old, takeover.boot_ns)
        && let Some(outage) = run.outage()
        && let Some(paths) =
            run.closed(PathUse::Replication, earlier(outage.begin, 1)).from(&[new]).to(&[old]).some()
    {
        because = format!("{because} {new} needs its WAL {}.", paths.on_ports());
    }
    Some(cause("asynchronous-replication", because, events).advising(change))
}
