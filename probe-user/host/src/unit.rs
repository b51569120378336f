//! Finds the systemd unit of a process.

use std::fs;

/// Returns the service in which a process runs.
pub fn unit_of(pid: u32) -> Option<String> {
    let groups = fs::read_to_string(format!("/proc/{pid}/cgroup")).ok()?;
    unit_in(&groups).map(str::to_owned)
}

/// Returns the service that these control groups belong to (`proc_pid_cgroup(5)`).
fn unit_in(groups: &str) -> Option<&str> {
    let systemds = |line: &&str| line.starts_with("0::") || line.contains(":name=systemd:");
    let mut paths = groups.lines().filter(systemds);
    paths.find_map(|path| path.rsplit('/').find(|name| name.ends_with(".service")))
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
            assert_eq!(unit_in(groups), unit, "{groups}");
        }
    }
}
