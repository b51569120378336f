//! Corrects the configuration by what the running `HAProxy` says. Its files may have changed since it has read them, and only it knows
//! the addresses that it has from DNS or from its runtime API.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
};

use super::{HaproxyConfig, HaproxySection, HaproxyServer, ServerTrait};

/// The bits of `srv_admin_state` for maintenance and for draining, each forced or inherited.
const DISABLED: u8 = 0x01 | 0x02 | 0x08 | 0x10;

/// Bits of `srv_check_state`.
const CHECK_CONFIGURED: u8 = 0x02;
const CHECK_ENABLED: u8 = 0x04;

impl HaproxyConfig {
    /// Takes the servers from the answer to `show servers state` (`HAProxy` management guide, 9.3). Returns `false`, and changes nothing,
    /// if the text is no such answer.
    pub fn take_servers(&mut self, answer: &str) -> bool {
        let Some(mut running) = servers_in(answer) else { return false };
        for section in self.sections.iter_mut().filter(|section| !section.is_frontend) {
            let written = std::mem::take(&mut section.servers);
            let Some(servers) = running.remove(&section.name) else {
                if !written.is_empty() {
                    self.unread.push(format!(
                        "the servers of `{}`: the running HAProxy has none there, so reload it if the file is right",
                        section.name
                    ));
                }
                continue;
            };
            for (name, mut server) in servers {
                server.set(ServerTrait::NotInFile, !written.contains_key(&name));
                let written = written.get(&name).cloned().unwrap_or_default();
                // Before version 2.4, the answer has no port for checks.
                let check_port = server.check_port.or(written.check_port);
                server.set(
                    ServerTrait::SendsProxyHeader,
                    written.traits.contains(&ServerTrait::SendsProxyHeader),
                );
                let HaproxyServer { host, address, port, check_host, traits, .. } = server;
                let check_host = check_host.or(written.check_host);
                let server = HaproxyServer { host, address, port, check_port, check_host, traits, ..written };
                section.servers.insert(name, server);
            }
        }
        for (name, servers) in running {
            self.unread.push(format!(
                "the port and the health check of `{name}`, which only the running HAProxy has"
            ));
            self.sections.push(HaproxySection { name, servers, ..HaproxySection::default() });
        }
        true
    }

    /// Leaves out each `bind` whose port is not one of those on which `HAProxy`'s machine listens.
    pub fn keep_binds(&mut self, listening: &BTreeSet<u16>) {
        for HaproxySection { name, binds, .. } in &mut self.sections {
            for bind in binds.extract_if(.., |bind| !listening.contains(&bind.port())) {
                self.unread.push(format!(
                    "the port of `{name}`: the file says {bind}, but the running HAProxy does not listen there"
                ));
            }
        }
    }
}

/// Returns the servers that have an address, by the names of their sections and their own.
fn servers_in(answer: &str) -> Option<BTreeMap<String, BTreeMap<String, HaproxyServer>>> {
    let mut lines = answer.lines().skip(1);
    let columns: Vec<&str> = lines.next()?.strip_prefix("# be_id ")?.split_whitespace().collect();
    let mut sections: BTreeMap<String, BTreeMap<_, _>> = BTreeMap::new();
    for line in lines {
        let row: BTreeMap<&str, &str> =
            columns.iter().copied().zip(line.split_whitespace().skip(1)).collect();
        let (Some(section), Some(name)) = (row.get("be_name"), row.get("srv_name")) else { continue };
        let servers = sections.entry((*section).to_owned()).or_default();
        let port = |column: &str| row.get(column)?.parse::<u16>().ok().filter(|port| *port != 0);
        let address = row.get("srv_addr").and_then(|address| address.parse::<IpAddr>().ok());
        // A template has servers to spare.
        let Some(address) = address.filter(|address| !address.is_unspecified()) else { continue };
        let mut server = HaproxyServer {
            host: address.to_string(),
            address: Some(address),
            port: port("srv_port"),
            check_port: port("srv_check_port"),
            check_host: row.get("srv_check_addr").filter(|host| **host != "-").map(|host| (*host).to_owned()),
            ..HaproxyServer::default()
        };
        let number = |column: &str| row.get(column)?.parse::<u8>().ok();
        server
            .set(ServerTrait::Disabled, number("srv_admin_state").is_some_and(|state| state & DISABLED != 0));
        server.set(ServerTrait::WithoutWeight, number("srv_uweight") == Some(0));
        let check = number("srv_check_state").unwrap_or(0);
        server.set(ServerTrait::CheckStopped, check & CHECK_CONFIGURED != 0 && check & CHECK_ENABLED == 0);
        servers.insert((*name).to_owned(), server);
    }
    Some(sections)
}
