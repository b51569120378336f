//! Finds the mistakes that would end a run after its first step: names that the cluster does not have, cuts that do not fit, and time
//! spans that cannot work.

use std::time::Duration;

use crate::{ActionStep, Expectation, Expression, PreparedScenario, Scope, Step, StepKind, When};
use netsplit_spec::{
    cluster::{Inventory, Timings},
    policy::{Policy, Role, too_large},
};

/// A part of a scenario that cannot be done, with the fix.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error, miette::Diagnostic)]
#[error("{why}")]
#[diagnostic(help("{fix}"))]
pub struct Impossible {
    pub why: String,
    pub fix: String,
}

impl PreparedScenario {
    /// Returns the mistakes that show when the scenario is compared with a cluster. Without one, it returns those that every cluster would
    /// show. What only needs another kind of cluster is [unmet](Self::unmet), and no mistake.
    pub fn mistakes(&self, cluster: Option<&Inventory>) -> Vec<Impossible> {
        let mut all = cluster.map_or_default(|cluster| self.unknown_names(cluster));
        all.dedup();
        all.extend(cluster.iter().flat_map(|cluster| self.foreign_parts(cluster)));
        all.extend(cluster.iter().flat_map(|cluster| self.without_pod(cluster)));
        let refused = self.scenario().clients.iter().filter_map(|client| client.refused_connect(cluster?));
        all.extend(refused.map(|mistake| Impossible { why: mistake.why, fix: mistake.fix }));
        all.extend(self.overflow(cluster));
        all.extend(self.wrong_spans(cluster));
        all.extend(self.harm_without_a_reason(cluster));
        all
    }

    /// Finds the tables `[accept]` that allow harm, and do not say why.
    fn harm_without_a_reason(&self, cluster: Option<&Inventory>) -> Vec<Impossible> {
        let mut tables = vec![("inventory", cluster.map(|cluster| &cluster.accept))];
        if self.made_from().is_none() {
            tables
                .extend([("suite", Some(self.outer_limits())), ("scenario", Some(&self.scenario().accept))]);
        }
        let mut all = Vec::new();
        for (file, table) in tables {
            if let Some(key) = table.and_then(|table| table.without_a_reason().first().copied()) {
                all.push(Impossible {
                    why: format!("`{key}` in `[accept]` of the {file} allows harm without a reason"),
                    fix: "add because = \"…\", or remove that key".to_owned(),
                });
            }
        }
        all
    }

    /// Returns the steps for this cluster, each with its number and its policy.
    pub(crate) fn steps_for(
        &self,
        cluster: Option<&Inventory>,
    ) -> impl Iterator<Item = (usize, &Step, Option<&Policy>)> {
        let setup = cluster.map(Inventory::setup);
        let steps = (1..).zip(&self.scenario().steps).zip(&self.policies);
        let steps = steps.map(|((number, step), policy)| (number, step, policy.as_ref()));
        steps.filter(move |(_, step, _)| setup.as_ref().is_none_or(|setup| step.is_for(setup)))
    }

    /// Returns the expectations for this cluster.
    pub(crate) fn expectations_for(&self, cluster: &Inventory) -> impl Iterator<Item = &Expectation> {
        let setup = cluster.setup();
        self.scenario().expectations.iter().filter(move |expectation| expectation.when.holds(&setup))
    }

    /// Finds the time spans that have no value at their step, and the timeouts that end before their action can.
    fn wrong_spans(&self, cluster: Option<&Inventory>) -> Vec<Impossible> {
        let scope = cluster.map_or(Scope::with(Timings::DEFAULT), Scope::of);
        let known = cluster.map_or_default(|cluster| cluster.profile().spans);
        let value =
            |span: &Expression| span.evaluate(&scope).ok().filter(|_| span.unknown_among(known).is_none());
        let (mut all, mut reverted) = (Vec::new(), false);
        for (number, step, _) in self.steps_for(cluster) {
            let mut refuse = |what: &str, fix: &str| {
                let why = format!("{} {what}", step_in_words(number, step));
                all.push(Impossible { why, fix: fix.to_owned() });
            };
            let lease = if let StepKind::Apply(apply) = &step.kind { apply.lease.as_ref() } else { None };
            if !reverted && step.bound().or(lease).is_some_and(Expression::needs_cut) {
                refuse(
                    "uses `cut`, but no step before it reverts a cut",
                    "use it after the revert, or write a time span",
                );
            }
            reverted |= matches!(step.kind, StepKind::Revert(_));
            let StepKind::Act(act) = &step.kind else { continue };
            if act.action.span().is_some_and(Expression::needs_cut) {
                refuse(
                    "uses `cut`, which an action has only in `timeout`",
                    "write a time span such as \"10s\"",
                );
            }
            if let Some((lasts, timeout)) = act.action.lasts().and_then(value).zip(value(&act.timeout))
                && lasts >= timeout
            {
                let (lasts, timeout) = (lasts.as_secs_f64(), timeout.as_secs_f64());
                let what = format!("takes more than {lasts} s, but its `timeout` is {timeout} s");
                refuse(&what, "write a longer `timeout`, or leave it out");
            }
        }
        all
    }

    /// Finds the first cut that does not fit beside those that are in force then.
    fn overflow(&self, cluster: Option<&Inventory>) -> Option<Impossible> {
        let scope = cluster.map_or(Scope::with(Timings::DEFAULT), Scope::of);
        let mut in_force: Vec<CutInForce<'_>> = Vec::new();
        for (number, step, policy) in self.steps_for(cluster) {
            match (&step.kind, policy) {
                (StepKind::Revert(None), _) => in_force.clear(),
                (StepKind::Revert(Some(name)), _) => in_force.retain(|cut| cut.name != name),
                (StepKind::Wait(span), _) => {
                    let waited = span.evaluate(&scope).unwrap_or_default();
                    for cut in &mut in_force {
                        cut.lease_left = cut.lease_left.saturating_sub(waited);
                    }
                    in_force.retain(|cut| !cut.lease_left.is_zero());
                }
                (StepKind::Apply(apply), Some(policy)) => {
                    let lease = apply.lease.as_ref().and_then(|lease| lease.evaluate(&scope).ok());
                    let lease_left = lease.unwrap_or(Duration::MAX);
                    in_force.push(CutInForce { name: &apply.name, when: &step.when, policy, lease_left });
                    if let Some(mistake) = overflow_at(number, step, &in_force, cluster) {
                        return Some(mistake);
                    }
                }
                _ => {}
            }
        }
        None
    }
}

/// A cut that a step has applied, and that has not ended yet.
struct CutInForce<'s> {
    name: &'s str,
    /// The clusters that its step is for.
    when: &'s When,
    policy: &'s Policy,
    lease_left: Duration,
}

/// Returns the mistake of a step whose cut does not fit. `in_force` includes that cut.
fn overflow_at(
    number: usize,
    step: &Step,
    in_force: &[CutInForce<'_>],
    cluster: Option<&Inventory>,
) -> Option<Impossible> {
    let mut together = Vec::new();
    for cut in in_force {
        // Without a cluster, only the cuts count that are surely applied wherever this step runs.
        if cluster.is_some() || *cut.when == step.when || *cut.when == When::default() {
            together.push(cut.policy);
        }
    }
    let (why, fix) = too_large(&together, cluster)?;
    let part = step_in_words(number, step);
    if together.len() == 1 {
        return Some(Impossible { why: format!("{part} does not fit: {why}"), fix: fix.to_owned() });
    }
    Some(Impossible {
        why: format!("{part} does not fit beside the cuts that are in force then: {why}"),
        fix: format!("{fix}; or revert a cut before this step"),
    })
}

/// Names a step in a mistake, by its number and its words.
pub(crate) fn step_in_words(number: usize, step: &Step) -> String {
    format!("step {number} (`{}`)", step.in_words())
}

impl ActionStep {
    /// Returns why this cluster has no machine for the action, with the fix.
    pub(crate) fn unmet(&self, cluster: &Inventory) -> Option<String> {
        let machines = cluster.with_lab_machines();
        self.node.iter().flat_map(Role::entries).find_map(|role| match role {
            _ if role.is_outside() => cluster.machines_of(role).err(),
            Role::Sync if cluster.setup().synchronous == Some(false) => Some(
                "it names `@sync`, but the cluster has no synchronous standby; turn synchronous_mode on"
                    .to_owned(),
            ),
            Role::Name(name) if cluster.lab.is_none() => {
                cluster.machine(name).is_none().then(|| cluster.unknown_machine(name))
            }
            // The inventory of a lab knows all its servers.
            Role::Name(name) => {
                let server = self.action.server()?;
                let mut homes: Vec<_> =
                    machines.machines().into_iter().map(|machine| machine.name.as_str()).collect();
                homes.retain(|machine| machines.all_servers_on(machine).contains(&server));
                let fix = || format!("write node = \"{}\"", homes.join("\", \""));
                (!homes.contains(&name.as_str()))
                    .then(|| format!("{server} does not run on {name} in this lab: {}", fix()))
            }
            _ => None,
        })
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::tests::{cluster, parsed};

    fn mistakes(tables: &str, cluster: Option<&Inventory>) -> String {
        let scenario = parsed(&format!(
            "title = 'x'\n[[expect]]\nthat = 'writes-continue'\n[[step]]\nwait = '1s'\n{tables}"
        ));
        let prepared = PreparedScenario::new(scenario, Path::new(".")).expect("nothing to read");
        prepared
            .mistakes(cluster)
            .iter()
            .map(|it| format!("{}; {}", it.why, it.fix))
            .collect::<Vec<_>>()
            .join("\n")
    }

    #[test]
    fn a_name_with_a_typo_is_found_wherever_it_stands() {
        for table in [
            "[[step]]\nrun = ['true']\nnode = 'NAME'",
            "[[step]]\nkill = 'postgres'\nnode = ['@leader', 'NAME']",
            "[[step]]\nlink = 'down'\nnode = 'NAME'",
            "[[step]]\nswitchover = 'NAME'",
            "[[step]]\nswitchover = true\nleader = 'NAME'",
            "[[step]]\nuntil = 'log'\nnode = 'NAME'\ncontains = 'x'\nwithin = '5s'",
            "[[step]]\nrule = [{ node = ['pg2', 'NAME'], action = 'drop' }]",
            "[[step]]\nrule = [{ node = 'pg2', peers = ['NAME'], action = 'drop' }]",
            "[[step]]\ntopology = [{ kind = 'isolate', node = 'NAME', action = 'drop' }]",
            "[[expect]]\nthat = 'leader-is'\nnode = 'NAME'",
            "[[clients]]\nname = 'batch'\nfrom = 'NAME'",
        ] {
            let with = |name| mistakes(&table.replace("NAME", name), Some(&cluster(3)));
            assert_eq!(with("pg1"), "", "{table}");
            assert!(with("PG1").ends_with("has no node `PG1`; did you mean `pg1`?"), "{table}");
            assert!(with("pg9").ends_with("has no node `pg9`; write `pg1`, `pg2` or `pg3`"), "{table}");
        }
        assert_eq!(mistakes("[[step]]\nswitchover = 'pg9'\nstatus = 412", Some(&cluster(3))), "");
    }

    #[test]
    fn a_step_takes_each_server_that_the_cluster_has() {
        let mut cluster = cluster(3);
        cluster.etcd.endpoints = vec!["http://10.0.0.2:2379".to_owned()];
        let mut pooled = cluster.clone();
        pooled.nodes[0].pgbouncer = Some("/run/.s.PGSQL.6432".into());
        for verb in ["kill", "stop", "start", "pause", "resume"] {
            let step = format!("[[step]]\n{verb} = 'pgbouncer'\nnode = '@leader'");
            assert_eq!(mistakes(&step, Some(&pooled)), "");
            let said = mistakes(&step, Some(&cluster));
            assert!(said.contains("write `postgres`, `patroni` or `etcd`; or name its socket"), "{said}");
        }
    }

    #[test]
    fn a_step_takes_keepalived_if_the_cluster_has_a_virtual_address() {
        let (step, mut cluster) = ("[[step]]\nstop = 'keepalived'\nnode = '@leader'", cluster(3));
        let said = mistakes(step, Some(&cluster));
        assert!(said.contains("name the `virtual_address` in the inventory"), "{said}");
        cluster.virtual_address = Some([10, 0, 0, 100].into());
        assert_eq!(mistakes(step, Some(&cluster)), "");
    }

    #[test]
    fn a_connection_string_that_netsplit_refuses_is_a_mistake() {
        let client = "[[clients]]\nname = 'batch'\nconnect = 'host=a tcp_user_timeout=5s'";
        let said = mistakes(client, Some(&cluster(3)));
        assert!(said.contains("`batch` cannot be used: `tcp_user_timeout`"), "{said}");
        assert_eq!(mistakes(client, None), "", "another system may read the string in its own way");
    }

    #[test]
    fn cuts_that_are_in_force_together_must_fit_together() {
        let rule = |port| {
            format!("[[step.rule]]\nnode = 'pg1'\nports = [{port}]\nprobability = 0.5\naction = 'drop'\n")
        };
        let rules: String = (1..=17).map(rule).collect();
        for (between, fits) in [
            ("wait = '9s'", false),
            ("wait = '10s'", true),
            ("revert = true", true),
            ("revert = 'one'", true),
        ] {
            let steps =
                format!("[[step]]\nas = 'one'\nfor = '10s'\n{rules}[[step]]\n{between}\n[[step]]\n{rules}");
            for said in [mistakes(&steps, None), mistakes(&steps, Some(&cluster(3)))] {
                assert_eq!(said.is_empty(), fits, "{between}: {said}");
                assert!(
                    fits || said.starts_with("step 4 (`apply cut`) does not fit beside")
                        && said.contains("34 rules")
                );
            }
        }
    }

    #[test]
    fn a_machine_has_the_time_to_come_back() {
        let off = |keys: &str| format!("[[step]]\npower_failure = true\nnode = 'pg1'\n{keys}");
        for (keys, seconds) in [("", 60), ("after = '70s'", 130), ("after = '70s'\ntimeout = '71s'", 71)] {
            let scenario = parsed(&format!("title = 'x'\nexpect = []\n{}", off(keys)));
            let timeout = scenario.steps[0].bound().map(|it| it.evaluate(&Scope::of(&cluster(3))));
            assert_eq!(timeout, Some(Ok(Duration::from_secs(seconds))), "{keys}");
            assert_eq!(mistakes(&off(keys), Some(&cluster(3))), "");
        }
        let short = mistakes(&off("after = '70s'\ntimeout = '60s'"), None);
        assert!(short.contains("takes more than 70 s, but its `timeout` is 60 s"), "{short}");
        // Only a cluster says how long this is.
        let by_ttl = off("after = '3 * ttl'\ntimeout = '60s'");
        assert_eq!(mistakes(&by_ttl, None), "");
        assert!(mistakes(&by_ttl, Some(&cluster(3))).contains("more than 90 s"));
    }

    #[test]
    fn the_length_of_a_cut_is_refused_where_it_has_no_value() {
        let cut = |keys: &str| format!("[[step]]\n{keys}\nrule = [{{ node = 'pg1', action = 'drop' }}]\n");
        let reverted = cut("as = 'first'") + "[[step]]\nrevert = true\n";
        assert!(mistakes(&cut("for = 'cut'"), None).contains("no step before it reverts"));
        assert_eq!(mistakes(&(reverted.clone() + &cut("for = 'cut'")), None), "");
        let link = reverted + "[[step]]\nlink = 'down'\nnode = 'pg1'\nfor = 'cut'";
        assert!(mistakes(&link, None).contains("only in `timeout`"));
    }
}
