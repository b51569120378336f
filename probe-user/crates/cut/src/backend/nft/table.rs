//! Reads and changes netsplit's tables in the calling thread's network namespace with nft.

use std::{
    env,
    ffi::OsString,
    fs::File,
    io::{self, Seek, Write},
    os::unix::process::CommandExt,
    path::Path,
    process::Command,
};

use nftables::{batch::Batch, schema::NfCmd};

use super::{
    NftError,
    batch::{self, Change},
};
pub(super) use super::{
    listing::read,
    netlink::{counters, families},
};
use netsplit_host::{is_in_user_namespace, namespace_id, within_file};
use netsplit_spec::cluster::Target;
use rustix::{
    fs::{MemfdFlags, memfd_create},
    process::{Signal, geteuid, set_parent_process_death_signal},
    thread::{
        CapabilitySet, CapabilitySets, capabilities, configure_capability_in_ambient_set, set_capabilities,
    },
};

/// Runs code in the network namespace of a file. Returns `None` if the namespace no longer exists.
pub(super) fn inside<T: Send>(
    file: &Path,
    work: impl FnOnce() -> Result<T, NftError> + Send,
) -> Result<Option<T>, NftError> {
    // On a busy machine, a new thread can wait for milliseconds.
    if is_own(file) {
        return work().map(Some);
    }
    match within_file(file, work) {
        Ok(done) => done.map(Some),
        Err(error) => {
            tracing::debug!(?file, %error, "the namespace was removed at this moment");
            Ok(None)
        }
    }
}

/// Returns whether the calling thread is in the network namespace of this file.
pub(super) fn is_own(file: &Path) -> bool {
    namespace_id(file).is_some_and(|id| Some(id) == namespace_id(&Target::Local.namespace_path()))
}

/// Runs a transaction, as a whole or not at all.
pub(super) fn run(script: &str) -> Result<(), NftError> {
    nft("change its rules", &["-f", "-"], script).map(drop)
}

/// Runs a transaction in nft's JSON. If nft fails to remove a cut, sends the same transaction to the kernel.
pub(super) fn run_commands(commands: Vec<NfCmd<'_>>) -> Result<(), NftError> {
    let removal: Option<Vec<_>> = commands.iter().map(Change::of_removal).collect();
    let mut batch = Batch::new();
    for command in commands {
        batch.add_cmd(command);
    }
    let json = serde_json::to_string(&batch.to_nftables()).map_err(|error| NftError::Run(error.into()))?;
    match (nft("change its rules", &["-j", "-f", "-"], &json), removal) {
        (Err(_), Some(changes)) => batch::commit(&changes),
        (done, _) => done.map(drop),
    }
}

/// Lets the kernel check a transaction without applying it.
pub(super) fn check(script: &str) -> Result<(), NftError> {
    nft("take these rules", &["-c", "-f", "-"], script).map(drop)
}

/// Runs `nft` and returns its output. The crate's own helpers write to a pipe, let nft outlive netsplit, and pass no
/// capability on.
pub(super) fn nft(doing: &'static str, arguments: &[&str], input: &str) -> Result<String, NftError> {
    tracing::trace!(input, "nft {arguments:?}");
    let mut nft = Command::new("nft");
    nft.args(arguments).stdin(whole(input).map_err(NftError::Run)?);
    nft.env("PATH", search_path());
    // SAFETY: between fork and exec these make system calls, and allocate nothing.
    unsafe { nft.pre_exec(end_with_this_thread).pre_exec(pass_on_net_admin) };
    let output = nft.output().map_err(|error| match error.kind() {
        io::ErrorKind::NotFound => NftError::NotThere(error),
        _ => NftError::Run(error),
    })?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    let complaint = String::from_utf8_lossy(&output.stderr);
    // After the first line, nft draws an arrow below the command.
    let no_reason = || format!("it gave no reason ({})", output.status);
    let said = complaint.lines().next().map_or_else(no_reason, |line| line.trim().to_owned());
    tracing::debug!(%complaint, input, "nft refused");
    Err(NftError::Refused { doing, said })
}

/// Returns the folders in which nft can be. An ordinary user's `PATH` lacks `/usr/sbin`, also under `unshare -r`.
pub(super) fn search_path() -> OsString {
    // Otherwise nft gets a capability that this user lacks, so it must not be the user's own program.
    let is_trusted = geteuid().is_root() || is_in_user_namespace();
    let mut path = env::var_os("PATH").filter(|_| is_trusted).unwrap_or_default();
    if !path.is_empty() {
        path.push(":");
    }
    path.push("/usr/sbin:/usr/bin:/sbin:/bin");
    path
}

/// Returns a file with the whole input. With a pipe, nft would run half a script if netsplit was killed while it wrote.
fn whole(input: &str) -> io::Result<File> {
    let mut file = File::from(memfd_create("netsplit", MemfdFlags::CLOEXEC)?);
    file.write_all(input.as_bytes())?;
    file.rewind()?;
    Ok(file)
}

/// Ends nft when netsplit is killed: the lock is free then, and other processes rely on what they read.
fn end_with_this_thread() -> io::Result<()> {
    Ok(set_parent_process_death_signal(Some(Signal::KILL))?)
}

/// Lets nft change rules if netsplit is not root but has the capability from its file. Such capabilities are not
/// inherited otherwise (capabilities(7)).
fn pass_on_net_admin() -> io::Result<()> {
    let needed = CapabilitySet::NET_ADMIN;
    let own = capabilities(None)?;
    if !geteuid().is_root() && own.permitted.contains(needed) {
        set_capabilities(None, CapabilitySets { inheritable: own.inheritable | needed, ..own })?;
        configure_capability_in_ambient_set(needed, true)?;
    }
    Ok(())
}
