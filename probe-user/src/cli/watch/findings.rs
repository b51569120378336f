//! What a watch without `--out` has found when it ends. A recording has the verdict of a run instead.

use std::{collections::BTreeMap, fmt, time::Duration};

use netsplit_base::{
    clock::{BootInstant, in_seconds},
    consequence::Consequence,
};
use netsplit_history::{Checkup, Coverage, Digest, Transition, TransitionKind, View, in_order};
use netsplit_protocol::events::{ClientTrouble, Event, EventKind, Watched};
use netsplit_spec::{accept::Limit, clients::APP, cluster::Inventory, document::list_of, system::Word};

/// One reason why a watch does not end with exit code 0.
#[derive(Debug, PartialEq)]
pub(super) enum Finding {
    /// The cluster lacks this at the end.
    NotHealthy(String),
    /// netsplit does not see this at the end.
    Unseen(String),
    Maintenance,
    SplitBrain(Duration),
    TwoHolders(Duration),
    /// An outage was longer than `[accept]` allows.
    LongOutage(Duration),
    /// A gap can hide a split brain.
    Gap(Watched),
    /// The client has not tried a write. The value is its last problem.
    NoWrite(Option<String>),
    /// The inventory has these limits, and a watch of this form does not measure them.
    Unjudged(Vec<&'static str>),
    /// The leader changed or writes stopped, and only a recording reads the rows back.
    RowsUnread,
}

impl Finding {
    pub(super) const fn consequence(&self) -> Consequence {
        match self {
            Self::NotHealthy(_)
            | Self::Maintenance
            | Self::SplitBrain(_)
            | Self::TwoHolders(_)
            | Self::LongOutage(_) => Consequence::Harm,
            Self::Unseen(_) | Self::Gap(_) | Self::NoWrite(_) | Self::Unjudged(_) | Self::RowsUnread => {
                Consequence::Unknown
            }
        }
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let seconds = |length: &Duration| in_seconds(length.as_secs_f64());
        match self {
            Self::NotHealthy(lack) => write!(f, "not healthy at the end: {lack}"),
            Self::Unseen(what) => write!(f, "unknown at the end: {what}"),
            Self::Maintenance => f.write_str("Patroni is in maintenance mode, and would not fail over"),
            Self::SplitBrain(length) => write!(f, "two nodes were writable for {}", seconds(length)),
            Self::TwoHolders(length) => {
                write!(f, "two machines held a virtual address for {}", seconds(length))
            }
            Self::LongOutage(length) => {
                write!(f, "writes stopped for {}, which is more than [accept] allows", seconds(length))
            }
            Self::Gap(of) => {
                write!(f, "a split brain is not ruled out: for a time, netsplit did not see {of}")
            }
            Self::NoWrite(problem) => {
                f.write_str(problem.as_deref().unwrap_or("netsplit's client has not written"))
            }
            Self::Unjudged(keys) => {
                write!(
                    f,
                    "netsplit judges {} of [accept] only with `--writes --out DIR`",
                    list_of(keys.iter().copied(), "and")
                )
            }
            Self::RowsUnread => f.write_str(
                "it is unknown whether writes were lost; with `--out DIR`, netsplit reads the rows back",
            ),
        }
    }
}

/// What a watch remembers for its end.
#[derive(Debug, Default)]
pub(super) struct Memory {
    digest: Digest,
    split_brains: Spells,
    two_holders: Spells,
    outages: Spells,
    has_leader_changed: bool,
}

/// The times in which something was wrong.
#[derive(Debug, Default)]
struct Spells {
    /// The beginning of each that goes on, by its group and its address.
    open: BTreeMap<(Option<Word>, Option<String>), BootInstant>,
    ended: Vec<Duration>,
}

impl Spells {
    fn begin(&mut self, change: &Transition, address: Option<String>) {
        self.open.entry((change.group, address)).or_insert(change.at);
    }

    fn end(&mut self, change: &Transition, address: Option<String>) {
        if let Some(begin) = self.open.remove(&(change.group, address)) {
            self.ended.push(change.at.since(begin));
        }
    }

    fn lengths(&self, now: BootInstant) -> impl Iterator<Item = Duration> {
        self.open.values().map(move |begin| now.since(*begin)).chain(self.ended.iter().copied())
    }
}

impl Memory {
    pub(super) fn take(&mut self, mut events: Vec<Event>, changes: &[Transition], now: BootInstant) {
        // A digest keeps each warning of a log, and a watch can last for days.
        events.retain(|event| event.kind() != EventKind::Log);
        self.digest.extend(events, now);
        for change in changes {
            match change.what {
                TransitionKind::TwoPrimariesBegin => self.split_brains.begin(change, None),
                TransitionKind::TwoPrimariesEnd => self.split_brains.end(change, None),
                TransitionKind::TwoHoldersBegin => self.two_holders.begin(change, change.from.clone()),
                TransitionKind::TwoHoldersEnd => self.two_holders.end(change, change.from.clone()),
                TransitionKind::WritesStopped => self.outages.begin(change, None),
                TransitionKind::WritesBack => self.outages.end(change, None),
                TransitionKind::LeaderLost | TransitionKind::LeaderMoved => self.has_leader_changed = true,
                _ => {}
            }
        }
    }

    /// Returns how the cluster is now. `writes` says whether the client was to write.
    pub(super) fn at_the_end(&self, cluster: &Inventory, writes: bool, now: BootInstant) -> Vec<Finding> {
        let events = self.digest.events();
        let Checkup { lacks, failed_servers, unseen } = Checkup::of(cluster, events, now);
        let mut findings: Vec<_> = lacks.into_iter().chain(failed_servers).map(Finding::NotHealthy).collect();
        findings.extend(unseen.into_iter().map(Finding::Unseen));
        if View::after(in_order(events)).list.is_some_and(|list| list.paused) {
            findings.push(Finding::Maintenance);
        }
        if writes && events.iter().all(|event| event.write_by(APP).is_none()) {
            let problem = events.iter().rev().find_map(Event::after::<ClientTrouble>);
            findings.push(Finding::NoWrite(problem.map(|problem| problem.words.clone())));
        }
        findings
    }

    /// Returns what has happened on the way that the cluster's limits do not accept, or that can hide such a thing.
    pub(super) fn on_the_way(&self, cluster: &Inventory, writes: bool, now: BootInstant) -> Vec<Finding> {
        let mut findings = Vec::new();
        if let Some(most) = Limit::SPLIT_BRAIN.in_force(&cluster.accept) {
            let split_brain: Duration = self.split_brains.lengths(now).sum();
            if split_brain.as_secs_f64() > most {
                findings.push(Finding::SplitBrain(split_brain));
            }
            let two_holders: Duration = self.two_holders.lengths(now).sum();
            if two_holders.as_secs_f64() > most {
                findings.push(Finding::TwoHolders(two_holders));
            }
            // Only writes show which nodes of a described system are writable.
            if writes || !cluster.profile().is_probed_by_writes {
                findings.extend(self.past_gap().map(Finding::Gap));
            }
        }
        let longest_outage = self.outages.lengths(now).max();
        if let (Some(longest), Some(most)) = (longest_outage, Limit::OUTAGE.set_in(&cluster.accept))
            && longest.as_secs_f64() > most
        {
            findings.push(Finding::LongOutage(longest));
        }
        let can_have_lost = writes && (self.has_leader_changed || longest_outage.is_some());
        if can_have_lost && Limit::LOST_WRITES.in_force(&cluster.accept).is_some() {
            findings.push(Finding::RowsUnread);
        }
        let unjudged = unjudged_limits(cluster, writes);
        if !unjudged.is_empty() {
            findings.push(Finding::Unjudged(unjudged));
        }
        findings
    }

    /// Returns a thing that shows whether a node is writable, and that netsplit did not see for a time that is over.
    fn past_gap(&self) -> Option<Watched> {
        let coverage = Coverage::of(&in_order(self.digest.events()));
        let mut past = coverage.all().iter().filter(|gap| gap.until.is_some() && gap.hides());
        let gap =
            past.find(|gap| matches!(gap.of, Watched::Node(_) | Watched::State(_) | Watched::Writable(_)))?;
        Some(gap.of.clone())
    }
}

/// Returns the keys of the limits that the inventory has written, and that only a recording measures.
fn unjudged_limits(cluster: &Inventory, writes: bool) -> Vec<&'static str> {
    let mut judged = vec![Limit::RECOVERY.key];
    if writes {
        judged.push(Limit::OUTAGE.key);
    }
    if writes || !cluster.profile().is_probed_by_writes {
        judged.push(Limit::SPLIT_BRAIN.key);
    }
    let written = Limit::ALL.iter().filter(|limit| limit.set_in(&cluster.accept).is_some_and(f64::is_finite));
    written.map(|limit| limit.key).filter(|key| !judged.contains(key)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_history::transitions;
    use netsplit_protocol::events::{GapCause, Inside, InsideState, Source};
    use netsplit_stories::{Story, boot};

    #[test]
    fn each_kind_of_finding_has_its_consequence() {
        for (finding, consequence) in [
            (Finding::NotHealthy(String::new()), Consequence::Harm),
            (Finding::Maintenance, Consequence::Harm),
            (Finding::SplitBrain(Duration::ZERO), Consequence::Harm),
            (Finding::TwoHolders(Duration::ZERO), Consequence::Harm),
            (Finding::LongOutage(Duration::ZERO), Consequence::Harm),
            (Finding::Unseen(String::new()), Consequence::Unknown),
            (Finding::Gap(Watched::Outside), Consequence::Unknown),
            (Finding::NoWrite(None), Consequence::Unknown),
            (Finding::Unjudged(Vec::new()), Consequence::Unknown),
            (Finding::RowsUnread, Consequence::Unknown),
        ] {
            assert_eq!(finding.consequence(), consequence, "{finding:?}");
        }
    }

    #[test]
    fn harm_counts_although_it_is_over() {
        let says =
            |in_recovery| InsideState::Answers(Inside { in_recovery, read_only: in_recovery, timeline: 1 });
        let split = Story::healthy().tell(2.0, "pg2", Source::Postgres, says(false)).tell(
            6.0,
            "pg2",
            Source::Postgres,
            says(true),
        );
        let hidden = Watched::State("pg2".to_owned());
        let with_gap = Story::healthy().gap(2.0, Some(6.0), GapCause::Stall, std::slice::from_ref(&hidden));
        let moved = Story::healthy().leader(3.0, Some("pg2"));
        for (story, accept, writes, expected) in [
            (&Story::healthy(), "", true, vec![]),
            (&split, "", false, vec![Finding::SplitBrain(Duration::from_secs(4))]),
            (&split, "split_brain = '5s'\nbecause = 'no watchdog'", false, vec![]),
            (&with_gap, "", false, vec![Finding::Gap(hidden.clone())]),
            (&Story::healthy(), "outage = '1s'", true, vec![]),
            (&Story::healthy(), "outage = '1s'", false, vec![Finding::Unjudged(vec!["outage"])]),
            (&Story::healthy(), "latency = '1ms'", true, vec![Finding::Unjudged(vec!["latency"])]),
            (&moved, "", false, vec![]),
            (&moved, "", true, vec![Finding::RowsUnread]),
        ] {
            let text = format!(
                "scope = 'main'\ntimings = {{ ttl = 30, loop_wait = 10, retry_timeout = 10 }}\n\
                 node = [{{ name = 'pg1', transport = 'local', address = '10.0.0.1' }}]\n[accept]\n{accept}"
            );
            let cluster = Inventory::parse(&text, "i.toml").unwrap();
            let mut memory = Memory::default();
            memory.take(story.events.clone(), &transitions(&story.events), boot(9.0));
            assert_eq!(memory.on_the_way(&cluster, writes, boot(9.0)), expected, "{accept}");
        }
    }
}
