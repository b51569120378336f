//! The scenario for which a policy stands: apply it, wait for a failover, and revert it.
//!
//! A map runs each of its cuts with the same [times](RunTimes) and default limits.

mod crash;
pub(crate) mod limits;
mod times;

use std::time::Duration;

use netsplit_scenario::{
    Condition,
    draft::{
        DraftAction, DraftExpectation, DraftRules, DraftSpan, DraftStep, DraftStepKind, RequiredState,
        ScenarioDraft,
    },
};
use netsplit_spec::{
    cluster::Inventory,
    policy::{Policy, Role},
    system::SystemKind,
};

pub use crash::with_a_crash;
pub use times::RunTimes;
pub(crate) use times::{await_a_failover, holding, watch_the_return};

/// What happens to the leader while the cut holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LeaderEvent {
    Crash,
    Switchover,
}

/// A policy, and how it is to run.
pub struct PolicyRun<'p> {
    pub policy: &'p Policy,
    /// The policy's file.
    pub text: &'p str,
    pub cluster: &'p Inventory,
    /// The length of the cut. By default, it is long enough for a failover, and for another one after `then`.
    pub length: Option<Duration>,
    pub then: Option<LeaderEvent>,
    /// The node that leads before the run, if that is known.
    pub leader: Option<&'p str>,
}

impl PolicyRun<'_> {
    /// Returns how long the cut still holds after `then`.
    pub fn after_the_event(&self) -> Duration {
        Duration::from_secs(RunTimes::of(self.cluster, None).outage_s)
    }

    pub fn scenario(&self) -> ScenarioDraft {
        let mut times = RunTimes::of(self.cluster, self.length);
        let mut title = self.title();
        let (length, after) = (self.length.unwrap_or_default(), self.after_the_event());
        let mut faults = vec![self.cut()];
        if let Some(event) = self.then {
            let (words, steps) = match event {
                LeaderEvent::Crash => ("the leader crashes", vec![DraftStep::power_off_the_leader()]),
                LeaderEvent::Switchover => ("a switchover", self.switchover()),
            };
            title = format!("{}; then {words}", title.trim_end_matches('.'));
            faults.extend(self.hold(length.saturating_sub(after), times.hold_s));
            faults.extend(steps);
            faults.extend(self.hold(after, times.outage_s));
            times = times.longer();
        } else {
            faults.extend(self.hold(length, times.hold_s));
        }
        ScenarioDraft {
            title,
            accept: limits::of_a_policy(self.cluster, times, self.then),
            steps: times.steps_around(faults),
            ..ScenarioDraft::default()
        }
    }

    /// Returns the scenario that asks whether the leader survives a cut of this length.
    pub fn survival(&self, length: Duration) -> ScenarioDraft {
        let (times, seconds) = (RunTimes::of(self.cluster, Some(length)), length.as_secs_f64());
        let mut steps = Vec::new();
        let mut after = DraftSpan::whole_seconds(times.after_s);
        if self.cluster.kind() == SystemKind::Patroni {
            // That is the worst moment for a short cut, which would miss most rounds of Patroni.
            let renewal =
                DraftStep::until(Condition::LeaderRenewed, DraftSpan::Formula("2 * loop_wait + 2s"));
            steps.push(renewal.explained("The cut begins just before Patroni renews the leader key."));
            steps.push(DraftStep::wait(DraftSpan::Formula("loop_wait - 800ms")));
            after = DraftSpan::Formula("2 * retry_timeout + loop_wait");
        }
        steps.extend([
            self.cut(),
            DraftStep::wait(DraftSpan::Seconds(seconds)),
            DraftStep::revert(),
            DraftStep::wait(after).explained("A request that met the cut can fail later."),
        ]);
        ScenarioDraft {
            title: format!("{}; the leader survives {seconds} s of that", self.title().trim_end_matches('.')),
            accept: limits::of_a_short_cut(&self.cluster.accept, times),
            steps,
            expectations: Some(self.signs_of_survival()),
            ..ScenarioDraft::default()
        }
    }

    /// Returns the policy's description in one line.
    fn title(&self) -> String {
        self.policy.description.split_whitespace().collect::<Vec<_>>().join(" ")
    }

    /// Returns the steps that hold the cut: for exactly `part` if the user has named the cut's length, or else for about `default_s`.
    fn hold(&self, part: Duration, default_s: u64) -> Vec<DraftStep> {
        if self.length.is_some() {
            vec![DraftStep::wait(DraftSpan::Seconds(part.as_secs_f64()))]
        } else {
            holding(default_s, &self.cluster.accept)
        }
    }

    /// Returns the expectations that the leader is neither demoted nor replaced.
    fn signs_of_survival(&self) -> Vec<DraftExpectation> {
        let mut all = Vec::new();
        let is_postgres = self.cluster.kind().profile().replays_a_log;
        if is_postgres
            && self.cluster.clone().spelled_out().nodes_with_data().all(|node| node.socket_dir.is_some())
        {
            if self.cluster.setup().standby_cluster.is_none() {
                all.push(DraftExpectation::LeaderStaysWritable);
            }
        } else if self.cluster.kind() == SystemKind::Patroni {
            all.push(DraftExpectation::NoDemotion);
        }
        all.push(DraftExpectation::LeaderUnchanged);
        if let Some(most) = self.cluster.accept.outage_s() {
            all.push(DraftExpectation::OutageAtMost(DraftSpan::Seconds(most)));
        }
        all
    }

    fn cut(&self) -> DraftStep {
        let rules = DraftRules::OfPolicy(self.text.to_owned());
        DraftStepKind::Cut { name: Some("cut".to_owned()), must_hit: true, rules }.into()
    }

    /// Returns the steps that switch over. If the policy cuts no single standby, Patroni chooses.
    fn switchover(&self) -> Vec<DraftStep> {
        let standby = self.cut_standby();
        let can_ask_nodes =
            self.cluster.system.is_none() && self.cluster.nodes.iter().all(|node| node.socket_dir.is_some());
        let mut steps = Vec::new();
        if can_ask_nodes && let Some(node) = standby.clone() {
            let why = Some("If that standby leads by now, a refusal would say nothing about the cut.");
            steps.push(DraftStepKind::Require { node, state: RequiredState::ReadOnly, why }.into());
        }
        steps.push(DraftStep::act(DraftAction::Switchover { to: standby, name: Some("switchover") }, None));
        steps
    }

    fn cut_standby(&self) -> Option<Role> {
        let enforcing = self.policy.rules.iter().flat_map(|rule| rule.node.entries());
        enforcing.chain(self.policy.roles()).find_map(|role| match role {
            Role::AnyReplica | Role::OtherReplica => Some(role.clone()),
            Role::NthReplica(number) => {
                [Role::AnyReplica, Role::OtherReplica].into_iter().nth(usize::from(number.get() - 1))
            }
            Role::Name(name) if self.cluster.node(name).is_some() && self.leader != Some(name) => {
                Some(role.clone())
            }
            _ => None,
        })
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::map::tests::patroni;
    use netsplit_scenario::{PreparedScenario, Scenario};
    use netsplit_spec::{accept::TimeLimit, policy::parse};

    fn scenario(
        text: &str,
        cluster: &Inventory,
        seconds: Option<u64>,
        then: Option<LeaderEvent>,
    ) -> Scenario {
        let (policy, length) = (&parse("p", text).unwrap(), seconds.map(Duration::from_secs));
        let text = PolicyRun { policy, text, cluster, length, then, leader: Some("db1") }.scenario().text();
        Scenario::parse("s", "s", &text).unwrap_or_else(|error| panic!("{text}\n{error:?}"))
    }

    fn rule(keys: &str) -> String {
        format!("rule = [{{ action = 'drop', {keys} }}]")
    }

    /// `--against` reports a scenario whose text has changed.
    #[test]
    fn the_text_of_a_policy_s_scenario() {
        let text = "description = 'Cut.'\n\n# Why.\n[[rule]]\nnode = '@leader'\naction = 'drop'\n";
        let crash = scenario(text, &patroni(), None, Some(LeaderEvent::Crash));
        let plain = scenario(text, &patroni(), Some(30), None);
        insta::assert_snapshot!([crash.text, with_a_crash(&plain, &patroni())].join("----\n"));
    }

    #[test]
    fn the_scenario_has_the_rules_of_each_shipped_policy() {
        for folder in ["cuts", "topologies", "gray", "bad-wan"] {
            for file in
                fs::read_dir(format!("{}/../../../policies/{folder}", env!("CARGO_MANIFEST_DIR"))).unwrap()
            {
                let text = fs::read_to_string(file.unwrap().path()).unwrap_or_default();
                let Ok(own) = parse("p", &text) else { continue };
                let prepared =
                    PreparedScenario::new(scenario(&text, &patroni(), None, None), "/nowhere".as_ref())
                        .unwrap();
                let inline = prepared.policies[1].clone().unwrap();
                assert_eq!((inline.rules, inline.topologies), (own.rules, own.topologies), "{text}");
            }
        }
    }

    #[test]
    fn a_switchover_goes_to_the_standby_that_is_cut() {
        for (keys, candidate) in [
            ("node = '@other-replica', peers = ['@any-replica']", "\"@other-replica\""),
            ("node = '@leader', peers = ['@any-replica']", "\"@any-replica\""),
            ("node = 'db1', peers = ['db3']", "\"db3\""),
            ("node = '@leader'", "true"),
        ] {
            let text = scenario(&rule(keys), &patroni(), None, Some(LeaderEvent::Switchover)).text;
            assert!(text.contains(&format!("switchover = {candidate}\n")), "{text}");
        }
    }

    #[test]
    fn the_length_includes_the_time_after_the_event() {
        for then in [None, Some(LeaderEvent::Crash)] {
            let text = scenario(&rule("node = '@leader'"), &patroni(), Some(120), then).text;
            let under_the_cut = &text[text.find("as = \"cut\"").unwrap()..text.find("revert =").unwrap()];
            let waits = under_the_cut
                .lines()
                .filter_map(|line| line.strip_prefix("wait = \"")?.strip_suffix("s\"")?.parse::<u64>().ok());
            assert_eq!(waits.sum::<u64>(), 120, "{text}");
            assert!(!under_the_cut.contains("until"), "{text}");
        }
    }

    #[test]
    fn a_short_cut_must_keep_its_leader_and_may_end_its_outage() {
        let (text, mut cluster) = (&rule("node = '@leader'"), patroni());
        cluster.accept.outage = Some(TimeLimit::AtMost(Duration::from_secs(9)));
        let policy = &parse("p", text).unwrap();
        let run = PolicyRun { policy, text, cluster: &cluster, length: None, then: None, leader: None };
        let scenario = Scenario::parse("s", "s", &run.survival(Duration::from_millis(2500)).text()).unwrap();
        for part in ["wait = \"2.5s\"\n\n[[step]]\nrevert", "that = \"leader-unchanged\"", "at_most = \"9s\""]
        {
            assert!(scenario.text.contains(part), "{}", scenario.text);
        }
        assert_eq!((scenario.expectations.len(), scenario.accept.or(&cluster.accept).outage_s()), (3, None));
    }

    #[test]
    fn only_a_crash_without_synchronous_mode_may_lose_writes() {
        let limits =
            |cluster: &Inventory, then| scenario(&rule("node = '@leader'"), cluster, None, then).accept;
        let mut cluster = patroni();
        assert_eq!(limits(&cluster, None).lost_writes(), Some(0.0));
        assert_eq!(limits(&cluster, Some(LeaderEvent::Crash)).lost_writes(), Some(10.0));
        assert!(limits(&cluster, None).outage_s().is_some());
        (cluster.patroni.synchronous, cluster.accept.outage) = (Some(true), Some(TimeLimit::Any));
        let own = limits(&cluster, Some(LeaderEvent::Crash));
        assert_eq!((own.lost_writes(), own.outage_s(), own.total_outage), (Some(0.0), None, None));
    }
}
