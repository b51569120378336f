//! Who could not look up names.

use std::{fmt, ops::Range};

use crate::causes::Run;
use netsplit_base::clock::BootInstant;
use netsplit_history::{ClientHistory, Write};
use netsplit_protocol::{
    events::{Applied, Event, NameLookUp, Reverted, WriteOutcome},
    traffic::{PeerHits, RuleTraffic},
};
use netsplit_spec::document::in_a_row;

const DNS_PORT: u16 = 53;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum FailedLookUp {
    /// A cut has stopped the queries that reach the DNS server.
    AtTheServer,
    /// A cut has stopped the queries of these machines.
    OfMachines(Vec<String>),
    /// `HAProxy` says that it has no address for this server.
    OfTheProxy { server: String },
    /// The client's own attempts say so.
    OfTheClient,
}

impl Run<'_> {
    /// Returns whose DNS queries a cut stops at a moment. A cut counts only if it has hit real ones.
    pub(crate) fn stopped_look_ups(&self, at: BootInstant) -> Option<FailedLookUp> {
        let mut machines = Vec::new();
        for (_, table) in self.all::<RuleTraffic>() {
            let real: Vec<&PeerHits> = table.peers.iter().filter(|hits| hits.real() > 0).collect();
            if !self.stops_packets(table, at) {
                continue;
            }
            if real.iter().any(|hits| hits.port == Some(DNS_PORT)) {
                return Some(FailedLookUp::AtTheServer);
            }
            if real.iter().any(|hits| hits.peer_port == Some(DNS_PORT)) && !machines.contains(&table.node) {
                machines.push(table.node.clone());
            }
        }
        (!machines.is_empty()).then_some(FailedLookUp::OfMachines(machines))
    }

    /// Returns the times in which a client's attempts ended at the look-up of its host.
    pub(crate) fn times_without_name(&self, client: &ClientHistory) -> Vec<Range<BootInstant>> {
        let mut times: Vec<Range<BootInstant>> = Vec::new();
        let look_ups: Vec<_> = self.all::<NameLookUp>().collect();
        let mut has_just_failed = false;
        for write in &client.writes {
            let fails = write.outcome != WriteOutcome::Acknowledged
                && self.failed_at_look_up(client, write, &look_ups);
            match times.last_mut() {
                Some(time) if fails && has_just_failed => time.end = write.end,
                _ if fails => times.push(write.begin..write.end),
                _ => {}
            }
            has_just_failed = fails;
        }
        times
    }

    fn failed_at_look_up(
        &self,
        client: &ClientHistory,
        write: &Write,
        look_ups: &[(&Event, &NameLookUp)],
    ) -> bool {
        let Some(writer) = self.writer_of(client, write) else { return false };
        let earlier = look_ups.partition_point(|(event, _)| event.boot_ns <= write.end);
        for (_, look_up) in look_ups[..earlier].iter().rev() {
            if look_up.client == writer.name && look_up.session == write.session {
                return look_up.fails;
            }
        }
        false
    }

    /// Returns whether the rule of a table is in force at a moment, and lets no packet through.
    fn stops_packets(&self, table: &RuleTraffic, at: BootInstant) -> bool {
        let mut applied =
            self.of::<Applied>(&table.node).filter(|(event, it)| it.cut == table.cut && event.boot_ns <= at);
        let Some((_, applied)) = applied.next() else { return false };
        let has_ended =
            self.of::<Reverted>(&table.node).any(|(event, it)| it.cut == table.cut && event.boot_ns <= at);
        let mut rules = applied.rules.iter().filter(|rule| rule.origin == table.rule);
        !has_ended && rules.any(|rule| rule.action.stops() && rule.narrowing.is_open())
    }
}

impl fmt::Display for FailedLookUp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::AtTheServer => f.write_str(
                "Programs could not look up names, because the cut stops their queries at the DNS server",
            ),
            Self::OfMachines(machines) => {
                write!(
                    f,
                    "{} could not look up names, because the cut stops the queries to DNS",
                    in_a_row(machines, "and")
                )
            }
            Self::OfTheProxy { server } => {
                write!(f, "HAProxy could not look up the name of {server}, and took that server out")
            }
            Self::OfTheClient => f.write_str("The client could not look up the name of its host"),
        }
    }
}
