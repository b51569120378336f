//! A real cluster for a test, and the command that people type.

use netsplit_model::cluster::Timings;
use std::{
    fs,
    ops::ControlFlow,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
};

use netsplit_agent::cut;
use netsplit_judge::verdict::RunResult;
use netsplit_lab::{Lab, LabMachine, LabName, Layout, Options};
use netsplit_model::{
    cluster::{Inventory, LocalConnection},
    cut::CutStatus,
};

use crate::lab::name::datapaths_of;

/// A fast lab for this process. It is removed at the end.
#[derive(Debug)]
pub(crate) struct Cluster(LabName);

impl Cluster {
    pub(crate) fn up(what: &str, local: LocalConnection) -> Self {
        let name: LabName = format!("test-{}-{what}", std::process::id()).parse().unwrap();
        let cluster = Self(name.clone());
        let options = Options { name, local, timings: Timings::FAST, ..Options::default() };
        Lab::up(&options, &mut |_| ControlFlow::Continue(())).unwrap_or_else(|error| panic!("{error}"));
        cluster
    }

    pub(crate) fn layout(&self) -> Layout {
        Layout::of(&self.0)
    }

    /// Returns the name of the leader.
    pub(crate) fn leader(&self) -> String {
        Lab::open(&self.0).unwrap().status().unwrap().leader.unwrap()
    }

    pub(crate) fn inventory(&self) -> Inventory {
        Inventory::load(&self.layout().inventory()).unwrap()
    }

    /// Starts `netsplit run` for a scenario.
    pub(crate) fn run(&self, scenario: &Path, out: &Path) -> Child {
        Command::new(env!("CARGO_BIN_EXE_netsplit"))
            .arg("run")
            .arg(scenario)
            .arg("--cluster")
            .arg(self.layout().inventory())
            .arg("--out")
            .arg(out)
            .stdout(Stdio::null())
            .spawn()
            .unwrap()
    }

    /// Runs a shipped scenario to its end, and returns the exit code and the result.
    pub(crate) fn judged(&self, scenario: &str, out: &Path) -> (Option<i32>, RunResult) {
        let code = self.run(&shipped(scenario), out).wait().unwrap().code();
        (code, result(out))
    }

    /// Returns the command `netsplit lab exec NODE -- psql`. It can be killed and waited for like psql itself.
    pub(crate) fn psql(&self, host: LabMachine, query: &str) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_netsplit"));
        command.args(["lab", "exec", "--name", self.0.as_str(), host.name(), "--"]);
        command.args(["psql", "-XAtqc", query]).stdin(Stdio::null()).stderr(Stdio::null());
        command
    }

    /// Returns the cuts on the lab's machines.
    pub(crate) fn cuts(&self) -> Vec<CutStatus> {
        let targets = self.layout().targets();
        let cuts = cut::status().unwrap();
        cuts.into_iter().filter(|cut| targets.contains(&cut.target)).collect()
    }

    /// Returns whether a machine of the lab has programs or maps of netsplit.
    pub(crate) fn has_datapath(&self) -> bool {
        datapaths_of(&self.layout()) > 0
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        let _ = Lab::remove(&self.0);
    }
}

/// Returns the file of a scenario that netsplit ships.
pub(crate) fn shipped(scenario: &str) -> PathBuf {
    let scenarios = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../policies/scenarios");
    scenarios.join(scenario).with_extension("toml")
}

/// Reads the `result.json` of a run.
pub(crate) fn result(out: &Path) -> RunResult {
    serde_json::from_str(&fs::read_to_string(out.join("result.json")).unwrap()).unwrap()
}
