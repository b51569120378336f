//! Installs the RPM into an empty folder, and the other packages in a bare Debian 12, by the commands that the
//! documentation shows. Then cuts a host with the packed programs.

use std::{fs, path::Path, process::Command};

use super::{
    rpm,
    target::{Target, VERSION},
};
use crate::{command, failure::Failure, needs::Group, setup};

/// The page that shows commands for a server, in blocks of class `bare`.
const PAGE: &str = "docs/installing.md";

/// The files that tell pip how this machine reaches its registry. mmdebstrap copies those for the names of hosts.
const WAY_OUT: [&str; 2] = ["etc/pip.conf", "usr/local/share/ca-certificates"];

/// Runs the commands in the bare Debian. When `unshare` ends, so do its mounts and processes. It shares this machine's
/// network, because `netsplit lab setup` downloads. A lab has network namespaces of its own.
const ENTER: &str = "set -e
mount --bind \"$1\" \"$1\"
mount -t proc proc \"$1/proc\"
mount -t sysfs sysfs \"$1/sys\"
mount -t bpf bpf \"$1/sys/fs/bpf\"
mount --rbind /dev \"$1/dev\"
mount -t tmpfs tmpfs \"$1/dev/shm\"
exec chroot \"$1\" sh -exc \"cd /packages
$2\"";

/// What an ordinary user runs on the laptop of the hosts.
const CUT_A_HOST: &str = "netsplit check policies/scenarios/primary-8008-drop.toml
netsplit apply --ports 5432 --action drop --for 60s --on ssh:pg1
netsplit revert --all --on ssh:pg1";

/// Says before the build if the check cannot follow.
pub(super) fn is_possible(target: Target) -> Result<(), Failure> {
    if target != Target::own()? {
        return Err(Failure::HostCannot(format!(
            "`--check` cannot run programs for {} here",
            target.machine()
        )));
    }
    if !command::is_root() {
        return Err(Failure::HostCannot(format!(
            "`--check` installs a bare Debian, which needs root: run it {}",
            command::AS_ROOT
        )));
    }
    Ok(())
}

/// Installs the RPM into an empty root folder, verifies its files, runs its program, and removes it again.
pub(super) fn install_rpm(packages: &Path) -> Result<(), Failure> {
    eprintln!("installing the RPM into an empty folder …");
    let root = tempfile::tempdir_in(crate::root().join("target"))
        .map_err(Failure::io("cannot make a folder for the RPM"))?;
    let rpm = || {
        let mut rpm = Command::new("rpm");
        rpm.arg("--root").arg(root.path());
        rpm
    };
    command::run_quietly(rpm().arg("--install").arg(packages.join(rpm::file_name(Target::own()?))))?;
    command::run_quietly(rpm().args(["--verify", "netsplit"]))?;
    command::run(Command::new(root.path().join("usr/bin/netsplit")).arg("--version"))?;
    command::run_quietly(rpm().args(["--erase", "netsplit"]))?;
    let left =
        command::output_of(Command::new("find").arg(root.path().join("usr")).args(["-name", "*netsplit*"]))?;
    if left.is_empty() { Ok(()) } else { Err(Failure::Failed(format!("`rpm --erase` left these:\n{left}"))) }
}

pub(super) fn install(packages: &Path) -> Result<(), Failure> {
    let text = fs::read_to_string(crate::root().join(PAGE));
    let text = text.map_err(Failure::io(format!("cannot read {PAGE}")))?;
    let commands: Vec<_> = shown(&text).collect();
    eprintln!("installing the packages in a bare Debian 12 …");
    let bare = tempfile::tempdir_in(crate::root().join("target"))
        .map_err(Failure::io("cannot make a folder for a bare Debian"))?;
    let mut mmdebstrap = Command::new("mmdebstrap");
    command::run_quietly(mmdebstrap.args(["--variant=minbase", "bookworm"]).arg(bare.path()))?;
    for file in WAY_OUT.into_iter().filter(|file| Path::new("/").join(file).exists()) {
        command::run(Command::new("cp").current_dir("/").args(["-RL", "--parents", file]).arg(bare.path()))?;
    }
    command::run(Command::new("cp").arg("-RT").arg(packages).arg(bare.path().join("packages")))?;
    command::run(
        Command::new("unshare")
            .args(["--mount", "--pid", "--fork", "--kill-child", "sh", "-c", ENTER, "sh"])
            .arg(bare.path())
            .arg(commands.join("\n")),
    )
}

/// Unpacks the archive, and lets its `netsplit` send its agent to a host. The bare Debian cannot boot hosts, so
/// this machine does.
pub(super) fn cut_a_host(packages: &Path) -> Result<(), Failure> {
    setup::ensure(&[Group::Servers, Group::Hosts])?;
    eprintln!("cutting a host with the packed programs …");
    let unpacked = tempfile::tempdir_in(crate::root().join("target"))
        .map_err(Failure::io("cannot make a folder for the packed programs"))?;
    let archive = packages.join(format!("netsplit-{VERSION}-{}.tar.gz", Target::own()?.machine()));
    let mut tar = Command::new("tar");
    tar.args(["--extract", "--strip-components=1", "--directory"]).arg(unpacked.path());
    command::run(tar.arg("--file").arg(archive))?;
    let mut netsplit = Command::new(unpacked.path().join("bin/netsplit"));
    // This folder has no `policies`, so the laptop gets those that the program carries.
    netsplit.current_dir(unpacked.path());
    command::run(netsplit.args(["lab", "hosts", "--", "sh", "-exc", CUT_A_HOST]))
}

/// Returns the commands that a page shows for a bare server.
fn shown(page: &str) -> impl Iterator<Item = &str> {
    let blocks = page.split("```console bare\n").skip(1).filter_map(|rest| rest.split("```").next());
    blocks.flat_map(str::lines).filter_map(|line| line.strip_prefix("$ "))
}

#[test]
fn only_blocks_for_a_bare_server_count() {
    let page = "```console root\n$ a\n```\n```console bare\n$ b\nprinted\n$ c\n```\n```text\n$ d\n```\n";
    assert!(shown(page).eq(["b", "c"]));
}
