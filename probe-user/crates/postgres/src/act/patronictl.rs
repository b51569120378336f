//! Runs `patronictl` . Its output decides, because it exits 0 even if Patroni
//! refuses.

use std::{process::Command, time::Duration};

use super::output::{parse_answer, went_through_dcs};
use crate::observe::patroni::roles::roles_now;
use netsplit_base::{clock::wait_for, shell};
use netsplit_host::{PATRONICTL_CONFIG, Program, ProgramError, is_here, within};
use netsplit_node::act::{ActError, ActionContext};
use netsplit_protocol::{
    agent::{PatroniChange, PatroniRequest},
    events::Answered,
};
use netsplit_spec::{
    cluster::{Inventory, Node, Target},
    endpoint::HttpEndpoint,
};

/// How often the leader key is read.
const GLANCE: Duration = Duration::from_millis(250);

/// Runs `patronictl`, and parses Patroni's answer from its output.
pub(super) fn ask(
    request: &PatroniRequest,
    members: &[&Node],
    context: &ActionContext<'_>,
) -> Result<Answered, ActError> {
    let arguments = &request.arguments;
    let words = format!("patronictl {}", shell::line(arguments));
    let (command, place) = command(arguments, members, context)?;
    let answer = Answered { request: words.clone(), ..Answered::default() };
    let program = Program { command, words };
    match within(&place, || program.run(context.timeout, context.stop))? {
        Ok(ended) if ended.status.code().is_none() => {
            Err(ActError::Impossible(format!("patronictl crashed: {}", ended.status)))
        }
        Ok(ended) => {
            let (status, body) = match parse_answer(&ended.stdout) {
                Some((status, body)) => (Some(status), body),
                None => (None, format!("{}{}", ended.stdout, ended.stderr).trim().to_owned()),
            };
            let new_leader = match &request.change {
                Some(PatroniChange::Succession { from, to }) if went_through_dcs(&body) => {
                    succession(from.as_ref(), to.as_ref(), context)?
                }
                _ => None,
            };
            Ok(Answered { status, body, exit: ended.status.code(), new_leader, ..answer })
        }
        Err(late @ ProgramError::TimedOut { .. }) => Ok(Answered { body: late.to_string(), ..answer }),
        Err(ProgramError::Start { .. }) => Err(ActError::Impossible(
            "`patronictl` is not in PATH: put it there, or leave out via = \"patronictl\" to ask the REST API"
                .to_owned(),
        )),
        Err(error) => Err(error.into()),
    }
}

/// Waits until the expected member holds the leader key. Returns `None` after the timeout.
fn succession(
    from: Option<&String>,
    to: Option<&String>,
    context: &ActionContext<'_>,
) -> Result<Option<String>, ActError> {
    let wanted = |leader: &String| to.map_or(from != Some(leader), |to| to == leader);
    wait_for(context.timeout, GLANCE, || {
        // While etcd does not answer, the leader is unknown.
        let leader = roles_now(context.cluster).ok().and_then(|roles| roles.leader);
        leader.filter(wanted).map(Ok).or_else(|| (context.stop)().then_some(Err(ActError::Interrupted)))
    })
    .transpose()
}

/// Returns the `patronictl` that belongs to the first member that has one and can be managed, or else the one in `PATH`. It also returns
/// where that has to run.
pub(super) fn command(
    arguments: &[String],
    members: &[&Node],
    context: &ActionContext<'_>,
) -> Result<(Command, Target), ActError> {
    let managed = members.iter().filter_map(|node| Some(context.manager(node)?.patronictl(node, arguments)));
    // Only a member whose Patroni runs shows how Patroni is configured.
    let mut last = None;
    for command in managed {
        match command {
            Ok(command) => return Ok((command, context.place().clone())),
            Err(error) => last = Some(error),
        }
    }
    if let Some(error) = last {
        return Err(error.into());
    }
    let mut command = Command::new("patronictl");
    let mut place = context.place();
    if std::env::var_os(PATRONICTL_CONFIG).is_none() {
        let mut here = members.iter().filter(|node| is_here(&node.transport));
        if !context.cluster.etcd_urls().is_empty() {
            command.envs(settings(context.cluster));
        } else if let Some((node, file)) = here.find_map(|node| Some((node, node.patroni_config.as_ref()?))) {
            // Only a member's file says how to reach another store, and it can name an agent on `localhost`.
            command.env(PATRONICTL_CONFIG, file);
            place = &node.transport;
        }
    }
    command.args(arguments);
    Ok((command, place.clone()))
}

/// Returns the environment variables that tell `patronictl` about the cluster, taken from the inventory only.
fn settings(inventory: &Inventory) -> [(&'static str, String); 2] {
    let hosts: Vec<_> = inventory.etcd_urls().iter().map(|url| etcd_host(url)).collect();
    [("PATRONI_ETCD3_HOSTS", hosts.join(",")), ("PATRONI_NAMESPACE", inventory.namespace.clone())]
}

/// Returns a URL without its scheme, its login and the `/` at its end. `patronictl` would take a login for a part of the host's name.
fn etcd_host(url: &str) -> String {
    let endpoint = HttpEndpoint::parse_configured(url);
    format!("{}{}", endpoint.host_and_port, endpoint.path.trim_end_matches('/'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patronictl_gets_the_hosts_of_etcd_without_a_login() {
        for url in ["http://etcd1:2379", "https://etcd1:2379/", "http://root:se/c@ret@etcd1:2379"] {
            assert_eq!(etcd_host(url), "etcd1:2379", "{url}");
        }
    }
}
