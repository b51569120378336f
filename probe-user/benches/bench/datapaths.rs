//! Loaded datapaths with cuts of different sizes, for measurements that only run their programs.

use std::{
    net::{IpAddr, Ipv4Addr},
    os::fd::{AsFd, BorrowedFd, OwnedFd},
};

use aya::programs::ProgramInfo;
use ipnet::{IpNet, Ipv4Net};
use netsplit_cut::{
    backend::datapath::{Datapath, program_names},
    cut::{apply, revert},
};
use netsplit_protocol::cut::{BackendChoice, CutId};
use netsplit_spec::{
    cluster::Target,
    policy::{Action, PlannedRule},
};

use crate::{Explain, Failure, cuts::for_an_hour, harness, kernel::Kind, report::some};

/// The number of rules, and the number of peer prefixes in all of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Size {
    pub(crate) rules: usize,
    pub(crate) peers: usize,
}

impl Size {
    /// Returns the size in words.
    pub(crate) fn text(self) -> String {
        let Self { rules, peers } = self;
        format!("{}, {}", some(rules, "rule", "rules"), some(peers, "peer", "peers"))
    }

    /// Returns rules of this size. The last rule hits [`PEER`] at [`PORT`]. The others name other ports and other peers, whose
    /// prefixes differ in length.
    pub(crate) fn rules(self, action: Action) -> Vec<PlannedRule> {
        let mut prefixes = prefixes();
        let share = self.peers / self.rules;
        let mut rules: Vec<_> = (0..self.rules)
            .map(|number| PlannedRule {
                origin: number,
                ports: harness::port(6000 + u16::try_from(number).unwrap_or(0)),
                peers: prefixes.by_ref().take(share.max(1)).collect(),
                action,
                ..harness::rule()
            })
            .collect();
        if let Some(last) = rules.last_mut() {
            last.ports = harness::port(PORT);
            last.peers.pop();
            last.peers.extend(prefixes.take(self.peers.saturating_sub(share * self.rules)));
            last.peers.push(IpNet::from(IpAddr::from(PEER)));
        }
        rules
    }
}

/// The port and the peer that every cut here names.
pub(crate) const PORT: u16 = 5432;
pub(crate) const PEER: Ipv4Addr = Ipv4Addr::new(10, 0, 0, 2);

/// Returns an endless series of different prefixes. Every fourth is a network of 2 to 64 addresses. The others are single
/// addresses.
fn prefixes() -> impl Iterator<Item = IpNet> {
    (0_u32..).filter_map(|number| {
        let length = if number.is_multiple_of(4) { 26 + u8::try_from(number / 4 % 6).ok()? } else { 32 };
        let address = Ipv4Addr::from(u32::from(Ipv4Addr::new(11, 0, 0, 0)) + number * 64);
        Some(IpNet::from(Ipv4Net::new(address, length).ok()?.trunc()))
    })
}

/// A datapath with one cut, and its program for arriving packets. Their namespace no longer exists, but the program still runs.
#[derive(Debug)]
pub(crate) struct Loaded {
    cut: CutId,
    program: OwnedFd,
}

impl Loaded {
    /// Puts the rules in force at a hook.
    pub(crate) fn new(kind: Kind, rules: Vec<PlannedRule>) -> Result<Self, Failure> {
        let [xdp, tc, _] = program_names();
        let (choice, name) = match kind {
            Kind::Xdp => (BackendChoice::Xdp, xdp),
            Kind::Tc => (BackendChoice::Tc, tc),
        };
        let request = for_an_hour(choice, Target::Local, rules);
        harness::in_fresh_namespace(|| {
            let cut = apply(&request).explain("apply")?.id;
            let datapath = Datapath::of_this_namespace().explain("the datapath")?;
            let datapath = datapath.ok_or_else(|| Failure::new("no datapath after apply"))?;
            let program = ProgramInfo::from_pin(datapath.pins().path(name)).explain(name)?;
            let program = program.fd().explain(name)?.as_fd().try_clone_to_owned().explain(name)?;
            Ok(Self { cut, program })
        })
    }

    pub(crate) fn program(&self) -> BorrowedFd<'_> {
        self.program.as_fd()
    }
}

impl Drop for Loaded {
    fn drop(&mut self) {
        if let Err(error) = revert(&self.cut) {
            eprintln!("bench: a cut stays until this process ends: {error}");
        }
    }
}
