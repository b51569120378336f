//! Tests that netsplit does not remove or disturb programs, qdiscs and rules of other programs.

use std::{ffi::CString, time::Duration};

use aya::{
    Ebpf,
    programs::{
        LinkOrder, SchedClassifier, TcAttachType, Xdp, XdpMode,
        tc::{NlOptions, TcAttach, qdisc_add_clsact},
    },
};
use netsplit_cut::backend::{datapath::OBJECT, interfaces};
use netsplit_host::within;
use netsplit_protocol::cut::{BackendChoice, CutRequest, TcFlavour};
use netsplit_spec::{
    cluster::Target,
    policy::{Action, PlannedRule},
};

use crate::{
    command::{revert, status_table},
    cut::traffic::Met,
    harness::{Pair, at_once, cut, poll_until, request_by, rule, run, tcx, tcx_programs},
};

/// An XDP program that is not netsplit's. This test loads it, and it lets everything pass.
pub(crate) struct ForeignXdp {
    target: Target,
    _loaded: Ebpf,
    pub(crate) id: u32,
}

impl ForeignXdp {
    pub(crate) fn on(target: &Target, interface: &str) -> Self {
        within(target, || {
            let mut loaded = Ebpf::load(OBJECT).unwrap();
            let program: &mut Xdp = loaded.program_mut("netsplit_xdp").unwrap().try_into().unwrap();
            program.load().unwrap();
            program.attach(&CString::new(interface).unwrap(), XdpMode::Skb).unwrap();
            let id = program.info().unwrap().id();
            Self { target: target.clone(), _loaded: loaded, id }
        })
        .unwrap()
    }

    pub(crate) fn is_there(&self) -> bool {
        let Target::Netns(namespace) = &self.target else { return false };
        run("ip", &["-n", namespace, "-d", "link"]).contains(&format!("id {}", self.id))
    }
}

#[test]
fn a_foreign_xdp_program_stays_and_tc_lives_beside_it() {
    let pair = Pair::new();
    let _server = pair.serve();
    let foreign = ForeignXdp::on(&pair.node_target(), "eth0");

    let apply = |backend| pair.apply(&format!("--ports 5432 --action drop --for 60s --backend {backend}"));
    let refused = apply("xdp");
    assert_ne!(refused.code, Some(0));
    let complaint = refused.complaint();
    assert!(complaint.contains(&format!("(id {})", foreign.id)), "{complaint}");
    assert!(complaint.contains("--backend tc"), "{complaint}");
    assert_eq!(pair.connect(), Met::Answer);

    for backend in ["auto", "tc"] {
        let id = apply(backend).id();
        let met = pair.connect();
        let status = status_table();
        assert_eq!(met, Met::Silence, "{backend}: {status}");
        assert!(status.contains("eth0 tc ingress"), "{status}");
        assert!(foreign.is_there());
        revert(&id);
        assert!(foreign.is_there());
        assert_eq!(pair.connect(), Met::Answer, "{backend}");
    }
    drop(foreign);
    // Another test may be starting a process. That process holds copies of this test's links until it runs its own program.
    poll_until("nothing is left", Duration::from_secs(30), || pair.traces().is_empty());
}

/// Attaches a classifier that is not netsplit's to the node's `eth0`. Returns what keeps it loaded, and its id.
pub(super) fn foreign_classifier(pair: &Pair, options: TcAttach) -> (Ebpf, u32) {
    let mut loaded = Ebpf::load(OBJECT).unwrap();
    let program: &mut SchedClassifier = loaded.program_mut("netsplit_out").unwrap().try_into().unwrap();
    program.load().unwrap();
    let attach = || program.attach(c"eth0", options);
    within(&pair.node_target(), attach).unwrap().unwrap();
    let id = program.info().unwrap().id();
    (loaded, id)
}

fn filters(pair: &Pair) -> String {
    run("tc", &["-n", &pair.node, "filter", "show", "dev", "eth0", "ingress"])
}

fn resetting(pair: &Pair, flavour: TcFlavour) -> CutRequest {
    let reset = PlannedRule { action: Action::Reset, ..rule() };
    CutRequest { flavour, ..request_by(BackendChoice::Tc, pair.node_target(), vec![reset]) }
}

#[test]
fn a_foreign_qdisc_and_its_filters_stay() {
    // The priorities of the foreign filter: an ordinary one, and the highest.
    let priorities = ["7", "1"];
    let flavours = [TcFlavour::Clsact, tcx()];
    let all = flavours.map(|flavour| priorities.map(|priority| (flavour, priority))).concat();
    at_once(&all, |&(flavour, priority)| {
        let pair = Pair::new();
        let _server = pair.serve();
        run("tc", &["-n", &pair.node, "qdisc", "add", "dev", "eth0", "clsact"]);
        pair.exec(&format!("tc filter add dev eth0 ingress prio {priority} protocol all u32 match u32 0 0"));
        let before = filters(&pair);
        assert!(before.contains("match 00000000"), "{before}");
        let guard = cut(&resetting(&pair, flavour));
        assert_eq!(pair.connect(), Met::Refused, "{flavour:?} {priority}");
        guard.revert().unwrap();
        assert_eq!(filters(&pair), before, "{flavour:?} {priority}");
        assert_eq!(pair.connect(), Met::Answer);
    });
}

#[test]
fn a_foreign_filter_on_a_qdisc_that_netsplit_made_stays() {
    let pair = Pair::new();
    let guard = cut(&resetting(&pair, TcFlavour::Clsact));
    assert!(within(&pair.node_target(), || qdisc_add_clsact(c"eth0")).unwrap().is_err(), "netsplit made it");
    let options = TcAttach::Netlink {
        parent: TcAttachType::Ingress.into(),
        options: NlOptions { priority: 50, ..NlOptions::default() },
    };
    let (_loaded, foreign) = foreign_classifier(&pair, options);
    guard.revert().unwrap();
    let left = filters(&pair);
    assert!(left.contains(&format!("id {foreign}")), "{left}");
    assert!(!left.contains("netsplit_in"), "{left}");
    assert!(run("tc", &["-n", &pair.node, "qdisc", "show", "dev", "eth0"]).contains("clsact"));
    // Only the interface with the foreign filter keeps its qdisc.
    assert!(!run("tc", &["-n", &pair.node, "qdisc", "show", "dev", "lo"]).contains("clsact"));
}

#[test]
fn a_foreign_tcx_program_stays() {
    let pair = Pair::new();
    let _server = pair.serve();
    let (_loaded, foreign) = foreign_classifier(
        &pair,
        TcAttach::Tcx { attach_type: TcAttachType::Ingress, order: LinkOrder::default() },
    );
    let guard = cut(&resetting(&pair, TcFlavour::Auto));
    assert_eq!(pair.connect(), Met::Refused);
    guard.revert().unwrap();
    let left = within(&pair.node_target(), tcx_programs).unwrap();
    assert_eq!(
        left.iter().map(|(interface, _, id)| (interface.as_str(), *id)).collect::<Vec<_>>(),
        [("eth0", foreign)]
    );
}

/// Adds rules that are not netsplit's to the node: one of nft, which drops this port, and one of iptables.
pub(crate) fn add_firewall_rules(pair: &Pair, port: u16) {
    pair.exec("nft add table inet theirs");
    pair.exec("nft add chain inet theirs arriving { type filter hook input priority 0; }");
    pair.exec(&format!("nft add rule inet theirs arriving tcp dport {port} drop"));
    pair.exec("iptables -A INPUT -p tcp --dport 9 -j DROP");
}

#[test]
fn foreign_firewall_rules_stay() {
    let pair = Pair::new();
    add_firewall_rules(&pair, 8008);
    let rules = || pair.exec("nft list table inet theirs") + &pair.exec("iptables -S");
    let before = rules();
    for choice in [BackendChoice::Xdp, BackendChoice::Tc, BackendChoice::Nft] {
        let held = cut(&request_by(choice, pair.node_target(), vec![rule()]));
        assert_eq!(rules(), before, "{choice:?}");
        held.revert().unwrap();
        assert_eq!(rules(), before);
    }
}

#[test]
fn a_deleted_interface_does_not_block_a_revert() {
    for (choice, flavour) in [
        (BackendChoice::Tc, TcFlavour::Clsact),
        (BackendChoice::Tc, tcx()),
        (BackendChoice::Nft, TcFlavour::Auto),
    ] {
        let pair = Pair::new();
        let guard = cut(&CutRequest { choice, ..resetting(&pair, flavour) });
        assert!(within(&pair.node_target(), || interfaces(None)).unwrap().unwrap().len() >= 2);
        run("ip", &["-n", &pair.node, "link", "del", "eth0"]);
        guard.revert().unwrap();
        assert_eq!(pair.traces(), Vec::<String>::new());
    }
}
