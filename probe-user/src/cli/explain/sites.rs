//! Which site reaches which.

use std::{collections::BTreeMap, iter::once};

use comfy_table::Row;
use schemars::JsonSchema;
use serde::Serialize;

use netsplit_model::{
    cluster::{Inventory, Sites},
    events::{CutLink, Host, HostRuns},
    explain::{links, parties_of},
    policy::{Plan, Roles},
    system::Word,
    tables::CompileError,
};
use netsplit_report::table::columns;

/// What happens to packets, by the sending site and then by the receiving one.
#[derive(JsonSchema, Serialize)]
#[schemars(inline)]
pub(super) struct BySite(BTreeMap<String, BTreeMap<String, String>>);

impl BySite {
    pub(super) fn of(
        plan: &Plan,
        cluster: &Inventory,
        sites: &Sites,
        roles: &Roles,
    ) -> Result<Self, CompileError> {
        let hosts = cluster.hosts(sites);
        let links = links(plan, &parties_of(&hosts, cluster, plan, roles))?;
        let row = |from: &Word| {
            sites.keys().map(|to| (to.to_string(), cell(&hosts, &links, [*from, *to]))).collect()
        };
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

/// Says what happens between the machines of two sites. If they differ, it says on how many links.
fn cell(hosts: &[Host], links: &[CutLink], sites: [Word; 2]) -> String {
    let [from, to] =
        sites.map(|site| hosts.iter().filter(|host| host.site == Some(site)).collect::<Vec<_>>());
    let pairs = from.iter().flat_map(|from| to.iter().map(move |to| (*from, *to)));
    // Clients do not talk to each other.
    let pairs: Vec<_> = pairs
        .filter(|(from, to)| from != to && [from, to].iter().any(|it| it.runs != HostRuns::Clients))
        .collect();
    let mut counts = BTreeMap::<String, usize>::new();
    for link in links
        .iter()
        .filter(|link| pairs.iter().any(|(from, to)| from.name == link.from && to.name == link.to))
    {
        let some = if link.partly { " of some" } else { "" };
        let traffic = link.traffic.as_ref().map(|traffic| format!(" ({traffic})")).unwrap_or_default();
        *counts.entry(format!("{}{some}{traffic}", link.action)).or_default() += 1;
    }
    let all = pairs.len();
    let each = counts
        .into_iter()
        .map(|(what, count)| if count == all { what } else { format!("{what} on {count} of {all} links") });
    each.reduce(|one, other| format!("{one}; {other}")).unwrap_or_else(|| "ok".to_owned())
}
