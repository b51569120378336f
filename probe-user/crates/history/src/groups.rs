//! Divides the record of a system with several groups. Each part is the record of a system with one leader.

use std::{borrow::Cow, collections::BTreeMap};

use crate::{Transition, TransitionKind, View, named_by_group, transitions};
use netsplit_protocol::events::{Environment, Event, NodeRole};
use netsplit_spec::system::Word;

/// The record of one group.
#[derive(Debug)]
pub struct Group<'e> {
    /// `None` unless the system has several groups.
    pub name: Option<Word>,
    pub events: Cow<'e, [Event]>,
}

fn names<'e>(mut events: impl Iterator<Item = &'e Event>) -> &'e [Word] {
    events.find_map(Event::after::<Environment>).map_or(&[], Environment::groups)
}

/// Returns the record of each group. There is at least one.
pub fn by_group(events: &[Event]) -> Vec<Group<'_>> {
    let (first, others) = match names(events.iter()) {
        [first, others @ ..] if !others.is_empty() => (Some(*first), others),
        _ => (None, &[][..]),
    };
    let other = |name: &Word| Group {
        name: Some(*name),
        events: events.iter().filter_map(|event| event.seen_by(*name)).collect(),
    };
    [Group { name: first, events: events.into() }].into_iter().chain(others.iter().map(other)).collect()
}

/// Returns what `find` says of any group. What it does not say of all has the name of its group.
pub fn in_any_group(events: &[Event], find: impl Fn(&[Event]) -> Vec<String>) -> Vec<String> {
    let each: Vec<_> = by_group(events).iter().map(|group| (group.name, find(&group.events))).collect();
    named_by_group(&each)
}

/// Returns the leader of each group that has one after these events.
pub fn leaders_of_groups(ordered: &[&Event]) -> BTreeMap<Word, String> {
    let leader = |(place, name): (usize, &Word)| {
        let changes = ordered.iter().filter(|event| View::moves_the_lead(event.own().kind()));
        let own: Vec<_> = changes
            .filter_map(|&event| if place == 0 { Some(event.clone()) } else { event.seen_by(*name) })
            .collect();
        Some((*name, View::after(&own).holder()?.to_owned()))
    };
    names(ordered.iter().copied()).iter().enumerate().filter_map(leader).collect()
}

/// Returns a node's role in a word, or its roles in several groups, such as `leader of a, follower of b`. `views` has one for each group.
pub fn role_in_groups<'v>(
    node: &str,
    groups: &[Word],
    views: impl IntoIterator<Item = &'v View>,
) -> Option<String> {
    let roles: Vec<_> = views.into_iter().map(|view| view.roles.of(node)).collect();
    let known = groups.iter().zip(&roles).filter_map(|(group, role)| Some((group, (*role)?)));
    let own = known.filter(|(_, role)| role.is_up() && **role != NodeRole::WithoutData && groups.len() > 1);
    let own =
        own.map(|(group, role)| format!("{role} of {group}")).reduce(|one, other| format!("{one}, {other}"));
    own.or_else(|| Some(roles.into_iter().flatten().min_by_key(|role| role.is_up())?.word().to_owned()))
}

/// Returns the transitions of all groups, by time.
pub fn transitions_of_all(events: &[Event]) -> Vec<Transition> {
    let mut all = Vec::new();
    for (place, group) in by_group(events).iter().enumerate() {
        all.extend(
            transitions(&group.events).into_iter().filter_map(|it| it.of_group(group.name, place == 0)),
        );
    }
    all.sort_by_key(|transition| transition.at);
    all
}

impl Transition {
    /// Names the group in whose record the change was found. What all groups share is kept only for the first, without a name.
    pub fn of_group(self, name: Option<Word>, is_first: bool) -> Option<Self> {
        use TransitionKind as Kind;
        let of_lead = [Kind::LeaderLost, Kind::LeaderElected, Kind::LeaderMoved, Kind::RoleChanged];
        let of_nodes =
            [Kind::NodeWritable, Kind::NodeNotWritable, Kind::TwoPrimariesBegin, Kind::TwoPrimariesEnd];
        let is_own =
            [&of_lead[..], &of_nodes, &[Kind::WritesStopped, Kind::WritesBack]].concat().contains(&self.what);
        (is_own || is_first).then(|| Self { group: name.filter(|_| is_own), ..self })
    }
}
