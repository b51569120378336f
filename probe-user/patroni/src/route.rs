//! Why a client waits longer than the cluster needs: the route by which it reaches PostgreSQL.

use std::time::Duration;

use crate::command::{self, Varied};
use netsplit_causes::{Cause, Run, Subject, Witness, lasted, later};
use netsplit_model::{
    clients::{Patience, Session, client_in_words},
    cluster::lab_setting,
    events::{PortState, ServerState, WriteOutcome},
};
use netsplit_record::{ClientHistory, Write};

/// A single attempt hangs if it lasts this long.
const HANG: Duration = Duration::from_secs(5);

/// Returns the longest single attempt of such a session without a timeout, if it hung while another client could write.
fn hang<'r>(run: &'r Run<'_>, session: Session) -> Option<(&'r ClientHistory, &'r Write, &'r Write)> {
    let clients = || run.history.clients.iter().filter(|client| !client.is_beside());
    let patient = clients().filter(|it| it.plan.as_ref().is_some_and(|plan| plan.timeout == Patience::NEVER));
    let attempts = patient.flat_map(|client| client.writes_of(session).map(move |write| (client, write)));
    let (client, hung) = attempts.max_by_key(|(_, write)| write.took())?;
    let others = clients().filter(|other| other.name != client.name).flat_map(ClientHistory::acknowledged);
    let meanwhile = others.filter(|other| other.begin > later(hung.begin, 1) && other.end + HANG < hung.end);
    Some((client, hung, meanwhile.min_by_key(|other| other.end)?))
}

/// Returns how long an attempt took, in words. The end of the run cuts a session's last attempt short.
fn length(client: &ClientHistory, hung: &Write) -> String {
    let is_cut_short =
        hung.outcome != WriteOutcome::Acknowledged && client.writes_of(hung.session).last() == Some(hung);
    format!("{}{}", if is_cut_short { "at least " } else { "" }, lasted(hung.begin, hung.end))
}

fn witness(run: &Run<'_>, write: &Write, shows: String) -> Witness {
    Witness { line: write.line, at_s: run.zero.seconds(write.end), shows }
}

fn witnesses(run: &Run<'_>, client: &ClientHistory, hung: &Write, other: &Write) -> Vec<Witness> {
    let ended = format!("the attempt of {} has lasted {}", client.name, length(client, hung));
    vec![witness(run, other, "another client's write is acknowledged".to_owned()), witness(run, hung, ended)]
}

/// `HAProxy` marked a server DOWN, and a session through it went on waiting for that server.
pub(crate) fn proxy_keeps_sessions(run: &Run<'_>) -> Option<Cause> {
    let (client, hung, other) = hang(run, Session::Kept)?;
    let before = client.acknowledged().filter(|it| it.session == Session::Kept && it.end <= hung.begin);
    let node = before.last()?.node.as_ref()?;
    let (down, _) = run.of::<ServerState>(node).find(|(event, server)| {
        server.proxy == "primary"
            && !server.is_up()
            && hung.begin < event.boot_ns
            && event.boot_ns + HANG < hung.end
    })?;
    // A route that names the node does not lead through the proxy.
    if run.chooses_its_node(client) {
        return None;
    }
    let mut events = witnesses(run, client, hung, other);
    events.push(run.witness(down, format!("HAProxy marks {node} DOWN")));
    let effect = "on the servers in `haproxy.cfg` ends the sessions of a server that is marked DOWN. A failed check then ends healthy \
        sessions, too.";
    let advice = command::advice(
        run,
        &Varied { key: lab_setting::SHUTDOWN_SESSIONS, from: "false", to: "true" },
        &[],
        effect,
    );
    let what =
        format!("The open session of {} hung for {}.", client_in_words(&client.name), length(client, hung));
    let because = format!("HAProxy marked {node} DOWN, but did not end its sessions.");
    Some(
        Cause::new("proxy-keeps-sessions", Subject::Client, what, because, events)
            .advising(advice.map(|advice| advice.called("on-marked-down shutdown-sessions"))),
    )
}

/// A new connection waited for a silent host of its list, while another host was writable.
pub(crate) fn no_connect_timeout(run: &Run<'_>) -> Option<Cause> {
    let (client, hung, other) = hang(run, Session::New)?;
    let route = &client.plan.as_ref()?.route;
    let is_list =
        route.split_whitespace().any(|it| (it.starts_with("host") || it.contains("://")) && it.contains(','));
    // To libpq, 0 is no limit.
    let has_limit =
        route.split([' ', '?', '&']).any(|it| it.starts_with("connect_timeout") && it != "connect_timeout=0");
    if !is_list || has_limit {
        return None;
    }
    let (silent, _) = run.all::<PortState>().find(|(event, state)| {
        **state == PortState::TimesOut && run.zero.at <= later(event.boot_ns, 2) && event.boot_ns < hung.end
    })?;
    let node = silent.node.as_ref()?;
    let mut events = witnesses(run, client, hung, other);
    events.push(run.witness(silent, format!("connections to {node} time out")));
    let effect = "in the applications' connection string lets libpq go on to the next host. It then also gives up a host that takes 2 s to answer.";
    let with = [format!("{}=hosts", lab_setting::ROUTE)];
    let advice = command::advice(
        run,
        &Varied { key: lab_setting::CONNECT_TIMEOUT, from: "0", to: "2" },
        &with,
        effect,
    );
    let what =
        format!("A new connection of {} hung for {}.", client_in_words(&client.name), length(client, hung));
    let because = format!(
        "{node} did not answer, and the connection string lists several hosts without `connect_timeout`."
    );
    Some(
        Cause::new("no-connect-timeout", Subject::Client, what, because, events)
            .advising(advice.map(|advice| advice.called("connect_timeout=2"))),
    )
}
