//! `--dry-run`, and the question before a run on a cluster that netsplit did not make.

use std::collections::{BTreeMap, BTreeSet};

use comfy_table::Row;
use jiff::SignedDuration;
use miette::miette;
use schemars::JsonSchema;
use serde::Serialize;

use super::{
    dependents::{refuse_harm_by_scenarios, refuse_harm_to_dependents},
    slots::refuse_loss_of_slots,
};
use crate::{
    agents::{HostConnector, reachable, refused, roles_of, this_machine},
    cli::{
        ExitCode,
        consent::ask,
        output::{Format, say, width},
    },
    words::listed,
};
use netsplit_protocol::{
    agent::{Agent, Refused, Request, StopCheck, TO_THE_END},
    events::EventSink,
};
use netsplit_report::table::columns;
use netsplit_run::runner::{
    Connect, Cutting, needs_rehearsal, observer_warning, rehearse, rehearse_steps, typos_of,
};
use netsplit_scenario::{BriefAction, BriefStep, Briefing, PreparedScenario};
use netsplit_spec::{
    application::Application,
    clients::BESIDE,
    cluster::{Inventory, Target},
    document::list_of,
    policy::{Lookup, Roles},
    system::{System, SystemFacts},
};

const WRITES: &str = "up to ten rows a second from each client, to a table of its own in the schema `netsplit` of the database";

/// What `run --dry-run --format json` prints.
#[derive(JsonSchema, Serialize)]
pub(in crate::cli) struct DryRun {
    /// The version of this format.
    schema: &'static str,
    /// The cluster's name. Under Patroni, it is Patroni's `scope`.
    cluster: String,
    /// The system. Missing if Patroni manages the cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    system: Option<SystemFacts>,
    /// The keys of the commands in `[system]` that each run runs on the hosts. Missing if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    commands: Vec<&'static str>,
    /// The node that is leader now. `null` if there is no leader, or if netsplit has no way to see roles.
    leader: Option<String>,
    /// Whether netsplit's client writes during each run. It does not on a standby cluster, or if `connect` in `[client]` is empty.
    writes: bool,
    /// The names of the clients of the runs, those of the scenarios included.
    clients: Vec<String>,
    /// What each scenario would do.
    scenarios: Vec<Briefing>,
    /// The applications of `--app`. Missing if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    applications: Vec<BriefApplication>,
}

/// What each run would do with an application.
#[derive(JsonSchema, Serialize)]
struct BriefApplication {
    /// The application's name.
    name: String,
    /// Where its commands and its probe run.
    from: String,
    /// The first program of each command, and its URL without a login or a query, by their keys.
    commands: BTreeMap<&'static str, String>,
}

impl DryRun {
    fn with(self, applications: &[Application], cluster: &Inventory) -> Self {
        let brief = |application: &Application| BriefApplication {
            name: application.name.clone(),
            from: application.from.clone().unwrap_or_else(|| cluster.written_from().to_string()),
            commands: application.outlines().collect(),
        };
        Self { applications: applications.iter().map(brief).collect(), ..self }
    }

    /// Lists the applications with their commands. `words` stand before each.
    fn lines_of_applications(&self, words: &str) -> Vec<String> {
        let mut lines = Vec::new();
        for BriefApplication { name, from, commands } in &self.applications {
            lines.push(format!("{words} the application {name}, from {from}:"));
            lines.extend(commands.iter().map(|(key, text)| format!("    {key}: {text}")));
        }
        lines
    }

    fn of<'p>(
        scenarios: impl Iterator<Item = &'p PreparedScenario>,
        cluster: &Inventory,
        roles: Roles,
    ) -> Self {
        let mut all = cluster.clone();
        let scenarios = scenarios.inspect(|prepared| {
            all = all.with_clients(&prepared.scenario().clients);
        });
        let scenarios = scenarios.map(|prepared| Briefing::of(prepared, cluster, &roles)).collect();
        let writes = cluster.why_no_client().is_none();
        let mut clients = all.client_names();
        clients
            .retain(|name| name.strip_prefix(BESIDE).is_none_or(|node| !roles.without_data.contains(node)));
        Self {
            schema: "netsplit/dry-run/1",
            cluster: cluster.name().to_owned(),
            system: cluster.system_facts(),
            commands: commands_of(cluster),
            leader: roles.leader,
            writes,
            clients,
            scenarios,
            applications: Vec::new(),
        }
    }

    fn why_no_roles(&self) -> Option<&'static str> {
        self.system.as_ref()?.why_no_roles()
    }

    /// Says what the clients write, and whether the run `removes` it.
    fn written(&self, removes: &str) -> String {
        let writer = if self.commands.contains(&"driver") { "driver" } else { "write" };
        if !self.commands.contains(&writer) {
            format!("{WRITES}, and {removes} it")
        } else if self.commands.contains(&"clean") {
            format!("ids from each client by `{writer}`, and {removes} them by `clean`")
        } else {
            format!(
                "ids from each client by `{writer}`; they stay in the cluster, because [system] has no `clean`"
            )
        }
    }

    /// Returns the system's commands in words, if it has any.
    fn own_commands(&self) -> Option<String> {
        let keys = list_of(self.commands.iter().copied(), "and");
        (!self.commands.is_empty()).then(|| format!("these commands of [system] on the hosts: {keys}"))
    }
}

/// Returns today's roles. There are none if netsplit has no way to see them.
fn roles_now(cluster: &Inventory) -> Result<Roles, Refused> {
    if cluster.why_no_roles().is_some() { Ok(Roles::default()) } else { roles_of(cluster) }
}

/// Returns the keys of the commands in `[system]` that a run uses.
fn commands_of(cluster: &Inventory) -> Vec<&'static str> {
    let Some(system) = &cluster.system else { return Vec::new() };
    let System { role, ready, fenced, prepare, lookup, write, driver, read, clean, .. } = system;
    let of_clients = [
        ("prepare", prepare),
        ("lookup", lookup),
        ("write", write),
        ("driver", driver),
        ("read", read),
        ("clean", clean),
    ];
    let of_clients = of_clients.into_iter().filter(|_| cluster.why_no_client().is_none());
    let all = [("role", role), ("ready", ready), ("fenced", fenced)].into_iter().chain(of_clients);
    all.filter_map(|(key, command)| command.as_ref().map(|_| key)).collect()
}

/// Prints what the scenarios would do on each host.
pub(super) fn dry_run<'p>(
    scenarios: impl Iterator<Item = &'p PreparedScenario>,
    cluster: &Inventory,
    connector: &HostConnector,
    cutting: &Cutting,
    format: Format,
) -> miette::Result<ExitCode> {
    let (scenarios, roles): (Vec<_>, _) = (scenarios.collect(), roles_now(cluster).map_err(refused)?);
    let asks_hosts = |prepared: &&PreparedScenario| {
        needs_rehearsal(prepared.scenario(), cluster) || !prepared.policies_on(cluster).is_empty()
    };
    let writes = cluster.why_no_client().is_none();
    let is_connected = writes || scenarios.iter().any(asks_hosts);
    let agent = if scenarios.iter().any(asks_hosts) {
        connector.connect(cluster, EventSink::discard()).map_err(refused)?
    } else if writes {
        reachable(cluster).0
    } else {
        this_machine()
    };
    if writes {
        refuse_harm_to_dependents(cluster, &*agent)?;
    }
    refuse_loss_of_slots(&scenarios, cluster, is_connected.then_some(&*agent))?;
    rehearse_all(&scenarios, cluster, cutting, &roles, &*agent)?;
    let dry_run = DryRun::of(scenarios.into_iter(), cluster, roles).with(&connector.applications, cluster);
    format.print(&dry_run, |_| in_words(&dry_run, width()))?;
    Ok(ExitCode::Success)
}

fn rehearse_all(
    scenarios: &[&PreparedScenario],
    cluster: &Inventory,
    cutting: &Cutting,
    roles: &Roles,
    agent: &dyn Agent,
) -> miette::Result<()> {
    refuse_harm_by_scenarios(scenarios, cluster)?;
    scenarios.iter().try_for_each(|prepared| {
        if let Some(warning) = observer_warning(prepared, cluster, roles) {
            say(&format!("Warning: in `{}`, {warning}.", prepared.scenario().id));
        }
        let ask = |on: &Target, lookup: &Lookup| {
            agent
                .call(Request::LookUp(on.clone(), lookup.clone()), TO_THE_END)
                .map_err(|refused| refused.said)
        };
        for policy in prepared.policies_on(cluster) {
            for sentence in typos_of(policy, Some(cluster), &[], &ask) {
                say(&format!("Warning: in `{}`, {sentence}", prepared.scenario().id));
            }
        }
        let cannot = |why: &str| format!("`{}` cannot run: {why}", prepared.scenario().id);
        rehearse(prepared.scenario(), cluster, cutting, roles, agent)
            .map_err(|why| miette!("{}", cannot(&why)))?;
        rehearse_steps(prepared, cluster, cutting, roles, agent)
            .map_err(|why| refused(Refused { said: cannot(&why.said), ..why }))
    })
}

/// Fails if a `single` run would refuse this lab. A suite goes on with its other scenarios, and makes the labs that their `[lab]` asks for.
pub(super) fn refuse_unmet<'p>(
    scenarios: impl Iterator<Item = &'p PreparedScenario>,
    lab: &Inventory,
    single: bool,
) -> miette::Result<()> {
    for prepared in scenarios.filter(|prepared| single || prepared.scenario().lab.unmet(lab).is_empty()) {
        let unmet = prepared.unmet(lab);
        if !unmet.is_empty() {
            let why = format!("`{}` cannot run on this lab: {}", prepared.scenario().id, unmet.join("; "));
            miette::ensure!(!single, "{why}");
            say(&why);
        }
    }
    Ok(())
}

fn in_words(dry_run: &DryRun, width: u16) -> String {
    let leader =
        dry_run.leader.as_ref().map_or("no node leads".to_owned(), |leader| format!("{leader} leads"));
    let mut lines = vec![match dry_run.why_no_roles() {
        Some(why) => format!("{}: who leads is unknown, because {why}.", dry_run.cluster),
        None => {
            format!("{}: {leader} now. A step finds out who has which role when it begins.", dry_run.cluster)
        }
    }];
    for briefing in &dry_run.scenarios {
        lines.push(format!("\n{}: {} (at most {})", briefing.id, briefing.title, span(briefing.at_most_s)));
        let mut rows = Vec::new();
        for step in &briefing.steps {
            if step.on.is_empty() {
                let later = format!("{}: on a node that has this role only then", step.step);
                rows.push(Row::from(["–", "–", &later]));
            }
            rows.extend(step.on.iter().map(row));
        }
        rows.extend(briefing.commands.iter().map(row));
        lines.extend(columns(rows, width.saturating_sub(2)).lines().map(|line| format!("  {line}")));
    }
    lines.extend(dry_run.own_commands().map(|commands| format!("\nEach run runs {commands}.")));
    lines.extend(dry_run.lines_of_applications("\nEach run uses"));
    let run = if dry_run.writes {
        let (clients, written) = (dry_run.clients.join(", "), dry_run.written("removes"));
        format!("The clients are {clients}.\nEach run also writes {written}. At its end, it")
    } else {
        "At its end, each run".to_owned()
    };
    lines.push(format!("\n{run} reverts every cut and starts what it stopped."));
    lines.join("\n") + "\n"
}

fn row(action: &BriefAction) -> Row {
    Row::from([action.node.as_deref().unwrap_or("–"), &action.target.to_string(), &action.what])
}

pub(super) fn span(seconds: f64) -> String {
    SignedDuration::try_from_secs_f64(seconds.round()).map_or_default(|span| format!("{span:#}"))
}

/// Says what the scenarios will do to a cluster that netsplit did not make. Without `yes`, asks the operator. `agent` is connected to the
/// cluster.
pub(super) fn agreed<'p>(
    scenarios: impl Iterator<Item = &'p PreparedScenario>,
    cluster: &Inventory,
    connector: &HostConnector,
    cutting: &Cutting,
    agent: &dyn Agent,
    yes: bool,
    stop: &StopCheck<'_>,
) -> miette::Result<bool> {
    // Without an `[observer]`, `roles_of` also asks other nodes.
    let roles = match agent.call(Request::Roles, TO_THE_END).or_else(|_| roles_now(cluster)) {
        // Without roles, the summary names every node that may have one.
        Err(_) if yes => Roles::default(),
        roles => roles.map_err(refused)?,
    };
    let scenarios: Vec<_> = scenarios.collect();
    rehearse_all(&scenarios, cluster, cutting, &roles, agent)?;
    let sites = sites_at_end(&scenarios, cluster, &roles);
    let dry_run = DryRun::of(scenarios.into_iter(), cluster, roles).with(&connector.applications, cluster);
    for line in summary(&dry_run, cluster).into_iter().chain(sites) {
        say(&line);
    }
    if yes {
        return Ok(true);
    }
    ask(stop)?.ok_or_else(|| {
        miette!(
            help = "`--yes` agrees to this; `--dry-run` shows each step",
            "netsplit did not make this cluster, and an operator can agree only on a terminal"
        )
    })
}

/// Says which site is the primary after each scenario that promotes or demotes one.
fn sites_at_end(scenarios: &[&PreparedScenario], cluster: &Inventory, roles: &Roles) -> Vec<String> {
    let mut by_primaries: BTreeMap<Vec<_>, Vec<&str>> = BTreeMap::new();
    for prepared in scenarios {
        if let Some(primaries) = prepared.primary_sites_at_end(cluster, roles) {
            by_primaries.entry(primaries.into_iter().collect()).or_default().push(&prepared.scenario().id);
        }
    }
    let mut lines = Vec::new();
    for (primaries, ids) in &by_primaries {
        let state = match &primaries[..] {
            [] => "no site is the primary".to_owned(),
            [only] => format!("site {only} is the primary"),
            _ => "both sites are primaries".to_owned(),
        };
        let of = if by_primaries.len() > 1 { format!(" of {}", listed(ids, ", ")) } else { String::new() };
        lines.push(format!("At the end{of}, {state}."));
    }
    let stop =
        "netsplit does not undo `promote` and `demote`. A run that stops early says which state it has left.";
    lines.extend((!lines.is_empty()).then(|| stop.to_owned()));
    lines
}

/// Returns a line for each different step that cuts or acts, with the machines that it means now.
fn steps(dry_run: &DryRun) -> Vec<String> {
    let mut lines = Vec::new();
    for BriefStep { step, cuts, on } in dry_run.scenarios.iter().flat_map(|one| &one.steps) {
        let nodes: BTreeSet<_> = on.iter().filter_map(|action| action.node.as_deref()).collect();
        let now = listed(&nodes, ", ");
        let line = match (cuts, on.is_empty()) {
            (true, true) => format!("  cut packets on any node ({step})"),
            (true, false) => format!("  cut packets on {now} ({step})"),
            (false, _) if nodes.iter().all(|node| step.contains(node)) => format!("  {step}"),
            (false, _) => format!("  {step} (now {now})"),
        };
        if !lines.contains(&line) {
            lines.push(line);
        }
    }
    lines
}

fn summary(dry_run: &DryRun, cluster: &Inventory) -> Vec<String> {
    let longest =
        |seconds: fn(&Briefing) -> f64| span(dry_run.scenarios.iter().map(seconds).fold(0.0, f64::max));
    let mut lines =
        vec![format!("On the cluster `{}`, which netsplit did not make, it will do this:", dry_run.cluster)];
    lines.extend(steps(dry_run));
    let commands = dry_run.scenarios.iter().flat_map(|one| &one.commands);
    let commands: BTreeSet<_> =
        commands.map(|it| format!("  {} on {}", it.what, it.node.as_deref().unwrap_or_default())).collect();
    lines.extend(commands);
    lines.extend(dry_run.own_commands().map(|commands| format!("  run {commands}")));
    lines.extend(dry_run.writes.then(|| format!("  run these clients: {}", dry_run.clients.join(", "))));
    lines.extend(dry_run.writes.then(|| format!("  write {}", dry_run.written("remove"))));
    lines.extend(dry_run.lines_of_applications("  use"));
    let follow =
        "Steps for a role, such as `@leader`, follow it. After a failover, they can affect any node.";
    lines.extend(dry_run.why_no_roles().is_none().then(|| follow.to_owned()));
    lines.extend(cluster.is_fencing().then(|| {
        "The cluster may reset its nodes, or switch them off. netsplit switches none on.".to_owned()
    }));
    let cannot = if cluster.patroni.standby_cluster.is_some() { "read" } else { "write" };
    lines.push(format!(
        "Clients may be unable to {cannot} for up to about {}, if the cluster behaves as the scenarios expect.",
        longest(|one| one.outage_s)
    ));
    lines.push(format!(
        "Whatever the cluster does, each run reverts every cut and starts what it stopped within about {} of its first step.",
        longest(|one| one.at_most_s) ));
    if !dry_run.applications.is_empty() {
        let longer = "The wait for an application adds to that time: up to 10 s more than its `within`, or than a longer `outage` in [accept].";
        lines.push(longer.to_owned());
    }
    lines
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::cli::schema::tests::assert_fits;
    use netsplit_spec::cluster::{Node, Timings};

    fn sample() -> DryRun {
        let action = |node: &str, what: &str| BriefAction {
            node: Some(node.to_owned()),
            target: format!("ssh:{node}").parse().unwrap(),
            what: what.to_owned(),
        };
        let step = |step: &str, cuts, on| BriefStep { step: step.to_owned(), cuts, on };
        let briefing = Briefing {
            id: "primary-drop".to_owned(),
            title: "The primary's port is dropped".to_owned(),
            outage_s: 50.0,
            at_most_s: 95.0,
            commands: Vec::new(),
            steps: vec![
                step("apply cut", true, vec![action("pg1", "in tcp 5432 from everyone: drop")]),
                step("stop Patroni on @new-leader", false, Vec::new()),
            ],
        };
        let (schema, cluster) = ("netsplit/dry-run/1", "orders".to_owned());
        DryRun {
            clients: vec!["app".to_owned(), "reader".to_owned()],
            schema,
            cluster,
            system: None,
            commands: Vec::new(),
            leader: Some("pg1".to_owned()),
            writes: true,
            scenarios: vec![briefing],
            applications: Vec::new(),
        }
    }

    pub(crate) fn cluster(names: &[&str]) -> Inventory {
        let node = |(last, name): (u8, &&str)| Node::new(name, Target::Local, [10, 0, 0, last].into());
        Inventory::new("orders", Timings::DEFAULT, (1..).zip(names).map(node).collect())
    }

    #[test]
    fn the_briefing_lists_the_steps_of_each_host() {
        insta::assert_snapshot!(in_words(&sample(), 120));
        insta::assert_snapshot!(summary(&sample(), &cluster(&["pg1", "pg2", "pg3"])).join("\n"));
        // netsplit's client does not write, but other clients do.
        let silent = DryRun { writes: false, ..sample() };
        let said = summary(&silent, &cluster(&[])).concat();
        assert!(
            said.matches("write").count() == 1 && said.contains("Clients may be unable to write"),
            "{said}"
        );
        let mut standby = cluster(&[]);
        standby.patroni.standby_cluster = Some(Vec::new());
        assert!(
            !in_words(&silent, 120).contains("writes")
                && !summary(&silent, &standby).concat().contains("write")
        );
        assert_fits("dry-run", &sample());
        // A machine without PostgreSQL is named, too.
        let mut machine = sample();
        let action = BriefAction {
            node: Some("etcd1".to_owned()),
            target: "ssh:etcd1".parse().unwrap(),
            what: "stop etcd".to_owned(),
        };
        let step = BriefStep { step: "stop etcd on @dcs".to_owned(), cuts: false, on: vec![action] };
        machine.scenarios[0].steps.push(step);
        assert!(
            summary(&machine, &cluster(&["pg1", "pg2"])).concat().contains("stop etcd on @dcs (now etcd1)")
        );
    }

    #[test]
    fn the_briefing_shows_applications_without_their_passwords() {
        let shop = crate::cli::run::applications::tests::shop(
            "from = 'ssh:app1'\nload = 'PGPASSWORD=brief-pw-1 pgbench'",
        );
        let cluster = cluster(&["pg1"]);
        let dry_run = sample().with(&[shop], &cluster);
        assert!(summary(&dry_run, &cluster).last().unwrap().starts_with("The wait for an application adds"));
        for said in [in_words(&dry_run, 120), summary(&dry_run, &cluster).join("\n")] {
            assert!(said.contains("shop, from ssh:app1:\n    load: pgbench …"), "{said}");
        }
    }

    #[test]
    fn the_question_names_every_action() {
        let (folder, cluster) = (tempfile::tempdir().unwrap(), cluster(&["pg1", "pg2"]));
        let file = folder.path().join("x.toml");
        for (step, line) in [
            ("switchover = '@any-replica', via = 'patronictl'", "  switchover from @leader to @any-replica"),
            ("maintenance = true", "maintenance"),
            ("run = ['true'], when = { pooled = true }", "  run true"),
            ("pause = 'patroni', node = '@leader'", "  pause Patroni on @leader (now pg1)"),
        ] {
            std::fs::write(&file, format!("title = 't'\nexpect = []\nstep = [{{ {step} }}]")).unwrap();
            let suite = netsplit_run::suite::Suite::load(std::slice::from_ref(&file)).unwrap();
            let said = steps(&DryRun::of(suite.scenarios(), &cluster, Roles::led_by(Some("pg1"))));
            assert!(said.len() == 1 && said[0].contains(line), "{said:?}");
        }
    }
}
