//! The top of the page: the question, the verdict, and a summary of the run for readers who do not know netsplit.

use maud::{Markup, html};

use super::{RunData, anchor, signature};
use crate::{
    causes, clients, figures, grounds,
    numbers::OF_FIGURES,
    page::{figure, paragraphs, prose},
    system,
    timeline::warning,
    verdict::{left_behind, verdict_sentence, verdict_word},
};
use netsplit_judge::{
    record::{TransitionKind, ZeroFrom, sources_of_lead},
    verdict::deviations,
};
use netsplit_model::{
    clients::APP,
    clock::in_seconds,
    events::{Applied, NodeRole, State, Watched},
};

pub(super) fn header(run: &RunData<'_>) -> Markup {
    let result = run.result;
    let (word, tone) = verdict_word(result.verdict);
    let warning = warning(result);
    html! {
        h1 { (result.scenario) ": " span class=(tone.class()) { (word) } }
        p.asked { (prose(&result.title)) }
        (figures::in_html(&figures::of_run(&result.figures, OF_FIGURES.map(|number| format!("#{}", anchor(number))))))
        div class={ "verdict " (tone.class()) } {
            p { strong { (word) } span.told { (prose(&verdict_sentence(result))) } }
            @for line in left_behind(result) { p { strong { (prose(&line)) } } }
            p.told { (story(run)) }
            @for (_, sentence) in grounds::sentences(result) { p.told { (prose(&sentence)) } }
        }
        @if !warning.is_empty() {
            div.warning role="note" {
                @for (index, line) in warning.iter().enumerate() { p { @if index == 0 { "‼ " } (line) } }
            }
        }
        (causes::in_html(result))
        (clients::in_html(result))
        @if let Some(description) = &result.description { (paragraphs(description)) }
        @if let Some(document) = &result.document { p { "The procedure says: " em { (prose(document)) } } }
        @for sentence in deviations(result) { p.change { (prose(&sentence)) } }
        @if let Some(started) = result.started { p.quiet { "Run " code { (result.id) } ", begun " (format!("{started:.0}")) "." } }
        (signature(result.environment.as_slice()))
    }
}

/// The largest number of actions that the summary lists.
const MOST_ACTIONS: usize = 3;

/// Returns how long the first cut was in force, with a link to the event that began it.
fn in_force(run: &RunData<'_>) -> Option<Markup> {
    let span = run.lanes.rows.iter().flat_map(|lane| &lane.spans).find(|span| span.state == State::Cut)?;
    Some(figure(format!("{:.1} s", span.to_s - span.from_s), span.line))
}

/// Returns whether a rule on the node matched the node's own loopback traffic.
fn over_loopback(run: &RunData<'_>, node: &str) -> bool {
    let here = run.ordered.iter().filter(|event| event.node.as_deref() == Some(node));
    here.filter_map(|event| event.after::<Applied>())
        .any(|applied| applied.rules.iter().any(|rule| rule.loopback))
}

/// Says what became of the leader.
fn leadership(run: &RunData<'_>) -> Markup {
    let metrics = &run.result.metrics;
    let seconds = |at_s: f64| figure(in_seconds(at_s), run.line_at(Some(at_s)));
    let roles = || run.ordered.iter().filter_map(|event| event.after::<NodeRole>());
    if let Some(facts) = run.result.environment.as_ref().and_then(|on| on.system.as_ref()) {
        if let Some(why) = facts.why_no_roles() {
            return html! { "Who led is unknown: " (why) ". " };
        }
        if roles().all(|role| *role != NodeRole::Leader) {
            return html! { "netsplit saw no node that led. " };
        }
    }
    let (lost_it, watched) = system::loss(system::kind_of(run.result));
    // A change that was seen late has no time among the metrics.
    let changes = || run.result.transitions.iter().filter(|change| change.at_s >= 0.0);
    let has_lost =
        changes().any(|it| matches!(it.what, TransitionKind::LeaderLost | TransitionKind::LeaderMoved));
    let has_new_leader = changes().any(|it| it.what == TransitionKind::LeaderElected && it.from != it.to);
    let nodes = run.result.environment.as_ref().map(|on| on.nodes.as_slice()).unwrap_or_default();
    let is_unseen = run.is_hidden(&sources_of_lead(system::kind_of(run.result), nodes));
    html! {
        @match (metrics.leader_lost_s, metrics.new_leader_s) {
            (Some(lost), Some(new)) if (lost - new).abs() < 1e-9 => { "Leadership moved to another node after " (seconds(new)) ". " }
            (Some(lost), Some(new)) => { "The leader " (lost_it) " after " (seconds(lost)) ", another node led after " (seconds(new)) ". " }
            (Some(lost), None) if has_new_leader => { "The leader " (lost_it) " after " (seconds(lost)) ", and another node took over at an unknown time. " }
            (Some(lost), None) if is_unseen => { "The leader " (lost_it) " after " (seconds(lost)) ", and netsplit did not see all the time who leads. " }
            (Some(lost), None) => { "The leader " (lost_it) " after " (seconds(lost)) ", and no other node took over. " }
            (None, _) if has_lost => { "The leader " (lost_it) " while netsplit did not see " (watched) ", so the time is unknown. " }
            (None, _) if is_unseen => "For some time netsplit did not see who leads; it saw no other leader. ",
            (None, _) => "The leader stayed the leader. ",
        }
    }
}

/// Describes the run in sentences: the cut or action, and its effect on the leader and on clients' writes.
fn story(run: &RunData<'_>) -> Markup {
    let metrics = &run.result.metrics;
    let seconds = |at_s: f64| figure(in_seconds(at_s), run.line_at(Some(at_s)));
    let since = match metrics.zero {
        Some(ZeroFrom::Hit) => "the first packet that it hit",
        Some(ZeroFrom::Applied) => "the cut, which hit no packet",
        Some(ZeroFrom::Action) => "the first action on the cluster",
        Some(ZeroFrom::Start) => "the first event; nothing was cut or done to the cluster",
        None => return html! { "Nothing was recorded." },
    };
    let cut = run.result.cuts.first();
    let more = run.result.cuts.len().saturating_sub(1);
    let outage = metrics.write_outage_longest_s;
    let has_gap = run.is_hidden(&[Watched::Client(APP.to_owned())]);
    // These sentences are about `app`. The table of the clients has the others.
    let (who, whose) = if metrics.all_clients.is_some() {
        ("The client app", "app")
    } else {
        ("Clients", "netsplit's client")
    };
    html! {
        @if let Some(cut) = cut {
            "netsplit cut " (cut.node) " off: " (cut.rule)
            @if more > 0 { ", and " (more) " more " @if more == 1 { "rule" } @else { "rules" } }
            @if let Some(lasted) = in_force(run) { ", for " (lasted) }
            ". "
            @if over_loopback(run, &cut.node) { "What " (cut.node) " sends itself was cut, too. " }
        }
        @for step in run.result.steps.iter().filter(|step| step.action.is_some()).take(MOST_ACTIONS) {
            "netsplit did this to the cluster: " (step.what) ". "
        }
        "Times count from " (since) ". "
        (leadership(run))
        @match (metrics.writes_stopped_s, outage, metrics.writes_back_s) {
            (stopped, Some(outage), _) if has_gap => {
                (who) " could not write for at least " (figure(format!("{outage:.1} s"), run.line_at(stopped))) ". "
            }
            (None, ..) if has_gap => { (who) " could write as long as netsplit saw it, which was not all the time. " }
            (Some(stopped), Some(outage), Some(_)) => {
                (who) " could not write for " (figure(format!("{outage:.1} s"), run.line_at(Some(stopped)))) ". "
            }
            (Some(stopped), ..) => { (who) " could not write from " (seconds(stopped)) " on, until the record ends. " }
            (None, ..) if metrics.writes_acknowledged.is_some() => { (who) " could write all the time. " }
            _ => { (system::why_no_writes(run.result.environment.as_ref())) ". " }
        }
        @if let (Some(lost), Some(of)) = (metrics.writes_lost, metrics.writes_acknowledged) {
            @match lost {
                0 => "None",
                many => (many),
            }
            " of the " (of) " writes that " (whose) " had acknowledged " @if lost == 1 || lost == 0 { "was" } @else { "were" } " lost."
        }
    }
}
