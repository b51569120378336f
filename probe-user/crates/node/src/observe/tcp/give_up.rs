//! Computes when the kernel gives up on a socket whose peer is cut off. The rules are those of Linux's `net/ipv4/tcp_timer.c`.
//! All times are in seconds.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// What happens to a socket's packets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    Drop,
    /// An ICMP error answers them.
    Reject,
    Reset,
}

/// A socket of the program at one moment.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Socket {
    pub state: State,
    /// The time until its timer fires.
    pub timer: f64,
    /// `None` if netsplit may not look into the program.
    pub details: Option<Details>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum State {
    Connecting,
    Retransmitting,
    /// It has nothing to send.
    Idle,
    /// Another timer runs, such as that of a closed window.
    Other,
}

/// A socket's options and counters, and the settings of the host that apply to it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Details {
    pub user_timeout: Option<f64>,
    pub keepalive: Option<Keepalive>,
    pub syn_retries: u32,
    pub syn_linear_timeouts: u32,
    pub retries2: u32,
    /// The retransmission timeout with its back-off, and its limits.
    pub rto: f64,
    pub rto_min: f64,
    pub rto_max: f64,
    pub retransmits: u32,
    /// The keepalive probes that got no answer.
    pub probes: u32,
    /// The time since the peer's last packet.
    pub silence: f64,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Keepalive {
    pub idle: f64,
    pub interval: f64,
    pub count: u32,
}

/// When the kernel gives up.
#[derive(Clone, Copy, Debug, PartialEq, JsonSchema, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum GivesUp {
    /// The socket has no timer.
    Never,
    /// The program has no socket to the server, or netsplit cannot read it.
    Unknown,
    /// After these seconds from the fault.
    #[serde(untagged)]
    After(f64),
}

/// `TCP_RTO_MIN` and `TCP_TIMEOUT_INIT`.
pub(super) const RTO_MIN: f64 = 0.2;
const RTO_OF_SYN: f64 = 1.0;

/// The kernel's timer wheel rounds each timeout up, on average by this factor.
const ROUNDED: f64 = 1.025;

impl Socket {
    /// `now` is the time since the fault began.
    pub fn gives_up(&self, action: Action, now: f64) -> GivesUp {
        let Some(details) = &self.details else { return GivesUp::Unknown };
        let after_timer = match (self.state, action) {
            (State::Idle, _) => match details.keepalive {
                Some(keepalive) => details.of_probes(keepalive, self.timer, action),
                None => return GivesUp::Never,
            },
            (State::Other, _) => return GivesUp::Unknown,
            // On an open connection, an ICMP error is only a hint (RFC 1122, 4.2.3.9).
            (_, Action::Reset) | (State::Connecting, Action::Reject) => 0.0,
            (State::Connecting, _) => details.of_syns(),
            (State::Retransmitting, _) => details.of_data(),
        };
        GivesUp::After(((now + self.timer + after_timer) * 10.0).round() / 10.0)
    }
}

/// Each function returns the time from the timer's next firing to the end.
impl Details {
    fn of_syns(&self) -> f64 {
        let pause = |sent: u32| self.backed_off(RTO_OF_SYN, sent.saturating_sub(self.syn_linear_timeouts));
        let most = self.syn_retries + self.syn_linear_timeouts;
        self.of_retransmissions(pause, self.limit(RTO_OF_SYN, self.syn_retries), most)
    }

    fn of_data(&self) -> f64 {
        let first = (self.rto / f64::from(self.retransmits).exp2()).max(self.rto_min.min(self.rto));
        // The kernel's clock starts at the first retransmission.
        let pause = |sent: u32| if sent == 0 { 0.0 } else { self.backed_off(first, sent) };
        // The limit does not follow `tcp_rto_min_us`.
        self.of_retransmissions(pause, self.limit(RTO_MIN, self.retries2), u32::MAX)
    }

    /// `pause` returns the timeout after a number of retransmissions.
    fn of_retransmissions(&self, pause: impl Fn(u32) -> f64, limit: f64, most: u32) -> f64 {
        let at_timer = ROUNDED * (0..=self.retransmits).map(&pause).sum::<f64>();
        let (mut sent, mut elapsed) = (self.retransmits, at_timer);
        while sent < most && elapsed < self.user_timeout.unwrap_or(limit) {
            sent += 1;
            // Only `TCP_USER_TIMEOUT` shortens the last timeout.
            elapsed = (elapsed + ROUNDED * pause(sent)).min(self.user_timeout.unwrap_or(f64::MAX));
        }
        elapsed - at_timer
    }

    /// The kernel turns a number of retries into the time that they would take.
    fn limit(&self, first: f64, retries: u32) -> f64 {
        (0..=retries).map(|sent| self.backed_off(first, sent)).sum()
    }

    fn backed_off(&self, first: f64, times: u32) -> f64 {
        (first * f64::from(times).exp2()).min(self.rto_max)
    }

    fn of_probes(&self, keepalive: Keepalive, timer: f64, action: Action) -> f64 {
        let at_timer = self.silence + timer;
        let next_probe = at_timer.max(keepalive.idle);
        let probes = match self.user_timeout {
            _ if action == Action::Reset => 0.0,
            // It replaces the count, but one probe has to be out.
            Some(limit) => {
                ((limit - next_probe) / keepalive.interval).ceil().max(f64::from(self.probes == 0))
            }
            None => keepalive.count.saturating_sub(self.probes).into(),
        };
        next_probe - at_timer + probes * keepalive.interval
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a socket with Linux's defaults, at the moment of the fault.
    fn socket(state: State, has_keepalive: bool) -> Socket {
        let details = Details {
            user_timeout: None,
            keepalive: has_keepalive.then_some(Keepalive { idle: 7200.0, interval: 75.0, count: 9 }),
            syn_retries: 6,
            syn_linear_timeouts: 4,
            retries2: 15,
            rto: 0.204,
            rto_min: RTO_MIN,
            rto_max: 120.0,
            retransmits: 0,
            probes: 0,
            silence: 0.0,
        };
        Socket { state, timer: if state == State::Connecting { 1.0 } else { 0.2 }, details: Some(details) }
    }

    #[test]
    fn quick_retransmissions_do_not_shorten_the_user_timeout() {
        let usual = socket(State::Retransmitting, false);
        let details = Details {
            user_timeout: Some(20.0),
            rto: 4.096,
            rto_min: 0.005,
            retransmits: 9,
            ..usual.details.unwrap()
        };
        let computed = Socket { timer: 3.4, details: Some(details), ..usual }.gives_up(Action::Drop, 5.0);
        assert_eq!(computed, GivesUp::After(20.0));
    }

    #[test]
    fn the_defaults_give_the_times_of_the_kernels_manual() {
        for (state, action, expected) in [
            (State::Connecting, Action::Drop, 131.0),
            (State::Retransmitting, Action::Reject, 924.6),
            (State::Idle, Action::Drop, 7875.0),
            (State::Idle, Action::Reset, 7200.0),
        ] {
            let computed = socket(state, true).gives_up(action, 0.0);
            assert!(
                matches!(computed, GivesUp::After(it) if (1.0..1.04).contains(&(it / expected))),
                "{computed:?}"
            );
        }
        let idle = socket(State::Idle, false);
        assert_eq!(idle.gives_up(Action::Reset, 0.0), GivesUp::Never);
        assert_eq!(Socket { details: None, ..idle }.gives_up(Action::Drop, 0.0), GivesUp::Unknown);
    }
}
