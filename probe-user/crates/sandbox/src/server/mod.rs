//! The sandbox's process: it accepts connections, and answers each request.

mod cuts;
mod listeners;
mod nodes;
mod options;
mod verbs;

use std::{
    env,
    io::{self, BufRead, BufReader, Read, Write},
    os::unix::net::{UnixListener, UnixStream},
    path::{Path, PathBuf},
    sync::Mutex,
    thread,
};

use serde::Serialize;

use crate::{
    Applied, Declared, Described, HitsRead, SandboxRequest, client::inventory_beside, messages::FailedRequest,
};
use cuts::SandboxCuts;
use netsplit_base::{errors::in_a_line, private::Owner, threads::lock};
use netsplit_host::residents::peer_of;
use netsplit_protocol::agent::{Agent, RefusalReason, Refused};
pub use nodes::node_target;
use nodes::{Nodes, SandboxNode};
use options::OptionReader;

/// The sandbox's folder. Each sandbox has a `/run` of its own.
const FOLDER: &str = "/run/netsplit-sandbox";

/// The longest request.
const MOST_BYTES: u64 = 64 << 20;

/// A sandbox whose network and socket exist.
pub struct SandboxServer {
    listener: UnixListener,
    program: PathBuf,
    state: Mutex<SandboxState>,
}

struct SandboxState {
    nodes: Nodes,
    cuts: SandboxCuts,
    options: OptionReader,
}

/// The answer of a request that has nothing to say.
#[derive(Serialize)]
struct EmptyAnswer {}

impl SandboxServer {
    /// Returns the path of the socket.
    pub fn socket() -> PathBuf {
        Path::new(FOLDER).join("socket")
    }

    /// Call it in namespaces of this process's own.
    pub fn open() -> Result<Self, Refused> {
        Owner::process().create_new_folder(Path::new(FOLDER)).map_err(cannot("create its folder"))?;
        let nodes = Nodes::new(inventory_beside(&Self::socket()))?;
        Ok(Self {
            listener: UnixListener::bind(Self::socket()).map_err(cannot("open its socket"))?,
            program: env::current_exe().map_err(cannot("find its own program"))?,
            state: Mutex::new(SandboxState {
                nodes,
                cuts: SandboxCuts::default(),
                options: OptionReader::new(),
            }),
        })
    }

    /// Answers requests for ever. Each connection gets a thread and an agent, so a cut that it has only prepared ends with it.
    pub fn serve(&self, new_agent: fn() -> Box<dyn Agent>) {
        thread::scope(|scope| {
            for stream in self.listener.incoming().flatten() {
                scope.spawn(move || {
                    if let Err(error) = self.converse(&stream, &*new_agent()) {
                        tracing::debug!(%error, "a client of the sandbox is gone");
                    }
                });
            }
        });
    }

    fn converse(&self, mut stream: &UnixStream, agent: &dyn Agent) -> io::Result<()> {
        let caller = peer_of(stream);
        let mut reader = BufReader::new(stream);
        loop {
            let mut line = Vec::new();
            reader.by_ref().take(MOST_BYTES).read_until(b'\n', &mut line)?;
            if line.is_empty() {
                return Ok(());
            }
            let request = serde_json::from_slice(&line)
                .map_err(|error| wrong(format!("the sandbox cannot read the request: {error}")));
            let answer = match request.and_then(|request| self.answer(request, agent, caller)) {
                Ok(answer) => answer,
                Err(refused) => serde_json::to_string(&FailedRequest {
                    error: in_a_line(&refused),
                    reason: refused.reason,
                })?,
            };
            stream.write_all((answer + "\n").as_bytes())?;
            if !line.ends_with(b"\n") {
                return Ok(());
            }
        }
    }

    /// `caller` is the process that has connected.
    fn answer(
        &self,
        request: SandboxRequest,
        agent: &dyn Agent,
        caller: Option<u32>,
    ) -> Result<String, Refused> {
        // A verb may wait for the kernel's lock, so it does not hold the sandbox's.
        let request = match request {
            SandboxRequest::Agent { ask } => {
                return in_json(&verbs::answer(&self.state, agent, *ask, caller)?);
            }
            other => other,
        };
        let SandboxState { nodes, cuts, options } = &mut *lock(&self.state);
        match request {
            SandboxRequest::Describe => {
                in_json(&Described { program: self.program.clone(), nodes: nodes.describe() })
            }
            SandboxRequest::Node { name, ports } => {
                let created = nodes.get(&name).is_err();
                if created {
                    cuts.check_new_node(&name, nodes, agent)?;
                }
                nodes.declare(&name, &ports)?;
                in_json(&self.declared(nodes.get(&name)?, created))
            }
            SandboxRequest::Command { name } => in_json(&self.declared(nodes.get(&name)?, false)),
            SandboxRequest::Kill { name, signal } => {
                nodes.get(&name)?.signal(signal)?;
                in_json(&EmptyAnswer {})
            }
            SandboxRequest::Remove { name } => {
                nodes.get(&name)?;
                if cuts.status(nodes, agent)?.iter().any(|part| !part.expired) {
                    return Err(wrong(format!(
                        "the node {name} cannot be removed while a cut is in force; heal first"
                    )));
                }
                // They have expired, and may name this node.
                cuts.revert_all(nodes, agent)?;
                nodes.remove(&name)?;
                in_json(&EmptyAnswer {})
            }
            SandboxRequest::Partition { topology, options: words } => {
                let order = options.partition(topology, words, nodes)?;
                in_json(&Applied { cut: cuts.partition(order, nodes, agent)? })
            }
            SandboxRequest::Apply { options: words, policy } => {
                let order = options.cut(words, policy.as_deref(), nodes, agent)?;
                nodes.check_rules_for_local(&order.request.plan, caller)?;
                in_json(&Applied { cut: cuts.apply(order, nodes, agent)? })
            }
            SandboxRequest::Hits { cut } => {
                in_json(&HitsRead { hits: cuts.hits(cut.as_ref(), nodes, agent)? })
            }
            SandboxRequest::Heal { cut } => {
                in_json(&HitsRead { hits: cuts.heal(cut.as_ref(), nodes, agent)? })
            }
            SandboxRequest::CoversAllNodes { cut } => {
                cuts.note_covering(&cut);
                in_json(&EmptyAnswer {})
            }
            SandboxRequest::Agent { .. } => unreachable!("it was answered above"),
        }
    }

    fn declared(&self, node: &SandboxNode, created: bool) -> Declared {
        let command = [&self.program.to_string_lossy(), "node", &node.name, "--"].map(str::to_owned);
        Declared { address: node.address, created, command: command.into() }
    }
}

fn in_json(answer: &impl Serialize) -> Result<String, Refused> {
    serde_json::to_string(answer).map_err(cannot("write its answer"))
}

/// Blames the request.
fn wrong(said: String) -> Refused {
    Refused::of(RefusalReason::Request, said)
}

/// Returns a function that blames the machine.
fn cannot<E: std::error::Error + 'static>(what: &str) -> impl Fn(E) -> Refused {
    move |error| Refused::of(RefusalReason::Host, format!("the sandbox cannot {what}: {}", in_a_line(&error)))
}
