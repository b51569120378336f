//! xdp-filter of Debian's xdp-tools, loaded as its manual page says.

use std::{
    os::fd::{AsFd, BorrowedFd, OwnedFd},
    process::Command,
};

use netsplit_cut::backend::{XdpState, bring_up, interfaces};

use crate::{Explain, Failure, harness, kernel::program_by_id};

/// The loaded program of xdp-filter.
#[derive(Debug)]
pub(crate) struct XdpFilter {
    program: OwnedFd,
}

impl XdpFilter {
    /// Loads xdp-filter with all its features. It drops TCP to `port`, and lets everything else pass.
    pub(crate) fn load(port: u16) -> Result<Self, Failure> {
        harness::in_fresh_namespace(|| {
            bring_up("lo").explain("no lo")?;
            run(&["load", "--mode", "skb", "--policy", "allow", "lo"])?;
            run(&["port", "--mode", "dst", "--proto", "tcp", &port.to_string()])?;
            let all = interfaces(None).explain("no interfaces")?;
            let id = all.iter().find_map(|interface| match interface.xdp {
                XdpState::Foreign { program } => Some(program),
                _ => None,
            });
            let id =
                id.ok_or_else(|| Failure::new("xdp-filter said that it was loaded, and is not there"))?;
            let program = program_by_id(id).explain("xdp-filter's program")?;
            Ok(Self { program })
        })
    }

    /// Returns the program that judges the packets.
    pub(crate) fn program(&self) -> BorrowedFd<'_> {
        self.program.as_fd()
    }
}

fn run(arguments: &[&str]) -> Result<(), Failure> {
    let output = harness::output_of(Command::new("xdp-filter").args(arguments));
    if output.code == Some(0) { Ok(()) } else { Err(Failure::new(output.complaint())) }
}
