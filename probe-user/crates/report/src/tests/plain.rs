//! Tests the parts of a run's reports that a reader could take for something else.

use super::{html, judged, markdown, terminal};
use crate::Paint;
use netsplit_check::verdict::{
    RuleResult, RunResult,
    proof::{Proven, lines},
};
use netsplit_protocol::events::{EtcdState, Source};
use netsplit_spec::proof::{Edge, EdgeVerdict};
use netsplit_stories::Story;

fn for_people(result: &RunResult) -> [String; 3] {
    [terminal(result, Paint::Plain), markdown(result), html(result, &[])]
}

/// Returns a run whose cut separates pg1 and pg2 on both of them. The rule of pg2 has this verdict.
fn cut_on_both(verdict: EdgeVerdict) -> RunResult {
    let mut result = judged(&Story::failover());
    let first = result.cuts[0].clone();
    let (node, peer, why) = ("pg2".to_owned(), "pg1".to_owned(), "so it was".to_owned());
    let edge = Edge { node: node.clone(), rule: 0, peer, to: "10.88.0.12:8008".parse().ok(), verdict, why };
    let departures = RuleResult { packets: 0, ..first.clone() };
    result.cuts.extend([departures, RuleResult { node, edges: vec![edge], ..first }]);
    result
}

#[test]
fn the_proof_has_one_line_for_each_pair_of_hosts() {
    for (verdict, proven) in [
        (EdgeVerdict::Confirmed, Proven::Confirmed),
        (EdgeVerdict::NoTraffic, Proven::Partly),
        (EdgeVerdict::Leaked, Proven::Leaked),
    ] {
        let result = cut_on_both(verdict);
        let lines = lines(&result);
        let shown: Vec<_> = lines.iter().map(|line| (line.proven, line.edge.as_str())).collect();
        assert_eq!(
            shown,
            [
                (Proven::Confirmed, "lo ↔ pg1 (probed at port 5432)"),
                (proven, "pg2 ↔ pg1 (probed at ports 5432, 8008)"),
                (Proven::Unproven, "192.0.2.0/24 ↔ pg1"),
            ]
        );
        for report in for_people(&result) {
            assert_eq!(report.matches('↔').count(), 3, "{report}");
        }
    }
    let mut unhit = judged(&Story::failover());
    unhit.cuts[0].packets = 0;
    assert_eq!(lines(&unhit)[2].proven, Proven::NoTraffic);
}

#[test]
fn a_sum_over_nodes_says_that_it_is_one() {
    for report in for_people(&cut_on_both(EdgeVerdict::Confirmed)) {
        assert!(report.contains("timeouts 43.9 s (sum over pg1, pg2)"), "{report}");
    }
    assert!(!terminal(&judged(&Story::failover()), Paint::Plain).contains("sum over"));
}

#[test]
fn the_page_gives_no_time_for_a_failover_that_was_seen_late() {
    let gone = EtcdState::Unreachable("no answer in time".to_owned());
    let cut = Story::healthy().applied(0.0, "pg1").tell(3.0, "", Source::Etcd, gone);
    let story = cut.tell(41.7, "", Source::Etcd, EtcdState::Reachable).leader(41.8, Some("pg2"));
    let page = html(&judged(&story), &story.events);
    assert!(page.contains("seen late: it happened at some time since +3.0 s"), "{page}");
    assert!(page.contains(r#"new leader</th><td class="n">–</td>"#), "{page}");
}
