//! The gaps that can hide two writable nodes.

use std::time::Duration;

use crate::{Claims, Coverage, RESOLUTION, Unseen, View, checkpoint};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{
    Checkpoint, Event, GapCause, InsideState, NodeRole, Source, Watched, Writable,
};

/// No node becomes writable and goes back to following within this time.
const NO_ROUND_TRIP: Duration = Duration::from_secs(5);

/// What a look at a node has shown.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Look {
    /// PostgreSQL is in recovery, or is down. A server that was writable cannot go back to that without a restart.
    NoPrimary,
    NotWritable,
    Writable,
}

fn look(event: &Event) -> Option<Look> {
    Some(match (event.after::<InsideState>(), event.after::<Writable>()) {
        (Some(InsideState::Silent), _) => Look::NoPrimary,
        (Some(InsideState::Answers(inside)), _) if inside.in_recovery => Look::NoPrimary,
        (_, Some(Writable::No)) => Look::NotWritable,
        (Some(InsideState::Answers(_)), _) | (_, Some(Writable::Yes)) => Look::Writable,
        _ => return None,
    })
}

/// Returns whether the controller, and no observer, says that it does not see a node. It does so when it has lost the node's agent, and
/// when the node's container has started and has no agent yet.
fn is_without_agent(event: &Event) -> bool {
    event.source == Source::Agent
        && (matches!(event.after(), Some(InsideState::Unseen { .. }))
            || matches!(event.after(), Some(Writable::Unknown(_))))
}

/// The looks at one node, and its gaps.
struct Node<'c> {
    name: &'c str,
    looks: Vec<(BootInstant, Look)>,
    gaps: Vec<&'c Unseen>,
    /// The beginnings of the gaps in which it had no agent.
    without_agent: Vec<BootInstant>,
}

impl<'c> Node<'c> {
    fn of(name: &'c str, ordered: &[&Event], coverage: &'c Coverage) -> Self {
        let sources = [Watched::State(name.to_owned()), Watched::Writable(name.to_owned())];
        let gaps = coverage.gaps(&sources).collect();
        let mut node = Self { name, looks: Vec::new(), gaps, without_agent: Vec::new() };
        for event in ordered.iter().filter(|event| event.node.as_deref() == Some(name)) {
            if is_without_agent(event) {
                node.without_agent.push(event.boot_ns);
            }
            if let Some(look) = look(event) {
                node.looks.push((event.boot_ns, look));
            }
        }
        node
    }

    /// Returns whether this node may have been writable beside another of `members` in one of its gaps.
    ///
    /// A gap hides nothing if the node stayed out, or if no other node may have been writable meanwhile. That is not concluded for a gap
    /// that is not over, or in which a host was lost.
    fn may_hide_two_writable(&self, gap: &Unseen, members: &[Self]) -> bool {
        if gap.until.is_none() || gap.cause == GapCause::Connection {
            return true;
        }
        !self.stayed_out(gap)
            && members.iter().any(|other| other.name != self.name && other.may_write_in(gap))
    }

    /// Returns the last look at or before a moment.
    fn at(&self, at: BootInstant) -> Option<Look> {
        self.looks.iter().rfind(|(seen, _)| *seen <= at).map(|(_, look)| *look)
    }

    /// Returns whether the looks on both sides of a gap show that the node was not writable in it.
    fn stayed_out(&self, gap: &Unseen) -> bool {
        let Some(until) = gap.until else { return false };
        // Its container has just started. A server that is no primary after that has not been one.
        if gap.cause != GapCause::Connection && self.without_agent.contains(&gap.since) {
            return self.at(until) == Some(Look::NoPrimary);
        }
        // A client dates the end of its node's writes at the last acknowledged one, which can be a moment before a stall.
        let from = if gap.cause == GapCause::Stall { gap.since - Duration::from_secs(1) } else { gap.since };
        until.since(gap.since) <= NO_ROUND_TRIP
            && !self.was_seen_writable(from, until + Duration::from_secs(1))
    }

    fn was_seen_writable(&self, from: BootInstant, to: BootInstant) -> bool {
        self.at(from).is_none_or(|look| look == Look::Writable)
            || self.looks.iter().any(|(at, look)| (from..=to).contains(at) && *look == Look::Writable)
    }

    fn may_write_in(&self, other: &Unseen) -> bool {
        self.was_seen_writable(other.since, other.end())
            || self.gaps.iter().any(|gap| gap.overlaps(other.since, other.end()) && !self.stayed_out(gap))
    }
}

/// Returns each member that may have been writable beside another one while netsplit did not see it, with the first such gap after `from`.
pub(super) fn hiding_two_writable<'c>(
    ordered: &[&Event],
    coverage: &'c Coverage,
    members: impl IntoIterator<Item = &'c str>,
    from: BootInstant,
) -> Vec<(&'c str, &'c Unseen)> {
    let nodes: Vec<_> = members.into_iter().map(|name| Node::of(name, ordered, coverage)).collect();
    let mut hiding = Vec::new();
    for node in &nodes {
        if let Some(gap) =
            node.gaps.iter().find(|gap| gap.end() > from && node.may_hide_two_writable(gap, &nodes))
        {
            hiding.push((node.name, *gap));
        }
    }
    hiding
}

/// Returns a node that began to lead so late that no client wrote beside it, while the last writable node still said that it leads.
pub(super) fn leads_after_the_clients<'e>(ordered: &[&'e Event]) -> Option<&'e String> {
    let end = checkpoint(ordered, Checkpoint::End)?;
    let last = View::after(ordered.iter().copied());
    let is_writable = |node: &str| last.accepts.get(node) == Some(&Writable::Yes);
    let mut claims = Claims::default();
    ordered.iter().find_map(|event| {
        let (node, role) = event.node.as_ref().zip(event.after::<NodeRole>())?;
        claims.take(node, role);
        let is_late = event.boot_ns + RESOLUTION > end && *role == NodeRole::Leader && !is_writable(node);
        (is_late && claims.leaders().into_iter().any(is_writable)).then_some(node)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::in_order;
    use netsplit_protocol::events::{LostAgent, Payload};
    use netsplit_stories::{Story, boot};

    #[test]
    fn a_gap_is_harmless_unless_two_nodes_may_have_been_writable() {
        // Each word takes two seconds: a node, and what it is: primary, standby, down, starting, without an answer, or lost.
        let add = |story: Story, (place, word): (u8, &str)| {
            let (at, node) = (f64::from(place) * 2.0, &word[..1]);
            let unseen = |story: Story, why: &str| {
                story.tell(at, node, Source::Postgres, InsideState::Unseen { unseen: why.to_owned() })
            };
            let lost = LostAgent { host: node.to_owned(), observer: false };
            match &word[1..] {
                "P" => story.inside(at, node, true, 1),
                "S" => story.inside(at, node, false, 1),
                "-" => story.stopped(at, node),
                "^" => story.tell(
                    at,
                    node,
                    Source::Agent,
                    InsideState::Unseen { unseen: "it starts".to_owned() },
                ),
                "~" => unseen(story, "no answer"),
                _ => unseen(story.tell(at, "", Source::Agent, lost.clone()), &lost.in_words()),
            }
        };
        for (words, hidden) in [
            ("aP bS a- bP a^ aS", ""),
            ("aP bS a- bP a^ a-", ""),
            ("aP bS a- bP a^ bP bP aS", ""),
            ("aP bS a- bP a~ bP bP aS", "a"),
            ("aP bS a- a^ aP", ""),
            ("aP bS a- bP a^ aP", "a"),
            ("aP bS a- a^ bP bS aP", "a"),
            ("aP bS b? a- a^ aP", "ab"),
            ("aP bS a- a^", "a"),
            ("aP bS a? aS", "a"),
            ("aP bS b~ bS", ""),
            ("aP bS a~ aP", ""),
            ("aP bS b~ aP aP aP bS", "b"),
            ("aP bS a~ bP aS", "a"),
        ] {
            let story = (0..).zip(words.split(' ')).fold(Story::default(), add);
            let ordered = in_order(&story.events);
            let coverage = Coverage::of(&ordered);
            let found = hiding_two_writable(&ordered, &coverage, ["a", "b"], boot(0.0));
            assert_eq!(found.iter().map(|(node, _)| *node).collect::<String>(), hidden, "{words}");
        }
    }
}
