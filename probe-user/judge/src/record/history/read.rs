//! Reads a [`History`] from the events of a run.

use std::collections::{BTreeMap, BTreeSet};

use super::{ClientHistory, History, Read, RoleHistory, Write};
use crate::record::{
    MarkedTwice, PrimaryMark, View, Zero, ZeroFrom, cut_ends, holders::two_holders, two_primaries,
};
use netsplit_model::{
    clients::{APP, ClientPlan, Session},
    clock::BootInstant,
    events::{
        Change, ClientWrite, Environment, Event, EventKind, HeldAddresses, Inside, InsideState, LostAgent,
        NOT_READ_BACK, NamedWrite, Observation, OfKind, Payload, Reverted, Trouble, Writable,
    },
    system::SystemFacts,
};

impl History {
    /// `ordered` must be in order. `zero` is the run's zero.
    pub fn of(ordered: &[&Event], zero: Zero) -> Self {
        let mut history = Self {
            no_client: no_client(ordered),
            unread: unread(ordered),
            roles: roles(ordered, zero),
            cuts: cuts(ordered),
            // If a cut ends with a reset of its host, that is the cluster's own reaction.
            reverts: cut_ends(ordered)
                .filter(|(_, end)| ![Reverted::RESET, Reverted::POD_GONE].contains(&end.why.as_str()))
                .map(|(at, _)| at)
                .collect(),
            ..Self::default()
        };
        for plan in ordered.iter().filter_map(|event| event.after::<ClientPlan>()) {
            history.entry(&plan.name).plan = Some(plan.clone());
        }
        for event in ordered {
            history.take(event);
        }
        for lost in ordered.iter().filter_map(|event| event.after::<LostAgent>()) {
            for client in history.clients.iter_mut().filter(|client| ran_there(client, lost)) {
                client.unseen.get_or_insert_with(|| lost.in_words());
            }
        }
        history.clients.retain(|client| client.plan.is_some() || !client.writes.is_empty());
        history
    }

    fn entry(&mut self, name: &str) -> &mut ClientHistory {
        let place = self.clients.iter().position(|client| client.name == name).unwrap_or_else(|| {
            self.clients.push(ClientHistory {
                name: name.to_owned(),
                plan: None,
                store: None,
                writes: Vec::new(),
                reads: Vec::new(),
                found_lost: None,
                unseen: None,
            });
            self.clients.len() - 1
        });
        &mut self.clients[place]
    }

    fn take(&mut self, event: &Event) {
        match &event.observation {
            Observation::ClientReady(ready) => {
                self.entry(&ready.after.client).store = Some(ready.after.database.clone());
            }
            Observation::Write(write) => {
                self.entry(APP).writes.push(Write::of(event, &write.after, Session::Kept));
            }
            Observation::ClientWrite(named) => {
                let NamedWrite { client, session, write } = &named.after;
                self.entry(client).writes.push(Write::of(event, write, *session));
            }
            Observation::ClientRead(read) if let Some(rows) = &read.after.rows => {
                let (begin, end) = (began(event, read.after.took_ms), event.boot_ns);
                let seen =
                    Read { begin, end, rows: rows.clone(), node: event.node.clone(), line: event.line };
                self.entry(&read.after.client).reads.push(seen);
            }
            Observation::RowsFound(found) => self.entry(APP).found_lost = Some(found.after.lost.clone()),
            Observation::RowsKept(kept) => {
                self.kept.insert(kept.after.database.clone(), kept.after.rows.clone());
            }
            _ => {}
        }
    }
}

impl Write {
    /// Reads the write that ended with this event.
    pub fn of(event: &Event, write: &ClientWrite, session: Session) -> Self {
        let &ClientWrite { id, outcome, took_ms, .. } = write;
        let (node, line) = (event.node.clone(), event.line);
        Self { id, session, begin: began(event, took_ms), end: event.boot_ns, outcome, node, line }
    }
}

fn began(event: &Event, took_ms: u64) -> BootInstant {
    BootInstant { ns: event.boot_ns.ns.saturating_sub(took_ms.saturating_mul(1_000_000)) }
}

fn ran_there(client: &ClientHistory, lost: &LostAgent) -> bool {
    match &client.plan {
        Some(ClientPlan { from, .. }) if !from.is_here() => from.host_name() == lost.host,
        _ => client.name == APP && lost.observer,
    }
}

/// Returns the record with the writes of this client in the place of those of `app`. Of several sessions, it keeps the one that waited
/// longest.
pub(crate) fn as_app(ordered: &[&Event], client: &ClientHistory) -> Vec<Event> {
    let longest = client.waits().into_iter().max_by_key(|(_, wait)| wait.length());
    let session = longest.map(|(session, _)| session);
    let replaced = ordered.iter().filter_map(|&event| match &event.observation {
        Observation::Write(_) if client.name != APP => None,
        Observation::ClientWrite(named) => {
            let is_meant =
                named.after.client == client.name && session.is_none_or(|it| it == named.after.session);
            let after = is_meant.then(|| named.after.write.clone())?;
            Some(Event {
                observation: ClientWrite::observation(Change { before: None, after }),
                ..event.clone()
            })
        }
        _ => Some(event.clone()),
    });
    replaced.collect()
}

/// Returns the beginning and the end of each cut on each node.
fn cuts(ordered: &[&Event]) -> Vec<(BootInstant, BootInstant)> {
    let mut open = BTreeMap::new();
    let mut cuts = Vec::new();
    for event in ordered {
        match &event.observation {
            Observation::Applied(applied) => {
                open.insert((&applied.after.cut, &event.node), event.boot_ns);
            }
            Observation::Reverted(end) => {
                cuts.extend(open.remove(&(&end.after.cut, &event.node)).map(|begin| (begin, event.boot_ns)));
            }
            _ => {}
        }
    }
    let end = ordered.last().map(|event| event.boot_ns).unwrap_or_default();
    cuts.extend(open.into_values().map(|begin| (begin, end)));
    cuts
}

fn roles(ordered: &[&Event], zero: Zero) -> RoleHistory {
    let view = View::after(ordered.iter().copied());
    let was_writable = |node: &&String| {
        let inside = view.inside.get(*node).and_then(Option::as_ref);
        inside.is_some_and(Inside::writable) && view.holder() != Some(node.as_str())
    };
    let first_writable = ordered.iter().filter_map(|event| writable_now(event)).find(|(_, is)| *is);
    let is_unseen = |event: &&&Event| event.after::<Option<HeldAddresses>>() == Some(&None);
    let unseen_holders: BTreeSet<_> =
        ordered.iter().filter(is_unseen).filter_map(|it| it.node.clone()).collect();
    RoleHistory {
        members: members(ordered).len(),
        by_clients: !view.kind.has_sql(),
        unseen: unseen(ordered, zero),
        two_writable: two_primaries(ordered).unwrap_or_default(),
        last_seen_writable: view
            .unseen
            .iter()
            .find(was_writable)
            .cloned()
            .or_else(|| last_seen_writable(ordered, &view)),
        writable_in_a_copy: first_writable
            .filter(|_| on_standby_cluster(ordered))
            .map(|(node, _)| node.to_owned()),
        two_holders: two_holders(ordered),
        two_labelled: MarkedTwice::of(ordered, PrimaryMark::Label),
        two_endpoints: MarkedTwice::of(ordered, PrimaryMark::Service),
        unseen_holders: unseen_holders.into_iter().collect(),
    }
}

/// Returns a node that does not lead, and that acknowledged writes when netsplit last knew its role.
fn last_seen_writable(ordered: &[&Event], view: &View) -> Option<String> {
    let was_writable = |node: &String| {
        let mut states = ordered
            .iter()
            .rev()
            .filter(|event| event.node.as_ref() == Some(node))
            .filter_map(|event| event.after());
        states.find(|state| !matches!(state, Writable::Unknown(_))) == Some(&Writable::Yes)
    };
    let unknown = view.accepts.iter().filter(|(_, state)| matches!(state, Writable::Unknown(_)));
    unknown
        .map(|(node, _)| node)
        .find(|node| view.holder() != Some(node.as_str()) && was_writable(node))
        .cloned()
}

fn system<'e>(ordered: &[&'e Event]) -> Option<&'e SystemFacts> {
    ordered.iter().find_map(|event| event.after::<Environment>())?.system.as_ref()
}

fn unread(ordered: &[&Event]) -> Option<String> {
    let said =
        || ordered.iter().rev().find_map(|event| event.after::<Trouble>()?.0.strip_prefix(NOT_READ_BACK));
    system(ordered)?.why_unread().or_else(said).map(str::to_owned)
}

/// Returns the node that an event is about, and whether it is seen to be writable from now on. Returns `None` if the event does not
/// change that.
pub(in crate::record) fn writable_now(event: &Event) -> Option<(&str, bool)> {
    if let Some(state) = event.after::<Writable>() {
        return Some((event.node.as_deref()?, *state == Writable::Yes));
    }
    let is_writable = match event.after()? {
        InsideState::Answers(inside) => inside.writable(),
        InsideState::Silent | InsideState::Unseen { .. } => false,
        // The last answer is still valid.
        InsideState::Refuses(_) => return None,
    };
    Some((event.node.as_deref()?, is_writable))
}

/// Returns whether the run was on a standby cluster, which only replays another one.
fn on_standby_cluster(ordered: &[&Event]) -> bool {
    let environment = ordered.iter().find_map(|event| event.after::<Environment>());
    environment.is_some_and(|on| on.patroni.standby_cluster.is_some())
}

/// Returns why a record has no writes.
fn no_client(ordered: &[&Event]) -> &'static str {
    if let Some(why) = system(ordered).and_then(SystemFacts::why_no_client) {
        return why;
    }
    if on_standby_cluster(ordered) { "clients cannot write to a standby cluster" } else { "no client wrote" }
}

/// Returns the figures that this run cannot measure because something is not watched. Shown before anything is done to the
/// cluster.
pub(crate) fn blind_spots(ordered: &[&Event]) -> Vec<String> {
    let now = ordered.last().map(|event| event.boot_ns).unwrap_or_default();
    let mut spots = Vec::new();
    if !ordered.iter().any(|event| event.kind() == EventKind::Write) {
        let fix = if on_standby_cluster(ordered) || system(ordered).is_some_and(|system| !system.writes) {
            ""
        } else {
            "; `netsplit doctor --cluster` says why, and [client] in the inventory says where clients write"
        };
        spots.push(format!(
            "how long clients cannot write (RTO) and whether acknowledged writes are lost (RPO): {}{fix}",
            no_client(ordered)
        ));
    }
    if let Some(why) = unread(ordered).filter(|_| spots.is_empty()) {
        spots.push(format!("whether acknowledged writes are lost (RPO): {why}"));
    }
    let unseen = unseen(ordered, Zero { at: now, from: ZeroFrom::Start });
    if !unseen.is_empty() {
        let why = unseen.join("; ");
        let has_sql = system(ordered).is_none_or(|system| system.kind.has_sql());
        let fix = if has_sql {
            "; the inventory needs a [[node]] with its `socket_dir` for each member"
        } else {
            ""
        };
        spots.push(format!("whether two nodes are writable at the same time (split brain): {why}{fix}"));
    }
    spots
}

/// Returns every member of the cluster, even if the inventory does not name it.
fn members(ordered: &[&Event]) -> BTreeSet<String> {
    let mut members = BTreeSet::new();
    for event in ordered {
        match &event.observation {
            Observation::Environment(on) => members.extend(on.after.nodes.iter().cloned()),
            Observation::MemberKey(key) if key.after.is_some() => members.extend(event.node.clone()),
            Observation::List(list) => members.extend(list.after.0.members.keys().cloned()),
            Observation::Cluster(view) => members.extend(view.after.members.keys().cloned()),
            _ => {}
        }
    }
    members
}

/// Returns the members whose PostgreSQL was not watched from inside since the zero, each with the reason. If nothing was done to
/// the cluster, it is enough that they were watched at some time.
pub(crate) fn unseen(ordered: &[&Event], zero: Zero) -> Vec<String> {
    let ordered = &super::starts::without_harmless_starts(ordered);
    if let Some(system) = system(ordered).filter(|system| !system.kind.has_sql()) {
        let of_each =
            || members(ordered).iter().filter_map(|member| unseen_by_client(ordered, member, zero)).collect();
        return system.why_not_seen_writable().map_or_else(of_each, |why| vec![why.to_owned()]);
    }
    let why = |member: &String| {
        let here = ordered.iter().filter(|event| event.node.as_ref() == Some(member));
        let mut looks =
            here.filter_map(|event| Some((event.boot_ns, event.after::<InsideState>()?))).peekable();
        match looks.peek() {
            None => return Some(format!("{member} is not watched from inside")),
            Some((first, _)) if zero.from != ZeroFrom::Start && *first > zero.at => {
                return Some(format!("{member} was watched from inside too late"));
            }
            Some(_) => {}
        }
        looks.find_map(|(_, state)| match state {
            InsideState::Refuses(words) => Some(format!("{member} refuses netsplit's session: {words}")),
            InsideState::Unseen { unseen } => {
                Some(format!("{member} was not watched all the time: {unseen}"))
            }
            InsideState::Answers(_) | InsideState::Silent => None,
        })
    };
    let members = members(ordered);
    if members.is_empty() {
        return vec!["the record does not name the cluster's members".to_owned()];
    }
    members.iter().filter_map(why).collect()
}

/// Returns why the client beside a member did not show all the time whether the member was writable.
fn unseen_by_client(ordered: &[&Event], member: &String, zero: Zero) -> Option<String> {
    let here = ordered.iter().filter(|event| event.node.as_ref() == Some(member));
    let mut states = here.filter_map(|event| Some((event.boot_ns, event.after::<Writable>()?))).peekable();
    match states.peek() {
        None => return Some(format!("no client wrote beside {member}")),
        Some((first, _)) if zero.from != ZeroFrom::Start && *first > zero.at => {
            return Some(format!("the client beside {member} began too late"));
        }
        Some(_) => {}
    }
    states.find_map(|(_, state)| match state {
        Writable::Unknown(why) => Some(format!("{member} was not watched all the time: {why}")),
        Writable::Yes | Writable::No => None,
    })
}
