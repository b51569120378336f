//! Partitions of a test's own processes.

use std::{
    ffi::OsStr,
    fmt,
    process::{Child, Command, Stdio},
    sync::{Mutex, MutexGuard},
};

use serde::de::{DeserializeOwned, IgnoredAny};

use crate::Error;
use netsplit_base::{programs, threads::lock};
use netsplit_sandbox::{Applied, Declared, HitsRead, SandboxClient, SandboxRequest};

/// The tests of one process share its sandbox, so they take turns.
static TURN: Mutex<()> = Mutex::new(());

/// The sandbox in which the test runs: `netsplit sandbox -- cargo test`. It needs no root.
///
/// Each node is a program with its children, and keeps 127.0.0.1 and its ports. Dropping this value ends all cuts, and removes the
/// nodes that it has created.
///
/// ```no_run
/// let mut sandbox = netsplit_kit::Sandbox::connect()?;
/// sandbox.start("a", &["redis-server", "--port", "7001"], &[7001])?;
/// sandbox.start("b", &["redis-server", "--port", "7002", "--replicaof", "127.0.0.1", "7001"], &[7002])?;
/// sandbox.partition(&["edge", "a", "b"])?;
/// // Test what the programs do now.
/// assert!(sandbox.hits()? > 0);
/// sandbox.heal()?;
/// # Ok::<(), netsplit_kit::Error>(())
/// ```
#[non_exhaustive]
pub struct Sandbox {
    client: SandboxClient,
    created: Vec<String>,
    /// The programs that it has started, each with its node.
    started: Vec<(String, Child)>,
    _turn: MutexGuard<'static, ()>,
}

impl Sandbox {
    /// Fails outside a sandbox. Waits while another test of this process has it.
    pub fn connect() -> Result<Self, Error> {
        let outside = || {
            Error(
                "the test does not run in a sandbox; start it with `netsplit sandbox -- cargo test`"
                    .to_owned(),
            )
        };
        let client = SandboxClient::of_this_process().ok_or_else(outside)?;
        Ok(Self { client, created: Vec::new(), started: Vec::new(), _turn: lock(&TURN) })
    }

    /// Starts a program in a node, and returns its process id. `ports` are those that the node serves at 127.0.0.1.
    ///
    /// It does not wait until the program listens.
    pub fn start(&mut self, node: &str, words: &[impl AsRef<OsStr>], ports: &[u16]) -> Result<u32, Error> {
        let program = words.first().map_or(OsStr::new(""), AsRef::as_ref);
        if programs::find(program).is_none() {
            return Err(Error(format!(
                "the program `{}` is not found; name one in PATH, or an executable file",
                program.display()
            )));
        }
        let declared: Declared =
            self.send(&SandboxRequest::Node { name: node.to_owned(), ports: ports.to_vec() })?;
        if declared.created {
            self.created.push(node.to_owned());
        }
        let child = command_of(&declared)
            .args(words)
            .stdin(Stdio::null())
            .spawn()
            .map_err(|error| Error::of(&error))?;
        let pid = child.id();
        self.started.push((node.to_owned(), child));
        Ok(pid)
    }

    /// Returns a command that runs its arguments in a node that exists, such as a client that has to meet the node's cuts.
    pub fn command(&self, node: &str) -> Result<Command, Error> {
        Ok(command_of(&self.send(&SandboxRequest::Command { name: node.to_owned() })?))
    }

    /// Kills all processes of a node with SIGKILL, and waits for their end. The node keeps its ports and its cuts.
    pub fn kill(&mut self, node: &str) -> Result<(), Error> {
        // Such a process may not have entered its node yet.
        for (_, mut child) in self.started.extract_if(.., |(name, _)| name == node) {
            let _ = child.kill();
            let _ = child.wait();
        }
        self.send::<IgnoredAny>(&SandboxRequest::Kill { name: node.to_owned(), signal: None }).map(drop)
    }

    /// Replaces the last partition without a gap, and returns the cut's id.
    ///
    /// The words are those after `netsplit apply --topology`, such as `["split", "a", "b,c"]`, or `["one-way", "a", "b", "--action",
    /// "reject"]`. The default is to drop.
    pub fn partition(&self, words: &[&str]) -> Result<String, Error> {
        let applied: Applied =
            self.send(&SandboxRequest::Partition { topology: owned(words), options: Vec::new() })?;
        Ok(applied.cut.to_string())
    }

    /// Adds a cut beside the partition, and returns its id. The words are options of `netsplit apply`, such as `["--on", "netns:a",
    /// "--ports", "7001", "--action", "reset"]`.
    pub fn apply(&self, words: &[&str]) -> Result<String, Error> {
        let applied: Applied = self.send(&SandboxRequest::Apply { options: owned(words), policy: None })?;
        Ok(applied.cut.to_string())
    }

    /// Returns how many packets the cuts in force have hit. With 0, the programs have met no fault.
    pub fn hits(&self) -> Result<u64, Error> {
        self.send(&SandboxRequest::Hits { cut: None }).map(|read: HitsRead| read.hits)
    }

    /// Ends all cuts, and returns how many packets they have hit.
    pub fn heal(&self) -> Result<u64, Error> {
        self.send(&SandboxRequest::Heal { cut: None }).map(|read: HitsRead| read.hits)
    }

    fn send<T: DeserializeOwned>(&self, request: &SandboxRequest) -> Result<T, Error> {
        self.client.send(request).map_err(|refused| Error::of(&refused))
    }
}

fn command_of(node: &Declared) -> Command {
    let mut command = Command::new(&node.command[0]);
    command.args(&node.command[1..]);
    command
}

fn owned(words: &[&str]) -> Vec<String> {
    words.iter().map(|&word| word.to_owned()).collect()
}

impl Drop for Sandbox {
    // The end of the sandbox removes what stays after an error.
    fn drop(&mut self) {
        let _ = self.heal();
        for (_, child) in &mut self.started {
            let _ = child.kill();
            let _ = child.wait();
        }
        for name in std::mem::take(&mut self.created) {
            let _ = self.send::<IgnoredAny>(&SandboxRequest::Remove { name });
        }
    }
}

impl fmt::Debug for Sandbox {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Sandbox").field("created", &self.created).finish_non_exhaustive()
    }
}
