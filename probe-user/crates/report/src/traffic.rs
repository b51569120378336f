//! Who was hit: the packets of each peer and port, for `netsplit status` and for the reports of a run.

use std::cmp::Reverse;

use crate::document::{Block, Column, Table, Text};
use netsplit_protocol::traffic::{PeerHits, RuleTraffic};
use netsplit_spec::{document::counted, system::SystemKind};

/// The number of rows for people. JSON has all.
const MOST_ROWS: usize = 20;

/// The peers and ports that rules have hit, the one with the most real packets first.
#[derive(Debug)]
pub struct TrafficTable {
    pub rows: Vec<[String; 6]>,
    /// What the rows leave out, in sentences.
    pub notes: Vec<String>,
}

impl TrafficTable {
    /// The last two have numbers.
    pub(crate) const COLUMNS: [&str; 6] =
        ["Node", "Rule", "Peer", "Server's port", "Real packets", "netsplit's own"];

    /// `name_of_cut` returns the words for a cut's id. They are needed only if there are several cuts.
    pub fn of(traffic: &[RuleTraffic], name_of_cut: impl Fn(&str) -> String) -> Self {
        let has_several_cuts = traffic.iter().any(|table| table.cut != traffic[0].cut);
        let rule = |table: &RuleTraffic| {
            let cut =
                if has_several_cuts { format!(" of {}", name_of_cut(&table.cut)) } else { String::new() };
            format!("{}{cut}", table.rule + 1)
        };
        let mut all: Vec<_> =
            traffic.iter().flat_map(|table| table.peers.iter().map(move |hits| (table, hits))).collect();
        all.sort_by_key(|(_, hits)| Reverse((hits.real(), hits.packets)));
        let mut rows = Vec::new();
        for (table, hits) in all.iter().take(MOST_ROWS) {
            let at_least = if table.unlisted > 0 { "≥ " } else { "" };
            let (real, own) =
                (format!("{at_least}{}", hits.real()), (hits.packets - hits.real()).to_string());
            rows.push([
                table.node.clone(),
                rule(table),
                hits.peer.to_string(),
                port_in_words(hits),
                real,
                own,
            ]);
        }
        let mut notes = Vec::new();
        if all.len() > MOST_ROWS {
            notes.push(format!("The JSON has {} more peers and ports.", all.len() - MOST_ROWS));
        }
        for table in traffic.iter().filter(|table| table.unlisted > 0) {
            notes.push(format!(
                "On {}, the peers and ports of {} of rule {} are unknown, because the kernel's table was full.",
                table.node,
                counted(table.unlisted, "packet"),
                rule(table)
            ));
        }
        Self { rows, notes }
    }

    pub(crate) fn of_run(result: &netsplit_check::verdict::RunResult) -> Option<Self> {
        let name = |id: &str| result.cuts.iter().find(|line| line.cut == id).map(|line| line.name.clone());
        if result.traffic.is_empty() {
            return None;
        }
        let mut table = Self::of(&result.traffic, |id| name(id).unwrap_or_default());
        if result.environment.as_ref().is_some_and(|on| on.kind() == SystemKind::Commands) {
            table.notes.push(
                "The packets of the commands in [system] count as real, also of those that only watch."
                    .to_owned(),
            );
        }
        Some(table)
    }

    pub(crate) fn blocks(&self) -> Vec<Block> {
        let [names @ .., real, own] = Self::COLUMNS;
        let columns = names.map(Column::from).into_iter().chain([real, own].map(Column::numbers));
        let mut table = Table::new("Who was hit", columns);
        for row in &self.rows {
            table.add(row);
        }
        let notes = self.notes.iter().map(|note| Block::Paragraph(Text::from(note).small()));
        [Block::Table(table)].into_iter().chain(notes).collect()
    }

    /// Returns the rows and the notes for `netsplit status`.
    pub fn in_lines(&self, width: u16) -> Vec<String> {
        let rows = std::iter::once(Self::COLUMNS.map(str::to_owned)).chain(self.rows.iter().cloned());
        let table = crate::table::columns(rows, width);
        table.lines().map(str::to_owned).chain(self.notes.iter().cloned()).collect()
    }
}

fn port_in_words(hits: &PeerHits) -> String {
    let protocol = match hits.protocol {
        6 => "tcp",
        17 => "udp",
        1 | 58 => return "icmp".to_owned(),
        255 => return "arp and neighbour discovery".to_owned(),
        other => return format!("protocol {other}"),
    };
    match (hits.port, hits.peer_port) {
        (Some(own), None) => format!("{protocol} {own} of the node"),
        (None, Some(peer)) => format!("{protocol} {peer} of the peer"),
        (Some(own), Some(peer)) => format!("{protocol} {own} of the node, {peer} of the peer"),
        (None, None) => format!("{protocol}, unknown"),
    }
}
