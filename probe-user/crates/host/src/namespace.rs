//! Runs code inside a network namespace.

use std::{
    collections::HashSet,
    fs::{self, File},
    io, iter,
    net::IpAddr,
    os::{fd::AsFd, unix::fs::MetadataExt},
    path::{Path, PathBuf},
};

use rtnetlink::{
    packet_core::NLM_F_DUMP,
    packet_route::{
        RouteNetlinkMessage,
        address::{AddressAttribute, AddressMessage},
    },
};
use rustix::thread::{LinkNameSpaceType, UnshareFlags, move_into_link_name_space, unshare_unsafe};

use crate::{
    container::{Container, ContainerError},
    is_own,
    netlink::ask,
    on_own_thread, pids,
    resolver::PLACE,
};
use netsplit_protocol::agent::NamespaceId;
use netsplit_spec::cluster::{Misplaced, Node, Target};

#[derive(Debug, thiserror::Error)]
pub enum NamespaceError {
    #[error("network namespace {target} cannot be opened; `ip netns list` shows the ones that exist")]
    Open { target: Target, source: io::Error },
    #[error(transparent)]
    Container(#[from] ContainerError),
    #[error("{0} is another host, and this part of netsplit works only on the machine that it runs on")]
    AnotherHost(Target),
    #[error("network namespace {target} cannot be entered; netsplit needs root (CAP_SYS_ADMIN) for it")]
    Enter { target: Target, source: io::Error },
}

impl NamespaceError {
    /// Returns whether the namespace certainly does not exist. Otherwise, this process may only be unable to enter it.
    pub(crate) fn is_gone(&self) -> bool {
        match self {
            Self::Open { source, .. } => source.kind() == io::ErrorKind::NotFound,
            Self::Container(error) => error.is_down(),
            Self::AnotherHost(_) | Self::Enter { .. } => false,
        }
    }
}

/// Returns the file of a target's network namespace. A container uses its first process's namespace.
pub fn namespace_file(target: &Target) -> Result<PathBuf, NamespaceError> {
    match target {
        own if is_own(own) => Ok(Target::Local.namespace_path()),
        Target::Local | Target::Netns(_) => Ok(target.namespace_path()),
        Target::Container(name) => Ok(format!("/proc/{}/ns/net", Container::named(name)?.pid).into()),
        Target::Ssh(_) | Target::Pod(_) => Err(NamespaceError::AnotherHost(target.clone())),
    }
}

/// Returns a target's network namespace, or `None` if it does not exist.
pub fn namespace_of(target: &Target) -> Option<NamespaceId> {
    identify(target).ok()
}

/// Like [`namespace_of`], but says why there is none.
pub fn identify(target: &Target) -> Result<NamespaceId, NamespaceError> {
    let file = fs::metadata(namespace_file(target)?).map_err(|source| unopened(target, source))?;
    Ok((file.dev(), file.ino()))
}

/// Returns the error for a namespace whose file cannot be opened. Only root can open that of a container.
fn unopened(target: &Target, source: io::Error) -> NamespaceError {
    let target = target.clone();
    if source.kind() == io::ErrorKind::PermissionDenied {
        NamespaceError::Enter { target, source }
    } else {
        NamespaceError::Open { target, source }
    }
}

/// Runs `work` inside the target's network namespace and waits for it. It runs on a thread of its own, unless the
/// target is the caller's own namespace.
///
/// Only the network namespace changes (`setns(2)` with `CLONE_NEWNET`), and only for that thread and the threads it
/// starts. Mounts stay as they are, so bpffs and `/sys` remain the caller's. Sockets and child processes that `work`
/// creates belong to the namespace.
pub fn within<T: Send>(target: &Target, work: impl FnOnce() -> T + Send) -> Result<T, NamespaceError> {
    if is_own(target) {
        return Ok(work());
    }
    let file = File::open(namespace_file(target)?).map_err(|source| unopened(target, source))?;
    let work = || {
        PLACE.set(Some(target.clone()));
        work()
    };
    enter(&file, work).map_err(|source| NamespaceError::Enter { target: target.clone(), source })
}

/// Like [`within`], for a namespace given by a file, such as `/proc/PID/ns/net` of a namespace without a name.
pub fn within_file<T: Send>(file: &Path, work: impl FnOnce() -> T + Send) -> io::Result<T> {
    enter(&File::open(file)?, work)
}

/// Runs `work` in the namespace of each file. All others than the caller's own share one thread.
pub fn within_each<T: Send>(files: &[PathBuf], work: impl Fn() -> T + Sync) -> Vec<io::Result<T>> {
    let own = Target::Local.namespace_path();
    let visit = |file: &PathBuf| {
        move_into_link_name_space(File::open(file)?.as_fd(), Some(LinkNameSpaceType::Network))?;
        Ok(work())
    };
    let of_others = || files.iter().map(|file| (*file != own).then(|| visit(file))).collect::<Vec<_>>();
    on_own_thread(of_others).into_iter().map(|done| done.unwrap_or_else(|| Ok(work()))).collect()
}

fn enter<T: Send>(namespace: &File, work: impl FnOnce() -> T + Send) -> io::Result<T> {
    let wanted = namespace.metadata()?;
    // setns(2) needs CAP_SYS_ADMIN even for the namespace that the thread is in.
    let is_inside = namespace_id(&Target::Local.namespace_path()) == Some((wanted.dev(), wanted.ino()));
    on_own_thread(|| {
        if !is_inside {
            move_into_link_name_space(namespace.as_fd(), Some(LinkNameSpaceType::Network))?;
        }
        Ok(work())
    })
}

/// Runs `work` in a new network namespace without a name. The namespace ends with it.
pub fn within_new<T: Send>(work: impl FnOnce() -> T + Send) -> io::Result<T> {
    on_own_thread(|| {
        // SAFETY: only this thread's network namespace changes, and this thread ends here.
        unsafe { unshare_unsafe(UnshareFlags::NEWNET) }?;
        Ok(work())
    })
}

/// Runs `work` in the mount namespace of a process, given by its folder in `/proc`.
pub fn within_mounts<T: Send>(process: &Path, work: impl FnOnce() -> T + Send) -> io::Result<T> {
    let namespace = File::open(process.join("ns/mnt"))?;
    on_own_thread(|| {
        // SAFETY: only this thread's root and working directory are separated from those of the other threads, and this thread ends
        // here.
        unsafe { unshare_unsafe(UnshareFlags::FS) }?;
        move_into_link_name_space(namespace.as_fd(), Some(LinkNameSpaceType::Mount))?;
        Ok(work())
    })
}

/// Returns the namespace of a file such as `/run/netns/NAME`, or `None` if the file does not exist.
pub fn namespace_id(file: &Path) -> Option<NamespaceId> {
    fs::metadata(file).ok().map(|file| (file.dev(), file.ino()))
}

/// Returns the namespace of a process's main thread. A zombie has left its namespaces, so it has none.
pub fn namespace_of_process(pid: u32) -> Option<NamespaceId> {
    namespace_id(Path::new(&format!("/proc/{pid}/ns/net")))
}

/// Returns one file for each network namespace of this machine that can be entered: the caller's own, those with a
/// name, and those that have a process.
pub fn namespace_files() -> Vec<PathBuf> {
    let named = fs::read_dir("/run/netns").into_iter().flatten().flatten().map(|entry| entry.path());
    let lived_in = pids().map(|pid| PathBuf::from(format!("/proc/{pid}/ns/net")));
    let mut seen = HashSet::new();
    let own = Target::Local.namespace_path();
    // A pod with `hostPID` sees the processes of other pods.
    let all = iter::once(own).chain(named.chain(lived_in).filter(|_| !crate::in_pod::is_in_pod()));
    all.filter(|file| namespace_id(file).is_some_and(|id| seen.insert(id))).collect()
}

/// Returns what the caller calls the namespace of a file from [`namespace_files`]. One without a name is called by its number,
/// as `lsns` prints it.
pub fn target_of(file: &Path) -> Target {
    let id = namespace_id(file);
    if id == namespace_id(&Target::Local.namespace_path()) {
        return Target::Local;
    }
    let name = file.strip_prefix("/run/netns").ok().map(|name| name.to_string_lossy().into_owned());
    let number = || id.map_or_else(|| "unknown".to_owned(), |(_, number)| number.to_string());
    Target::Netns(name.unwrap_or_else(number))
}

/// Refuses a node whose target does not have the node's address. If a namespace cannot be entered, the code that needs
/// it reports that.
///
/// The node of a container may have an address of this machine, which forwards the published ports.
pub fn check_whereabouts<'n>(nodes: impl IntoIterator<Item = &'n Node>) -> Result<(), Misplaced> {
    for Node { name, address, transport, .. } in nodes {
        let has_it = |target: &Target| within(target, || has_address(*address)).ok().and_then(Result::ok);
        let is_published =
            || matches!(transport, Target::Container(_)) && has_it(&Target::Local) == Some(true);
        if has_it(transport) == Some(false) && !is_published() {
            let (node, transport) = (name.clone(), transport.clone());
            return Err(Misplaced { node, address: *address, transport });
        }
    }
    Ok(())
}

/// Returns whether the calling thread's network namespace has this address.
pub fn has_address(address: IpAddr) -> io::Result<bool> {
    if address.is_loopback() {
        return Ok(true);
    }
    let answers = ask(RouteNetlinkMessage::GetAddress(AddressMessage::default()), NLM_F_DUMP)?;
    // On a point-to-point link, `Address` is the other end.
    let own = |message: &AddressMessage| {
        let attributes = || message.attributes.iter();
        let local =
            attributes().find_map(|it| if let AddressAttribute::Local(own) = it { Some(*own) } else { None });
        local.or_else(|| {
            attributes()
                .find_map(|it| if let AddressAttribute::Address(own) = it { Some(*own) } else { None })
        })
    };
    Ok(answers.iter().any(|answer| match answer {
        RouteNetlinkMessage::NewAddress(message) => own(message) == Some(address),
        _ => false,
    }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_fakes::host::INVENTORY;
    use netsplit_spec::cluster::Inventory;

    #[test]
    fn a_namespace_that_only_root_can_open_is_not_called_missing() {
        for (kind, fix) in [
            (io::ErrorKind::PermissionDenied, "netsplit needs root"),
            (io::ErrorKind::NotFound, "`ip netns list` shows the ones that exist"),
        ] {
            let error = unopened(&Target::Container("db1".to_owned()), kind.into()).to_string();
            assert!(error.contains(fix), "{error}");
        }
    }

    #[test]
    fn a_node_is_where_its_address_is() {
        let at = |transport: &str, address: &str| {
            let mut node = Inventory::parse(INVENTORY, "x.toml").unwrap().nodes.remove(0);
            (node.transport, node.address) = (transport.parse().unwrap(), address.parse().unwrap());
            check_whereabouts([&node]).map_err(|misplaced| misplaced.to_string())
        };
        assert_eq!(at("local", "127.0.0.1"), Ok(()));
        // No host has an address of TEST-NET-1 (RFC 5737).
        let refused = at("local", "192.0.2.7").unwrap_err();
        assert!(refused.contains("has the address 192.0.2.7, which this machine does not have"), "{refused}");
        assert_eq!(at("netns:there-is-none-of-this-name", "192.0.2.7"), Ok(()));
    }
}
