//! The fault itself: an ordinary cut of the packets that arrive at the server's port.

use std::{collections::HashSet, io, net::SocketAddr, rc::Rc, time::Duration};

use rustix::net::{AddressFamily, SocketFlags, SocketType, ipproto, socket_with};
use tokio::{
    net::UdpSocket,
    task::{spawn_blocking, spawn_local},
    time::sleep,
};

use crate::client::job::{Action, Job, Trouble};
use netsplit_base::errors::in_a_line;
use netsplit_cut::{
    backend::{CutError, Enforcer, Meter, Nft},
    cut::{Ready, revert},
};
use netsplit_protocol::cut::{BackendChoice, CutId, CutRequest, DEFAULT_LEASE, TcFlavour};
use netsplit_spec::{
    cluster::Target,
    policy::{self, NodePlan, Plan, PlannedRule, PortRange},
};

/// A cut that is prepared or in force. It ends with its network.
pub(super) struct Cut {
    id: CutId,
    /// `None` once it is in force.
    ready: Option<Ready>,
    meter: Option<Box<dyn Meter>>,
}

fn trouble(error: impl std::error::Error + 'static) -> Trouble {
    Trouble::Host(format!("the cut failed: {}", in_a_line(&error)))
}

/// Lets the relay go on while nft works.
async fn beside<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, CutError> + Send + 'static,
) -> Result<T, Trouble> {
    spawn_blocking(work).await.map_err(trouble)?.map_err(trouble)
}

impl Cut {
    /// Prepares to cut the connections from these ports. Without ports, it cuts all.
    pub(super) async fn prepare(job: &Job, action: Action, from: &[u16]) -> Result<Self, Trouble> {
        if action == Action::Reject {
            for is_ipv4 in job.to.addresses.iter().map(SocketAddr::is_ipv4).collect::<HashSet<_>>() {
                spawn_local(repeat_errors(is_ipv4));
            }
        }
        let request = request(job, action, from);
        let ready = beside(|| Ready::prepare(request)).await?;
        Ok(Self { id: ready.id().clone(), ready: Some(ready), meter: None })
    }

    pub(super) async fn enforce(&mut self) -> Result<(), Trouble> {
        let Some(ready) = self.ready.take() else { return Ok(()) };
        beside(|| ready.commit()).await.map(drop)
    }

    /// The first call after [`enforce`](Self::enforce) starts nft. Later ones are quick.
    pub(super) fn packets_hit(&mut self) -> Result<u64, Trouble> {
        if self.ready.is_none() && self.meter.is_none() {
            let gone = || Trouble::Host("another program has ended the cut of a case; try again".to_owned());
            self.meter = Some(Nft.meters(&self.id).map_err(trouble)?.pop().ok_or_else(gone)?);
        }
        let Some(meter) = &mut self.meter else { return Ok(0) };
        Ok(meter.read().map_err(trouble)?.sums.values().map(|sum| sum.packets).sum())
    }

    /// Does the same, but fails if the cut is no longer there. Root's `revert --all` ends it, too.
    pub(super) fn all_packets_hit(&mut self) -> Result<u64, Trouble> {
        self.meter = None;
        self.packets_hit()
    }

    pub(super) async fn revert(self) -> Result<(), Trouble> {
        beside(move || revert(&self.id)).await.map(drop)
    }
}

fn request(job: &Job, action: Action, from: &[u16]) -> CutRequest {
    let only = |port| PortRange { first: port, last: port };
    let rule = PlannedRule {
        action: match action {
            Action::Drop => policy::Action::Drop,
            Action::Reject => policy::Action::Reject,
            Action::Reset | Action::Close => policy::Action::Reset,
        },
        addresses: job.to.addresses.iter().map(|it| it.ip().into()).collect(),
        ports: job.to.addresses.iter().take(1).map(|it| only(it.port())).collect(),
        peer_ports: from.iter().copied().map(only).collect(),
        ..PlannedRule::sample()
    };
    let node = NodePlan { node: Target::Local.to_string(), target: Target::Local, rules: vec![rule] };
    CutRequest {
        id: None,
        plan: Plan { description: "a case of netsplit client".to_owned(), nodes: vec![node] },
        lease: job.patience + 4 * job.within + job.to_finish + DEFAULT_LEASE,
        // Root could use eBPF, but its pins would outlive this network.
        choice: BackendChoice::Nft,
        flavour: TcFlavour::Auto,
        // The user's SSH session is in another network.
        cut_own_session: true,
        protect: Vec::new(),
        edges: Vec::new(),
        replaces: None,
    }
}

/// Sends each ICMP error of the cut again, a moment later. On `lo`, the error arrives while connect(2) still locks the socket, and TCP
/// ignores it. The program would fail a second later than behind a router.
async fn repeat_errors(is_ipv4: bool) -> io::Result<()> {
    let (family, protocol, header, unreachable) = if is_ipv4 {
        (AddressFamily::INET, ipproto::ICMP, 20, 3)
    } else {
        (AddressFamily::INET6, ipproto::ICMPV6, 0, 1)
    };
    let raw =
        socket_with(family, SocketType::RAW, SocketFlags::CLOEXEC | SocketFlags::NONBLOCK, Some(protocol))?;
    let (socket, mut known) = (Rc::new(UdpSocket::from_std(raw.into())?), HashSet::new());
    let mut packet = [0; 1500];
    loop {
        let (length, from) = socket.recv_from(&mut packet).await?;
        let Some(error @ [kind, _, _, _, quoted @ ..]) = packet.get(header..length) else { continue };
        if *kind == unreachable && known.insert(quoted.to_vec()) {
            let (socket, error) = (Rc::clone(&socket), error.to_vec());
            spawn_local(async move {
                // On a busy machine, the program can be in that call for a while.
                for pause in [1, 20, 200] {
                    sleep(Duration::from_millis(pause)).await;
                    socket.send_to(&error, from).await?;
                }
                io::Result::Ok(())
            });
        }
    }
}
