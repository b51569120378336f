//! Describes each `HAProxy` of a machine: by its files, and by what the running process says of itself.

use std::{
    io::{self, Read, Write},
    net::{IpAddr, SocketAddr},
    os::unix::net::UnixStream,
    path::Path,
    time::Duration,
};

use super::{ANSWER_TIMEOUT, address_of};
use crate::access::{HaproxyFiles, haproxy_files};
use netsplit_base::errors::in_a_line;
use netsplit_host::{address_towards, path_on, within};
use netsplit_node::observe::connections::listening_beside;
use netsplit_protocol::agent::FoundHaproxy;
use netsplit_spec::cluster::{HaproxyConfig, Node, Target};

/// Returns each `HAProxy` of a machine that has servers. The configuration that packages install has none. Adds to `unknown` what cannot be
/// read.
pub(crate) fn haproxies(machine: &Node, unknown: &mut Vec<String>) -> Vec<FoundHaproxy> {
    let mut found = Vec::new();
    for files in haproxy_files(machine) {
        match files {
            Ok(files) => found.extend(described(machine.clone(), files, unknown)),
            Err(why) => unknown.push(why),
        }
    }
    found
}

fn described(mut machine: Node, files: HaproxyFiles, unknown: &mut Vec<String>) -> Option<FoundHaproxy> {
    let HaproxyFiles { first: file, text, pid, environment } = files;
    let place = machine.transport.clone();
    let resolve = |host: &str| address_of(&place, host);
    let (mut config, uncopied) = HaproxyConfig::parse_for_twin(&text, environment, &resolve);
    if let Some(pid) = pid {
        ask(&place, pid, &mut config);
    }
    config.resolve_servers(&resolve);
    let unread = config.unread.iter();
    unknown.extend(unread.map(|what| format!("in {} on {}, {what}", file.display(), machine.name)));
    // These matter only to a twin, so they are not in `unknown`.
    config.unread.extend(uncopied);
    let servers = config.sections.iter().flat_map(|section| section.servers.values());
    let mut servers: Vec<IpAddr> = servers.filter_map(|server| server.address).collect();
    if servers.is_empty() {
        return None;
    }
    if pid.is_none() {
        let (name, file) = (&machine.name, file.display());
        unknown.push(format!("whether {file} on {name} is in use: netsplit sees no HAProxy run there"));
    }
    if machine.address.is_loopback() {
        servers.retain(|server| !server.is_loopback());
        let own = within(&place, || servers.into_iter().find_map(address_towards));
        machine.address = own.ok().flatten().unwrap_or(machine.address);
    }
    // Debian's `/etc/hosts` gives a host's own name a loopback address.
    config.readdress(|server| {
        (server.is_loopback() && !machine.address.is_loopback()).then_some(machine.address)
    });
    Some(FoundHaproxy { machine, file, config })
}

/// Corrects a configuration by the servers and the ports that the running `HAProxy` has.
fn ask(place: &Target, pid: u32, config: &mut HaproxyConfig) {
    if let Some(socket) = config.stats_socket.clone() {
        let why = match ask_socket(place, &socket, "show servers state", ANSWER_TIMEOUT) {
            Ok(answer) if config.take_servers(&answer) => None,
            Ok(answer) => Some(format!("it answers `{}`", answer.lines().next().unwrap_or_default())),
            Err(error) => Some(in_a_line(&error)),
        };
        let unread = |why| format!("which servers the running HAProxy has: {}: {why}", socket.display());
        config.unread.extend(why.map(unread));
    }
    if let Ok(sockets) = listening_beside(pid) {
        config.keep_binds(&sockets.iter().map(SocketAddr::port).collect());
    }
}

pub(crate) fn ask_socket(
    place: &Target,
    socket: &Path,
    command: &str,
    limit: Duration,
) -> io::Result<String> {
    let mut stream = UnixStream::connect(path_on(place, socket).map_err(io::Error::other)?)?;
    stream.set_read_timeout(Some(limit))?;
    stream.write_all(format!("{command}\n").as_bytes())?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer)?;
    Ok(answer)
}
