//! The places of a run's clients, and the faults that hit a place itself.

use std::collections::BTreeSet;

use super::{ClientHistory, History};
use crate::{View, Write};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{
    CutLink, CutLinks, Environment, Event, Hosts, NeededPath, PairedSite, Reverted, StepEffect, StepMark,
    WriteOutcome,
};
use netsplit_spec::{
    clients::{ANY_SITE, APP, ClientPlan, Counts, Does},
    cluster::{Host, HostRuns, Site},
    system::Word,
};

/// The hosts of a run, and what was done to them. It is empty if the record names no hosts.
#[derive(Clone, Debug, Default)]
pub struct Layout {
    pub hosts: Vec<Host>,
    /// Whether its sites are a primary cluster and its standby cluster.
    pub is_pair: bool,
    pub cuts: Vec<LinksCut>,
    pub actions: Vec<ActionDone>,
    /// When another node began to lead, or none did.
    pub leaders: Vec<(BootInstant, Option<String>)>,
    /// How long a failover may take.
    pub failover: std::time::Duration,
    /// How much longer than the usual second a client may pause between two writes.
    pub extra_pause: std::time::Duration,
}

/// An action on machines.
#[derive(Clone, Debug)]
pub struct ActionDone {
    pub began: BootInstant,
    pub machines: Vec<String>,
    pub effect: StepEffect,
    /// The step in words.
    pub what: String,
    /// Whether a server has answered its request.
    pub is_answered: bool,
}

impl ActionDone {
    /// Returns the action of a step, if the mark has one.
    fn read(mark: &StepMark, effects: &[StepEffect]) -> Option<Self> {
        let action = mark.action.as_ref()?;
        Some(Self {
            began: action.began,
            is_answered: action.request.is_some(),
            machines: action.names().map(str::to_owned).collect(),
            effect: mark.effect(effects),
            what: mark.what.clone(),
        })
    }

    /// Returns whether it is done to a place itself. A client with a route does not need the servers on its own host.
    pub fn hits(&self, place: &Place<'_>, layout: &Layout) -> bool {
        let is_named = |host: &Host| self.machines.contains(&host.name);
        if place.is_beside() {
            return is_named(place.host);
        }
        let StepEffect::Machines { names_a_site, .. } = self.effect else { return false };
        // Outside a lab, netsplit leaves the host of a site's client alone. The step means it, too.
        let is_its_site =
            |site| layout.in_site(site).filter(|host| host.runs != HostRuns::Clients).all(is_named);
        is_named(place.host) || names_a_site && place.host.site.is_some_and(is_its_site)
    }
}

/// The links that a cut hit, and when.
#[derive(Clone, Debug)]
pub struct LinksCut {
    pub from: BootInstant,
    pub to: BootInstant,
    pub links: Vec<CutLink>,
    pub paths: Vec<NeededPath>,
}

/// Where clients run: a site, a node, or another host.
#[derive(Clone, Debug)]
pub struct Place<'h> {
    /// Its name in reports.
    pub name: String,
    /// The host of its first client.
    pub host: &'h Host,
    /// Whether it is the whole site of that host.
    pub is_site: bool,
    pub clients: Vec<&'h ClientHistory>,
}

impl Place<'_> {
    /// Returns whether its clients write to their own node alone.
    pub fn is_beside(&self) -> bool {
        self.clients.iter().all(|client| client.is_beside())
    }

    /// Returns whether these links stop enough between the hosts on its side and the others that its clients cannot write.
    fn is_parted(&self, its_side: &[&Host], others: &[&Host], links: &[&CutLink]) -> bool {
        match stopped_between(its_side, others, links) {
            None => false,
            Some(Stopped::AllTraffic) => true,
            // A client with a route could use another port. One beside a node has only that node.
            Some(Stopped::Only(_)) => self.is_beside(),
        }
    }
}

impl Layout {
    /// Returns whether a step has taken the power or the link of the client's host.
    pub(crate) fn was_switched_off(&self, client: &ClientHistory) -> bool {
        let Some(host) = self.host_of(client) else { return false };
        let is_off =
            |action: &&ActionDone| matches!(action.effect, StepEffect::Machines { are_off: true, .. });
        self.actions.iter().filter(is_off).any(|action| action.machines.contains(&host.name))
    }

    pub fn site_of(&self, machine: &str) -> Option<Word> {
        self.hosts.iter().find(|host| host.name == machine)?.site
    }

    pub(super) fn read(ordered: &[&Event]) -> Self {
        let environment = ordered.iter().find_map(|event| event.after::<Environment>());
        let mut layout = Self {
            failover: environment.map_or_default(Environment::failover),
            extra_pause: environment.map_or_default(Environment::extra_pause),
            is_pair: ordered.iter().any(|event| event.after::<PairedSite>().is_some()),
            ..Self::default()
        };
        let Some(Hosts { hosts }) = ordered.iter().find_map(|event| event.after()) else { return layout };
        layout.hosts.clone_from(hosts);
        let effects = crate::marks::step_effects(ordered);
        let end_of_record = ordered.last().map_or_default(|event| event.boot_ns);
        let (mut view, mut step_began) = (View::default(), None);
        for (index, event) in ordered.iter().enumerate() {
            if let Some(CutLinks { cut, links, paths }) = event.after() {
                layout.cuts.push(LinksCut {
                    // Packets are hit before the hosts have said so.
                    from: step_began.unwrap_or(event.boot_ns),
                    to: last_revert(cut, &ordered[index..]).unwrap_or(end_of_record),
                    links: links.clone(),
                    paths: paths.clone().unwrap_or_default(),
                });
            } else if let Some(mark) = event.after::<StepMark>() {
                step_began = mark.begins().then_some(event.boot_ns);
                layout.actions.extend(ActionDone::read(mark, effects));
            } else if View::moves_the_lead(event.kind()) {
                view.take(event);
                if layout.leaders.last().map(|(_, node)| node.as_deref()) != Some(view.holder()) {
                    layout.leaders.push((event.boot_ns, view.holder().map(str::to_owned)));
                }
            }
        }
        layout
    }

    /// Returns the hosts of a site.
    pub(crate) fn in_site(&self, site: Word) -> impl Iterator<Item = &Host> + Clone {
        self.hosts.iter().filter(move |host| host.site == Some(site))
    }

    /// Returns when cuts began or ended.
    pub fn changes(&self) -> BTreeSet<BootInstant> {
        self.cuts.iter().flat_map(|cut| [cut.from, cut.to]).collect()
    }

    /// Returns the links that are cut at a moment.
    pub fn links_at(&self, at: BootInstant) -> Vec<&CutLink> {
        self.cuts.iter().filter(|cut| cut.from <= at && at < cut.to).flat_map(|cut| &cut.links).collect()
    }

    /// Returns whether these links cut a place off from all others: by itself, or with its whole site.
    pub(crate) fn is_cut_off(&self, place: &Place<'_>, links: &[&CutLink]) -> bool {
        self.is_cut_off_with_its_site(place, links) || self.is_cut_off_alone(place, links)
    }

    /// Returns whether these links part the place and the machines of its site from the other sites, and from the nodes without a site.
    fn is_cut_off_with_its_site(&self, place: &Place<'_>, links: &[&CutLink]) -> bool {
        let Some(site) = place.host.site else { return false };
        let (mut inside, mut outside) = (vec![place.host], Vec::new());
        for host in self.machines() {
            if host.site == Some(site) {
                inside.push(host);
            } else if host.site.is_some() || host.runs == HostRuns::Node {
                outside.push(host);
            }
        }
        place.is_parted(&inside, &outside, links)
    }

    /// Returns whether these links part the place's host from all machines that its clients need. A node and an application need the nodes.
    /// A site's client needs the machines of its site, too.
    fn is_cut_off_alone(&self, place: &Place<'_>, links: &[&CutLink]) -> bool {
        let others = self.machines().filter(|host| host.name != place.host.name);
        let needed: Vec<_> = others
            .filter(|host| host.runs == HostRuns::Node || place.is_site && host.site == place.host.site)
            .collect();
        place.is_parted(&[place.host], &needed, links)
    }

    /// Returns the hosts that run more than clients.
    fn machines(&self) -> impl Iterator<Item = &Host> {
        self.hosts.iter().filter(|host| host.runs != HostRuns::Clients)
    }

    fn host_of(&self, client: &ClientHistory) -> Option<&Host> {
        let plan = client.plan.as_ref()?;
        let by_name = self.hosts.iter().find(|host| Some(&host.name) == plan.machine.as_ref());
        by_name.or_else(|| self.hosts.iter().find(|host| host.target == plan.from))
    }

    fn is_of_a_site(&self, client: &ClientHistory) -> bool {
        self.host_of(client)
            .and_then(|host| host.site)
            .is_some_and(|site| client.name == Site::client_name(site))
    }
}

/// Returns when the last host reverted a cut.
fn last_revert(cut: &str, later: &[&Event]) -> Option<BootInstant> {
    let revert = later.iter().rfind(|event| event.after::<Reverted>().is_some_and(|end| end.cut == cut));
    Some(revert?.boot_ns)
}

/// The traffic that is stopped between two hosts, in one direction at least.
#[derive(PartialEq, Eq)]
enum Stopped<'l> {
    AllTraffic,
    Only(BTreeSet<&'l str>),
}

impl<'l> Stopped<'l> {
    /// Returns `None` if these links stop nothing between the two hosts.
    fn between(host: &Host, peer: &Host, links: &[&'l CutLink]) -> Option<Self> {
        let directions = [(&host.name, &peer.name), (&peer.name, &host.name)];
        let mut kinds = BTreeSet::new();
        for link in links {
            if directions.contains(&(&link.from, &link.to)) && link.action.stops() && !link.partly {
                let Some(kind) = link.traffic.as_deref() else { return Some(Self::AllTraffic) };
                kinds.insert(kind);
            }
        }
        if kinds.is_empty() { None } else { Some(Self::Only(kinds)) }
    }
}

/// Returns the traffic that is stopped between each of `hosts` and each of `peers`. Returns `None` if nothing is stopped, or if the pairs
/// differ.
fn stopped_between<'l>(hosts: &[&Host], peers: &[&Host], links: &[&'l CutLink]) -> Option<Stopped<'l>> {
    let first = Stopped::between(hosts.first()?, peers.first()?, links)?;
    for host in hosts {
        for peer in peers {
            if Stopped::between(host, peer, links)? != first {
                return None;
            }
        }
    }
    Some(first)
}

impl History {
    /// Returns whether a client's route is meant to serve all the time. That of a client beside a node is if all nodes take writes.
    pub(crate) fn is_meant_to_serve(&self, client: &ClientHistory) -> bool {
        let is_early = |write: &Write| self.fault.is_none_or(|(begin, _)| write.end <= begin);
        let wrote_before =
            |it: &ClientHistory| it.is_beside() && it.acknowledged().next().is_some_and(is_early);
        if client.is_beside() {
            return wrote_before(client) && self.clients.iter().filter(|it| wrote_before(it)).count() > 1;
        }
        client.counts() == Counts::Always && client.plan.as_ref().is_none_or(|plan| plan.does == Does::Write)
    }

    /// Returns the places that have a client whose route is meant to serve.
    pub fn places(&self) -> Vec<Place<'_>> {
        let mut places: Vec<Place<'_>> = Vec::new();
        let of_app = self.client(APP).and_then(|app| self.layout.host_of(app));
        for client in self.clients.iter().filter(|it| self.is_meant_to_serve(it)) {
            let Some(host) = self.layout.host_of(client) else { continue };
            let site = host.site.filter(|_| self.layout.is_of_a_site(client));
            let name = match site {
                Some(site) => format!("site {site}"),
                None if of_app == Some(host) && !client.is_beside() => "the applications' host".to_owned(),
                None => host.name.clone(),
            };
            match places.iter_mut().find(|place| place.name == name) {
                Some(place) => place.clients.push(client),
                None => places.push(Place { name, host, is_site: site.is_some(), clients: vec![client] }),
            }
        }
        places
    }

    /// Returns the clients of all sites as one, if there are several. It waits only while none of them gets an acknowledgement.
    pub(super) fn sites_as_one(&self) -> Option<ClientHistory> {
        let clients: Vec<_> = self.counted().filter(|client| self.layout.is_of_a_site(client)).collect();
        let [first, _, ..] = clients[..] else { return None };
        let mut writes: Vec<_> = clients.iter().flat_map(|client| client.writes.clone()).collect();
        writes.sort_by_key(|write| write.end);
        let mut acknowledged = BootInstant::default();
        for write in &mut writes {
            write.begin = write.begin.max(acknowledged);
            if write.outcome == WriteOutcome::Acknowledged {
                acknowledged = write.end;
            }
        }
        Some(ClientHistory {
            plan: first.plan.clone().map(|plan| ClientPlan { name: ANY_SITE.to_owned(), ..plan }),
            store: first.store.clone(),
            writes,
            unseen: clients.iter().find_map(|client| client.unseen.clone()),
            gaps: clients.iter().flat_map(|client| client.gaps.clone()).collect(),
            ..ClientHistory::named(ANY_SITE)
        })
    }

    /// Returns the clients whose waits make the RTO: all sites as one, or else those that count.
    pub fn behind_the_rto(&self) -> impl DoubleEndedIterator<Item = &ClientHistory> + Clone {
        self.any_site.iter().chain(self.counted().filter(|_| self.any_site.is_empty()))
    }
}
