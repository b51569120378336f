//! The numbers of a run that are compared.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{MEASURES, application, further};
use Unit::{Count, Seconds, SecondsUntil};
use netsplit_check::verdict::RunResult;
use netsplit_history::{Accepted, Figure, FigureKind, Figures, WRITE_PAUSE};

/// A number that a run can have.
#[derive(Clone, Copy)]
pub struct Measure {
    /// Its name in files.
    pub name: &'static str,
    /// Its name in reports.
    pub title: &'static str,
    pub unit: Unit,
    pub read: fn(&Figures) -> Reading,
    /// The figure that says whether its value is only a lower bound.
    pub figure: Option<FigureKind>,
}

impl Measure {
    /// Returns its value in a run. A gap can hide an event, or a part of a figure, so such a run has no value.
    pub(super) fn of(&self, result: &RunResult) -> Reading {
        let reading = (self.read)(&result.figures);
        let is_among = |measures: &[Self]| measures.iter().any(|measure| measure.name == self.name);
        let is_open = match self.figure_in(&result.figures) {
            Some(figure) => is_among(FIGURES) && figure.is_open(),
            // A run also lacks a figure whose harm a gap has hidden.
            None => self.figure.is_some() || reading == Reading::NEVER && !is_among(application::MEASURES),
        };
        let has_gaps = !result.grounds.gaps.is_empty() && result.grounds.coverage.holds != Accepted::Yes;
        if is_open && has_gaps { Reading::Nothing } else { reading }
    }

    pub(super) const fn showing(self, kind: FigureKind) -> Self {
        Self { figure: Some(kind), ..self }
    }

    /// Returns the figure behind it, if the run has that. The outage is that of the cluster, without the applications.
    pub fn figure_in<'f>(&self, figures: &'f Figures) -> Option<&'f Figure> {
        match self.figure? {
            FigureKind::Outage => Some(figures.outage_of_the_cluster()),
            kind => kind.get(figures),
        }
    }

    /// Returns the measures of every run, and those that only some runs have.
    pub fn all() -> impl Iterator<Item = &'static Self> {
        MEASURES.iter().chain(application::MEASURES).chain(further::MEASURES)
    }
}

/// The unit of a measure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Unit {
    /// Seconds from the run's zero until an event. The zero is the first packet hit, if there was one.
    SecondsUntil,
    /// The duration of something, in seconds.
    Seconds,
    /// A number of things, such as lost writes.
    Count,
}

/// The value of a measure in one run. In JSON, it is a number, `"never"` or `null`.
#[derive(Clone, Copy, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
#[serde(untagged)]
pub enum Reading {
    /// The number.
    Number(f64),
    /// The event did not happen during the run.
    Never(Never),
    /// There is no value. netsplit did not observe this, or the event could not happen: writes that never stopped cannot come back.
    Nothing,
}

/// The word for an event that did not happen during the run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Never {
    /// The event did not happen during the run.
    Never,
}

impl Reading {
    pub const NEVER: Self = Self::Never(Never::Never);

    /// Returns the number for the statistics: infinity for an event that did not happen, `None` if there is nothing to count.
    pub fn counted(self) -> Option<f64> {
        match self {
            Self::Number(number) => Some(number),
            Self::Never(_) => Some(f64::INFINITY),
            Self::Nothing => None,
        }
    }
}

pub(super) fn until(seconds: Option<f64>) -> Reading {
    seconds.map_or(Reading::NEVER, Reading::Number)
}

pub(super) fn known(number: Option<f64>) -> Reading {
    number.map_or(Reading::Nothing, Reading::Number)
}

#[expect(clippy::cast_precision_loss, reason = "counts of a run's writes are small")]
pub(super) fn known_count(number: Option<u64>) -> Reading {
    known(number.map(|number| number as f64))
}

pub(super) const fn measure(
    name: &'static str,
    title: &'static str,
    unit: Unit,
    read: fn(&Figures) -> Reading,
) -> Measure {
    Measure { name, title, unit, read, figure: None }
}

/// RTO, RPO and split brain.
pub(super) const FIGURES: &[Measure] = &[
    measure("writes_stopped", "longest without writes", Seconds, |of| {
        let written = of.course.writes_acknowledged.is_some();
        known(of.longest_stop_s().or(written.then_some(0.0)))
    })
    .showing(FigureKind::Outage),
    measure("writes_lost", "acknowledged writes lost", Count, |of| known(of.lost_writes.value))
        .showing(FigureKind::LostWrites),
    measure("two_primaries", "two writable primaries", Seconds, |of| {
        let watched = of.course.two_writable_primaries.is_some();
        known(of.course.two_writable_primaries_s.or(watched.then_some(0.0)))
    })
    .showing(FigureKind::SplitBrain),
];

/// The measures of how a run went.
pub(super) const COURSE: &[Measure] = &[
    measure("detection", "cluster reacted", SecondsUntil, |of| until(of.course.detection_s)),
    measure("leader_lost", "leader lost", SecondsUntil, |of| until(of.course.leader_lost_s)),
    measure("new_leader", "new leader", SecondsUntil, |of| until(of.course.new_leader_s)),
    measure("writes_back", "first write back", SecondsUntil, |of| match of.course.writes_stopped_s {
        Some(_) => until(of.course.writes_back_s),
        None => Reading::Nothing,
    }),
    measure("member_lost", "node out of service", SecondsUntil, |of| until(of.course.member_lost_s)),
    measure("member_back", "node back after revert", Seconds, |of| match of.course.member_lost_s {
        Some(_) => until(of.course.member_back_after_revert_s),
        None => Reading::Nothing,
    }),
    measure("writes_failed", "write attempts failed", Count, |of| known_count(of.course.writes_failed)),
    measure("writes_unknown", "writes with an unknown result", Count, |of| {
        known_count(of.course.writes_unknown)
    }),
];

/// How fast the client `app` wrote under the fault.
pub(super) const SPEED: &[Measure] = &[
    measure("write_rate", "writes a second under the fault", Count, |of| {
        known(of.speed_of_app.map(|speed| speed.per_second))
    }),
    measure("latency_median", "median latency under the fault, ms", Count, |of| {
        known_count(of.speed_of_app.and_then(|speed| speed.median_ms))
    }),
    measure("latency_tail", "p99 latency under the fault, ms", Count, |of| {
        known_count(of.speed_of_app.and_then(|speed| speed.p99_ms))
    }),
];

/// The measures of a run with clients in several places. Scripts read the columns of a CSV by their order, so these come last.
pub(super) const OF_PLACES: &[Measure] =
    &[measure("stranded", "partial outage", Seconds, |of| known(of.value(FigureKind::Stranded)))
        .showing(FigureKind::Stranded)];

/// The measures of the standbys.
pub(super) const OF_STANDBYS: &[Measure] = &[
    measure("unreplicated", "writes reached no standby", Seconds, |of| {
        known(of.value(FigureKind::Unreplicated))
    })
    .showing(FigureKind::Unreplicated),
    measure("read_outage", "clients could not read", Seconds, |of| {
        // As with writes, a short pause is no outage.
        known(
            of.value(FigureKind::ReadOutage)
                .map(|seconds| if seconds < WRITE_PAUSE.as_secs_f64() { 0.0 } else { seconds }),
        )
    })
    .showing(FigureKind::ReadOutage),
];

/// The measures that would say "never" if no role was watched.
pub(super) const NEED_ROLES: [&str; 5] =
    ["detection", "leader_lost", "new_leader", "member_lost", "member_back"];

/// The measures that include the clients that do not count.
pub(super) const OF_ALL_CLIENTS: &[Measure] = &[
    measure("lost_anywhere", "lost by all clients", Count, |of| {
        known_count(of.all_clients.and_then(|all| all.lost_writes))
    })
    .showing(FigureKind::LostWrites),
    measure("outage_anywhere", "longest wait of any client", Seconds, |of| {
        known(of.all_clients.and_then(|all| all.outage_s))
    }),
    measure("stalest_read", "stalest read", Seconds, |of| known(of.value(FigureKind::StaleReads)))
        .showing(FigureKind::StaleReads),
];

/// Returns the measures of these groups in one list. `N` is their number.
pub(super) const fn joined<const N: usize>(groups: &[&[Measure]]) -> [Measure; N] {
    let mut all = [groups[0][0]; N];
    let (mut group, mut done) = (0, 0);
    while group < groups.len() {
        all.split_at_mut(done).1.split_at_mut(groups[group].len()).0.copy_from_slice(groups[group]);
        done += groups[group].len();
        group += 1;
    }
    assert!(done == N, "the groups have fewer measures");
    all
}

impl Measure {
    pub fn named(name: &str) -> Option<&'static Self> {
        MEASURES.iter().find(|measure| measure.name == name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_scenario::Scenario;
    use netsplit_stories::Story;

    fn figures(story: &Story) -> Figures {
        let scenario = Scenario::parse("s", "s", "title = 't'\nexpect = []\n[[step]]\nwait = '1s'").unwrap();
        RunResult::of("r", &scenario, &story.events).figures
    }

    #[test]
    fn names_are_plain_and_differ() {
        let names: std::collections::BTreeSet<_> = Measure::all().map(|measure| measure.name).collect();
        assert_eq!(names.len(), Measure::all().count());
        assert!(names.iter().all(|name| name.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'_')));
    }

    #[test]
    fn an_event_that_never_happened_differs_from_one_that_was_not_observed() {
        let read = |name: &str, figures: &Figures| (Measure::named(name).expect("there").read)(figures);
        let failover = figures(&Story::failover());
        assert_eq!(read("new_leader", &failover), Reading::Number(22.0));
        assert_eq!(read("writes_stopped", &failover), Reading::Number(25.0));
        assert_eq!(read("session_hung", &failover), Reading::Nothing, "no session was kept open");
        let quiet = figures(&Story::healthy().writing(-5.0, 20.0).applied(0.0, "pg1").reverted(9.0, "pg1"));
        assert_eq!(read("new_leader", &quiet), Reading::NEVER);
        assert_eq!(read("writes_stopped", &quiet), Reading::Number(0.0));
        assert_eq!(read("writes_back", &quiet), Reading::Nothing, "they never stopped");
        assert_eq!(read("two_primaries", &quiet), Reading::Number(0.0));
        assert_eq!(read("two_primaries", &figures(&Story::default())), Reading::Nothing);
    }

    #[test]
    fn a_short_pause_of_reads_is_no_outage() {
        for (seconds, expected) in [(0.1, 0.0), (28.0, 28.0)] {
            let mut figures = figures(&Story::default());
            figures.read_outage = Some(Figure { value: Some(seconds), ..Figure::unknown("") });
            assert_eq!((OF_STANDBYS[1].read)(&figures), Reading::Number(expected));
        }
    }

    #[test]
    fn readings_in_json() {
        for (reading, json) in
            [(Reading::Number(1.5), "1.5"), (Reading::NEVER, "\"never\""), (Reading::Nothing, "null")]
        {
            assert_eq!(serde_json::to_string(&reading).expect("plain"), json);
            assert_eq!(serde_json::from_str::<Reading>(json).expect("reads back"), reading);
        }
    }
}
