//! What should happen to frames, according to the model and the limits of netfilter.

use netsplit_spec::policy::{Action, PlannedRule};
use probe_ebpf::{
    abi::Way,
    decode::protocol,
    frames::{Frame, Network, Transport},
};

use super::cable::packet;
use netsplit_fakes::datapath::{Outcome, outcome};

/// What happens to a frame, and the rule that decides it.
pub(super) type ExpectedDecision = (Outcome, Option<usize>);

/// Returns what nft does to a frame. That is what the model says, except for packets that netfilter does not see or does not
/// answer.
pub(super) fn expected(rules: &[PlannedRule], frame: &Frame, way: Way) -> ExpectedDecision {
    // netfilter does not see what is behind a second VLAN tag.
    if frame.tags.len() > 1 {
        return (Outcome::Passes, None);
    }
    // netfilter does not see what is behind an IPv6 authentication header. It takes that header for the packet's protocol.
    let authenticated = matches!(
        &frame.network,
        Network::V6 { extensions, .. } if extensions.contains(&protocol::AUTHENTICATION)
    );
    let mut seen = frame.clone();
    if authenticated {
        seen.transport = Transport::Other(protocol::AUTHENTICATION);
    }
    let outcome_of = |rules: &[PlannedRule]| outcome(rules, &seen, way, false);
    let decides = rules.iter().position(|rule| outcome_of(std::slice::from_ref(rule)) != Outcome::Passes);
    let outcome = match outcome_of(rules) {
        Outcome::Answered if !answers(frame) => Outcome::Vanishes,
        outcome => outcome,
    };
    (outcome, decides)
}

/// Returns whether the kernel's `reject` answers a frame that may be answered.
fn answers(frame: &Frame) -> bool {
    match (frame.transport, &frame.network) {
        // `reject` takes an ICMP message of an unknown type (`NR_ICMP_TYPES`) for an error. For its answers, it does look
        // behind an authentication header.
        (Transport::Icmp(19..), Network::V4 { .. }) | (Transport::Icmp(..128), Network::V6 { .. }) => false,
        // Over IPv6, `reject` needs at least a byte behind the headers (`reject6_csum_ok`).
        (Transport::Other(_), Network::V6 { .. }) => frame.data > 0,
        _ => true,
    }
}

/// What happens to a group of frames.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Story {
    /// How many frames arrived at the node's end of the cable.
    pub(super) arrived: u64,
    /// The frames that left the node and arrived at the peer's end, except for answers. They begin with the IP header, and are
    /// sorted.
    pub(super) left: Vec<Vec<u8>>,
    /// How many answers came back to the sender.
    pub(super) answers: usize,
    /// How many frames the kernel refused to send (EPERM).
    pub(super) refused: usize,
    /// How often each rule was hit.
    pub(super) hits: Vec<u64>,
}

impl Story {
    /// Returns what should happen to a group of frames for which the model expects the same result.
    pub(super) fn of(group: &[&Frame], decision: ExpectedDecision, rules: &[PlannedRule], way: Way) -> Self {
        let all = group.len();
        let mut story = Self { hits: vec![0; rules.len()], ..Self::default() };
        if let Some(rule) = decision.1 {
            story.hits[rule] = u64::try_from(all).unwrap();
        }
        if decision.0 == Outcome::Answered {
            story.answers = all;
        }
        if way == Way::Ingress {
            story.arrived = u64::try_from(all).unwrap();
            return story;
        }
        if decision.0 == Outcome::Passes {
            story.left = group.iter().map(|frame| packet(frame)).collect();
            story.left.sort_unstable();
        }
        // Packets that may be answered end at the output hook, whether they are answered or not, and the kernel reports that to
        // the sender. The sender must not notice a drop, so drops happen at the egress hook.
        if decision.1.is_some_and(|rule| rules[rule].action != Action::Drop) {
            story.refused = all;
        }
        story
    }

    /// Returns the numbers, for people.
    pub(super) fn in_short(&self) -> String {
        let Self { arrived, left, answers, refused, hits } = self;
        format!("{arrived} arrived, {} left, {answers} answers, {refused} refused, hits {hits:?}", left.len())
    }
}
