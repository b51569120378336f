//! The fencings of a run: what the cluster reported, and which hosts went down.

use std::{collections::BTreeMap, time::Duration};

use crate::{first_fault, marks::checkpoint};
use netsplit_model::{
    clock::BootInstant,
    events::{
        Checkpoint, Environment, Event, KnownFencings, SilentHost, StepEffect, StepEffects, StepMark,
        TO_SWITCH_OFF,
    },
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
}

/// The first time that a node has told of a fencing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FencingReport {
    pub victim: String,
    pub by: Option<String>,
    pub at: BootInstant,
}

/// A host that went down without netsplit's doing.
pub(crate) struct DownHost<'e> {
    pub(crate) node: &'e str,
    /// Its last sign of life.
    pub(crate) since: BootInstant,
    /// When it was certain to be down.
    pub(crate) latest: BootInstant,
    /// Whether it fell silent with a step whose effect netsplit does not know. That can have hidden the host, or reset it.
    pub(crate) is_by_a_step: bool,
}

impl Fencing {
    /// Returns when it happened. A host can fall silent long before its fencing, as when it has crashed.
    pub fn at(&self) -> BootInstant {
        match (self.down, &self.report) {
            (Some(down), Some(report)) if report.at.since(down) > TO_SWITCH_OFF => report.at,
            (Some(down), _) => down,
            (None, report) => report.as_ref().map(|report| report.at).unwrap_or_default(),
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
    let mut reports = fencing_reports(ordered);
    let mut all = Vec::new();
    for host in down_hosts(ordered) {
        // The cluster can fence a node again while it boots, and it reports a node that has reset itself only later.
        let back = next_answer(ordered, host.node, host.since);
        let is_of_it = |report: &mut FencingReport| {
            report.victim == host.node
                && host.since <= report.at + TO_SWITCH_OFF
                && back.is_none_or(|back| report.at <= back)
        };
        let own: Vec<_> = reports.extract_if(.., is_of_it).collect();
        let report = own.into_iter().next();
        if report.is_some() || !host.is_by_a_step {
            all.push(Fencing { node: host.node.to_owned(), report, down: Some(host.since) });
        }
    }
    for report in reports {
        all.push(Fencing { node: report.victim.clone(), report: Some(report), down: None });
    }
    all.sort_by_key(Fencing::at);
    all
}

/// Returns the fencings that are new since the baseline.
///
/// A node that has booted learns the old ones from its peers again. So a fencing is new only if no node has known of as many.
pub fn fencing_reports(ordered: &[&Event]) -> Vec<FencingReport> {
    let Some(baseline) = checkpoint(ordered, Checkpoint::Baseline).or(first_fault(ordered)) else {
        return Vec::new();
    };
    let (mut most, mut is_first) = (BTreeMap::new(), true);
    let mut reports = Vec::new();
    for event in ordered {
        let Some(KnownFencings::Known(all)) = event.after() else { continue };
        let is_old = std::mem::take(&mut is_first) || event.boot_ns <= baseline;
        for known in all {
            let most = most.entry((&known.victim, &known.by)).or_insert(0);
            if known.times > *most && !is_old {
                reports.push(FencingReport {
                    victim: known.victim.clone(),
                    by: known.by.clone(),
                    at: event.boot_ns,
                });
            }
            *most = known.times.max(*most);
        }
    }
    reports
}

/// Returns when a new agent on a node first told of its fencings.
fn next_answer(ordered: &[&Event], node: &str, down: BootInstant) -> Option<BootInstant> {
    let mut later =
        ordered.iter().filter(|event| event.boot_ns > down && event.node.as_deref() == Some(node));
    later.find(|event| matches!(event.after(), Some(KnownFencings::Known(_)))).map(|event| event.boot_ns)
}

pub(crate) fn down_hosts<'e>(ordered: &[&'e Event]) -> Vec<DownHost<'e>> {
    let mut all = Vec::<DownHost<'e>>::new();
    for event in ordered {
        let (Some(node), Some(silent)) = (event.node.as_deref(), event.after::<SilentHost>()) else {
            continue;
        };
        let since = event.boot_ns;
        match *silent {
            SilentHost::WentDown { learned } => {
                let reports = fencing_reports(ordered).into_iter().filter(|report| report.victim == node);
                let latest =
                    reports.map(|report| report.at).filter(|at| *at >= since).fold(learned, Ord::min);
                all.push(DownHost { node, since, latest, is_by_a_step: is_with_a_step(ordered, since) });
            }
            SilentHost::RanOn => all.retain(|host| host.node != node || host.since != since),
        }
    }
    all
}

/// Returns whether a host's last sign of life came just before or during an action that can cut a host off, such as `exec` or `link`.
fn is_with_a_step(ordered: &[&Event], last_sign: BootInstant) -> bool {
    let effects = ordered.iter().find_map(|event| event.after::<StepEffects>());
    ordered.iter().any(|event| {
        let Some(mark) = event.after::<StepMark>() else { return false };
        let Some(action) = &mark.action else { return false };
        matches!(mark.effect(effects), StepEffect::Other | StepEffect::Machines { .. })
            && action.request.is_none()
            && (action.began - BETWEEN_SIGNS..=event.boot_ns + BETWEEN_SIGNS).contains(&last_sign)
    })
}
