//! Selects the cluster of a run: an existing one, or a lab for this run only.

use miette::{IntoDiagnostic, miette};
use rustix::process::geteuid;

use super::{
    applications::{self, ApplicationArgs},
    briefing::agreed,
    installed::setting_of_patroni,
    slots::refuse_loss_of_slots,
};
use crate::{
    agents::{HostConnector, check_whereabouts, located},
    cli::{
        cluster::{ClusterArgs, report},
        interrupt::Interrupt,
        lab::{LabChoice, LikeArgs, Preset, SystemArgs, warnings::warn_of_settings},
        logs::LogArgs,
        protect::ProtectArgs,
        sandbox::isolate,
    },
    pool::{Labs, like},
};
use netsplit_host::isolation;
use netsplit_lab::{EtcdMembers, Lab, LabName, Occupied, Options, Setting, Settings};
use netsplit_protocol::{agent::Agent, cut::BackendChoice};
use netsplit_run::runner::Cutting;
use netsplit_scenario::PreparedScenario;
use netsplit_spec::{
    cluster::{Inventory, LocalConnection, lab_setting},
    secrets::KNOWN,
};

/// The cluster, and the addresses on it that no cut may touch.
#[derive(Debug, clap::Args)]
#[command(group(clap::ArgGroup::new("own_lab").args(["lab", "like", "system"]).conflicts_with("cluster")))]
#[command(mut_arg("nodes", |nodes| nodes.requires("own_lab").conflicts_with("cluster")))]
#[command(mut_arg("sites", |sites| sites.requires("own_lab").conflicts_with("cluster")))]
#[command(mut_arg("round_trip", |time| time.requires("own_lab").conflicts_with("cluster")))]
pub(in crate::cli) struct RunClusterArgs {
    #[command(flatten)]
    standing: ClusterArgs,
    /// Make a lab with these timings for this run, named by `--name`, and always remove it at the end.
    #[arg(long, value_enum, value_name = "TIMINGS")]
    lab: Option<Preset>,
    #[command(flatten)]
    like: LikeArgs,
    #[command(flatten)]
    system: SystemArgs,
    /// With --lab or --like: how Patroni reaches its own PostgreSQL.
    #[arg(long, value_enum, requires = "own_lab", conflicts_with = "system")]
    local: Option<LocalConnection>,
    /// With --lab or --like: Patroni's version, as installed under /var/lib/netsplit/patroni.
    #[arg(long, value_name = "VERSION", requires = "own_lab", conflicts_with = "system")]
    patroni: Option<String>,
    /// With --lab or --like: reset a node whose leading Patroni hangs, as a hardware watchdog does.
    #[arg(long, requires = "own_lab", conflicts_with = "system")]
    watchdog: bool,
    /// With --lab or --like: the number of etcd members.
    #[arg(long, value_enum, requires = "own_lab", conflicts_with = "system")]
    etcd: Option<EtcdMembers>,
    /// With --lab or --like: a setting, as `netsplit lab up --set` takes it, for example `synchronous_mode=true`. With --system: a variable of its `env`.
    #[arg(long, value_name = "KEY=VALUE", requires = "own_lab")]
    set: Vec<Setting>,
    /// With --lab or --like: give a node one of Patroni's tags, for example `pg3.nofailover=true`.
    #[arg(long, value_name = "NODE.TAG=VALUE", value_parser = Setting::tag, requires = "own_lab", conflicts_with = "system")]
    tag: Vec<Setting>,
    #[command(flatten)]
    pub(in crate::cli) applications: ApplicationArgs,
    #[command(flatten)]
    logs: LogArgs,
    /// Begin without a question on a cluster that netsplit did not make.
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    protect: ProtectArgs,
}

impl RunClusterArgs {
    /// Starts to catch signals. Before that, a user who is not root gets namespaces in which the lab of `--system` needs no root.
    ///
    /// Call it before any thread starts.
    pub(in crate::cli) fn begin(&self) -> miette::Result<Interrupt> {
        if !geteuid().is_root() && self.options("run")?.is_some_and(|lab| lab.system.is_some()) {
            isolate()?;
            isolation::continue_as_child().into_diagnostic()?;
        }
        Interrupt::catch().into_diagnostic()
    }

    /// Returns the existing cluster, and reserves it for this run if it is a lab. With `--lab` or `--system`, returns a lab that is still to be
    /// made and is named after `purpose`, or several with numbered names.
    pub(in crate::cli) fn labs<'s>(
        &self,
        purpose: &str,
        numbered: Option<u32>,
        backend: BackendChoice,
        stop: &'s (dyn Fn() -> bool + Sync),
    ) -> miette::Result<(Vec<Labs<'s>>, Option<Occupied>)> {
        let cutting = self.protect.cutting(backend)?;
        let applications = self.applications.all()?;
        applications::reach(applications)?;
        let with_applications = |mut labs: Labs<'s>| {
            labs.applications = applications.to_vec();
            labs.chosen_logs = self.logs.choice();
            labs
        };
        let Some(options) = self.options(purpose)? else {
            let (inventory, occupied) = self.standing()?;
            return Ok((vec![with_applications(Labs::on(inventory, cutting, stop))], occupied));
        };
        warn_of_settings(&options);
        let of = |options| with_applications(Labs::of(options, cutting.clone(), stop));
        let Some(count) = numbered else { return Ok((vec![of(options)], None)) };
        Ok(((1..=count).map(|number| of(options.numbered(number))).collect(), None))
    }

    /// Returns whether the operator agrees to what the scenarios will do. `reserved` is the agent of a cluster that netsplit did not make.
    ///
    /// Fails if they can lose a slot, because no answer allows that.
    pub(in crate::cli) fn agrees<'p>(
        &self,
        scenarios: impl Iterator<Item = &'p PreparedScenario>,
        labs: &[Labs<'_>],
        reserved: Option<&dyn Agent>,
    ) -> miette::Result<bool> {
        let scenarios: Vec<_> = scenarios.collect();
        if let Some(cluster) = labs.first().and_then(Labs::main) {
            refuse_loss_of_slots(&scenarios, cluster, reserved)?;
        }
        let asked = labs.first().and_then(|labs| Some((labs, labs.given.as_ref()?, reserved?)));
        asked.map_or(Ok(true), |(labs, cluster, agent)| {
            let mut applications = labs.applications.clone();
            for application in labs.varied.values() {
                if !applications.contains(application) {
                    applications.push(application.clone());
                }
            }
            agreed(
                scenarios.into_iter(),
                cluster,
                &HostConnector { applications, logs: labs.logs() },
                &labs.cutting,
                agent,
                self.yes,
                labs.stop,
            )
        })
    }

    /// Returns the settings for the cuts of a run.
    pub(in crate::cli) fn cutting(&self, backend: BackendChoice) -> miette::Result<Cutting> {
        self.protect.cutting(backend)
    }

    /// Refuses scenarios and applications with a name that the cluster does not have, or with cuts that do not fit. Asks no host, and makes no lab.
    pub(in crate::cli) fn refuse_mistakes<'p>(
        &self,
        scenarios: impl Iterator<Item = &'p PreparedScenario>,
    ) -> miette::Result<()> {
        let cluster = self.planned()?;
        let mut scenarios: Vec<_> = scenarios.collect();
        let mut with_clients = cluster.clone();
        for scenario in scenarios.iter().map(|prepared| prepared.scenario()) {
            // A refusal can quote a step.
            KNOWN.learn(|secrets| secrets.add_scenario(&scenario.text));
            with_clients = with_clients.with_clients(&scenario.clients);
        }
        applications::refuse_mistakes(self.applications.all()?, &with_clients)?;
        // A suite leaves such a scenario out.
        if let Some(system) = cluster.system.as_ref().filter(|_| scenarios.len() > 1) {
            scenarios.retain(|prepared| setting_of_patroni(prepared, system).is_none());
        }
        for scenario in scenarios.iter().map(|prepared| prepared.scenario()) {
            let Some(mut system) = cluster.system.clone() else { break };
            let known = scenario.lab.set.iter().try_for_each(|setting| system.set(setting));
            known.map_err(|why| miette!("`{}` cannot run: {why}", scenario.id))?;
        }
        let main = self.options("run")?;
        let of_patroni = main.as_ref().filter(|it| it.system.is_none());
        let mut all = scenarios.into_iter().flat_map(|prepared| {
            // A scenario's own lab can have other nodes.
            let own = of_patroni.map(|main| like(main, &prepared.scenario().lab).inventory());
            // So can its sites. A cluster that is no lab leaves such a scenario out.
            let has_own_sites =
                prepared.scenario().lab.set.iter().any(|setting| lab_setting::is_of_sites(setting));
            let on = own.as_ref().unwrap_or(&cluster);
            let mut mistakes = prepared.mistakes(Some(on));
            if own.is_some() || !has_own_sites {
                mistakes.extend(prepared.mistakes_with_sites(on));
            }
            mistakes.into_iter().map(|mistake| (&prepared.scenario().id, mistake))
        });
        let Some((id, first)) = all.next() else { return Ok(()) };
        let more = all.filter(|(other, mistake)| *other != id || *mistake != first);
        let more: Vec<_> =
            more.map(|(id, mistake)| format!("\nalso in `{id}`, {mistake}; {}", mistake.fix)).collect();
        Err(miette!(help = format!("{}{}", first.fix, more.concat()), "`{id}` cannot run: {first}"))
    }

    /// Returns the existing cluster, or the lab as it will be. Asks no host, and makes no lab.
    pub(in crate::cli) fn planned(&self) -> miette::Result<Inventory> {
        self.options("run")?.map_or_else(|| self.written(), |lab| Ok(lab.inventory()))
    }

    /// Returns the existing cluster, with today's addresses.
    pub(in crate::cli) fn inventory(&self) -> miette::Result<Inventory> {
        located(&self.written()?)
    }

    /// Returns the existing cluster as its file describes it.
    fn written(&self) -> miette::Result<Inventory> {
        let inventory = Inventory::load(&self.standing.inventory().map_err(report)?)?;
        check_whereabouts(inventory.machines())?;
        Ok(inventory)
    }

    /// Returns the existing cluster, and reserves it for this process if it is a lab.
    fn standing(&self) -> miette::Result<(Inventory, Option<Occupied>)> {
        let inventory = self.inventory()?;
        // If the lab of this inventory no longer exists, the code that connects to the cluster reports the problem.
        let lab = LabName::of(&inventory).and_then(|name| Lab::open(&name).ok());
        let occupied = lab.map(|lab| lab.occupy()).transpose().map_err(report)?;
        Ok((inventory, occupied))
    }

    /// Returns the options of the lab for `--lab`, `--like` or `--system`. Without `--name` the lab is named after `purpose`.
    pub(in crate::cli) fn options(&self, purpose: &str) -> miette::Result<Option<Options>> {
        let set = self.system.with_sites(&self.set)?;
        let system = self.system.options(&set)?;
        let twin = self.like.twin()?;
        if self.lab.is_none() && system.is_none() && twin.is_none() {
            return Ok(None);
        }
        let name = match &self.standing.lab.name {
            Some(name) => name.clone(),
            None => {
                format!("{purpose}-{}", std::process::id()).parse().map_err(|error: String| miette!(error))?
            }
        };
        let choice = LabChoice {
            preset: self.lab,
            twin,
            system,
            nodes: self.system.nodes,
            local: self.local,
            patroni: self.patroni.clone(),
            watchdog: self.watchdog,
            etcd: self.etcd,
            settings: Settings { dynamic: set, tags: self.tag.clone() },
        };
        choice.options(name).map(Some)
    }
}
