//! Asks the nodes by SQL which of them is the primary, and which cluster they form. Under Patroni, Patroni says both.

use std::time::Duration;

use futures_util::future::join_all;

use super::session::PostgresSession;
use crate::{
    access::{Access, PostgresLogin},
    system::has_patroni,
};
use netsplit_spec::{
    clients::ClusterIdentity,
    cluster::{Inventory, Node},
};

const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);

/// The name of a WAL file begins with its timeline.
const ASK: &str = "SELECT system_identifier, current_setting('cluster_name'), \
    CASE WHEN NOT pg_is_in_recovery() THEN left(pg_walfile_name(pg_current_wal_lsn()), 8) END FROM pg_catalog.pg_control_system()";

/// The nodes, as they are reached over the network.
#[derive(Clone)]
pub(crate) struct Members {
    login: PostgresLogin,
    nodes: Vec<Node>,
}

/// What a node says of itself.
#[derive(Clone, Debug)]
pub(crate) struct Member {
    pub(crate) identity: ClusterIdentity,
    /// The timeline of a primary. `None` for a standby.
    pub(crate) timeline: Option<u32>,
}

type Answers = Vec<(String, Result<Member, String>)>;

impl Members {
    /// Returns `None` under Patroni.
    pub(crate) fn of(cluster: &Inventory, access: &Access) -> Option<Self> {
        (cluster.profile().has("[postgres]") && !has_patroni(cluster)).then(|| Self {
            login: access.of_observer(),
            nodes: cluster.nodes_with_data().cloned().collect(),
        })
    }

    /// Asks all nodes at the same time.
    pub(crate) async fn ask(&self) -> Answers {
        join_all(self.nodes.iter().map(async |node| (node.name.clone(), self.ask_one(node).await))).await
    }

    async fn ask_one(&self, node: &Node) -> Result<Member, String> {
        let session = PostgresSession::open_at(&self.login, node).await?;
        let rows = session.run_within(ANSWER_TIMEOUT, ASK).await?;
        session.close();
        let column = |index: usize| rows.first().and_then(|row| row.try_get(index).ok().flatten());
        let (number, name) = column(0).zip(column(1)).ok_or("its answer is incomplete")?;
        let timeline = column(2).and_then(|timeline| u32::from_str_radix(timeline, 16).ok());
        Ok(Member { identity: ClusterIdentity::of_sql(number, name), timeline })
    }

    /// Returns the primary. Of several, it is the one with the highest timeline, which was promoted last. Fails if no node answers.
    pub(crate) async fn leader(&self) -> Result<Option<String>, String> {
        Ok(newest_primary(&answered(self.ask().await)?))
    }

    /// Returns the identity of the cluster. Fails unless the nodes that answer agree.
    pub(crate) async fn identity(&self) -> Result<ClusterIdentity, String> {
        let all = answered(self.ask().await)?;
        let (first, own) =
            all.iter().max_by_key(|(_, member)| member.timeline).ok_or("the inventory has no node")?;
        match all.iter().find(|(_, other)| !own.identity.includes(&other.identity, true)) {
            Some((other, _)) => Err(format!("{first} and {other} belong to different clusters")),
            None => Ok(own.identity.clone()),
        }
    }
}

fn answered(answers: Answers) -> Result<Vec<(String, Member)>, String> {
    let refusals =
        answers.iter().filter_map(|(name, answer)| Some(format!("{name}: {}", answer.as_ref().err()?)));
    let why = format!("no node answers: {}", refusals.collect::<Vec<_>>().join("; "));
    let all: Vec<_> = answers.into_iter().filter_map(|(name, answer)| Some((name, answer.ok()?))).collect();
    if all.is_empty() { Err(why) } else { Ok(all) }
}

fn newest_primary(members: &[(String, Member)]) -> Option<String> {
    let highest = members.iter().filter_map(|(_, member)| member.timeline).max()?;
    let mut newest = members.iter().filter(|(_, member)| member.timeline == Some(highest));
    newest.next().filter(|_| newest.next().is_none()).map(|(name, _)| name.clone())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn of_two_primaries_the_one_on_the_higher_timeline_leads() {
        let leader = |timelines: [Option<u32>; 3]| {
            let member = |timeline| Member { identity: ClusterIdentity::of_sql("1", ""), timeline };
            newest_primary(
                &["a", "b", "c"]
                    .iter()
                    .zip(timelines)
                    .map(|(name, it)| ((*name).to_owned(), member(it)))
                    .collect::<Vec<_>>(),
            )
        };
        assert_eq!(leader([Some(1), None, Some(2)]).as_deref(), Some("c"));
        assert_eq!(leader([Some(2), Some(2), None]), None);
        assert_eq!(leader([None; 3]), None);
    }
}
