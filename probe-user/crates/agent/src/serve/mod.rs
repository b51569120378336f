//! Serves a controller on another host over standard input and output, as `netsplit_protocol::wire` says.
//!
//! **Invariant: what the agent did for a session ends with it.** A session ends when its newest connection closes, when the
//! agent is asked to end (SIGTERM, SIGINT, SIGHUP), or after a long silence. If the agent is killed, the kernel ends its cuts with
//! their leases. During a run, a closed connection ends only the faults at once.

mod door;
mod outbox;
mod session;
#[cfg(test)]
mod tests;

use std::{
    fs,
    io::{self, BufReader, Write},
    sync::{
        Arc,
        mpsc::{self, RecvTimeoutError, Sender},
    },
    thread,
    time::Duration,
};

use tokio::signal::unix::{SignalKind, signal};

use netsplit_cut::{backend::HostId, cut::own_connections};
use netsplit_host::{begin_of, block_on, drop_unneeded_capabilities, missing_capabilities, pod};
use netsplit_protocol::wire::{Hello, PROTOCOL, PodOrder};
use session::Session;

/// netsplit's version with a hash of the agent's source, such as `0.1.0+5d41402a`.
pub const VERSION: &str = concat!(env!("CARGO_PKG_VERSION"), "+", env!("NETSPLIT_AGENT_SOURCE"));

/// A controller asks for the time every few seconds. After this silence it is gone, even if no end of the connection has arrived.
const LONGEST_SILENCE: Duration = Duration::from_mins(10);

/// How often the agent sends a sign of life, looks whether the controller is silent, and notes that for other commands.
const GLANCE: Duration = Duration::from_millis(250);

/// Does what [`serve`] does, in an ephemeral container. `order` is a [`PodOrder`] in JSON.
pub fn serve_in_pod(order: &str) -> io::Result<()> {
    let order: PodOrder = serde_json::from_str(order)?;
    // The kernel lets root look at another process of root only if it has all capabilities of that process.
    if order.enters.is_none() {
        drop_unneeded_capabilities();
    }
    pod::settle(order)?;
    serve()
}

/// Serves one session, and returns after everything that it did has ended.
pub fn serve() -> io::Result<()> {
    // The agent of a pod has decided that before it started a thread.
    if !pod::is_in_pod() {
        drop_unneeded_capabilities();
    }
    let hello = hello();
    writeln!(io::stdout(), "{}", serde_json::to_string(&hello)?)?;
    let (end, ended) = mpsc::channel();
    let session = Arc::new(Session::new(hello.process, end.clone()));
    session.attend(BufReader::new(io::stdin()), io::stdout());
    thread::spawn(move || wait_for_signal(&end));
    while ended.recv_timeout(GLANCE) == Err(RecvTimeoutError::Timeout) {
        if session.show_life() > LONGEST_SILENCE {
            tracing::error!("the controller has been silent for {} minutes", LONGEST_SILENCE.as_secs() / 60);
            break;
        }
    }
    session.end();
    Ok(())
}

/// Returns whether an agent is built from the same source as this program. Another one could misread a message, or cut and observe in
/// another way.
pub fn is_ours(hello: &Hello) -> bool {
    hello.protocol == PROTOCOL && hello.version == VERSION
}

fn hello() -> Hello {
    let system = rustix::system::uname();
    let pid = std::process::id();
    Hello {
        protocol: PROTOCOL,
        version: VERSION.to_owned(),
        host: system.nodename().to_string_lossy().into_owned(),
        uid: rustix::process::geteuid().as_raw(),
        kernel: system.release().to_string_lossy().into_owned(),
        boot: boot(),
        process: (pid, begin_of(pid).unwrap_or_default()),
        way_in: own_connections(),
        missing: missing_capabilities().into_iter().map(str::to_owned).collect(),
    }
}

/// Returns what distinguishes this boot of this host from all others: the random id of the kernel's boot, the PID namespace, and the start
/// time of the first process there. A container boots without its kernel.
pub fn boot() -> String {
    let kernel = fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap_or_default();
    // A pod keeps its network namespace when its containers end.
    let started = begin_of(1).filter(|_| !pod::is_in_pod()).map_or_default(|ticks| ticks.to_string());
    format!("{}/{}/{started}", kernel.trim(), HostId::own().0)
}

/// Waits until the process is asked to end.
fn wait_for_signal(end: &Sender<()>) {
    let asked = block_on(async {
        let mut terminate = signal(SignalKind::terminate())?;
        let mut interrupt = signal(SignalKind::interrupt())?;
        let mut hang_up = signal(SignalKind::hangup())?;
        tokio::select! {
            _ = terminate.recv() => {}
            _ = interrupt.recv() => {}
            _ = hang_up.recv() => {}
        }
        Ok(())
    });
    match asked.flatten() {
        Ok(()) => drop(end.send(())),
        Err(error) => tracing::warn!(%error, "if the agent is asked to end, only the leases end its cuts"),
    }
}
