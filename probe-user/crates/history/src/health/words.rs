//! The sentences for what a cluster lacks.

use std::{fmt, time::Duration};

use super::{
    lack::{ClusterLack, Lack, NodeLack, Unsteady, WalStage},
    servers::{ServerFailure, SharedServer},
    work::Unchecked,
};
use netsplit_base::clock::in_seconds;
use netsplit_spec::document::in_a_row;

pub(super) fn in_words(lacks: &[impl ToString]) -> Vec<String> {
    lacks.iter().map(ToString::to_string).collect()
}

impl fmt::Display for Lack<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Cluster(lack) => lack.fmt(f),
            Self::Node { node, lacks } => write!(f, "{node}: {}", in_words(lacks).join(", ")),
            Self::NotUp { node, role } => write!(f, "{node} is {role}"),
            Self::NotReady { node, result } => write!(f, "{node} is not ready: {}", result.outcome()),
            Self::NoAcknowledgement { error: None } => {
                f.write_str("the client's writes are not acknowledged")
            }
            Self::NoAcknowledgement { error: Some(error) } => {
                write!(f, "the client's writes are not acknowledged ({error})")
            }
            Self::NoNewConnections { client, error } => {
                write!(f, "the client `{client}` cannot write over a new connection ({error})")
            }
            Self::NoReads { client, length } => {
                write!(f, "no read of the client `{client}` has had an answer for {}", seconds(*length))
            }
            Self::SeveralHolders { address, machines } => {
                write!(f, "{} hold the virtual address {address}", in_a_row(machines, "and"))
            }
            Self::Server { machine, server, failure } => {
                let (server, without_leader) = match server {
                    SharedServer::Proxy => ("HAProxy", "sends no writes to the leader"),
                    SharedServer::StoreMember => ("etcd", "knows no leader"),
                };
                let what = if *failure == ServerFailure::Silent { "does not answer" } else { without_leader };
                write!(f, "{server} on {machine} {what}")
            }
            Self::Unseen { gap } => write!(f, "{} is not seen: {}", gap.of, gap.why),
            Self::NoReadYet { client } => write!(f, "no read of the client `{client}` has had an answer yet"),
            Self::NoTable { node } => write!(
                f,
                "{node} has not received the clients' table. Check its replication, or leave it out of the inventory"
            ),
            Self::UnsteadyClient { client, why, last_error, kind } => {
                write!(f, "the client `{client}` does not write steadily: {why}")?;
                if let Some(error) = last_error {
                    write!(f, " (its last error: {error})")?;
                }
                write!(f, ". {}", kind.profile().slow_client)
            }
        }
    }
}

impl fmt::Display for ClusterLack {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoLeader => f.write_str("no node leads"),
            Self::SeveralLeaders { nodes } => write!(f, "{} say that they lead", nodes.join(" and ")),
            Self::LeaderKeyUnread | Self::LeaderKeyFree => f.write_str("no node holds the leader key"),
            Self::LeaderOutsideInventory { leader } => {
                write!(f, "{leader} holds the leader key, but is not a node of the inventory")
            }
            Self::EtcdSilent => f.write_str("etcd does not answer"),
            Self::NoPrimaryInProxy { leader, kind } => {
                write!(f, "{leader} {}, but HAProxy has no primary", kind.profile().lead.does)
            }
            Self::NoStandbyLeader => f.write_str("no Patroni says that it leads the standby site"),
            Self::NoSynchronousStandby => f.write_str("no standby is synchronous"),
            Self::SeveralWritable { nodes } => write!(f, "{} are writable", nodes.join(" and ")),
            Self::WritableInStandbyCluster { node } => {
                write!(f, "{node} is writable, although this is a standby cluster")
            }
            Self::WritableWithoutKey { node, leader } => {
                write!(f, "{node} is writable, but {leader} holds the leader key")
            }
            Self::LeaderNotWritable { leader } => write!(f, "{leader} is not writable"),
        }
    }
}

impl fmt::Display for NodeLack<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotSeenYet => f.write_str("not seen yet"),
            Self::PodGone => f.write_str("its pod is gone"),
            Self::PodTerminating => f.write_str("its pod is being deleted"),
            Self::PodWithoutAddress => f.write_str("its pod has no address yet"),
            Self::MemberKeyGone => f.write_str("its member key is gone"),
            Self::MemberNotRunning { state } => write!(f, "its member key says {state}"),
            Self::Rest(rest) => write!(f, "its REST API: {rest}"),
            Self::Port(port) => write!(f, "its PostgreSQL port: {port}"),
            Self::DownInProxy => f.write_str("HAProxy has it DOWN"),
            Self::NotStreaming => f.write_str("it does not stream"),
            Self::OldTimeline { timeline } => write!(f, "it is still on WAL timeline {timeline}"),
            Self::NotReplaying => f.write_str("it does not replay the other cluster"),
            Self::Behind { stage, length, is_paused } => {
                let (verb, why) = match stage {
                    WalStage::Received => ("received", ""),
                    WalStage::Replayed if *is_paused => ("replayed", ", because its replay is paused"),
                    WalStage::Replayed => ("replayed", ""),
                };
                write!(f, "it has not {verb} the WAL of the last {}{why}", seconds(*length))
            }
            Self::SilentPooler => f.write_str("pgbouncer does not answer, or takes no clients"),
            Self::QueueInPooler { length } => {
                write!(f, "clients of pgbouncer have waited for PostgreSQL for {}", seconds(*length))
            }
            Self::PoolerNotSeenYet => f.write_str("pgbouncer has not been seen to serve its clients yet"),
            Self::NothingFromSource => f.write_str(
                "it has received no more WAL from its source, which sent some each second before the fault",
            ),
            Self::BeyondLeader => f.write_str(
                "its WAL is ahead of the primary's, so it has another history and gets no new row",
            ),
            Self::OtherHistory { timeline } => {
                write!(f, "its WAL timeline {timeline} is not in the leader's history, so it gets no new row")
            }
            Self::BeyondFork { end } => write!(
                f,
                "it has replayed WAL timeline {} beyond {}, where the leader left that timeline, so it gets no new row",
                end.timeline, end.at.0
            ),
            Self::AheadOfSource => {
                f.write_str("its WAL is ahead of the server from which it streams, so it gets no new row")
            }
            Self::NotCaughtUpYet => f.write_str("it has not been seen to catch up yet"),
        }
    }
}

impl fmt::Display for Unchecked<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoWalMoved => f.write_str(
                "no WAL moved at the end, so only the servers' lists show that the standbys stream",
            ),
            Self::PausedBefore { node } => {
                write!(f, "{node} only had to receive the WAL, because its replay was paused from the start")
            }
            Self::ServerFailedBefore(lack) => write!(f, "{lack}, and was not seen to work before the fault"),
            Self::NotWatched { node } => write!(f, "netsplit does not see whether {node} has caught up"),
            Self::DidNotFollowBefore { node } => {
                write!(
                    f,
                    "{node} did not have to catch up, because it did not stream before the fault either"
                )
            }
        }
    }
}

impl fmt::Display for Unsteady<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Gap(gap) => f.write_str(&gap.why),
            Self::NoWrite => f.write_str("no write has ended"),
            Self::Idle { length } => write!(f, "no write has ended for {}", seconds(*length)),
            Self::RecentOutage { length } => write!(f, "no write was acknowledged for {}", seconds(*length)),
            Self::SlowWrite { took } => write!(f, "a write took {}", seconds(*took)),
            Self::Unacknowledged => f.write_str("a write was not acknowledged"),
            Self::TooFewWrites { count } => write!(f, "it has written only {count} times"),
        }
    }
}

fn seconds(span: Duration) -> String {
    in_seconds(span.as_secs_f64())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_lack_is_one_line() {
        let behind = vec![NodeLack::DownInProxy, NodeLack::OldTimeline { timeline: 3 }];
        for (lack, words) in [
            (
                Lack::Node { node: "a", lacks: behind },
                "a: HAProxy has it DOWN, it is still on WAL timeline 3",
            ),
            (Lack::of_node("a", NodeLack::PodGone), "a: its pod is gone"),
            (Lack::of_node("a", NodeLack::PodTerminating), "a: its pod is being deleted"),
            (Lack::of_node("a", NodeLack::PodWithoutAddress), "a: its pod has no address yet"),
            (Lack::NoAcknowledgement { error: None }, "the client's writes are not acknowledged"),
            (
                Lack::NoAcknowledgement { error: Some("full") },
                "the client's writes are not acknowledged (full)",
            ),
        ] {
            assert_eq!(lack.to_string(), words);
        }
    }

    #[test]
    fn a_live_view_leaves_out_a_leader_key_that_was_not_read() {
        let mut view = crate::View::default();
        assert_eq!(view.lacks(&[]), ["no node holds the leader key"]);
        assert!(view.lacks_for_a_live_view(&[]).is_empty());
        view.leader = Some(None);
        assert_eq!(view.lacks_for_a_live_view(&[]), ["no node holds the leader key"]);
    }
}
