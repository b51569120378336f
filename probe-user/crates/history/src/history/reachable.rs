//! Which holders of a virtual address the clients could reach.

use std::{net::IpAddr, time::Duration};

use super::History;
use crate::{TwoPrimaries, holders::HANDOVER};
use netsplit_base::clock::BootInstant;

/// A holder that was cut off needs up to this long to hear the other one. keepalived advertises every one or two seconds.
const REUNION: Duration = Duration::from_secs(5);

impl History {
    /// Returns the times in which clients could reach two holders of one address. A holder that a cut has isolated does no harm.
    pub fn two_reachable_holders(&self) -> Vec<(IpAddr, TwoPrimaries)> {
        let mut all = Vec::new();
        for (address, window) in self.roles.two_holders.iter().flatten() {
            all.extend(reachable_parts(window, self).into_iter().map(|part| (*address, part)));
        }
        all
    }
}

fn reachable_parts(window: &TwoPrimaries, history: &History) -> Vec<TwoPrimaries> {
    let changes =
        history.layout.changes().into_iter().filter(|at| window.begin < *at && *at < window.seen_until);
    let (mut parts, mut since) = (Vec::new(), None);
    for at in [window.begin].into_iter().chain(changes) {
        if window.nodes.iter().filter(|machine| is_reachable(machine, history, at)).count() > 1 {
            since.get_or_insert(at);
        } else if let Some(begin) = since.take() {
            parts.push(TwoPrimaries { begin, end: Some(at), seen_until: at, ..window.clone() });
        }
    }
    parts.extend(since.map(|begin| TwoPrimaries { begin, ..window.clone() }));
    parts.retain(|part| {
        part.seen_until.since(part.begin) >= if part.begin == window.begin { HANDOVER } else { REUNION }
    });
    parts
}

/// A machine is reachable if a client with a route runs on it, or unless a cut stops all its traffic with each other host of the run.
fn is_reachable(machine: &str, history: &History, at: BootInstant) -> bool {
    let mut plans = history.counted().filter(|client| !client.is_beside()).flat_map(|client| &client.plan);
    if plans.any(|plan| plan.machine.as_deref() == Some(machine)) {
        return true;
    }
    let mut links = history.layout.links_at(at);
    links.retain(|link| link.traffic.is_none() && !link.partly && link.action.stops());
    let is_stopped = |from: &str, to: &str| links.iter().any(|link| link.from == from && link.to == to);
    let mut others = history.layout.hosts.iter().filter(|host| host.name != machine);
    links.is_empty() || !others.all(|host| is_stopped(&host.name, machine) && is_stopped(machine, &host.name))
}
