//! Sends frames over a real cable. netfilter cannot be asked about a frame, because it judges only frames that really arrive or
//! leave.
//!
//! Frames for which the model expects the same result are sent as a group. The counters, the answers, and the frames at the
//! other end show what happened to the group. Only if that is not what the model expects, some frames of the group are sent
//! alone.

mod cable;
mod policies;
mod story;

use std::{
    thread,
    time::{Duration, Instant},
};

use netsplit_cut::{backend::Capabilities, cut::Guard};
use netsplit_protocol::cut::{Backend, BackendChoice};
use netsplit_spec::policy::{Action, Direction, PlannedRule, Protocol};
use probe_ebpf::{
    abi::Way,
    decode::tcp_flag::{FIN, SYN},
    frames::Frame,
};
use proptest::prelude::*;

use self::{
    cable::{Cable, packet},
    policies::policies,
    story::{ExpectedDecision, Story, expected},
};
use crate::{
    datapath::{
        corpus,
        rules::{any_rule, runner},
    },
    harness::{cut_here, in_fresh_namespace, poll_until, rule, run},
};

/// How many frames are sent before the test checks what happened to them. A cable's backlog holds more (1,000), so no frame is
/// lost if the machine is busy.
const BURST: usize = 500;

/// Returns how many packets have arrived, and the rules' counters in the policy's order, as nft itself shows them.
fn packets(guard: &Guard) -> (u64, Vec<u64>) {
    let cut = guard.cut().unwrap();
    let list: serde_json::Value = serde_json::from_str(&run("nft", &["-j", "list", "counters"])).unwrap();
    let counters: Vec<_> =
        list["nftables"].as_array().unwrap().iter().map(|object| &object["counter"]).collect();
    let named = |name: &str| {
        let named = counters.iter().filter(|counter| counter["name"] == *name);
        named.map(|counter| counter["packets"].as_u64().unwrap()).sum::<u64>()
    };
    let rules = (0..cut.nodes[0].rules.len()).map(|rule| named(&format!("hits_{}_{rule}", cut.id)));
    (named("arrived"), rules.collect())
}

/// Sends frames for which the same result is expected, and returns what is wrong. `counted` has the [packets] before and after.
fn try_group(
    cable: &Cable,
    guard: &Guard,
    counted: &mut (u64, Vec<u64>),
    group: &[&Frame],
    wanted: &Story,
) -> Result<(), String> {
    let (arrived, hits) = counted.clone();
    cable.listen(&mut Story::default());
    let mut met = Story::default();
    for frame in group {
        met.refused += usize::from(cable.send(&frame.bytes()));
        cable.listen(&mut met);
    }
    let deadline = Instant::now() + Duration::from_secs(30);
    loop {
        *counted = packets(guard);
        cable.listen(&mut met);
        // The order does not matter, because the cable chooses a queue for each frame.
        met.left.sort_unstable();
        met.arrived = counted.0 - arrived;
        met.hits = counted.1.iter().zip(&hits).map(|(now, before)| now - before).collect();
        if met == *wanted {
            return Ok(());
        }
        if Instant::now() > deadline {
            return Err(format!("{} instead of {}", met.in_short(), wanted.in_short()));
        }
        thread::sleep(Duration::from_millis(5));
    }
}

/// Sends all frames under a policy. Returns the groups to which something else happened than the model expects.
fn disagreements(cable: &Cable, corpus: &[Frame], rules: &[PlannedRule]) -> Vec<String> {
    let guard = cut_here(BackendChoice::Nft, rules.to_vec());
    // Each look at the counters starts nft, so it also counts as the look before the next group.
    let mut counted = packets(&guard);
    let mut groups: Vec<(ExpectedDecision, Vec<&Frame>)> = Vec::new();
    for frame in corpus.iter().filter(|frame| cable.carries(frame)) {
        let decision = expected(rules, frame, cable.way());
        match groups.iter_mut().find(|(known, _)| *known == decision) {
            Some((_, group)) => group.push(frame),
            None => groups.push((decision, vec![frame])),
        }
    }
    let bursts =
        groups.iter().flat_map(|(decision, group)| group.chunks(BURST).map(move |burst| (decision, burst)));
    let wrong = bursts.filter_map(|(decision, group)| {
        let mut ask = |group: &[&Frame]| {
            let wanted = Story::of(group, *decision, rules, cable.way());
            try_group(cable, &guard, &mut counted, group, &wanted).err()
        };
        let whole = ask(group)?;
        let alone =
            group.iter().step_by(7).filter_map(|frame| Some(format!("{frame:?}: {}", ask(&[frame])?)));
        let alone = alone.take(3).collect::<Vec<_>>().join("\n");
        Some(format!("{:?} {decision:?} of {rules:?}: {whole}: {alone}", cable.way()))
    });
    wrong.collect()
}

/// Tests the corpus under each policy of the list.
fn written_policies(way: Way) {
    let corpus = corpus::frames();
    in_fresh_namespace(|| {
        let cable = Cable::new(way);
        let wrong: Vec<_> =
            policies(way).iter().flat_map(|rules| disagreements(&cable, &corpus, rules)).collect();
        assert!(wrong.is_empty(), "{}", wrong.join("\n\n"));
    });
}

/// Tests the corpus under random policies.
fn generated_policies(way: Way) {
    let corpus = corpus::frames();
    in_fresh_namespace(|| {
        let cable = Cable::new(way);
        let honoured = |rule: &PlannedRule| Capabilities::of(Backend::Nft).check(rule).is_ok();
        let rules = prop::collection::vec(any_rule().prop_filter("nft cannot honour it", honoured), 3..9);
        let held = runner(16).run(&rules, |rules| {
            let wrong = disagreements(&cable, &corpus, &rules);
            prop_assert!(wrong.is_empty(), "{}", wrong.join("\n\n"));
            Ok(())
        });
        held.unwrap_or_else(|error| panic!("{error}"));
    });
}

#[test]
fn nft_means_what_the_policy_says_of_arrivals() {
    written_policies(Way::Ingress);
}

#[test]
fn nft_means_what_the_policy_says_of_departures() {
    written_policies(Way::Egress);
}

#[test]
fn nft_means_what_generated_policies_say_of_arrivals() {
    generated_policies(Way::Ingress);
}

#[test]
fn nft_means_what_generated_policies_say_of_departures() {
    generated_policies(Way::Egress);
}

/// Checks that packets that are malformed behind their IP header pass and are counted. Other packets are judged as usual.
fn malformed(way: Way, direction: Direction, unparsed_in: &[&str]) {
    in_fresh_namespace(|| {
        let cable = Cable::new(way);
        let guard = cut_here(
            BackendChoice::Nft,
            vec![PlannedRule { direction, protocol: Protocol::Any, ports: vec![], ..rule() }],
        );
        let segment = Frame::tcp(40000, 5432, SYN | FIN);
        // For each family: where the TCP header begins, the low byte of the length in the IP header, and the value of that byte
        // for a packet that ends within its TCP header.
        for (frame, transport, length) in
            [(segment.clone(), 34, (17, 30)), (segment.over_ipv6(), 54, (19, 10))]
        {
            let whole = frame.bytes();
            let mut short_header = whole.clone();
            // A data offset of four words.
            short_header[transport + 12] = 0x40;
            let mut truncated = whole.clone();
            truncated[length.0] = length.1;
            truncated.truncate(transport + 10);
            for bytes in [short_header, truncated, whole] {
                assert!(!cable.send(&bytes));
            }
        }
        poll_until("the whole ones are hit", Duration::from_secs(30), || packets(&guard).1 == [2]);
        for family in unparsed_in {
            let unparsed = run("nft", &["list", "counter", family, "netsplit", "unparsed"]);
            assert!(unparsed.contains("packets 4"), "{family}: {unparsed}");
        }
        if way == Way::Egress {
            let mut story = Story::default();
            poll_until("the others leave", Duration::from_secs(30), || {
                cable.listen(&mut story);
                story.left.len() == 4
            });
        }
    });
}

#[test]
fn packets_that_cannot_be_parsed_pass_nft() {
    malformed(Way::Ingress, Direction::In, &["inet"]);
    // Both hooks judge leaving packets, so both count them.
    malformed(Way::Egress, Direction::Out, &["inet", "netdev"]);
}

#[test]
fn frames_of_packet_sockets_can_be_dropped_but_not_answered() {
    let segment = Frame::tcp(40000, 5432, SYN);
    in_fresh_namespace(|| {
        let cable = Cable::new(Way::Egress);
        for (action, hits, left) in [(Action::Drop, 1, vec![]), (Action::Reset, 0, vec![packet(&segment)])] {
            let direction = Direction::Out;
            let guard = cut_here(
                BackendChoice::Nft,
                vec![PlannedRule { direction, action, ports: vec![], ..rule() }],
            );
            assert_eq!(Cable::send_around(&segment.bytes()), None);
            let mut story = Story::default();
            poll_until("the frame meets what it is to meet", Duration::from_secs(30), || {
                cable.listen(&mut story);
                packets(&guard).1 == [hits] && story.left == left
            });
            assert_eq!(story.answers, 0);
        }
    });
}
