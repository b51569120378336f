//! From a recipe to a scenario file for Patroni.

use std::fmt::Write;

use crate::hunt::{
    Disruption, HarmKind, PeerGroup, Recipe, RecipeCut, RecipeStep, Wait,
    scenario::{FindFacts, UNTIL_A_LEADER, cut_head, sentence, until_decided},
};
use netsplit_spec::policy::Direction;

/// How long a cluster may take to be healthy again once everything is undone. An old leader needs `pg_rewind`, and several attempts.
const HEALTHY: &str = "2 * ttl + 120s";

impl Recipe {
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
            Some(facts @ FindFacts { harm, times, lab, watchdog, outage, limit }) => {
                say(&format!("title = \"{title}\"\ndescription = \"\"\"\n{harm}.\n{times}.\n\"\"\""));
                if facts.expectation().is_none() {
                    say("expect = []");
                }
                if let Some(lab) = lab {
                    say(&format!("\n[lab]\nlocal = \"{}\"\npatroni = \"{}\"", lab.local, lab.patroni));
                    if *watchdog {
                        say("watchdog = true");
                    }
                }
                if let Some(limit) = limit {
                    say(&format!("\n{limit}"));
                } else if let (HarmKind::Outage, Some(longest)) = (harm.kind, outage) {
                    say(&format!("\n[accept]\noutage = \"{longest}\""));
                }
            }
        }
        say("\n# Normal operation first, for comparison.\n[[step]]\nwait = \"2s\"");
        let mut expires = false;
        for (index, RecipeStep { disruption, wait }) in self.0.iter().enumerate() {
            if index > 0 && disruption.names_the_leader() {
                say(&format!("\n{UNTIL_A_LEADER}"));
            }
            expires |= disruption.ousts_the_leader();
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
        if let Some(step) = until_decided(self, facts) {
            say(&format!("\n{step}"));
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
        if let Some(expected) = facts.and_then(FindFacts::expectation) {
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

impl FindFacts<'_> {
    /// Returns the expectation that proves this harm. A cluster that does not recover needs none: the scenario's last step fails.
    fn expectation(&self) -> Option<&'static str> {
        match self.harm.kind {
            _ if self.limit.is_some() => None,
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
    /// Returns the keys of its step. `number` makes a cut's name unique.
    fn step(self, number: usize) -> String {
        match self {
            Self::Cut(cut) => cut.step(number),
            Self::Act(act) => act.step(),
            Self::Server(act) => act.step(),
            Self::Revert => "revert = true".to_owned(),
        }
    }
}

impl RecipeCut {
    fn step(self, number: usize) -> String {
        let (_, node) = self.node.words();
        let place = match (self.peers, self.way) {
            // The store may run on the node itself.
            (PeerGroup::All | PeerGroup::Store, way) => {
                format!(
                    "[[step.rule]]\nnode = \"{node}\"\ndirection = \"{way}\"\npeers = [\"*\"]\nloopback = true"
                )
            }
            (PeerGroup::Proxy, _) => self.topology("@haproxy"),
            (PeerGroup::OneStandby, _) => self.topology("@any-replica"),
            (_, Direction::Both) => self.topology("*"),
            _ => self.topology("@replica"),
        };
        let ports = if self.peers == PeerGroup::Store {
            "\npeer_ports = [\"store\"]".to_owned()
        } else {
            self.ports.keys()
        };
        let head = cut_head(number);
        format!("{head}\n\n{place}\nprotocol = \"tcp\"{ports}\n{}", self.action.keys())
    }
}
