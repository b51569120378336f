//! A lab for one test, and the files that its runs read and write.

use std::{
    env, fs,
    ops::{ControlFlow, Deref},
    os::unix::process::CommandExt,
    path::{Path, PathBuf},
    process::{Child, Command, Output, Stdio},
    thread,
    time::Duration,
};

use netsplit_check::verdict::RunResult;
use netsplit_cut::{backend::datapath::Datapath, cut};
use netsplit_lab::{Lab, LabName, Layout, Machine, Options};
use netsplit_protocol::cut::CutStatus;
use netsplit_spec::cluster::Timings;
use rustix::process::{Signal, set_parent_process_death_signal};
use serde::de::DeserializeOwned;

use crate::{
    harness::{self, netsplit_command},
    second_try,
};

/// The name of a test's lab. When the name is dropped, the lab is removed, and so are the labs that netsplit has named after it.
pub(crate) struct Name(pub(crate) LabName);

/// Returns whether `netsplit lab status` finds the lab healthy, and not in maintenance mode.
pub(crate) fn is_healthy(lab: &Lab) -> bool {
    let name = lab.layout().name().as_str().to_owned();
    netsplit_command().args(["lab", "status", "--name", &name]).output().unwrap().status.success()
}

impl Name {
    pub(crate) fn new(what: &str) -> Self {
        Self(format!("test-{}-{what}", std::process::id()).parse().unwrap())
    }

    pub(crate) fn fast(&self) -> Options {
        Options { name: self.0.clone(), timings: Timings::FAST, ..Options::default() }
    }

    pub(crate) fn up(&self, options: &Options) -> Lab {
        assert_eq!(options.name, self.0, "only a lab of this name is removed");
        second_try::started(Lab::up(options, &mut |_| ControlFlow::Continue(())))
    }

    pub(crate) fn netsplit(&self, verb: &str) -> Command {
        let mut command = netsplit_command();
        command.args(["lab", verb, "--name", self.0.as_str()]).stdin(Stdio::null());
        command
    }

    pub(crate) fn exec(&self, host: &str, words: &[&str]) -> Output {
        self.netsplit("exec").args([host, "--"]).args(words).output().unwrap()
    }

    pub(crate) fn sql(&self, host: &str, query: &str) -> String {
        let output = self.exec(host, &["psql", "-XAtc", query]);
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap().trim_end().to_owned()
    }

    /// Returns the labs of this name that have a folder: the lab itself, and those of `--labs` and `--vary`.
    pub(crate) fn labs(&self) -> Vec<LabName> {
        let folders = fs::read_dir(Layout::labs()).into_iter().flatten().flatten();
        let labs = folders.filter_map(|folder| folder.file_name().to_str()?.parse().ok());
        labs.filter(|lab: &LabName| format!("{lab}-").starts_with(&format!("{}-", self.0))).collect()
    }

    /// Checks that no namespace, process or file of the lab is left, and no program of netsplit.
    pub(crate) fn assert_gone(&self) {
        let layout = Layout::of(&self.0);
        for target in layout.targets() {
            assert!(!target.namespace_path().exists(), "{target}");
        }
        assert!(!layout.root().exists());
        assert_eq!(datapaths_of(&layout), 0);
        assert_eq!(processes_of(&layout.root()), Vec::<String>::new());
    }
}

impl Drop for Name {
    fn drop(&mut self) {
        // A lab whose start failed has no folder, but it has logs.
        for lab in self.labs().iter().chain([&self.0]) {
            if thread::panicking() {
                keep_logs(lab);
            }
            if let Err(error) = Lab::remove(lab) {
                assert!(thread::panicking(), "the lab {lab} stays behind: {error}");
            }
        }
    }
}

/// Copies the logs of a lab's servers to `target/tmp/failed-labs`, so that they can explain why its test failed.
fn keep_logs(lab: &LabName) {
    let layout = Layout::of(lab);
    let kept = Path::new(env!("CARGO_TARGET_TMPDIR")).join("failed-labs").join(lab.as_str());
    let entries = |folder: PathBuf| fs::read_dir(folder).into_iter().flatten().flatten();
    for machine in entries(layout.root()).chain(entries(layout.failed())) {
        let folder = kept.join(machine.file_name());
        for log in entries(machine.path()).filter(|it| it.path().extension().is_some_and(|it| it == "log")) {
            let copied =
                fs::create_dir_all(&folder).and_then(|()| fs::copy(log.path(), folder.join(log.file_name())));
            if let Err(error) = copied {
                eprintln!("{} is lost: {error}", log.path().display());
            }
        }
    }
}

/// A lab with short timings that is up until it is dropped.
pub(crate) struct TestLab {
    lab: Lab,
    pub(crate) name: Name,
}

impl Deref for TestLab {
    type Target = Lab;

    fn deref(&self) -> &Lab {
        &self.lab
    }
}

impl TestLab {
    pub(crate) fn up(what: &str) -> Self {
        Self::with(what, |fast| fast)
    }

    pub(crate) fn with(what: &str, options: impl FnOnce(Options) -> Options) -> Self {
        let name = Name::new(what);
        Self { lab: name.up(&options(name.fast())), name }
    }

    pub(crate) fn leader(&self) -> String {
        self.status().unwrap().leader.unwrap()
    }

    /// Starts `netsplit run` for a scenario.
    pub(crate) fn start(&self, scenario: &Path, out: &Path) -> Child {
        let mut run = netsplit_command();
        run.arg("run").arg(scenario).arg("--cluster").arg(self.layout().inventory()).arg("--out").arg(out);
        spawn(run.stdout(Stdio::null()))
    }

    /// Runs a scenario to its end, and returns the exit code and the result.
    pub(crate) fn run(&self, scenario: &Path, out: &Path) -> (Option<i32>, RunResult) {
        let code = self.start(scenario, out).wait().unwrap().code();
        (code, result(out))
    }

    /// Returns a command that runs in the network of a machine, with the login of the lab. It starts no netsplit.
    pub(crate) fn on(&self, machine: &str, words: &[&str]) -> Command {
        let place = self.layout().target(Machine::named(machine).unwrap()).namespace_path();
        let login = self.inventory().postgres.as_ref().unwrap();
        let mut command = Command::new("nsenter");
        command.arg(format!("--net={}", place.display())).args(words).stderr(Stdio::null());
        command.env("PATH", path_with_postgres());
        command.envs([
            ("PGUSER", &login.user),
            ("PGPASSWORD", &login.password),
            ("PGDATABASE", &login.database),
        ]);
        command
    }

    /// Runs `patronictl` as an operator does, and returns what it printed.
    pub(crate) fn patronictl(&self, words: &[&str]) -> String {
        let output = self.name.exec("mon", &[&["patronictl"], words].concat());
        assert!(output.status.success(), "{words:?}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    /// Returns the cuts on the lab's machines.
    pub(crate) fn cuts(&self) -> Vec<CutStatus> {
        let targets = self.layout().targets();
        cut::status().unwrap().into_iter().filter(|cut| targets.contains(&cut.target)).collect()
    }

    /// Returns whether a machine of the lab has programs or maps of netsplit.
    pub(crate) fn has_datapath(&self) -> bool {
        datapaths_of(self.layout()) > 0
    }

    /// Sends a signal to Patroni on a node.
    pub(crate) fn signal_patroni(&self, node: &str, signal: Signal) {
        let host = Machine::named(node).unwrap();
        assert!(self.signal(host, self.pids(host).patroni.unwrap(), signal).unwrap());
    }
}

/// Starts a command that gets SIGTERM when the calling thread ends. So a test that fails leaves no run behind.
pub(crate) fn spawn(command: &mut Command) -> Child {
    // SAFETY: the closure makes one system call, and allocates nothing.
    unsafe { command.pre_exec(|| Ok(set_parent_process_death_signal(Some(Signal::TERM))?)) };
    command.spawn().unwrap()
}

/// Returns the folder with the programs of the PostgreSQL that labs use.
pub(crate) fn postgres_bin() -> String {
    netsplit_setup::find::postgres_bin().unwrap().display().to_string()
}

/// Returns a `PATH` with the real `psql`. Debian's is a Perl script that needs much more processor time.
pub(crate) fn path_with_postgres() -> String {
    format!("{}:{}:/usr/sbin:/sbin", postgres_bin(), env::var("PATH").unwrap())
}

/// Returns the path of a file that netsplit ships, such as `cuts/primary-5432-drop`.
pub(crate) fn shipped(file: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../policies").join(file).with_extension("toml")
}

/// Writes a scenario's file, and returns its path.
pub(crate) fn write(folder: &Path, name: &str, text: &str) -> PathBuf {
    let file = folder.join(name).with_extension("toml");
    fs::write(&file, text).unwrap();
    file
}

/// Reads the `result.json` of a run, a suite, a comparison or a hunt.
pub(crate) fn result<R: DeserializeOwned>(out: &Path) -> R {
    serde_json::from_str(&fs::read_to_string(out.join("result.json")).unwrap()).unwrap()
}

/// Runs `netsplit report`, which writes the reports of a directory again.
pub(crate) fn report(out: &Path) -> Output {
    netsplit_command().arg("report").arg(out).output().unwrap()
}

/// Waits until a run has written these words into a file.
pub(crate) fn wait_for_words(file: &Path, words: &str, limit: Duration) {
    let is_written = || fs::read_to_string(file).is_ok_and(|text| text.contains(words));
    harness::poll_until(&format!("{words} in {}", file.display()), limit, is_written);
}

/// Returns how many of the lab's machines have programs and maps of netsplit.
pub(crate) fn datapaths_of(layout: &Layout) -> usize {
    let targets = layout.targets();
    let datapaths = Datapath::all().unwrap();
    // The namespace of another process may vanish while netsplit looks at it.
    let found = datapaths.iter().filter_map(|datapath| datapath.installation().ok()?.target);
    found.filter(|target| targets.contains(target)).count()
}

/// Returns the command lines that contain this folder. Every daemon of a lab names a file in the lab's folder.
fn processes_of(folder: &Path) -> Vec<String> {
    let needle = format!("{}/", folder.display());
    let processes = fs::read_dir("/proc").unwrap().flatten();
    processes
        .filter_map(|process| fs::read(process.path().join("cmdline")).ok())
        .map(|line| String::from_utf8_lossy(&line).replace('\0', " "))
        .filter(|line| line.contains(&needle))
        .collect()
}

pub(crate) fn poll_until(what: &str, done: impl FnMut() -> bool) {
    harness::poll_until(what, Duration::from_mins(1), done);
}

/// Returns the address from which Patroni is connected to its PostgreSQL, or `socket`.
pub(crate) fn patroni_comes_from(name: &Name, host: &str) -> String {
    name.sql(
        host,
        "SELECT DISTINCT coalesce(host(client_addr), 'socket') FROM pg_stat_activity \
         WHERE application_name LIKE 'Patroni%'",
    )
}
