//! A connection string with several hosts and no `connect_timeout`.

use super::hang::Hang;
use crate::{
    causes::{Advice, Cause, Run, Subject, later},
    patroni::command::{self, Varied},
};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{Event, PortState};
use netsplit_spec::{
    clients::{Session, client_in_words},
    cluster::lab_setting,
    libpq::Settings,
};

pub(crate) fn no_connect_timeout(run: &Run<'_>) -> Option<Cause> {
    let host = SilentHost::find(run)?;
    Some(describe(&host, run).advising(advise_a_connect_timeout(run)))
}

/// A silent host for which a new connection waited, while another host of its list was writable.
struct SilentHost<'r> {
    hang: Hang<'r>,
    node: &'r str,
    /// The event that shows that connections to the node time out.
    timed_out: &'r Event,
    /// When they no longer did.
    answered: BootInstant,
}

impl<'r> SilentHost<'r> {
    fn find(run: &Run<'r>) -> Option<Self> {
        let hang = Hang::find(run, Session::New)?;
        // A route can also be words, such as the remark that stands for a connection string with a password.
        let route = Settings::parse(&hang.client.plan.as_ref()?.route).ok()?;
        if !lists_several_hosts(&route) || has_a_connect_timeout(&route) {
            return None;
        }
        let (timed_out, _) = run.all::<PortState>().find(|(event, state)| {
            **state == PortState::TimesOut
                && run.zero.at <= later(event.boot_ns, 2)
                && event.boot_ns < hang.attempt.end
        })?;
        let node = timed_out.node.as_deref()?;
        let mut later_states =
            run.of::<PortState>(node).filter(|(event, _)| event.boot_ns > timed_out.boot_ns);
        let answer = later_states.find(|(_, state)| **state != PortState::TimesOut);
        Some(Self {
            hang,
            node,
            timed_out,
            answered: answer.map_or(run.evidence.end, |(event, _)| event.boot_ns),
        })
    }
}

fn lists_several_hosts(route: &Settings) -> bool {
    ["host", "hostaddr"].iter().filter_map(|name| route.get(name)).any(|list| list.contains(','))
}

fn has_a_connect_timeout(route: &Settings) -> bool {
    let Some(seconds) = route.get("connect_timeout") else { return false };
    // To libpq, 0 and less are no limit.
    seconds.trim().parse::<i32>().is_ok_and(|seconds| seconds > 0)
}

fn describe(host: &SilentHost<'_>, run: &Run<'_>) -> Cause {
    let SilentHost { hang, node, timed_out, answered } = host;
    let client = client_in_words(&hang.client.name);
    let what = format!("A new connection of {client} hung for {}.", hang.length_in_words());
    let because = format!(
        "{node} did not answer, and the connection string lists several hosts without `connect_timeout`."
    );
    let mut events = hang.witnesses(run);
    events.push(run.witness(timed_out, format!("connections to {node} time out")));
    Cause::new("no-connect-timeout", Subject::Client, what, because, events)
        .holding(&[node], timed_out.boot_ns..*answered)
}

fn advise_a_connect_timeout(run: &Run<'_>) -> Option<Advice> {
    let effect = "in the applications' connection string lets libpq go on to the next host. It then also gives up a host that takes 2 s to answer.";
    let varied = Varied { key: lab_setting::CONNECT_TIMEOUT, from: "0", to: "2" };
    let with = [format!("{}=hosts", lab_setting::ROUTE)];
    Some(command::advice(run, &varied, &with, effect)?.called("connect_timeout=2"))
}
