//! Runs the watch: chooses an endpoint, resumes after an interruption, and turns changes into events.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use futures_util::future::select_all;
use tokio::time::sleep;

use super::{
    super::{answers::Answers, rest},
    answers::{Frame, KeyValue, Range, WatchAnswer, WatchEventType},
    gateway::{Gateway, Unanswered},
    keys::{Entry, KeySpace, Name},
    list::{is_listed_from, list, synchronous},
};
use crate::access::Access;
use netsplit_node::observe::{Reporter, Subject};
use netsplit_protocol::events::{
    EtcdState, FailedEndpoints, LeaderKey, MemberKey, MemberList, Source, SynchronousStandbys, Trouble,
};
use netsplit_spec::cluster::Inventory;

const PROOF_PERIOD: Duration = Duration::from_secs(1);
const RETRY_PAUSE: Duration = Duration::from_millis(200);

/// The observer of Patroni's keys.
pub(crate) struct Keys {
    gateways: Vec<Gateway>,
    /// Whether `gateways` has the members that the inventory does not name.
    has_all_members: bool,
    fallback: Answers,
    space: KeySpace,
    /// The last revision whose changes were reported. Without one, the state must be read again.
    reported: Option<i64>,
    /// The values from which the list is computed, by their keys without the scope's prefix.
    values: BTreeMap<String, String>,
    leader: Subject<Option<LeaderKey>>,
    members: BTreeMap<String, Subject<Option<MemberKey>>>,
    list: Subject<MemberList>,
    synchronous: Subject<SynchronousStandbys>,
    reachable: Subject<EtcdState>,
    failed_endpoints: Subject<FailedEndpoints>,
    trouble: Subject<Trouble>,
    reporter: Reporter,
}

impl Keys {
    pub(crate) fn new(
        reporter: &Reporter,
        inventory: &Inventory,
        access: &Access,
        gateways: Vec<Gateway>,
    ) -> Self {
        let member = |name: &String| (name.clone(), reporter.subject(Some(name.as_str()), Source::Etcd));
        Self {
            gateways,
            has_all_members: false,
            fallback: Answers::new(rest::Keys::optional(reporter, inventory), inventory, access),
            space: KeySpace::new(inventory),
            reported: None,
            values: BTreeMap::new(),
            leader: reporter.subject(None, Source::Etcd),
            members: inventory.nodes.iter().map(|node| member(&node.name)).collect(),
            list: reporter.subject(None, Source::Etcd),
            synchronous: reporter.optional(None, Source::Etcd),
            reachable: reporter.subject(None, Source::Etcd),
            failed_endpoints: reporter.optional(None, Source::Etcd),
            trouble: reporter.trouble(None, Source::Etcd),
            reporter: reporter.clone(),
        }
    }

    /// Uses one endpoint after the other. etcd is unreachable if no endpoint has answered in a whole round.
    pub(crate) async fn run(mut self) {
        let (mut silent, mut place) = (Vec::new(), 0);
        while let Some(gateway) = self.gateways.get(place).cloned() {
            match self.follow(&gateway).await {
                Ok(why) => {
                    tracing::debug!(why, "the watch of etcd ended, and starts again");
                    silent.clear();
                }
                Err(Unanswered(why, _)) => silent.push(why),
            }
            place = (place + 1) % self.gateways.len();
            if silent.len() >= self.gateways.len() {
                self.failed_endpoints.saw(FailedEndpoints { count: silent.len() });
                self.reachable.saw(EtcdState::Unreachable(silent.join("; ")));
                silent.clear();
                // An etcd that never answered is a mistake in the inventory, which Patroni must not hide.
                if self.reported.is_some() {
                    place = self.ask_patroni().await;
                    continue;
                }
            }
            sleep(RETRY_PAUSE).await;
        }
        self.reachable.saw(EtcdState::Unreachable("the inventory names no endpoint".to_owned()));
    }

    /// Lets Patroni report the keys until an endpoint answers again, and returns the place of that endpoint.
    async fn ask_patroni(&mut self) -> usize {
        let leader = self.space.leader();
        let answers = async |gateway: &Gateway| {
            while gateway.value(&leader).await.is_err() {
                sleep(RETRY_PAUSE).await;
            }
        };
        let place = tokio::select! {
            ((), place, _) = select_all(self.gateways.iter().map(|gateway| Box::pin(answers(gateway)))) => place,
            never = self.fallback.since(list(&self.values)) => match never {},
        };
        self.reachable.saw(EtcdState::Reachable);
        // The watch would repeat the changes that Patroni has reported. So the state is read again instead.
        if self.fallback.end() {
            self.reported = None;
            self.leader.forget();
            self.list.forget();
            self.synchronous.forget();
            for member in self.members.values_mut() {
                member.forget();
            }
        }
        place
    }

    /// Reports the state and the changes from one endpoint until it stops answering, and returns why the watch ended.
    /// Returns an error if the endpoint never answered.
    async fn follow(&mut self, gateway: &Gateway) -> Result<String, Unanswered> {
        let (first, end) = self.space.bounds();
        let range = gateway.range(&first, &end).await?;
        if !self.has_all_members
            && let Ok(others) = gateway.others(&self.gateways).await
        {
            self.gateways.extend(others);
            self.has_all_members = true;
        }
        self.reachable.saw(EtcdState::Reachable);
        // Revisions only rise, unless the etcd cluster was replaced.
        let reported = self.reported.filter(|reported| *reported <= range.header.revision);
        if reported.is_none() {
            self.reported = Some(range.header.revision);
            self.tell_all(&range);
        }
        let space = self.space.clone();
        Ok(tokio::select! {
            ended = self.listen(gateway) => ended.unwrap_or_else(|Unanswered(why, _)| why),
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
            self.tell_list();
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
        self.tell_list();
    }

    fn tell_list(&mut self) {
        self.list.saw(MemberList(list(&self.values)));
        let key = synchronous(&self.values);
        if key.is_on || self.synchronous.is_known() {
            self.synchronous.saw(key);
        }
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
        if let Err(Unanswered(why, _)) = gateway.value(&leader).await {
            return why;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::{
        net::SocketAddr,
        sync::{
            Arc,
            atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst},
        },
    };

    use serde_json::json;

    use super::*;
    use crate::observe::{fakes, patroni::etcd::gateways};
    use netsplit_protocol::events::Event;
    use netsplit_spec::{
        cluster::{EtcdEndpoints, Node, Target, Timings},
        secrets::UNSEEN_LEADER,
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
        reported_beside(endpoints, &[], until).await
    }

    /// Does the same for a cluster whose nodes have these REST APIs.
    async fn reported_beside(
        endpoints: &[String],
        apis: &[SocketAddr],
        until: impl Fn(&str) -> bool,
    ) -> Vec<String> {
        let (sender, events) = fakes::reporter();
        let etcd = EtcdEndpoints::at(endpoints.to_vec());
        let node = |(number, api): (u8, &SocketAddr)| Node {
            rest_port: api.port(),
            ..Node::new(&format!("pg{number}"), Target::Local, api.ip())
        };
        let nodes = (1..).zip(apis).map(node).collect();
        let inventory = Inventory { etcd, ..Inventory::new("lab", Timings::DEFAULT, nodes) };
        let access = Access::default();
        let keys = Keys::new(
            &sender,
            &inventory,
            &access,
            gateways(&inventory, &access).unwrap().into_iter().map(Gateway::patient).collect(),
        );
        let mut reported = Vec::<String>::new();
        let listening = async {
            while reported.last().is_none_or(|last| !until(last)) {
                let events = events
                    .try_iter()
                    .filter(|event: &Event| event.after::<MemberList>().is_none() && event.node.is_none())
                    .filter(|event| event.after::<FailedEndpoints>().is_none());
                reported.extend(events.map(|event| match event.after() {
                    Some(Some(LeaderKey { holder })) => holder.clone(),
                    _ => event.trouble().unwrap_or_else(|| json!(event)["after"].to_string()),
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

    /// Returns a member of etcd at which pg2 leads, and the switch that takes its quorum away. It names this other member.
    fn member(other: &str) -> (String, Arc<AtomicBool>) {
        let members = json!({"members": [{"name": "other", "clientURLs": [other]}]}).to_string();
        let is_cut = Arc::new(AtomicBool::new(false));
        let switch = is_cut.clone();
        let endpoint = fakes::gateway(move |path, _| match path {
            _ if is_cut.load(SeqCst) => (503, "{}".to_owned()),
            "/v3/cluster/member/list" => (200, members.clone()),
            "/v3/watch" => (200, String::new()),
            _ => (200, PG2_LEADS_AT_20.to_owned()),
        });
        (endpoint, switch)
    }

    fn patroni_with_leader(leader: &'static str) -> SocketAddr {
        let members = json!({"members": [{"name": leader, "role": "leader", "state": "running"}]});
        fakes::patroni(move |_| ("200 OK", members.to_string()))
    }

    #[tokio::test]
    async fn a_member_that_the_inventory_does_not_name_takes_over() {
        let other = fakes::etcd(&[PG2_LEADS_AT_20], &[PG1_LEADS_AT_7]);
        let (named, is_cut) = member(&other.endpoint);
        let named = [named];
        let reported = reported(&named, |last| {
            is_cut.store(true, SeqCst);
            last == "pg1"
        });
        assert_eq!(reported.await, [r#""reachable""#, "pg2", "pg1"]);
    }

    #[tokio::test]
    async fn without_etcd_patroni_says_who_leads_and_an_old_answer_does_not_take_it_back() {
        let (named, is_cut) = member("");
        // The list of the fake etcd is empty, because it has no member keys.
        let stale = fakes::patroni(|_| ("200 OK", r#"{"members": []}"#.to_owned()));
        let has_failed_over = AtomicBool::new(false);
        let until = |last: &str| {
            has_failed_over.fetch_or(last == "pg3", SeqCst);
            is_cut.store(!has_failed_over.load(SeqCst), SeqCst);
            has_failed_over.load(SeqCst) && last == "pg2"
        };
        let reported = reported_beside(&[named], &[patroni_with_leader("pg3"), stale], until).await;
        assert!(reported[2].contains("unreachable"), "{reported:?}");
        // When etcd is back, it decides again.
        assert_eq!(reported[3..], ["pg3", r#""reachable""#, "pg2"]);
    }

    #[tokio::test]
    async fn a_new_leader_that_names_the_old_one_makes_the_leader_unknown() {
        let (named, is_cut) = member("");
        let answers = Arc::new(AtomicUsize::new(0));
        let asked = answers.clone();
        let pg1 = fakes::patroni(move |_| {
            let leader = ["pg3", "pg1", "pg3", "pg3", "pg1"][answers.fetch_add(1, SeqCst).min(4)];
            let member = json!({"name": leader, "role": "leader", "state": "running", "timeline": 1});
            ("200 OK", json!({"members": [member]}).to_string())
        });
        let has_doubted = AtomicBool::new(false);
        let until = |last: &str| {
            is_cut.store(true, SeqCst);
            has_doubted.fetch_or(last.contains("may be old"), SeqCst) && last == "pg1"
        };
        // This node repeats its last copy of the keys, which does not end the doubt.
        let stale = fakes::patroni(|_| ("200 OK", r#"{"members": []}"#.to_owned()));
        let reported = reported_beside(&[named], &[pg1, stale], until).await;
        assert!(asked.load(SeqCst) > 4, "{reported:?}");
        assert_eq!(reported[3..5], ["pg3", "pg1"]);
        assert!(reported[5].contains("may be old"), "{reported:?}");
        assert_eq!(reported[6..], ["pg1"]);
    }

    #[tokio::test]
    async fn the_leader_is_unknown_while_all_answers_are_from_before_its_promotion() {
        let (named, is_cut) = member("");
        let lags = Arc::new(AtomicBool::new(false));
        let switch = lags.clone();
        let pg1 = fakes::patroni(move |_| {
            let (role, timeline) = if lags.load(SeqCst) { ("replica", 1) } else { ("leader", 2) };
            let member = json!({"name": "pg3", "role": role, "state": "running", "timeline": timeline});
            ("200 OK", json!({"members": [member]}).to_string())
        });
        let has_doubted = AtomicBool::new(false);
        let until = |last: &str| {
            is_cut.store(true, SeqCst);
            switch.store(last == "pg3", SeqCst);
            has_doubted.fetch_or(last.contains("may be old"), SeqCst) && last == "pg3"
        };
        let reported = reported_beside(&[named], &[pg1], until).await;
        assert!(reported.len() == 6 && reported[4].contains("may be old"), "{reported:?}");
        assert_eq!([&reported[3], &reported[5]], ["pg3", "pg3"]);
    }

    #[tokio::test]
    async fn without_etcd_and_patroni_the_record_says_that_the_leader_is_unknown() {
        let (named, is_cut) = member("");
        let until = |last: &str| {
            is_cut.store(true, SeqCst);
            last.contains(UNSEEN_LEADER)
        };
        let reported = reported_beside(&[named], &[fakes::refuses().address], until).await;
        assert!(reported.len() == 4 && reported[3].contains(UNSEEN_LEADER), "{reported:?}");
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
