//! The nodes of a sandbox: their networks, names and ports.
//!
//! The sandbox's own network namespace has the bridge. Its command runs there, and belongs to no node.

use std::{
    collections::BTreeSet,
    fmt::Write,
    fs, io,
    net::Ipv4Addr,
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
    slice,
};

use ipnet::Ipv4Net;
use rustix::{
    mount::mount_bind,
    process::{Signal, getegid},
    system::uname,
};

use super::{FOLDER, cannot, listeners::unreachable_servers, wrong};
use crate::messages::DescribedNode;
use netsplit_cut::{backend::SandboxTable, cut::revert_targets};
use netsplit_host::{
    isolation::add_joinable_namespace,
    network::{self, BRIDGE, INTERFACE},
    residents, within,
};
use netsplit_protocol::agent::{RefusalReason, Refused};
use netsplit_spec::{
    cluster::{Inventory, Node, Target, Timings},
    document::list_of,
    policy::Plan,
};

/// The address of the sandbox's command. The nodes have those that follow.
const OWN_ADDRESS: Ipv4Net = Ipv4Net::new_assert(Ipv4Addr::new(10, 77, 0, 1), 24);

/// The programs believe that they use `lo`, and send packets of its size.
const MTU: u32 = 65_535;

const MOST_NODES: usize = 250;

/// The ports of all nodes fit into one netlink message.
const MOST_PORTS: usize = 1024;

/// By default, all namespaces of a machine together can learn 1,024 neighbours by ARP. So further nodes get fixed entries.
const MOST_NODES_WITH_ARP: usize = 12;

/// The longest label of a host name (RFC 1035).
const LONGEST_NAME: usize = 63;

const HOSTS: &str = "/etc/hosts";

/// Returns the network namespace of a node.
pub fn node_target(name: &str) -> Target {
    Target::Netns(name.to_owned())
}

pub(super) struct SandboxNode {
    pub(super) name: String,
    pub(super) target: Target,
    pub(super) table: SandboxTable,
    pub(super) address: Ipv4Addr,
    ports: BTreeSet<u16>,
}

pub(super) struct Nodes {
    /// In the order of their names, because programs that start side by side come in any order.
    all: Vec<SandboxNode>,
    own_table: SandboxTable,
    inventory_file: PathBuf,
    /// `None` while there is no node.
    inventory: Option<Inventory>,
    /// The lines of the machine's `/etc/hosts` that stay.
    loopback_names: String,
}

impl Nodes {
    /// Sets up the calling thread's network namespace.
    pub(super) fn new(inventory_file: PathBuf) -> Result<Self, Refused> {
        configure().map_err(cannot("configure its network"))?;
        network::add_bridge(&Target::Local, Some(OWN_ADDRESS), MTU).map_err(cannot("create a bridge"))?;
        let own_table = SandboxTable::create(BRIDGE).map_err(cannot("create its rules"))?;
        // The kernel may have loaded connection tracking only now.
        configure().map_err(cannot("configure its network"))?;
        let of_machine = fs::read(HOSTS).map_err(cannot("read /etc/hosts"))?;
        let loopback_names =
            loopback_names(&String::from_utf8_lossy(&of_machine), &uname().nodename().to_string_lossy());
        let mut nodes = Self { all: Vec::new(), own_table, inventory_file, inventory: None, loopback_names };
        nodes.publish()?;
        fs::set_permissions(hosts_file(), PermissionsExt::from_mode(0o644))
            .map_err(cannot("write /etc/hosts"))?;
        mount_bind(hosts_file(), HOSTS).map_err(cannot("mount its own /etc/hosts"))?;
        Ok(nodes)
    }

    pub(super) fn inventory(&self) -> Option<&Inventory> {
        self.inventory.as_ref()
    }

    pub(super) fn iter(&self) -> slice::Iter<'_, SandboxNode> {
        self.all.iter()
    }

    pub(super) fn iter_mut(&mut self) -> slice::IterMut<'_, SandboxNode> {
        self.all.iter_mut()
    }

    pub(super) fn get(&self, name: &str) -> Result<&SandboxNode, Refused> {
        self.all.iter().find(|node| node.name == name).ok_or_else(|| {
            let known = match self.all.as_slice() {
                [] => "none".to_owned(),
                all => list_of(all.iter().map(|node| node.name.as_str()), "and"),
            };
            Refused::of(
                RefusalReason::NoSuchNode,
                format!("the sandbox has no node `{name}`; it has {known}"),
            )
        })
    }

    pub(super) fn describe(&self) -> Vec<DescribedNode> {
        let each: Vec<_> = self.all.iter().map(|node| (&node.target, &node.ports)).collect();
        let described = |(node, unreachable): (&SandboxNode, _)| DescribedNode {
            name: node.name.clone(),
            address: node.address,
            ports: node.ports.iter().copied().collect(),
            unreachable,
        };
        self.all.iter().zip(unreachable_servers(&each)).map(described).collect()
    }

    /// Creates a node unless it exists, and gives it the ports. After an error in the request, nothing has changed.
    pub(super) fn declare(&mut self, name: &str, ports: &[u16]) -> Result<(), Refused> {
        check_name(name)?;
        let mut new_ports = BTreeSet::new();
        for &port in ports {
            match self.all.iter().find(|node| node.ports.contains(&port)) {
                Some(owner) if owner.name == name => {}
                Some(SandboxNode { name: owner, .. }) => {
                    return Err(wrong(format!(
                        "the node {owner} has declared port {port} already, and 127.0.0.1:{port} can lead to only one node; give {name} \
                         another port, or declare it for neither, and connect to {owner}:{port} and {name}:{port}"
                    )));
                }
                None if port == 0 => {
                    return Err(wrong(
                        "a node cannot declare port 0; name the port on which it listens".to_owned(),
                    ));
                }
                None => new_ports.extend([port]),
            }
        }
        if self.all.iter().map(|node| node.ports.len()).sum::<usize>() + new_ports.len() > MOST_PORTS {
            return Err(wrong(format!(
                "a sandbox takes {MOST_PORTS} ports at most; declare only those to which other nodes connect"
            )));
        }
        let place = match self.all.iter().position(|node| node.name == name) {
            Some(place) => place,
            None => self.add(name)?,
        };
        let (address, new_ports) = (self.all[place].address, Vec::from_iter(new_ports));
        if !new_ports.is_empty() {
            let failed = cannot("lead a port to its node");
            self.all[place].table.serve(&new_ports).map_err(&failed)?;
            let leading: Vec<_> = new_ports.iter().map(|&port| (port, address)).collect();
            self.tables_beside(name).try_for_each(|table| table.lead_away(&leading)).map_err(&failed)?;
            self.all[place].ports.extend(new_ports);
        }
        Ok(())
    }

    /// Returns the tables of all networks but this node's.
    fn tables_beside(&self, name: &str) -> impl Iterator<Item = &SandboxTable> {
        let others = self.all.iter().filter(move |node| node.name != name);
        others.map(|node| &node.table).chain([&self.own_table])
    }

    /// Creates a node without ports, and returns its place.
    fn add(&mut self, name: &str) -> Result<usize, Refused> {
        if let Some(twin) = self.all.iter().find(|node| node.name.eq_ignore_ascii_case(name)) {
            return Err(wrong(format!(
                "`{name}` and the node `{}` are the same host name; choose another name",
                twin.name
            )));
        }
        let mut addresses = OWN_ADDRESS.hosts().skip(1).take(MOST_NODES);
        let free = addresses.find(|address| self.all.iter().all(|node| node.address != *address));
        let address = free.ok_or_else(|| wrong(format!("a sandbox takes {MOST_NODES} nodes at most")))?;
        let target = node_target(name);
        add_joinable_namespace(&target).map_err(cannot("create a network namespace"))?;
        let table = self.connect(&target, address).inspect_err(|_| {
            // The first error says more.
            let _ = network::disconnect(&target);
            let _ = network::remove_namespace(&target);
        })?;
        let place = self.all.partition_point(|node| order_of(&node.name) < order_of(name));
        self.all.insert(
            place,
            SandboxNode { name: name.to_owned(), target, table, address, ports: BTreeSet::new() },
        );
        self.publish()?;
        Ok(place)
    }

    /// Connects a new namespace to the others, and to their ports.
    fn connect(&self, target: &Target, address: Ipv4Addr) -> Result<SandboxTable, Refused> {
        let failed = cannot::<io::Error>("connect a node");
        within(target, configure).map_err(cannot("enter a node"))?.map_err(&failed)?;
        let (own, port) =
            (Ipv4Net::new_assert(address, OWN_ADDRESS.prefix_len()), format!("v{}", address.octets()[3]));
        network::connect(target, own, &Target::Local, &port, MTU).map_err(&failed)?;
        if self.all.len() >= MOST_NODES_WITH_ARP {
            let others: Vec<_> =
                self.all.iter().map(|node| node.address).chain([OWN_ADDRESS.addr()]).collect();
            network::fix_neighbours(target, &others).map_err(&failed)?;
            self.all
                .iter()
                .try_for_each(|node| network::fix_neighbours(&node.target, &[address]))
                .map_err(&failed)?;
        }
        let table = within(target, || SandboxTable::create(INTERFACE)).map_err(cannot("enter a node"))?;
        let table = table.map_err(cannot("create a node's rules"))?;
        let mut leading = Vec::new();
        for node in &self.all {
            leading.extend(node.ports.iter().map(|&port| (port, node.address)));
        }
        table.lead_away(&leading).map_err(cannot("lead a port to its node"))?;
        Ok(table)
    }

    pub(super) fn remove(&mut self, name: &str) -> Result<(), Refused> {
        let node = self.get(name)?;
        node.signal(None)?;
        revert_targets(slice::from_ref(&node.target))?;
        let ports = Vec::from_iter(node.ports.iter().copied());
        self.tables_beside(name)
            .try_for_each(|table| table.take_back(&ports))
            .map_err(cannot("free a port"))?;
        network::disconnect(&node.target).map_err(cannot("disconnect a node"))?;
        network::remove_namespace(&node.target).map_err(cannot("remove a network namespace"))?;
        self.all.retain(|node| node.name != name);
        if self.all.is_empty() {
            // A port may lead to another address in the next test.
            if let Err(error) = self.own_table.forget_flows() {
                tracing::debug!(%error, "old flows of UDP keep their addresses");
            }
        }
        self.publish()
    }

    /// Writes the nodes into `/etc/hosts` and into the inventory.
    fn publish(&mut self) -> Result<(), Refused> {
        let mut hosts = self.loopback_names.clone();
        for node in &self.all {
            // Writing to a string cannot fail.
            let _ = writeln!(hosts, "{} {}", node.address, node.name);
        }
        rewrite(&hosts_file(), &hosts).map_err(cannot("write /etc/hosts"))?;
        if self.all.is_empty() {
            self.inventory = None;
            let _ = fs::remove_file(&self.inventory_file);
            return Ok(());
        }
        let nodes =
            self.all.iter().map(|node| Node::new(&node.name, node.target.clone(), node.address.into()));
        let inventory = Inventory::new("", Timings::none(), nodes.collect());
        inventory.save(&self.inventory_file).map_err(cannot("write its inventory"))?;
        self.inventory = Some(inventory);
        Ok(())
    }

    /// Refuses rules for `local` that are meant for a node. `local` is the network of the sandbox's command.
    pub(super) fn check_rules_for_local(&self, plan: &Plan, caller: Option<u32>) -> Result<(), Refused> {
        let rules =
            plan.nodes.iter().filter(|node| node.target == Target::Local).flat_map(|node| &node.rules);
        for rule in rules {
            for SandboxNode { name, target, ports, .. } in &self.all {
                let names =
                    |port: &&u16| rule.ports.iter().any(|range| (range.first..=range.last).contains(*port));
                let why = match ports.iter().find(names) {
                    Some(port) => format!("port {port} belongs to the node {name}"),
                    None if caller.is_some_and(|pid| residents::is_in(pid, target)) => {
                        format!("this command runs in the node {name}")
                    }
                    None => continue,
                };
                return Err(wrong(format!(
                    "the rule is for the sandbox's command, but {why}; add `--on {target}`, or name the node in the policy"
                )));
            }
        }
        Ok(())
    }
}

impl SandboxNode {
    /// Sends a signal to all its processes. Without one, kills them, and waits for their end.
    pub(super) fn signal(&self, number: Option<i32>) -> Result<(), Refused> {
        let targets = slice::from_ref(&self.target);
        let signal = number.map_or(Some(Signal::KILL), Signal::from_named_raw);
        let signal = signal
            .ok_or_else(|| wrong(format!("{} is not the number of a signal", number.unwrap_or_default())))?;
        if signal == Signal::KILL {
            return residents::kill_all(targets).map_err(|left| {
                Refused::of(
                    RefusalReason::Host,
                    format!("the processes {left:?} of the node {} do not end", self.name),
                )
            });
        }
        for pid in residents::pids_in(targets) {
            residents::signal(pid, targets, signal).map_err(cannot("signal a process"))?;
        }
        Ok(())
    }
}

/// Sorts `n2` before `n10`.
fn order_of(name: &str) -> (&str, usize, &str) {
    (name.trim_end_matches(|letter: char| letter.is_ascii_digit()), name.len(), name)
}

fn check_name(name: &str) -> Result<(), Refused> {
    let has_plain_letters = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
    // A resolver takes a number for an address.
    if !has_plain_letters
        || !name.starts_with(|first: char| first.is_ascii_alphabetic())
        || name.len() > LONGEST_NAME
    {
        return Err(wrong(format!(
            "{name:?} cannot be a node's name: begin with a letter, and use at most {LONGEST_NAME} letters, digits, `-` and `_`, as in `n1`"
        )));
    }
    let host = uname().nodename().to_string_lossy().into_owned();
    if ["local", "localhost", &host].iter().any(|taken| taken.eq_ignore_ascii_case(name)) {
        return Err(wrong(format!(
            "`{name}` cannot be a node's name, because it means this machine; choose another"
        )));
    }
    Ok(())
}

/// Sets the sysctls of the calling thread's network namespace. Call it before that gets an interface.
fn configure() -> io::Result<()> {
    let set = |name: &str, value: &str| fs::write(Path::new("/proc/sys/net").join(name), value);
    // NAT sends packets of 127.0.0.1 to other nodes.
    set("ipv4/conf/all/route_localnet", "1")?;
    let group = getegid().as_raw();
    // A kernel lacks some of these until it has loaded their module.
    for (name, value) in [
        // Link-local addresses would be a way around a cut. `lo` keeps ::1.
        ("ipv6/conf/default/disable_ipv6", "1"),
        ("ipv6/conf/lo/disable_ipv6", "0"),
        ("ipv4/conf/all/rp_filter", "0"),
        ("ipv4/conf/default/rp_filter", "0"),
        ("ipv4/ping_group_range", &format!("{group} {group}")),
        // Each rejected packet gets its answer.
        ("ipv4/icmp_ratemask", "0"),
        // The bridge passes the packets between nodes unchanged.
        ("bridge/bridge-nf-call-iptables", "0"),
        // NAT must keep a connection through a long partition, whatever its ends send.
        ("netfilter/nf_conntrack_tcp_be_liberal", "1"),
        ("netfilter/nf_conntrack_tcp_timeout_max_retrans", "86400"),
        ("netfilter/nf_conntrack_tcp_timeout_unacknowledged", "86400"),
        ("netfilter/nf_conntrack_tcp_timeout_close_wait", "86400"),
    ] {
        if let Err(error) = set(name, value) {
            tracing::debug!(name, %error, "a sysctl keeps its default");
        }
    }
    Ok(())
}

fn hosts_file() -> PathBuf {
    Path::new(FOLDER).join("hosts")
}

/// Changes a file in place, because it is mounted. A reader never finds it empty.
fn rewrite(path: &Path, text: &str) -> io::Result<()> {
    let mut file = fs::File::options().write(true).create(true).truncate(false).open(path)?;
    io::Write::write_all(&mut file, text.as_bytes())?;
    file.set_len(text.len() as u64)
}

/// Returns the lines of `/etc/hosts` that make `localhost`, the machine's name, and its other names for 127.0.0.1 mean only that address.
///
/// Each name stands once, because a client tries each line.
fn loopback_names(of_machine: &str, host_name: &str) -> String {
    let mut names = vec![host_name];
    for line in of_machine.lines() {
        let mut words = line.split_whitespace().take_while(|word| !word.starts_with('#'));
        if words.next() == Some("127.0.0.1") {
            names.extend(words);
        }
    }
    let mut text = "127.0.0.1 localhost\n".to_owned();
    for name in BTreeSet::from_iter(names).into_iter().filter(|name| *name != "localhost") {
        // Writing to a string cannot fail.
        let _ = writeln!(text, "127.0.0.1 {name}");
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_names_of_127_0_0_1_stay() {
        let of_machine =
            "127.0.0.1\tlocalhost app.test # mine\n::1 localhost\n127.0.1.1 box\n10.0.0.5 a\n# 127.0.0.1 old";
        assert_eq!(
            loopback_names(of_machine, "box"),
            "127.0.0.1 localhost\n127.0.0.1 app.test\n127.0.0.1 box\n"
        );
    }

    #[test]
    fn a_name_is_a_host_name_and_a_file_name() {
        for good in ["a", "redis-1", "Node_2"] {
            assert_eq!(check_name(good), Ok(()));
        }
        for bad in [
            "",
            "1",
            "../a",
            "a.b",
            "a,b",
            "a b",
            "-a",
            "@leader",
            "LocalHost",
            "local",
            "ä",
            &"a".repeat(64),
        ] {
            assert!(check_name(bad).is_err(), "{bad}");
        }
    }
}
