//! The words of an observation.

use super::{Fact, Request, What, When};
use crate::text::capitalised;
use netsplit_check::verdict::StepDoes;
use netsplit_history::{Transition, TransitionKind};

pub(super) fn sentence(facts: &[Fact<'_>]) -> String {
    let mut sentence = String::new();
    for (index, fact) in facts.iter().enumerate() {
        let is_same_node = index > 0 && fact.node.is_some() && fact.node == facts[index - 1].node;
        if index > 0 {
            let is_calm = matches!(fact.what, What::KeptWriting | What::NoneTookOver | What::StayedWritable);
            sentence += if is_calm { ", and " } else { "; " };
        }
        let can_be_it = matches!(fact.what, What::Returned(_) | What::LedAgain | What::Stayed);
        sentence += &clause(fact.what, if is_same_node && can_be_it { Some("it") } else { fact.node });
        if let Some(when) = fact.when {
            sentence += &time(when, fact.what, &sentence);
        }
    }
    sentence.push('.');
    // A name such as `pg1` keeps its spelling.
    let names = facts.iter().filter_map(|fact| fact.node);
    if names.chain(["netsplit"]).any(|name| sentence.starts_with(name)) {
        sentence
    } else {
        capitalised(&sentence)
    }
}

fn clause(what: What<'_>, name: Option<&str>) -> String {
    let node = name.unwrap_or("a node");
    match what {
        What::Refused(request, status) => format!("Patroni refused the {} (HTTP {status})", noun(request)),
        What::TookOver => format!("{} took over", name.unwrap_or("another node")),
        What::LedAgain => format!("{node} was the leader again"),
        What::ApplicationMoved => format!("the application moved to {node}"),
        What::Demoted => format!("{node} demoted itself"),
        What::LostTheLead => format!("{} stopped leading", name.unwrap_or("the leader")),
        What::StayedWritable => format!("{node} was writable beside it"),
        What::NoneTookOver => "no node was seen to take over".to_owned(),
        What::KeptByFailsafe => format!("{node} stayed the primary by failsafe mode, which began"),
        What::RewindFailed => format!("`pg_rewind` failed on {node}"),
        What::Restarted => format!("Patroni restarted PostgreSQL on {node}"),
        What::Reinitialised => format!("Patroni began to reinitialise {node}"),
        What::Maintenance => "Patroni went into maintenance mode".to_owned(),
        What::Traceback { is_harmless: true } => format!("Patroni on {node} logged a harmless traceback"),
        What::Traceback { is_harmless: false } => format!("Patroni on {node} logged a traceback"),
        What::NoTraceback => "Patroni logged no traceback".to_owned(),
        What::Left(change) | What::Returned(change) => of_node(change, node),
        What::Stayed if name.is_some() => format!("{node} stayed the leader"),
        What::Stayed => "the leader stayed the same".to_owned(),
        What::NoFailoverSeen => "netsplit saw no failover".to_owned(),
        What::Waited(state) => state.to_owned(),
        What::KeptWriting => "clients kept writing".to_owned(),
        What::NothingSeen => "netsplit saw no change in the cluster".to_owned(),
    }
}

/// Describes how a node left or returned.
fn of_node(change: &Transition, node: &str) -> String {
    match change.what {
        TransitionKind::ContainerRestarted => format!("Kubernetes restarted the container of {node}"),
        TransitionKind::ServerDown => format!("HAProxy took {node} out"),
        TransitionKind::ServerUp => format!("{node} was back in HAProxy"),
        TransitionKind::MemberLost => format!("{node} vanished from `patronictl list`"),
        TransitionKind::MemberBack => format!("{node} was back in `patronictl list`"),
        TransitionKind::StreamingEnds => format!("{node} stopped streaming"),
        TransitionKind::StreamingBegins => format!("{node} streamed again"),
        TransitionKind::PostgresStopped => format!("PostgreSQL on {node} stopped answering"),
        TransitionKind::PostgresReadOnly => format!("{node} answered as a standby"),
        TransitionKind::NodeNotWritable => format!("{node} stopped taking writes"),
        TransitionKind::PostgresWritable | TransitionKind::NodeWritable => {
            format!("{node} took writes again")
        }
        _ => {
            // The role `down` has its reason after a colon.
            let role = change.to.iter().flat_map(|role| role.split(':')).next().unwrap_or_default();
            format!("{node} had the role `{role}`")
        }
    }
}

fn noun(request: Request) -> &'static str {
    match request {
        Request::Switchover => "switchover",
        Request::Failover => "failover",
        Request::Restart => "restart",
        Request::Reinitialisation => "reinitialisation",
        Request::Other => "change",
    }
}

/// Returns the time that follows a clause, such as ` 4 s after the revert`.
fn time(when: When<'_>, what: What<'_>, clause: &str) -> String {
    let seconds = (when.at_s - when.after.map_or(0.0, |step| step.from_s)).max(0.0);
    let bound = if when.is_seen_late { "at most " } else { "" };
    let length =
        if seconds < 0.95 { format!("{bound}{seconds:.1} s") } else { format!("{bound}{seconds:.0} s") };
    let Some(step) = when.after else { return format!(" after {length}") };
    let origin = match Request::of(step) {
        Some(Request::Switchover) if !matches!(what, What::Refused(..)) => {
            "the switchover request".to_owned()
        }
        Some(_) => "the request".to_owned(),
        None if step.does == Some(StepDoes::Revert) => "the revert".to_owned(),
        None if step.does.is_none() => "netsplit's clean-up".to_owned(),
        None => format!("the step «{}»", step.what),
    };
    // `pg1 2 s` would read as one number.
    let comma = if clause.ends_with(char::is_numeric) { "," } else { "" };
    format!("{comma} {length} after {origin}")
}
