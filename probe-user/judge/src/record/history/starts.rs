//! The moments between the start of a pod's container and that of its agent, in which netsplit does not see the node.

use netsplit_model::events::{CONTAINER_STARTS, Event, InsideState, Writable};

/// What a look at a node has shown.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Look {
    Starts,
    /// PostgreSQL is in recovery, or does not answer yet. A server that was writable cannot go back to that without a restart.
    NeverWritable,
    NotWritable,
    /// It is writable, or that is unknown.
    MayWrite,
}

fn look(event: &Event) -> Option<Look> {
    Some(match (event.after::<InsideState>(), event.after::<Writable>()) {
        (Some(InsideState::Unseen { unseen: why }), _) | (_, Some(Writable::Unknown(why)))
            if why == CONTAINER_STARTS =>
        {
            Look::Starts
        }
        (Some(InsideState::Silent), _) => Look::NeverWritable,
        (Some(InsideState::Answers(inside)), _) if inside.in_recovery => Look::NeverWritable,
        (_, Some(Writable::No)) => Look::NotWritable,
        (None, None) => return None,
        _ => Look::MayWrite,
    })
}

/// Returns the events without those gaps that cannot hide two writable nodes: the node's next look shows that it was never writable, or no
/// other node may have been.
pub(super) fn without_harmless_starts<'e>(ordered: &[&'e Event]) -> Vec<&'e Event> {
    let is_harmless = |place: usize| {
        let (before, after) = (&ordered[..place], &ordered[place + 1..]);
        let own = &ordered[place].node;
        let Some(end) = after.iter().position(|event| event.node == *own && look(event).is_some()) else {
            return false;
        };
        let may_write = |event: &&Event| matches!(look(event), Some(Look::MayWrite | Look::Starts));
        let mut last_of_each = std::collections::BTreeMap::new();
        last_of_each
            .extend(before.iter().filter(|event| look(event).is_some()).map(|event| (&event.node, event)));
        let mut others = last_of_each.into_values().chain(&after[..end]).filter(|event| event.node != *own);
        look(after[end]) == Some(Look::NeverWritable) || !others.any(may_write)
    };
    let is_kept =
        |(place, event): &(usize, &&Event)| look(event) != Some(Look::Starts) || !is_harmless(*place);
    ordered.iter().enumerate().filter(is_kept).map(|(_, event)| *event).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_model::events::{Inside, Source};

    #[test]
    fn a_start_is_harmless_unless_two_nodes_may_have_been_writable() {
        // A node, and what it is: primary, standby, down, starting, or unseen for another reason.
        let event = |word: &str| {
            let answers = |in_recovery| {
                InsideState::Answers(Inside { in_recovery, read_only: in_recovery, timeline: 1 })
            };
            let state = match &word[1..] {
                "P" => answers(false),
                "S" => answers(true),
                "-" => InsideState::Silent,
                "^" => InsideState::Unseen { unseen: CONTAINER_STARTS.to_owned() },
                _ => InsideState::Unseen { unseen: "lost".to_owned() },
            };
            Event::now(Some(&word[..1]), Source::Postgres, None, state)
        };
        for (story, is_harmless) in [
            ("aP bS a- bP a^ aS", true),
            ("aP bS a- bP a^ a-", true),
            ("aP bS a- a^ aP", true),
            ("aP bS a- bP a^ aP", false),
            ("aP bS a- a^ bP bS aP", false),
            ("aP b? a- a^ aP", false),
            ("aP bS a- a^", false),
            ("aP bS a? aS", false),
        ] {
            let events: Vec<_> = story.split(' ').map(event).collect();
            let kept = without_harmless_starts(&events.iter().collect::<Vec<_>>());
            assert_eq!(kept.len() < events.len(), is_harmless, "{story}");
        }
    }
}
