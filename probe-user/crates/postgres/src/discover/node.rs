//! Finds the addresses, the ports and the log of the node on which a Patroni runs.

use std::{
    collections::BTreeSet,
    fs,
    net::{IpAddr, SocketAddr},
    path::PathBuf,
};

use super::{
    endpoints::{port_of, with_port},
    pod, postgres_of,
};
use crate::observe::patroni::log::OUTPUT;
use netsplit_host::{PatroniConfig, Process, path_on, resolve_beside, unit_of};
use netsplit_spec::{
    cluster::{LogLocation, Node, Server, Target},
    endpoint::HttpEndpoint,
};

/// Sets the node's address and PostgreSQL's port, as far as Patroni's configuration has them.
pub(super) fn set_postgres_address(node: &mut Node, config: &PatroniConfig) {
    if let Some(address) = postgres_of(&node.transport, config) {
        node.address = address.ip();
        node.postgres_port = address.port();
    } else if let Some(port) = config.text("postgresql.listen").as_deref().and_then(port_of) {
        node.postgres_port = port;
    }
}

/// Sets the address and the port of the REST API. The node must have its own address: that one wins if the API's name has several.
pub(super) fn set_rest_address(node: &mut Node, config: &PatroniConfig) {
    let listen = config.text("restapi.listen");
    let listened_at = listen.as_deref().and_then(|listen| listen.parse::<SocketAddr>().ok());
    let mut published_at = None;
    if let Some(published) = config.text("restapi.connect_address").or(listen) {
        let published = with_port(&published, node.rest_port);
        published_at = resolve_beside(node.address, &node.transport, &published);
        node.rest_port = port_of(&published).unwrap_or(node.rest_port);
    }
    // Debian's `/etc/hosts` gives a host's own name a loopback address, and Patroni may not answer there.
    let mut addresses = [published_at, listened_at].into_iter().flatten().map(|address| address.ip());
    node.rest_address = addresses.find(|address| !address.is_loopback() && !address.is_unspecified());
}

/// Sets the names among the hosts of these addresses or URLs.
pub(super) fn set_host_names<'e>(node: &mut Node, endpoints: impl IntoIterator<Item = &'e str>) {
    node.host_names = names_in(endpoints).into_iter().filter(|name| *name != node.name).collect();
}

/// Returns the hosts of these addresses or URLs that are DNS names.
pub(super) fn names_in<'e>(endpoints: impl IntoIterator<Item = &'e str>) -> BTreeSet<String> {
    let hosts = endpoints.into_iter().map(|endpoint| HttpEndpoint::parse_configured(endpoint).host);
    let is_name = |host: &&str| {
        !["", "localhost"].contains(host) && !host.contains(['[', ':']) && host.parse::<IpAddr>().is_err()
    };
    hosts.filter(is_name).map(str::to_owned).collect()
}

/// Returns where Patroni writes its log. Without `log.dir`, that is its stderr, which leads to a file, to systemd or out of a container.
pub(super) fn patroni_log(node: &Node, config: &PatroniConfig) -> Option<LogLocation> {
    if let Some(folder) = config.path_in("log.dir") {
        return Some(LogLocation::File(folder.join("patroni.log")));
    }
    let patroni = Process::of(Server::Patroni, node).ok()?;
    if matches!(node.transport, Target::Container(_)) {
        return log_in_container(&node.transport, &patroni);
    }
    if let Some(stderr) = stderr_of(&patroni)
        && stderr.is_file()
    {
        return Some(LogLocation::File(stderr));
    }
    if node.transport.pod().is_some() {
        return pod::log_of(&patroni);
    }
    unit_of(patroni.pid()).map(LogLocation::Journal)
}

/// Returns where the stderr of a Patroni in a container leads: to a file, or to the output of the container's first process.
fn log_in_container(container: &Target, patroni: &Process) -> Option<LogLocation> {
    let stderr = stderr_of(patroni)?;
    if path_on(container, &stderr).ok()?.is_file() {
        return Some(LogLocation::File(stderr));
    }
    let of_first = path_on(container, "/proc/1/fd".as_ref()).ok()?;
    let is_shared = |number: &&str| fs::read_link(of_first.join(number)).is_ok_and(|file| file == stderr);
    ["1", "2"].iter().any(is_shared).then(|| LogLocation::File(OUTPUT.into()))
}

fn stderr_of(process: &Process) -> Option<PathBuf> {
    fs::read_link(format!("/proc/{}/fd/2", process.pid())).ok()
}
