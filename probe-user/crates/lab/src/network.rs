//! The lab's network: a namespace for each machine, and one for the bridge.

use std::{
    io::{self, Write},
    net::Ipv4Addr,
    process::{Command, Stdio},
};

use ipnet::Ipv4Net;

use super::{LabError, Layout, layout::Machine};
use netsplit_host::network;
pub(crate) use netsplit_host::network::INTERFACE;
use netsplit_spec::cluster::Target;

/// That of Ethernet.
const MTU: u32 = 1500;

/// Creates every namespace of the lab, and connects them.
pub(super) fn create(layout: &Layout, machines: &[Machine]) -> Result<(), LabError> {
    let switch = layout.switch();
    for target in layout.targets_of(machines) {
        network::add_namespace(&target).map_err(cannot("create", &target))?;
    }
    network::add_bridge(&switch, None, MTU).map_err(cannot("create the bridge in", &switch))?;
    for Machine { name, address } in machines {
        let (machine, address) = (layout.namespace(name), Ipv4Net::new_assert(*address, Machine::PREFIX));
        network::connect(&machine, address, &switch, &format!("v-{name}"), MTU)
            .map_err(cannot("connect", &machine))?;
    }
    Ok(())
}

fn cannot(verb: &str, target: &Target) -> impl FnOnce(io::Error) -> LabError {
    move |source| LabError::Network { what: format!("netsplit cannot {verb} {target}"), source }
}

/// Stops the bridge from passing frames among these machines. They still reach all others.
pub(super) fn separate(layout: &Layout, machines: &[Machine]) -> Result<(), LabError> {
    let commands: Vec<_> =
        machines.iter().map(|host| format!("link set v-{host} type bridge_slave isolated on")).collect();
    ip(&["-n", name(&layout.switch())], &commands).map(drop)
}

/// Removes the lab's namespaces. A missing one is no error.
pub(super) fn remove(targets: &[Target]) -> Result<(), LabError> {
    for target in targets.iter().filter(|target| target.namespace_path().exists()) {
        network::remove_namespace(target).map_err(cannot("remove", target))?;
    }
    Ok(())
}

/// Returns which of a machine's interfaces are down, its only link and its loopback.
pub(super) fn links_down(target: &Target) -> Result<Vec<&'static str>, LabError> {
    let mut down = Vec::new();
    for interface in [INTERFACE, "lo"] {
        if !network::is_up(target, interface).map_err(cannot("read a link of", target))? {
            down.push(interface);
        }
    }
    Ok(down)
}

/// Brings a machine's only link up or down. The link keeps its address.
pub(super) fn switch_power(target: &Target, up: bool) -> Result<(), LabError> {
    switch_link(target, INTERFACE, up)
}

pub(super) fn switch_link(target: &Target, interface: &str, up: bool) -> Result<(), LabError> {
    network::switch_link(target, interface, up).map_err(cannot("switch a link of", target))
}

/// Takes an address from a machine. One that it does not hold is no error.
pub(crate) fn remove_address(target: &Target, address: Ipv4Addr) -> Result<(), LabError> {
    ip(&["-n", name(target)], &[format!("address flush dev {INTERFACE} to {address}/32")]).map(drop)
}

pub(crate) fn forget_neighbour(target: &Target, address: Ipv4Addr) -> Result<(), LabError> {
    ip(&["-n", name(target)], &[format!("neighbour flush to {address}")]).map(drop)
}

/// Returns an event loop for one thread, which may be in another namespace than its process.
pub(crate) fn runtime() -> Result<tokio::runtime::Runtime, LabError> {
    tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(|source| LabError::Network { what: "no event loop".to_owned(), source })
}

pub(crate) fn name(target: &Target) -> &str {
    match target {
        Target::Netns(name) => name,
        // A lab's machines are namespaces.
        _ => "",
    }
}

/// Has `ip` run these commands in order, and returns its output. The first that fails ends it.
fn ip(options: &[&str], commands: &[String]) -> Result<String, LabError> {
    let failed =
        |source| LabError::Network { what: "`ip` of the package iproute2 failed".to_owned(), source };
    let run = || {
        let mut ip = Command::new("ip");
        ip.args(options).args(["-batch", "-"]);
        let mut ip = ip.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
        if let Some(mut input) = ip.stdin.take() {
            input.write_all(commands.join("\n").as_bytes())?;
        }
        ip.wait_with_output()
    };
    let said = run().map_err(failed)?;
    if !said.status.success() {
        return Err(failed(io::Error::other(String::from_utf8_lossy(&said.stderr).trim().to_owned())));
    }
    Ok(String::from_utf8_lossy(&said.stdout).into_owned())
}
