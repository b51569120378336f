//! Finds the systemd unit of a process.

use procfs::ProcessCGroups;

use crate::read_proc;

/// Returns the service in which a process runs.
pub fn unit_of(pid: u32) -> Option<String> {
    let groups = read_proc(format_args!("{pid}/cgroup")).ok()?;
    unit_in(&groups).map(str::to_owned)
}

/// Returns the service that these control groups belong to (`proc_pid_cgroup(5)`).
fn unit_in(ProcessCGroups(groups): &ProcessCGroups) -> Option<&str> {
    let mut of_systemd =
        groups.iter().filter(|group| group.hierarchy == 0 || group.controllers == ["name=systemd"]);
    of_systemd.find_map(|group| group.pathname.rsplit('/').find(|name| name.ends_with(".service")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_belongs_to_the_unit_of_its_control_group() {
        for (groups, unit) in [
            ("0::/system.slice/patroni.service\n", Some("patroni.service")),
            (
                "0::/system.slice/system-patroni.slice/patroni@16-main.service/postgres\n",
                Some("patroni@16-main.service"),
            ),
            // RHEL 8 mounts both versions of control groups.
            (
                "4:memory:/x.service\n1:name=systemd:/system.slice/pgcluster.service\n",
                Some("pgcluster.service"),
            ),
            ("0::/user.slice/user-0.slice/session-3.scope\n", None),
        ] {
            let parsed = procfs::FromRead::from_read(groups.as_bytes()).unwrap();
            assert_eq!(unit_in(&parsed), unit, "{groups}");
        }
    }
}
