//! Asks the loaded programs what they do with a packet, in private namespaces.
//!
//! A thread enters its own network and mount namespace, with its own bpffs, and applies the node's rules there, as
//! `netsplit apply` would. Everything ends with the thread, even if it is killed: these programs are invisible to other
//! netsplit processes, and no real packet reaches them.

use std::{collections::BTreeSet, io, time::Duration};

use probe_ebpf::{abi::Way, decode::decode};
use rtnetlink::LinkVeth;
use rustix::{
    mount::{MountPropagationFlags, mount_change},
    thread::{UnshareFlags, unshare_unsafe},
};

use crate::{
    backend::{
        CutError, Interface, InterfaceError, bring_up,
        datapath::{Datapath, DatapathError, TestRunOutput, mount_private_bpffs, program_names},
        interfaces, link,
    },
    cut::{self, Guard},
};
use netsplit_host::on_own_thread;
use netsplit_protocol::{
    agent::{RefusalReason, Refused},
    cut::{BackendChoice, CutId, CutRequest, CutStatus, HookKind, TcFlavour},
    explain::{Compiled, Decision, Outcome, over_loopback},
};
use netsplit_spec::{
    cluster::Target,
    packet::Packet,
    policy::{NodePlan, Plan, PlannedRule},
    tables::PacketContext,
};

#[derive(Debug, thiserror::Error)]
pub enum TrialError {
    #[error(
        "the network namespaces for testing a packet cannot be created; netsplit needs root \
        (CAP_SYS_ADMIN) for it"
    )]
    Namespaces(#[source] io::Error),
    #[error("the interfaces for testing a packet cannot be created")]
    Interfaces(#[from] InterfaceError),
    #[error(transparent)]
    Cut(#[from] CutError),
    #[error(transparent)]
    Datapath(#[from] DatapathError),
    #[error("nft would enforce these rules here, and only eBPF programs can be asked about a packet")]
    ByNft,
    #[error("the program at {hook} answered with {verdict}, which netsplit does not know")]
    Verdict { hook: HookKind, verdict: u32 },
}

/// How long the cut lasts: enough for one test.
const LEASE: Duration = Duration::from_mins(1);

/// The name of an interface that no rule names.
const WIRE: &str = "wire";

/// Returns what happens to each packet at one node.
pub fn decide(
    node: &NodePlan,
    packets: &[Packet],
    choice: BackendChoice,
) -> Result<Vec<Decision>, TrialError> {
    on_own_thread(|| {
        enter().map_err(TrialError::Namespaces)?;
        mount_private_bpffs()?;
        let interfaces = make_interfaces(node, packets)?;
        let plan = Plan {
            description: "a question of netsplit explain".to_owned(),
            nodes: vec![NodePlan { target: Target::Local, ..node.clone() }],
        };
        let request = CutRequest {
            id: None,
            plan,
            lease: LEASE,
            choice,
            flavour: TcFlavour::Auto,
            cut_own_session: true,
            protect: Vec::new(),
            edges: Vec::new(),
            replaces: None,
        };
        let cut = cut::apply(&request)?;
        let id = cut.id.clone();
        let guard = Guard::new(cut);
        let datapath = Datapath::of_this_namespace()?.ok_or(TrialError::ByNft)?;
        let bench = Bench { node, cut: id, datapath, interfaces };
        let decisions = packets.iter().map(|packet| bench.decide(packet)).collect::<Result<_, _>>()?;
        guard.revert()?;
        Ok(decisions)
    })
}

/// Leaves the namespaces that other processes see.
fn enter() -> io::Result<()> {
    // SAFETY: only this thread's namespaces change, and its file system view is no longer shared; nothing else of the
    // process depends on either.
    unsafe { unshare_unsafe(UnshareFlags::NEWNET | UnshareFlags::NEWNS) }?;
    mount_change("/", MountPropagationFlags::PRIVATE | MountPropagationFlags::REC)?;
    Ok(())
}

/// Returns the interface on which a packet is tested: the one that the packet names, or else the first that a rule
/// names. `None` means any other.
fn met_on(node: &NodePlan, packet: &Packet) -> Option<String> {
    if over_loopback(packet) {
        return Some("lo".to_owned());
    }
    let mut named = node.rules.iter().flat_map(|rule| &rule.interfaces).filter(|name| *name != "lo");
    packet.interface.clone().or_else(|| named.next().cloned())
}

/// Creates every interface that a rule or a packet names, and one more, besides `lo`. Each is a veth pair with both
/// ends in this namespace.
fn make_interfaces(node: &NodePlan, packets: &[Packet]) -> Result<Vec<Interface>, InterfaceError> {
    let named = node.rules.iter().flat_map(|rule| rule.interfaces.iter().cloned());
    let asked = packets.iter().filter_map(|packet| met_on(node, packet));
    let mut cables: BTreeSet<String> = named.chain(asked).chain([WIRE.to_owned()]).collect();
    cables.remove("lo");
    bring_up("lo")?;
    for (number, name) in cables.into_iter().enumerate() {
        let far_end = format!("far-end-{number}");
        link(LinkVeth::new(&name, &far_end).build())?;
        bring_up(&name)?;
        bring_up(&far_end)?;
    }
    interfaces(None)
}

/// The loaded programs with a node's rules.
struct Bench<'n> {
    node: &'n NodePlan,
    cut: CutId,
    datapath: Datapath,
    interfaces: Vec<Interface>,
}

impl Bench<'_> {
    /// Runs the programs in the packet's path, one after the other, until a rule decides.
    fn decide(&self, packet: &Packet) -> Result<Decision, TrialError> {
        let way = packet.way.unwrap_or(Way::Ingress);
        let interface = met_on(self.node, packet);
        let name = interface.as_deref().unwrap_or(WIRE);
        let ifindex = self.interfaces.iter().find(|found| found.name == name).map(|found| found.index);
        let frame = packet.frame().bytes();
        let mut decision = Decision {
            node: self.node.node.clone(),
            way: if way == Way::Ingress { "in" } else { "out" }.to_owned(),
            interface: interface.clone(),
            outcome: Outcome::Passes,
            hook: None,
            origin: None,
            rule: None,
            spared_by: None,
        };
        let [xdp, arriving, leaving] = program_names();
        let programs = match way {
            Way::Ingress => vec![(HookKind::Xdp, xdp), (HookKind::TcIngress, arriving)],
            Way::Egress => vec![(HookKind::TcEgress, leaving)],
        };
        for (hook, program) in programs {
            let before = cut::parts_of(&self.cut)?;
            let mut hooks = before.iter().flat_map(|cut| &cut.hooks);
            if !hooks.any(|sits| sits.interface == name && sits.hook == hook) {
                continue;
            }
            let answer = self.datapath.program(program)?.ask(&frame, ifindex)?;
            decision.outcome = outcome(hook, &frame, &answer)?;
            if let Some(place) = hit(&before, &cut::parts_of(&self.cut)?) {
                let rule = &self.node.rules[place];
                if rule.delay.is_some() {
                    // The program redirected it to its holder, which sends it on later.
                    decision.outcome = Outcome::Passes;
                }
                decision.hook = Some(hook);
                decision.origin = Some(rule.origin);
                decision.rule = Some(rule.to_string());
                break;
            }
        }
        if decision.rule.is_none() {
            decision.spared_by = self.spared_by(&frame, way, packet);
        }
        Ok(decision)
    }

    /// Returns a rule that matches some packets of this kind, but did not match this one.
    fn spared_by(&self, frame: &[u8], way: Way, packet: &Packet) -> Option<String> {
        let decoded = decode(frame).ok()??;
        let (peer, own) = if way == Way::Ingress {
            (packet.source, packet.destination)
        } else {
            (packet.destination, packet.source)
        };
        let context =
            PacketContext { way, peer, own: Some(own), loopback: over_loopback(packet), narrowed_hit: true };
        let named = met_on(self.node, packet);
        let here = |rule: &&PlannedRule| rule.is_on(named.as_deref());
        let rules: Vec<PlannedRule> = self.node.rules.iter().filter(here).cloned().collect();
        let compiled = Compiled::new(&rules).ok()?;
        compiled.rule(&decoded, &context).map(ToString::to_string)
    }
}

/// Returns the index of the rule whose counter has increased.
fn hit(before: &[CutStatus], after: &[CutStatus]) -> Option<usize> {
    let packets = |cuts: &[CutStatus]| -> Vec<u64> {
        cuts.iter().flat_map(|cut| &cut.rules).map(|rule| rule.packets).collect()
    };
    packets(before).iter().zip(packets(after)).position(|(before, after)| *before < after)
}

/// Translates a program's verdict (`linux/bpf.h`, `linux/pkt_cls.h`).
fn outcome(hook: HookKind, frame: &[u8], answer: &TestRunOutput) -> Result<Outcome, TrialError> {
    use HookKind::{TcEgress, TcIngress, Xdp};
    let answered = || {
        let packet = Packet::of_frame(&answer.frame).ok().flatten();
        Outcome::Answered {
            answer: packet.map_or_else(|| "something".to_owned(), |packet| packet.to_string()),
        }
    };
    Ok(match (hook, answer.verdict) {
        // XDP_DROP; TC_ACT_SHOT.
        (Xdp, 1) | (TcIngress | TcEgress, 2) => Outcome::Dropped,
        // XDP_PASS; TC_ACT_UNSPEC, TC_ACT_OK.
        (Xdp, 2) | (TcIngress | TcEgress, u32::MAX | 0) => Outcome::Passes,
        // A redirect to nowhere drops a departure.
        (TcEgress, 7) if answer.frame == frame => Outcome::Dropped,
        // XDP_TX; TC_ACT_REDIRECT.
        (Xdp, 3) | (TcIngress | TcEgress, 7) => answered(),
        (hook, verdict) => return Err(TrialError::Verdict { hook, verdict }),
    })
}

impl From<TrialError> for Refused {
    fn from(error: TrialError) -> Self {
        match error {
            TrialError::Cut(error) => error.into(),
            other => Self::because(RefusalReason::Host, &other),
        }
    }
}
