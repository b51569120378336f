//! The controller's side of the script that starts an agent.

use std::{
    io::{BufReader, Write},
    process::{Child, ChildStdin, ChildStdout},
    sync::{Arc, mpsc},
    thread,
};

use rustix::{
    event::{PollFd, PollFlags, Timespec, poll},
    process::{Pid, Signal, kill_process},
};

use super::{ASK, CONNECT_TIMEOUT, MARK, NEED, NONE, SUDO, Said, lines};
use crate::binary::Binary;
use netsplit_protocol::{
    agent::{RefusalReason, Refused},
    wire::Hello,
};

/// How often a wait for the agent looks whether sudo asks for the password.
const GLANCE: Timespec = Timespec { tv_sec: 0, tv_nsec: 5_000_000 };

/// A connection on which no agent has spoken yet.
pub(super) struct Greeting<'a> {
    pub(super) child: &'a Child,
    pub(super) input: &'a mut ChildStdin,
    pub(super) output: &'a mut BufReader<ChildStdout>,
    pub(super) said: &'a Said,
    /// The version that an installed agent must have.
    pub(super) version: &'a str,
    /// The program for the host, once it has named its architecture.
    pub(super) binary: Option<Arc<Binary>>,
}

/// Where the greeting has stopped.
pub(super) enum Heard {
    Hello(Hello),
    /// `sudo -n` has refused, and the host waits for an answer.
    Sudo {
        user: String,
        words: String,
    },
    WrongPassword,
    /// sudo has taken the password, and does not let the user run the agent.
    Forbidden(String),
    /// The connection has ended.
    End,
}

impl Greeting<'_> {
    /// Tells the host after [`Heard::Sudo`] whether to use sudo with a password, and goes on.
    pub(super) fn answer(&mut self, password: Option<&[u8]>) -> Result<Heard, Refused> {
        self.send(format!("{}\n", if password.is_some() { ASK } else { "no" }).as_bytes());
        let heard = self.listen(password)?;
        if password.is_none() || !matches!(heard, Heard::End) {
            return Ok(heard);
        }
        let words = self.said.last();
        let says = |all: &[&str]| all.iter().any(|part| words.contains(part));
        // With `passwd_tries=1`, sudo does not ask again.
        Ok(if says(&["incorrect password", "incorrect authentication"]) {
            Heard::WrongPassword
        } else if says(&["sudoers", "not allowed", "may not run", "I'm afraid"]) {
            Heard::Forbidden(words)
        } else {
            Heard::End
        })
    }

    /// Sends the host what it asks for, until the agent sends its first message.
    pub(super) fn listen(&mut self, mut password: Option<&[u8]>) -> Result<Heard, Refused> {
        let (_limit, uses_sudo) = (limit(self.child), password.is_some());
        loop {
            // sudo asks on stderr. If it does not ask, a password would reach the agent instead.
            while uses_sudo && !self.has_output() {
                match self.said.prompts() {
                    0 => {}
                    1 => password
                        .take()
                        .into_iter()
                        .for_each(|password| self.send(&[password, b"\n"].concat())),
                    _ => return Ok(Heard::WrongPassword),
                }
            }
            let Some(line) = lines(&mut *self.output).next() else { return Ok(Heard::End) };
            if let Some(heard) = self.take(line.trim())? {
                return Ok(heard);
            }
        }
    }

    /// Waits a moment for output, or for its end.
    fn has_output(&self) -> bool {
        let mut files = [PollFd::new(self.output.get_ref(), PollFlags::IN)];
        !self.output.buffer().is_empty() || poll(&mut files, Some(&GLANCE)).is_ok_and(|ready| ready > 0)
    }

    /// Handles a line of the host. Returns `None` if the greeting goes on.
    fn take(&mut self, line: &str) -> Result<Option<Heard>, Refused> {
        if let Some(machine) = line.strip_prefix(MARK) {
            let found = Binary::of(machine.trim())?;
            self.send(format!("{} {} {}\n", found.name, found.content.len(), self.version).as_bytes());
            self.binary = Some(found);
        }
        let Some(binary) = self.binary.clone() else { return Ok(None) };
        if let Some(gzip) = line.strip_prefix(NEED) {
            let (form, bytes) =
                if gzip.is_empty() { ("plain", &binary.content[..]) } else { ("gzip", binary.packed()) };
            self.send(format!("{form} {}\n", bytes.len()).as_bytes());
            self.send(bytes);
        } else if line == NONE {
            let said = format!(
                "no folder there can hold and run the agent (they are full, or mounted `noexec`, or a security module forbids it); \
                 install netsplit {} on the host, below /usr or /usr/local",
                env!("CARGO_PKG_VERSION")
            );
            return Err(Refused::of(RefusalReason::Host, said));
        } else if let Some((user, words)) = line.strip_prefix(SUDO).and_then(|rest| rest.split_once(':')) {
            return Ok(Some(Heard::Sudo { user: user.trim().to_owned(), words: words.trim().to_owned() }));
        } else if let Ok(hello) = serde_json::from_str::<Hello>(line) {
            return Ok(Some(Heard::Hello(hello)));
        }
        Ok(None)
    }

    /// Writes to the host. If that fails, the end of its output follows.
    fn send(&mut self, bytes: &[u8]) {
        let _ = self.input.write_all(bytes).and_then(|()| self.input.flush());
    }
}

/// Ends ssh or kubectl if it is still there after a while, unless the returned value is dropped before.
pub(crate) fn limit(child: &Child) -> mpsc::Sender<()> {
    let (done, waited) = mpsc::channel::<()>();
    let pid = Pid::from_child(child);
    thread::spawn(move || {
        if waited.recv_timeout(CONNECT_TIMEOUT) == Err(mpsc::RecvTimeoutError::Timeout) {
            let _ = kill_process(pid, Signal::TERM);
        }
    });
    done
}
