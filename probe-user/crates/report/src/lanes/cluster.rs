//! The state of the whole cluster: its leader, the writable nodes, and the holders of a virtual address.

use std::{collections::BTreeSet, ptr};

use super::{Band, BandKind, CLIENTS, CLUSTER, Lane, Record, Topic, track::Tracks};
use crate::{kubernetes, lane_input::DerivedState, system};
use netsplit_check::causes::HarmKind;
use netsplit_history::{AddressHolders, History, SiteRole, View, paired_sites, two_primaries};
use netsplit_protocol::events::{
    EventKind, InSite, LaneState, LeaderKey, NodeRole, PairedSite, Payload, State, Writable,
};

pub(crate) const LEADER: &str = "Leader";
pub(crate) const WRITABLE: &str = "Accepts writes";
pub(super) const ADDRESS: &str = "Virtual address";

/// Returns the cluster's lanes: events without a node, and states that depend on all nodes together.
pub(super) fn lanes(record: &Record<'_>, history: &History) -> Vec<Lane> {
    let mut view = View::default();
    let mut holders = AddressHolders::default();
    let mut tracks = Tracks::new(record, CLUSTER);
    let mut elections = system::store_elections(record.events).into_iter().peekable();
    let sites = paired_sites(record.events);
    for event in record.events {
        view.take(event);
        for site in sites.iter().filter(|_| View::holds(event.kind())) {
            let shown = role_of_site(&view, site);
            let state = DerivedState::new(EventKind::PairedSite, &format!("Site {}", site.site), shown);
            tracks.derive(event, Some(DerivedState { key: site.site.to_string(), ..state }));
        }
        if let Some(own) = event.after::<InSite>()
            && let Some(shown) = own.after::<Option<LeaderKey>>().and_then(Payload::shown)
        {
            let state =
                DerivedState::new(EventKind::InSite, &format!("Leader key of site {}", own.site), shown);
            tracks.derive(event, Some(DerivedState { key: own.site.to_string(), ..state }));
        }
        if let Some(election) = elections.next_if(|election| ptr::eq(election.event, *event)) {
            tracks.derive(event, election.state(&view));
        }
        if event.node.is_none() {
            tracks.take(event);
        }
        tracks.derive(event, system::cluster_lane(&view, event));
        tracks.derive(event, kubernetes::cluster_lane(&view.kubernetes, event));
        match event.kind() {
            EventKind::Role | EventKind::WritesTo => {
                tracks.see(event, EventKind::Role, LEADER, led_by(&view));
            }
            kind @ (EventKind::Inside | EventKind::Writable) => {
                tracks.see(event, kind, WRITABLE, writable_by(&view));
            }
            EventKind::Addresses => {
                holders.take(event);
                tracks.see(event, EventKind::Addresses, ADDRESS, held_by(&holders));
            }
            _ => {}
        }
    }
    let mut lanes: Vec<_> = tracks.lanes().collect();
    let views = record.events.iter().filter(|event| event.kind() == EventKind::ProxyView);
    let proxies: BTreeSet<_> = views.map(|event| &event.node).collect();
    for lane in &mut lanes {
        // The lane of one proxy among several need not show where clients were sent.
        if proxies.len() > 1 && lane.topic == Topic::Route && lane.name != ADDRESS {
            lane.topic = Topic::Detail;
        }
        match lane.name.as_str() {
            // Who accepts writes stands above the writes.
            WRITABLE => (lane.group, lane.topic) = (CLIENTS.to_owned(), Topic::Harm(HarmKind::SplitBrain)),
            ADDRESS => calm_harmless_holders(record, history, lane),
            _ => {}
        }
    }
    lanes
}

/// Makes two holders amber if that was a handover, or if clients could reach only one.
fn calm_harmless_holders(record: &Record<'_>, history: &History, lane: &mut Lane) {
    let harmful = history.two_reachable_holders();
    for span in lane.spans.iter_mut().filter(|span| span.state == State::Alarm) {
        let is_harm = harmful.iter().any(|(_, window)| {
            record.zero.seconds(window.begin) < span.to_s
                && span.from_s < record.zero.seconds(window.seen_until)
        });
        if !is_harm {
            span.state = State::Odd;
        }
    }
}

fn role_of_site(view: &View, site: &PairedSite) -> LaneState {
    let role = view.role_of_site(&site.environment.nodes);
    let state = match role {
        SiteRole::Primary => State::Lead,
        SiteRole::Standby => State::Well,
        SiteRole::ReadOnly => State::Odd,
        SiteRole::Down => State::Bad,
        SiteRole::Unknown => return LaneState::nothing(),
    };
    LaneState::new(state, role.word())
}

fn led_by(view: &View) -> LaneState {
    let Some(leader) = view.holder() else {
        let is_unknown = view.roles.iter().any(|(_, role)| matches!(role, NodeRole::Unknown(_)));
        return match view.leader {
            _ if is_unknown => LaneState::new(State::Gone, "unknown"),
            Some(_) => LaneState::new(State::Bad, "none"),
            None => LaneState::nothing(),
        };
    };
    if view.roles.is_peer(leader) {
        let used = view.roles.written_to().map(|node| format!("peers: the application uses {node}"));
        return LaneState::new(State::Lead, used.unwrap_or_else(|| "peers".to_owned()));
    }
    let others = view.roles.leaders().into_iter().filter(|node| *node != leader);
    match others.collect::<Vec<_>>().join(" and ") {
        others if others.is_empty() => LaneState::new(State::Lead, leader),
        others => LaneState::new(State::Odd, format!("{leader}, and still {others}")),
    }
}

fn writable_by(view: &View) -> LaneState {
    let peers = view.writable_peers();
    match view.writable().as_slice() {
        [] if !peers.is_empty() => LaneState::new(State::Lead, peers.join(", ")),
        // A node that is not seen may be writable.
        [] if !view.unseen.is_empty()
            || view.accepts.values().any(|it| matches!(it, Writable::Unknown(_))) =>
        {
            LaneState::nothing()
        }
        [] if view.standby_cluster => LaneState::new(State::Well, "none: a standby cluster"),
        [one] if view.standby_cluster => {
            LaneState::new(State::Odd, format!("{one}, although this is a standby cluster"))
        }
        [] => LaneState::new(State::Bad, "none"),
        [one] => LaneState::new(State::Lead, one),
        several => LaneState::new(State::Alarm, format!("TWO WRITABLE PRIMARIES: {}", several.join(" and "))),
    }
}

/// Shows nothing until a machine has held an address.
fn held_by(holders: &AddressHolders) -> LaneState {
    let each = holders.now().map(|(address, machines)| match machines.as_slice() {
        [] => (1, State::Bad, format!("{address}: none")),
        [one] => (0, State::Lead, format!("{address}: {one}")),
        several => (2, State::Alarm, format!("TWO HOLDERS OF {address}: {}", several.join(" and "))),
    });
    let each: Vec<_> = each.collect();
    let Some((_, worst, _)) = each.iter().max_by_key(|(rank, ..)| *rank) else { return LaneState::nothing() };
    LaneState::new(*worst, each.iter().map(|(.., words)| words.as_str()).collect::<Vec<_>>().join("; "))
}

/// Returns the times in which two or more nodes accepted writes, or held a virtual address.
pub(super) fn bands(record: &Record<'_>, history: &History) -> Vec<Band> {
    let writable = two_primaries(record.events)
        .into_iter()
        .flatten()
        .map(|it| ("two writable primaries".to_owned(), it));
    let holders = history
        .two_reachable_holders()
        .into_iter()
        .map(|(address, it)| (format!("two holders of {address}"), it));
    writable
        .chain(holders)
        .map(|(what, window)| Band {
            from_s: record.zero.seconds(window.begin),
            to_s: record.zero.seconds(window.seen_until),
            kind: BandKind::Alarm,
            words: format!("{what}: {}", window.nodes.join(" and ")),
        })
        .collect()
}
