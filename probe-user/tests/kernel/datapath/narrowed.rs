//! Tests rules that hit only some of the packets that they match, and need a memory, chance or a clock for that. The loaded
//! programs are asked packet by packet.

use std::time::{Duration, Instant};

use netsplit_base::clock::BootInstant;
use netsplit_cut::cut::Guard;
use netsplit_protocol::cut::BackendChoice;
use netsplit_spec::{
    cluster::Target,
    policy::{
        Action, PlannedRule,
        narrow::{AboveRate, Flap, FromByte, FromPacket, LongerThan, Narrowing, Probability, Seed},
    },
};
use probe_ebpf::{decode::tcp_flag::ACK, frames::Frame, narrow::Chance};

use crate::{
    datapath::test_run::Loaded,
    harness::{cut_here, in_fresh_namespace, port, request, rule},
};
use netsplit_fakes::datapath::Outcome;

fn narrowed(narrowing: Narrowing) -> PlannedRule {
    PlannedRule { narrowing, ..rule() }
}

/// Applies the rules at each hook in turn. Calls `test` with the cut, and with a function that returns whether a frame is
/// dropped.
fn by_each_hook(rules: &[PlannedRule], test: impl Fn(&Guard, &dyn Fn(&Frame) -> bool) + Sync) {
    for choice in [BackendChoice::Xdp, BackendChoice::Tc] {
        in_fresh_namespace(|| {
            let guard = cut_here(choice, rules.to_vec());
            let program = Loaded::of(choice);
            test(&guard, &|frame| program.outcome(frame) == Outcome::Vanishes);
        });
    }
}

fn segment(port: u16) -> Frame {
    Frame::tcp(port, 5432, ACK)
}

#[test]
fn the_seed_decides_every_packets_fate() {
    let narrowing = Narrowing::with(|it| {
        it.probability = Probability::new(0.3);
        it.seed = Some(Seed(7));
    });
    let sieve = narrowing.sieve();
    let chance = Chance { seed: 7, of_2_32: sieve.chance.of_2_32 };
    let expected: Vec<bool> = (0..500).map(|throws| chance.hits(throws)).collect();
    assert!(expected.iter().filter(|hit| **hit).count() > 100, "some are hit");
    by_each_hook(&[narrowed(narrowing)], |_, is_dropped| {
        let met: Vec<bool> = (0..500).map(|_| is_dropped(&segment(40000))).collect();
        assert_eq!(met, expected, "the same seed, the same losses");
    });
}

#[test]
fn chance_without_a_seed_gets_one_that_is_reported() {
    let chance = Narrowing::with(|it| it.probability = Probability::new(0.5));
    by_each_hook(&[narrowed(chance)], |guard, is_dropped| {
        let narrowing = guard.cut().unwrap().nodes[0].rules[0].rule.narrowing.clone();
        let Seed(seed) = narrowing.seed.expect("a seed to repeat the run with");
        let chance = Chance { seed, of_2_32: narrowing.sieve().chance.of_2_32 };
        for throws in 0..100 {
            assert_eq!(is_dropped(&segment(40000)), chance.hits(throws), "{throws}");
        }
    });
}

#[test]
fn flows_are_counted_each_by_itself() {
    let from_third = Narrowing::with(|it| it.from_packet = Some(FromPacket(3)));
    by_each_hook(&[narrowed(from_third)], |_, is_dropped| {
        let met = [40000, 40001, 40000, 40000, 40001, 40000, 40001].map(|port| is_dropped(&segment(port)));
        assert_eq!(met, [false, false, false, true, false, true, true]);
    });
}

#[test]
fn bytes_of_a_flow_count_from_the_ip_header_on() {
    // A segment without data has 40 bytes, so the third one contains the hundredth byte.
    let from_byte = Narrowing::with(|it| it.from_byte = Some(FromByte(100)));
    by_each_hook(&[narrowed(from_byte)], |_, is_dropped| {
        let met: Vec<bool> = (0..4).map(|_| is_dropped(&segment(40000))).collect();
        assert_eq!(met, [false, false, true, true]);
    });
}

#[test]
fn a_new_cut_counts_flows_from_zero() {
    let from_second = Narrowing::with(|it| it.from_packet = Some(FromPacket(2)));
    in_fresh_namespace(|| {
        // This cut keeps the datapath, and with it the memory of flows.
        let _other = cut_here(BackendChoice::Tc, vec![PlannedRule { ports: port(1), ..rule() }]);
        for _ in 0..2 {
            let _guard = cut_here(BackendChoice::Tc, vec![narrowed(from_second.clone())]);
            let program = Loaded::of(BackendChoice::Tc);
            let dropped = || program.outcome(&segment(40000)) == Outcome::Vanishes;
            assert_eq!([dropped(), dropped()], [false, true]);
        }
    });
}

#[test]
fn packets_above_the_rate_are_hit() {
    // The rule lets 320 bytes a second pass, and 80 at once. So two segments of 40 bytes pass at once, and then eight a second.
    let pace =
        Narrowing::with(|it| it.above_rate = Some(AboveRate { bits_per_second: 2_560, burst_bytes: 80 }));
    by_each_hook(&[narrowed(pace)], |_, is_dropped| {
        let begun = Instant::now();
        let (mut passed, mut sending) = (0, Duration::ZERO);
        while sending < Duration::from_secs(2) {
            let sent = Instant::now();
            passed += u32::from(!is_dropped(&segment(40000)));
            // A machine that pauses saves up no more than the burst.
            sending += sent.elapsed().min(Duration::from_millis(125));
        }
        // Sixteen segments pass in two seconds, and two more in the burst.
        let most = 8.0 * begun.elapsed().as_secs_f64() + 3.0;
        assert!((15.0..=most).contains(&f64::from(passed)), "{passed}, at most {most}");
    });
}

#[test]
fn a_rule_flaps_by_the_kernels_clock() {
    const PERIOD: Duration = Duration::from_millis(400);
    let flap = Flap { period_ns: 400_000_000, on_ns: 100_000_000 };
    let narrowing = Narrowing::with(|it| it.flap = Some(flap));
    by_each_hook(&[narrowed(narrowing)], |guard, is_dropped| {
        let cut = guard.cut().unwrap();
        let lease = request(Target::Local, Vec::new()).lease;
        let since_ns = cut.deadline.ns - u64::try_from(lease.as_nanos()).unwrap();
        let (mut on, mut off) = (0, 0);
        let until = BootInstant::now() + PERIOD * 5;
        while BootInstant::now() < until || (on == 0 || off == 0) && BootInstant::now() < until + PERIOD * 50
        {
            let before = BootInstant::now().ns - since_ns;
            let dropped = is_dropped(&segment(40000));
            let after = BootInstant::now().ns - since_ns;
            let is_same_period = before / flap.period_ns == after / flap.period_ns;
            let (before, after) = (before % flap.period_ns, after % flap.period_ns);
            if !is_same_period || (before < flap.on_ns) != (after < flap.on_ns) {
                continue;
            }
            assert_eq!(dropped, after < flap.on_ns, "{after} ns into the period");
            if dropped { on += 1 } else { off += 1 }
        }
        assert!(on > 0 && off > 0, "{on} on, {off} off");
    });
}

#[test]
fn packets_that_a_narrowed_rule_does_not_match_reach_the_next_rule() {
    let long = Narrowing::with(|it| it.longer_than = Some(LongerThan(100)));
    let rules = [PlannedRule { narrowing: long, action: Action::Reset, ..rule() }, rule()];
    in_fresh_namespace(|| {
        let _guard = cut_here(BackendChoice::Tc, rules.to_vec());
        let program = Loaded::of(BackendChoice::Tc);
        let (short, long) = (segment(40000), Frame { data: 100, ..segment(40000) });
        assert_eq!(program.outcome(&short), Outcome::Vanishes, "by the second rule");
        assert_eq!(program.outcome(&long), Outcome::Answered, "by the first rule");
    });
}

#[test]
fn a_rule_that_counts_goes_on_counting_beside_earlier_and_later_ones_that_do_not() {
    let long = || vec![narrowed(Narrowing::with(|it| it.longer_than = Some(LongerThan(1000))))];
    let second = narrowed(Narrowing::with(|it| it.from_packet = Some(FromPacket(2))));
    in_fresh_namespace(|| {
        let _guards = [long(), vec![second], long()].map(|rules| cut_here(BackendChoice::Tc, rules));
        let program = Loaded::of(BackendChoice::Tc);
        let frames = [Frame { data: 1000, ..segment(40001) }, segment(40000), segment(40000)];
        assert_eq!(frames.map(|frame| program.outcome(&frame) == Outcome::Vanishes), [true, false, true]);
    });
}
