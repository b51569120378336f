//! Runs the operator's own commands: those of `[system]`, and those of expectations.
//!
//! A command runs in its node's network namespace, and in a container also with the container's files and processes. It runs as the user who
//! has logged in, and without the capabilities with which netsplit cuts. It ends with its time limit, and with the agent.

use std::{
    collections::BTreeMap,
    fs::File,
    io::{self, Read, Seek},
    os::unix::process::{CommandExt, ExitStatusExt},
    path::{Path, PathBuf},
    process::{Child, Command, ExitStatus, Stdio},
    time::Duration,
};

use rustix::{
    fs::{MemfdFlags, memfd_create},
    process::{Pid, Signal, kill_process_group},
};

use crate::{
    Ended, NoResult, Process, last_line, on_own_thread, script, user::Identity, with_addresses_now, within,
};
use netsplit_base::{errors::in_a_line, private::Owner};
use netsplit_spec::{
    cluster::{Inventory, Node, Target},
    system::RunNumber,
};

/// Runs its first argument, and kills its whole process group when its input closes. The kernel closes that pipe if the agent is killed.
const GUARD: &str = r#"exec 3<&0 </dev/null
{ read -r _ <&3; kill -9 0; } &
guard=$!
/bin/sh -c "$1" 3<&-
code=$?
kill "$guard"
wait "$guard" 2>/dev/null
exit "$code""#;

/// Does the same for a command that reads the input itself. The last line on stderr is its exit code, after [`EXIT`].
const RELAY: &str = r#"[ -z "$2" ] || cd "$2" 2>/dev/null
{ trap '' PIPE; while IFS= read -r line; do printf '%s\n' "$line"; done 2>/dev/null; kill -9 0; } |
{ /bin/sh -c "$1"; printf '\n%s%s\n' "$3" "$?" >&2; kill -9 0; }"#;

/// What stands before the exit code of a command that was [kept running](Shell::keep_running).
pub const EXIT: &str = "netsplit: exit code ";

/// The variables that have addresses of nodes.
const WITH_ADDRESSES: [&str; 5] =
    ["NETSPLIT_ADDRESS", "NETSPLIT_FIRST", "NETSPLIT_NODES", "NETSPLIT_MEMBERS", "NETSPLIT_CONNECT"];

/// The variables that name one node.
pub const OF_ONE_NODE: [&str; 4] = ["NETSPLIT_NODE", "NETSPLIT_ADDRESS", "NETSPLIT_INDEX", "NETSPLIT_DIR"];

/// The most output that a command may have, in bytes. That is four million ids.
const MOST_OUTPUT: u64 = 64 << 20;

/// The place, the user and the variables of a command.
#[derive(Clone, Debug)]
pub struct Shell {
    place: Target,
    user: Option<String>,
    folder: Option<PathBuf>,
    variables: BTreeMap<String, String>,
    /// Whether root keeps netsplit's capabilities.
    keeps_rights: bool,
}

impl Shell {
    /// Returns the shell for commands that run on a node, and are about it.
    pub fn on(cluster: &Inventory, node: &Node) -> Self {
        Self { folder: node.dir.clone(), ..Self::towards(cluster, node, &node.transport) }
    }

    /// Returns the shell for commands that run at a place, and are about a node.
    pub fn towards(cluster: &Inventory, node: &Node, place: &Target) -> Self {
        let user = cluster.system.as_ref().and_then(|system| system.user.clone());
        Self::at(place.clone(), user, None, cluster.variables(node))
    }

    pub fn at(
        place: Target,
        user: Option<String>,
        folder: Option<PathBuf>,
        variables: BTreeMap<String, String>,
    ) -> Self {
        Self { place, user, folder, variables, keeps_rights: false }
    }

    /// Lets root keep all its rights, as it does under `netsplit lab exec`.
    #[must_use]
    pub fn with_all_rights(self) -> Self {
        Self { keeps_rights: true, ..self }
    }

    #[must_use]
    pub fn with(mut self, name: &str, value: String) -> Self {
        self.variables.insert(name.to_owned(), value);
        self
    }

    /// Adds the variables to a command's environment, with today's addresses.
    pub(crate) fn give_variables(&self, command: &mut Command) {
        command.envs(&self.variables);
        for (name, value) in WITH_ADDRESSES.iter().filter_map(|name| self.variables.get_key_value(*name)) {
            command.env(name, with_addresses_now(value));
        }
    }

    /// Removes the variables that name one node.
    #[must_use]
    pub fn about_no_node(mut self) -> Self {
        for name in OF_ONE_NODE {
            self.variables.remove(name);
        }
        self
    }

    /// Adds the variables of a client's commands.
    #[must_use]
    pub fn of_client(self, run: RunNumber, name: &str, connect: Option<&str>) -> Self {
        self.with("NETSPLIT_RUN", run.to_string())
            .with("NETSPLIT_CLIENT", name.to_owned())
            .with("NETSPLIT_CONNECT", connect.unwrap_or_default().to_owned())
    }

    /// Returns the user who runs the commands.
    pub fn owner(&self) -> Result<Owner, NoResult> {
        Ok(self.identity()?.owner())
    }

    /// Runs a command, and waits until it ends, `limit` has passed, or `stop` returns true. In the last two cases, it kills the command.
    pub fn run(&self, text: &str, limit: Duration, stop: &dyn Fn() -> bool) -> Result<Ended, NoResult> {
        self.run_watched(text, limit, &|_| stop())
    }

    /// Does the same. `stop` gets the id of the command's first process, about every 50 ms.
    pub fn run_watched(
        &self,
        text: &str,
        limit: Duration,
        stop: &dyn Fn(u32) -> bool,
    ) -> Result<Ended, NoResult> {
        let (stdout, stderr) = (output_file()?, output_file()?);
        let mut command = script::shell_inside(GUARD);
        command.process_group(0);
        command.stdin(Stdio::piped()).stdout(duplicate(&stdout)?).stderr(duplicate(&stderr)?);
        let mut child = self.spawn(command, text, self.keeps_rights)?;
        // `Child::wait` would close the input, and `GUARD` would kill the command.
        let _input = child.stdin.take();
        let pid = child.id();

        let has_ended = match Process::open(pid) {
            Some(process) => process.ended_within(limit, &|| stop(pid) || is_flood(&stdout, &stderr)),
            None => true,
        };
        if !has_ended {
            kill_group(pid);
        }
        let status = child.wait().map_err(|error| unusable(&error))?;
        if is_flood(&stdout, &stderr) {
            return Err(NoResult::Unusable(format!("it prints more than {} MB", MOST_OUTPUT >> 20)));
        }
        if !has_ended {
            return Err(if stop(pid) { NoResult::Stopped } else { NoResult::Late(limit) });
        }
        result_of(status, stdout, stderr)
    }

    /// Runs a command that has to succeed, and returns its output.
    pub fn succeed(&self, text: &str, limit: Duration, stop: &dyn Fn() -> bool) -> Result<String, String> {
        Ended::output(self.run(text, limit, stop))
    }

    /// Starts a command that reads lines, with pipes for its input and both outputs. It starts in `folder` if it can enter that. It is killed
    /// with its children when its input closes.
    pub fn keep_running(&self, text: &str, folder: Option<&Path>) -> Result<Child, NoResult> {
        let mut command = script::shell_inside(RELAY);
        command.arg(folder.unwrap_or("".as_ref())).arg(EXIT).process_group(0);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        self.spawn(command, text, false)
    }

    /// Starts a server of a lab, in a session of its own and with its output in `log`. It keeps running when this process ends. It has all of
    /// its user's rights, because a server may need them, for example to move an address.
    pub fn start_server(&self, text: &str, log: File) -> Result<Child, NoResult> {
        let mut command = script::shell_in_own_session();
        command.stdin(Stdio::null()).stdout(duplicate(&log)?).stderr(log);
        self.spawn(command, text, true)
    }

    fn identity(&self) -> Result<Identity, NoResult> {
        Identity::at(&self.place, self.user.as_deref())
    }

    /// Gives a shell its folder, its environment and its script. The script comes last, because a container replaces the whole environment.
    fn prepare(&self, command: &mut Command, identity: &Identity, text: &str) {
        identity.describe(command);
        self.give_variables(command.current_dir(self.folder.as_deref().unwrap_or("/".as_ref())));
        script::give(command, text);
    }

    /// Starts a shell of [`script`], which runs `text`.
    pub(crate) fn spawn(
        &self,
        mut command: Command,
        text: &str,
        keeps_rights: bool,
    ) -> Result<Child, NoResult> {
        let identity = self.identity()?;
        self.prepare(&mut command, &identity, text);
        // The thread takes the place and the user, and the child inherits them. So no code runs between fork and exec.
        let start = || {
            on_own_thread(|| -> io::Result<Child> {
                identity.assume(keeps_rights)?;
                command.spawn()
            })
        };
        let started = within(&self.place, start).map_err(|error| {
            if error.is_gone() {
                NoResult::NoPlace(in_a_line(&error))
            } else {
                NoResult::Unusable(in_a_line(&error))
            }
        })?;
        started.map_err(|error| match &self.folder {
            Some(folder) if error.kind() == io::ErrorKind::NotFound => {
                NoResult::Unusable(format!("/bin/sh or the folder {} is missing", folder.display()))
            }
            None if error.kind() == io::ErrorKind::NotFound => {
                NoResult::Unusable("/bin/sh is missing".to_owned())
            }
            _ => unusable(&error),
        })
    }
}

/// Returns an empty file in memory for a command's output.
fn output_file() -> Result<File, NoResult> {
    memfd_create("netsplit-output", MemfdFlags::CLOEXEC).map(File::from).map_err(|error| unusable(&error))
}

fn duplicate(file: &File) -> Result<File, NoResult> {
    file.try_clone().map_err(|error| unusable(&error))
}

/// Returns whether a command has printed more than it may.
fn is_flood(stdout: &File, stderr: &File) -> bool {
    file_size(stdout) + file_size(stderr) > MOST_OUTPUT
}

fn file_size(file: &File) -> u64 {
    file.metadata().map_or(0, |metadata| metadata.len())
}

fn kill_group(leader: u32) {
    if let Some(group) = i32::try_from(leader).ok().and_then(Pid::from_raw) {
        let _ = kill_process_group(group, Signal::KILL);
    }
}

/// Returns the result of a command that has ended by itself. There is none if the shell could not run it.
fn result_of(status: ExitStatus, stdout: File, stderr: File) -> Result<Ended, NoResult> {
    let code = status.code().or(status.signal().map(|signal| 128 + signal)).unwrap_or(-1);
    let errors = text_of(stderr);
    let ended = Ended { code, stdout: text_of(stdout), said: last_line(&errors) };
    // In a pipeline, only the last program decides the exit code.
    let may_have_failed = code != 0 || ended.stdout.trim().is_empty();
    if may_have_failed && let Some(complaint) = errors.lines().find(|line| is_complaint_of_shell(line)) {
        return Err(NoResult::Unusable(last_line(complaint)));
    }
    if matches!(code, 126 | 127) {
        return Err(NoResult::Unusable(ended.why()));
    }
    Ok(ended)
}

/// Returns whether the shell says in this line that it cannot run the command. dash, ash and bash begin such lines with their own name.
fn is_complaint_of_shell(line: &str) -> bool {
    let has = |words: &[&str]| words.iter().any(|word| line.to_lowercase().contains(word));
    let is_exhausted =
        || has(&["cannot fork", "can't fork", "fork: ", "pipe call failed", "too many open files"]);
    if line.starts_with("/bin/sh: ") {
        has(&["not found", "syntax error", "permission denied"]) || is_exhausted()
    } else {
        // That is the name of the shell that runs `GUARD`.
        line.starts_with("sh: ") && is_exhausted()
    }
}

fn unusable(error: &impl ToString) -> NoResult {
    NoResult::Unusable(error.to_string())
}

fn text_of(mut file: File) -> String {
    let mut bytes = Vec::new();
    let _ = file.rewind().and_then(|()| file.take(MOST_OUTPUT).read_to_end(&mut bytes));
    String::from_utf8_lossy(&bytes).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_spec::cluster::Timings;

    fn run(text: &str, limit: Duration) -> Result<Ended, NoResult> {
        let node = Node::new("a'; echo x", Target::Local, [127, 0, 0, 1].into());
        Shell::on(&Inventory::new("", Timings::none(), vec![node.clone()]), &node).run(text, limit, &|| false)
    }

    const LONG: Duration = Duration::from_secs(30);

    #[test]
    fn a_command_gets_values_as_variables_and_has_its_own_exit_code() {
        let ended = run("echo \"$NETSPLIT_NODE\"; sleep 0 & wait; echo no >&2; exit 3", LONG);
        assert_eq!(ended, Ok(Ended { code: 3, stdout: "a'; echo x\n".to_owned(), said: "no".to_owned() }));
    }

    #[test]
    fn no_process_has_the_command_in_its_arguments() {
        let text = "PGPASSWORD=of-shop-71 cat /proc/$$/cmdline /proc/$PPID/cmdline; env";
        let printed = run(text, LONG).expect("it runs").stdout;
        assert!(printed.contains(GUARD) && !printed.contains("of-shop-71"), "{printed}");
    }

    #[test]
    fn a_script_arrives_in_the_environment_of_a_container() {
        let container = Identity::of_container(std::process::id());
        let mut command = script::shell_in_own_session();
        Shell::at(Target::Local, None, None, BTreeMap::new()).prepare(
            &mut command,
            &container,
            "echo it runs",
        );
        assert_eq!(command.output().expect("a shell").stdout, b"it runs\n");
    }

    #[test]
    fn a_missing_program_or_a_flood_is_no_result() {
        for text in ["no-such-program", "no-such-program | cat", "no-such-program | grep x", "if", "yes"] {
            assert!(matches!(run(text, LONG), Err(NoResult::Unusable(_))), "{text}");
        }
    }

    #[test]
    fn a_shell_without_processes_or_files_is_no_result() {
        for line in ["sh: 0: Cannot fork", "/bin/sh: fork: retry: Resource temporarily unavailable"] {
            assert!(is_complaint_of_shell(line), "{line}");
        }
        assert!(!is_complaint_of_shell("ERR the server cannot fork"));
        assert!(matches!(run("ulimit -n 3; true | true", LONG), Err(NoResult::Unusable(_))));
    }

    #[test]
    fn a_command_that_hangs_is_killed_with_its_children() {
        let folder = tempfile::tempdir().expect("a folder");
        let file = folder.path().join("pid");
        let limit = Duration::from_secs(2);
        assert_eq!(
            run(&format!("sleep 99 & echo $! > {}; wait", file.display()), limit),
            Err(NoResult::Late(limit))
        );
        let pid = std::fs::read_to_string(file).expect("it began").trim().parse().expect("a pid");
        assert!(Process::open(pid).is_none_or(|child| child.ended_within(LONG, &|| false)));
    }

    #[test]
    fn a_command_cannot_cut() {
        // The agent of a host has dropped its own capabilities before, and cannot change its bounding set any more.
        let as_on_a_host = || {
            crate::privilege::drop_unneeded_capabilities();
            run("grep CapEff /proc/self/status", LONG)
        };
        let ended = on_own_thread(as_on_a_host).expect("it runs");
        let mask =
            u64::from_str_radix(ended.stdout.split_whitespace().nth(1).expect("a mask"), 16).expect("hex");
        assert_eq!(mask & (1 << 12 | 1 << 21 | 1 << 39), 0, "NET_ADMIN, SYS_ADMIN and BPF");
    }
}
