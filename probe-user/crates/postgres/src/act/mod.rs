//! Requests to Patroni: by its REST API ([`rest`]) or by its command ([`patronictl`]).

mod maintenance;
mod output;
mod patronictl;
mod rest;
mod site;

use reqwest::Method;

use crate::access::Access;
pub use maintenance::end_maintenance_of_run;
use netsplit_node::act::{ActError, ActionContext, ClusterManager, Undone};
use netsplit_protocol::{
    agent::{ActionOutcome, Operation, PatroniChange, PatroniRequest, Via},
    events::Answered,
};
use netsplit_spec::cluster::{Inventory, Node};

/// The manager of PostgreSQL that takes requests.
pub const PATRONI: &dyn ClusterManager = &Patroni;

struct Patroni;

impl ClusterManager for Patroni {
    fn perform(&self, operation: &Operation, context: &ActionContext<'_>) -> Result<ActionOutcome, ActError> {
        match operation {
            Operation::Patroni(request) => ask(request, context),
            Operation::ChangeSite(request) => site::change(request, context),
            _ => Err(ActError::Impossible("this version does not know the action".to_owned())),
        }
    }

    fn end_maintenance(&self, cluster: &Inventory, undo: bool) -> Undone {
        maintenance::end_maintenance(cluster, undo)
    }
}

fn ask(request: &PatroniRequest, context: &ActionContext<'_>) -> Result<ActionOutcome, ActError> {
    let nodes = request.members.iter().map(|name| context.member(name)).collect::<Result<Vec<&Node>, _>>()?;
    let maintenance = match request.change {
        Some(PatroniChange::Maintenance(on)) => Some(on),
        _ => None,
    };
    let access = Access::of(context.cluster);
    let send = || send(request, &access, &nodes, context);
    let answer = if maintenance == Some(true) {
        maintenance::switch_on(&access, &nodes, context, send)?
    } else {
        send()?
    };
    let answer = Answered {
        expected: request.status,
        expected_body: request.answer.clone(),
        any: request.any,
        expected_exit: request.exit,
        ..answer
    };
    let said = match maintenance {
        Some(on) if request.via == Via::Rest && answer.status == Some(200) => {
            maintenance::wait_until_noticed(&access, &nodes, on, context)?
        }
        _ => in_words(request.via, &answer),
    };
    Ok(ActionOutcome { said, request: Some(answer) })
}

fn send(
    request: &PatroniRequest,
    access: &Access,
    nodes: &[&Node],
    context: &ActionContext<'_>,
) -> Result<Answered, ActError> {
    match request.via {
        Via::Patronictl => patronictl::ask(request, nodes, context),
        Via::Rest => {
            let method = Method::from_bytes(request.method.as_bytes())
                .map_err(|_| ActError::Impossible(format!("`{}` is not an HTTP method", request.method)))?;
            let asked = rest::ask_each(access, nodes, &method, &request.path, &request.body, context.timeout);
            rest::run_until_stopped(context, asked)
        }
    }
}

fn in_words(via: Via, answer: &Answered) -> String {
    let who = if via == Via::Rest { "Patroni" } else { "patronictl" };
    match (answer.status, answer.exit) {
        (Some(status), _) => format!("{who} answers {status}: {}", answer.body),
        (None, Some(_)) if let Some(leader) = &answer.new_leader => {
            format!("{who} does not reach Patroni and asks through the DCS: {leader} leads")
        }
        (None, Some(exit)) => {
            let last = answer.body.lines().next_back().unwrap_or("it said nothing");
            format!("{who} ends with {exit}: {last}")
        }
        (None, None) => format!("{who} does not answer: {}", answer.body),
    }
}
