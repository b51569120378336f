//! The process of one case. It runs the command in a new network, and stands in for the servers there.

mod controller;
mod cut;
mod names;
mod network;
mod options;
mod output;
mod program;
mod relay;
mod waits;
mod wanted;
mod watch;

use std::{io, rc::Rc};

use rustix::process::setsid;
use tokio::{
    signal::unix::{SignalKind, signal},
    task::LocalSet,
};

use super::job::{Job, Seen, Trouble};
use controller::Controller;
use netsplit_host::block_on;
use netsplit_node::observe::tcp::sockets;

/// Does the controller's job. Call it before any thread starts: only then can a process enter a user namespace.
pub(crate) fn serve() -> io::Result<()> {
    // Signals from the terminal now reach only the controller, and the command cannot wait for a password there.
    setsid()?;
    let (controller, job) = Controller::listen()?;
    let controller = Rc::new(controller);
    let outcome = run(job, &controller);
    program::end_all();
    controller.report(outcome)
}

fn run(job: Job, controller: &Rc<Controller>) -> Result<Seen, Trouble> {
    // The user's entry can come from a server of the host's network.
    let command = program::command(&job.command).map_err(Trouble::cannot("find the user who called sudo"))?;
    let name_servers = names::of_host();
    let network = network::enter()?;
    let lookout = wanted::Lookout::start(&job, &name_servers, &network);
    let work = async {
        let mut terminated = signal(SignalKind::terminate()).map_err(Trouble::cannot("catch signals"))?;
        let relay = relay::Relay::start(job, controller)?;
        let lacks = names::relay(&name_servers, controller);
        let mut seen = tokio::select! {
            seen = watch::run(&relay, command, &network) => seen,
            () = controller.gone() => Err(Trouble::Interrupted),
            _ = terminated.recv() => Err(Trouble::Interrupted),
        }?;
        seen.lacks.extend(lacks);
        seen.wanted = lookout.finish();
        Ok(seen)
    };
    block_on(LocalSet::new().run_until(work)).map_err(Trouble::cannot("start an event loop"))?
}
