//! The figures of a run with several groups: the worst outage and split brain, and the sum of the losses.

use std::time::Duration;

use super::{ClientResult, Figure, FigureKind, Figures, PlaceResult, basis::Basis, longest_wait};
use crate::{ClientHistory, History, Zero};
use netsplit_spec::{accept::Accept, system::Word};

impl Figures {
    /// Returns the figures and the clients of all groups together. A client of another group than the first is called `CLIENT:GROUP`.
    pub fn of_groups(groups: &[(Word, &History)], zero: Zero, accept: &Accept) -> (Self, Vec<ClientResult>) {
        let (mut whole, mut each) = (AllGroups::default(), Vec::new());
        for (index, &(group, history)) in groups.iter().enumerate() {
            let results = ClientResult::all(history, zero, accept);
            each.push((group, Self::of(Some((history, zero)), &results, accept)));
            if index == 0 {
                whole = AllGroups::of_first(history, results);
            } else {
                whole.add(group, history, results);
            }
        }
        if let Some((_, worst)) = groups.iter().max_by_key(|(_, history)| length_of_rto(history, zero)) {
            whole.history.interventions.clone_from(&worst.interventions);
        }
        let mut all = Self::of(Some((&whole.history, zero)), &whole.results, accept);
        all.split_brain =
            joined(&of_kind(&each, FigureKind::SplitBrain), f64::max).unwrap_or(all.split_brain);
        all.diverged = joined(&of_kind(&each, FigureKind::Diverged), |sum, writes| sum + writes);
        all.stranded = joined(&of_kind(&each, FigureKind::Stranded), f64::max);
        all.places = worst_of_each_place(&each);
        (all, whole.results)
    }
}

/// The clients of all groups, as if they were those of a run with one group.
#[derive(Default)]
struct AllGroups {
    history: History,
    /// The result of each client of `history`, in the same order.
    results: Vec<ClientResult>,
}

impl AllGroups {
    fn of_first(history: &History, results: Vec<ClientResult>) -> Self {
        let (clients, results) = with_data(history, results).unzip();
        Self { history: History { clients, ..history.clone() }, results }
    }

    /// Adds a further group. Its clients are called `CLIENT:GROUP`.
    fn add(&mut self, group: Word, history: &History, results: Vec<ClientResult>) {
        self.history.add_doubts_of(history);
        self.history.readers.extend(history.readers.iter().cloned());
        for sites in &history.any_site {
            self.history.any_site.push(named_by_group(sites.clone(), group));
        }
        for (client, result) in with_data(history, results) {
            let client = named_by_group(client, group);
            self.results.push(ClientResult { name: client.name.clone(), ..result });
            self.history.clients.push(client);
        }
    }
}

/// Returns each client with its result, except the clients beside a node that never wrote. Most nodes have no data of most groups.
fn with_data(
    history: &History,
    results: Vec<ClientResult>,
) -> impl Iterator<Item = (ClientHistory, ClientResult)> {
    let clients = history.clients.iter().cloned().zip(results);
    clients.filter(|(client, _)| !client.is_beside() || !client.writes.is_empty())
}

fn named_by_group(client: ClientHistory, group: Word) -> ClientHistory {
    ClientHistory { name: format!("{}:{group}", client.name), ..client }
}

fn length_of_rto(history: &History, zero: Zero) -> Option<Duration> {
    let (_, _, wait) = longest_wait(history, zero)?;
    Some(wait.length())
}

/// Returns one kind of figure of each group that has it.
fn of_kind(each: &[(Word, Figures)], kind: FigureKind) -> Vec<(Word, &Figure)> {
    each.iter().filter_map(|(group, figures)| Some((*group, kind.get(figures)?))).collect()
}

/// Returns each place once, with the worst that it met in any group.
fn worst_of_each_place(each: &[(Word, Figures)]) -> Vec<PlaceResult> {
    let mut places: Vec<PlaceResult> = Vec::new();
    for place in each.iter().flat_map(|(_, figures)| &figures.places) {
        match places.iter_mut().find(|known| known.name == place.name) {
            Some(known) => known.add(place),
            None => places.push(place.clone()),
        }
    }
    places
}

impl History {
    /// Adds all that can make the lost writes of another group a lower bound.
    fn add_doubts_of(&mut self, other: &Self) {
        self.unread = self.unread.take().or_else(|| other.unread.clone());
        self.last_takeover = self.last_takeover.max(other.last_takeover);
        self.was_read_too_early |= other.was_read_too_early;
        let (own, roles) = (&mut self.roles, &other.roles);
        own.two_writable.extend(roles.two_writable.iter().cloned());
        own.last_seen_writable = own.last_seen_writable.take().or_else(|| roles.last_seen_writable.clone());
    }
}

/// Joins a figure of each group. It is exact only if each is, and has the words of the worst.
fn joined(each: &[(Word, &Figure)], join: fn(f64, f64) -> f64) -> Option<Figure> {
    let rank = |figure: &Figure| (figure.accepted, figure.is_open());
    let (group, worst) = each.iter().copied().max_by(|(_, one), (_, other)| {
        rank(one)
            .cmp(&rank(other))
            .then(one.value.unwrap_or_default().total_cmp(&other.value.unwrap_or_default()))
    })?;
    let others = each.iter().filter(|(other, _)| *other != group);
    let mut all = others.fold(worst.clone(), |all, (_, figure)| all.joined(figure, join));
    if all.value <= Some(0.0) && each.iter().any(|(_, figure)| figure.value.is_none()) {
        (all.value, all.at_least) = (None, false);
    }
    if each.iter().any(|(_, figure)| *figure != worst) {
        all.rests_on = Basis::OfGroup { group, figure: worst }.to_string();
    }
    Some(all)
}
