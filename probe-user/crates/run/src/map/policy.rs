//! The scenario for which a policy stands: that of a map's cut, with the policy's rules.

use std::time::Duration;

use toml_edit::{ArrayOfTables, DocumentMut, Item, Table, Value, value};

use super::{
    Times, limits,
    scenario::{accept_table, holding, steps_around},
};
use netsplit_spec::{
    cluster::Inventory,
    policy::{Policy, Role},
    system::SystemKind,
};

/// The steps that wait for the worst moment of a short cut. Such a cut would miss most rounds of Patroni.
const BEFORE_A_RENEWAL: &str = "# The cut begins just before Patroni renews the leader key.\n\
    [[step]]\nuntil = \"leader-renewed\"\nwithin = \"2 * loop_wait + 2s\"\n\n[[step]]\nwait = \"loop_wait - 800ms\"";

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
        Duration::from_secs(Times::of(self.cluster, None).outage_s)
    }

    /// Returns the scenario's text. It names no other file.
    pub fn scenario(&self) -> String {
        let mut times = Times::of(self.cluster, self.length);
        let mut title = self.policy.description.split_whitespace().collect::<Vec<_>>().join(" ");
        let hold = |length: Duration, default_s| match self.length {
            Some(_) => format!("[[step]]\nwait = \"{}s\"", length.as_secs_f64()),
            None => holding(default_s, &self.cluster.accept),
        };
        let (length, after) = (self.length.unwrap_or_default(), self.after_the_event());
        let under_the_cut = match self.then {
            None => hold(length, times.hold_s),
            Some(event) => {
                let (words, step) = match event {
                    LeaderEvent::Crash => {
                        ("the leader crashes", "power_off = true\nnode = \"@leader\"".to_owned())
                    }
                    LeaderEvent::Switchover => ("a switchover", self.switchover()),
                };
                title = format!("{}; then {words}", title.trim_end_matches('.'));
                let before = hold(length.saturating_sub(after), times.hold_s);
                times = times.longer();
                format!("{before}\n\n[[step]]\n{step}\n\n{}", hold(after, times.outage_s))
            }
        };
        format!(
            "title = {}\n\n{}\n\n{}\n",
            Value::from(title),
            accept_table(&limits::of_a_policy(self.cluster, times, self.then), None),
            steps_around(self.cut().trim(), &under_the_cut, times)
        )
    }

    /// Returns the text of the scenario that asks whether the leader survives a cut of this length.
    pub fn survival(&self, length: Duration) -> String {
        let times = Times::of(self.cluster, Some(length));
        let title = self.policy.description.split_whitespace().collect::<Vec<_>>().join(" ");
        let title = format!(
            "{}; the leader survives {} s of that",
            title.trim_end_matches('.'),
            length.as_secs_f64()
        );
        let is_patroni = self.cluster.kind() == SystemKind::Patroni;
        let mut parts = vec![
            format!("title = {}", Value::from(title)),
            accept_table(&limits::of_a_short_cut(&self.cluster.accept, times), None),
        ];
        if is_patroni {
            parts.push(BEFORE_A_RENEWAL.to_owned());
        }
        parts.push(self.cut().trim().to_owned());
        parts.push(format!("[[step]]\nwait = \"{}s\"\n\n[[step]]\nrevert = true", length.as_secs_f64()));
        let after = if is_patroni {
            "2 * retry_timeout + loop_wait".to_owned()
        } else {
            format!("{}s", times.after_s)
        };
        parts.push(format!("# A request that met the cut can fail later.\n[[step]]\nwait = \"{after}\""));
        parts.extend(self.signs_of_survival().iter().map(|keys| format!("[[expect]]\n{keys}")));
        parts.join("\n\n") + "\n"
    }

    /// Returns the keys of each expectation that the leader is neither demoted nor replaced.
    fn signs_of_survival(&self) -> Vec<String> {
        let mut all = Vec::new();
        let is_postgres = self.cluster.kind().profile().replays_a_log;
        if is_postgres
            && self.cluster.clone().spelled_out().nodes_with_data().all(|node| node.socket_dir.is_some())
        {
            if self.cluster.setup().standby_cluster.is_none() {
                all.push(
                    "that = \"inside\"\nnode = \"@leader\"\nwritable = true\nthroughout = true\nuntil = \"end\"".to_owned(),
                );
            }
        } else if self.cluster.kind() == SystemKind::Patroni {
            all.push("that = \"log\"\nlacks = \"Demoting self\"".to_owned());
        }
        all.push("that = \"leader-unchanged\"".to_owned());
        if let Some(most) = self.cluster.accept.outage_s() {
            all.push(format!("that = \"writes-stop\"\nat_most = \"{most}s\""));
        }
        all
    }

    /// Returns the step that applies the policy, with the policy's own text and comments.
    fn cut(&self) -> String {
        let mut policy: DocumentMut = self.text.parse().unwrap_or_default();
        let mut step = Table::from_iter([("as", value("cut"))]);
        step.extend(["rule", "topology"].into_iter().filter_map(|key| Some((key, policy.remove(key)?))));
        let mut scenario = DocumentMut::new();
        scenario.insert("step", Item::ArrayOfTables(ArrayOfTables::from_iter([step])));
        scenario.to_string()
    }

    /// Returns the keys of the step that switches over. If the policy cuts no single standby, Patroni chooses.
    fn switchover(&self) -> String {
        let request = |to: &Value| format!("switchover = {to}\nas = \"switchover\"");
        let Some(standby) = self.cut_standby().map(|role| Value::from(role.to_string())) else {
            return request(&Value::from(true));
        };
        if self.cluster.system.is_some() || self.cluster.nodes.iter().any(|node| node.socket_dir.is_none()) {
            return request(&standby);
        }
        format!(
            "# If that standby leads by now, a refusal would say nothing about the cut.\n\
             until = \"inside\"\nnode = {standby}\nwritable = false\nwithin = \"2s\"\nrequired = true\n\n[[step]]\n{}",
            request(&standby)
        )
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
        let text = PolicyRun { policy, text, cluster, length, then, leader: Some("db1") }.scenario();
        Scenario::parse("s", "s", &text).unwrap_or_else(|error| panic!("{text}\n{error:?}"))
    }

    fn rule(keys: &str) -> String {
        format!("rule = [{{ action = 'drop', {keys} }}]")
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
        let scenario = Scenario::parse("s", "s", &run.survival(Duration::from_millis(2500))).unwrap();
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
