//! Roles of nodes, and which node has which role at one moment.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    num::NonZero,
};

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use super::resolve::Answers;
use crate::{
    cluster::Pod,
    document::{Reported, Value, did_you_mean},
    schema::{named, one_or_more},
    system::Word,
};

/// Nodes by their role, or one node by its name.
///
/// Which nodes it means depends on the [`Roles`] at one moment: for a policy and for an action, when the step begins; for an
/// expectation, when the run's first cut or action began.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Role {
    /// `local`: the target that the command names, or this machine if the command names none.
    Local,
    /// `@leader`: the node that holds the leader key.
    Leader,
    /// `@leader:NAME`: the leader of this group. All other roles are those of the first group.
    LeaderOf(Word),
    /// `@old-leader`: the node that held it when the run's first cut or action began.
    OldLeader,
    /// `@new-leader`: the first other node that held it after that.
    NewLeader,
    /// `@replica`: every node with data that is not the leader.
    Replica,
    /// `@any-replica`: one node that is not the leader, the first by name. In a run, one that is not the old leader. Those that can
    /// take over come last.
    AnyReplica,
    /// `@other-replica`: the second of them.
    OtherReplica,
    /// `@sync`: every synchronous standby.
    Sync,
    /// `@any`: one node, the first by name.
    Any,
    /// `*`: every node of the inventory.
    All,
    /// A node by its name in the inventory.
    Name(String),
    /// `@dcs`: the hosts of etcd that the inventory names, except those that are nodes; or the API server of Kubernetes.
    Dcs,
    /// `@haproxy`: the hosts of `HAProxy` that the inventory names, except those that are nodes.
    Haproxy,
    /// `@source`: the servers that a standby cluster replays.
    Source,
    /// `@etcd-leader`: the machine whose member leads etcd when a step begins.
    StoreLeader,
    /// `@kubelet`, only as a peer: the addresses from which the kubelet probes a pod. It means nothing on other targets.
    Kubelet,
    /// `service:[NAMESPACE/]NAME`, only as a peer: the addresses of a Service.
    Service(Pod),
    /// `container:NAME`, only as a peer: the addresses of a container on the node's host.
    Container(String),
    /// A list in `node`: all that its entries mean. It has two or more, and none of them is a list or `local`.
    Several(Vec<Self>),
    /// `@dns`: as a peer, the DNS servers that the node asks. As a rule's node, the DNS server of a lab.
    Dns,
    /// `@site:NAME`: all machines of a site, and the host of its client.
    Site(Word),
    /// `@leader-site`: the site of the leader. While no node leads, that of the last one.
    LeaderSite,
    /// `@other-site`: one site that did not have the leader when the run's first cut or action began.
    OtherSite,
    /// `@first-site`: the site that had the leader when the run's first cut or action began.
    FirstSite,
    /// `@replica:N`: the standby in this place, from 1, in the order of `@any-replica` and `@other-replica`.
    NthReplica(NonZero<u8>),
    /// Only as a peer: the host of a site's client.
    ClientOf(Word),
    /// Only as a peer: all further addresses of the machines among the other peers. A topology has them, and so does a rule
    /// with `all_addresses = true`.
    FurtherAddresses,
}

/// The place that names a role. It decides which roles are allowed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Namer {
    /// A rule or a topology.
    Policy,
    /// A key of an action that takes one node, such as the candidate of a switchover.
    Action,
    /// The `node` of an action, which can be several.
    Step,
    /// An expectation, or a condition to wait for.
    Expectation,
}

use Namer::{Action, Expectation, Policy, Step};

/// The roles with their words, and the places that can name them.
const WORDS: [(&str, Role, &[Namer]); 19] = [
    ("@leader", Role::Leader, &[Policy, Action, Step, Expectation]),
    ("@old-leader", Role::OldLeader, &[Action, Step, Expectation]),
    ("@new-leader", Role::NewLeader, &[Action, Step, Expectation]),
    ("@replica", Role::Replica, &[Policy, Step, Expectation]),
    ("@any-replica", Role::AnyReplica, &[Policy, Action, Step, Expectation]),
    ("@other-replica", Role::OtherReplica, &[Policy, Action, Step, Expectation]),
    ("@sync", Role::Sync, &[Policy, Action, Step, Expectation]),
    ("@any", Role::Any, &[Policy]),
    ("@dcs", Role::Dcs, &[Policy, Step]),
    ("@etcd-leader", Role::StoreLeader, &[Policy, Step]),
    ("@haproxy", Role::Haproxy, &[Policy, Step]),
    ("@source", Role::Source, &[Policy]),
    ("@dns", Role::Dns, &[Policy]),
    ("@leader-site", Role::LeaderSite, &[Policy, Step]),
    ("@first-site", Role::FirstSite, &[Policy, Step]),
    ("@other-site", Role::OtherSite, &[Policy, Step]),
    // Where a policy can name these two depends on the key.
    ("*", Role::All, &[Step, Expectation]),
    ("local", Role::Local, &[]),
    ("@kubelet", Role::Kubelet, &[]),
];

/// Other words for the same roles.
const SYNONYMS: [(&str, &str); 5] = [
    ("@primary", "@leader"),
    ("@master", "@leader"),
    ("@standby", "@replica"),
    ("@secondary", "@replica"),
    ("@slave", "@replica"),
];

impl Role {
    /// What to write for the node of an expectation.
    pub const HELP: &'static str = "write @leader (the leader when the cut was applied, like @old-leader), \
        @new-leader, @replica, @any-replica, @other-replica, @sync, \"*\" or a node's name";

    /// Returns the words of the roles that can be named there.
    pub fn words(namer: Namer) -> impl Iterator<Item = &'static str> {
        WORDS.iter().filter(move |(.., namers)| namers.contains(&namer)).map(|(word, ..)| *word)
    }

    /// Returns these words, and their synonyms.
    pub(crate) fn spellings(namer: Namer) -> impl Iterator<Item = &'static str> {
        let synonyms = SYNONYMS.iter().map(|(synonym, _)| *synonym);
        Self::words(namer).chain(synonyms.filter(move |synonym| Self::known(synonym, namer).is_some()))
    }

    /// Returns the role that a word or its synonym means there, in upper or lower case.
    pub fn known(text: &str, namer: Namer) -> Option<Self> {
        let text = text.to_ascii_lowercase();
        if let Some(site) = text.strip_prefix("@site:") {
            return site.parse().ok().map(Self::Site).filter(|_| matches!(namer, Policy | Step));
        }
        if let Some((replica, place)) = text.split_once(':')
            && Self::known(replica, Policy) == Some(Self::Replica)
        {
            return if namer == Policy { place.parse().ok().map(Self::NthReplica) } else { None };
        }
        if let Some((leader, group)) = text.split_once(':') {
            Self::known(leader, namer).filter(|role| *role == Self::Leader)?;
            return group.parse().ok().map(Self::LeaderOf);
        }
        let text = SYNONYMS.iter().find(|(synonym, _)| *synonym == text).map_or(&*text, |(_, word)| word);
        let known = WORDS.iter().find(|(word, _, namers)| *word == text && namers.contains(&namer));
        known.map(|(_, role, _)| role.clone())
    }

    /// Reads the node of an action or of an expectation.
    pub fn read(value: &Value<'_>, namer: Namer) -> Result<Self, Reported> {
        if namer == Step {
            return Self::read_several(value, |entry| Self::read_one(entry, namer));
        }
        Self::read_one(value, namer)
    }

    /// Reads one role with `one`, or a list of them.
    pub(super) fn read_several(
        value: &Value<'_>,
        one: impl Fn(&Value<'_>) -> Result<Self, Reported>,
    ) -> Result<Self, Reported> {
        if value.as_text().is_some() {
            return one(value);
        }
        let entries = value.list()?;
        let read = |entry: &Value<'_>| match one(entry)? {
            Self::Local if entries.len() > 1 => Err(entry.refuse(
                "`local` cannot be in a list of nodes",
                "names no node",
                "write the node's name, or a separate rule with node = \"local\"",
            )),
            role => Ok(role),
        };
        let mut roles = Vec::new();
        // Every entry is read before the first error is returned, so that every problem is reported.
        for role in entries.iter().map(read).collect::<Vec<_>>() {
            let role = role?;
            if !roles.contains(&role) {
                roles.push(role);
            }
        }
        match roles.as_slice() {
            [] => Err(value.refuse(
                format!("no node is in `{}`", value.key()),
                "empty",
                "name nodes, or write \"*\" for all of them",
            )),
            [only] => Ok(only.clone()),
            _ => Ok(Self::Several(roles)),
        }
    }

    /// Returns the entries of a list, or else the role itself.
    pub fn entries(&self) -> &[Self] {
        match self {
            Self::Several(roles) => roles,
            one => std::slice::from_ref(one),
        }
    }

    /// Returns whether the role means hosts that are not nodes.
    pub fn is_outside(&self) -> bool {
        matches!(self, Self::Dcs | Self::Haproxy | Self::Source)
    }

    /// Returns whether the role means a whole site.
    pub fn is_site(&self) -> bool {
        matches!(self, Self::Site(_) | Self::LeaderSite | Self::FirstSite | Self::OtherSite)
    }

    /// Returns whether it can only be a rule's peer, and needs no inventory.
    pub(super) fn is_only_a_peer(&self) -> bool {
        matches!(self, Self::Kubelet | Self::Service(_) | Self::Container(_))
    }

    fn read_one(value: &Value<'_>, namer: Namer) -> Result<Self, Reported> {
        let text = value.text()?;
        if let Some(role) = Self::known(text, namer) {
            return Ok(role);
        }
        if !text.is_empty() && !text.starts_with('@') && !never(namer).contains(&text) {
            return Ok(Self::Name(text.to_owned()));
        }
        let roles = Self::words(namer).collect::<Vec<_>>().join(", ");
        let similar = did_you_mean(text, Self::spellings(namer));
        let (label, help) = match namer {
            Action => {
                ("not one node", format!("this key needs exactly one node: write {roles} or a node's name"))
            }
            Step => (
                "unknown role",
                similar.unwrap_or_else(|| format!("write {roles}, a node's name, or a list of them")),
            ),
            Policy | Expectation => ("unknown role", similar.unwrap_or_else(|| Self::HELP.to_owned())),
        };
        Err(value.refuse(format!("`{}` cannot be `{text}`", value.key()), label, help))
    }

    /// Returns the JSON schema of what [`Self::read`] reads.
    pub fn schema(description: &str, namer: Namer) -> Json {
        let one = named(description, &Self::spellings(namer).collect::<Vec<_>>(), never(namer));
        if namer == Step { one_or_more(description, &one) } else { one }
    }

    /// Returns whether the role means any one node of a group.
    pub(super) fn is_any(&self) -> bool {
        matches!(self, Self::Any | Self::AnyReplica)
    }
}

/// Returns the words that cannot be a node's name there.
fn never(namer: Namer) -> &'static [&'static str] {
    match namer {
        Action => &["*", "local"],
        Step => &["local"],
        Policy | Expectation => &[],
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Name(name) => f.pad(name),
            Self::Service(service) => f.pad(&format!("service:{service}")),
            Self::Container(name) => f.pad(&format!("container:{name}")),
            Self::Site(site) => f.pad(&format!("@site:{site}")),
            Self::NthReplica(place) => f.pad(&format!("@replica:{place}")),
            Self::ClientOf(site) => f.pad(&format!("the client of @site:{site}")),
            Self::FurtherAddresses => f.pad("all their addresses"),
            Self::LeaderOf(group) => f.pad(&format!("@leader:{group}")),
            Self::Several(roles) => f.pad(&roles.iter().map(Self::to_string).collect::<Vec<_>>().join(", ")),
            role => f.pad(WORDS.iter().find(|(_, known, _)| known == role).map_or("", |(word, ..)| word)),
        }
    }
}

/// Which node has which role at one moment, by name. By default, nothing is known.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Roles {
    /// The holder of the leader key, if there is one.
    pub leader: Option<String>,
    /// In a run, the node that held it when the first cut or action began. It keeps `@any-replica` the same node for the whole
    /// run.
    pub old_leader: Option<String>,
    /// The first other node that held it after that.
    pub new_leader: Option<String>,
    /// The synchronous standbys.
    pub sync: BTreeSet<String>,
    /// In a run, those when the first cut or action began.
    pub old_sync: BTreeSet<String>,
    /// The members that never take over, by Patroni's tags.
    pub nofailover: BTreeSet<String>,

    /// The nodes whose role is `none`.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub without_data: BTreeSet<String>,
    /// The leader of each group that has one.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub of_groups: BTreeMap<Word, String>,
    /// The groups whose data each node has, by the node's name. Only an agent's answer has them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub groups_on: BTreeMap<String, BTreeSet<Word>>,
    /// In a run on two clusters, the member that holds the leader key of each site.
    #[serde(skip)]
    pub of_sites: BTreeMap<Word, String>,
    /// The machine that leads etcd. It is missing if etcd was not asked, or gave no clear answer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub store_leader: Option<String>,
    /// What [`resolve_asking`](super::resolve_asking) has found out at that moment.
    #[serde(skip)]
    pub(crate) answers: Option<Answers>,
}

impl Roles {
    /// Returns roles of which only the leader is known.
    pub fn led_by(leader: Option<impl Into<String>>) -> Self {
        Self { leader: leader.map(Into::into), ..Self::default() }
    }

    /// Names the synchronous standbys.
    #[must_use]
    pub fn with_sync(self, sync: BTreeSet<String>) -> Self {
        Self { sync, ..self }
    }

    /// Returns the roles of a run whose first cut or action begins now.
    #[must_use]
    pub fn at_the_start(self) -> Self {
        Self { old_leader: self.leader.clone(), old_sync: self.sync.clone(), ..self }
    }

    /// Returns those of the nodes that a role means; none if no node has the role.
    pub fn nodes<'n>(&'n self, role: &'n Role, nodes: &[&'n str]) -> Vec<&'n str> {
        self.chosen(role, self.group(role, nodes), |node| node)
    }

    /// Returns the whole group, or only the first if the role means any one of it.
    pub(super) fn chosen<'n, T: Copy>(
        &self,
        role: &Role,
        group: Vec<T>,
        name: impl Fn(T) -> &'n str,
    ) -> Vec<T> {
        if !role.is_any() {
            return group;
        }
        group.into_iter().min_by_key(|&one| self.rank(role, name(one))).into_iter().collect()
    }

    /// Returns a node's place among those that a role chooses from.
    fn rank<'n>(&self, role: &Role, node: &'n str) -> (bool, &'n str) {
        let sync = if self.old_leader.is_some() { &self.old_sync } else { &self.sync };
        // With synchronous standbys, only they can take over.
        let can_take_over = (sync.is_empty() || sync.contains(node)) && !self.nofailover.contains(node);
        (*role == Role::AnyReplica && can_take_over, node)
    }

    /// Returns the standby that comes after this many others, if there is one.
    fn replica_after<'n>(&'n self, others: usize, nodes: &[&'n str]) -> Vec<&'n str> {
        let mut replicas = self.group(&Role::AnyReplica, nodes);
        replicas.sort_unstable_by_key(|&node| self.rank(&Role::AnyReplica, node));
        replicas.into_iter().skip(others).take(1).collect()
    }

    /// Does the same as [`Self::nodes`], but returns the whole group for a role that means any one of it.
    pub(super) fn group<'n>(&'n self, role: &'n Role, nodes: &[&'n str]) -> Vec<&'n str> {
        let holder = |name: &'n Option<String>| name.as_deref().into_iter().collect();
        let among = |plays: &dyn Fn(&str) -> bool| nodes.iter().copied().filter(|node| plays(node)).collect();
        let follows = |node: &str, leader: Option<&String>| {
            leader.is_none_or(|leader| leader != node) && !self.without_data.contains(node)
        };
        let first_leader = self.old_leader.as_ref().or(self.leader.as_ref());
        match role {
            Role::Leader => holder(&self.leader),
            Role::LeaderOf(group) => self.of_groups.get(group).map(String::as_str).into_iter().collect(),
            Role::StoreLeader => holder(&self.store_leader),
            Role::OldLeader => holder(&self.old_leader),
            Role::NewLeader => holder(&self.new_leader),
            Role::Replica => among(&|node| follows(node, self.leader.as_ref())),
            Role::AnyReplica => among(&|node| follows(node, first_leader)),
            Role::OtherReplica => self.replica_after(1, nodes),
            Role::NthReplica(place) => self.replica_after(usize::from(place.get() - 1), nodes),
            Role::Sync => among(&|node| self.sync.contains(node)),
            Role::Any | Role::All => nodes.to_vec(),
            Role::Name(name) => vec![name],
            Role::Several(roles) => {
                among(&|node| roles.iter().any(|role| self.nodes(role, nodes).contains(&node)))
            }
            Role::Site(_)
            | Role::LeaderSite
            | Role::FirstSite
            | Role::OtherSite
            | Role::ClientOf(_)
            | Role::FurtherAddresses
            | Role::Local
            | Role::Dcs
            | Role::Haproxy
            | Role::Source
            | Role::Dns
            | Role::Kubelet
            | Role::Service(_)
            | Role::Container(_) => Vec::new(),
        }
    }
}
