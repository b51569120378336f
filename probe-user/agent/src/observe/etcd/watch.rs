//! Runs the watch: chooses an endpoint, resumes after an interruption, and turns changes into events.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use tokio::time::sleep;

use super::{
    gateway::{Frame, Gateway, KeyValue, Range, Unanswered, WatchAnswer, WatchEventType},
    keys::{Entry, KeySpace, Name},
    list::{is_listed_from, list},
};
use crate::observe::subject::{Reporter, Subject};
use netsplit_model::{
    cluster::Inventory,
    events::{EtcdState, LeaderKey, MemberKey, MemberList, Source, Trouble},
};

const PROOF_PERIOD: Duration = Duration::from_secs(1);
const RETRY_PAUSE: Duration = Duration::from_millis(200);

/// The observer of Patroni's keys.
pub(in crate::observe) struct Keys {
    gateways: Vec<Gateway>,
    space: KeySpace,
    /// The last revision whose changes were reported. Without one, the state must be read again.
    reported: Option<i64>,
    /// The values from which the list is computed, by their keys without the scope's prefix.
    values: BTreeMap<String, String>,
    leader: Subject<Option<LeaderKey>>,
    members: BTreeMap<String, Subject<Option<MemberKey>>>,
    list: Subject<MemberList>,
    reachable: Subject<EtcdState>,
    trouble: Subject<Trouble>,
    reporter: Reporter,
}

impl Keys {
    pub(in crate::observe) fn new(
        reporter: &Reporter,
        inventory: &Inventory,
        gateways: Vec<Gateway>,
    ) -> Self {
        let member = |name: &String| (name.clone(), reporter.subject(Some(name.as_str()), Source::Etcd));
        Self {
            gateways,
            space: KeySpace::new(inventory),
            reported: None,
            values: BTreeMap::new(),
            leader: reporter.subject(None, Source::Etcd),
            members: inventory.nodes.iter().map(|node| member(&node.name)).collect(),
            list: reporter.subject(None, Source::Etcd),
            reachable: reporter.subject(None, Source::Etcd),
            trouble: reporter.trouble(None, Source::Etcd),
            reporter: reporter.clone(),
        }
    }

    /// Uses one endpoint after the other. etcd is unreachable if no endpoint has answered in a whole round.
    pub(in crate::observe) async fn run(mut self) {
        let gateways = std::mem::take(&mut self.gateways);
        let mut silent = Vec::new();
        for gateway in gateways.iter().cycle() {
            match self.follow(gateway).await {
                Ok(why) => {
                    tracing::debug!(why, "the watch of etcd ended, and starts again");
                    silent.clear();
                }
                Err(Unanswered(why)) => silent.push(why),
            }
            if silent.len() >= gateways.len() {
                self.reachable.saw(EtcdState::Unreachable(silent.join("; ")));
                silent.clear();
            }
            sleep(RETRY_PAUSE).await;
        }
        self.reachable.saw(EtcdState::Unreachable("the inventory names no endpoint".to_owned()));
    }

    /// Reports the state and the changes from one endpoint until it stops answering, and returns why the watch ended.
    /// Returns an error if the endpoint never answered.
    async fn follow(&mut self, gateway: &Gateway) -> Result<String, Unanswered> {
        let (first, end) = self.space.bounds();
        let range = gateway.range(&first, &end).await?;
        self.reachable.saw(EtcdState::Reachable);
        // Revisions only rise, unless the etcd cluster was replaced.
        let reported = self.reported.filter(|reported| *reported <= range.header.revision);
        if reported.is_none() {
            self.reported = Some(range.header.revision);
            self.tell_all(&range);
        }
        let space = self.space.clone();
        Ok(tokio::select! {
            ended = self.listen(gateway) => ended.unwrap_or_else(|Unanswered(why)| why),
            ended = quorum_lost(gateway, &space) => ended,
        })
    }

    /// Reports changes until etcd ends the watch, and returns etcd's reason.
    async fn listen(&mut self, gateway: &Gateway) -> Result<String, Unanswered> {
        let (first, end) = self.space.bounds();
        let mut changes = gateway.watch(&first, &end, self.reported.unwrap_or_default() + 1).await?;
        loop {
            for frame in changes.next().await? {
                match frame {
                    Frame::Result(answer) => {
                        self.tell(&answer);
                        if answer.canceled {
                            return Ok(format!("cancelled: {}", answer.cancel_reason));
                        }
                    }
                    Frame::Error(error) => return Ok(error.message),
                }
            }
        }
    }

    fn tell(&mut self, answer: &WatchAnswer) {
        if answer.compact_revision > 0 {
            self.trouble.saw(format!(
                "etcd compacted up to revision {} before its changes were seen",
                answer.compact_revision
            ));
            self.reported = None;
        }
        // Keys that one transaction changes, such as those of an expired lease, are reported in one list.
        for transaction in answer.events.chunk_by(|one, next| one.kv.mod_revision == next.kv.mod_revision) {
            for event in transaction {
                match event.what {
                    WatchEventType::Put => self.put(&event.kv),
                    WatchEventType::Delete => {
                        if let Some(key) = self.space.short(&event.kv.key) {
                            self.values.remove(key);
                        }
                        self.deleted(self.space.name(&event.kv.key));
                    }
                }
                self.reported = self.reported.max(Some(event.kv.mod_revision));
            }
            self.list.saw(MemberList(list(&self.values)));
        }
    }

    fn tell_all(&mut self, range: &Range) {
        let there: BTreeSet<_> = range.kvs.iter().filter_map(|kv| self.space.name(&kv.key)).collect();
        for name in self.members.keys().cloned().map(Name::Member).chain([Name::Leader]).collect::<Vec<_>>() {
            if !there.contains(&name) {
                self.deleted(Some(name));
            }
        }
        self.values.clear();
        for kv in &range.kvs {
            self.put(kv);
        }
        self.list.saw(MemberList(list(&self.values)));
    }

    fn put(&mut self, kv: &KeyValue) {
        if let Some(key) = self.space.short(&kv.key).filter(|key| is_listed_from(key)) {
            self.values.insert(key.to_owned(), kv.value.clone());
        }
        match self.space.entry(kv) {
            Some(Entry::Leader(key)) => self.leader.saw(key),
            Some(Entry::Member(name, key)) => self.member(name).saw(key),
            Some(Entry::Unreadable(why)) => self.trouble.saw(why),
            None => {}
        }
    }

    fn deleted(&mut self, name: Option<Name>) {
        match name {
            Some(Name::Leader) => self.leader.saw(None),
            Some(Name::Member(name)) => self.member(name).saw(None),
            None => {}
        }
    }

    /// Returns a member's subject, even if the inventory does not name the member.
    fn member(&mut self, name: String) -> &mut Subject<Option<MemberKey>> {
        self.members.entry(name).or_insert_with_key(|name| self.reporter.optional(Some(name), Source::Etcd))
    }
}

/// Waits until the endpoint no longer belongs to a quorum, and returns its error.
async fn quorum_lost(gateway: &Gateway, space: &KeySpace) -> String {
    let leader = space.leader();
    loop {
        sleep(PROOF_PERIOD).await;
        if let Err(Unanswered(why)) = gateway.value(&leader).await {
            return why;
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::{super::gateways, *};
    use crate::{access::Access, observe::fakes};
    use netsplit_model::{
        cluster::{EtcdEndpoints, Timings},
        events::Event,
    };

    // The leader key of the scope `lab`, and `pg1`, `pg2` in base64.
    const EMPTY_AT_4: &str = r#"{"header":{"revision":"4"}}"#;
    const PG2_LEADS_AT_20: &str = concat!(
        r#"{"header":{"revision":"20"},"kvs":[{"key":"L3NlcnZpY2UvbGFiL2xlYWRlcg==","value":"cGcy","#,
        r#""mod_revision":"19"}]}"#
    );
    const PG1_LEADS_AT_7: &str = concat!(
        r#"{"result":{"header":{"revision":"4"},"created":true}}"#,
        r#"{"result":{"header":{"revision":"9"},"events":[{"kv":{"key":"L3NlcnZpY2UvbGFiL2xlYWRlcg==","#,
        r#""value":"cGcx","mod_revision":"7"}}]}}"#
    );
    const EXPIRED_AT_8_THEN_PG2: &str = concat!(
        r#"{"result":{"header":{"revision":"9"},"events":["#,
        r#"{"type":"DELETE","kv":{"key":"L3NlcnZpY2UvbGFiL2xlYWRlcg==","mod_revision":"8"}},"#,
        r#"{"kv":{"key":"L3NlcnZpY2UvbGFiL2xlYWRlcg==","value":"cGcy","mod_revision":"9"}}]}}"#
    );
    const COMPACTED: &str =
        r#"{"result":{"header":{"revision":"20"},"canceled":true,"compact_revision":"15"}}"#;

    /// Returns what is reported, up to and including the first entry that `until` accepts.
    async fn reported(endpoints: &[String], until: impl Fn(&str) -> bool) -> Vec<String> {
        let (sender, events) = fakes::reporter();
        let etcd = EtcdEndpoints::at(endpoints.to_vec());
        let inventory = Inventory { etcd, ..Inventory::new("lab", Timings::DEFAULT, Vec::new()) };
        let gateways = gateways(&inventory, &Access::default()).unwrap();
        let keys = Keys::new(&sender, &inventory, gateways);
        let mut reported = Vec::<String>::new();
        let listening = async {
            while reported.last().is_none_or(|last| !until(last)) {
                let events = events.try_iter().filter(|event: &Event| event.after::<MemberList>().is_none());
                reported.extend(events.map(|event| match event.after() {
                    Some(Some(LeaderKey { holder })) => holder.clone(),
                    _ => json!(event)["after"].to_string(),
                }));
                sleep(Duration::from_millis(5)).await;
            }
        };
        tokio::select! {
            () = keys.run() => {}
            () = listening => {}
            () = sleep(Duration::from_secs(10)) => {}
        }
        reported
    }

    #[tokio::test]
    async fn a_watch_goes_on_where_it_ended() {
        let etcd = fakes::etcd(&[EMPTY_AT_4, PG2_LEADS_AT_20], &[PG1_LEADS_AT_7, EXPIRED_AT_8_THEN_PG2]);
        let reported = reported(&[etcd.endpoint], |last| last == "pg2").await;
        assert_eq!(reported, [r#""reachable""#, "null", "pg1", "null", "pg2"]);
        assert_eq!(etcd.watched_from.try_iter().collect::<Vec<_>>(), ["5", "8"]);
    }

    #[tokio::test]
    async fn after_a_compaction_the_state_is_read_again() {
        let etcd = fakes::etcd(&[EMPTY_AT_4, PG2_LEADS_AT_20], &[PG1_LEADS_AT_7, COMPACTED, ""]);
        let reported = reported(&[etcd.endpoint], |last| last == "pg2").await;
        assert_eq!(&reported[..3], [r#""reachable""#, "null", "pg1"]);
        assert!(reported[3].contains("compacted up to revision 15"), "{reported:?}");
        assert_eq!(reported[4..], ["pg2"]);
        assert_eq!(etcd.watched_from.iter().take(3).collect::<Vec<_>>(), ["5", "8", "21"]);
    }

    #[tokio::test]
    async fn one_endpoint_of_two_is_enough() {
        let etcd = fakes::etcd(&[PG2_LEADS_AT_20], &[""]);
        let gone = format!("http://{}", fakes::refuses().address);
        assert_eq!(reported(&[gone, etcd.endpoint], |last| last == "pg2").await, [r#""reachable""#, "pg2"]);
    }

    #[tokio::test]
    async fn unreachable_when_none_answers_and_the_reason_is_reported() {
        let gone = format!("http://{}", fakes::refuses().address);
        let reported = reported(std::slice::from_ref(&gone), |_| true).await;
        assert_eq!(reported.len(), 1, "{reported:?}");
        assert!(reported[0].contains("unreachable") && reported[0].contains(&gone), "{reported:?}");
        assert!(reported[0].to_lowercase().contains("connection refused"), "{reported:?}");
    }
}
