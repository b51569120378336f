//! The sentences about an application that stayed down.

use std::fmt;

use super::{
    advice::Remedy,
    connections::{Server, Stuck},
    defects::{AppDefect, Symptom},
    outage::{AppOutage, Reason},
};
use crate::causes::{Advice, Cause, Run, Subject, lasted};
use netsplit_base::clock::in_seconds;
use netsplit_protocol::events::SocketState;

const NAME: &str = "application";
const PROCESS_ENDED: &str = "Its process had ended.";

impl AppOutage<'_> {
    pub(super) fn describe(self, run: &Run<'_>) -> Cause {
        let name = self.name;
        let mut events = vec![run.witness(self.first_probe, format!("a probe of {name} ended"))];
        if let Reason::Connections(stuck) = &self.reason {
            events.push(run.witness(stuck.event, format!("the connections of {name} were read")));
        }
        let cause = Cause::new(NAME, Subject::Application, self.what(), self.because(), events);
        Cause { evidence: self.output, ..cause }
    }

    fn what(&self) -> String {
        let name = self.name;
        let state = if matches!(self.reason, Reason::Slow { .. }) { "slow" } else { "down" };
        match self.alone_for {
            Some(time) => format!(
                "{name} was {state} for {} while the cluster took writes.",
                in_seconds(time.as_secs_f64())
            ),
            None => format!("{name} was {state}, and netsplit did not see whether the cluster took writes."),
        }
    }

    fn because(&self) -> String {
        let mut sentences = match &self.reason {
            Reason::ProcessEnded => return PROCESS_ENDED.to_owned(),
            Reason::Slow { answer, limit, stuck } => {
                let [answer, limit] = [answer, limit].map(|time| in_seconds(time.as_secs_f64()));
                let stuck = stuck.as_ref().map_or_default(|stuck| format!(" {stuck}"));
                return format!(
                    "Its requests succeeded after {answer}, and `timeout` allows {limit}.{stuck}"
                );
            }
            Reason::Connections(stuck) => vec![stuck.to_string()],
            Reason::Timeouts | Reason::Unseen => Vec::new(),
        };
        sentences.push(match self.error {
            // The probe that ends an outage succeeds.
            Some(error) if self.failed_probes + 1 < self.probes => {
                some_probes_failed(self.failed_probes, self.probes, error)
            }
            Some(error) => format!("Its probe failed with «{error}»."),
            None => "Its probe had to wait.".to_owned(),
        });
        if matches!(self.reason, Reason::Timeouts) {
            sentences.push("A longer `timeout` shows whether it is only slow.".to_owned());
        }
        sentences.join(" ")
    }
}

impl AppDefect<'_> {
    pub(super) fn describe(self, run: &Run<'_>) -> Cause {
        let events = vec![run.witness(self.event, format!("netsplit looked at {}", self.name))];
        let cause = Cause::new(NAME, Subject::Application, self.what(run), self.because(), events);
        Cause { evidence: self.output, ..cause }
    }

    fn what(&self, run: &Run<'_>) -> String {
        let (name, length) = (self.name, lasted(self.time.start, self.time.end));
        match self.symptom {
            Symptom::Hangs(_) => {
                format!("{name} waited for {length} on a dead connection while the cluster took writes.")
            }
            Symptom::PoolFails { .. } => {
                format!("A part of {name} was still broken when the cluster had taken writes for {length}.")
            }
            Symptom::ProcessFailed => format!("{name} was down from {} on.", run.when(self.time.start)),
            Symptom::Relapses { .. } => {
                format!("{name} failed again and again while the cluster took writes.")
            }
        }
    }

    fn because(&self) -> String {
        match &self.symptom {
            Symptom::Hangs(stuck) => stuck.to_string(),
            Symptom::PoolFails { requests, failed, error } => {
                format!("{failed} of {requests} concurrent requests failed, the last with «{error}».")
            }
            Symptom::ProcessFailed => PROCESS_ENDED.to_owned(),
            Symptom::Relapses { probes, failed, error } => some_probes_failed(*failed, *probes, error),
        }
    }
}

fn some_probes_failed(failed: usize, all: usize, error: &str) -> String {
    format!("{failed} of {all} probes failed, most often with «{error}».")
}

impl Remedy {
    /// Names the side to change: the proxy or the application's file by its setting, or the application by its name.
    pub(super) fn in_words(self, application: &str) -> Advice {
        let setting = match self {
            Self::LongerProbeTimeout => "timeout",
            Self::ShutdownSessions => "on-marked-down shutdown-sessions",
            _ => application,
        };
        Advice { setting: setting.to_owned(), effect: self.effect().to_owned(), command: None }
    }

    fn effect(self) -> &'static str {
        match self {
            Self::LongerProbeTimeout => {
                "in the application's file sets what is too slow. Raise it if your users can wait so long."
            }
            Self::ShutdownSessions => {
                "in HAProxy closes such connections. Or let the application close one after a read-only error, or after a timeout."
            }
            Self::CatchTheError => "has to catch the error of a lost connection, and to connect again.",
            Self::AddKeepalive => {
                "needs a keepalive, or a ping with a timeout. A connection that only waits, as a listener does, gets no error from a dead peer."
            }
            Self::ShorterKeepalive => {
                "needs a shorter keepalive, or a ping with a timeout. Until then, a connection that only waits gets no error."
            }
            Self::CloseAfterErrorOrTimeout => {
                "has to close a connection after a read-only error or a timeout, and to look for the primary again."
            }
            Self::CloseAfterThisError => {
                "has to close a connection after this error, and to look for the primary again."
            }
            Self::TcpUserTimeout => {
                "needs a short TCP_USER_TIMEOUT, or a timeout that closes the connection. Keepalive does not help here."
            }
            Self::RequestTimeout => {
                "needs its own timeout for each request, which closes the connection. `statement_timeout` runs on the server, and does not help here."
            }
            Self::ConnectTimeout => {
                "waits for a dead host in each new connection. A short connect timeout limits that wait, if it then tries another host."
            }
            Self::ReplaceClosedConnections => "has to replace the connections that a server has closed.",
            Self::ReplaceInEachSlot => {
                "has to replace a broken connection in each slot of its pool, and in each worker."
            }
            Self::ChangeTheApplication => {
                "has to change, or its way to the cluster. A faster failover does not shorten this time. A new connection \
                 also lacks what the old one had set up, such as `LISTEN`."
            }
        }
    }
}

impl fmt::Display for Stuck<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { count, of, server, .. } = self;
        match of {
            1 => f.write_str("Its only connection")?,
            _ if count == of => write!(f, "Its {of} connections")?,
            _ => write!(f, "{count} of its {of} connections")?,
        }
        match self.state {
            SocketState::Open | SocketState::Unanswered if self.is_through_proxy => {
                write!(f, " still went through HAProxy to {server}.")
            }
            SocketState::Open => write!(f, " still went to {server}."),
            SocketState::ClosedByPeer => write!(f, " had been closed by {server}."),
            SocketState::Connecting => write!(f, " tried to reach {server}, which did not answer."),
            SocketState::Retransmitting | SocketState::Unanswered => {
                write!(f, " hung on {server}, which did not answer.")
            }
        }?;
        match (self.state, self.given_up_at_s) {
            (SocketState::Connecting | SocketState::Retransmitting, Some(at_s)) => {
                write!(f, " Without an answer, the kernel waits until +{at_s:.0} s.")
            }
            _ => Ok(()),
        }
    }
}

impl fmt::Display for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::OldPrimary(node) => write!(f, "the old primary {node}"),
            Self::Standby(node) => write!(f, "the standby {node}"),
            Self::Node(node) => f.write_str(node),
            Self::Address(address) => address.fmt(f),
        }
    }
}
