//! Which site reaches which.

use std::{collections::BTreeMap, iter::once};

use comfy_table::Row;
use schemars::JsonSchema;
use serde::Serialize;

use netsplit_protocol::{
    events::CutLink,
    explain::{links, parties_of},
};
use netsplit_report::table::columns;
use netsplit_spec::{
    cluster::{Host, HostRuns, Inventory},
    policy::{Plan, Roles},
    system::Word,
    tables::CompileError,
};

/// What happens to packets, by the sending site and then by the receiving one.
#[derive(JsonSchema, Serialize)]
#[schemars(inline)]
pub(super) struct BySite(BTreeMap<String, BTreeMap<String, String>>);

impl BySite {
    pub(super) fn of(plan: &Plan, cluster: &Inventory, roles: &Roles) -> Result<Self, CompileError> {
        let (hosts, sites) = (cluster.hosts(), &cluster.sites);
        let links = links(plan, &parties_of(&hosts, cluster, plan, roles))?;
        let row =
            |from: &Word| sites.keys().map(|to| (to.to_string(), cell(&hosts, &links, *from, *to))).collect();
        Ok(Self(sites.keys().map(|from| (from.to_string(), row(from))).collect()))
    }

    /// Returns the table, without a newline at its end.
    pub(super) fn in_words(&self, width: u16) -> String {
        let heading = Row::from(once("FROM \\ TO").chain(self.0.keys().map(String::as_str)));
        let rows = self.0.iter().map(|(from, cells)| Row::from(once(from).chain(cells.values())));
        format!(
            "packets between sites, with this policy alone:\n{}",
            columns(once(heading).chain(rows), width)
        )
    }
}

/// Says what happens to the packets from the machines of one site to those of another. If the links differ, it says on how many: `drop on 2
/// of 4 links`.
fn cell(hosts: &[Host], links: &[CutLink], from: Word, to: Word) -> String {
    let pairs = host_pairs(hosts, from, to);
    let mut links_by_effect = BTreeMap::<String, usize>::new();
    for link in links {
        if pairs.contains(&(link.from.as_str(), link.to.as_str())) {
            *links_by_effect.entry(effect(link)).or_default() += 1;
        }
    }
    if links_by_effect.is_empty() {
        return "ok".to_owned();
    }
    let all = pairs.len();
    let mut parts = Vec::new();
    for (effect, count) in links_by_effect {
        parts.push(if count == all { effect } else { format!("{effect} on {count} of {all} links") });
    }
    parts.join("; ")
}

/// Returns the names of each sender at one site and each receiver at the other.
fn host_pairs(hosts: &[Host], from: Word, to: Word) -> Vec<(&str, &str)> {
    let mut pairs = Vec::new();
    for sender in hosts.iter().filter(|host| host.site == Some(from)) {
        for receiver in hosts.iter().filter(|host| host.site == Some(to)) {
            // Clients do not talk to each other.
            let are_clients = sender.runs == HostRuns::Clients && receiver.runs == HostRuns::Clients;
            if sender != receiver && !are_clients {
                pairs.push((sender.name.as_str(), receiver.name.as_str()));
            }
        }
    }
    pairs
}

/// Says what the cut does on a link, such as `drop` or `drop of some`.
fn effect(link: &CutLink) -> String {
    let partly = if link.partly { " of some" } else { "" };
    match &link.traffic {
        Some(traffic) => format!("{}{partly} ({traffic})", link.action),
        None => format!("{}{partly}", link.action),
    }
}
