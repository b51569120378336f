//! Chooses the hook that enforces a rule.
//!
//! With `auto`, XDP drops incoming packets on interfaces with a driver, before the stack spends any time on them. TC
//! does the rest:
//!
//! - interfaces without a driver (`lo`, veth, bridges): XDP would need a copy of each packet there, and native XDP
//!   turns segmentation offload off for all traffic;
//! - outgoing packets, which XDP does not see;
//! - answers, because a native XDP driver can count an answer as sent that never arrives;
//! - narrowed rules, because only TC knows the segments in an `skb`, and a condition must not be checked twice;
//! - rules that spare forwarded packets or stop ARP, and interfaces without an Ethernet header;
//! - interfaces with another program's XDP, which netsplit leaves alone.
//!
//! If eBPF cannot be used, `auto` uses nft: see `fallback`.

use std::{collections::BTreeSet, fmt};

use probe_ebpf::abi::{Hook, LOOPBACK_IFINDEX};

use super::{
    Capabilities, CutError, Interface, XdpState, datapath::is_device, interface::named, links::Links,
};
use netsplit_protocol::cut::{Backend, BackendChoice, HookKind, UnsupportedRule};
use netsplit_spec::{
    cluster::Target,
    policy::{Action, Direction, PlannedRule},
};

/// Returns the interfaces on which a rule applies: those that it names, or else all that are up. Those that it spares are
/// among them, because it may spare all; `bound_to` keeps the rule from their packets.
pub(crate) fn holds_on<'a>(
    target: &Target,
    rule: &'a PlannedRule,
    present: &'a [Interface],
) -> Result<Vec<&'a Interface>, CutError> {
    let number = rule.origin + 1;
    let missing = |name: &&String| !present.iter().any(|interface| interface.name == **name);
    if let Some(interface) = rule.interfaces.iter().find(missing) {
        return Err(CutError::NoSuchInterface {
            rule: number,
            interface: interface.clone(),
            target: target.clone(),
            present: present.iter().map(|interface| interface.name.clone()).collect(),
        });
    }
    let on: Vec<&Interface> = if rule.interfaces.is_empty() {
        present
            .iter()
            .filter(|interface| interface.up && !is_device(&interface.name))
            .filter(|interface| interface.index != LOOPBACK_IFINDEX || rule.loopback)
            .collect()
    } else {
        named(rule, present).collect()
    };
    if on.is_empty() {
        return Err(CutError::NoInterfaceUp { rule: number, target: target.clone() });
    }
    Ok(on)
}

/// The hook of an interface at which a program is attached.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Attachment {
    /// XDP, native if the driver supports it, otherwise generic.
    Xdp,
    /// XDP in generic mode, even if the driver supports native mode: its answers always arrive.
    XdpGeneric,
    TcIngress,
    TcEgress,
}

impl Attachment {
    pub fn kind(self) -> HookKind {
        match self {
            Self::Xdp | Self::XdpGeneric => HookKind::Xdp,
            Self::TcIngress => HookKind::TcIngress,
            Self::TcEgress => HookKind::TcEgress,
        }
    }
}

impl fmt::Display for Attachment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mode = if *self == Self::XdpGeneric { " in generic mode" } else { "" };
        write!(f, "{}{mode}", self.kind())
    }
}

/// How one rule is enforced.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Enforcement {
    /// The hook that enforces it on incoming packets.
    pub ingress: Hook,
    /// The interfaces that it needs, and the hooks at which programs must be attached.
    pub attachments: BTreeSet<(u32, Attachment)>,
}

/// Chooses the hook for a rule on these interfaces.
pub(crate) fn choose(
    choice: BackendChoice,
    rule: &PlannedRule,
    interfaces: &[&Interface],
) -> Result<Enforcement, UnsupportedRule> {
    let ingress = match choice {
        // Cuts with the nft backend never reach this code.
        BackendChoice::Tc | BackendChoice::Nft => Hook::Tc,
        BackendChoice::Xdp => {
            Capabilities::of(Backend::Xdp).check(rule)?;
            for interface in interfaces {
                check_xdp(rule, interface)?;
            }
            Hook::Xdp
        }
        BackendChoice::Auto => {
            let faithful = rule.action == Action::Drop
                && rule.narrowing.is_open()
                && !rule.narrowing.spares_forwarded()
                && !rule.narrowing.pulls_cable()
                && interfaces.iter().all(|interface| {
                    has_driver(interface) && !matches!(interface.xdp, XdpState::Foreign { .. })
                });
            if faithful { Hook::Xdp } else { Hook::Tc }
        }
    };
    Capabilities::of(Backend::Tc).check(rule)?;
    let arriving = match ingress {
        Hook::Tc => Attachment::TcIngress,
        Hook::Xdp if rule.action == Action::Drop => Attachment::Xdp,
        Hook::Xdp => Attachment::XdpGeneric,
    };
    let attachments = interfaces
        .iter()
        .flat_map(|interface| {
            let arrives = (rule.seen_directions() != Direction::Out).then_some(arriving);
            let leaves = (rule.seen_directions() != Direction::In).then_some(Attachment::TcEgress);
            arrives.into_iter().chain(leaves).map(|attachment| (interface.index, attachment))
        })
        .collect();
    Ok(Enforcement { ingress, attachments })
}

/// Does the same, and keeps XDP from interfaces without an Ethernet header.
pub(super) fn choose_among(
    links: &Links,
    choice: BackendChoice,
    rule: &PlannedRule,
    interfaces: &[&Interface],
) -> Result<Enforcement, UnsupportedRule> {
    match links.iter().find(|link| link.is_bare && interfaces.iter().any(|it| it.index == link.index)) {
        None => choose(choice, rule, interfaces),
        Some(bare) if choice == BackendChoice::Xdp => Err(UnsupportedRule {
            rule: rule.origin,
            backend: Backend::Xdp,
            why: format!("the packets of interface {} have no Ethernet header", bare.name),
            fix: "use `--backend auto`, or name the other `interfaces`".to_owned(),
        }),
        Some(_) => choose(BackendChoice::Tc, rule, interfaces),
    }
}

/// Keeps one mode of XDP for each interface, because an interface can run only one. If one of its rules answers
/// packets, all its rules use generic mode.
pub(crate) fn one_mode_each(mut attachments: BTreeSet<(u32, Attachment)>) -> BTreeSet<(u32, Attachment)> {
    let answers: Vec<_> =
        attachments.iter().filter(|(_, it)| *it == Attachment::XdpGeneric).map(|(at, _)| *at).collect();
    attachments.retain(|(at, attachment)| *attachment != Attachment::Xdp || !answers.contains(at));
    attachments
}

/// Returns whether the interface has a driver. Interfaces made by software have a kind.
fn has_driver(interface: &Interface) -> bool {
    interface.kind.is_none() && interface.index != LOOPBACK_IFINDEX
}

fn check_xdp(rule: &PlannedRule, interface: &Interface) -> Result<(), UnsupportedRule> {
    let XdpState::Foreign { program } = interface.xdp else { return Ok(()) };
    let why = format!(
        "interface {} already has an XDP program of another tool (id {program}), which netsplit does not replace",
        interface.name
    );
    let fix = "use `--backend tc`, which works beside it".to_owned();
    Err(UnsupportedRule { rule: rule.origin, backend: Backend::Xdp, why, fix })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backend::XdpMode;

    fn rule(direction: Direction, action: Action) -> PlannedRule {
        PlannedRule { direction, action, ports: Vec::new(), loopback: false, ..PlannedRule::sample() }
    }

    fn interface(xdp: XdpState) -> Interface {
        Interface { name: "eth0".into(), index: 7, up: true, kind: None, xdp }
    }

    #[test]
    fn auto_drops_by_xdp_and_answers_by_tc() {
        use Attachment::{TcEgress, TcIngress, Xdp};
        let eth0 = interface(XdpState::Free);
        for (direction, action, hook, attachments) in [
            (Direction::In, Action::Drop, Hook::Xdp, vec![Xdp]),
            (Direction::In, Action::Reject, Hook::Tc, vec![TcIngress]),
            (Direction::In, Action::Reset, Hook::Tc, vec![TcIngress]),
            (Direction::Out, Action::Reset, Hook::Tc, vec![TcEgress]),
            (Direction::Both, Action::Drop, Hook::Xdp, vec![Xdp, TcEgress]),
            (Direction::Both, Action::Reset, Hook::Tc, vec![TcIngress, TcEgress]),
        ] {
            let chosen = choose(BackendChoice::Auto, &rule(direction, action), &[&eth0]).unwrap();
            assert_eq!(chosen.ingress, hook, "{direction:?} {action:?}");
            assert_eq!(chosen.attachments, attachments.into_iter().map(|a| (7, a)).collect());
        }
    }

    #[test]
    fn auto_uses_tc_on_interfaces_without_a_driver() {
        let veth = Interface { kind: Some("veth".into()), ..interface(XdpState::Free) };
        let lo = Interface { name: "lo".into(), index: LOOPBACK_IFINDEX, ..interface(XdpState::Free) };
        let eth0 = interface(XdpState::Free);
        let drop = rule(Direction::In, Action::Drop);
        for on in [[&veth, &veth], [&eth0, &veth], [&eth0, &lo]] {
            assert_eq!(choose(BackendChoice::Auto, &drop, &on).unwrap().ingress, Hook::Tc, "{on:?}");
        }
        assert_eq!(choose(BackendChoice::Xdp, &drop, &[&veth, &lo]).unwrap().ingress, Hook::Xdp);
    }

    #[test]
    fn a_foreign_xdp_program_stays() {
        let foreign = interface(XdpState::Foreign { program: 42 });
        let drop = rule(Direction::In, Action::Drop);
        assert_eq!(choose(BackendChoice::Auto, &drop, &[&foreign]).unwrap().ingress, Hook::Tc);
        let refusal = choose(BackendChoice::Xdp, &drop, &[&foreign]).unwrap_err().to_string();
        assert!(refusal.contains("id 42") && refusal.contains("--backend tc"), "{refusal}");
    }

    #[test]
    fn xdp_answers_in_generic_mode_whatever_it_runs_in() {
        use XdpMode::{Generic, Native};
        let reset = rule(Direction::In, Action::Reset);
        for state in [XdpState::Free, XdpState::Ours(Native), XdpState::Ours(Generic)] {
            let chosen = choose(BackendChoice::Xdp, &reset, &[&interface(state)]).unwrap();
            assert_eq!(chosen.attachments, BTreeSet::from([(7, Attachment::XdpGeneric)]), "{state:?}");
        }
    }

    #[test]
    fn an_interface_runs_xdp_in_one_mode() {
        use Attachment::{TcEgress, Xdp, XdpGeneric};
        let asked = BTreeSet::from([(7, Xdp), (7, XdpGeneric), (7, TcEgress), (8, Xdp), (9, XdpGeneric)]);
        let left = BTreeSet::from([(7, XdpGeneric), (7, TcEgress), (8, Xdp), (9, XdpGeneric)]);
        assert_eq!(one_mode_each(asked), left);
    }

    #[test]
    fn xdp_does_not_see_outgoing_packets() {
        let refusal = choose(BackendChoice::Xdp, &rule(Direction::Out, Action::Drop), &[]).unwrap_err();
        assert!(refusal.to_string().contains("auto"), "{refusal}");
    }
}
