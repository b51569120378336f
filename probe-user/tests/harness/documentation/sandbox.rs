//! Isolates what needs root, with a network, mounts, processes and labs of its own. It sees nothing outside, and leaves nothing
//! behind.

use std::{fs, os::unix::fs::PermissionsExt, process::Command, time::Duration};

use tempfile::TempDir;

use super::script::Script;

/// Everything in here ends with `unshare`, and the kernel ends `unshare` with its caller. The shell stays, and reaps orphans.
const ISOLATE: &str = r#"set -e
while umount --lazy /sys/fs/bpf 2>/dev/null; do :; done
mount -t bpf bpf /sys/fs/bpf
mkdir -p /run/netns /var/lib/netsplit/lab
mkdir -p -m 700 /run/netsplit
mount -t tmpfs --make-shared tmpfs /run/netns
mount -t tmpfs -o mode=700 tmpfs /run/netsplit
mount --bind "$1" /var/lib/netsplit/lab
ip link set lo up
shift
"$@"
exit"#;

/// Returns a command that runs its further arguments in isolation, and the folder of its labs.
pub(crate) fn isolated(at_most: Duration) -> (Command, TempDir) {
    // PostgreSQL reads this folder as another user than root.
    let labs = tempfile::tempdir().unwrap();
    fs::set_permissions(labs.path(), fs::Permissions::from_mode(0o755)).unwrap();
    let mut command = Command::new("timeout");
    command
        .args(["--signal", "KILL", &format!("{}s", at_most.as_secs())])
        .args(["unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"])
        .args(["bash", "-c", ISOLATE, "isolate"])
        .arg(labs.path());
    (command, labs)
}

/// Runs a page's script in isolation.
pub(crate) fn run(script: &Script, at_most: Duration) {
    let (mut command, _labs) = isolated(at_most);
    script.run(command.arg("bash"));
}
