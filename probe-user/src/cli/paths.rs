//! `netsplit paths`.

use std::{collections::BTreeSet, time::Duration};

use clap::ValueEnum;
use miette::{IntoDiagnostic, miette};

use super::{
    ExitCode,
    cluster::{ClusterArgs, report},
    consent::ask,
    output::{print, print_json, print_wide_summary, say, width},
};
use crate::{
    agents::{reachable_within, refused},
    paths::check,
    words::listed,
};
use netsplit_base::threads::at_once;
use netsplit_fleet::kubernetes::{addresses_today, lacks_watcher};
use netsplit_paths::KnownCluster;
use netsplit_protocol::{agent::TO_THE_END, events::EventSink};
use netsplit_report::{
    paths::{exposition, terminal},
    prometheus::Dialect,
};
use netsplit_spec::cluster::{Inventory, Target};

/// How long a host may take to accept a connection by SSH.
const SSH_TIMEOUT: Duration = Duration::from_secs(4);

/// Find closed ports that would break a failover; safe on production.
///
/// Tries each connection that the cluster needs under any leader, from the machine that would open it, and says what each closed one will cost. It asks PostgreSQL whether it admits each login, compares Patroni's passwords with those of the roles, and says whether the cluster is healthy, and which standbys could take over now. It is made for production: it cuts nothing, writes nothing to the database, and sends no password on these connections without `--login`. With `-v`, it lists every
/// path. Exits with 1 if a path is closed or something else would break a failover, else with 3 if netsplit could not see all of it.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:
  netsplit paths --cluster inventory.toml
  netsplit paths --cluster inventory.toml --login --strict
  netsplit paths --name two -v
  netsplit paths --cluster inventory.toml --format prometheus")]
pub(super) struct Args {
    #[command(flatten)]
    cluster: ClusterArgs,
    /// Log in with the client's password at each node's pooler or PostgreSQL; it writes nothing
    #[arg(long)]
    login: bool,
    /// Exit with 1 for each warning, also if one standby lags while another could take over
    #[arg(long)]
    strict: bool,
    /// Do not ask before adding an ephemeral container to a pod
    #[arg(long)]
    yes: bool,
    /// How to print it
    #[arg(long, value_enum, default_value_t)]
    format: Format,
}

#[derive(Clone, Copy, Debug, Default, ValueEnum)]
enum Format {
    /// For people.
    #[default]
    Table,
    /// For programs; stable, and versioned by its `schema`.
    Json,
    /// For a textfile collector or a push gateway.
    Prometheus,
}

pub(super) fn run(args: &Args, verbose: u8) -> miette::Result<ExitCode> {
    let inventory = Inventory::load(&args.cluster.inventory().map_err(report)?)?;
    let inventory = inventory.with_addresses(&addresses_today(&inventory, Duration::ZERO).map_err(refused)?);
    let mut cluster = KnownCluster::new(&inventory);
    cluster.completes_logins = args.login;
    if args.login && cluster.machines().iter().all(|machine| cluster.connects_on(&machine.name).is_empty()) {
        return Err(miette!(
            help = "add [client] with `connect` and `from` to the inventory, or leave `--login` out",
            "`--login` needs the connection string of a client of PostgreSQL"
        ));
    }
    if netsplit_paths::needs(&cluster).is_empty() {
        return Err(miette!(
            help =
                "name all nodes, and the ports in [system], such as `ports = { client = 2379, peer = 2380 }`",
            "the inventory names no connection that netsplit could try"
        ));
    }
    let places = cluster.machines().iter().map(|machine| machine.transport.clone());
    let hosts: BTreeSet<Target> = places.filter(|place| !place.is_here()).collect();
    if !args.yes && !may_enter_pods(&hosts, &inventory)? {
        return Ok(ExitCode::Interrupted);
    }
    let (agent, away) = reachable_within(Some(SSH_TIMEOUT), &hosts, &inventory, &EventSink::discard());
    let mut result = check(cluster, &*agent, &away);
    result.conclude(args.strict);
    match args.format {
        Format::Table => print_wide_summary(|paint| terminal(&result, verbose > 0, width(), paint))?,
        Format::Json => print_json(&result)?,
        Format::Prometheus => print(&exposition(&result).text(Dialect::Prometheus).into_diagnostic()?)?,
    }
    Ok(ExitCode::of_findings([result.consequence]))
}

/// Asks the operator if a pod has no container of netsplit yet.
fn may_enter_pods(hosts: &BTreeSet<Target>, inventory: &Inventory) -> miette::Result<bool> {
    let mut new = Vec::new();
    for (pod, lacks) in
        at_once(hosts.iter().filter_map(Target::pod), |pod| (pod, lacks_watcher(pod, inventory)))
    {
        if lacks.map_err(refused)? {
            new.push(pod);
        }
    }
    if new.is_empty() {
        return Ok(true);
    }
    say(&format!(
        "netsplit adds an ephemeral container to each of these pods: {}. It gets no capability for cuts, and stays until its pod is replaced.",
        listed(new, ", ")
    ));
    ask(TO_THE_END)?
        .ok_or_else(|| miette!(help = "`--yes` agrees to this", "an operator can agree only on a terminal"))
}
