//! `HAProxy`'s configuration, as far as it says how clients reach PostgreSQL.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    path::PathBuf,
};

use serde::{Deserialize, Serialize};

use super::HaproxyChecks;
use crate::cluster::Login;

/// What `haproxy.cfg` says about the ways to PostgreSQL. If it is sent to another host, it has no password.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HaproxyConfig {
    /// The first `stats socket` that is a file.
    pub stats_socket: Option<PathBuf>,
    pub sections: Vec<HaproxySection>,
    /// What netsplit could not read, in words.
    pub unread: Vec<String>,
}

/// A `frontend`, a `backend` or a `listen` section.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HaproxySection {
    pub name: String,
    /// Where clients connect. `0.0.0.0` and `::` mean every address of the machine.
    pub binds: Vec<SocketAddr>,
    /// The servers, by their names.
    pub servers: BTreeMap<String, HaproxyServer>,
    /// The sections that clients are passed on to, by `use_backend` or `default_backend`, in the order of the lines.
    #[serde(default)]
    pub backends: Vec<String>,
    /// The path that health checks ask for, such as `/primary`.
    pub check: Option<String>,
    /// The path of the statistics.
    pub page: Option<String>,
    /// The login for the statistics. It is never sent.
    #[serde(skip)]
    pub login: Option<Login>,
    /// A frontend may have the name of a backend.
    pub(super) is_frontend: bool,
    /// Whether it has `mode http`, which PostgreSQL's clients do not speak.
    pub(super) is_http: bool,
    pub(super) is_disabled: bool,
    /// The port of `http-check connect` or `tcp-check connect`. It takes precedence over those of the servers.
    pub(super) check_port: Option<u16>,
    /// The lines with `use_backend`, in their order.
    pub(super) switches: Vec<Switch>,
    pub(super) default_backend: Option<String>,
    /// Only the two timeouts belong to a section.
    #[serde(default)]
    pub(super) timeouts: HaproxyChecks,
    /// The address from which `HAProxy` connects to servers without a `source` of their own.
    pub(super) source: Option<IpAddr>,
}

/// A server of a section.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HaproxyServer {
    /// Its name or address, as the configuration has it.
    pub host: String,
    pub address: Option<IpAddr>,
    /// Without a port, `HAProxy` takes the one to which the client has connected.
    pub port: Option<u16>,
    /// The port to which health checks go, if it is not `port`.
    pub check_port: Option<u16>,
    pub is_backup: bool,
    /// The server whose health checks count for this one: `[SECTION/]SERVER`.
    pub(super) tracks: Option<String>,
    #[serde(default)]
    pub(super) checks: HaproxyChecks,
    /// The name or address to which health checks go, if it is not `host`.
    pub(super) check_host: Option<String>,
    pub(super) source: Option<IpAddr>,
    /// The certificate that `HAProxy` shows.
    pub(super) certificate: Option<PathBuf>,
    #[serde(default)]
    pub(super) traits: BTreeSet<ServerTrait>,
}

/// Something about a server that can keep clients away from it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ServerTrait {
    /// It is in maintenance, or drains.
    Disabled,
    WithoutWeight,
    /// An operator has switched its health check off.
    CheckStopped,
    SendsProxyHeader,
    /// Only the running `HAProxy` has it.
    NotInFile,
}

impl HaproxyServer {
    pub(super) fn set(&mut self, server_trait: ServerTrait, has_it: bool) {
        if has_it {
            self.traits.insert(server_trait);
        } else {
            self.traits.remove(&server_trait);
        }
    }
}

/// A line that passes clients on to a backend.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Switch {
    pub(super) backend: String,
    pub(super) condition: Condition,
}

/// The clients to which a [`Switch`] applies.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Condition {
    Always,
    /// Those that have connected to one of these ports.
    Ports(Vec<u16>),
    /// netsplit cannot evaluate the condition.
    Unknown,
}

impl HaproxySection {
    pub(super) fn add_switch(&mut self, switch: Switch) {
        self.backends.push(switch.backend.clone());
        self.switches.push(switch);
    }

    /// Sets the default backend. It replaces an earlier one, such as that of `defaults`.
    pub(super) fn set_default_backend(&mut self, name: &str) {
        if let Some(earlier) = self.default_backend.replace(name.to_owned())
            && let Some(place) = self.backends.iter().position(|backend| *backend == earlier)
        {
            self.backends.remove(place);
        }
        self.backends.push(name.to_owned());
    }
}

impl HaproxyConfig {
    /// Returns the address at which `HAProxy`'s machine itself reaches the statistics, and their section.
    pub fn page(&self) -> Option<(SocketAddr, &HaproxySection)> {
        // If `defaults` has the statistics, every section has them, also those for PostgreSQL.
        let is_alone = |one: &&HaproxySection| one.servers.is_empty() && one.backends.is_empty();
        let mut pages = self.sections.iter().filter(|one| one.page.is_some()).filter(is_alone);
        pages.find_map(|section| {
            let mut address = *section.binds.first()?;
            if address.ip().is_unspecified() {
                let v6 = address.is_ipv6();
                address.set_ip(if v6 { Ipv6Addr::LOCALHOST.into() } else { Ipv4Addr::LOCALHOST.into() });
            }
            Some((address, section))
        })
    }

    /// Gives an address to each server that has only a name.
    pub fn resolve_servers(&mut self, resolve: &dyn Fn(&str) -> Option<IpAddr>) {
        let mut known = BTreeMap::new();
        for section in self.sections.iter_mut().filter(|section| !section.is_http) {
            for (name, server) in section.servers.iter_mut().filter(|(_, server)| server.address.is_none()) {
                server.address = *known.entry(server.host.clone()).or_insert_with(|| resolve(&server.host));
                if server.address.is_none() {
                    let (host, section) = (&server.host, &section.name);
                    self.unread.push(format!("the address of `{host}`, the server `{name}` of `{section}`"));
                }
            }
        }
    }

    /// Replaces the addresses of servers. A machine can have several, and the inventory knows it by one.
    pub fn readdress(&mut self, known_as: impl Fn(IpAddr) -> Option<IpAddr>) {
        for server in self.sections.iter_mut().flat_map(|section| section.servers.values_mut()) {
            server.address = server.address.and_then(&known_as).or(server.address);
        }
    }

    /// Returns the `backend` or `listen` section with this name.
    pub(super) fn backend(&self, name: &str) -> Option<&HaproxySection> {
        self.sections.iter().find(|section| section.name == name && !section.is_frontend)
    }
}
