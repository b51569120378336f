//! Takes away each thing that a cut depends on. Neither `status` nor `apply -- COMMAND` may then call it in force.

use std::{fs, process::Command, time::Duration};

use aya::programs::{LinkOrder, TcAttachType, tc::TcAttach};
use netsplit_cut::cut::parts_of;
use netsplit_protocol::{
    cut::{BackendChoice, CutStatus},
    events::Payload,
};

use crate::{
    command::revert,
    cut::{foreign::foreign_classifier, traffic::Met},
    harness::{Pair, at_once, cut, netsplit, output_of, pins_of, poll_until, request_by, rule},
};

/// What the lines below can use. `meet` sends a packet into the cut.
const PRELUDE: &str = r#"set -e
meet() { nsenter --net=/run/netns/$PEER timeout 0.3 bash -c ': </dev/tcp/10.99.0.1/5432' || true; }
device=$(ip -o link | grep -o 'nsplit-[0-9]*' || true); holder=${device#nsplit-}
index=$(ip -o link show eth0 | cut -d: -f1)
handle() { nft -a list chain inet netsplit $1 | sed -n 's/.*" # handle //p' | head -1; }
status() { "$NETSPLIT" status --on netns:$NODE; }
meet"#;

/// Runs a line on the node during a cut. Returns the exit code, what netsplit says, and the status after the line.
fn during(options: &str, line: &str) -> (Option<i32>, String, String) {
    let pair = Pair::new();
    let mut apply: Command = pair.apply_command(&format!("--ports 5432 {options} -- nsenter"));
    apply.args([
        &format!("--net=/run/netns/{}", pair.node),
        "bash",
        "-c",
        &format!("{PRELUDE}; {line}; status"),
    ]);
    apply.envs([("NODE", &*pair.node), ("PEER", &pair.peer), ("NETSPLIT", env!("CARGO_BIN_EXE_netsplit"))]);
    let ran = output_of(apply.env("PINS", pins_of(&pair.node_target())));
    assert!(ran.code == Some(0) || ran.err.contains("own exit code was 0"), "{line}: {ran:?}");
    let mut traces = pair.traces();
    traces.retain(|trace| !(trace.contains("clsact") && line.contains("filter add")));
    assert_eq!(traces, Vec::<String>::new(), "{line}");
    (ran.code, ran.complaint(), ran.out)
}

fn assert_noticed(options: &str, cases: &[(&str, &str)]) {
    let (code, said, status) = during(options, "true");
    assert!(
        code == Some(0) && (status.contains("CONFIRMED") || options.contains("reset")),
        "{said}\n{status}"
    );
    for (line, word) in cases {
        let (code, said, status) = during(options, line);
        assert!(code == Some(4) && said.contains("not in force everywhere"), "{line}: {said}");
        assert!(status.contains(word) && !status.contains("CONFIRMED"), "{line}:\n{status}");
    }
}

#[test]
fn a_cut_by_tc_needs_its_programs_and_the_first_place() {
    let later_cut = r#"id=$("$NETSPLIT" apply --ports 1 --action drop --tc clsact --on netns:$NODE); "$NETSPLIT" revert $id"#;
    assert_noticed(
        "--action drop --tc clsact",
        &[
            ("tc filter del dev eth0 ingress", "DETACHED"),
            ("tc filter add dev eth0 ingress prio 1 protocol all u32 match u32 0 0 flowid 1:1", "BEHIND"),
            (&format!("tc filter del dev eth0 ingress; {later_cut}"), "INTERRUPTED"),
            (&format!("ip link add eth1 up type veth; {later_cut}"), "INTERRUPTED"),
        ],
    );
    assert_noticed("--action reset", &[("rm $PINS/TC_ACTIONS", "DETACHED")]);
}

#[test]
fn a_delay_needs_its_holder_all_the_time() {
    assert_noticed(
        "--delay 10ms",
        &[
            ("kill -KILL $holder; while ip link show $device >&2; do sleep 0.05; done", "UNHELD"),
            ("kill -STOP $holder; sleep 1.2", "UNHELD"),
            ("kill -STOP $holder; sleep 1.2; meet; kill -CONT $holder; sleep 0.3", "UNHELD"),
            ("ip link set $device down", "UNHELD"),
            ("ip link del $device", "UNHELD"),
        ],
    );
}

#[test]
fn a_cut_by_nft_needs_each_rule_and_its_lease() {
    let later_cut =
        r#"id=$("$NETSPLIT" apply --ports 1 --action drop --backend nft); "$NETSPLIT" revert $id"#;
    let own = "cut_${NETSPLIT_CUT}_in";
    assert_noticed(
        "--action drop --direction both --backend nft",
        &[
            ("nft flush table inet netsplit", "CHANGED"),
            ("nft delete table netdev netsplit", "CHANGED"),
            ("nft add table inet netsplit '{ flags dormant; }'", "CHANGED"),
            ("nft flush set inet netsplit lease_$NETSPLIT_CUT", "CHANGED"),
            ("nft insert rule inet netsplit arriving_$index accept", "CHANGED"),
            ("nft insert rule inet netsplit judge_in accept", "CHANGED"),
            ("nft delete rule inet netsplit parse_in handle $(handle parse_in)", "CHANGED"),
            (&format!("nft replace rule inet netsplit {own} handle $(handle {own}) accept"), "CHANGED"),
            ("nft delete chain inet netsplit arriving_$index", "DETACHED"),
            (&format!("nft flush chain inet netsplit judge_in; {later_cut}"), "INTERRUPTED"),
        ],
    );
}

#[test]
fn an_interface_that_comes_and_goes_counts_unless_the_rule_names_others() {
    at_once(["tc", "xdp", "nft"], |backend| {
        let (options, line) =
            (format!("--action drop --backend {backend}"), "ip link add eth1 up type veth; ip link del eth1");
        let (code, said, _) = during(&options, line);
        assert!(code == Some(4) && said.contains("eth1"), "{backend}: {said}");
        let (code, said, _) = during(&format!("{options} --interfaces eth0"), line);
        assert_eq!(code, Some(0), "{backend}: {said}");
        let (code, said, _) = during(&options, "ip link set eth0 down; ip link set eth0 up");
        assert_eq!(code, Some(0), "{backend}: {said}");
    });
}

fn lapses(parts: &[CutStatus]) -> Vec<String> {
    parts.iter().flat_map(CutStatus::unenforced).map(|place| place.in_words()).collect()
}

#[test]
fn a_renamed_interface_is_cut_or_reported() {
    at_once([BackendChoice::Xdp, BackendChoice::Tc, BackendChoice::Nft], |choice| {
        let pair = Pair::new();
        let _server = pair.serve();
        let guard = cut(&request_by(choice, pair.node_target(), vec![rule()]));
        pair.exec("ip link set eth0 down");
        pair.exec("ip link set eth0 name wan0 up");
        let lapses = lapses(&parts_of(&guard.cut().unwrap().id).unwrap());
        let expected = if lapses.is_empty() { Met::Silence } else { Met::Answer };
        let is_up =
            || crate::cut::traffic::new_connection(&pair.peer_target(), (Pair::V4, 9).into()) == Met::Refused;
        poll_until("the interface works again", Duration::from_secs(30), is_up);
        assert_eq!(pair.connect(), expected, "{choice:?}: {lapses:?}");
    });
}

#[test]
fn the_library_reads_the_order_of_tcx_when_it_reverts() {
    for (order, count) in [(LinkOrder::first(), 1), (LinkOrder::last(), 0)] {
        let pair = Pair::new();
        let guard = cut(&request_by(BackendChoice::Tc, pair.node_target(), vec![rule()]));
        let _foreign = foreign_classifier(&pair, TcAttach::Tcx { attach_type: TcAttachType::Ingress, order });
        let lapses = lapses(&guard.revert().unwrap());
        assert_eq!(
            lapses.iter().filter(|it| it.contains("runs before netsplit's")).count(),
            count,
            "{lapses:?}"
        );
    }
}

#[test]
fn a_saved_ruleset_cuts_nothing() {
    let (pair, saved) = (Pair::new(), tempfile::NamedTempFile::new().unwrap());
    let _server = pair.serve();
    let options = "--ports 5432 --direction both --action drop --backend nft";
    let id = pair.apply(options).id();
    assert_eq!(pair.connect(), Met::Silence);
    fs::write(&saved, pair.exec("nft list ruleset")).unwrap();
    revert(&id);
    pair.exec(&format!("nft -f {}", saved.path().display()));
    assert_eq!(pair.connect(), Met::Answer);
    assert_eq!(netsplit(&["status", "--on", &pair.node_target().to_string()]).data(), "");

    let next = pair.apply(options).id();
    assert_eq!(
        (pair.connect(), lapses(&parts_of(&next.parse().unwrap()).unwrap())),
        (Met::Silence, Vec::new())
    );
    revert(&next);
    assert_eq!(pair.traces(), Vec::<String>::new());
}
