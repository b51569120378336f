//! The sentences for what a figure rests on.

use std::fmt;

use super::{
    Accepted, ApplicationResult,
    basis::{
        Basis, CountBasis, LatencyBasis, LossBasis, OutageAdvice, OutageBasis, OverlapBasis, PlaceBasis,
        ReadBasis, ReplicationBasis, SlowestClient, Surplus, SurplusBasis,
    },
};
use crate::{
    OutageEnd,
    copies::{Difference, Divergence, Doubt, StoredWrite},
    history::ReplicationDoubt,
};
use netsplit_base::clock::in_seconds;
use netsplit_protocol::events::{AppCommand, AppExit};
use netsplit_spec::{
    clients::{APP, client_in_words},
    document::in_a_row,
};

fn joined(parts: impl Iterator<Item = String>) -> String {
    parts.collect::<Vec<_>>().join("; ")
}

impl fmt::Display for Basis<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NothingRecorded => f.write_str("nothing was recorded"),
            Self::NoWriter => f.write_str("no client wrote"),
            Self::Quoted { why } => f.write_str(why),
            Self::ClientUnseen { client, why } => write!(f, "{client} was not seen all the time: {why}"),
            Self::OfClient { client, figure } => {
                write!(f, "{} ({})", figure.rests_on, client_in_words(client))
            }
            Self::OfGroup { group, figure } => write!(f, "group {group}: {}", figure.rests_on),
            Self::SlotsAtPromotions => f.write_str("the slots that a new primary lacked at its promotion"),
            Self::OfCluster { figure } => write!(f, "as to the cluster's own outage, {}", figure.rests_on),
        }
    }
}

impl fmt::Display for OutageBasis<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::LongestWait => f.write_str("the longest wait of netsplit's client for an acknowledgement"),
            Self::LongestOfSeveral { client } => {
                write!(f, "the longest wait for an acknowledgement, of the client {client}")
            }
            Self::NeverSeen { why } => write!(f, "the client was not seen: {why}"),
            Self::NeverAcknowledged => f.write_str("no write of the client was acknowledged"),
            Self::BehindCut { gap } => f.write_str(&gap.why),
            Self::EndUnseen { gap } => write!(f, "the client was not seen to the end: {}", gap.why),
            Self::CutShort { end } => end.fmt(f),
            Self::LaterCutShort { end } => write!(f, "in a later outage, {end}"),
            Self::LongGap { at_most_s, gap } => write!(
                f,
                "it can have been up to {}, because the client was not seen all the time: {}",
                in_seconds(*at_most_s),
                gap.why
            ),
            Self::ShortGap { at_most_s } => {
                write!(f, "a short gap of a client can hide a pause of {at_most_s:.1} s")
            }
        }
    }
}

impl fmt::Display for OutageAdvice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::WaitForWrites { limit_s } => write!(
                f,
                "add the last step `{{ until = \"writing\", within = \"{:.0}s\" }}`",
                limit_s.ceil()
            ),
            Self::CutLonger { limit_s } => write!(
                f,
                "make the cut longer, or put the step `{{ until = \"limits-decided\", within = \"{:.0}s\" }}` before the revert",
                limit_s.ceil()
            ),
        }
    }
}

impl fmt::Display for CountBasis {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::AllStops => f.write_str("all times of 2 s or more without an acknowledgement"),
            Self::ClientUnseen => f.write_str("a client was not seen all the time"),
            Self::RtoIsBound => f.write_str("the RTO is a lower bound"),
        }
    }
}

impl fmt::Display for LossBasis<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::ReadBack { acknowledged, clients } => {
                write!(f, "{acknowledged} acknowledged writes")?;
                if clients.len() > 1 {
                    write!(f, " of {}", clients.join(", "))?;
                }
                f.write_str(", looked for on the leader after the run")
            }
            Self::AllUnread => f.write_str("the client's rows were not read back after the run"),
            Self::Unread { client } => write!(f, "the rows of {client} were not read back after the run"),
            Self::TwoWritableAtClientsEnd => {
                f.write_str("two nodes were still writable when the clients ended")
            }
            Self::TwoWritableAtReading => {
                f.write_str("two nodes were still writable when the rows were read back")
            }
            Self::LastSeenWritable { node } => write!(
                f,
                "{node} was writable when netsplit last saw it, and may still have been when the rows were read back"
            ),
            Self::ClientUnseen { client, gap } => Basis::ClientUnseen { client, why: &gap.why }.fmt(f),
            Self::ReadTooEarly => f.write_str(
                "the rows were read back before writes were seen again, and another node may still take over",
            ),
        }
    }
}

impl fmt::Display for ReadBasis<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Stalest { client } => {
                write!(f, "a read of {client} lacked a write that was acknowledged this long before")
            }
            Self::NoReader => f.write_str("no client read"),
            Self::NoAnswer { client } => write!(f, "no read of {client} had an answer"),
            Self::ClientUnseen { client, why } => Basis::ClientUnseen { client, why }.fmt(f),
            Self::KeptWritesUnknown => f.write_str("it is unknown which writes the cluster kept"),
            Self::Unanswered { client, seconds } => {
                write!(f, "no read of {client} had an answer for {}", in_seconds(*seconds))
            }
            Self::LongestWait { client } => write!(f, "the longest wait of {client} for an answer"),
            Self::StillUnanswered { client } => {
                write!(f, "the reads of {client} still had no answer when the run ended")
            }
            Self::NoWorkingReader => f.write_str("no read had an answer before the fault"),
        }
    }
}

impl fmt::Display for ReplicationBasis<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Positions => f.write_str("the WAL positions of all nodes, read once a second"),
            Self::NoLongWait => f.write_str("no write was seen to wait 2 s for a standby"),
            Self::LimitTooShort => f.write_str(
                "netsplit reads the WAL positions once a second, so it can judge only limits from 2 s",
            ),
            Self::NoPositions => f.write_str(
                "netsplit did not see both the writes and the WAL positions of a primary and a standby",
            ),
            Self::Doubt { doubt } => match doubt {
                ReplicationDoubt::NodeUnseen { node } => {
                    write!(f, "the WAL position of {node} was not seen all the time")
                }
                ReplicationDoubt::ClientUnseen { client, why } => Basis::ClientUnseen { client, why }.fmt(f),
                ReplicationDoubt::LeaderUnseen => {
                    f.write_str("netsplit did not see when another node took over")
                }
                ReplicationDoubt::NeverMoved { node } => {
                    write!(f, "{node} reported a position beyond them, but never moved on its timeline")
                }
                ReplicationDoubt::NotReceivedAtTheEnd => {
                    f.write_str("no standby had received them when the run ended")
                }
            },
        }
    }
}

impl fmt::Display for OverlapBasis<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::RolesAndClients { members } => {
                write!(f, "the role of all {members} nodes, and a client beside each")
            }
            Self::WatchedInside { members } => write!(f, "all {members} members were watched from inside"),
            Self::MembersUnseen { reasons } => f.write_str(&reasons.join("; ")),
            Self::WritableInStandbyCluster { node } => write!(
                f,
                "{node} was writable, and netsplit did not watch the cluster that this standby cluster replays"
            ),
            Self::StillWritable => f.write_str("two nodes were still writable when the run ended"),
            Self::AddressesWatched => f.write_str("the addresses of all machines were watched"),
            Self::AddressesUnseen { machines } => f.write_str(&joined(
                machines.iter().map(|machine| format!("{machine} was not watched all the time")),
            )),
            Self::StillHeld => f.write_str("two machines still held it when the run ended"),
            Self::ApiServerWatched => f.write_str("the API server was watched all the time"),
            Self::ApiServerUnseen => f.write_str("the API server was not watched all the time"),
            Self::StillMarked => f.write_str("it was still so when the run ended"),
            Self::UntilRevert => f.write_str("it ended only after the cut was reverted"),
            Self::UntilStep { step } => write!(f, "it ended only after the step `{step}`"),
            Self::UntilCleanUp => {
                f.write_str("it lasted when the steps ended, and netsplit then ended the fault")
            }
        }
    }
}

impl fmt::Display for PlaceBasis<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::ClientInEach { places } => write!(f, "a client in each of {places} locations"),
            Self::OnePlace => f.write_str(
                "netsplit had clients in only one location; give sites a client, or add [[clients]]",
            ),
            Self::Unfinished => f.write_str("that had not ended when the run did"),
            Self::AsLongAsFault => f.write_str("that lasted as long as the fault"),
            Self::ClientUnseen { client, why } => Basis::ClientUnseen { client, why }.fmt(f),
            Self::ClientSilent { client } => {
                Basis::ClientUnseen { client, why: "it made no attempt for a while" }.fmt(f)
            }
        }
    }
}

impl fmt::Display for LatencyBasis<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoFault => f.write_str("nothing was done to the cluster"),
            Self::ClientUnseen { gap } => write!(f, "a client was not seen all the time: {}", gap.why),
            Self::NoAcknowledgement => f.write_str("a client had no acknowledgement under the fault"),
            Self::Measured { slowest } => slowest.fmt(f),
        }
    }
}

impl fmt::Display for SurplusBasis<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoneFound => f.write_str("the leader's rows after the run"),
            Self::Found { client, writes } => write!(f, "{writes} from {}", client_in_words(client)),
            Self::Unread { client } => write!(f, "the rows of {client} were not read back"),
            Self::Unrecorded { gap } => write!(f, "not all writes were recorded: {}", gap.why),
            Self::NoWriter => Basis::NoWriter.fmt(f),
        }
    }
}

impl fmt::Display for Surplus<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&joined(self.0.iter().map(ToString::to_string)))
    }
}

impl fmt::Display for SlowestClient<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // netsplit does not know whether a system's commands keep a connection.
        if self.name == APP && self.by_commands {
            f.write_str("under the fault, for the application")?;
        } else {
            write!(f, "under the fault, for {}", client_in_words(self.name))?;
        }
        if let Some(p99_ms) = self.p99_before_ms {
            write!(f, "; {p99_ms} ms before it")?;
        }
        if let (Some(before), Some(under)) = (self.of_first.before, self.of_first.under) {
            write!(f, "; writes went from {} to {} a second", before.per_second, under.per_second)?;
        }
        if self.unacknowledged > 0 {
            write!(f, "; {} more had no acknowledgement, and do not count", self.unacknowledged)?;
        }
        Ok(())
    }
}

impl fmt::Display for Divergence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.differences.is_empty() && self.doubts.is_empty() {
            return write!(f, "all {} nodes have the same ids", self.nodes);
        }
        let differences = self.differences.iter().map(ToString::to_string);
        f.write_str(&joined(differences.chain(self.doubts.iter().map(ToString::to_string))))
    }
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { node, leader, only_on_node, only_on_leader } = self;
        let mut parts = Vec::new();
        if !only_on_node.is_empty() {
            parts.push(format!("has {} that {leader} does not have", stored_writes(only_on_node)));
        }
        if !only_on_leader.is_empty() {
            parts.push(format!("is missing {} that {leader} has", stored_writes(only_on_leader)));
        }
        write!(f, "{node} {}", in_a_row(parts, "and"))
    }
}

/// Counts the writes that were acknowledged and those that were not, and names the first of each.
fn stored_writes(writes: &[StoredWrite]) -> String {
    const NAMED: usize = 2;
    let mut parts = Vec::new();
    for (is_acknowledged, kind) in [(true, "acknowledged"), (false, "unacknowledged")] {
        let own: Vec<_> = writes.iter().filter(|write| write.is_acknowledged == is_acknowledged).collect();
        let mut names: Vec<_> =
            own.iter().take(NAMED).map(|write| format!("row {} of `{}`", write.row, write.client)).collect();
        if own.len() > NAMED {
            names.push("…".to_owned());
        }
        match own.len() {
            0 => {}
            1 => parts.push(format!("1 {kind} write ({})", names[0])),
            count => parts.push(format!("{count} {kind} writes ({})", names.join(", "))),
        }
    }
    parts.join(" and ")
}

impl fmt::Display for Doubt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Behind { node, writes } => write!(f, "{node} still lacked the last {writes} writes"),
            Self::Unread { node, why } => write!(f, "{node} was not read: {why}"),
            Self::LeftOut { node, why } => write!(f, "{node} was not compared: {why}"),
        }
    }
}

/// Says whether and when it worked again. The sentence begins with its name.
impl fmt::Display for ApplicationResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = &self.name;
        let has_ended =
            self.ended.iter().any(|exit| (exit.command, exit.exit) == (AppCommand::Start, AppExit::Code(0)));
        let wrong = match self.defect {
            Some(crate::Defect::ProcessFailed) => Some("did not recover: its process failed"),
            _ if self.is_down() && self.probes > 0 => None,
            Some(crate::Defect::Hangs) => {
                Some("did not recover: a request still hung on a server that did not answer")
            }
            Some(crate::Defect::PoolFails) => {
                Some("did not recover: concurrent requests failed that had passed before the fault")
            }
            None if self.doubt == Some(crate::RecoveryDoubt::FewerProcesses) => {
                Some("may have lost a worker: it had fewer processes at the end than before the fault")
            }
            None if self.doubt == Some(crate::RecoveryDoubt::HangingConnection) => Some(
                "may have a request that hangs: a connection still waited for a server that did not answer",
            ),
            _ if has_ended && self.probes == 0 => {
                Some("has ended with exit code 0, and no probe shows whether its work was done")
            }
            _ => None,
        };
        if let Some(wrong) = wrong {
            return write!(f, "{name} {wrong}");
        }
        let Some(outage) = &self.outage else { return write!(f, "{name} has no probe") };
        let Some(time) = outage.value.map(in_seconds) else { return write!(f, "{name} was not seen") };
        if let Some(answer) = self.slow_answer_s.map(in_seconds) {
            write!(
                f,
                "{name} was slow when the cluster took writes: it answered after {answer}, which is above its `timeout`"
            )
        } else if self.is_down() && self.relapses > 1 {
            write!(f, "{name} had not come back for good by the end")
        } else if self.is_down() {
            write!(f, "{name} had not come back by the end")
        } else if let Some(help) = self.end.as_ref().and_then(OutageEnd::help) {
            write!(f, "{name} was down for {time}, and worked again only after {help}")
        } else if outage.at_least || outage.accepted == Accepted::Unknown {
            write!(f, "{name} was down for at least {time}; netsplit did not see all of its outage")
        } else if self.is_undisturbed() {
            write!(f, "{name} passed all {} probes", self.probes)
        } else if self.end.is_none() {
            write!(
                f,
                "{name} failed {} of {} probes, and worked again after {time}",
                self.failed_probes, self.probes
            )
        } else {
            write!(f, "{name} worked again after {time}")
        }?;
        match self.relapses {
            0 => Ok(()),
            1 => f.write_str("; it failed a second time while the cluster took writes"),
            more => write!(f, "; it failed {more} more times while the cluster took writes"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Figure;

    #[test]
    fn sentences_of_several_parts() {
        let figure = &Figure::unknown("why");
        let surplus = [SurplusBasis::Unread { client: "a" }, SurplusBasis::NoWriter];
        let all = [
            format!("{}; {}", figure.rests_on, OutageAdvice::WaitForWrites { limit_s: 9.2 }),
            format!("{}; {}", figure.rests_on, OutageAdvice::CutLonger { limit_s: 30.0 }),
            OutageBasis::LaterCutShort { end: &OutageEnd::Revert }.to_string(),
            LossBasis::ReadBack { acknowledged: 7, clients: &["a"] }.to_string(),
            LossBasis::ReadBack { acknowledged: 7, clients: &["a", "b"] }.to_string(),
            OverlapBasis::AddressesUnseen { machines: &["a".to_owned(), "b".to_owned()] }.to_string(),
            PlaceBasis::ClientSilent { client: "a" }.to_string(),
            Surplus(&surplus).to_string(),
        ];
        insta::assert_snapshot!(all.join("\n"), @r#"
        why; add the last step `{ until = "writing", within = "10s" }`
        why; make the cut longer, or put the step `{ until = "limits-decided", within = "30s" }` before the revert
        in a later outage, writes came back only after the cut was reverted
        7 acknowledged writes, looked for on the leader after the run
        7 acknowledged writes of a, b, looked for on the leader after the run
        a was not watched all the time; b was not watched all the time
        a was not seen all the time: it made no attempt for a while
        the rows of a were not read back; no client wrote
        "#);
    }
}
