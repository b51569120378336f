//! The process that takes a link down, and brings it up when its time is over or its agent is gone.
//!
//! It reads one line with its order, and answers with one line. The end of its input means that the agent is gone, or needs it no more.

use std::{
    io::{self, BufRead, BufReader, Write},
    process::Child,
    sync::mpsc,
    thread,
    time::Duration,
};

use serde::{Deserialize, Serialize};
use tokio::signal::unix::{SignalKind, signal};

use super::SavedLink;
use netsplit_host::{block_on, give_scope, helper};

/// The keeper's answer when the link is down.
const DOWN: &str = "down";

#[derive(Serialize, Deserialize)]
struct Order {
    link: SavedLink,
    lease: Duration,
}

/// A keeper that has taken its link down.
pub(super) struct Keeper(Child);

impl Keeper {
    /// Starts a keeper in the calling thread's network namespace, and waits until the link is down.
    pub(super) fn start(link: &SavedLink, lease: Duration) -> io::Result<Self> {
        let child = helper("link-keeper", "keep-link").spawn()?;
        give_scope("link", child.id());
        let mut keeper = Self(child);
        match keeper.order(&Order { link: link.clone(), lease }) {
            Ok(()) => Ok(keeper),
            Err(error) => {
                keeper.release();
                Err(error)
            }
        }
    }

    fn order(&mut self, order: &Order) -> io::Result<()> {
        let (Some(input), Some(output)) = (&mut self.0.stdin, &mut self.0.stdout) else {
            return Err(io::Error::other("the process that keeps it has no pipes"));
        };
        writeln!(input, "{}", serde_json::to_string(order)?)?;
        let mut answer = String::new();
        BufReader::new(output).read_line(&mut answer)?;
        match answer.trim() {
            DOWN => Ok(()),
            "" => Err(io::Error::other("the process that keeps it ended at once")),
            why => Err(io::Error::other(why.to_owned())),
        }
    }

    /// Lets the keeper end. If the link is still down, it brings it up first.
    pub(super) fn release(mut self) {
        drop(self.0.stdin.take());
        // A stopped keeper must not block the agent.
        thread::spawn(move || self.0.wait());
    }
}

/// Is the keeper of a link in this network namespace, with its order on standard input.
pub fn keep_link() -> io::Result<()> {
    let mut line = String::new();
    io::stdin().read_line(&mut line)?;
    let Order { link, lease } = serde_json::from_str(&line)?;
    let (end, ended) = mpsc::channel();
    let (listening, listens) = mpsc::channel::<()>();
    thread::spawn({
        let end = end.clone();
        move || {
            block_on(async {
                let (mut terminate, mut interrupt) =
                    (signal(SignalKind::terminate())?, signal(SignalKind::interrupt())?);
                let _hang_up = signal(SignalKind::hangup())?;
                drop(listening);
                tokio::select! {
                    _ = terminate.recv() => {}
                    _ = interrupt.recv() => {}
                }
                end.send(()).map_err(io::Error::other)
            })
        }
    });
    // From here on, only SIGKILL ends this process before the link is up.
    let _ = listens.recv();
    thread::spawn(move || {
        let _ = io::copy(&mut io::stdin(), &mut io::sink());
        end.send(())
    });
    if let Err(error) = link.take_down() {
        return writeln!(io::stdout(), "{error}");
    }
    if writeln!(io::stdout(), "{DOWN}").is_ok() {
        let _ = ended.recv_timeout(lease);
    }
    if link.is_down()? { link.bring_up() } else { Ok(()) }
}
