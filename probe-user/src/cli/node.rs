//! `netsplit node`.

use std::{ffi::OsString, ops::RangeInclusive};

use miette::miette;

use super::{ExitCode, child, sandbox::become_program};
use crate::{agents::refused, error::HostCannot};
use netsplit_host::isolation;
use netsplit_sandbox::{Declared, SandboxClient, SandboxRequest, node_target};

/// Run a program as a node of the sandbox, with all its children.
///
/// A node has a network and an address of its own, and its name resolves in the whole sandbox. A second command with the same name
/// joins the node: so a server can restart, and a client can run beside it.
///
/// netsplit becomes the program, so `$!`, signals and the exit code are the program's. Without a program, it only creates the node.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:
  netsplit node a --ports 7001 -- redis-server --port 7001
  netsplit node a -- redis-cli -p 7002 ping
  netsplit node b --ports 2379,2380,9000-9010")]
pub(super) struct Args {
    /// The node's name, such as `a` or `db1`
    #[arg(value_name = "NAME")]
    name: String,
    /// The ports that the node serves. At 127.0.0.1, they lead to it from all nodes and from the sandbox's command, by TCP and UDP
    #[arg(long, alias = "port", value_name = "PORT,…", value_delimiter = ',', value_parser = ports)]
    ports: Vec<RangeInclusive<u16>>,
    /// The program, with its arguments
    #[arg(last = true, value_name = "COMMAND")]
    command: Vec<OsString>,
}

fn ports(text: &str) -> Result<RangeInclusive<u16>, String> {
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    match (first.trim().parse(), last.trim().parse()) {
        (Ok(first), Ok(last)) if 0 < first && first <= last => Ok(first..=last),
        _ => Err("write a port from 1 to 65535, or a range such as 7001-7003".to_owned()),
    }
}

pub(super) fn run(args: &Args) -> miette::Result<ExitCode> {
    let sandbox = SandboxClient::of_this_process().ok_or_else(|| {
        miette!(
            help = "start a shell or your tests in one first, as in `netsplit sandbox -- bash`",
            "`netsplit node` works only in a sandbox"
        )
    })?;
    let command = child::command(&args.command, "started")?;
    let ports = args.ports.iter().cloned().flatten().collect();
    sandbox.send::<Declared>(&SandboxRequest::Node { name: args.name.clone(), ports }).map_err(refused)?;
    let Some(mut command) = command else { return Ok(ExitCode::Success) };
    isolation::join(&node_target(&args.name)).map_err(|error| {
        let fix = "run this from the sandbox's command, as its user: without root, a program in one node cannot enter another";
        HostCannot::new(format!("netsplit cannot enter the node {}: {error}", args.name), Some(fix.to_owned()))
    })?;
    become_program(&mut command)
}
