//! A fake host with an SSH connection, for tests.

use std::{
    net::IpAddr,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
};

use crate::members::{Connected, Ends};
use netsplit_protocol::{
    agent::{Agent, Answer, RefusalReason, Refused, Request, StopCheck},
    cut::BackendChoice,
    events::ClockOffset,
};
use netsplit_spec::policy::Protocol;

/// It has no XDP, and a tunnel over UDP. It answers only the requests of a rehearsal.
#[derive(Default)]
pub(super) struct Host {
    pub(super) way_in: Vec<Ends>,
    pub(super) addresses: Vec<IpAddr>,
    pub(super) ssh: Option<u32>,
    pub(super) boot: String,
    /// How often it was asked for its addresses.
    pub(super) asked: Arc<AtomicUsize>,
}

impl Agent for Host {
    fn ask(&self, request: Request, _: &StopCheck<'_>) -> Result<Answer, Refused> {
        match request {
            Request::Preview { choice: BackendChoice::Xdp, .. } => {
                Err(Refused::of(RefusalReason::Host, "no XDP".to_owned()))
            }
            Request::Preview { .. } => Ok(Answer::Hooks(Vec::new())),
            Request::CheckWayIn { plan, .. } if plan.nodes[0].rules[0].protocol == Protocol::Udp => {
                Err(Refused::of(RefusalReason::Request, "a tunnel".to_owned()))
            }
            Request::CheckWayIn { .. } => Ok(Answer::Done),
            other => panic!("a rehearsal must not ask {other:?}"),
        }
    }
}

impl Connected for Host {
    fn compare_clocks(&self) -> Result<ClockOffset, Refused> {
        Ok(ClockOffset::default())
    }

    fn boot(&self) -> String {
        self.boot.clone()
    }

    fn way_in(&self) -> Vec<Ends> {
        self.way_in.clone()
    }

    fn addresses(&self) -> Vec<IpAddr> {
        self.asked.fetch_add(1, Ordering::Relaxed);
        self.addresses.clone()
    }

    fn client_process(&self) -> Option<u32> {
        self.ssh
    }
}
