//! The beginnings, first hits and ends of cuts.

use super::Follower;
use crate::{TransitionKind, hits};
use netsplit_protocol::events::{
    Applied, Event, OtherCut, OtherCutEnded, Reverted, closed_in_words, within_in_words,
};

impl Follower {
    pub(super) fn cut(&mut self, event: &Event) {
        let node = event.node.as_deref().unwrap_or("cluster");
        if let Some(applied) = event.after::<Applied>() {
            let rules = crate::rules_in_words(&applied.rules).into_iter();
            let closed = applied.closed_sockets.map(closed_in_words);
            let within = applied.within_us.map(|within| within_in_words(within, applied.clock_error_us));
            let rules: Vec<String> = rules.chain(closed).chain(within).collect();
            self.push_cut(event, &applied.cut, TransitionKind::CutInForce, rules.join("; "));
        }
        if let Some(OtherCut { cut, rules, .. }) = event.after() {
            self.push_cut(event, cut, TransitionKind::CutInForce, crate::rules_in_words(rules).join("; "));
        }
        for hit in hits(event) {
            if self.hit.insert((hit.cut.clone(), node.to_owned())) {
                let at = hit.first.unwrap_or(event.boot_ns);
                self.push(at, node, TransitionKind::CutHit, None, hit.example.clone());
            }
        }
        if let Some(Reverted { cut, why, .. }) = event.after() {
            self.push_cut(event, cut, TransitionKind::CutReverted, why.clone());
        }
        if let Some(OtherCutEnded { cut, why }) = event.after() {
            self.push_cut(event, cut, TransitionKind::CutReverted, why.clone());
        }
    }

    /// A live view learns of a cut from the agent's events and from the host's status. The first of them counts.
    fn push_cut(&mut self, event: &Event, cut: &str, what: TransitionKind, words: String) {
        let node = event.node.as_deref().unwrap_or("cluster");
        if *self.reported_cuts.entry((cut.to_owned(), node.to_owned(), what)).or_insert(event.kind())
            == event.kind()
        {
            let from = (what == TransitionKind::CutReverted).then(|| cut.to_owned());
            self.push(event.boot_ns, node, what, from, Some(words));
        }
    }
}
