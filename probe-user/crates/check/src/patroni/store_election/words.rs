//! The sentences about an election in etcd.

use super::{
    StoreElection,
    terms::{Term, Timeout},
};
use crate::causes::{Advice, Cause, Run, Subject, Witness, lasted};
use netsplit_base::clock::in_seconds;

pub(super) fn describe(election: &StoreElection<'_>, run: &Run<'_>) -> Cause {
    let (holder, cost) = (&election.holder.name, election.cost_in_words());
    let what = format!("An election in etcd kept the leader key of {holder} for {cost} longer.");
    let value = match election.timeout {
        Some(Timeout { machine, length }) => format!("{} on {machine}", in_seconds(length.as_secs_f64())),
        None => "its value was not seen".to_owned(),
    };
    let because = format!(
        "{} at {}. That election started the key's `ttl` again, plus etcd's `election-timeout` ({value}), and cost {cost}.",
        election.leaders_in_words(),
        run.when(election.terms.elected)
    );
    let events = vec![witness(election.terms.before, run), witness(election.terms.after, run)];
    Cause::new("etcd-election", Subject::Outage, what, because, events)
        .holding(&[holder], election.terms.lost..election.until)
}

fn witness(term: Term<'_>, run: &Run<'_>) -> Witness {
    let [_, shows] = term.event.observation.in_words();
    run.witness(term.event, shows)
}

impl StoreElection<'_> {
    /// Returns how much longer the key stayed, such as `about 12.3 s`.
    pub(crate) fn cost_in_words(&self) -> String {
        let bound = if self.has_renewal { "about" } else { "at least" };
        format!("{bound} {}", lasted(self.costs_from(), self.until))
    }

    fn leaders_in_words(&self) -> String {
        let new = self.terms.after.leader;
        let elected = new.unwrap_or("a leader");
        match self.terms.before.leader {
            Some(old) if new == Some(old) => format!("etcd elected its leader {old} again"),
            Some(old) if old == self.holder.name => format!("{old} also led etcd, which elected {elected}"),
            Some(old) => format!("{old} led etcd, which elected {elected}"),
            None => format!("etcd elected {elected}"),
        }
    }
}

pub(super) fn advise_the_default_timeout() -> Advice {
    Advice {
        setting: "election-timeout=1000".to_owned(),
        effect: "is etcd's default, with `heartbeat-interval=100`. Set both on every member. A disk or a network that stalls for 1 s \
            can then cause an election."
            .to_owned(),
        // A comparison does not choose which member leads etcd.
        command: None,
    }
}
