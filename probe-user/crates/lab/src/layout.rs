//! The paths of a lab's folders and files, and the names of its namespaces.

use std::{
    env,
    ffi::OsString,
    fmt,
    hash::{BuildHasher, DefaultHasher, Hash, Hasher, RandomState},
    net::Ipv4Addr,
    path::{Path, PathBuf},
    str::FromStr,
    sync::LazyLock,
};

use crate::network;
use netsplit_host::isolation::has_own_run;
use netsplit_setup::find::program;
use netsplit_spec::cluster::{
    Inventory, Target,
    lab_setting::{DNS_MACHINE, NODE_NAMES, STORE_NAMES},
};

/// A lab's name: lower-case letters, digits and hyphens, 32 at most.
///
/// The limit keeps Unix socket paths below the 107 bytes that fit into `sockaddr_un`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LabName(String);

impl LabName {
    pub const LONGEST: usize = 32;

    /// Returns the name of the lab that an inventory describes, whether that lab exists or not.
    pub fn of(inventory: &Inventory) -> Option<Self> {
        inventory.lab.as_ref()?.name.parse().ok()
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns this name with a suffix. If that is too long, it is shortened, with a number that distinguishes it from
    /// other shortened names.
    #[must_use]
    pub fn with(&self, more: &str) -> Self {
        let full = format!("{self}-{more}");
        if full.len() <= Self::LONGEST {
            return Self(full);
        }
        let mut hasher = DefaultHasher::new();
        full.hash(&mut hasher);
        let number = hasher.finish() & u64::from(u32::MAX);
        let short: String = format!("side-{number:08x}-{more}").chars().take(Self::LONGEST).collect();
        Self(short.trim_end_matches('-').to_owned())
    }

    /// Returns whether this is the lab that is used if none is named.
    pub fn is_default(&self) -> bool {
        self.0 == "default"
    }
}

impl Default for LabName {
    fn default() -> Self {
        Self("default".to_owned())
    }
}

impl FromStr for LabName {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let letters = text.bytes().all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'-');
        if text.is_empty() || text.len() > Self::LONGEST || text.starts_with('-') || !letters {
            return Err(format!(
                "`{text}` cannot be a lab's name: use lower-case letters, digits and hyphens, 32 at most"
            ));
        }
        Ok(Self(text.to_owned()))
    }
}

impl fmt::Display for LabName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

/// Every path and name of one lab. Pure: nothing here touches the disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Layout {
    name: LabName,
}

impl Layout {
    /// The folder that holds a virtual environment for each version of Patroni.
    pub const PATRONIS: &'static str = netsplit_setup::patroni::FOLDER;

    /// Returns the folder that holds every lab's state. Without root and in a sandbox, it is in memory, and ends with the command.
    pub fn labs() -> &'static Path {
        Path::new(if has_own_run() { "/run/netsplit-lab" } else { "/var/lib/netsplit/lab" })
    }

    pub fn of(name: &LabName) -> Self {
        Self { name: name.clone() }
    }

    pub fn name(&self) -> &LabName {
        &self.name
    }

    pub fn root(&self) -> PathBuf {
        Self::labs().join(self.name.as_str())
    }

    /// Returns the folder for the logs of a failed `up`.
    pub fn failed(&self) -> PathBuf {
        static WITHOUT_ROOT: LazyLock<PathBuf> = LazyLock::new(|| {
            env::temp_dir().join(format!("netsplit-lab-{:016x}", RandomState::new().hash_one(())))
        });
        let folder = if has_own_run() { &WITHOUT_ROOT } else { Self::labs() };
        folder.join(format!("{}.failed", self.name))
    }

    /// Returns the inventory's path. The inventory is written last, so it exists only if the lab is up.
    pub fn inventory(&self) -> PathBuf {
        self.root().join("inventory.toml")
    }

    /// Returns the path of the configuration with which `patronictl` finds the cluster.
    pub(crate) fn patronictl_config(&self) -> PathBuf {
        self.root().join("patronictl.yml")
    }

    /// Returns the folder of the machine with this name.
    pub(crate) fn folder(&self, machine: &str) -> PathBuf {
        self.root().join(machine)
    }

    pub fn home(&self, host: Machine) -> PathBuf {
        self.folder(host.name)
    }

    pub fn data_dir(&self, host: Machine) -> PathBuf {
        self.on(host).data_dir()
    }

    pub fn socket_dir(&self, host: Machine) -> PathBuf {
        self.on(host).socket_dir()
    }

    pub fn log(&self, host: Machine, daemon: &str) -> PathBuf {
        self.on(host).log(daemon)
    }

    pub fn pid_file(&self, host: Machine, daemon: &str) -> PathBuf {
        self.on(host).pid_file(daemon)
    }

    pub(crate) fn on(&self, machine: Machine) -> Place {
        Place { home: self.folder(machine.name), target: self.namespace(machine.name) }
    }

    pub fn target(&self, host: Machine) -> Target {
        self.namespace(host.name)
    }

    /// Returns the network namespace with the bridge.
    pub fn switch(&self) -> Target {
        self.namespace("sw")
    }

    /// Returns the namespaces of Patroni's lab with three nodes.
    pub fn targets(&self) -> Vec<Target> {
        self.targets_of(&Machine::USUAL)
    }

    /// Returns the namespaces of a lab with these machines.
    pub(crate) fn targets_of(&self, machines: &[Machine]) -> Vec<Target> {
        [self.switch()].into_iter().chain(machines.iter().map(|it| self.namespace(it.name))).collect()
    }

    /// Returns a namespace of this lab. The last part has no hyphen, so two labs never share a name.
    pub(crate) fn namespace(&self, last: &str) -> Target {
        Target::Netns(if self.name.is_default() {
            format!("netsplit-{last}")
        } else {
            format!("netsplit-{}-{last}", self.name)
        })
    }
}

/// The folder and the namespace of one machine in a lab.
pub(crate) struct Place {
    pub home: PathBuf,
    pub target: Target,
}

impl Place {
    pub(crate) fn data_dir(&self) -> PathBuf {
        self.home.join("data")
    }

    pub(crate) fn socket_dir(&self) -> PathBuf {
        self.home.join("run")
    }

    pub(crate) fn log(&self, daemon: &str) -> PathBuf {
        self.home.join(format!("{daemon}.log"))
    }

    pub(crate) fn pid_file(&self, daemon: &str) -> PathBuf {
        self.home.join(format!("{daemon}.pid"))
    }

    pub(crate) fn haproxy_socket(&self) -> PathBuf {
        self.home.join("haproxy.sock")
    }

    /// Returns the folder whose files `ip netns exec` puts in place of those in `/etc`.
    pub(crate) fn etc(&self) -> PathBuf {
        Path::new("/etc/netns").join(network::name(&self.target))
    }

    /// Returns the words before a command that give it those files, if the machine has some.
    pub(crate) fn with_own_etc(&self) -> Vec<OsString> {
        if !self.etc().is_dir() {
            return Vec::new();
        }
        let ip = program("ip").unwrap_or_else(|| "ip".into());
        vec![ip.into(), "netns".into(), "exec".into(), network::name(&self.target).into()]
    }

    /// Returns the pipe that replaces `/dev/watchdog`.
    pub(crate) fn watchdog(&self) -> PathBuf {
        self.home.join("watchdog")
    }
}

/// A machine of any lab: a network namespace with an address of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Machine {
    pub name: &'static str,
    pub address: Ipv4Addr,
}

impl Machine {
    pub(crate) const PG1: Self = Self::at("pg1", 11);
    pub const PG2: Self = Self::at("pg2", 12);
    pub const PG3: Self = Self::at("pg3", 13);
    /// Runs etcd, if that has one member.
    pub const DCS: Self = Self::at("dcs", 20);
    /// Runs `HAProxy`.
    pub const HA: Self = Self::at("ha", 30);
    /// Runs the observers and the clients.
    pub const MON: Self = Self { name: "mon", address: netsplit_spec::cluster::lab_setting::CLIENT_ADDRESS };
    pub(crate) const DNS: Self = Self { name: DNS_MACHINE.0, address: DNS_MACHINE.1 };

    /// The nodes of Patroni's lab, unless its settings ask for others.
    pub const POSTGRES: [Self; 3] = [Self::PG1, Self::PG2, Self::PG3];

    /// All machines of that lab.
    pub const USUAL: [Self; 6] = [Self::PG1, Self::PG2, Self::PG3, Self::DCS, Self::HA, Self::MON];

    /// The lab's network. It exists only in the lab's namespaces, so two labs can both have it.
    pub(crate) const NETWORK: &'static str = "10.88.0.0/24";

    pub(crate) const PREFIX: u8 = 24;

    /// `last` is the last byte of its address.
    const fn at(name: &'static str, last: u8) -> Self {
        Self { name, address: Ipv4Addr::new(10, 88, 0, last) }
    }

    /// Returns the nodes of a system's lab.
    pub(crate) fn nodes(count: u8) -> impl Iterator<Item = Self> {
        Self::numbered(&["n1", "n2", "n3", "n4", "n5", "n6", "n7", "n8", "n9"], 11).take(count.into())
    }

    /// Returns all nodes that Patroni's lab can have.
    pub(crate) fn postgres() -> impl Iterator<Item = Self> {
        Self::numbered(&NODE_NAMES, 11)
    }

    /// Returns the machines for the `HAProxy` of each site.
    pub(crate) fn proxies() -> impl Iterator<Item = Self> {
        Self::numbered(&["ha1", "ha2", "ha3", "ha4", "ha5", "ha6", "ha7"], 31)
    }

    /// Returns the machines for the client of each site.
    pub(crate) fn client_hosts() -> impl Iterator<Item = Self> {
        Self::numbered(&["app1", "app2", "app3", "app4", "app5", "app6", "app7"], 41)
    }

    /// Returns the machines that can run only etcd.
    pub(crate) fn stores() -> impl Iterator<Item = Self> {
        Self::numbered(&STORE_NAMES, 20)
    }

    fn numbered(names: &'static [&'static str], first: u8) -> impl Iterator<Item = Self> {
        names.iter().zip(first..).map(|(name, last)| Self::at(name, last))
    }

    /// Returns every machine that a lab can have.
    pub(crate) fn possible() -> Vec<Self> {
        let servers = Self::postgres().chain(Self::nodes(u8::MAX)).chain(Self::stores());
        servers
            .chain([Machine::HA, Machine::MON, Self::DNS])
            .chain(Self::proxies())
            .chain(Self::client_hosts())
            .collect()
    }

    pub fn named(name: &str) -> Option<Self> {
        Self::possible().into_iter().find(|machine| machine.name == name)
    }
}

impl fmt::Display for Machine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_lab_has_the_short_names() {
        let layout = Layout::of(&LabName::default());
        assert_eq!(layout.target(Machine::PG1).to_string(), "netns:netsplit-pg1");
        assert_eq!(layout.switch().to_string(), "netns:netsplit-sw");
        assert_eq!(layout.inventory(), Path::new("/var/lib/netsplit/lab/default/inventory.toml"));
    }

    #[test]
    fn the_longest_name_still_fits_a_unix_socket() {
        let layout = Layout::of(&"n".repeat(32).parse().unwrap());
        // PostgreSQL adds `.lock` to its socket's name; HAProxy binds to a temporary name first.
        for socket in [
            layout.socket_dir(Machine::PG1).join(".s.PGSQL.5432.lock"),
            layout.on(Machine::HA).haproxy_socket().with_extension("sock.12345678.tmp"),
        ] {
            assert!(socket.as_os_str().len() < 107, "{}", socket.display());
        }
    }

    #[test]
    fn two_labs_share_no_namespace() {
        let (one, two) = (Layout::of(&LabName::default()), Layout::of(&"pg1".parse().unwrap()));
        assert!(one.targets().iter().all(|target| !two.targets().contains(target)));
    }

    #[test]
    fn a_name_with_a_suffix_is_valid_and_unique() {
        let name = |text: &str| text.parse::<LabName>().expect("a good name");
        assert_eq!(name("a").with("socket").as_str(), "a-socket");
        let long = "n".repeat(31);
        let short = [(long.as_str(), "1"), (&long, "2"), (&"m".repeat(32), "1"), ("m", &"9".repeat(40))]
            .map(|(text, more)| name(text).with(more));
        for (index, one) in short.iter().enumerate() {
            assert_eq!(&name(one.as_str()), one, "a good name, too");
            assert!(!short[..index].contains(one), "{one}");
        }
        assert_eq!(short[0], name(&long).with("1"), "the same again");
    }

    #[test]
    fn a_name_is_safe_in_paths_and_namespaces() {
        for good in ["default", "a", "la-1", "0"] {
            assert!(good.parse::<LabName>().is_ok(), "{good}");
        }
        let long = "a".repeat(33);
        for bad in ["", "-a", "A", "a/b", "..", "a.failed", "ä", "a b", &long] {
            assert!(bad.parse::<LabName>().is_err(), "{bad}");
        }
    }
}
