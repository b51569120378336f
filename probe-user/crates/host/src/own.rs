//! The name by which a controller on another host knows this one.

use std::sync::OnceLock;

use netsplit_spec::cluster::{Inventory, Target};

static OWN_NAME: OnceLock<Target> = OnceLock::new();

/// Makes this process treat a target with this name as the network namespace that it runs in. Returns an error if it has another
/// name already.
pub fn call_this_host(name: Target) -> Result<(), Target> {
    if *OWN_NAME.get_or_init(|| name.clone()) == name { Ok(()) } else { Err(name) }
}

/// Returns whether a target is the network namespace that this process runs in.
pub fn is_own(target: &Target) -> bool {
    match target {
        Target::Local => true,
        Target::Ssh(_) | Target::Pod(_) => OWN_NAME.get() == Some(target),
        Target::Netns(_) | Target::Container(_) => false,
    }
}

/// Returns whether this process can enter a target. A target on another host is only seen over the network.
pub fn is_here(target: &Target) -> bool {
    is_own(target) || target.is_here()
}

/// Returns the name of this machine in reports: that of its node, or else the one by which the controller knows it.
pub fn own_name(cluster: &Inventory) -> String {
    let node = cluster.machines().into_iter().find(|machine| is_own(&machine.transport));
    let name = node.map(|node| node.name.clone()).or_else(|| OWN_NAME.get().map(Target::host_name));
    name.unwrap_or_else(|| "netsplit's own machine".to_owned())
}

/// Returns the command with which an operator ends what netsplit has left on this host.
pub fn revert_command() -> String {
    let on = OWN_NAME
        .get()
        .map_or_default(|host| format!(" --on {}", netsplit_base::shell::word(host.to_string())));
    format!("netsplit revert --all{on}")
}

/// Returns where requests to the cluster start: at the observer's place, or here if that is on another host.
pub fn observer(cluster: &Inventory) -> &Target {
    Some(cluster.observed_from()).filter(|target| is_here(target)).unwrap_or(&Target::Local)
}
