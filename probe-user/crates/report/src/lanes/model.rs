//! The parts of a lane.

use crate::Tone;
use netsplit_check::causes::HarmKind;
use netsplit_protocol::events::State;
use netsplit_spec::system::SystemKind;

/// The group of the lanes for the scenario's steps and the cuts.
pub(crate) const DONE: &str = "What was done";
/// The beginning of a cut lane's name; the node follows.
pub(crate) const CUT_OF: &str = "Cut of ";
/// The group of the lanes of the cluster as a whole.
pub(crate) const CLUSTER: &str = "Cluster";
pub(crate) const CLIENTS: &str = "Clients";

/// The first screen has at most this many lanes about one thing, other than the faults.
const MOST_OF_A_TOPIC: usize = 3;

#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Lanes {
    /// The lanes; those of one group are next to each other.
    pub(crate) rows: Vec<Lane>,
    pub(crate) bands: Vec<Band>,
    /// The time of the first event, in seconds from the run's zero.
    pub(crate) from_s: f64,
    /// The time of the last event.
    pub(crate) to_s: f64,
    /// The kind of the cluster. It decides the legend's words.
    pub(crate) system: SystemKind,
}

/// The states of one thing over time.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Lane {
    /// The group: a node's name, or a word such as `Cluster`.
    pub(crate) group: String,
    pub(crate) name: String,
    /// The states in order, without overlaps. In a gap, nothing was seen.
    pub(crate) spans: Vec<Span>,
    /// The changes, in order.
    pub(crate) marks: Vec<Mark>,
    pub(crate) plot: Plot,
    pub(crate) topic: Topic,
}

/// What a lane is about. That decides whether it stands on the first screen.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Topic {
    Fault,
    /// The writes of the main client, or the probes of an application.
    Writes,
    Leader,
    /// Where clients are sent.
    Route,
    Harm(HarmKind),
    #[default]
    Detail,
}

impl Lane {
    /// Returns the seconds in which it is red.
    fn harm_s(&self) -> f64 {
        self.spans.iter().filter(|span| span.state == State::Bad).map(|span| span.to_s - span.from_s).sum()
    }

    /// Returns whether its spans are those of another lane, to within a second. One cut has such a lane for each machine.
    fn has_the_times_of(&self, other: &Self) -> bool {
        let is_like = |(own, other): (&Span, &Span)| {
            own.state == other.state
                && (own.from_s - other.from_s).abs().max((own.to_s - other.to_s).abs()) < 1.0
        };
        self.spans.len() == other.spans.len() && self.spans.iter().zip(&other.spans).all(is_like)
    }
}

impl Lanes {
    /// Returns the few lanes that show the faults and these harms, without their counts and marks.
    pub(crate) fn main(&self, harms: &[HarmKind]) -> Self {
        let is_about_the_route =
            harms.iter().any(|harm| matches!(harm, HarmKind::Outage | HarmKind::TwoHolders));
        let longest =
            |topic| self.rows.iter().filter(|lane| lane.topic == topic).map(Lane::harm_s).fold(0.0, f64::max);
        let has_main_outage = 2.0 * longest(Topic::Writes) >= longest(Topic::Harm(HarmKind::PartialOutage));
        let mut rows: Vec<Lane> = Vec::new();
        for lane in &self.rows {
            let is_shown = match lane.topic {
                Topic::Fault | Topic::Writes | Topic::Leader => true,
                Topic::Route => is_about_the_route && lane.spans.len() > 1,
                // The outage can be that of any client.
                Topic::Harm(HarmKind::PartialOutage)
                    if harms.contains(&HarmKind::Outage) && !has_main_outage =>
                {
                    true
                }
                Topic::Harm(harm) => harms.contains(&harm),
                Topic::Detail => false,
            };
            let has_room = rows.iter().filter(|other| other.topic == lane.topic).count() < MOST_OF_A_TOPIC;
            let is_repeated =
                lane.topic == Topic::Fault && rows.iter().any(|other| other.has_the_times_of(lane));
            if is_shown && (has_room || lane.topic == Topic::Fault) && !is_repeated {
                let name = match lane.topic {
                    Topic::Fault if lane.name.starts_with(CUT_OF) => "Cut",
                    Topic::Fault => "Fault",
                    _ => &lane.name,
                };
                let spans = lane.spans.iter().map(|span| Span { line: None, ..span.clone() }).collect();
                let group = lane.group.clone();
                rows.push(Lane { group, name: name.to_owned(), spans, topic: lane.topic, ..Lane::default() });
            }
        }
        rows.sort_by_key(|lane| (lane.topic != Topic::Fault, lane.topic != Topic::Writes));
        Self { rows, bands: Vec::new(), ..*self }
    }
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Span {
    /// The beginning, in seconds from the run's zero.
    pub(crate) from_s: f64,
    /// The end: the next span, or the end of the record.
    pub(crate) to_s: f64,
    pub(crate) state: State,
    /// The state in a few words, the same as in the other reports.
    pub(crate) words: String,
    /// The event that began it: its line in `events.jsonl`.
    pub(crate) line: Option<usize>,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Mark {
    pub(crate) at_s: f64,
    pub(crate) tone: Tone,
    /// The change in the words of the timeline.
    pub(crate) words: String,
    /// The event behind it.
    pub(crate) line: Option<usize>,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) enum Plot {
    #[default]
    None,
    /// A counter that never falls, such as packets hit: its values over time.
    Counter(Vec<Point>),
    /// The number of writes with each outcome, in equal intervals of time.
    Writes(Vec<Bin>),
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Point {
    pub(crate) at_s: f64,
    pub(crate) count: u64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct Bin {
    pub(crate) from_s: f64,
    pub(crate) to_s: f64,
    pub(crate) acknowledged: u64,
    pub(crate) failed: u64,
    pub(crate) unknown: u64,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Band {
    pub(crate) from_s: f64,
    pub(crate) to_s: f64,
    pub(crate) kind: BandKind,
    pub(crate) words: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum BandKind {
    Cut,
    Alarm,
    Action,
}

impl BandKind {
    pub(crate) fn class(self) -> &'static str {
        match self {
            Self::Cut => "cut",
            Self::Alarm => "alarm",
            Self::Action => "action",
        }
    }
}
