//! Watches the remaining lifetime of the leader key.
//!
//! Patroni binds the key to a lease, and renews the lease every `loop_wait`. Every second the observer sends two small
//! reads: one for the key, which names the lease, and one for the lease's remaining time. Neither renews it. etcd
//! counts in whole seconds. While no endpoint answers there is no event, because
//! [`EtcdState`](netsplit_protocol::events::EtcdState) already shows it.

use std::time::Duration;

use super::{
    gateway::{Gateway, Unanswered},
    keys::KeySpace,
};
use netsplit_node::observe::{Reporter, Subject, poll};
use netsplit_protocol::events::{LeaderLease, Source};
use netsplit_spec::cluster::Inventory;

const PERIOD: Duration = Duration::from_secs(1);

/// The observer of the leader key's lease.
pub(crate) struct Lease {
    gateways: Vec<Gateway>,
    key: String,
    left: Subject<Option<LeaderLease>>,
}

impl Lease {
    pub(crate) fn new(reporter: &Reporter, inventory: &Inventory, gateways: Vec<Gateway>) -> Self {
        Self { gateways, key: KeySpace::new(inventory).leader(), left: reporter.optional(None, Source::Etcd) }
    }

    /// Reads the lease forever. The endpoint that answered last is asked first.
    pub(crate) async fn run(mut self) {
        let mut gateways = self.gateways;
        poll(PERIOD, async || {
            for place in 0..gateways.len() {
                if let Ok(lease) = ask(&gateways[place], &self.key).await {
                    self.left.saw(lease);
                    gateways.swap(0, place);
                    return;
                }
            }
        })
        .await;
    }
}

async fn ask(gateway: &Gateway, key: &str) -> Result<Option<LeaderLease>, Unanswered> {
    let Some(kv) = gateway.key(key).await?.filter(|kv| kv.lease != 0) else { return Ok(None) };
    let answer = gateway.lease(kv.lease).await?;
    let seconds = |number: i64| u64::try_from(number).unwrap_or_default();
    Ok(Some(LeaderLease {
        holder: kv.value,
        left_s: seconds(answer.left),
        granted_s: seconds(answer.granted),
    }))
}

#[cfg(test)]
mod tests {
    use crate::access::Access;

    use super::*;
    use crate::observe::fakes;

    // The leader key of the scope `lab` with `pg1` in it, bound to a lease.
    const PG1_LEADS: &str = concat!(
        r#"{"header":{"revision":"9"},"kvs":[{"key":"L3NlcnZpY2UvbGFiL2xlYWRlcg==","value":"cGcx","#,
        r#""mod_revision":"7","lease":"7587"}]}"#
    );
    const LEFT_17_OF_20: &str = r#"{"header":{"revision":"9"},"ID":"7587","TTL":"17","grantedTTL":"20"}"#;
    const OVER: &str = r#"{"header":{"revision":"9"},"ID":"7587","TTL":"-1"}"#;
    const NO_LEADER: &str = r#"{"header":{"revision":"10"}}"#;

    #[tokio::test]
    async fn the_lease_of_the_leader() {
        let lease = |left_s, granted_s| Some(LeaderLease { holder: "pg1".to_owned(), left_s, granted_s });
        let http = Access::default().etcd_client().unwrap();
        for (answers, expected) in [
            (&[PG1_LEADS, LEFT_17_OF_20], lease(17, 20)),
            (&[PG1_LEADS, OVER], lease(0, 0)),
            (&[NO_LEADER, NO_LEADER], None),
        ] {
            let etcd = fakes::etcd(answers, &[""]);
            let gateway = Gateway::new(&http, &etcd.endpoint).patient();
            assert_eq!(ask(&gateway, "/service/lab/leader").await, Ok(expected));
        }
    }

    #[tokio::test]
    async fn an_endpoint_that_answers_is_enough() {
        let etcd = fakes::etcd(&[PG1_LEADS, LEFT_17_OF_20], &[""]);
        let (reporter, events) = fakes::reporter();
        let http = Access::default().etcd_client().unwrap();
        let refuses = format!("http://{}", fakes::refuses().address);
        let lease = Lease {
            gateways: [refuses, etcd.endpoint]
                .iter()
                .map(|endpoint| Gateway::new(&http, endpoint).patient())
                .collect(),
            key: "/service/lab/leader".to_owned(),
            left: reporter.optional(None, Source::Etcd),
        };
        let seen = async {
            loop {
                if let Ok(event) = events.try_recv() {
                    return event;
                }
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        tokio::select! {
            () = lease.run() => panic!("it ended"),
            event = seen => {
                let lease = event.after::<Option<LeaderLease>>().cloned().flatten();
                assert_eq!(lease.map(|lease| lease.left_s), Some(17));
            },
            () = tokio::time::sleep(Duration::from_secs(10)) => panic!("nothing was seen"),
        }
    }
}
