//! Repairs a lab after a scenario, without changing what works.

use std::time::{Duration, Instant};

use rustix::process::Signal;

use super::{
    Lab, LabError, LabProgress, Options, Settings, SystemOptions,
    layout::Machine,
    lifecycle::{machines, signal},
    network, processes,
};
use netsplit_node::act::scripts_left;
use netsplit_spec::cluster::Healed;

impl Lab {
    /// Returns the options with which the lab was created.
    pub fn options(&self) -> Options {
        let facts = self.inventory().lab.as_ref();
        let plain = Options::default();
        Options {
            name: self.layout().name().clone(),
            timings: self.first_cluster().timings,
            local: facts.and_then(|facts| facts.local).unwrap_or(plain.local),
            etcd: self.etcd_members(),
            watchdog: self.has_watchdog(),
            settings: facts.map_or_default(Settings::of),
            patroni: facts.and_then(|facts| facts.patroni.clone()).unwrap_or_else(|| plain.patroni.clone()),
            system: SystemOptions::of(self.inventory()),
            patience: plain.patience,
        }
    }

    /// Undoes what scenarios do to a lab, and waits until it is as healthy as after [`Lab::up`].
    ///
    /// It brings links up, resumes stopped processes (SIGSTOP), runs each `undo` that a killed run has left, and starts the servers that do not
    /// run. In Patroni's lab, it also ends maintenance mode. Cuts stay in force.
    ///
    /// After `patience` it returns [`LabError::Unhealthy`], which names what is wrong. For another system than Patroni, it waits for a
    /// few times `failover` at most. If `stop` returns true, it returns [`LabError::NotHealed`]. Repairs made until then are kept.
    pub fn heal(&self, patience: Duration, stop: &(dyn Fn() -> bool + Sync)) -> Result<Healed, LabError> {
        let began = Instant::now();
        let mut repaired = self.bring_links_up()?;
        repaired.extend(self.resume_stopped()?);
        repaired.extend(self.undo_scripts()?);
        match self.of_system() {
            Some(system) => system.heal(began, repaired, patience, stop),
            None => self.heal_patroni(began, repaired, patience, stop),
        }
    }

    /// Replaces the lab by a new one with the same name and options. All its data is lost.
    ///
    /// `listener` gets the progress as in [`Lab::up`]. If the new lab cannot be created, no lab is left.
    pub fn rebuild(
        self,
        listener: &mut (dyn FnMut(LabProgress) -> std::ops::ControlFlow<()> + Send),
    ) -> Result<Self, LabError> {
        let options = self.options();
        self.down()?;
        Self::up(&options, listener)
    }

    fn undo_scripts(&self) -> Result<Vec<String>, LabError> {
        let undone = scripts_left(&self.layout().targets_of(&machines(self.layout())), true);
        if undone.failed.is_empty() {
            return Ok(undone.done);
        }
        let problems = undone.failed.iter().map(ToString::to_string).collect();
        Err(LabError::Unhealthy { name: self.layout().name().clone(), waited_s: 0, problems })
    }

    fn bring_links_up(&self) -> Result<Vec<String>, LabError> {
        let mut repaired = Vec::new();
        for Machine { name: host, .. } in machines(self.layout()) {
            let target = self.layout().namespace(host);
            for interface in network::links_down(&target)? {
                network::switch_link(&target, interface, true)?;
                repaired.push(format!("brought {interface} of {host} up"));
            }
        }
        Ok(repaired)
    }

    fn resume_stopped(&self) -> Result<Vec<String>, LabError> {
        let mut repaired = Vec::new();
        for Machine { name: host, .. } in machines(self.layout()) {
            let target = self.layout().namespace(host);
            let mut names: Vec<String> = Vec::new();
            for pid in processes::stopped_in(&target) {
                let name = processes::name(pid);
                if signal(&target, pid, Signal::CONT)? && !names.contains(&name) {
                    repaired.push(format!("resumed {name} on {host}"));
                    names.push(name);
                }
            }
        }
        Ok(repaired)
    }
}
