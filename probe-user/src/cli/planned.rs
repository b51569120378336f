//! Selects a policy and its cluster: the common part of `apply` and `explain`.

use std::path::PathBuf;

use comfy_table::Row;

use super::{
    cluster::{ClusterArgs, report},
    output::say,
    sandbox,
};
use crate::agents::{Asker, located, look_up_in_passing, refused, roles_of};
use netsplit_lab::LabError;
use netsplit_protocol::{
    agent::{RefusalReason, Refused},
    cut::{CutStatus, UnsupportedRule},
};
use netsplit_report::table::columns;
use netsplit_spec::{
    cluster::{Inventory, Target},
    document::{self, Problem},
    policy::{
        AddressSurvey, NodePlan, Plan, PlannedRule, Policy, Roles, RuleOptions, Targets, reject_part,
        resolve_asking,
    },
};

/// The policy and the place that it is resolved in.
#[derive(Debug, clap::Args)]
pub(super) struct PolicyArgs {
    /// The policy; or give one rule with options such as --action or --delay, a partition with --topology, or lines with --iptables
    #[arg(value_name = "POLICY", required_unless_present = "rule", conflicts_with = "rule")]
    policy: Option<PathBuf>,
    #[command(flatten)]
    rule: RuleOptions,
    #[command(flatten)]
    cluster: ClusterArgs,
    /// Where to apply the rule, or a policy's rules for the node `local`: `local`, `netns:NAME`, `container:NAME`, `ssh:[USER@]HOST[:PORT]` or `pod:[NAMESPACE/]NAME`
    #[arg(long, value_name = "TARGET", default_value = "local", conflicts_with = "topology")]
    on: Target,
}

impl PolicyArgs {
    pub(super) fn policy(&self) -> miette::Result<Policy> {
        let Some(path) = &self.policy else { return Ok(self.rule.policy()?) };
        let policy = Policy::load(path)?;
        policy.notices().for_each(|notice| say(&notice));
        Ok(policy)
    }

    /// Returns the policy as a file, if the command has it as lines of iptables.
    pub(super) fn lines_as_toml(&self, policy: &Policy) -> Option<String> {
        self.rule.has_lines().then(|| policy.lines_as_toml())
    }

    /// Says which packets pass only because an option of the rule is missing.
    pub(super) fn defaults(&self, policy: &Policy) -> Vec<&'static str> {
        if self.policy.is_some() { Vec::new() } else { self.rule.defaults(policy) }
    }

    /// Returns the cluster, if the policy needs one or the command names one.
    pub(super) fn inventory(&self, policy: &Policy) -> miette::Result<Option<Inventory>> {
        self.written_inventory(policy)?.as_ref().map(located).transpose()
    }

    fn written_inventory(&self, policy: &Policy) -> miette::Result<Option<Inventory>> {
        if let Some(file) = netsplit_sandbox::inventory_file().filter(|_| !self.cluster.is_named()) {
            return sandbox::inventory(&file, policy);
        }
        if !policy.needs_cluster() && !self.cluster.is_named() {
            return Ok(None);
        }
        if policy.may_name_only_hosts() && !self.cluster.is_named() {
            let lab = self.cluster.inventory().ok().and_then(|file| Inventory::load(&file).ok());
            let lab =
                lab.filter(|lab| policy.names().any(|name| lab.with_lab_machines().machine(name).is_some()));
            return Ok(lab);
        }
        match self.cluster.inventory() {
            Ok(file) => Ok(Some(Inventory::load(&file)?)),
            // The error of the policy itself is better: it points at the rule that needs a cluster.
            Err(LabError::NoneUp) => Ok(None),
            Err(error) => Err(report(error)),
        }
    }

    /// Resolves the policy with the cluster's current roles. Returns them, too, with all that the hosts have said.
    pub(super) fn plan(
        &self,
        policy: &Policy,
        cluster: Option<&Inventory>,
        mut asker: Asker,
    ) -> miette::Result<(Plan, Roles)> {
        if let Some(why) = cluster.filter(|_| policy.needs_roles()).and_then(Inventory::why_no_roles) {
            miette::bail!(
                help = "write a node's name in place of the role, as in `--topology isolate NODE --action drop`, or give the inventory a [system] with `role`",
                "the policy names a role, such as `@leader`, but roles are unknown: {why}"
            );
        }
        let mut roles = match cluster {
            Some(inventory) if policy.needs_roles() => roles_of(inventory).map_err(refused)?,
            _ => Roles::default(),
        };
        let plan =
            resolve_asking(policy, &self.targets(cluster), &mut roles, |on, lookup| asker.ask(on, lookup));
        roles.unknown_ways().iter().for_each(|doubt| say(&doubt.what));
        plan.map(|plan| (plan, roles)).map_err(|error| {
            self.at_part(error.origin, "cannot be resolved", &error.why(), &error.fix())
                .unwrap_or_else(|| error.into())
        })
    }

    pub(super) fn targets<'c>(&self, cluster: Option<&'c Inventory>) -> Targets<'c> {
        Targets { cluster, local: self.on.clone() }
    }

    /// Asks the peers for their addresses, and names those that a plan leaves open.
    pub(super) fn survey_addresses(
        &self,
        policy: &Policy,
        plan: &Plan,
        cluster: Option<&Inventory>,
        roles: &Roles,
    ) -> AddressSurvey {
        let targets = Targets { cluster, local: self.on.clone() };
        let survey = roles.survey_addresses(policy, plan, &targets, look_up_in_passing);
        for doubt in &survey.doubts {
            say(&doubt.what);
        }
        survey
    }

    /// Converts a cut's error. If a backend refuses a rule, the error shows the rule in the policy.
    pub(super) fn refused(&self, error: Refused) -> miette::Report {
        let RefusalReason::Rule(UnsupportedRule { rule, backend, why, fix }) = &error.reason else {
            return refused(error);
        };
        let cannot = format!("cannot be enforced by {backend}");
        self.at_part(*rule, &cannot, why, fix).unwrap_or_else(|| refused(error))
    }

    /// Returns the name and text of the policy's file, if there is one and it still exists.
    pub(super) fn text(&self) -> Option<(String, String)> {
        let path = self.policy.as_ref()?;
        Some((path.display().to_string(), document::load(path).ok()?))
    }

    /// Shows a part of the policy's file and its problem; `None` without a file.
    fn at_part(&self, origin: usize, what: &str, why: &str, fix: &str) -> Option<miette::Report> {
        let (name, text) = self.text()?;
        let problem = |part: &str, span| {
            let kind = part.split(' ').next().unwrap_or_default();
            Problem::new(format!("{part} {what}: {why}")).at(span, format!("this {kind}")).help(fix)
        };
        Some(reject_part(&name, &text, origin, problem).into())
    }
}

/// Returns the rules of each cut in force on each node. A packet meets them before those of a new cut.
pub(super) fn in_force(cuts: &[CutStatus]) -> Vec<NodePlan> {
    cuts.iter().filter(|cut| !cut.expired).map(CutStatus::planned).collect()
}

/// Returns a plan as a table of at most `width` columns, without a newline at its end.
pub(super) fn plan_table(plan: &Plan, width: u16) -> String {
    let mut rows = vec![Row::from(["NODE", "TARGET", "RULE", "INTERFACES", "WHAT"])];
    for node in &plan.nodes {
        for rule in &node.rules {
            rows.push(Row::from([
                node.node.clone(),
                node.target.to_string(),
                (rule.origin + 1).to_string(),
                interfaces(rule),
                rule.to_string(),
            ]));
        }
    }
    columns(rows, width)
}

fn interfaces(rule: &PlannedRule) -> String {
    if !rule.spared_interfaces.is_empty() {
        return format!(
            "all but {}{}",
            if rule.loopback { "" } else { "lo, " },
            rule.spared_interfaces.0.join(", ")
        );
    }
    match (rule.interfaces.as_slice(), rule.loopback) {
        ([], false) => "all but lo".to_owned(),
        ([], true) => "all and lo".to_owned(),
        (named, _) => named.join(", "),
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;
    use netsplit_fakes::drawn;
    use netsplit_spec::policy::parse;

    use super::*;

    #[test]
    fn a_plan_is_a_table() {
        let narrow = PlannedRule {
            origin: 1,
            close_sockets: true,
            loopback: false,
            interfaces: vec!["eth0".into(), "eth1".into()],
            ..PlannedRule::sample()
        };
        let node = |node: &str, rules| NodePlan {
            node: node.into(),
            target: Target::Netns(format!("lab-{node}")),
            rules,
        };
        let nodes = vec![node("pg1", vec![PlannedRule::sample(), narrow.clone()]), node("pg2", vec![narrow])];
        let plan = Plan { description: "two nodes".into(), nodes };
        insta::assert_snapshot!(plan_table(&plan, 200), @"
        NODE  TARGET         RULE  INTERFACES  WHAT
        pg1   netns:lab-pg1  1     all and lo  in tcp 5432 from everyone: drop, also on lo
        pg1   netns:lab-pg1  2     eth0, eth1  in tcp 5432 from everyone: drop, only on eth0,eth1, open sockets closed
        pg2   netns:lab-pg2  2     eth0, eth1  in tcp 5432 from everyone: drop, only on eth0,eth1, open sockets closed
        ");
    }

    /// The arguments as a verb has them. Requires either a file or a rule.
    #[derive(Debug, clap::Parser)]
    struct Command {
        #[command(flatten)]
        policy: PolicyArgs,
    }

    fn argued(line: &str) -> miette::Result<Policy> {
        let words = std::iter::once("netsplit").chain(line.split_whitespace());
        Command::try_parse_from(words).expect("arguments").policy.policy()
    }

    #[test]
    fn options_can_replace_a_policy_file() {
        for (line, good) in [
            ("netsplit policy.toml", true),
            ("netsplit --action drop", true),
            ("netsplit --loopback", true),
            ("netsplit", false),
            ("netsplit policy.toml --ports 5432", false),
            ("netsplit --action vanish", false),
            ("netsplit --topology edge a b --action drop", true),
            ("netsplit --topology edge a b --topology edge b c", true),
            ("netsplit --topology edge a b --peers c", false),
            ("netsplit --topology edge a b --on ssh:a", false),
            ("netsplit policy.toml --topology ring", false),
        ] {
            let parsed = Command::try_parse_from(line.split(' '));
            assert_eq!(parsed.is_ok(), good, "{line}: {parsed:?}");
        }
    }

    #[test]
    fn options_make_the_same_rule_as_a_file() {
        let line = "--action reject --direction both --ports 5432,6000-6010 --peers 10.0.0.0/8,@leader \
                    --close-sockets --loopback --interfaces eth0,lo";
        let file = r#"
            description = "x"
            [[rule]]
            node = "local"
            action = "reject"
            direction = "both"
            ports = [5432, "6000-6010"]
            peers = ["10.0.0.0/8", "@leader"]
            close_sockets = true
            loopback = true
            interfaces = ["eth0", "lo"]
        "#;
        let policy = argued(line).expect("a good rule");
        assert_eq!(policy.rules, parse("x", file).expect("a good policy").rules);
        insta::assert_snapshot!(
            policy.description,
            @"--action reject --direction both --ports 5432,6000-6010 --peers 10.0.0.0/8,@leader --close-sockets --loopback --interfaces eth0,lo"
        );
    }

    #[test]
    fn options_make_the_same_topology_as_a_file() {
        let of_file = |keys: &str| {
            parse("x", &format!("[[topology]]\n{}", keys.replace("; ", "\n"))).expect(keys).topologies
        };
        for (words, keys) in [
            ("edge a b", "kind = 'edge'; between = ['a', 'b']"),
            ("EDGE a,10.0.0.0/8", "kind = 'edge'; between = ['a', '10.0.0.0/8']"),
            ("isolate @leader", "kind = 'isolate'; node = '@leader'"),
            ("isolate a *,@dcs", "kind = 'isolate'; node = 'a'; from = ['*', '@dcs']"),
            ("split a b,c d", "kind = 'split'; groups = [['a'], ['b', 'c'], ['d']]"),
            ("one-way a b,c", "kind = 'one-way'; from = ['a']; to = ['b', 'c']"),
            ("bridge a b c,d", "kind = 'bridge'; node = 'b'; groups = [['a'], ['c', 'd']]"),
            ("ring", "kind = 'ring'"),
            ("ring d a,c b", "kind = 'ring'; nodes = ['d', 'a', 'c', 'b']"),
            ("majority a,b", "kind = 'majority'; keep = ['a', 'b']"),
        ] {
            let policy = argued(&format!("--topology {words} --action drop")).expect(words);
            assert_eq!(policy.topologies, of_file(&format!("{keys}; action = 'drop'")));
            assert_eq!(policy.description, format!("--topology {words} --action drop"));
            assert!(policy.rules.is_empty());
        }
        for (options, keys) in [
            ("--action reject --ports 5432", "action = 'reject'; ports = [5432]"),
            ("--action reset", "action = 'reset'"),
            ("--action corrupt", "action = 'corrupt'; protocol = 'tcp'"),
            (
                "--action reject --reject-with tcp-reset",
                "action = 'reject'; reject_with = 'tcp-reset'; protocol = 'tcp'",
            ),
            ("--action drop --protocol udp", "action = 'drop'; protocol = 'udp'"),
            ("--delay 50ms", "action = 'delay'; delay = '50ms'; protocol = 'any'"),
            ("--pull-cable", "action = 'drop'; pull_cable = true"),
            ("--action reset --with all_addresses=true", "action = 'reset'"),
            ("--action drop --with all_addresses=false", "action = 'drop'; all_addresses = false"),
            ("--action drop --with must_hit=false", "action = 'drop'; must_hit = false"),
        ] {
            let policy = argued(&format!("--topology ring {options}")).expect(options);
            assert_eq!(policy.topologies, of_file(&format!("kind = 'ring'; {keys}")), "{options}");
        }
    }

    #[test]
    fn repeated_topologies_are_those_of_a_file() {
        let policy =
            argued("--topology edge a b --action reject --topology one-way b c,d").expect("a policy");
        let file = "topology = [{ kind = 'edge', between = ['a', 'b'], action = 'reject' },
            { kind = 'one-way', from = ['b'], to = ['c', 'd'], action = 'reject' }]";
        assert_eq!(policy.topologies, parse("x", file).expect("a good file").topologies);
        assert_eq!(policy.description, "--topology edge a b --topology one-way b c,d --action reject");
    }

    #[test]
    fn a_topology_for_only_tcp_says_so() {
        for (options, defaults) in
            [("", 0), ("--ports 53", 1), ("--flows new", 1), ("--ports 53 --protocol tcp", 0)]
        {
            let line = format!("netsplit --topology ring --action drop {options}");
            let args = Command::try_parse_from(line.split_whitespace()).expect("arguments").policy;
            assert_eq!(args.defaults(&args.policy().expect("a policy")).len(), defaults, "{options}");
        }
    }

    #[test]
    fn mistakes_in_a_topology_have_their_fix() {
        for (words, fix) in [
            ("a b --action drop", "as in `--topology edge a b`"),
            ("edge a b c --action drop", "name its two ends"),
            ("isolate a,b --action drop", "name one node"),
            ("split a,b --action drop", "name two groups or more"),
            ("bridge a b --action drop", "the node that reaches both"),
            ("one-way a a --action drop", "`a` is named twice"),
            ("edge a b", "add --action drop"),
        ] {
            let message = drawn(&*argued(&format!("--topology {words}")).expect_err(words));
            assert!(message.split_whitespace().collect::<Vec<_>>().join(" ").contains(fix), "{message}");
        }
    }

    #[test]
    fn mistakes_in_arguments_are_reported_at_the_argument() {
        let lines = [
            "--ports 5432",
            "--action drop --ports 5432,0,5440-5432 --peers 10.0.0.1/8,*",
            "--action reset --protocol udp --loopback --interfaces eth0",
            "--action drop --with probability=0.5 --close-sockets",
        ];
        let messages = lines.map(|line| match argued(line) {
            Ok(policy) => panic!("{line} should be rejected: {policy:?}"),
            Err(rejected) => drawn(&*rejected),
        });
        insta::assert_snapshot!(messages.join("\n"));
    }
}
