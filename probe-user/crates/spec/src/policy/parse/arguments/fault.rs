//! Reads what the options of a rule do to packets: `--with`, and its short forms such as `--delay`.

use super::{
    super::{rule, term::Term},
    RuleOptions,
};
use crate::{
    document::{self, Rejected},
    policy::{
        Action, Delay, Exceptions,
        narrow::{Narrowing, Probability},
    },
};

/// The part of a rule that does not name its traffic.
#[derive(Clone)]
pub(super) struct Fault {
    pub(super) action: Option<Action>,
    pub(super) narrowing: Narrowing,
    pub(super) delay: Option<Delay>,
    pub(super) except: Exceptions,
    /// `None` if it is not given.
    pub(super) all_addresses: Option<bool>,
    pub(super) may_be_idle: bool,
}

impl RuleOptions {
    /// Returns one fault, or two if `--loss` stands beside one that lets packets pass. The packets that are not lost meet the second.
    pub(super) fn faults(&self) -> Result<Vec<Fault>, Rejected> {
        let mut fault = self.read_keys()?;
        let Some(share) = &self.loss else { return Ok(vec![fault]) };
        let mut loss = Fault { action: Some(Action::Drop), delay: None, ..fault.clone() };
        loss.narrowing.probability = read_loss(share)?;
        if fault.delay.is_none() && fault.action.is_none_or(|action| action == Action::Drop) {
            return Ok(vec![loss]);
        }
        if fault.action.is_some_and(Action::stops) && fault.narrowing.probability.is_none() {
            fault.narrowing.probability = loss.narrowing.probability;
            return Ok(vec![fault]);
        }
        // With one seed, the second rule would repeat the choices of the first.
        fault.narrowing.seed = None;
        Ok(vec![loss, fault])
    }

    /// Returns the short forms as they were typed.
    pub(super) fn link_options(&self) -> Vec<String> {
        let mut typed = Vec::new();
        for (option, value) in [
            ("--delay", &self.delay),
            ("--jitter", &self.jitter),
            ("--rate", &self.rate),
            ("--loss", &self.loss),
        ] {
            typed.extend(value.iter().map(|value| format!("{option} {value}")));
        }
        if self.pull_cable {
            typed.push("--pull-cable".to_owned());
        }
        typed
    }

    fn read_keys(&self) -> Result<Fault, Rejected> {
        let mut keys: Vec<_> = self.with.iter().map(|field| document::with_quotes(field)).collect();
        match (&self.delay, &self.jitter) {
            (Some(time), Some(jitter)) => {
                keys.push(format!("delay = {{ time = {time:?}, jitter = {jitter:?} }}"));
            }
            (Some(time), None) => keys.push(format!("delay = {time:?}")),
            (None, _) => {}
        }
        keys.extend(self.rate.iter().map(|rate| format!("rate = {rate:?}")));
        if self.pull_cable {
            keys.push("pull_cable = true".to_owned());
        }
        let source = if keys.len() == self.with.len() { "--with" } else { "the options" };
        document::read(source, &keys.join("\n"), |table| {
            let narrowing = Narrowing::read(&table);
            let delay = Delay::read_keys(&table).map(|read| read.map(|(delay, _)| delay));
            let except = Exceptions::read(&table, "except");
            let all_addresses = rule::all_addresses(&table);
            let may_be_idle = rule::may_be_idle(&table);
            table.finish();
            let (narrowing, delay) = (narrowing?, delay?);
            let action = self.action.or(implied_action(&narrowing, delay));
            Ok(Fault {
                action,
                narrowing,
                delay,
                except: except?.value,
                all_addresses: all_addresses?,
                may_be_idle: may_be_idle?,
            })
        })
    }
}

fn implied_action(narrowing: &Narrowing, delay: Option<Delay>) -> Option<Action> {
    match delay {
        Some(delay) if delay.throttle.is_some() => Some(Action::Throttle),
        Some(_) => Some(Action::Delay),
        None if narrowing.pulls_cable() => Some(Action::Drop),
        None => None,
    }
}

/// Returns `None` for all packets. The sign is required, because netem takes 0.5 for half a percent, and `probability` for a half.
fn read_loss(share: &str) -> Result<Option<Probability>, Rejected> {
    document::read("the options", &format!("loss = {share:?}"), |table| {
        let value = table.required("loss", "")?;
        let percent = share.strip_suffix('%').and_then(|number| number.trim().parse::<f64>().ok());
        if percent == Some(100.0) {
            return Ok(None);
        }
        match percent.and_then(|percent| Probability::new(percent / 100.0)) {
            Some(probability) => Ok(Some(probability)),
            None => Err(value.refuse(
                "--loss takes a percentage",
                "has no % sign, or is not above 0 and at most 100",
                "write --loss 5% for five packets of a hundred",
            )),
        }
    })
}
