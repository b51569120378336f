//! Reads a [`History`] from the events of a run.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    ApplicationHistory, ClientHistory, CutByHand, History, Layout, Replication, RoleHistory,
    unseen::{hiding_two_writable, leads_after_the_clients},
};
use crate::{
    Coverage, MarkedTwice, PrimaryMark, Read, Reader, View, WRITE_PAUSE, Wal, Write, Zero, ZeroFrom, app,
    checkpoint, clean_up,
    copies::{diverged, uncompared},
    cut_ends,
    digest::follows_left_out,
    first_fault,
    holders::two_holders,
    operations::began,
    primaries::writable_now,
    put_back, recording, two_primaries,
};
use netsplit_model::{
    clients::{APP, ClientPlan, Session},
    clock::BootInstant,
    document::in_a_row,
    events::{
        Change, Checkpoint, ClientWrite, Environment, Event, EventKind, Gap, Inside, NamedWrite, NodeRole,
        Observation, OfKind, Reverted, RowsUnread, Source, Watched, Writable,
    },
    system::SystemFacts,
};

impl History {
    /// `ordered` must be in order. `zero` is the run's zero.
    pub fn of(ordered: &[&Event], zero: Zero) -> Self {
        let coverage = Coverage::of(ordered);
        let zero = Zero { at: zero.or_first_fault(ordered), ..zero };
        let of_kubernetes =
            coverage.all().iter().filter(|gap| matches!(gap.of, Watched::Pod(_) | Watched::Service));
        let mut history = Self {
            last_takeover: last_takeover(ordered).filter(|at| *at >= zero.at),
            kubernetes_gaps: of_kubernetes.cloned().collect(),
            no_client: no_client(ordered),
            unread: unread(ordered),
            roles: roles(ordered, &coverage, zero),
            diverged: diverged(ordered),
            cuts: cuts(ordered),
            clean_up: clean_up(ordered),
            fault: match recording(ordered) {
                Some(_) => ordered.last().map(|last| (zero.at, last.boot_ns)),
                None => fault(ordered),
            },
            peers: View::after(ordered.iter().copied().take_while(|event| event.boot_ns < zero.at))
                .roles
                .peers()
                .into_iter()
                .map(str::to_owned)
                .collect(),
            has_own_fault: first_fault(ordered).is_some(),
            other_cuts: CutByHand::all(ordered),
            layout: Layout::of(ordered),
            readers: Reader::all(ordered, &coverage, ordered.last().map_or(zero.at, |last| last.boot_ns)),
            wal: Wal::of(ordered, &coverage),
            applications: ApplicationHistory::all(ordered, &coverage, zero),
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
        for client in &mut history.clients {
            client.gaps = coverage.gaps(&[Watched::Client(client.name.clone())]).cloned().collect();
            let long = client.gaps.iter().find(|gap| gap.is_long() && gap.end() > zero.at);
            client.unseen = long.map(|gap| gap.why.clone());
        }
        history.was_read_too_early = history.roles.by_clients && history.is_read_too_early(ordered);
        history.clients.retain(|client| client.plan.is_some() || !client.writes.is_empty());
        history.any_site = history.sites_as_one().into_iter().collect();
        history.replication = Replication::of(&history, ordered, &coverage, zero);
        history
    }

    /// Returns whether the rows were read before a takeover, or in an outage that no takeover had ended yet.
    fn is_read_too_early(&self, ordered: &[&Event]) -> bool {
        let last = self.client(APP).and_then(|app| app.acknowledged().last());
        let Some((last, end)) = last.zip(checkpoint(ordered, Checkpoint::End)) else { return false };
        let extra = ordered.iter().find_map(|event| event.after()).map(Environment::extra_pause);
        let read = ordered.iter().rfind(|event| event.kind() == EventKind::RowsKept).map(|it| it.boot_ns);
        match self.last_takeover.filter(|at| *at > last.end) {
            Some(takeover) => read.is_some_and(|read| read < takeover),
            None => end.since(last.end) >= WRITE_PAUSE + extra.unwrap_or_default(),
        }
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
                gaps: Vec::new(),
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
            Observation::RowsTwice(twice) => {
                self.twice.insert(twice.after.database.clone(), twice.after.rows.clone());
            }
            Observation::RowsKept(kept) => {
                self.kept.insert(kept.after.database.clone(), kept.after.rows.clone());
            }
            _ => {}
        }
    }
}

/// Returns when the lead last went from one node to another.
fn last_takeover(ordered: &[&Event]) -> Option<BootInstant> {
    let (at, _) = leaders(ordered).into_iter().skip(1).next_back()?;
    Some(at)
}

/// Returns the first leader, and each that took the lead from another node.
pub(super) fn leaders(ordered: &[&Event]) -> Vec<(BootInstant, String)> {
    let mut view = View::default();
    let mut leaders: Vec<(BootInstant, String)> = Vec::new();
    for event in ordered.iter().filter(|event| View::moves_the_lead(event.kind())) {
        view.take(event);
        if let Some(holder) = view.holder()
            && leaders.last().is_none_or(|(_, last)| last != holder)
        {
            leaders.push((event.boot_ns, holder.to_owned()));
        }
    }
    leaders
}

/// Returns the record with the writes and the gaps of this client in the place of those of `app`. Of several sessions, it keeps the one that
/// waited longest. A client beside a node pauses while the node follows, and its writes have not gone on then.
pub fn as_app(ordered: &[&Event], client: &ClientHistory) -> Vec<Event> {
    let longest = client.waits().into_iter().max_by_key(|(_, wait)| wait.length());
    let session = longest.map(|(session, _)| session);
    let replaced = ordered.iter().filter_map(|&event| match &event.observation {
        Observation::Write(_) if client.name != APP => None,
        Observation::ClientRead(_)
        | Observation::Log(_)
        | Observation::Lsn(_)
        | Observation::Replay(_)
        | Observation::InGroup(_)
        // The client's gaps are known already.
        | Observation::Gap(_)
        | Observation::SeenAgain(_)
        | Observation::LostAgent(_)
        | Observation::Checkpoint(_) => None,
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
    let silences = if client.is_beside() {
        let joined: BTreeSet<_> = ordered.iter().filter_map(|event| follows_left_out(event)).collect();
        let mut silences = Coverage::of(ordered).silences(&client.name, &client.writes);
        silences.retain(|gap| gap.until.is_none_or(|until| !joined.contains(&until)));
        silences
    } else {
        Vec::new()
    };
    let gaps = client.gaps.iter().chain(&silences).filter_map(|gap| {
        let after = Gap { of: app().into(), cause: gap.cause, why: gap.why.clone(), until: gap.until };
        let observation = Gap::observation(Change { before: None, after });
        let (wall, boot_ns) = (ordered.first()?.wall, gap.since);
        Some(Event { wall, boot_ns, node: None, source: Source::Client, observation, line: None })
    });
    replaced.chain(gaps).collect()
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

/// Returns the time of the fault. It ends with the last revert. The effect of an action has no such end, so it lasts as long as the steps.
fn fault(ordered: &[&Event]) -> Option<(BootInstant, BootInstant)> {
    let begin = first_fault(ordered)?;
    let last_report = ordered.iter().rfind(|event| event.kind() == EventKind::Reverted).map(|it| it.boot_ns);
    let reverted = cut_ends(ordered).map(|(at, _)| at).max().filter(|_| last_report == put_back(ordered));
    Some((begin, reverted.or(checkpoint(ordered, Checkpoint::PutBack)).or(Some(ordered.last()?.boot_ns))?))
}

fn roles(ordered: &[&Event], coverage: &Coverage, zero: Zero) -> RoleHistory {
    let view = View::after(ordered.iter().copied());
    let was_writable = |node: &&String| {
        let inside = view.inside.get(*node).and_then(Option::as_ref);
        inside.is_some_and(Inside::writable) && view.holder() != Some(node.as_str())
    };
    let first_writable = ordered.iter().filter_map(|event| writable_now(event)).find(|(_, is)| *is);
    let holders: BTreeSet<_> = ordered
        .iter()
        .filter(|event| event.kind() == EventKind::Addresses)
        .filter_map(|it| it.node.clone())
        .collect();
    let is_unseen = |machine: &String| {
        coverage.gaps(&[Watched::Addresses(machine.clone())]).any(|gap| gap.is_long() && gap.end() > zero.at)
    };
    RoleHistory {
        members: members(ordered).len(),
        by_clients: view.kind.profile().is_probed_by_writes,
        unseen: unseen(ordered, coverage, zero),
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
        unseen_holders: holders.into_iter().filter(is_unseen).collect(),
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
    let said = || ordered.iter().rev().find_map(|event| Some(event.after::<RowsUnread>()?.why.as_str()));
    system(ordered).and_then(SystemFacts::why_unread).or_else(said).map(str::to_owned)
}

/// Returns whether the run was on a standby cluster, which only replays another one.
fn on_standby_cluster(ordered: &[&Event]) -> bool {
    let environment = ordered.iter().find_map(|event| event.after::<Environment>());
    environment.is_some_and(|on| on.patroni.standby_cluster.is_some())
}

/// Returns why a record has no writes.
fn no_client(ordered: &[&Event]) -> &'static str {
    let by_clients = system(ordered).filter(|system| system.kind.profile().is_probed_by_writes);
    if let Some(why) = by_clients.and_then(SystemFacts::why_no_client) {
        return why;
    }
    if on_standby_cluster(ordered) {
        "clients cannot write to a standby cluster"
    } else if recording(ordered).is_some_and(|recording| !recording.writes) {
        "it was not measured without `--writes`"
    } else {
        "no client wrote"
    }
}

/// Returns the figures that this run cannot measure because something is not watched. Shown before anything is done to the
/// cluster.
pub fn blind_spots(ordered: &[&Event]) -> Vec<String> {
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
    let unseen = unseen(ordered, &Coverage::of(ordered), Zero { at: now, from: ZeroFrom::Start });
    if !unseen.is_empty() {
        let why = unseen.join("; ");
        let kind = system(ordered).map(|system| system.kind).unwrap_or_default();
        let fix = kind.profile().unseen_member.map(|fix| format!("; {fix}")).unwrap_or_default();
        spots.push(format!("whether two nodes are writable at the same time (split brain): {why}{fix}"));
    }
    spots
}

/// Returns every member of the cluster, even if the inventory does not name it.
pub(super) fn members(ordered: &[&Event]) -> BTreeSet<String> {
    let mut members = BTreeSet::new();
    for event in ordered {
        match &event.observation {
            Observation::Environment(on) => {
                let witnesses = on.after.system.as_ref().map_or(&[][..], |system| &system.witnesses);
                members.extend(on.after.nodes.iter().filter(|node| !witnesses.contains(node)).cloned());
            }
            Observation::MemberKey(key) if key.after.is_some() => members.extend(event.node.clone()),
            Observation::List(list) => members.extend(list.after.0.members.keys().cloned()),
            Observation::Cluster(view) => members.extend(view.after.members.keys().cloned()),
            _ => {}
        }
    }
    members
}

/// Returns the members of which it is not known since the zero whether they were writable beside another node, each with the reason. If
/// nothing was done to the cluster, it is enough that they were watched at some time.
pub fn unseen(ordered: &[&Event], coverage: &Coverage, zero: Zero) -> Vec<String> {
    let by_clients = system(ordered).filter(|system| system.kind.profile().is_probed_by_writes);
    if let Some(why) = by_clients.and_then(SystemFacts::why_not_seen_writable) {
        return vec![why.to_owned()];
    }
    let members = members(ordered);
    if members.is_empty() {
        return vec!["the record does not name the cluster's members".to_owned()];
    }
    // Without a fault, the zero can be a moment at which not every node was seen yet.
    let baseline = checkpoint(ordered, Checkpoint::Baseline).filter(|_| zero.from == ZeroFrom::Start);
    let from = zero.at.max(baseline.unwrap_or_default());
    let hidden = hiding_two_writable(ordered, coverage, members.iter().map(String::as_str), from);
    let too_late = by_clients.and_then(|_| leads_after_the_clients(ordered));
    let may_have_faults = zero.from != ZeroFrom::Start || recording(ordered).is_some();
    let mut by_gap = BTreeMap::<&str, Vec<String>>::new();
    let why = |member: &String| {
        if too_late == Some(member) {
            return Some(format!("{member} began to lead beside another node when the clients had ended"));
        }
        let mut here = ordered.iter().filter(|event| event.node.as_ref() == Some(member));
        let first = here.find(|event| matches!(event.kind(), EventKind::Inside | EventKind::Writable));
        let is_late = first.is_some_and(|first| may_have_faults && first.boot_ns > zero.at);
        Some(match (first, by_clients) {
            (None, None) => format!("{member} is not watched from inside"),
            (None, Some(_)) => format!("no client wrote beside {member}"),
            (_, None) if is_late => format!("{member} was watched from inside too late"),
            (_, Some(_)) if is_late => format!("the client beside {member} began too late"),
            _ => {
                let (_, gap) = hidden.iter().find(|(node, _)| node == member)?;
                by_gap.entry(&gap.why).or_default().push(member.clone());
                return None;
            }
        })
    };
    let is_peer = |node: &&String| {
        ordered.iter().any(|it| it.node.as_ref() == Some(node) && it.after() == Some(&NodeRole::Peer))
    };
    let peers: Vec<_> = members.iter().filter(is_peer).collect();
    let has_ended = zero.from != ZeroFrom::Start || checkpoint(ordered, Checkpoint::End).is_some();
    let of_peers = (peers.len() > 1 && has_ended).then(|| uncompared(ordered, &peers)).flatten();
    let mut reasons: Vec<_> = members.iter().filter_map(why).collect();
    for (why, nodes) in by_gap {
        let verb = if nodes.len() == 1 { "was" } else { "were" };
        reasons.push(format!("{} {verb} not watched all the time: {why}", in_a_row(nodes, "and")));
    }
    reasons.extend(of_peers);
    reasons
}
