//! What a summary says of a primary cluster and its standby cluster.

use crate::{Tone, timeline::signed};
use netsplit_base::clock::in_seconds;
use netsplit_history::{LostParts, PairResult, Rebuilt, SiteAtEnd, SiteMove, SiteRole};
use netsplit_spec::document::in_a_row;

/// Returns a line for each move, for the nodes that were rebuilt, and for a step that stopped the run.
pub(crate) fn story(pair: &PairResult) -> Vec<(Tone, String)> {
    let mut lines = Vec::new();
    for (place, one) in pair.moves.iter().enumerate() {
        let name = if place % 2 == 0 { "Failover" } else { "Fail-back" };
        lines.push((
            Tone::Step,
            format!("{name} to site {} at {} s: {}.", one.to, signed(one.at_s), cost(one)),
        ));
    }
    for (how, words) in [(Rebuilt::Rewound, "rewound"), (Rebuilt::Copied, "took a new base backup for")] {
        let nodes = pair.rebuilt.iter().filter(|node| node.how == how);
        let nodes: Vec<_> = nodes.map(|node| format!("{} at {} s", node.node, signed(node.at_s))).collect();
        if !nodes.is_empty() {
            lines.push((Tone::Step, format!("Patroni {words} {}.", in_a_row(nodes, "and"))));
        }
    }
    if let (Some(step), Some(why)) = (&pair.unfinished, &pair.stopped_because) {
        lines.push((Tone::Bad, format!("The run stopped at `{step}`: {why}.")));
    }
    lines
}

fn cost(one: &SiteMove) -> String {
    let rto = match one.outage_s {
        Some(seconds) if one.at_least => format!("RTO at least {}", in_seconds(seconds)),
        Some(seconds) => format!("RTO {}", in_seconds(seconds)),
        None => "RTO unknown".to_owned(),
    };
    let rto = match &one.longest_wait {
        Some((client, seconds)) => {
            format!("{rto} for both sites together, and {} for the client `{client}`", in_seconds(*seconds))
        }
        None => rto,
    };
    match one.lost {
        Some(LostParts { lacked, afterwards, .. }) if lacked + afterwards > 0 => format!(
            "{rto}. Of the lost writes, site {} lacked {lacked} when the fault began, and site {} acknowledged {afterwards} afterwards",
            one.to, one.from
        ),
        _ => rto,
    }
}

/// Returns the state in which the run has left the sites. netsplit never chooses between two primaries.
pub(crate) fn state_left(pair: &PairResult) -> Vec<(Tone, String)> {
    let (primaries, others): (Vec<_>, Vec<_>) = pair.sites.iter().partition(|site| site.is_meant_to_write);
    let mut lines = match (&primaries[..], &others[..]) {
        ([primary], [standby]) => vec![primary_and_standby(primary, standby)],
        ([], _) if let Some(site) = others.iter().find(|site| site.role == SiteRole::Primary) => vec![(
            Tone::Bad,
            format!(
                "Site {} still took writes after its demotion. Promote no site before that has ended.",
                site.name
            ),
        )],
        ([], _) => with_commands(
            "Both sites are standby clusters, so none takes writes. Choose one to promote, and save its `standby_cluster` first.",
            "promote",
            &others,
        ),
        _ => with_commands(
            "Both sites are primary clusters. Choose one to demote: it loses the writes that only it has.",
            "demote",
            &primaries,
        ),
    };
    if let (Some(number), Some(stuck)) =
        (pair.twin_timeline, others.iter().find(|site| site.replays == Some(false)))
    {
        let why = format!(
            "Each site has written its own timeline {number}, and Patroni rewinds only if the numbers differ."
        );
        lines.push((Tone::Change, format!("{why} Rebuild site {} from a base backup.", stuck.name)));
    }
    let has_to_follow = |site: &SiteAtEnd| {
        site.role == if site.is_meant_to_write { SiteRole::Standby } else { SiteRole::Primary }
    };
    if let Some(step) = &pair.unfinished
        && (pair.stopped_because.is_none() || pair.sites.iter().any(has_to_follow))
    {
        let doubt = format!(
            "The step `{step}` had begun, so the following state can be out of date. `netsplit paths` shows which node is the primary now."
        );
        lines.insert(0, (Tone::Change, doubt));
    }
    lines
}

fn primary_and_standby(primary: &SiteAtEnd, standby: &SiteAtEnd) -> (Tone, String) {
    let first = match primary.role {
        SiteRole::Primary => format!("site {} was the primary", primary.name),
        role => format!("the primary site {} was {}", primary.name, role.word()),
    };
    let (tone, second) = match (standby.replays, standby.role) {
        (Some(true), _) => (Tone::Step, format!("site {} replayed it", standby.name)),
        (Some(false), _) if standby.stuck != standby.nodes => (
            Tone::Bad,
            format!("{} of site {} did not replay it", in_a_row(&standby.stuck, "and"), standby.name),
        ),
        (Some(false), _) => (Tone::Bad, format!("site {} did not replay it", standby.name)),
        (None, SiteRole::Standby) => {
            (Tone::Change, format!("it is unknown whether site {} replayed it", standby.name))
        }
        (None, role) => (Tone::Change, format!("the standby site {} was {}", standby.name, role.word())),
    };
    (tone, format!("At the end, {first}, and {second}."))
}

fn with_commands(state: &str, verb: &str, sites: &[&SiteAtEnd]) -> Vec<(Tone, String)> {
    let mut lines = vec![(Tone::Bad, state.to_owned())];
    for site in sites {
        let nodes = in_a_row(&site.nodes, "or");
        lines.push((
            Tone::Change,
            format!("To {verb} site {}, run on {nodes}: `{}`", site.name, site.to_change),
        ));
    }
    lines
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_site_that_has_not_followed_its_step_gets_no_command_to_promote() {
        let site = |name: &str, role: &str, is_meant_to_write: bool| json!({"name": name, "nodes": [name], "role": role, "is_meant_to_write": is_meant_to_write, "stuck": [], "to_change": "patronictl"});
        for (sites, said) in [
            ([site("a", "primary", false), site("b", "standby", false)], "Site a still took writes"),
            ([site("a", "standby", false), site("b", "standby", true)], "the primary site b was"),
        ] {
            let pair = json!({"sites": sites, "moves": [], "rebuilt": [], "unfinished": "step", "stopped_because": "late"});
            let lines = state_left(&serde_json::from_value(pair).unwrap());
            let [(_, doubt), (_, state)] = &lines[..] else { panic!("{lines:?}") };
            assert!(doubt.contains("can be out of date") && state.contains(said), "{lines:?}");
        }
    }
}
