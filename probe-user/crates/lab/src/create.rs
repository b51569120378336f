//! Creates a lab: claims its name, makes its network, and removes everything again if its servers do not come up.

use std::{
    fs,
    ops::ControlFlow,
    path::Path,
    time::{Duration, Instant},
};

use super::{
    Lab, LabError, LabProgress, Layout, Options, StartupStage, files,
    lifecycle::{Presence, check_rights, presence},
    patroni::{self, servers::Servers},
    remove, system,
};
use netsplit_spec::cluster::Inventory;

/// A callback that gets the lab's progress. It can ask to stop.
type Listener<'a> = &'a mut (dyn FnMut(LabProgress) -> ControlFlow<()> + Send);

/// How often the cluster is asked whether it is healthy. Each answer takes processor time from the cluster.
pub(crate) const BEAT: Duration = Duration::from_millis(250);

/// How many lines of a log an error shows.
const TAIL: usize = 12;

impl Lab {
    /// Creates a lab and returns when it is healthy. Patroni's lab then has one leader and replicas that stream on its timeline, and
    /// `HAProxy` has found them. Another system's has one leader and only followers, and `ready` succeeds on each node. If that fails,
    /// everything is removed again.
    ///
    /// `listener` gets the progress several times a second. If it returns [`ControlFlow::Break`], the attempt ends
    /// ([`LabError::Interrupted`]).
    pub fn up(options: &Options, listener: Listener<'_>) -> Result<Self, LabError> {
        check_rights()?;
        let progress = Progress { listener, started: Instant::now() };
        options.check()?;
        if let Some(system) = &options.system {
            return Self::make(options, |layout| system::create(layout, system, options.patience, progress));
        }
        let servers = Servers::of_lab(options)?;
        Self::make(options, |layout| patroni::create(layout, servers, options, progress))
    }

    /// `start` makes the machines, and returns their inventory when the cluster is healthy.
    fn make(
        options: &Options,
        start: impl FnOnce(&Layout) -> Result<Inventory, LabError>,
    ) -> Result<Self, LabError> {
        let layout = Layout::of(&options.name);
        claim(&layout)?;
        let unfinished = Unfinished { layout: &layout };
        let inventory = start(&layout).inspect_err(|error| {
            if matches!(error, LabError::Died { .. } | LabError::Timeout { .. } | LabError::NoStart { .. }) {
                remove::keep_logs(&layout);
            }
        })?;
        let inventory = Inventory { sites: options.sites(), ..inventory };
        inventory.save(&layout.inventory())?;
        std::mem::forget(unfinished);
        Ok(Self::new(layout, inventory))
    }
}

/// The progress of a lab that is being created.
pub(crate) struct Progress<'a> {
    listener: Listener<'a>,
    pub started: Instant,
}

impl Progress<'_> {
    /// Tells the listener. Returns an error if it asks to stop.
    pub(crate) fn report(&mut self, stage: StartupStage) -> Result<(), LabError> {
        match (self.listener)(LabProgress { stage, elapsed: self.started.elapsed() }) {
            ControlFlow::Continue(()) => Ok(()),
            ControlFlow::Break(()) => Err(LabError::Interrupted),
        }
    }
}

/// Claims the lab's name: the process that creates its folder owns it.
fn claim(layout: &Layout) -> Result<(), LabError> {
    let name = || layout.name().clone();
    match presence(layout) {
        Presence::Absent => {}
        Presence::Up => return Err(LabError::Exists(name())),
        Presence::Partial => return Err(LabError::Remains(name())),
    }
    if !files::make_lab_folder(layout)? {
        // Another `up` was faster.
        return Err(LabError::Remains(name()));
    }
    let _ = fs::remove_dir_all(layout.failed());
    Ok(())
}

/// A guard that removes the lab when dropped, so that an error or a panic leaves nothing behind.
struct Unfinished<'a> {
    layout: &'a Layout,
}

impl Drop for Unfinished<'_> {
    fn drop(&mut self) {
        if let Err(error) = remove::remove(self.layout) {
            tracing::error!(%error, "a half-made lab could not be removed; `netsplit lab down` tries again");
        }
    }
}

/// Returns the last lines of a log, indented.
pub(crate) fn tail(log: &Path) -> String {
    let text = fs::read(log).map_or_default(|bytes| String::from_utf8_lossy(&bytes).into_owned());
    let lines: Vec<_> = text.lines().collect();
    let from = lines.len().saturating_sub(TAIL);
    if lines.is_empty() {
        "    (it is empty)".to_owned()
    } else {
        format!("    {}", lines[from..].join("\n    "))
    }
}
