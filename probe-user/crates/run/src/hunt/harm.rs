//! The worst effect of a recipe in a run, and its cause.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    sentence,
    stored_harm::{self, StoredHuntHarm},
    system::{Hunted, hunted},
};
use netsplit_check::verdict::{Criterion, RunResult, StepDoes, figures::compare};
use netsplit_history::{
    FigureKind, Group, Harm, Outage, View, before, by_group, course, in_order, outages, two_primaries, zero,
};
use netsplit_protocol::events::Event;
use netsplit_spec::{accept::TimeLimit, cluster::Inventory};

/// The worst harm that a run did to the cluster. Runs with the same kind and the same story are one find.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, JsonSchema, Serialize, Deserialize)]
pub struct WorstHarm {
    /// The kind of harm.
    #[serde(with = "stored_harm")]
    #[schemars(with = "StoredHuntHarm")]
    pub kind: Harm,
    /// How the harm happened, without the names of nodes.
    pub story: String,
}

/// Returns the kind under which a hunt groups the finds with this harm. All bad service counts as an outage.
pub(super) fn kind_of_find(harm: Harm) -> Harm {
    match harm {
        Harm::PartialOutage | Harm::Unreplicated | Harm::StaleReads => Harm::Outage,
        _ => harm,
    }
}

/// Names the kind of a find.
pub fn kind_in_words(kind: Harm) -> &'static str {
    match kind {
        Harm::WrongData => "lost writes",
        Harm::NoRecovery => "not healthy again",
        Harm::SplitBrain => "split brain",
        Harm::Outage | Harm::PartialOutage | Harm::Unreplicated | Harm::StaleReads => "outage",
    }
}

impl WorstHarm {
    /// Returns the worst harm in a run's record; `None` if none was seen. The run's last step waits for a healthy cluster.
    pub(super) fn of(result: &RunResult, events: &[Event], cluster: &Inventory) -> Option<Self> {
        let (groups, hunted) = (by_group(events), hunted(cluster.system_facts().as_ref()));
        let worst = result.harm().first().map(|broken| Self {
            kind: kind_of_find(broken.harm()),
            story: story(broken, result, &groups, &*hunted),
        });
        if !result.is_valid() || worst.as_ref().is_some_and(|harm| harm.kind == Harm::WrongData) {
            return worst;
        }
        if cluster.accept.recovery != Some(TimeLimit::Any)
            && let Some(story) = unhealthy(result, &groups)
        {
            return Some(Self { kind: Harm::NoRecovery, story });
        }
        worst.or_else(|| Self::of_uncounted_clients(result))
    }

    /// Holds the clients that do not count against the limit of an outage.
    fn of_uncounted_clients(result: &RunResult) -> Option<Self> {
        let most = result.figures.outage.limit?;
        let story = "A client without a timeout hung, while others could write".to_owned();
        result
            .figures
            .uncounted
            .iter()
            .any(|met| met.outage > Some(most))
            .then_some(Self { kind: Harm::Outage, story })
    }
}

fn story(broken: &Criterion<'_>, result: &RunResult, groups: &[Group<'_>], hunted: &dyn Hunted) -> String {
    // A story is that of the group in which its figure is worst.
    let worst = |place| {
        let each = groups.iter().zip(&result.groups).rev();
        let worst = each.max_by(|(_, one), (_, other)| compare(&one.figures, &other.figures, place));
        &*worst.map_or(&groups[0], |(group, _)| group).events
    };
    let kind = match broken {
        Criterion::Figure(row) => row.kind,
        Criterion::Recovery => {
            return "The cluster did not recover in time (`recovery` in [accept])".to_owned();
        }
        Criterion::NothingLeftBehind | Criterion::FaultLasted => {
            return "The run left changes behind".to_owned();
        }
    };
    match kind {
        FigureKind::Outage if let Some(application) = result.figures.failed_application() => {
            let how = if application.is_broken() { "did not come back" } else { "came back too late" };
            format!("The application {} {how}, although the cluster took writes", application.name)
        }
        FigureKind::Outage => blocking(&in_order(worst(0))),
        FigureKind::LostWrites => losing(result, worst(1), hunted),
        FigureKind::SplitBrain => splitting(&in_order(worst(2)), hunted),
        _ => sentence(format!(
            "{} (`{}` in [accept])",
            kind.row().breach,
            kind.row().limit.map_or("", |limit| limit.key)
        )),
    }
}

fn losing(result: &RunResult, events: &[Event], hunted: &dyn Hunted) -> String {
    let course = if result.groups.is_empty() { result.figures.course.clone() } else { course(events) };
    let split = course.two_writable_primaries.as_ref().is_some_and(|windows| !windows.is_empty());
    let lasts = course.two_writable_primaries.iter().flatten().any(|window| window.open);
    if let Some(story) = hunted.never_rejoined().filter(|_| lasts) {
        return story.to_owned();
    }
    match (split, course.new_leader_s) {
        (true, _) => "Two nodes were writable, and what one of them had acknowledged was discarded",
        (false, Some(_)) => hunted.lacked_writes(),
        (false, None) => "Acknowledged writes are gone, and the leader is the same",
    }
    .to_owned()
}

/// Returns what the cluster lacked when the last step timed out.
fn unhealthy(result: &RunResult, groups: &[Group<'_>]) -> Option<String> {
    let last = result.steps.iter().rfind(|step| step.does == Some(StepDoes::AwaitHealth))?;
    last.error.as_ref()?;
    let (zero, end_s) = (zero(&groups.first()?.events)?, last.to_s?);
    let nodes: Vec<_> =
        result.environment.iter().flat_map(|on| on.nodes.iter().map(String::as_str)).collect();
    let views = groups.iter().map(|group| {
        View::after(
            in_order(&group.events).into_iter().take_while(|event| zero.seconds(event.boot_ns) <= end_s),
        )
    });
    let view = views.min_by_key(|view| view.healthy(&nodes))?;
    // Which node it is, and how far it came, depends on chance.
    let story = match view.cluster_lacks(&nodes).first_mut() {
        Some(lack) => {
            for name in lack.names_mut() {
                if nodes.contains(&name.as_str()) {
                    "a node".clone_into(name);
                }
            }
            lack.to_string()
        }
        None if view.healthy(&nodes) => "it took longer".to_owned(),
        None => "a node did not take part again".to_owned(),
    };
    Some(format!("The cluster did not recover by itself: {story}"))
}

fn splitting(ordered: &[&Event], hunted: &dyn Hunted) -> String {
    let windows = two_primaries(ordered).unwrap_or_default();
    let longest = windows.iter().max_by_key(|window| window.seen_until.since(window.begin));
    let Some(window) = longest else { return "Two nodes were writable".to_owned() };
    let view = View::after(ordered.iter().copied().take_while(|event| event.boot_ns <= window.begin));
    let old = window.nodes.iter().find(|node| view.holder() != Some(node));
    hunted.stayed_writable(&view, old.map(String::as_str)).to_owned()
}

fn blocking(ordered: &[&Event]) -> String {
    let longest = outages(ordered).into_iter().max_by_key(Outage::length);
    let Some(outage) = longest else { return "Clients could not write".to_owned() };
    let then = View::after(ordered.iter().copied().take_while(|event| event.boot_ns < outage.seen_until));
    let earlier = View::after(before(ordered, outage.begin));
    match then.holder() {
        None => "No node led, and clients could not write",
        Some(leader) if earlier.holder() == Some(leader) => {
            "The leader stayed, and clients could not write to it"
        }
        Some(_) => "A new leader was there, and clients could not write to it",
    }
    .to_owned()
}
