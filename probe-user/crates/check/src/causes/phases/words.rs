//! The words for the phases.

use std::collections::BTreeMap;

use super::{Phase, PhaseState, Stretch, TO_NOTICE, Wait, acknowledged_beside, state::By};
use crate::causes::{
    Explained, Run,
    fatal::quoted,
    missing::{LostQuorum, Obstacles},
    shutdown::{held_by_clients, held_by_sessions, still_stopping},
};
use netsplit_base::clock::BootInstant;
use netsplit_history::{WRITE_PAUSE, milliseconds};
use netsplit_protocol::events::{PortState, Watched};
use netsplit_spec::document::in_a_row;

/// The sentences of a phase, by their kinds.
pub(crate) struct PhaseWords {
    /// A DCS without a majority is the root of all else.
    pub(crate) quorum: Vec<String>,
    /// How the leader was lost.
    pub(crate) lost_leader: Vec<String>,
    pub(crate) state: String,
    /// Whether `state` says only that the leader was down or did not answer.
    pub(crate) is_only_silence: bool,
    pub(crate) missing: Vec<String>,
}

/// Returns the phases of the longest outage, each with its sentences. Only phases in the same state quote the same words.
pub(crate) fn in_words(
    run: &Run<'_>,
    system: &dyn Explained,
    obstacles: &Obstacles,
) -> (Vec<Phase>, Vec<PhaseWords>) {
    let Some(wait) = run.wait else { return Default::default() };
    let (begin, begin_s) = (wait.outage.begin, run.zero.seconds(wait.outage.begin));
    // Counted from the outage's beginning, the rounded lengths add up to its rounded length.
    let seconds = |at: BootInstant| milliseconds(begin_s + milliseconds(at.seconds_after(begin)));
    let mut said = BTreeMap::new();
    let quorum = LostQuorum::find(run, obstacles);
    let (mut phases, mut all_words) = (Vec::new(), Vec::new());
    for (place, stretch) in run.phases.iter().enumerate() {
        let mut words = PhaseWords {
            quorum: quorum.as_ref().map_or_else(Vec::new, |quorum| quorum.sentences(run, place)),
            lost_leader: obstacles.of_the_leader_in_words(run, place),
            state: sentence(run, system, stretch),
            is_only_silence: is_only_silence(run, stretch),
            missing: obstacles.in_words(run, place),
        };
        if let Some((who, quoted)) = quotation(run, wait, stretch)
            && run.is_long(stretch)
            && *said.entry(quoted.clone()).or_insert(stretch.seen.state) == stretch.seen.state
        {
            words.state = format!("{} {who} {quoted}.", words.state);
        }
        if is_by_failsafe(run, stretch) {
            let kept = "The primary had lost the DCS, but `failsafe_mode` kept it, so no standby took over.";
            words.missing.push(kept.to_owned());
        }
        words.missing.extend(held_by_sessions(run, wait, stretch));
        let sentences = [&words.quorum[..], &words.lost_leader, &[words.state.clone()], &words.missing];
        phases.push(Phase {
            from_s: seconds(stretch.from),
            to_s: seconds(stretch.to),
            state: stretch.seen.state,
            node: stretch.seen.node.clone(),
            because: sentences.concat().join(" "),
            changes: Vec::new(),
            evidence: Vec::new(),
            lines: Vec::new(),
        });
        all_words.push(words);
    }
    if let Some(quorum) = quorum {
        phases[quorum.first_phase].changes.extend(quorum.advice(run));
    }
    (phases, all_words)
}

fn is_only_silence(run: &Run<'_>, stretch: &Stretch) -> bool {
    let node = stretch.seen.node.as_deref().unwrap_or_default();
    match stretch.seen.state {
        PhaseState::LeaderDown => still_stopping(run, node, stretch.from, stretch.to).is_none(),
        state => state == PhaseState::LeaderUnreachable,
    }
}

fn sentence(run: &Run<'_>, system: &dyn Explained, stretch: &Stretch) -> String {
    let node = stretch.seen.node.as_deref().unwrap_or_default();
    let is_peer = run.view(stretch.from).roles.is_peer(node);
    let led = if is_peer {
        format!("{node} was a peer")
    } else if is_by_failsafe(run, stretch) {
        format!("{node} was the primary")
    } else {
        system.led(node)
    };
    let leader = if matches!(stretch.seen.by, By::Gap(_)) { "the last known leader" } else { "the leader" };
    match (stretch.seen.state, &stretch.seen.by) {
        (PhaseState::NoLeader, _) if run.evidence.start.roles.has_peers() => {
            "No node said that it takes writes.".to_owned()
        }
        (PhaseState::NoLeader, _) => "There was no leader.".to_owned(),
        (PhaseState::LeaderDown, _) => still_stopping(run, node, stretch.from, stretch.to)
            .unwrap_or_else(|| format!("The database on {leader} {node} was down.")),
        (PhaseState::LeaderReadOnly, _) => {
            format!("The database on {leader} {node} was read-only.")
        }
        (PhaseState::LeaderUnreachable, By::Port(port)) => {
            format!("Connections to the leader {node} {}.", met(port))
        }
        (PhaseState::LeaderUnreachable, _) => {
            let role = if is_peer { "peer" } else { "leader" };
            format!("The {role} {node} took writes on its own host, but the client got no answer.")
        }
        (PhaseState::LeaderStalled, _) if !acknowledged_beside(run, stretch).is_empty() => {
            format!("{led}, but even writes from its own host had to wait.")
        }
        (PhaseState::LeaderStalled, By::EveryPeer) => {
            "No peer took writes, not even from its own host.".to_owned()
        }
        (PhaseState::LeaderStalled, _) => format!("{led}, but took no writes, not even from its own host."),
        (PhaseState::WaitsForStandby, _) => {
            format!("Each commit on {node} waited for a synchronous standby.")
        }
        (PhaseState::NoRoute, By::Proxy(nodes)) if nodes.is_empty() => {
            format!("{led}, but HAProxy had no server for writes.")
        }
        (PhaseState::NoRoute, By::Proxy(nodes)) => {
            format!("{led}, but HAProxy sent writes to {}.", in_a_row(nodes, "and"))
        }
        (PhaseState::NoRoute, _) => format!("{node} was writable, but the Service did not lead to it alone."),
        (PhaseState::Refused, By::Port(PortState::Answers(words))) => {
            format!("{node} refused new connections.{}", held_by_clients(run, node, words, stretch))
        }
        (PhaseState::Refused, By::Port(_)) => format!("{node} refused new connections."),
        (PhaseState::Refused, _) => "The client's writes ended with errors.".to_owned(),
        (PhaseState::OldConnection, _) => {
            format!("{node} was ready, but the client still waited for an earlier attempt.")
        }
        (PhaseState::ClientSearches, _) => {
            format!("{node} was ready, but the client did not write there yet.")
        }
        (PhaseState::Unknown, By::Gap(why))
            if run.gap_at(&[Watched::Store], stretch.from + stretch.length() / 2).is_some() =>
        {
            format!("netsplit did not see the leader key in the DCS: {why}.")
        }
        (PhaseState::Unknown, By::Gap(why)) => format!("netsplit did not see which node led: {why}."),
        (PhaseState::Unknown, _) => "netsplit did not see what kept the client from writing.".to_owned(),
    }
}

/// Returns whether the primary of a phase outlasted its leader key.
fn is_by_failsafe(run: &Run<'_>, stretch: &Stretch) -> bool {
    let at = stretch.to - TO_NOTICE.min(stretch.length() / 2);
    let view = run.view(at);
    view.holder().is_none()
        && stretch.seen.node.as_ref().is_some_and(|node| run.leads_by_failsafe(node, &view, at))
}

fn met(port: &PortState) -> &'static str {
    match port {
        PortState::Refused => "were refused",
        PortState::Reset => "were reset",
        PortState::Unreachable => "found no route",
        _ => "timed out",
    }
}

/// Returns who has said why a phase lasted, and the words.
fn quotation(run: &Run<'_>, wait: Wait<'_>, stretch: &Stretch) -> Option<(&'static str, String)> {
    let of_client =
        || Some(("The client got", quoted(run.usual_error(wait.client, stretch.from, stretch.to)?)));
    match (stretch.seen.state, &stretch.seen.by) {
        (_, By::Port(PortState::Answers(words))) => Some(("It said", quoted(words))),
        (PhaseState::Refused, _) => of_client(),
        (PhaseState::ClientSearches, _) if stretch.length() >= WRITE_PAUSE => of_client(),
        _ => None,
    }
}
