//! The way from a new connection to the living agent of a run.
//!
//! `ssh` and `kubectl` can only start a process. That process connects to the agent's Unix socket, and passes the lines on in both directions.
//! The socket has an abstract name (`unix(7)`), so it ends with the agent. Such a name has no permissions, so each end checks the other's user.

use std::{
    io::{self, BufRead, BufReader, Write},
    net::Shutdown,
    os::{
        fd::AsRawFd,
        linux::net::SocketAddrExt,
        unix::net::{SocketAddr, UnixListener, UnixStream},
    },
    sync::{Arc, Mutex, mpsc::Sender},
    thread,
    time::Duration,
};

use super::session::Session;
use netsplit_base::threads::lock;
use netsplit_host::Process;
use netsplit_protocol::wire::Joined;

/// How long an agent on a busy machine may take to answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

fn address((pid, begin): (u32, u64)) -> io::Result<SocketAddr> {
    SocketAddr::from_abstract_name(format!("netsplit-agent-{pid}-{begin}"))
}

/// Hands each connection that arrives for this process to its session.
pub(super) fn open(process: (u32, u64), session: Arc<Session>) -> io::Result<()> {
    let listener = UnixListener::bind_addr(&address(process)?)?;
    let newest = Arc::new(Mutex::new(None));
    thread::spawn(move || {
        for stream in listener.incoming().map_while(Result::ok).filter(is_of_own_user) {
            let (session, newest) = (Arc::clone(&session), Arc::clone(&newest));
            thread::spawn(move || {
                if let Err(error) = admit(stream, &session, &newest) {
                    tracing::debug!(%error, "a new connection has ended before its first line");
                }
            });
        }
    });
    Ok(())
}

/// Greets a connection. The session moves to it only when the controller uses it: one that was given up would end the session.
fn admit(
    mut stream: UnixStream,
    session: &Arc<Session>,
    newest: &Mutex<Option<UnixStream>>,
) -> io::Result<()> {
    let joined = if session.ends() { Joined::Ends } else { Joined::GoesOn };
    writeln!(stream, "{}", serde_json::to_string(&joined)?)?;
    let mut input = BufReader::new(stream.try_clone()?);
    if input.fill_buf()?.is_empty() {
        return Ok(());
    }
    let mut newest = lock(newest);
    session.attend(input, stream.try_clone()?);
    // That ends the process which passed the earlier connection on.
    newest.replace(stream).map_or(Ok(()), |earlier| earlier.shutdown(Shutdown::Both))
}

/// Returns whether the process at the other end has the user of this one.
fn is_of_own_user(stream: &UnixStream) -> bool {
    // rustix cannot hold the process id 0, which the kernel gives for a process in another PID namespace.
    let mut peer = libc::ucred { pid: 0, uid: u32::MAX, gid: u32::MAX };
    let Ok(mut size) = libc::socklen_t::try_from(size_of_val(&peer)) else { return false };
    // SAFETY: the socket is open, and the kernel writes at most `size` bytes into `peer`, for which all bytes are valid.
    let failed = unsafe {
        libc::getsockopt(
            stream.as_raw_fd(),
            libc::SOL_SOCKET,
            libc::SO_PEERCRED,
            (&raw mut peer).cast(),
            &raw mut size,
        )
    };
    failed == 0 && peer.uid == rustix::process::geteuid().as_raw()
}

/// A connection to an earlier agent.
pub(super) struct Passage {
    from: BufReader<UnixStream>,
    to: UnixStream,
}

impl Passage {
    /// Connects to the agent with this process. Returns its greeting, or why there is none.
    pub(super) fn to(process: (u32, u64)) -> Result<(Self, Joined), Joined> {
        Self::connect(process).map_err(|error| {
            tracing::debug!(%error, "the earlier agent does not answer");
            let exists = Process::begun_at(process.0, process.1).is_some();
            if exists { Joined::Silent } else { Joined::Gone }
        })
    }

    fn connect(process: (u32, u64)) -> io::Result<(Self, Joined)> {
        let to = UnixStream::connect_addr(&address(process)?)?;
        if !is_of_own_user(&to) {
            return Err(io::Error::other("another user has its socket"));
        }
        let (mut from, mut greeting) = (BufReader::new(to.try_clone()?), String::new());
        to.set_read_timeout(Some(ANSWER_TIMEOUT))?;
        from.read_line(&mut greeting)?;
        to.set_read_timeout(None)?;
        Ok((Self { from, to }, serde_json::from_str(&greeting)?))
    }

    /// Passes the controller's lines and their end on to the agent, and the agent's lines to `output`. `end` gets a message after its last one.
    pub(super) fn pass_on(
        self,
        lines: impl Iterator<Item = io::Result<String>>,
        output: impl Write + Send + 'static,
        end: Sender<()>,
    ) {
        let Self { from, to } = self;
        let answering = thread::spawn(move || {
            copy(from.lines(), output);
            let _ = end.send(());
        });
        copy(lines, &to);
        let _ = to.shutdown(Shutdown::Write);
        let _ = answering.join();
    }
}

/// Copies lines until one side has ended.
fn copy(mut lines: impl Iterator<Item = io::Result<String>>, mut to: impl Write) {
    let _ = lines.try_for_each(|line| to.write_all((line? + "\n").as_bytes()).and_then(|()| to.flush()));
}
