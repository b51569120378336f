//! A keepalived on each node, which moves one virtual address among them.

use std::{ffi::OsString, path::PathBuf};

use super::{
    Shape,
    daemon::Daemon,
    shape::{Follows, VIRTUAL_ADDRESS},
};
use crate::{LabError, Layout, Options, layout::Machine, network};
use netsplit_host::look_up;
use netsplit_setup::find::program;
use netsplit_spec::{cluster::Timings, policy::Lookup};

pub(crate) const NAME: &str = "keepalived";

/// keepalived does not start while a pid file names a process, even one that is no keepalived.
const START: &str = r#"rm -f "$1.main" "$1.vrrp"
exec "$0" --dont-fork --vrrp --log-console --no-syslog --use-file "$1.conf" --pid "$1.main" --vrrp_pid "$1.vrrp""#;

/// Succeeds if the node's Patroni says that it is the primary. It reads the whole answer, or Patroni would log a broken pipe.
const IS_PRIMARY: &str = r#"exec 3<>/dev/tcp/127.0.0.1/8008 || exit 1
printf 'GET /primary HTTP/1.0\r\n\r\n' >&3
[[ $(cat <&3) == HTTP/1.?" 200"* ]]"#;

/// Returns the folder of its configurations and pid files. keepalived uses them as root, so it is no folder of the servers' user.
pub(crate) fn folder(layout: &Layout) -> PathBuf {
    layout.root().join(NAME)
}

/// Returns the path of a node's files without their extension.
fn stem(layout: &Layout, host: Machine) -> PathBuf {
    folder(layout).join(host.name)
}

pub(crate) fn config_file(layout: &Layout, host: Machine) -> PathBuf {
    stem(layout, host).with_extension("conf")
}

pub(crate) fn check_file(layout: &Layout, host: Machine) -> PathBuf {
    layout.on(host).home.join("keepalived.sh")
}

/// Returns the script of its check, which runs as the servers' user.
pub(crate) fn check(layout: &Layout, host: Machine, follows: Follows) -> String {
    match follows {
        Follows::Haproxy => format!("kill -0 $(< {})\n", layout.on(host).pid_file("haproxy").display()),
        Follows::Primary => format!("{IS_PRIMARY}\n"),
    }
}

pub(crate) fn config(layout: &Layout, options: &Options, host: Machine, follows: Follows) -> String {
    // A failed check with a weight only lowers the node's priority. Without one, the node gives the address up, even if no other takes it.
    let weight = match follows {
        Follows::Haproxy => 2,
        Follows::Primary => 0,
    };
    let seconds = if options.timings.loop_wait < Timings::DEFAULT.loop_wait { 1 } else { 2 };
    format!(
        "\
global_defs {{
    script_user postgres
}}
vrrp_script check {{
    script \"/bin/bash {script}\"
    interval {seconds}
    timeout {seconds}
    fall 2
    weight {weight}
}}
vrrp_instance lab {{
    state BACKUP
    interface {interface}
    virtual_router_id 88
    priority 100
    advert_int {seconds}
    virtual_ipaddress {{
        {VIRTUAL_ADDRESS}
    }}
    track_script {{
        check
    }}
}}
",
        script = check_file(layout, host).display(),
        interface = network::INTERFACE,
    )
}

pub(crate) fn daemon(layout: &Layout, host: Machine) -> Daemon {
    let keepalived = program(NAME).unwrap_or_else(|| NAME.into());
    let args: Vec<OsString> = vec!["-c".into(), START.into(), keepalived.into(), stem(layout, host).into()];
    Daemon { name: NAME, host, program: "/bin/sh".into(), args, needs_root: true }
}

/// Returns the nodes that hold the virtual address.
pub(crate) fn holders(layout: &Layout, shape: &Shape) -> Vec<Machine> {
    let holds = |host: &Machine| {
        let held = look_up(&layout.on(*host).target, &Lookup::Held).unwrap_or_default();
        held.iter().any(|found| found.addresses.contains(&VIRTUAL_ADDRESS.into()))
    };
    shape.nodes.iter().copied().filter(holds).collect()
}

/// Returns what is wrong with the virtual address, in words.
pub(crate) fn problem(holders: &[Machine], follows: Follows, leader: &str) -> Option<String> {
    match holders {
        [] => Some("no node holds the virtual address".to_owned()),
        [only] if follows == Follows::Primary && only.name != leader => {
            Some(format!("{only} holds the virtual address, but {leader} leads"))
        }
        [_] => None,
        [one, other, ..] => Some(format!("both {one} and {other} hold the virtual address")),
    }
}

/// Takes the address from all holders if there are several, and says so. keepalived ignores one that it has not added itself, and elects a holder again.
pub(crate) fn take_from_several(layout: &Layout, shape: &Shape) -> Result<Option<String>, LabError> {
    let holders = holders(layout, shape);
    if holders.len() < 2 {
        return Ok(None);
    }
    for host in &holders {
        network::remove_address(&layout.on(*host).target, VIRTUAL_ADDRESS)?;
    }
    Ok(Some(format!("took the virtual address from {} nodes", holders.len())))
}

/// Makes the clients' machine ask again who has the address. It may have learned an earlier holder.
pub(crate) fn forget_holder(layout: &Layout) -> Result<(), LabError> {
    network::forget_neighbour(&layout.target(Machine::MON), VIRTUAL_ADDRESS)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_node_must_hold_the_address_and_without_haproxy_the_leader() {
        let [pg1, pg2] = [Machine::PG1, Machine::PG2];
        for (holders, follows, expected) in [
            (&[pg2][..], Follows::Haproxy, None),
            (&[pg1], Follows::Primary, None),
            (&[pg2], Follows::Primary, Some("pg2 holds the virtual address, but pg1 leads")),
            (&[], Follows::Haproxy, Some("no node holds the virtual address")),
            (&[pg1, pg2], Follows::Primary, Some("both pg1 and pg2 hold the virtual address")),
        ] {
            assert_eq!(problem(holders, follows, "pg1").as_deref(), expected);
        }
    }
}
