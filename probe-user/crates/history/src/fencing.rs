//! The fencings of a run: what the cluster reported, and which hosts went down.

use std::{cell::LazyCell, collections::BTreeMap, time::Duration};

use crate::{first_fault, marks::checkpoint};
use netsplit_base::clock::{BootInstant, in_seconds};
use netsplit_protocol::events::{
    Checkpoint, Environment, Event, KnownFencings, SilentHost, StepEffect, StepMark, TO_SWITCH_OFF,
};

/// A host gives a sign of life at least this often.
const BETWEEN_SIGNS: Duration = Duration::from_millis(1500);

/// One fencing of a node. It has a `report`, a `down`, or both.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fencing {
    pub node: String,
    pub report: Option<FencingReport>,
    /// The last sign of life of its host, if netsplit saw that go down.
    pub down: Option<BootInstant>,
    /// Whether it has no report, although a node stayed up that would know of one. The host can have reset itself.
    pub is_doubtful: bool,
    /// Whether the host was back before the report came, as it can be after its watchdog has reset it.
    pub was_back: bool,
    /// Whether its host fell silent with a step, and can have run on until the fencing.
    pub was_hidden: bool,
}

/// The first time that a node has told of a fencing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FencingReport {
    pub victim: String,
    pub by: Option<String>,
    /// How many fencings with these two nodes the node knew of then.
    pub number: usize,
    pub at: BootInstant,
}

/// A host that went down.
pub(crate) struct DownHost<'e> {
    pub(crate) node: &'e str,
    /// Its last sign of life.
    pub(crate) since: BootInstant,
    /// When it was certain to be down.
    pub(crate) latest: BootInstant,
    pub(crate) by: DownBy,
    /// When a new agent on it first ran `fenced`.
    back: Option<BootInstant>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum DownBy {
    /// netsplit has rebooted it.
    Reboot,
    /// It fell silent with a step whose effect netsplit does not know. That can have hidden the host, or reset it.
    Step,
    Other,
}

impl Fencing {
    /// Returns when it happened. A host can fall silent long before its fencing, as when it has crashed.
    pub fn at(&self) -> BootInstant {
        match (self.down, &self.report) {
            (Some(down), Some(report)) if report.at.since(down) > TO_SWITCH_OFF && !self.was_back => {
                report.at
            }
            (Some(down), _) => down,
            (None, report) => report.as_ref().map_or_default(|report| report.at),
        }
    }

    /// Says what was seen, as a clause.
    pub fn in_words(&self) -> String {
        let node = &self.node;
        let Some(report) = &self.report else {
            return format!("{node} was reset, and no node reported a fencing");
        };
        let reported = match &report.by {
            Some(by) => format!("{by} fenced {node}"),
            None => format!("{node} was fenced"),
        };
        match self.down {
            Some(down) if down.since(report.at) > TO_SWITCH_OFF => {
                let late = in_seconds(down.since(report.at).as_secs_f64());
                format!("{reported}, but {node} went down only {late} after the cluster had reported that")
            }
            Some(_) if self.was_back => {
                format!("{reported}, and the cluster reported that only when {node} was back")
            }
            Some(_) => reported,
            None => format!("{reported}, as the cluster says, but netsplit did not see {node} go down"),
        }
    }
}

/// Returns the fencings in order of time. A cluster without `fencing` has none.
pub fn fencings(ordered: &[&Event]) -> Vec<Fencing> {
    if !ordered.iter().find_map(|event| event.after()).is_some_and(Environment::is_fencing) {
        return Vec::new();
    }
    let (mut reports, hosts) = (fencing_reports(ordered), down_hosts(ordered));
    let mut own_reports = Vec::new();
    for host in &hosts {
        // The cluster can fence a node again while it boots.
        let is_of_it = |report: &mut FencingReport| {
            report.victim == host.node
                && host.since <= report.at + TO_SWITCH_OFF
                && host.back.is_none_or(|back| report.at <= back)
        };
        let own: Vec<_> = reports.extract_if(.., is_of_it).collect();
        own_reports.push(own.into_iter().next());
    }
    let has_a_witness = nodes_that_answer(ordered).any(|node| hosts.iter().all(|host| host.node != node));
    let mut all = Vec::new();
    for (host, mut report) in hosts.iter().zip(own_reports) {
        // A switch can act long after its answer, and a node that has reset itself can be back before the cluster reports that.
        if report.is_none() && host.by == DownBy::Other {
            report = reports
                .iter()
                .position(|report| report.victim == host.node)
                .map(|place| reports.remove(place));
        }
        if report.is_some() || host.by == DownBy::Other {
            let is_doubtful = report.is_none() && has_a_witness;
            let was_back = report.as_ref().zip(host.back).is_some_and(|(report, back)| back < report.at);
            all.push(Fencing {
                node: host.node.to_owned(),
                report,
                down: Some(host.since),
                is_doubtful,
                was_back,
                was_hidden: host.by == DownBy::Step,
            });
        }
    }
    for report in reports {
        all.push(Fencing {
            node: report.victim.clone(),
            report: Some(report),
            down: None,
            is_doubtful: false,
            was_back: false,
            was_hidden: false,
        });
    }
    all.sort_by_key(Fencing::at);
    all
}

fn nodes_that_answer<'e>(ordered: &[&'e Event]) -> impl Iterator<Item = &'e str> {
    let answers = ordered.iter().filter(|event| matches!(event.after(), Some(KnownFencings::Known(_))));
    answers.filter_map(|event| event.node.as_deref())
}

/// Returns the fencings that are new since the baseline.
///
/// A node that has booted learns the old ones from its peers again. So a fencing is new only if no node has known of as many.
pub fn fencing_reports(ordered: &[&Event]) -> Vec<FencingReport> {
    let Some(baseline) = checkpoint(ordered, Checkpoint::Baseline).or(first_fault(ordered)) else {
        return Vec::new();
    };
    let mut most_known = BTreeMap::new();
    // If `fenced` fails at the baseline, the first answer of any node takes its place.
    let mut is_first = true;
    let mut reports = Vec::new();
    for event in ordered {
        let Some(KnownFencings::Known(all)) = event.after() else { continue };
        let is_old = std::mem::take(&mut is_first) || event.boot_ns <= baseline;
        for known in all {
            let most = most_known.entry((&known.victim, &known.by)).or_insert(0);
            if known.times > *most && !is_old {
                reports.push(FencingReport {
                    victim: known.victim.clone(),
                    by: known.by.clone(),
                    number: known.times,
                    at: event.boot_ns,
                });
            }
            *most = known.times.max(*most);
        }
    }
    reports
}

fn next_answer(ordered: &[&Event], node: &str, down: BootInstant) -> Option<BootInstant> {
    let mut later =
        ordered.iter().filter(|event| event.boot_ns > down && event.node.as_deref() == Some(node));
    later.find(|event| event.after::<KnownFencings>().is_some()).map(|event| event.boot_ns)
}

pub(crate) fn down_hosts<'e>(ordered: &[&'e Event]) -> Vec<DownHost<'e>> {
    let mut all = Vec::<DownHost<'e>>::new();
    let reports = LazyCell::new(|| fencing_reports(ordered));
    for event in ordered {
        let (Some(node), Some(silent)) = (event.node.as_deref(), event.after::<SilentHost>()) else {
            continue;
        };
        let (since, back) = (event.boot_ns, next_answer(ordered, node, event.boot_ns));
        match *silent {
            SilentHost::WentDown { learned } => {
                let reports = reports.iter().filter(|report| report.victim == node);
                let latest =
                    reports.map(|report| report.at).filter(|at| *at >= since).fold(learned, Ord::min);
                let by = if is_with_a_step(ordered, node, since) { DownBy::Step } else { DownBy::Other };
                all.push(DownHost { node, since, latest, by, back });
            }
            SilentHost::Rebooted => {
                all.push(DownHost { node, since, latest: since, by: DownBy::Reboot, back });
            }
            SilentHost::RanOn => all.retain(|host| host.node != node || host.since != since),
        }
    }
    all
}

/// Returns whether a host's last sign of life came just before or during an action that can cut a host off, such as `exec` or `link`.
fn is_with_a_step(ordered: &[&Event], node: &str, last_sign: BootInstant) -> bool {
    let effects = crate::marks::step_effects(ordered);
    ordered.iter().any(|event| {
        let Some(mark) = event.after::<StepMark>() else { return false };
        let Some(action) = &mark.action else { return false };
        let can_hide_it = match mark.effect(effects) {
            StepEffect::Program => true,
            StepEffect::Machines { are_off: true, .. } => action.names().any(|name| name == node),
            _ => false,
        };
        can_hide_it && (action.began - BETWEEN_SIGNS..=event.boot_ns + BETWEEN_SIGNS).contains(&last_sign)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Coverage, Unseen, history::read_client, in_order, went_down_with_its_node};
    use netsplit_protocol::events::{GapCause, Observation, Source, Watched};
    use netsplit_spec::{
        cluster::{Inventory, Timings},
        system::System,
    };
    use netsplit_stories::{Story, boot};

    /// Returns a run of a cluster that fences. All nodes know of one old fencing of pg1, and the baseline is at 0.
    fn begun() -> Story {
        let mut system = System::postgres(Duration::from_secs(30));
        system.fencing = true;
        let cluster = Inventory { system: Some(system), ..Inventory::new("", Timings::none(), Vec::new()) };
        let mut story = Story::default().environment(-9.0);
        if let Observation::Environment(environment) = &mut story.events[0].observation {
            environment.after.system = cluster.system_facts();
        }
        let story =
            ["pg1", "pg2", "pg3"].iter().fold(story, |story, node| knows(story, -5.0, node, "pg1 pg2"));
        story.checked(0.0, Checkpoint::Baseline)
    }

    fn knows(story: Story, at: f64, node: &str, lines: &str) -> Story {
        story.tell(at, node, Source::System, KnownFencings::read(&lines.replace(',', "\n"), &[]))
    }

    fn goes_down(story: Story, at: f64, node: &str) -> Story {
        story.tell(at, node, Source::Agent, SilentHost::WentDown { learned: boot(at + 30.0) })
    }

    fn with_a_program() -> Story {
        let effects = netsplit_protocol::events::StepEffects { steps: vec![StepEffect::Program] };
        begun().tell(1.0, "", Source::Scenario, effects).acted(2.0, 2.2, "pg3")
    }

    #[test]
    fn a_report_belongs_to_a_reset_long_before_or_after_it() {
        let report = |story, at| knows(story, at, "pg2", "pg1 pg2,pg3 pg2");
        let late_switch = goes_down(report(begun(), 10.0), 35.0, "pg3");
        assert_eq!(
            told(&late_switch),
            ["pg2 fenced pg3, but pg3 went down only 25.0 s after the cluster had reported that"]
        );
        let back_first = report(knows(goes_down(begun(), 10.0, "pg3"), 30.0, "pg3", ""), 40.0);
        assert_eq!(
            told(&back_first),
            ["pg2 fenced pg3, and the cluster reported that only when pg3 was back"]
        );
        assert_eq!(fencings(&in_order(&back_first.events))[0].at(), boot(10.0));
        let rebooted = begun().tell(5.0, "pg3", Source::Agent, SilentHost::Rebooted);
        assert_eq!(told(&rebooted), [""; 0]);
        assert_eq!(told(&report(rebooted, 15.0)), ["pg2 fenced pg3"]);
    }

    #[test]
    fn a_reset_without_a_report_is_doubtful_if_a_node_stayed_up() {
        let doubts = |story: &Story| {
            fencings(&in_order(&story.events)).iter().map(|it| it.is_doubtful).collect::<Vec<_>>()
        };
        let two = goes_down(goes_down(begun(), 10.0, "pg1"), 10.0, "pg2");
        assert_eq!(doubts(&two), [true, true]);
        assert_eq!(doubts(&goes_down(two, 10.0, "pg3")), [false; 3]);
    }

    fn told(story: &Story) -> Vec<String> {
        fencings(&in_order(&story.events)).iter().map(Fencing::in_words).collect()
    }

    #[test]
    fn only_what_no_node_has_known_is_new() {
        let mut story = goes_down(begun(), 10.0, "pg1");
        for (at, node) in [(10.5, "pg2"), (11.0, "pg3")] {
            story = knows(story, at, node, "pg1 pg2,pg1 pg2");
        }
        // After its boot, pg1 first knows of nothing, and then learns both from its peers.
        let story = knows(knows(story, 40.0, "pg1", ""), 42.0, "pg1", "pg1 pg2,pg1 pg2");
        assert_eq!(told(&story), ["pg2 fenced pg1"]);
        assert_eq!(fencings(&in_order(&story.events))[0].at(), boot(10.0));
    }

    #[test]
    fn a_report_and_a_reset_can_each_come_alone() {
        let kept_running = knows(begun(), 10.0, "pg2", "pg1 pg2,pg3 pg2");
        assert_eq!(
            told(&kept_running),
            ["pg2 fenced pg3, as the cluster says, but netsplit did not see pg3 go down"]
        );
        let ran_on = goes_down(kept_running, 9.0, "pg3").tell(9.0, "pg3", Source::Agent, SilentHost::RanOn);
        assert_eq!(fencings(&in_order(&ran_on.events))[0].down, None);
        assert_eq!(told(&goes_down(begun(), 10.0, "pg3")), ["pg3 was reset, and no node reported a fencing"]);
    }

    #[test]
    fn a_client_on_a_host_that_a_step_has_hidden_can_have_written_on() {
        for (silent_at, has_missed_nothing) in [(1.8, false), (14.0, true)] {
            let story = knows(
                goes_down(with_a_program().with_clients(), silent_at, "pg3"),
                15.0,
                "pg2",
                "pg1 pg2,pg3 pg2",
            );
            let ordered = in_order(&story.events);
            let client = read_client("beside-pg3", &ordered, &Coverage::default());
            let gap = Unseen {
                of: Watched::Client(client.name.clone()),
                since: boot(silent_at),
                until: None,
                cause: GapCause::Connection,
                why: String::new(),
                caught_up: false,
            };
            assert_eq!(went_down_with_its_node(&client, &gap, &fencings(&ordered)), has_missed_nothing);
            let history = crate::History::of(&ordered, crate::zero(&story.events).unwrap());
            assert_eq!(history.was_down_in(&client, &gap), has_missed_nothing);
        }
    }

    #[test]
    fn a_host_that_fell_silent_with_a_step_is_unknown_until_its_fencing() {
        let silent = goes_down(with_a_program(), 1.8, "pg3");
        assert_eq!(told(&silent), [""; 0], "the step can have reset it");
        let story = knows(silent, 15.0, "pg2", "pg1 pg2,pg3 pg2");
        let ordered = in_order(&story.events);
        assert_eq!(fencings(&ordered)[0].at(), boot(15.0));
        let coverage = Coverage::of(&ordered);
        let is_blind = |at| coverage.is_blind(&[Watched::State("pg3".to_owned())], boot(at));
        assert_eq!([1.0, 3.0, 14.0, 16.0].map(is_blind), [false, true, true, false]);

        let later = goes_down(with_a_program(), 9.0, "pg3");
        assert_eq!(Coverage::of(&in_order(&later.events)).all(), []);
    }
}
