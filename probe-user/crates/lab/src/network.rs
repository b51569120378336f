//! The lab's network: a namespace for each machine, one for the bridge, and veth pairs between them, made by `ip`.

use std::{
    io::{self, Write},
    net::Ipv4Addr,
    process::{Command, Stdio},
};

use super::{LabError, Layout, layout::Machine};
use netsplit_spec::cluster::Target;

/// The interface of each machine.
pub(crate) const INTERFACE: &str = "eth0";

/// Creates every namespace of the lab, and connects them.
///
/// Both ends of each veth pair are created in the lab's namespaces, so they never appear in the caller's own.
pub(super) fn create(layout: &Layout, machines: &[Machine]) -> Result<(), LabError> {
    let switch = layout.switch();
    let namespaces: Vec<_> =
        layout.targets_of(machines).iter().map(|target| format!("netns add {}", name(target))).collect();
    ip(&[], &namespaces)?;
    let mut ports = vec!["link add br0 type bridge".to_owned(), "link set br0 up".to_owned()];
    for Machine { name: host, address } in machines {
        let (machine, port) = (layout.namespace(host), format!("v-{host}"));
        let link = [
            format!("link add {INTERFACE} type veth peer name {port} netns {}", name(&switch)),
            format!("address add {address}/{} dev {INTERFACE}", Machine::PREFIX),
            format!("link set {INTERFACE} up"),
            "link set lo up".to_owned(),
        ];
        ip(&["-n", name(&machine)], &link)?;
        ports.push(format!("link set {port} master br0 up"));
    }
    ip(&["-n", name(&switch)], &ports).map(drop)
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
        ip(&[], &[format!("netns delete {}", name(target))])?;
    }
    Ok(())
}

/// Returns which of a machine's interfaces are down, its only link and its loopback.
pub(super) fn links_down(target: &Target) -> Result<Vec<&'static str>, LabError> {
    let up = ip(&["-n", name(target), "-brief"], &["link show up".to_owned()])?;
    // As in `eth0@if2  UP  …`.
    let up: Vec<_> = up.lines().filter_map(|line| line.split(['@', ' ']).next()).collect();
    Ok([INTERFACE, "lo"].into_iter().filter(|interface| !up.contains(interface)).collect())
}

/// Brings a machine's only link up or down. The link keeps its address.
pub(super) fn switch_power(target: &Target, up: bool) -> Result<(), LabError> {
    switch_link(target, INTERFACE, up)
}

pub(super) fn switch_link(target: &Target, interface: &str, up: bool) -> Result<(), LabError> {
    let state = if up { "up" } else { "down" };
    ip(&["-n", name(target)], &[format!("link set {interface} {state}")]).map(drop)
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
