//! The figures of a run with several groups: the worst outage and split brain, and the sum of the losses.

use super::{ClientResult, Figure, Figures, basis::Basis, longest_wait};
use crate::{ClientHistory, History, Zero};
use netsplit_model::{accept::Accept, system::Word};

impl Figures {
    /// Returns the figures and the clients of all groups together. A client of another group than the first is called `CLIENT:GROUP`.
    pub fn of_groups(groups: &[(Word, &History)], zero: Zero, accept: &Accept) -> (Self, Vec<ClientResult>) {
        let (mut whole, mut clients, mut each) = (History::default(), Vec::new(), Vec::new());
        for (place, &(group, history)) in groups.iter().enumerate() {
            let results = ClientResult::all(history, zero, accept);
            each.push((group, Self::of(Some((history, zero)), &results, accept)));
            if place == 0 {
                whole = History { clients: Vec::new(), ..history.clone() };
            } else {
                whole.add_doubts_of(history);
                whole.readers.extend(history.readers.iter().cloned());
                let named = |client: &ClientHistory| ClientHistory {
                    name: format!("{}:{group}", client.name),
                    ..client.clone()
                };
                whole.any_site.extend(history.any_site.iter().map(named));
            }
            let own = history.clients.iter().cloned().zip(results);
            // Most nodes have no data of most groups.
            for (mut client, mut result) in own.filter(|(it, _)| !it.is_beside() || !it.writes.is_empty()) {
                if place > 0 {
                    client.name = format!("{}:{group}", client.name);
                    result.name.clone_from(&client.name);
                }
                whole.clients.push(client);
                clients.push(result);
            }
        }
        let length = |history: &History| longest_wait(history, zero).map(|(.., wait)| wait.length());
        if let Some((_, worst)) = groups.iter().max_by_key(|(_, history)| length(history)) {
            whole.interventions.clone_from(&worst.interventions);
        }
        let mut all = Self::of(Some((&whole, zero)), &clients, accept);
        let split = each.iter().map(|(group, own)| (*group, &own.split_brain)).collect::<Vec<_>>();
        all.split_brain = joined(&split, f64::max).unwrap_or(all.split_brain);
        let diverged =
            each.iter().filter_map(|(group, own)| Some((*group, own.diverged.as_ref()?))).collect::<Vec<_>>();
        all.diverged = joined(&diverged, |one, other| one + other);
        let stranded =
            each.iter().filter_map(|(group, own)| Some((*group, own.stranded.as_ref()?))).collect::<Vec<_>>();
        all.stranded = joined(&stranded, f64::max);
        all.places.clear();
        for place in each.iter().flat_map(|(_, own)| &own.places) {
            match all.places.iter_mut().find(|known| known.name == place.name) {
                Some(known) => known.add(place),
                None => all.places.push(place.clone()),
            }
        }
        (all, clients)
    }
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
