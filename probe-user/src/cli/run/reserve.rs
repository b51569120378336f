//! Reserves an existing cluster for one command. Another run, or a cut that is in force already, would change what the runs measure.

use std::collections::BTreeSet;

use super::{briefing::span, dependents::refuse_harm_to_dependents, inspect::inspect};
use crate::{
    agents::{is_in, reachable},
    cli::{doctor::unreachable, output::say, revert::revert_command},
    error::HostCannot,
    pool::Labs,
    words::listed,
};
use netsplit_base::{clock::BootInstant, errors::in_a_line};
use netsplit_fleet::this_run;
use netsplit_lab::{Lab, LabName, Layout};
use netsplit_node::act::scripts_left;
use netsplit_protocol::{
    agent::{Agent, CheckResult, Request, StopCheck, TO_THE_END},
    cut::CutStatus,
};
use netsplit_run::crew::ClusterPool;
use netsplit_spec::cluster::{Inventory, Target, healing_patience};

/// Connects to the existing cluster, if there is one, and reserves it until the returned agent is dropped. Fails if another run uses
/// the cluster, if a cut is in force there, or if it [lacks](inspect) what a run needs. Returns no agent for a lab, which has a lock of
/// its own.
pub(in crate::cli) fn reserve(
    labs: &mut [Labs<'_>],
    needs_client: bool,
) -> miette::Result<Option<Box<dyn Agent>>> {
    let Some((cluster, is_lab)) = labs.first().and_then(|labs| Some((labs.main()?, labs.is_lab()))) else {
        return Ok(None);
    };
    if !is_lab {
        let writes =
            cluster.system.as_ref().is_some_and(|it| it.write.is_some()) && cluster.why_no_client().is_none();
        let also = if writes { "; that runs each command of [system], and writes one id" } else { "" };
        say(&format!("trying what a run needs of the cluster{also}"));
    }
    let (agent, away) = reachable(cluster);
    let away: Vec<CheckResult> = away.iter().map(|(host, why)| unreachable(host, why)).collect();
    if let Some(CheckResult { fix, .. }) = away.first() {
        return Err(no_run(cluster, &listed(away.iter().map(|host| &host.seen), "; "), fix.clone()));
    }
    if !is_lab {
        let reserved: Result<(), _> = agent.call(Request::Reserve(this_run()), TO_THE_END);
        reserved.map_err(|why| no_run(cluster, &in_a_line(&why), None))?;
    }
    // Reading the cuts in force needs the same privileges as cutting. Only hosts with a node are asked.
    let cuts: Result<Vec<CutStatus>, _> = agent.call(Request::Status, TO_THE_END);
    let mut cuts = cuts.map_err(|why| no_run(cluster, &in_a_line(&why), None))?;
    cuts.retain(|cut| !cut.expired);
    cuts.retain(is_on(&places(cluster)));
    if !cuts.is_empty() {
        let (why, fix) = in_force(&cuts, cluster, BootInstant::now());
        return Err(no_run(cluster, &why, Some(fix)));
    }
    let stop = labs[0].stop;
    undo_scripts_in_lab(cluster, stop)?;
    refuse_harm_to_dependents(cluster, &*agent)?;
    let Some(cluster) = labs[0].given.as_mut().filter(|_| !is_lab) else { return Ok(None) };
    inspect(cluster, &*agent, needs_client, stop)?;
    Ok(Some(agent))
}

/// Repairs a lab in which a killed run has left an `undo`. Such a lab can look healthy.
fn undo_scripts_in_lab(cluster: &Inventory, stop: &StopCheck<'_>) -> miette::Result<()> {
    let Some(name) = LabName::of(cluster) else { return Ok(()) };
    if scripts_left(&places(cluster), false).failed.is_empty() {
        return Ok(());
    }
    say("repairing the lab, because an earlier run has ended without its `undo`");
    let healed = Lab::open(&name).and_then(|lab| lab.heal(healing_patience(Some(cluster)), stop));
    for repair in healed.map_err(|why| no_run(cluster, &in_a_line(&why), None))?.repaired {
        say(&repair);
    }
    Ok(())
}

/// Makes the error that says why no run can begin on a cluster.
pub(super) fn no_run(cluster: &Inventory, why: &str, help: Option<String>) -> miette::Report {
    HostCannot::new(format!("no run can begin on `{}`: {why}", cluster.name()), help).into()
}

/// Returns the places of the cluster's machines. The inventory of a lab does not name all of them.
fn places(cluster: &Inventory) -> Vec<Target> {
    let of_lab = LabName::of(cluster).map_or_default(|name| Layout::of(&name).targets());
    cluster.machines().into_iter().map(|machine| machine.transport.clone()).chain(of_lab).collect()
}

/// Returns a function that says whether a cut is on one of these places. Each controller has its own name for a host.
fn is_on(places: &[Target]) -> impl Fn(&CutStatus) -> bool {
    let (is_there, has_host) = (is_in(places), places.iter().any(Target::is_host));
    move |cut| is_there(cut) || (has_host && cut.target.is_host())
}

/// Names the cuts in force, and the command that ends them.
fn in_force(cuts: &[CutStatus], cluster: &Inventory, now: BootInstant) -> (String, String) {
    let named = cuts.iter().map(|cut| {
        let left = span(cut.deadline.since(now).as_secs_f64());
        let what = if cut.description.is_empty() { "" } else { &format!(" ({})", cut.description) };
        format!("{}{what} on {}, ends in {left}", cut.id, cut.node)
    });
    let why =
        format!("cuts are in force there, and would change what a run measures: {}", listed(named, "; "));
    let ids: BTreeSet<_> = cuts.iter().map(|cut| cut.id.to_string()).collect();
    let places = cluster.machines().into_iter().map(|machine| &machine.transport);
    (why, format!("end them with `{}`", revert_command(&listed(ids, " "), places)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::agents::namespace_of;
    use netsplit_spec::cluster::{LabFacts, LocalConnection, Node, Timings};

    fn cluster(places: &[&str]) -> Inventory {
        let nodes = (1..).zip(places).map(|(last, place)| {
            Node::new(&format!("pg{last}"), place.parse().unwrap(), [10, 0, 0, last].into())
        });
        Inventory::new("main", Timings::DEFAULT, nodes.collect())
    }

    #[test]
    fn only_cuts_on_the_machines_of_the_cluster_matter() {
        let (_, number) = namespace_of(&Target::Local).unwrap();
        let lab = LabFacts {
            name: "two".to_owned(),
            local: Some(LocalConnection::Tcp),
            patroni: Some("4.1.5".to_owned()),
            etcd_members: Some(1),
            set: Vec::new(),
            tags: Vec::new(),
        };
        for (target, nodes, expected) in [
            // Another operator calls the host `db1`, or works on it.
            ("ssh:db1", &["ssh:dba@db1.example"][..], true),
            ("ssh:db1", &["local"], true),
            ("local", &["ssh:db1"], true),
            ("netns:other", &["ssh:db1"], false),
            ("netns:test-pg2", &["netns:test-pg1", "netns:test-pg2"], true),
            // This machine has other clusters, too.
            ("netns:other", &["netns:test-pg1"], false),
            ("local", &["netns:test-pg1"], false),
            ("local", &["local"], true),
            // A network namespace can have several names.
            (&format!("netns:{number}"), &["local"], true),
            // The inventory of the lab `two` names only its nodes.
            ("netns:netsplit-two-ha", &["netns:netsplit-two-pg1"], true),
            ("netns:netsplit-two-dcs", &["netns:netsplit-two-pg1"], true),
            ("netns:netsplit-two-mon", &["netns:netsplit-two-pg1"], true),
        ] {
            let cluster = Inventory { lab: Some(lab.clone()), ..cluster(nodes) };
            let cut = CutStatus { target: target.parse().unwrap(), ..CutStatus::sample() };
            assert_eq!(is_on(&places(&cluster))(&cut), expected, "{target} {nodes:?}");
        }
    }

    #[test]
    fn the_refusal_names_the_cuts_and_the_command_that_ends_them() {
        let now = BootInstant { ns: 100_000_000_000 };
        let cuts = [
            CutStatus::sample(),
            CutStatus {
                node: "pg2".to_owned(),
                description: "The port is closed".to_owned(),
                ..CutStatus::sample()
            },
        ];
        let (why, fix) = in_force(&cuts, &cluster(&["ssh:db1", "ssh:db2"]), now);
        assert_eq!(
            why,
            "cuts are in force there, and would change what a run measures: c3f9a1 on pg1, ends in 1m; c3f9a1 (The port is \
             closed) on pg2, ends in 1m"
        );
        assert_eq!(fix, "end them with `netsplit revert c3f9a1 --on ssh:db1,ssh:db2`");
    }
}
