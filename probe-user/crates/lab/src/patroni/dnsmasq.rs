//! The DNS server of a lab whose programs use names, and the files that send each machine's look-ups there.

use std::{fmt::Write as _, path::PathBuf};

use super::{Shape, daemon::Daemon, shape::VIRTUAL_ADDRESS};
use crate::{Layout, layout::Machine};
use netsplit_setup::find::program;

pub(crate) const NAME: &str = "dnsmasq";

/// RFC 6761 keeps `test` for tests.
pub(crate) const DOMAIN: &str = "lab.test";

/// The first part of the virtual address's name.
pub(crate) const VIRTUAL_NAME: &str = "db";

/// dnsmasq reads it as root, so it is in no folder of the servers' user.
pub(crate) fn config_file(layout: &Layout) -> PathBuf {
    layout.root().join("dnsmasq.conf")
}

/// Returns a configuration that answers for the lab's names and addresses, and asks no other server.
pub(crate) fn config(shape: &Shape) -> String {
    let mut text = format!("no-resolv\nno-hosts\nbogus-priv\nlocal=/{DOMAIN}/\nlog-facility=-\n");
    let machines = shape.machines().into_iter().map(|machine| (machine.name, machine.address));
    for (name, address) in machines.chain(shape.virtual_address.map(|_| (VIRTUAL_NAME, VIRTUAL_ADDRESS))) {
        let _ = writeln!(text, "host-record={name}.{DOMAIN},{address}");
    }
    text
}

/// Returns the files that replace those of `/etc` on each machine. With the host's `nsswitch.conf`, the host's own resolver might answer.
pub(crate) fn resolver_files() -> [(&'static str, String); 2] {
    [
        ("resolv.conf", format!("nameserver {}\n", Machine::DNS.address)),
        (
            "nsswitch.conf",
            "passwd: files\ngroup: files\nhosts: files dns\nprotocols: files\nservices: files\n".to_owned(),
        ),
    ]
}

/// dnsmasq gives up root itself, when it has its port.
pub(crate) fn daemon(layout: &Layout) -> Daemon {
    let config = format!("--conf-file={}", config_file(layout).display());
    Daemon {
        name: NAME,
        host: Machine::DNS,
        program: program(NAME).unwrap_or_else(|| NAME.into()),
        args: vec![
            "--keep-in-foreground".into(),
            "--pid-file=".into(),
            "--user=postgres".into(),
            config.into(),
        ],
        needs_root: true,
    }
}
