//! Tests `netsplit paths` on labs, against iptables and psql.

mod costs;
mod findings;
mod logins;

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

use crate::{
    fixture::{TestLab, poll_until},
    harness::{json, netsplit, run, run_line},
};
use netsplit_lab::Machine;
use netsplit_spec::cluster::Inventory;

struct Cluster {
    lab: TestLab,
    primary: String,
    standbys: [String; 2],
    /// Replaces the inventory of the lab.
    inventory: Option<tempfile::NamedTempFile>,
}

fn address(machine: &str) -> String {
    Machine::named(machine).unwrap().address.to_string()
}

impl Cluster {
    fn up(what: &str, settings: &[&str]) -> Self {
        Self::with_tags(what, settings, &[])
    }

    fn with_tags(what: &str, settings: &[&str], tags: &[&str]) -> Self {
        let lab = TestLab::with(what, |mut options| {
            options.settings.tags = tags.iter().map(|tag| netsplit_lab::Setting::tag(tag).unwrap()).collect();
            options.settings.dynamic = settings.iter().map(|setting| setting.parse().unwrap()).collect();
            options
        });
        let primary = lab.leader();
        let others = ["pg1", "pg2", "pg3"].into_iter().filter(|node| *node != primary);
        let standbys = others.map(str::to_owned).collect::<Vec<_>>().try_into().unwrap();
        lab.name.sql(&primary, "CREATE TABLE rows ()");
        let cluster = Self { lab, primary, standbys, inventory: None };
        assert_eq!(cluster.findings("seen"), [""; 0]);
        cluster
    }

    fn namespace(&self, machine: &str) -> String {
        format!("netsplit-{}-{machine}", self.lab.name.0)
    }

    fn on(&self, machine: &str, line: &str) {
        run_line(&format!("ip netns exec {} {line}", self.namespace(machine)));
    }

    fn rule(&self, from: &str, to: &str, port: u16, rest: &str) {
        self.on(to, &format!("iptables -w -A INPUT -s {} -p tcp --dport {port} {rest}", address(from)));
    }

    fn close(&self, from: &str, to: &str, port: u16) {
        self.rule(from, to, port, "-j DROP");
    }

    fn open(&self, machine: &str) {
        self.on(machine, "iptables -w -F INPUT");
    }

    fn change_inventory(&mut self, change: impl FnOnce(&mut Inventory)) {
        let (mut inventory, file) = (self.lab.inventory().clone(), tempfile::NamedTempFile::new().unwrap());
        change(&mut inventory);
        std::fs::write(&file, toml::to_string(&inventory).unwrap()).unwrap();
        self.inventory = Some(file);
    }

    /// Returns the JSON of `netsplit paths`, and its exit code.
    fn result(&self, options: &[&str]) -> (Value, i32) {
        let (option, cluster) = match &self.inventory {
            Some(file) => ("--cluster", file.path().to_str().unwrap()),
            None => ("--name", self.lab.name.0.as_str()),
        };
        let output = netsplit(&[&["paths", option, cluster, "--format", "json"], options].concat());
        (json(&output.out), output.code.unwrap())
    }

    fn paths(&self) -> Vec<Value> {
        let (result, exit_code) = self.result(&[]);
        let paths = result["paths"].as_array().unwrap().clone();
        let not_open = paths.iter().filter(|path| path["state"] != "open");
        let code = not_open.map(|path| if path["state"] == "unknown" { 3 } else { 1 }).min().unwrap_or(0);
        let has_warning = result["warnings"] != serde_json::json!([]);
        assert!(exit_code == code || has_warning && exit_code != 0 && code != 1, "{result:#}");
        paths
    }

    /// Returns one field of each path that is not open. The primary is called `P`, and the standbys `A` and `B`.
    fn findings(&self, field: &str) -> Vec<String> {
        let line = |path: &Value| {
            let line =
                format!("{} {}:{} {}", path["from"], path["to"], path["port"], path[field]).replace('"', "");
            line.replace(&self.primary, "P").replace(&self.standbys[0], "A").replace(&self.standbys[1], "B")
        };
        let mut lines: Vec<_> =
            self.paths().iter().filter(|path| path["state"] != "open").map(line).collect();
        lines.sort();
        lines
    }

    fn kill_all_on(&self, machine: &str) {
        for pid in run("ip", &["netns", "pids", &self.namespace(machine)]).lines() {
            let _ = kill_process(Pid::from_raw(pid.parse().unwrap()).unwrap(), Signal::KILL);
        }
    }

    /// Returns the answer of psql, or `None` after an error or five seconds.
    fn psql(&self, from: &str, connect: &str, query: &str) -> Option<String> {
        let output = self.lab.on(from, &["timeout", "5", "psql", "-XAtc", query, connect]).output().unwrap();
        output.status.success().then(|| String::from_utf8(output.stdout).unwrap().trim().to_owned())
    }

    fn ask(&self, node: &str, query: &str) -> Option<String> {
        self.psql(node, "host=127.0.0.1", query)
    }

    fn is_primary(&self, node: &str) -> bool {
        self.ask(node, "SELECT pg_is_in_recovery()").as_deref() == Some("f")
    }

    fn promoted(&self) -> Option<&String> {
        self.standbys.iter().find(|node| self.is_primary(node))
    }

    fn fail_over(&self) -> &str {
        self.kill_all_on(&self.primary);
        poll_until("a new primary", || self.promoted().is_some());
        self.promoted().unwrap()
    }

    fn client_writes(&self) -> bool {
        self.psql("mon", &self.lab.inventory().written_to(), "INSERT INTO rows DEFAULT VALUES").is_some()
    }

    /// Puts a line that rejects at the beginning of a node's `pg_hba.conf`, without a reload.
    fn reject_in_hba(&self, node: &str, database: &str, from: &str) {
        let file = self.ask(node, "SHOW hba_file").unwrap();
        let lines = std::fs::read_to_string(&file).unwrap();
        std::fs::write(file, format!("host {database} all {}/32 reject\n{lines}", address(from))).unwrap();
    }
}
