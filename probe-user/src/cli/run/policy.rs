//! `--for`, `--then` and `--survive`: a policy in the place of a scenario.

use std::{path::Path, time::Duration};

use miette::ensure;

use crate::{
    agents::{refused, roles_of},
    cli::apply::span,
};
use netsplit_base::shell;
use netsplit_run::policy_run::{LeaderEvent, PolicyRun};
use netsplit_spec::{
    cluster::Inventory,
    policy::{self, Policy, Role},
};

#[derive(Debug, clap::Args)]
pub(in crate::cli) struct PolicyArgs {
    /// With a policy: how long the cut lasts. If not given, long enough for a failover.
    #[arg(long = "for", value_name = "SPAN", value_parser = span)]
    length: Option<Duration>,
    /// With a policy: change the leader while the cut still holds. `run` takes `crash` with a scenario, too.
    #[arg(long, value_enum, value_name = "EVENT")]
    then: Option<Then>,
    /// With a policy: cut for this long, and fail if the leader is demoted or replaced.
    #[arg(long, value_name = "SPAN", value_parser = span, conflicts_with_all = ["length", "then"])]
    survive: Option<Duration>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Then {
    /// The leader loses its power; only in labs and containers.
    Crash,
    /// Patroni switches over, to the standby that is cut if there is one.
    Switchover,
}

/// A policy's file that can run on a cluster.
pub(in crate::cli) struct PolicyFile<'t> {
    pub(in crate::cli) policy: Policy,
    text: &'t str,
}

impl<'t> PolicyFile<'t> {
    pub(in crate::cli) fn read(file: &Path, text: &'t str) -> miette::Result<Self> {
        let policy = policy::parse(&file.display().to_string(), text)?;
        ensure!(
            policy.roles().all(|role| *role != Role::Local),
            help = format!(
                "`netsplit apply {} --for 30s` cuts this machine; for a cluster, write node = \"@leader\" or a node's name in the policy",
                shell::word(file)
            ),
            "{} is a policy for `local`, which is no node of a cluster",
            file.display()
        );
        Ok(Self { policy, text })
    }
}

impl PolicyArgs {
    /// Fails if an option is given that a scenario would ignore.
    pub(in crate::cli) fn refuse_for(&self, scenarios: &Path) -> miette::Result<()> {
        ensure!(
            self.length.is_none() && self.then.is_none() && self.survive.is_none(),
            help = "leave them out: a scenario has its own steps",
            "`--for`, `--then` and `--survive` are for a policy, and {} is none",
            scenarios.display()
        );
        Ok(())
    }

    /// Returns whether the leader of a scenario is to crash.
    pub(in crate::cli) fn adds_only_a_crash(&self) -> bool {
        self.then == Some(Then::Crash) && self.length.is_none()
    }

    /// Returns the text of the scenario for which a policy stands on this cluster. `is_up` is false for a lab that is still to be made.
    pub(in crate::cli) fn scenario(
        &self,
        file: &PolicyFile<'_>,
        cluster: &Inventory,
        is_up: bool,
    ) -> miette::Result<String> {
        let names_a_node =
            file.policy.roles().any(|role| matches!(role, Role::Name(name) if cluster.node(name).is_some()));
        ensure!(
            self.then != Some(Then::Switchover) || cluster.system_facts().is_none(),
            help = "use `--then crash`, or write a scenario whose `exec` step moves the leader",
            "`--then switchover` asks Patroni, which does not manage this cluster"
        );
        let mut leader = None;
        if names_a_node && self.then == Some(Then::Switchover) {
            ensure!(
                is_up,
                help =
                    "write a role such as \"@any-replica\" in the policy, or use a lab of `netsplit lab up`",
                "the policy names a node, and any node can lead in a new lab, so the standby for the switchover is unknown"
            );
            leader = roles_of(cluster).map_err(refused)?.leader;
        }
        let then = self.then.map(|then| match then {
            Then::Crash => LeaderEvent::Crash,
            Then::Switchover => LeaderEvent::Switchover,
        });
        let run = PolicyRun {
            policy: &file.policy,
            text: file.text,
            cluster,
            length: self.length,
            then,
            leader: leader.as_deref(),
        };
        if let Some(length) = self.survive {
            return Ok(run.survival(length).text());
        }
        let needed = run.after_the_event();
        ensure!(
            then.is_none() || self.length.is_none_or(|length| length > needed),
            help = format!("write `--for {}s`, or leave it out", 2 * needed.as_secs()),
            "the cut is too short for `--then`: it must still hold for {} s after that event, the time for a failover",
            needed.as_secs()
        );
        Ok(run.scenario().text())
    }
}
