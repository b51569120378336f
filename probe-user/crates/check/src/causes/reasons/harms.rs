//! The harms of a run, each with its time and with the client or the node that it hit.

use std::time::Duration;

use super::HarmKind;
use crate::causes::{
    Lost, Run,
    phases::{TO_NOTICE, Wait},
};
use netsplit_base::clock::BootInstant;
use netsplit_history::{
    ClientHistory, Figures, HARMFUL_WAIT, Outage, OutageEnd, RESOLUTION, Read, TwoPrimaries, WaitEnd,
    stale_reads,
};
use netsplit_protocol::events::Watched;
use netsplit_spec::accept::Limit;

pub(crate) struct Harm<'r> {
    pub(crate) kind: HarmKind,
    pub(crate) time: Outage,
    /// When its need was lost. A read can show that long afterwards.
    pub(super) since: BootInstant,
    /// How large it is: a time, or the number of lost writes.
    pub(super) size: Size,
    pub(crate) is_minor: bool,
    /// The client that met it.
    pub(crate) client: Option<&'r ClientHistory>,
    /// The node that answered the client's reads.
    pub(super) node: Option<String>,
    /// The node that it takes for the leader, if that need not be the one that led when it began.
    pub(super) leader: Option<String>,
    /// The last moment before another node took over from that one.
    pub(super) lead_lost: Option<BootInstant>,
    /// The machines that had at once what only one may have.
    pub(super) holders: Vec<String>,
}

#[derive(Clone, Copy)]
pub(super) enum Size {
    Time(Duration),
    AtLeast(Duration),
    Writes(usize),
}

impl<'r> Harm<'r> {
    fn new(kind: HarmKind, time: Outage) -> Self {
        let size = if time.end.is_some() { Size::Time(time.length()) } else { Size::AtLeast(time.length()) };
        Self {
            kind,
            time,
            since: time.begin,
            size,
            is_minor: false,
            client: None,
            node: None,
            leader: None,
            lead_lost: None,
            holders: Vec::new(),
        }
    }

    pub(crate) fn outage(wait: Wait<'r>) -> Self {
        let mut harm = Self { client: Some(wait.client), ..Self::new(HarmKind::Outage, wait.outage) };
        if crate::causes::outages::has_gap(wait) {
            harm.size = Size::AtLeast(wait.outage.length());
        }
        harm
    }

    pub(crate) fn lost_writes(run: &Run<'r>, lost: &Lost<'r>) -> Self {
        let (begin, end) = (lost.first().end, lost.last().end);
        let time = Outage { begin, end: Some(end), seen_until: end };
        // A node that goes on acknowledging writes can have lost the lead before the last of them, or even before the first.
        let old = lost.node.as_deref();
        let mut lead_lost = last_moment_of_lead(run, old, end).unwrap_or(end);
        // It can also have acknowledged all of them before the first fault.
        if let Some(takeover) = lost.takeover
            && end + RESOLUTION < run.history.start(run.zero)
        {
            lead_lost = last_moment_of_lead(run, old, takeover.at).unwrap_or(lead_lost);
        }
        // In a pair, the lead can have moved within the old site before the other site took over.
        let layout = &run.history.layout;
        if let Some(takeover) = lost.takeover.filter(|_| layout.is_pair)
            && takeover.to.as_deref().and_then(|new| layout.site_of(new))
                != old.and_then(|old| layout.site_of(old))
        {
            lead_lost = takeover.at;
        }
        Self {
            size: Size::Writes(lost.count()),
            leader: lost.node.clone(),
            lead_lost: Some(lead_lost),
            ..Self::new(HarmKind::LostWrites, time)
        }
    }

    /// Returns the worst harm of each kind, other than outages and lost writes.
    pub(crate) fn others(run: &Run<'r>, figures: Option<&Figures>) -> Vec<Self> {
        let partial = figures.and_then(|figures| Self::partial_outage(run, figures));
        let roles = &run.history.roles;
        let reachable = run.history.two_reachable_holders();
        let two_holders = reachable.iter().map(|(_, window)| window);
        let all = [
            Self::two_at_once(run, HarmKind::SplitBrain, roles.two_writable.iter()),
            Self::two_at_once(run, HarmKind::TwoHolders, two_holders),
            partial,
            Self::unreplicated(run),
            Self::read_outage(run),
            Self::stale_reads(run),
        ];
        all.into_iter().flatten().collect()
    }

    fn two_at_once<'w>(
        run: &Run<'r>,
        kind: HarmKind,
        all: impl Iterator<Item = &'w TwoPrimaries>,
    ) -> Option<Self> {
        let longest = all.max_by_key(|window| window.seen_until.since(window.begin))?;
        let sources = |node: &String| [Watched::Node(node.clone()), Watched::Writable(node.clone())];
        let sources: Vec<_> = longest.nodes.iter().flat_map(sources).collect();
        let is_hidden = |end: &BootInstant| {
            run.evidence.coverage.hiding(&sources, *end - RESOLUTION, *end + RESOLUTION).is_some()
        };
        let time = Outage {
            begin: longest.begin,
            end: longest.end.filter(|end| !is_hidden(end)),
            seen_until: longest.seen_until,
        };
        let mut harm = Self { holders: longest.nodes.clone(), ..Self::new(kind, time) };
        harm.is_minor = time.length() < Duration::from_millis(50);
        let new = run.leader_at(time.begin + TO_NOTICE);
        let old = longest.nodes.iter().find(|node| Some(node.as_str()) != new);
        harm.lead_lost = last_moment_of_lead(run, old.map(String::as_str), time.begin + TO_NOTICE);
        if kind == HarmKind::SplitBrain || harm.lead_lost.is_some() {
            harm.leader = old.cloned();
            harm.lead_lost.get_or_insert(time.begin);
        }
        Some(harm)
    }

    fn partial_outage(run: &Run<'r>, figures: &Figures) -> Option<Self> {
        let stranded = figures.places.iter().filter(|place| place.stranded > 0.0);
        let worst = stranded.max_by(|one, other| one.stranded.total_cmp(&other.stranded))?;
        let place = run.history.places().into_iter().find(|place| place.name == worst.name)?;
        let waits = place
            .clients
            .iter()
            .flat_map(|client| client.stops().into_iter().map(move |wait| (*client, wait)));
        let (client, wait) = waits.max_by_key(|(_, wait)| wait.length())?;
        Some(Self {
            client: Some(client),
            leader: place.is_beside().then(|| place.host.name.clone()),
            holders: vec![place.name.clone()],
            ..Self::new(HarmKind::PartialOutage, wait)
        })
    }

    fn unreplicated(run: &Run<'r>) -> Option<Self> {
        let worst = run.history.replication.as_ref()?.worst()?;
        let wait = worst.longest;
        let is_whole = matches!(wait.end, WaitEnd::Received | WaitEnd::Promotion);
        let end = (wait.end == WaitEnd::Received).then_some(wait.until);
        Some(Self {
            size: if is_whole { Size::Time(wait.length()) } else { Size::AtLeast(wait.length()) },
            is_minor: !worst.is_harm() && !run.breaks(Limit::UNREPLICATED, wait.length()),
            leader: Some(worst.primary.clone()),
            ..Self::new(
                HarmKind::Unreplicated,
                Outage { begin: wait.acknowledged, end, seen_until: wait.until },
            )
        })
    }

    fn read_outage(run: &Run<'r>) -> Option<Self> {
        let (reader, wait) = run.history.longest_wait_of(run.history.working_readers(run.zero), run.zero)?;
        let length = wait.length();
        let breaks_a_limit = run.breaks(Limit::READ_OUTAGE, length) || run.breaks(Limit::STALE_READS, length);
        if length < RESOLUTION && !breaks_a_limit {
            return None;
        }
        let client = run.history.client(&reader.name)?;
        let last_answer = client.reads.iter().rfind(|read| read.end <= wait.begin);
        Some(Self {
            is_minor: length < HARMFUL_WAIT && !breaks_a_limit,
            client: Some(client),
            node: last_answer.and_then(|read| read.node.clone()),
            ..Self::new(HarmKind::ReadOutage, wait)
        })
    }

    /// The harm lasts from the first read that lacked the same write as the stalest one, to the last such read.
    fn stale_reads(run: &Run<'r>) -> Option<Self> {
        let by_client = run.history.clients.iter().map(|client| (client, stale_reads(client, run.history)));
        let (client, reads) = by_client.max_by_key(|(_, reads)| reads.iter().map(|(_, age)| *age).max())?;
        let &(stalest, age) = reads.iter().max_by_key(|(_, age)| *age)?;
        let breaks_the_limit = run.breaks(Limit::STALE_READS, age);
        if age < RESOLUTION && !breaks_the_limit {
            return None;
        }
        let since = stalest.begin - age;
        let lacks_the_same = |(read, own): &&(&Read, Duration)| {
            read.node == stalest.node
                && !own.is_zero()
                && (read.begin - *own).since(since) < RESOLUTION
                && read.begin > since
        };
        let begin = reads.iter().find(lacks_the_same).map_or(stalest.begin, |(read, _)| read.begin);
        Some(Self {
            since,
            size: Size::Time(age),
            is_minor: age < HARMFUL_WAIT && !breaks_the_limit,
            client: Some(client),
            node: stalest.node.clone(),
            ..Self::new(
                HarmKind::StaleReads,
                Outage { begin, end: Some(stalest.end), seen_until: stalest.end },
            )
        })
    }

    /// Returns what ended it, if it is an outage.
    pub(super) fn outage_end(&self, run: &Run<'_>) -> Option<OutageEnd> {
        (self.kind == HarmKind::Outage).then_some(OutageEnd::of(self.time, self.client?, run.history))
    }

    /// Returns whether it ended right after a moment.
    pub(super) fn has_ended_with(&self, at: BootInstant) -> bool {
        self.time.begin < at
            && self.time.end.is_some_and(|end| at <= end + RESOLUTION / 4 && end.since(at) <= TO_NOTICE)
    }
}

/// Returns the last moment at which a node still led, if it has ceased to by `until`.
fn last_moment_of_lead(run: &Run<'_>, node: Option<&str>, until: BootInstant) -> Option<BootInstant> {
    Some(run.leaders.end_of_lead(node?, until)? - RESOLUTION / 4)
}
