//! Creates a system's lab: runs each server's `init` and `start`, then `setup`, and waits until the cluster is healthy.

use std::{
    thread,
    time::{Duration, Instant},
};

use super::{
    SystemLab, SystemOptions,
    health::Health,
    servers::{named, runs},
};
use crate::{
    LabError, Layout, Machine, StartupStage,
    create::{BEAT, Progress, tail},
    distance::Distances,
    files, network,
    processes::{self, Exit},
    remove,
};
use netsplit_base::{clock::BootInstant, private::Owner};
use netsplit_history::Hopeless;
use netsplit_host::Shell;
use netsplit_setup::find;
use netsplit_spec::{
    cluster::{Inventory, Node, Server},
    document::list_of,
};

/// How long the last server must have run before the lab is up. Without `role` and `ready`, nothing else shows a server that ends at once.
const SETTLED: Duration = Duration::from_millis(500);

/// How often netsplit looks whether an `init` has ended.
const GLANCE: Duration = Duration::from_millis(10);

/// Makes the machines, starts the servers, and returns when the cluster is healthy. `patience` limits each `init`, and the wait at the end.
pub(crate) fn create(
    layout: &Layout,
    options: &SystemOptions,
    patience: Duration,
    mut progress: Progress<'_>,
) -> Result<Inventory, LabError> {
    progress.report(StartupStage::Network)?;
    let mut inventory = options.inventory(layout);
    let user = make_homes(layout, &inventory, options)?;
    if let Some(system) = &mut inventory.system {
        // The default depends on who calls netsplit, and the files stay those of this user.
        system.user.get_or_insert_with(|| user.uid.to_string());
    }
    let (nodes, sites): (Vec<_>, _) = (options.nodes().collect(), options.sites());
    let of_clients: Vec<_> = sites.iter().filter_map(|site| site.client).collect();
    // A lab finds its machines by their folders.
    of_clients.iter().try_for_each(|host| files::make_folder(user, &layout.folder(host.name)))?;
    network::create(layout, &[&nodes[..], &[Machine::MON], &of_clients].concat())?;
    if let Some(distances) = Distances::of(&options.set, &nodes, &sites) {
        let python = find::program("python3").ok_or_else(|| LabError::NoStart {
            what: "a round trip between sites needs python3".to_owned(),
            fix: "install it, or leave the round trip out".to_owned(),
        })?;
        distances.start(layout, &python)?;
    }
    let lab = SystemLab::new(layout, inventory.clone());
    Startup { lab: &lab, options, patience, progress, started: Vec::new() }.run()?;
    Ok(inventory)
}

/// Makes the folder of each node, and returns the user who owns them.
fn make_homes(layout: &Layout, cluster: &Inventory, options: &SystemOptions) -> Result<Owner, LabError> {
    let mut user = Owner::process();
    for node in &cluster.nodes {
        user = Shell::on(cluster, node).owner().map_err(|error| LabError::NoStart {
            what: format!("the lab's servers {error}"),
            fix: install(options).unwrap_or_else(|| "name a user that this machine has".to_owned()),
        })?;
        files::make_folder(user, &layout.folder(&node.name))?;
    }
    Ok(user)
}

/// Returns how to install the system's packages, if some are missing. Only a failed start asks, because the programs may come from elsewhere.
fn install(options: &SystemOptions) -> Option<String> {
    let missing =
        find::missing_packages(&options.description.system.packages).filter(|missing| !missing.is_empty())?;
    let missing = list_of(missing.iter().map(String::as_str), "and");
    Some(format!("this machine lacks {missing}: run `netsplit lab setup --system {}`", options.file))
}

/// A lab whose servers are being started.
struct Startup<'a, 'p> {
    lab: &'a SystemLab<'a>,
    options: &'a SystemOptions,
    patience: Duration,
    progress: Progress<'p>,
    started: Vec<(Server, &'a Node, Exit)>,
}

impl Startup<'_, '_> {
    fn run(&mut self) -> Result<(), LabError> {
        let lab = self.lab;
        for node in &lab.cluster.nodes {
            for server in lab.servers(node) {
                self.look(StartupStage::Servers)?;
                if let Some(init) = node.described(server).and_then(|spec| spec.init.as_ref()) {
                    let fix = "`init` has to end, and only the servers before it run; a server belongs into `start`";
                    self.run_to_its_end(("init", init), server.word(), node, fix)?;
                }
                self.started.push((server, node, lab.start(server, &node.name)?));
            }
        }
        if let Some((setup, first)) =
            self.options.description.system.setup.as_ref().zip(lab.cluster.nodes.first())
        {
            self.run_to_its_end(
                ("setup", setup),
                "setup",
                first,
                "`setup` has to end; a server belongs into `start`",
            )?;
        }
        let (began, mut hopeless) = (Instant::now(), Vec::<Hopeless>::new());
        loop {
            thread::sleep(BEAT);
            self.look(StartupStage::Health)?;
            let Health { views, problems } = lab.health();
            if problems.is_empty() && began.elapsed() >= SETTLED {
                return self.look(StartupStage::Health);
            }
            hopeless.resize_with(views.len(), Hopeless::default);
            let mut each = hopeless.iter_mut().zip(&views);
            let mend =
                each.find_map(|(own, view)| own.after(view, lab.cluster.failover(), BootInstant::now()));
            if mend.is_some() || began.elapsed() > self.patience {
                let (waited, seen) = (began.elapsed().min(self.patience).as_secs(), problems.join("\n    "));
                let logs = lab.layout.failed();
                let fix = mend
                    .map_or("compare `role` and `ready` with the servers' logs, which".to_owned(), |fix| {
                        format!("{fix}; the servers' logs")
                    });
                let fix = format!("{fix} are kept in {}", logs.display());
                return Err(LabError::NoStart {
                    what: format!("the cluster is not healthy after {waited} s:\n    {seen}"),
                    fix: install(self.options).unwrap_or(fix),
                });
            }
        }
    }

    /// Runs `init` of the server with this name, or `setup`. `if_late` is the fix for a command that does not end.
    fn run_to_its_end(
        &mut self,
        (key, text): (&str, &str),
        name: &str,
        node: &Node,
        if_late: &str,
    ) -> Result<(), LabError> {
        let (began, exit) = (Instant::now(), processes::watch(self.lab.spawn(text, name, node)?));
        let (what, fix) = loop {
            thread::sleep(GLANCE);
            self.look(StartupStage::Servers)?;
            match exit.get() {
                Some(status) if status.success() => return Ok(()),
                Some(status) => break (format!("failed ({status})"), format!("correct `{key}`")),
                None if began.elapsed() > self.patience => {
                    break (format!("did not end within {} s", self.patience.as_secs()), if_late.to_owned());
                }
                None => {}
            }
        };
        let of = if key == name { String::new() } else { format!(" of {name}") };
        Err(self.failed(name, node, &format!("`{key}`{of} on {} {what}", node.name), &fix))
    }

    /// Reports the progress. Returns an error if the lab is interrupted, or if a server has ended.
    fn look(&mut self, stage: StartupStage) -> Result<(), LabError> {
        self.progress.report(stage)?;
        for (server, node, exit) in &self.started {
            if let Some(status) = exit.get().filter(|_| !runs(*server, node)) {
                let what = format!("{} ended ({status}) before the lab was up", named(*server, node));
                let fix = if status.success() {
                    "let `start` keep the server in the foreground, or name its process in `program`"
                } else {
                    "correct `start`, or what `init` writes for it"
                };
                return Err(self.failed(server.word(), node, &what, fix));
            }
        }
        Ok(())
    }

    /// Returns the error for a server, with the end of its log.
    fn failed(&self, name: &str, node: &Node, what: &str, fix: &str) -> LabError {
        let log = self.lab.log(name, node);
        let fix = install(self.options).unwrap_or_else(|| fix.to_owned());
        LabError::NoStart {
            what: format!("{what}; the end of its log:\n{}", tail(&log)),
            fix: format!("{fix}; the whole log is kept in {}", remove::kept(self.lab.layout, &log).display()),
        }
    }
}
