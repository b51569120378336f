//! Refuses a hunt before it begins, if it could not show what it looks for.

use std::path::Path;

use super::{
    HuntJournalEntry, read_journal,
    system::{hunted, named},
};
use netsplit_spec::{cluster::Inventory, system::SystemFacts};

/// Why a hunt does not begin.
#[derive(Debug, thiserror::Error, miette::Diagnostic)]
#[error("{why}")]
#[diagnostic(help("{fix}"))]
pub struct Refusal {
    pub(crate) why: String,
    pub(crate) fix: String,
}

/// Checks that a hunt can see roles and lost writes on this cluster, and that `directory` has no hunt on another system. A lab
/// (`is_lab`) needs no client unless it is that of a described system.
pub fn check(cluster: &Inventory, is_lab: bool, directory: &Path) -> Result<(), Refusal> {
    check_sight("hunt", cluster, is_lab)?;
    let system = cluster.system_facts();
    hunted(system.as_ref()).refusal(cluster).map_or(Ok(()), Err)?;
    // The hunt itself reports a journal that it cannot read.
    let earlier = read_journal(directory).unwrap_or_default().into_iter().find_map(|entry| match entry {
        HuntJournalEntry::On(environment) => Some(environment.system),
        _ => None,
    });
    let identity = |system: Option<&SystemFacts>| system.map(|system| (system.kind, system.name.clone()));
    match earlier {
        Some(earlier) if identity(earlier.as_ref()) != identity(system.as_ref()) => Err(Refusal {
            why: format!("{} has a hunt on another system: {}", directory.display(), named(earlier.as_ref())),
            fix: "go on with that system, or name another directory with `--out`".to_owned(),
        }),
        _ => Ok(()),
    }
}

/// Checks that the runs of a search can see roles and lost writes on this cluster. `what` names the search.
pub(crate) fn check_sight(what: &str, cluster: &Inventory, is_lab: bool) -> Result<(), Refusal> {
    let commands = format!("a {what} needs [system] with `role`, `write` and `read`");
    let (name, system) = (cluster.name(), cluster.system_facts());
    let blind = |why, fix: &str| Refusal {
        why: format!("a {what} on `{name}` would find no lost writes: {why}"),
        fix: fix.to_owned(),
    };
    if cluster.is_pair() {
        return Err(Refusal {
            why: format!(
                "a {what} works on one cluster, but `{name}` has a primary cluster and its standby cluster"
            ),
            fix:
                "use the inventory or the lab of one cluster; `netsplit run policies/dr-drill` tests the pair"
                    .to_owned(),
        });
    }
    if let Some(why) = cluster.why_no_roles() {
        return Err(Refusal {
            why: format!("a {what} on `{name}` could not find the leader: {why}"),
            fix: commands,
        });
    }
    if let Some(why) = system.as_ref().and_then(SystemFacts::why_unread) {
        return Err(blind(why, &commands));
    }
    let hunted = hunted(system.as_ref());
    if let Some(why) = cluster.why_no_client()
        && !(is_lab && hunted.has_client_in_lab())
    {
        let lab = cluster.profile().lab_option;
        return Err(blind(
            why,
            &format!("use a cluster to which netsplit's client can write, or a lab (`{lab}`)"),
        ));
    }
    Ok(())
}
