//! The words in which the reports of suites, comparisons and hunts name the system.

use netsplit_model::events::Environment;

/// Returns the name of what manages the cluster.
pub(crate) fn manager(on: Option<&Environment>) -> &str {
    match on.map(|on| on.system.as_ref()) {
        Some(None) => "Patroni",
        system => system.flatten().and_then(|system| system.name.as_deref()).unwrap_or("the cluster"),
    }
}

/// Returns the name of what was tested, with its version, as far as they are known.
pub(crate) fn tested(on: &Environment) -> Option<String> {
    match &on.system {
        None => on.setup().version.map(|version| format!("Patroni {version}")),
        Some(system) => system.name.clone(),
    }
}

/// Explains the measures whose meaning depends on the system.
pub(super) fn meanings(on: Option<&Environment>) -> &'static str {
    match on.map(|on| on.system.as_ref()) {
        Some(None) => {
            "The cluster has reacted when Patroni or HAProxy changed something; a node is in service when its member key is there, \
             its REST API answers 200 and HAProxy has it UP. "
        }
        Some(Some(system)) if system.roles => {
            "The cluster has reacted when a node changed its role; a node is in service when it says that it leads or follows. "
        }
        _ => "",
    }
}
