//! From a recipe to an ordinary scenario file.

use std::{fmt::Write, path::Path};

use super::{
    harm::{Harm, HarmKind},
    recipe::{
        ActionKind, CutAction, Disruption, NodeRole, PeerGroup, Ports, Recipe, RecipeAction, RecipeCut,
        RecipeStep, Space, Wait,
    },
};
use crate::scenario::{PreparedScenario, Scenario};
use netsplit_model::{
    accept::TimeLimit,
    causes::in_a_line,
    cluster::{Inventory, LabFacts},
    policy::{Direction, Role},
};

/// How long a cluster may take to be healthy again once everything is undone. An old leader needs `pg_rewind`, and several attempts.
pub(super) const HEALTHY: &str = "2 * ttl + 120s";

/// What the file of a find says besides the recipe.
pub(super) struct FindFacts<'s> {
    pub(super) harm: &'s Harm,
    /// How often it was seen, in words.
    pub(super) times: String,
    pub(super) lab: Option<&'s LabFacts>,
    /// Whether a watchdog resets the host of a leader that hangs.
    pub(super) watchdog: bool,
    /// The longest outage that the hunt did not count as harm.
    pub(super) outage: Option<TimeLimit>,
}

impl Recipe {
    /// Describes the recipe in one line.
    pub fn in_words(&self) -> String {
        let mut words = String::new();
        for (index, step) in self.0.iter().enumerate() {
            let then = match index.checked_sub(1).map(|before| self.0[before]) {
                None => "",
                Some(RecipeStep { wait: Wait::Brief, .. }) => ", and soon after ",
                Some(before) if before.disruption.lets_the_key_expire() => ", and a failover later ",
                Some(_) => ", and later ",
            };
            words.push_str(then);
            words.push_str(&step.disruption.in_words());
        }
        let lasts = |disruption| match disruption {
            Disruption::Cut(_) => true,
            Disruption::Act(act) => act.what.lasts(),
            Disruption::Revert => false,
        };
        if self.0.last().is_some_and(|last| last.wait == Wait::Brief && lasts(last.disruption)) {
            words.push_str(" for a moment");
        }
        words
    }

    /// Returns the text of a scenario that does this. With `facts`, it also expects what a hunt saw.
    pub(super) fn scenario(&self, facts: Option<&FindFacts<'_>>) -> String {
        let mut text = String::new();
        let mut say = |line: &str| {
            // Writing to a string cannot fail.
            let _ = writeln!(text, "{line}");
        };
        let title = sentence(self.in_words());
        match facts {
            None => say(&format!("title = \"{title}\"\nexpect = []")),
            Some(FindFacts { harm, times, lab, watchdog, outage }) => {
                say(&format!("title = \"{title}\"\ndescription = \"\"\"\n{harm}.\n{times}.\n\"\"\""));
                if harm.expectation().is_none() {
                    say("expect = []");
                }
                if let Some(lab) = lab {
                    say(&format!("\n[lab]\nlocal = \"{}\"\npatroni = \"{}\"", lab.local, lab.patroni));
                    if *watchdog {
                        say("watchdog = true");
                    }
                }
                if let Some(longest) = outage.filter(|_| harm.kind == HarmKind::Outage) {
                    say(&format!("\n[accept]\noutage = \"{longest}\""));
                }
            }
        }
        say("\n# Normal operation first, for comparison.\n[[step]]\nwait = \"2s\"");
        let mut expires = false;
        for (index, RecipeStep { disruption, wait }) in self.0.iter().enumerate() {
            expires |= disruption.lets_the_key_expire();
            say(&format!(
                "\n# {}.\n[[step]]\n{}",
                sentence(disruption.in_words()),
                disruption.step(index + 1)
            ));
            match wait {
                Wait::Brief => say("\n[[step]]\nwait = \"3s\""),
                Wait::Long => {
                    let (why, wait, within) = if std::mem::take(&mut expires) {
                        (
                            "Time for the leader key to expire, and for a failover",
                            "ttl + loop_wait + 2s",
                            "12s",
                        )
                    } else {
                        ("The leader key does not expire", "2 * loop_wait + 5s", "ttl + 8s")
                    };
                    say(&format!("\n# {why}.\n[[step]]\nwait = \"{wait}\""));
                    say(&format!("\n[[step]]\nuntil = \"writing\"\nwithin = \"{within}\""));
                }
            }
        }
        say("\n# Everything is undone. A healthy cluster comes back by itself.");
        let last = self.0.iter().rfind(|step| !matches!(step.disruption, Disruption::Act(_)));
        if last.is_some_and(|step| step.disruption != Disruption::Revert) {
            say("[[step]]\nrevert = true");
        }
        for RecipeStep { disruption, .. } in self.0.iter().rev() {
            if let Disruption::Act(act) = disruption
                && let Some(undo) = act.undo()
            {
                say(&format!("\n[[step]]\n{undo}"));
            }
        }
        say(&format!("\n[[step]]\nuntil = \"healthy\"\nwithin = \"{HEALTHY}\""));
        if let Some(expected) = facts.and_then(|facts| facts.harm.expectation()) {
            if facts.is_some_and(|facts| facts.harm.kind == HarmKind::Outage) {
                say(
                    "\n# Clients come back after the cluster.\n[[step]]\nuntil = \"writes-back\"\nwithin = \"60s\"",
                );
            }
            say(&format!("\n[[expect]]\n{expected}"));
        }
        text
    }
}

/// Begins with a capital letter.
fn sentence(mut words: String) -> String {
    words.get_mut(..1).map(str::make_ascii_uppercase);
    words
}

impl Harm {
    /// Returns the expectation that proves this harm. A cluster that does not recover needs none: the scenario's last step fails.
    fn expectation(&self) -> Option<&'static str> {
        match self.kind {
            HarmKind::LostWrites => Some("that = \"acknowledged-writes-lost\"\nclient = \"*\"\nat_least = 1"),
            HarmKind::NotHealthy => None,
            HarmKind::SplitBrain => Some("that = \"two-writable-primaries\"\nat_least = \"100ms\""),
            HarmKind::Outage => Some(
                "that = \"writes-back\"\nclient = \"*\"\nnot_before = \"ttl + loop_wait\"\nwithin = \"4 * ttl + 60s\"",
            ),
        }
    }
}

impl Disruption {
    fn in_words(self) -> String {
        match self {
            Self::Cut(cut) => cut.in_words(),
            Self::Act(act) => act.in_words(),
            Self::Revert => "all cuts end".to_owned(),
        }
    }

    /// Returns the keys of its step. `number` makes a cut's name unique.
    fn step(self, number: usize) -> String {
        match self {
            Self::Cut(cut) => cut.step(number),
            Self::Act(act) => act.step(),
            Self::Revert => "revert = true".to_owned(),
        }
    }
}

impl NodeRole {
    /// Returns its words in a title, and its role in a scenario.
    fn words(self) -> (&'static str, Role) {
        match self {
            Self::Leader => ("the leader", Role::Leader),
            Self::FirstLeader => ("the first leader", Role::OldLeader),
            Self::Standby => ("a standby", Role::AnyReplica),
        }
    }
}

impl RecipeCut {
    fn in_words(self) -> String {
        let (node, _) = self.node.words();
        let peers = match self.peers {
            PeerGroup::All => None,
            PeerGroup::Members => Some("the other members"),
            PeerGroup::Store => Some("the store"),
            PeerGroup::Proxy => Some("the load balancer"),
            PeerGroup::OneStandby => Some("one standby"),
        };
        let packets = match self.ports {
            Ports::All => "packets",
            Ports::Postgres => "packets to PostgreSQL",
            Ports::Patroni => "packets to the REST API",
        };
        let between = match (self.way, peers) {
            (Direction::Both, None) => format!("to and from {node}"),
            (Direction::In, None) if self.ports == Ports::All => format!("to {node}"),
            (Direction::In, None) => format!("on {node}"),
            (Direction::Out, None) => format!("from {node}"),
            (Direction::Both, Some(peers)) => format!("between {node} and {peers}"),
            (Direction::In, Some(peers)) => format!("from {peers} to {node}"),
            (Direction::Out, Some(peers)) => format!("from {node} to {peers}"),
        };
        format!("{packets} {between} {}", self.action.in_words())
    }

    fn step(self, number: usize) -> String {
        let (_, node) = self.node.words();
        let place = match (self.peers, self.way) {
            // The store may run on the node itself.
            (PeerGroup::All | PeerGroup::Store, way) => {
                // No packet can be delayed on `lo`.
                let loopback = if self.action == CutAction::Delay { "" } else { "\nloopback = true" };
                format!("[[step.rule]]\nnode = \"{node}\"\ndirection = \"{way}\"\npeers = [\"*\"]{loopback}")
            }
            (peers, way) => {
                let peers = match peers {
                    PeerGroup::Proxy => "@haproxy",
                    PeerGroup::OneStandby => "@any-replica",
                    PeerGroup::Members if way != Direction::Both => "@replica",
                    PeerGroup::All | PeerGroup::Store | PeerGroup::Members => "*",
                };
                let (kind, one, other) = match way {
                    Direction::Both => {
                        ("isolate", format!("node = \"{node}\""), format!("from = [\"{peers}\"]"))
                    }
                    Direction::In => {
                        ("one-way", format!("from = [\"{peers}\"]"), format!("to = [\"{node}\"]"))
                    }
                    Direction::Out => {
                        ("one-way", format!("from = [\"{node}\"]"), format!("to = [\"{peers}\"]"))
                    }
                };
                format!("[[step.topology]]\nkind = \"{kind}\"\n{one}\n{other}")
            }
        };
        let ports = match self.ports {
            _ if self.peers == PeerGroup::Store => "\npeer_ports = [\"store\"]",
            // The operator and netsplit itself come by SSH.
            Ports::All => {
                "\n# All but SSH.\nports = [\"1-21\", \"23-65535\"]\npeer_ports = [\"1-21\", \"23-65535\"]"
            }
            Ports::Postgres => "\nports = [\"postgres\"]",
            Ports::Patroni => "\nports = [\"patroni\"]",
        };
        // Some packets flow only after a failover, so a cut that hits none is no mistake.
        let head = format!("as = \"cut-{number}\"\nmust_hit = false");
        format!("{head}\n\n{place}\nprotocol = \"tcp\"{ports}\n{}", self.action.keys())
    }
}

impl CutAction {
    fn in_words(self) -> &'static str {
        match self {
            Self::Drop => "vanish",
            Self::Reject => "are refused",
            Self::Reset => "are reset",
            Self::Lose => "are lost half of the time",
            Self::Delay => "arrive half a second late",
        }
    }

    fn keys(self) -> &'static str {
        match self {
            Self::Drop => "action = \"drop\"",
            Self::Reject => "action = \"reject\"",
            Self::Reset => "action = \"reset\"",
            Self::Lose => "action = \"drop\"\nprobability = 0.5\nseed = 1",
            Self::Delay => "action = \"delay\"\ndelay = \"500ms\"",
        }
    }
}

impl RecipeAction {
    fn in_words(self) -> String {
        let (node, _) = self.node.words();
        match self.what {
            ActionKind::PausePatroni => format!("Patroni on {node} hangs"),
            ActionKind::KillPatroni => format!("Patroni on {node} is killed"),
            ActionKind::PausePostgres => format!("PostgreSQL on {node} hangs"),
            ActionKind::KillPostgres => format!("PostgreSQL on {node} is killed"),
            ActionKind::PowerFailure => format!("{node} loses its power"),
            ActionKind::Restart => format!("PostgreSQL on {node} restarts"),
            ActionKind::Switchover => "an operator asks for a switchover".to_owned(),
            ActionKind::PauseStore => "the store hangs".to_owned(),
        }
    }

    fn step(self) -> String {
        let action = match self.what {
            ActionKind::PausePatroni => "pause = \"patroni\"",
            ActionKind::KillPatroni => "kill = \"patroni\"\nsignal = \"KILL\"",
            ActionKind::PausePostgres => "pause = \"postgres\"",
            ActionKind::KillPostgres => "kill = \"postgres\"\nsignal = \"KILL\"",
            ActionKind::PowerFailure => "power_failure = true",
            ActionKind::Restart => "restart = true\nstatus = \"any\"\ntimeout = \"15s\"",
            ActionKind::Switchover => {
                return "switchover = true\nstatus = \"any\"\ntimeout = \"15s\"".to_owned();
            }
            ActionKind::PauseStore => return "pause = \"etcd\"".to_owned(),
        };
        let (_, node) = self.node.words();
        format!("{action}\nnode = \"{node}\"")
    }

    fn undo(self) -> Option<String> {
        let node = if self.node == NodeRole::Standby { Role::AnyReplica } else { Role::OldLeader };
        match self.what {
            ActionKind::PausePatroni => Some(format!("resume = \"patroni\"\nnode = \"{node}\"")),
            ActionKind::KillPatroni => Some(format!("start = \"patroni\"\nnode = \"{node}\"")),
            ActionKind::PausePostgres => Some(format!("resume = \"postgres\"\nnode = \"{node}\"")),
            ActionKind::PauseStore => Some("resume = \"etcd\"".to_owned()),
            _ => None,
        }
    }
}

/// Makes a run's scenario from its recipe.
pub(super) fn prepare(recipe: &Recipe, id: &str) -> Result<PreparedScenario, String> {
    let scenario = Scenario::parse(id, id, &recipe.scenario(None)).map_err(|error| format!("{error:?}"))?;
    PreparedScenario::new(scenario, Path::new("")).map_err(|error| in_a_line(&error))
}

impl Space {
    pub(super) fn of(cluster: &Inventory) -> Self {
        let from_proxy = Disruption::Cut(RecipeCut::isolation(PeerGroup::Proxy));
        let proxy = prepare(&Recipe::of(&[(from_proxy, Wait::Long)]), "proxy");
        Self {
            store: cluster.lab.as_ref().is_some_and(|lab| lab.etcd_members == 1)
                || cluster.machine("dcs").is_some(),
            proxy: proxy.is_ok_and(|proxy| proxy.unmet(cluster).is_empty()),
            power: cluster.lab.is_some(),
        }
    }
}
