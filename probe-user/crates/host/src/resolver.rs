//! Resolves a name as the programs at a target do: with their files, and from their network namespace.

use std::{
    cell::RefCell,
    fs::{self, File},
    io::{self, Read as _},
    net::{IpAddr, SocketAddr, ToSocketAddrs},
    path::{Path, PathBuf},
    process::Command,
};

use rustix::{
    mount::{MountFlags, MountPropagationFlags, mount, mount_bind, mount_change},
    thread::{UnshareFlags, unshare_unsafe},
};
use tokio::task::spawn_blocking;

use crate::{Container, Program, address::ANSWER_TIMEOUT, command_of, on_own_thread, path_on, within};
use netsplit_base::{errors::in_a_line, private::Owner};
use netsplit_spec::cluster::Target;

/// The most bytes that netsplit reads of a container's file.
const MOST_BYTES: u64 = 16 << 20;

thread_local! {
    /// The target whose network namespace this thread has entered.
    pub(crate) static PLACE: RefCell<Option<Target>> = const { RefCell::new(None) };
}

/// Resolves a name for a connection from the calling thread. [`within`] a container, the container's resolver is asked before this machine's.
/// A namespace with files in `/etc/netns` has only its own.
pub async fn lookup_host(name: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
    let place = PLACE.with_borrow(Clone::clone).filter(|_| name.parse::<IpAddr>().is_err());
    let owned = name.to_owned();
    match place {
        Some(container @ Target::Container(_)) => {
            let found = spawn_blocking(move || with_files_of_container(&container, &owned)).await?;
            if let Some(found) = found.ok().filter(|it| !it.is_empty()) {
                return Ok(found.into_iter().map(|address| (address, port).into()).collect());
            }
        }
        Some(Target::Netns(namespace)) if files_of_namespace(&namespace).is_dir() => {
            let ask = move || Ok((owned.as_str(), port).to_socket_addrs()?.collect());
            return spawn_blocking(move || with_files_of_namespace(&namespace, ask)).await?;
        }
        _ => {}
    }
    Ok(tokio::net::lookup_host((name, port)).await?.collect())
}

/// Returns the DNS servers on other hosts that a target's programs ask.
pub(crate) fn dns_servers(place: &Target) -> Result<Vec<IpAddr>, String> {
    // The second file has the servers behind the local one of systemd-resolved.
    let mut files = Vec::new();
    for usual in ["/etc/resolv.conf", "/run/systemd/resolve/resolv.conf"] {
        files.push(path_on(place, Path::new(usual)).map_err(|error| in_a_line(&error))?);
    }
    if let Target::Netns(namespace) = place {
        let own = files_of_namespace(namespace).join("resolv.conf");
        if own.exists() {
            files = vec![own];
        }
    }
    let mut all =
        files.iter().map(|file| servers_on_other_hosts(&fs::read_to_string(file).unwrap_or_default()));
    all.find(|servers| !servers.is_empty())
        .ok_or_else(|| "its resolv.conf names no server on another host".to_owned())
}

/// Reads resolv.conf(5).
fn servers_on_other_hosts(config: &str) -> Vec<IpAddr> {
    let mut servers = Vec::new();
    for line in config.lines() {
        // An address of IPv6 can end with `%` and an interface.
        let mut words = line.split([' ', '\t', '%']).filter(|word| !word.is_empty());
        if words.next() == Some("nameserver")
            && let Some(Ok(address)) = words.next().map(str::parse::<IpAddr>)
            && !address.is_loopback()
        {
            servers.push(address);
        }
    }
    servers
}

/// Returns the addresses of a name, or why netsplit cannot look for them.
pub(crate) fn addresses_at(place: &Target, name: &str) -> Result<Vec<IpAddr>, String> {
    let found = match place {
        Target::Container(container) => match ask_container(container, name) {
            Some(addresses) => Ok(Ok(addresses)),
            None => within(place, || with_files_of_container(place, name)),
        },
        Target::Netns(namespace) => {
            within(place, || with_files_of_namespace(namespace, || Ok(ask_here(name))))
        }
        _ => within(place, || Ok(ask_here(name))),
    };
    let found = found.map_err(|error| in_a_line(&error))?;
    let mut addresses =
        found.map_err(|error| format!("netsplit cannot use the resolver's files there: {error}"))?;
    addresses.retain(|address| !address.is_unspecified());
    Ok(addresses)
}

/// Asks both this program's C library and the host's. A static build ignores `nsswitch.conf`, so the host's counts if they disagree.
/// `getent` alone would leave out a family in which the host has no address but that of `lo`.
fn ask_here(name: &str) -> Vec<IpAddr> {
    let own = ask_library(name);
    getent(Command::new("getent"), name)
        .filter(|found| found.iter().any(|it| !own.contains(it)))
        .unwrap_or(own)
}

fn ask_library(name: &str) -> Vec<IpAddr> {
    (name, 0).to_socket_addrs().into_iter().flatten().map(|address| address.ip()).collect()
}

fn ask_container(container: &str, name: &str) -> Option<Vec<IpAddr>> {
    let mut ask = command_of(Container::named(container).ok()?.engine);
    ask.args(["exec", container, "getent"]);
    getent(ask, name)
}

fn getent(mut command: Command, name: &str) -> Option<Vec<IpAddr>> {
    command.args(["ahosts", name]);
    let answer = Program::new(command).succeed(ANSWER_TIMEOUT, &|| false).ok()?.stdout;
    Some(answer.lines().filter_map(|line| line.split_whitespace().next()?.parse().ok()).collect())
}

fn files_of_namespace(namespace: &str) -> PathBuf {
    Path::new("/etc/netns").join(namespace)
}

/// Asks with the files of `/etc/netns/NAME` in place of those in `/etc`, as ip-netns(8) describes it.
fn with_files_of_namespace<T: Send>(
    namespace: &str,
    ask: impl FnOnce() -> io::Result<T> + Send,
) -> io::Result<T> {
    let Ok(files) = fs::read_dir(files_of_namespace(namespace)) else { return ask() };
    with_own_mounts(|| {
        for file in files.flatten() {
            let usual = Path::new("/etc").join(file.file_name());
            if usual.exists() && file.path().exists() {
                mount_bind(file.path(), usual)?;
            }
        }
        ask()
    })
}

/// Resolves with copies of a container's files, for an image without `getent`. A thread that entered the container's mounts would load
/// its libraries, with the rights of root.
fn with_files_of_container(container: &Target, name: &str) -> io::Result<Vec<IpAddr>> {
    let mut files = vec![
        ("/etc/nsswitch.conf", b"hosts: files dns\n".to_vec()),
        ("/etc/host.conf", b"multi on\n".to_vec()),
    ];
    for usual in ["/etc/hosts", "/etc/resolv.conf"] {
        let (path, mut bytes) = (path_on(container, Path::new(usual)).map_err(io::Error::other)?, Vec::new());
        if path.is_file() {
            File::open(path)?.take(MOST_BYTES).read_to_end(&mut bytes)?;
        }
        files.push((usual, bytes));
    }
    with_own_mounts(|| {
        mount("netsplit", "/etc", "tmpfs", MountFlags::empty(), c"mode=700")?;
        files.iter().try_for_each(|(path, bytes)| Owner::process().write(Path::new(path), bytes))?;
        Ok(ask_library(name))
    })
}

/// Runs `work` on a thread whose new mounts no other thread sees.
fn with_own_mounts<T: Send>(work: impl FnOnce() -> io::Result<T> + Send) -> io::Result<T> {
    on_own_thread(|| {
        // SAFETY: only this thread's mounts, root and working directory are separated, and this thread ends here.
        unsafe { unshare_unsafe(UnshareFlags::NEWNS) }?;
        mount_change("/", MountPropagationFlags::PRIVATE | MountPropagationFlags::REC)?;
        work()
    })
}

#[test]
fn only_servers_on_other_hosts_count() {
    let config = "# nameserver 192.0.2.1\nnameserver 127.0.0.53\nnameserver\t192.0.2.2 \r\nnameserver fe80::1%eth0\nsearch lab.test";
    assert_eq!(
        servers_on_other_hosts(config),
        ["192.0.2.2", "fe80::1"].map(|it| it.parse::<IpAddr>().unwrap())
    );
}
