//! Lets the agents read and try a cluster's paths, for `netsplit paths` and `netsplit doctor`.

use std::collections::{BTreeMap, BTreeSet};

use netsplit_base::{errors::in_a_line, threads::at_once};
use netsplit_paths::{KnownCluster, Need, PathsResult, as_first_try, judge, needs, whole_logins};
use netsplit_protocol::{
    agent::{Agent, Refused, Request, TO_THE_END},
    paths::{Attempt, Handshake, MachineFacts, Outcome, Password, Tried},
};
use netsplit_spec::{
    cluster::{Node, Target},
    secrets::KNOWN,
};

/// What the attempts of each machine have met.
struct Trials<'t> {
    machines: &'t [Node],
    agent: &'t dyn Agent,
    outcomes: BTreeMap<String, BTreeMap<Attempt, Vec<Tried>>>,
}

/// `away` has the hosts that the agent could not reach.
pub(crate) fn check(mut cluster: KnownCluster, agent: &dyn Agent, away: &[(Target, Refused)]) -> PathsResult {
    let machines = cluster.machines().to_vec();
    let with_passwords = cluster.completes_logins;
    let read = at_once(&machines, |machine| {
        if let Some((_, why)) = away.iter().find(|(host, _)| *host == machine.transport) {
            return Err(why.clone());
        }
        let connects = cluster.connects_on(&machine.name);
        agent.call::<Box<MachineFacts>>(
            Request::ReadMachine { machine: Box::new(machine.clone()), connects, with_passwords },
            TO_THE_END,
        )
    });
    for (machine, facts) in machines.iter().zip(read) {
        cluster.learn(&machine.name, facts.map(|facts| *facts).map_err(|why| in_a_line(&why)));
    }

    let mut needs = needs(&cluster);
    let mut trials = Trials { machines: &machines, agent, outcomes: BTreeMap::new() };
    trials.try_all(&needs.iter().collect::<Vec<_>>());
    if cluster.completes_logins {
        let logins = whole_logins(&cluster, &needs, &|need| trials.of(need));
        for same in by_password(&logins).values() {
            trials.log_in(&cluster, same);
        }
        needs.extend(logins);
    }
    let mut result = judge(&cluster, needs, &|need| trials.of(need));
    let secrets = KNOWN.now();
    for path in &mut result.paths {
        path.seen = secrets.in_data(path.seen.take());
    }
    let warnings = result.warnings.iter_mut().map(|warning| &mut warning.text);
    for text in warnings.chain(result.not_checked.iter_mut().map(|unchecked| &mut unchecked.text)) {
        *text = secrets.in_text(text).into_owned();
    }
    result
}

fn by_password(logins: &[Need]) -> BTreeMap<(&str, Option<&Password>), Vec<&Need>> {
    let mut all: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for need in logins {
        if let Some(Attempt { handshake: Handshake::WholeLogin { login, password }, .. }) = &need.attempt {
            all.entry((login.user.as_str(), password.as_ref())).or_default().push(need);
        }
    }
    all
}

impl Trials<'_> {
    /// Returns no outcome if the need was not tried.
    fn of(&self, need: &Need) -> Vec<Tried> {
        let of_machine = self.outcomes.get(&need.from);
        let found = of_machine.zip(need.attempt.as_ref()).and_then(|(all, attempt)| all.get(attempt));
        found.cloned().unwrap_or_default()
    }

    /// Makes each different attempt once, all at the same time.
    fn try_all(&mut self, needs: &[&Need]) {
        let tried = at_once(self.machines, |machine| {
            let new = needs.iter().filter(|need| need.from == machine.name && self.of(need).is_empty());
            try_from(machine, new.filter_map(|need| need.attempt.clone()).collect(), self.agent)
        });
        for (machine, outcomes) in self.machines.iter().zip(tried) {
            self.outcomes.entry(machine.name.clone()).or_default().extend(outcomes);
        }
    }

    /// Tries the logins of one password, so that it fails only once at a server that refuses it, and only once if it is wrong.
    fn log_in(&mut self, cluster: &KnownCluster, logins: &[&Need]) {
        let mut servers = BTreeSet::new();
        let mut first_at_each = logins.to_vec();
        first_at_each.retain(|need| servers.insert((&need.to, need.port)));
        if !self.has_right_password(cluster, &first_at_each) {
            return;
        }
        self.try_all(&first_at_each);
        for need in first_at_each {
            if !matches!(
                self.outcome(need),
                Some(
                    Outcome::Arrived(_)
                        | Outcome::Denied(_)
                        | Outcome::ForbiddenMethod(_)
                        | Outcome::NoSession(_)
                )
            ) {
                servers.remove(&(&need.to, need.port));
            }
        }
        let mut rest = logins.to_vec();
        rest.retain(|need| servers.contains(&(&need.to, need.port)));
        self.try_all(&rest);
    }

    /// Tries the logins one after the other, until a server has accepted or refused their password.
    fn has_right_password(&mut self, cluster: &KnownCluster, logins: &[&Need]) -> bool {
        for need in logins {
            let first = as_first_try(cluster, need);
            self.try_all(&[&first]);
            let tried = self.of(&first);
            let (Some(attempt), Some(outcome)) = (&need.attempt, self.outcome(&first)) else { continue };
            self.outcomes.entry(need.from.clone()).or_default().insert(attempt.clone(), tried);
            if attempt.failed_login(&outcome).is_some() {
                return false;
            }
            if matches!(outcome, Outcome::Arrived(_)) {
                return true;
            }
        }
        false
    }

    fn outcome(&self, need: &Need) -> Option<Outcome> {
        self.of(need).pop().map(|tried| tried.outcome)
    }
}

fn try_from(machine: &Node, attempts: BTreeSet<Attempt>, agent: &dyn Agent) -> BTreeMap<Attempt, Vec<Tried>> {
    if attempts.is_empty() {
        return BTreeMap::new();
    }
    let request = Request::TryPaths {
        machine: Box::new(machine.clone()),
        attempts: attempts.iter().cloned().collect(),
    };
    let outcomes: Vec<Vec<Tried>> = agent
        .call(request, TO_THE_END)
        .unwrap_or_else(|why| vec![vec![Outcome::Unknown(in_a_line(&why)).into()]; attempts.len()]);
    attempts.into_iter().zip(outcomes).collect()
}
