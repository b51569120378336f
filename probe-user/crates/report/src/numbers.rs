//! The metrics of a run as rows of a name and a value.

use crate::{
    number_row::{Behind, NOTHING, OF_FIGURES, Row, count, seconds},
    system,
};
use netsplit_check::verdict::RunResult;
use netsplit_history::{FigureKind, Figures, TransitionKind};
use netsplit_protocol::events::{EventKind, WriteOutcome};
use netsplit_spec::system::SystemFacts;

/// Returns the rows. Of those that netsplit has no way to measure on this cluster, only the figures' rows stay, and say why.
pub(crate) fn rows(result: &RunResult) -> Vec<Row> {
    let (of_servers, at_the_end) = system::of(system::kind_of(result)).numbers(result);
    let facts = result.environment.as_ref().and_then(|on| on.system.as_ref());
    let mut table = Rows { rows: Vec::new(), facts };
    table.add_roles_and_outage(&result.figures);
    table.rows.extend(of_servers);
    table.add_writes(&result.figures);
    table.add_other_clients(&result.figures);
    table.add_speed(&result.figures);
    table.rows.extend(at_the_end);
    table.rows
}

/// A function that says why netsplit cannot measure a row on a system.
type Obstacle = fn(&SystemFacts) -> Option<&'static str>;

const ROLES: Obstacle = SystemFacts::why_no_roles;
const CLIENT: Obstacle = SystemFacts::why_no_client;
const READING: Obstacle = SystemFacts::why_unread;
const WRITABLE: Obstacle = SystemFacts::why_not_seen_writable;

struct Rows<'r> {
    rows: Vec<Row>,
    facts: Option<&'r SystemFacts>,
}

impl Rows<'_> {
    fn add(&mut self, name: &'static str, value: String, behind: Behind, needs: Obstacle) {
        match self.facts.and_then(needs) {
            None => self.rows.push((name, value, behind)),
            Some(why) if OF_FIGURES.contains(&name) => {
                self.rows.push((name, format!("unknown: {why}"), behind));
            }
            Some(_) => {}
        }
    }

    fn add_moment(&mut self, name: &'static str, at_s: Option<f64>, needs: Obstacle) {
        self.add(name, seconds(at_s), Behind::Moment(at_s), needs);
    }

    fn add_roles_and_outage(&mut self, figures: &Figures) {
        let ([outage, ..], course) = (OF_FIGURES, &figures.course);
        self.add_moment("cluster reacted", course.detection_s, ROLES);
        self.add_moment("leader lost", course.leader_lost_s, ROLES);
        self.add_moment("new leader", course.new_leader_s, ROLES);
        self.add_moment("writes stopped", course.writes_stopped_s, CLIENT);
        self.add_moment("first write back", course.writes_back_s, CLIENT);
        self.add(outage, seconds(figures.longest_stop_s()), Behind::LongestOutage, CLIENT);
        self.add_moment("node out of service", course.member_lost_s, ROLES);
        self.add_moment("node back in service", course.member_back_s, ROLES);
        let back = Behind::AfterRevert(course.member_back_s);
        self.add("node back after revert", seconds(course.member_back_after_revert_s), back, ROLES);
    }

    fn add_writes(&mut self, figures: &Figures) {
        let ([_, lost, split_brain], course) = (OF_FIGURES, &figures.course);
        let two = Behind::Changes(&[TransitionKind::TwoPrimariesBegin, TransitionKind::TwoPrimariesEnd]);
        self.add(split_brain, seconds(course.two_writable_primaries_s), two, WRITABLE);
        for (name, number, outcome) in [
            ("writes acknowledged", course.writes_acknowledged, WriteOutcome::Acknowledged),
            ("write attempts failed", course.writes_failed, WriteOutcome::Failed),
            ("writes with an unknown result", course.writes_unknown, WriteOutcome::Unknown),
        ] {
            self.add(name, count(number), Behind::Writes(outcome), CLIENT);
        }
        let found = Behind::Events(EventKind::RowsFound);
        let number = figures.lost_writes.value.map_or(NOTHING.to_owned(), |lost| lost.to_string());
        self.add(lost, number, found, READING);
        self.add("writes duplicated", count(course.writes_duplicated), found, READING);
    }

    fn add_other_clients(&mut self, figures: &Figures) {
        let all = figures.all_clients.unwrap_or_default();
        let [kept, reads] = [EventKind::RowsKept, EventKind::ClientRead].map(Behind::Events);
        let writes = Behind::OtherWrites;
        self.add("lost by all clients", count(all.lost_writes), kept, READING);
        self.add("longest wait of any client", seconds(all.outage_s), writes, CLIENT);
        self.add("partial outage", seconds(figures.value(FigureKind::Stranded)), writes, CLIENT);
        self.add("clients could not read", seconds(figures.value(FigureKind::ReadOutage)), reads, READING);
        self.add("stalest read", seconds(figures.value(FigureKind::StaleReads)), reads, READING);
    }

    fn add_speed(&mut self, figures: &Figures) {
        let (speed, writes) = (figures.speed_of_app, Behind::Writes(WriteOutcome::Acknowledged));
        let rate = speed.map_or(NOTHING.to_owned(), |speed| speed.per_second.to_string());
        let (median, p99) = speed.map_or((None, None), |speed| (speed.median_ms, speed.p99_ms));
        self.add("writes a second under the fault", rate, writes, CLIENT);
        self.add("median latency under the fault, ms", count(median), writes, CLIENT);
        self.add("p99 latency under the fault, ms", count(p99), writes, CLIENT);
    }
}
