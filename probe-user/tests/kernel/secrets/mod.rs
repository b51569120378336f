//! Plants a secret in each place that takes one, and runs each verb as `sudo` would. No output, no result and no argument of a process may
//! have a secret, and only the caller may read what netsplit has made.

mod files;

use std::{
    collections::BTreeSet,
    fs,
    os::unix::fs::{MetadataExt, PermissionsExt},
    path::{Path, PathBuf},
    process::Stdio,
    sync::atomic::{AtomicBool, Ordering},
    thread,
    time::Duration,
};

use clap::CommandFactory;

use crate::harness::{Pair, netsplit_command, output_of, words};
use files::{BROKEN, SECRET, WITNESS};

/// The user `nobody`, who has called `sudo`.
const CALLER: u32 = 65534;

/// The commands, each with the exit codes that show that it has done its work. Results go to `results`, and inventories to `found`.
const COMMANDS: &[(&str, &[i32])] = &[
    ("check cluster.toml lab.toml patroni.toml scenario.toml shop.toml", &[0]),
    ("discover NODES --system system.toml --out found/hosts.toml", &[0]),
    ("discover --plain NODES --force --out found/hosts.toml", &[0]),
    ("doctor --cluster cluster.toml", &[0, 1, 3]),
    ("doctor --cluster patroni.toml --format json", &[3]),
    ("paths --cluster cluster.toml", &[0, 1, 3]),
    ("paths --cluster patroni.toml --login --yes --format json", &[1, 3]),
    ("explain cut.toml --cluster patroni.toml", &[0]),
    ("apply cut.toml --cluster patroni.toml --for 1m -- true", &[0, 4]),
    ("status --cluster patroni.toml --format json", &[0]),
    ("revert abcdef --cluster patroni.toml", &[0, 2]),
    ("run scenario.toml --cluster cluster.toml --app shop.toml --dry-run", &[0]),
    ("run scenario.toml --cluster cluster.toml --app shop.toml --yes --logs --out results/run", &[0]),
    ("run scenario.toml wait.toml --cluster cluster.toml --yes --out results/suite", &[0]),
    ("run wait.toml --cluster patroni.toml --yes --out results/refused", &[3]),
    (
        "compare scenario.toml --cluster cluster.toml --vary step.2.wait=1s,2s --repeat 1 --yes --out results/compare",
        &[0],
    ),
    (
        "hunt --cluster cluster.toml --app shop.toml --may-destroy cluster --for 1s --out results/hunt",
        &[0, 1, 3],
    ),
    ("map --cluster cluster.toml --may-destroy cluster --for 1s --out results/map", &[0, 1, 3]),
    ("tune --like patroni.toml --outage 60s --survive 5s --out results/tune", &[3]),
    ("watch --cluster cluster.toml --writes --for 2s --format json --out results/watch", &[0]),
    ("watch --cluster patroni.toml --for 2s --out results/down", &[0, 1, 2, 3]),
    ("report results/run", &[0]),
    ("report results/run --format trace", &[0]),
    ("report results/suite --format json", &[0]),
    ("report results/run --against results/suite/scenario", &[0, 1]),
    ("client --to 127.0.0.1:9 --within 1s -- false", &[2, 3]),
    ("sandbox -- PROGRAM -vv node a --ports 7001 -- true", &[0]),
    ("node a --ports 7001 -- true", &[2]),
    ("lab up --system lab.toml --name LAB", &[0]),
    ("lab status --name LAB --format json", &[0]),
    ("run scenario.toml --name LAB --app shop.toml --out results/lab", &[0]),
    ("lab down --name LAB", &[0]),
];

/// The verbs that read no file of the user.
const WITHOUT_INPUT: [&str; 4] = ["completions", "examples", "man", "schema"];

#[test]
fn the_commands_have_each_verb() {
    let cli = netsplit::cli::Cli::command();
    let verbs: BTreeSet<_> =
        cli.get_subcommands().filter(|verb| !verb.is_hide_set()).map(clap::Command::get_name).collect();
    assert_eq!(verbs, COMMANDS.iter().map(|(line, _)| words(line)[0]).chain(WITHOUT_INPUT).collect());
}

#[test]
fn no_verb_shows_a_secret_or_makes_a_file_that_others_can_read() {
    let project = Project::new();
    let has_ended = AtomicBool::new(false);
    let (mut faults, processes) = thread::scope(|scope| {
        let watcher = scope.spawn(|| watch_processes(&has_ended));
        let faults = scope.spawn(|| project.run_all()).join();
        has_ended.store(true, Ordering::Relaxed);
        (faults.unwrap(), watcher.join().unwrap())
    });
    assert!(processes.contains(WITNESS), "no script was seen");
    faults.extend(processes.into_iter().filter(|arguments| arguments.contains(SECRET)));

    for result in paths_below(&project.path("results")) {
        faults.extend(not_private(&result));
        if result.is_file() {
            faults.extend(secret_in(&result.display().to_string(), &fs::read_to_string(&result).unwrap()));
        }
    }
    for inventory in ["found/hosts.toml", "found/hosts.toml.~1~"].map(|name| project.path(name)) {
        faults.extend(not_private(&inventory));
        assert!(fs::read_to_string(inventory).unwrap().contains("Zq7x-env"));
    }
    assert!(faults.is_empty(), "{}", faults.join("\n"));
}

struct Project {
    folder: tempfile::TempDir,
    pair: Pair,
    lab: String,
}

impl Project {
    fn new() -> Self {
        let (folder, pair) = (tempfile::tempdir().unwrap(), Pair::new());
        let project = Self { folder, pair, lab: format!("secrets{}", std::process::id()) };
        // The commands of the system run as the caller, and in a lab as its servers' user.
        for (name, mode) in [("", 0o755), ("found", 0o755), ("data", 0o777)] {
            fs::create_dir_all(project.path(name)).unwrap();
            fs::set_permissions(project.path(name), fs::Permissions::from_mode(mode)).unwrap();
        }
        fs::write(project.path("data/ids"), "").unwrap();
        fs::set_permissions(project.path("data/ids"), fs::Permissions::from_mode(0o666)).unwrap();

        let nodes =
            [("a", project.pair.node_target(), Pair::V4), ("b", project.pair.peer_target(), Pair::PEER_V4)]
                .map(|(name, target, address)| {
                    format!("[[node]]\nname = '{name}'\ntransport = '{target}'\naddress = '{address}'\n")
                });
        let good = files::good(&nodes.concat(), project.path("data").to_str().unwrap());
        for (name, text) in good.iter().map(|(name, text)| (*name, text.as_str())).chain(BROKEN) {
            fs::write(project.path(name), text).unwrap();
        }
        project
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Returns what is wrong with the outputs.
    fn run_all(&self) -> Vec<String> {
        let mut faults = Vec::new();
        for (name, _) in BROKEN {
            for verb in
                ["check", "check --format json", "run --dry-run --cluster cluster.toml", "doctor --cluster"]
            {
                faults.extend(self.run(&format!("{verb} {name}"), &[2]));
            }
        }
        for (line, codes) in COMMANDS {
            faults.extend(self.run(line, codes));
        }
        faults
    }

    fn run(&self, line: &str, codes: &[i32]) -> Vec<String> {
        let nodes = format!("{} {}", self.pair.node_target(), self.pair.peer_target());
        let line = line.replace("NODES", &nodes).replace("LAB", &self.lab);
        let line = line.replace("PROGRAM", env!("CARGO_BIN_EXE_netsplit"));
        let mut command = netsplit_command();
        command.arg("-vv").args(words(&line)).current_dir(&self.folder).stdin(Stdio::null());
        let output =
            output_of(command.env("SUDO_UID", CALLER.to_string()).env("SUDO_GID", CALLER.to_string()));
        let mut faults = Vec::from_iter(secret_in(&line, &format!("{}{}", output.out, output.err)));
        if !output.code.is_some_and(|code| codes.contains(&code)) {
            let last: Vec<_> = output.err.lines().rev().take(10).collect();
            faults.push(format!("`{line}` ended with {:?}: {last:#?} {}", output.code, output.out));
        }
        faults
    }
}

impl Drop for Project {
    fn drop(&mut self) {
        output_of(netsplit_command().args(["lab", "down", "--name", &self.lab]));
    }
}

/// Returns the arguments of each process that it has seen, as each user of the machine can read them.
fn watch_processes(has_ended: &AtomicBool) -> BTreeSet<String> {
    let mut seen = BTreeSet::new();
    while !has_ended.load(Ordering::Relaxed) {
        for process in fs::read_dir("/proc").unwrap().flatten() {
            if let Ok(arguments) = fs::read(process.path().join("cmdline")) {
                seen.insert(String::from_utf8_lossy(&arguments).replace('\0', " ").trim().to_owned());
            }
        }
        thread::sleep(Duration::from_millis(50));
    }
    seen
}

/// Returns a path, and all that is below it.
fn paths_below(path: &Path) -> Vec<PathBuf> {
    let mut all = vec![path.to_owned()];
    if path.is_dir() {
        for entry in fs::read_dir(path).unwrap() {
            all.extend(paths_below(&entry.unwrap().path()));
        }
    }
    all
}

fn secret_in(what: &str, text: &str) -> Option<String> {
    text.lines().find(|line| line.contains(SECRET)).map(|line| format!("{what}: {line}"))
}

fn not_private(path: &Path) -> Option<String> {
    let found = fs::metadata(path).unwrap();
    let (mode, owner) = (found.mode() & 0o777, found.uid());
    let is_private = [0o600, 0o700].contains(&mode) && owner == CALLER;
    (!is_private).then(|| format!("{} has the mode {mode:o} and the owner {owner}", path.display()))
}
