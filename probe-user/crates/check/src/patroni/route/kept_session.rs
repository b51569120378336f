//! A session that `HAProxy` keeps open to a server that it has marked DOWN.

use super::hang::{HANG, Hang};
use crate::{
    causes::{Advice, Cause, Run, Subject},
    patroni::command::{self, Varied},
};
use netsplit_protocol::events::{Event, ServerState};
use netsplit_spec::{
    clients::{Session, client_in_words},
    cluster::lab_setting,
};

pub(crate) fn proxy_keeps_sessions(run: &Run<'_>) -> Option<Cause> {
    let session = KeptSession::find(run)?;
    Some(describe(&session, run).advising(advise_to_end_sessions(run)))
}

/// A session through `HAProxy` that went on waiting for a server after that was marked DOWN.
struct KeptSession<'r> {
    hang: Hang<'r>,
    /// The node that acknowledged the session's last write before it hung.
    node: &'r str,
    /// The event in which `HAProxy` marks that node DOWN.
    marked_down: &'r Event,
}

impl<'r> KeptSession<'r> {
    fn find(run: &Run<'r>) -> Option<Self> {
        let hang = Hang::find(run, Session::Kept)?;
        // A route that names the node does not lead through the proxy.
        if run.chooses_its_node(hang.client) {
            return None;
        }
        let attempt = hang.attempt;
        let writes = hang.client.acknowledged();
        let before = writes.filter(|write| write.session == Session::Kept && write.end <= attempt.begin);
        let node = before.last()?.node.as_deref()?;
        let (marked_down, _) = run.of::<ServerState>(node).find(|(event, server)| {
            server.proxy == "primary"
                && !server.is_up()
                && attempt.begin < event.boot_ns
                && event.boot_ns + HANG < attempt.end
        })?;
        Some(Self { hang, node, marked_down })
    }
}

fn describe(session: &KeptSession<'_>, run: &Run<'_>) -> Cause {
    let KeptSession { hang, node, marked_down } = session;
    let client = client_in_words(&hang.client.name);
    let what = format!("The open session of {client} hung for {}.", hang.length_in_words());
    let because = format!("HAProxy marked {node} DOWN, but did not end its sessions.");
    let mut events = hang.witnesses(run);
    events.push(run.witness(marked_down, format!("HAProxy marks {node} DOWN")));
    Cause::new("proxy-keeps-sessions", Subject::Client, what, because, events)
        .holding(&[node], hang.attempt.begin..hang.attempt.end)
}

fn advise_to_end_sessions(run: &Run<'_>) -> Option<Advice> {
    let effect = "on the servers in `haproxy.cfg` ends the sessions of a server that is marked DOWN. A failed check then ends healthy \
        sessions, too.";
    let varied = Varied { key: lab_setting::SHUTDOWN_SESSIONS, from: "false", to: "true" };
    Some(command::advice(run, &varied, &[], effect)?.called("on-marked-down shutdown-sessions"))
}
