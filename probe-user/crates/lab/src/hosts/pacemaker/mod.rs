//! A cluster of Pacemaker and Corosync that fences its hosts. PostgreSQL is a promotable clone of the resource agent `pgsqlms`, and a
//! virtual address follows the primary.
//!
//! | File | Job |
//! |---|---|
//! | `switch.sh` | the power switch, outside the hosts and their network |
//! | `power.sh` | its client, on the laptop and on each host |
//! | `fence_lab.sh` | the fence agent, which calls that client |
//! | `rejoin.sh`, `copy-primary.sh` | make a standby of a host that has booted |
//! | `is-whole.sh` | checks that the cluster could fail over |
//!
//! In the files of configuration, this module replaces each `@NAME@`.

use std::{fs, net::Ipv4Addr, os::unix::fs::PermissionsExt, path::Path, time::Duration};

use super::{BootedHosts, address, check_root, wait_at_most, write};
use crate::LabError;
use netsplit_base::threads::at_once;
use netsplit_setup::PACEMAKER_IMAGE;

const POWER: (&str, &str) = ("/usr/bin/power", include_str!("power.sh"));

/// The programs of a node, each with its path there.
const PROGRAMS: [(&str, &str); 4] = [
    POWER,
    ("/usr/sbin/fence_lab", include_str!("fence_lab.sh")),
    ("/usr/sbin/rejoin", include_str!("rejoin.sh")),
    ("/usr/sbin/copy-primary", include_str!("copy-primary.sh")),
];

const CIB: &str = "/var/lib/pacemaker/cib/cib.xml";

const CONFIGURATION: [(&str, &str); 5] = [
    ("/etc/corosync/corosync.conf", include_str!("corosync.conf")),
    (CIB, include_str!("cib.xml")),
    ("/etc/postgresql/15/main/conf.d/cluster.conf", include_str!("postgresql.conf")),
    ("/etc/postgresql/15/main/pg_hba.conf", include_str!("pg_hba.conf")),
    ("/etc/systemd/system/rejoin.service", include_str!("rejoin.service")),
];

const FIRST_PRIMARY: &str = "pg1";

/// The shape of such a cluster. The default has three nodes and one ring.
#[derive(Clone, Copy, Debug, Default)]
pub struct Pacemaker {
    pub two_nodes: bool,
    /// Whether Corosync has a second link, on a network of its own.
    pub two_rings: bool,
}

impl Pacemaker {
    pub const VIRTUAL_ADDRESS: Ipv4Addr = Ipv4Addr::new(10, 99, 1, 50);

    pub fn nodes(self) -> &'static [&'static str] {
        if self.two_nodes { &["pg1", "pg2"] } else { &BootedHosts::ALL }
    }

    /// Boots the nodes behind a power switch. Otherwise it does the same as [`BootedHosts::up`].
    pub fn boot(self, programs: &Path, policies: &Path) -> Result<BootedHosts, LabError> {
        check_root()?;
        if !Path::new(PACEMAKER_IMAGE).exists() {
            return Err(LabError::NoPacemakerImage(PACEMAKER_IMAGE.into()));
        }
        let rings = if self.two_rings { 2 } else { 1 };
        let switch = format!("rings={rings}\n{}", include_str!("switch.sh"));
        let hosts = BootedHosts::start_world(PACEMAKER_IMAGE, programs, policies, &switch)?;
        let (path, text) = POWER;
        write_program(&hosts.on_laptop(path), text)?;
        hosts.boot(self.nodes())?;
        Ok(hosts)
    }

    /// Starts the cluster, and waits until pg1 leads and the cluster is whole.
    pub fn start(self, hosts: &BootedHosts) -> Result<(), LabError> {
        at_once(self.nodes(), |host| self.install(hosts, host)).into_iter().collect::<Result<(), _>>()?;
        self.copy_first_primary(hosts)?;
        // Pacemaker would fence a node that Corosync has not seen yet.
        for unit in ["corosync", "pacemaker"] {
            let started = at_once(self.nodes(), |host| hosts.on(host, &["systemctl", "start", unit]));
            started.into_iter().collect::<Result<Vec<_>, _>>()?;
        }
        wait_at_most(Duration::from_mins(3), "a primary whose standbys stream and can be promoted", || {
            self.primary_if_whole(hosts).is_some()
        })
    }

    /// Returns the primary, if it has the virtual address, all other nodes stream from it, and each has its score for a promotion.
    pub fn primary_if_whole(self, hosts: &BootedHosts) -> Option<&'static str> {
        let (address, count) = (Self::VIRTUAL_ADDRESS.to_string(), self.nodes().len().to_string());
        let check = ["sh", "-c", include_str!("is-whole.sh"), "sh", &address, &count];
        self.nodes().iter().copied().find(|host| hosts.on(host, &check).is_ok())
    }

    fn install(self, hosts: &BootedHosts, host: &str) -> Result<(), LabError> {
        // Only Pacemaker may start PostgreSQL.
        hosts.on(
            host,
            &["pg_createcluster", "--start-conf=manual", "--locale=C.UTF-8", "15", "main", "--", "--no-sync"],
        )?;
        for (path, text) in PROGRAMS {
            write_program(&hosts.file(host, path)?, text)?;
        }
        for (path, template) in CONFIGURATION {
            write(&hosts.file(host, path)?, &self.fill(template, host))?;
            hosts.on(host, &["chmod", "644", path])?;
        }
        hosts.on(host, &["chown", "hacluster:haclient", CIB])?;
        hosts.on(host, &["systemctl", "enable", "rejoin", "corosync", "pacemaker"])?;
        Ok(())
    }

    /// Gives each standby its data. In a new cluster, `pgsqlms` promotes the node that was shut down as a primary.
    fn copy_first_primary(self, hosts: &BootedHosts) -> Result<(), LabError> {
        let sql = "alter role postgres password 'netsplit'";
        hosts.on(FIRST_PRIMARY, &["pg_ctlcluster", "15", "main", "start"])?;
        hosts.on(FIRST_PRIMARY, &["runuser", "-u", "postgres", "--", "psql", "-Xc", sql])?;
        for standby in self.nodes().iter().filter(|host| **host != FIRST_PRIMARY) {
            hosts.on(standby, &["copy-primary", FIRST_PRIMARY])?;
        }
        hosts.on(FIRST_PRIMARY, &["pg_ctlcluster", "15", "main", "stop"])?;
        Ok(())
    }

    /// Returns a file of configuration for one host.
    fn fill(self, template: &str, host: &str) -> String {
        template
            .replace("@HOST@", host)
            .replace("@ADDRESS@", &address(host).to_string())
            .replace("@VIRTUAL_ADDRESS@", &Self::VIRTUAL_ADDRESS.to_string())
            .replace("@NODE_COUNT@", &self.nodes().len().to_string())
            .replace("@NODE_NAMES@", &self.nodes().join(" "))
            .replace("@NODE_LIST@", &self.node_list())
            .replace("@TWO_NODE@", if self.two_nodes { "1" } else { "0" })
            .replace("@FENCING_DELAY@", if self.two_nodes { "15s" } else { "0" })
    }

    /// Returns the content of Corosync's `nodelist`.
    fn node_list(self) -> String {
        let mut lines = Vec::new();
        for (id, host) in (1..).zip(self.nodes()) {
            lines.push("    node {".to_owned());
            lines.push(format!("        name: {host}"));
            lines.push(format!("        nodeid: {id}"));
            lines.push(format!("        ring0_addr: {}", address(host)));
            if self.two_rings {
                lines.push(format!("        ring1_addr: 10.99.2.{}", address(host).octets()[3]));
            }
            lines.push("    }".to_owned());
        }
        lines.join("\n") + "\n"
    }
}

fn write_program(file: &Path, text: &str) -> Result<(), LabError> {
    write(file, text)?;
    fs::set_permissions(file, fs::Permissions::from_mode(0o755)).map_err(LabError::file("protect", file))
}
