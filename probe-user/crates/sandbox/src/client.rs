//! A connection to the sandbox in which this process runs.

use std::{
    env,
    io::{self, BufRead, BufReader, Write},
    os::unix::net::UnixStream,
    path::{Path, PathBuf},
    sync::Mutex,
};

use serde::de::DeserializeOwned;

use crate::{SandboxRequest, messages::FailedRequest};
use netsplit_base::threads::lock;
use netsplit_host::isolation::SANDBOX_VARIABLE;
use netsplit_protocol::agent::{Agent, Answer, RefusalReason, Refused, Request, StopCheck};

fn socket() -> Option<PathBuf> {
    env::var_os(SANDBOX_VARIABLE).filter(|path| !path.is_empty()).map(PathBuf::from)
}

/// Returns the inventory that lists the nodes, or `None` outside a sandbox. The file is missing while there is no node.
pub fn inventory_file() -> Option<PathBuf> {
    socket().map(|socket| inventory_beside(&socket))
}

pub(crate) fn inventory_beside(socket: &Path) -> PathBuf {
    socket.with_file_name("inventory.toml")
}

/// Connects with its first request.
#[derive(Debug)]
pub struct SandboxClient {
    socket: PathBuf,
    connection: Mutex<Option<BufReader<UnixStream>>>,
}

impl SandboxClient {
    /// Returns `None` outside a sandbox.
    pub fn of_this_process() -> Option<Self> {
        Some(Self { socket: socket()?, connection: Mutex::default() })
    }

    pub fn send<T: DeserializeOwned>(&self, request: &SandboxRequest) -> Result<T, Refused> {
        let failed = |error: &dyn std::error::Error| {
            let said = format!(
                "the sandbox does not answer at {}, which {SANDBOX_VARIABLE} names: {error}",
                self.socket.display()
            );
            Refused::of(RefusalReason::Host, said)
        };
        let line = self.exchange(request).map_err(|error| failed(&error))?;
        match serde_json::from_str(&line) {
            Ok(FailedRequest { error, reason }) => Err(Refused::of(reason, error)),
            Err(_) => serde_json::from_str(&line).map_err(|error| failed(&error)),
        }
    }

    fn exchange(&self, request: &SandboxRequest) -> io::Result<String> {
        let mut connection = lock(&self.connection);
        let stream = match &mut *connection {
            Some(stream) => stream,
            none => none.insert(BufReader::new(UnixStream::connect(&self.socket)?)),
        };
        stream.get_mut().write_all((serde_json::to_string(request)? + "\n").as_bytes())?;
        let mut line = String::new();
        if stream.read_line(&mut line)? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        Ok(line)
    }
}

impl Agent for SandboxClient {
    fn ask(&self, request: Request, _stop: &StopCheck<'_>) -> Result<Answer, Refused> {
        self.send(&SandboxRequest::Agent { ask: Box::new(request) })
    }
}
