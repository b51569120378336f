//! A member of etcd that came back, and deposed etcd's leader.
//!
//! Without pre-vote, a member that is cut off starts one election after another, and each raises its term. When it is back, the leader sees
//! the higher term and steps down. etcd then answers no request until it has elected again.

use crate::{
    causes::{Cause, Run, Subject, earlier, later},
    patroni::{
        log,
        store_election::{TO_NOTICE, Term, terms_until},
    },
};
use netsplit_base::clock::BootInstant;
use netsplit_history::patroni::{Decision, Demotion};
use netsplit_protocol::events::{Event, FaultEnded, LastingFault, ServerLine};

/// The seconds within which the members connect again after a fault. TCP can wait that long before it sends again.
const TO_RECONNECT: u64 = 30;

pub(crate) fn by_a_returning_member(run: &Run<'_>) -> Option<Cause> {
    let deposition = Deposition::find(run)?;
    let first_phase = run.longest_phase(|phase| phase.from == run.phases[0].from);
    Some(describe(&deposition, run).in_part(first_phase))
}

/// An election in etcd that a returning member caused, at the beginning of the outage.
struct Deposition<'r> {
    member: Return<'r>,
    before: Term<'r>,
    after: Term<'r>,
    /// The line in which the member, still cut off, started an election with a term above the leader's.
    candidacy: &'r Event,
    /// The primary that then took its leader key for lost. A demotion for lack of the DCS is a cause of its own.
    demoted: Option<&'r str>,
}

/// The moment at which a machine could reach the other members again.
#[derive(Clone, Copy)]
struct Return<'r> {
    machine: &'r str,
    lost: BootInstant,
    at: BootInstant,
}

impl<'r> Deposition<'r> {
    fn find(run: &'r Run<'r>) -> Option<Self> {
        let outage = run.outage()?;
        let timings = run.environment.timings;
        // Patroni demotes at the end of the round in which its requests fail.
        let first_moment = earlier(outage.begin, timings.loop_wait + timings.retry_timeout);
        for pair in terms_until(run, later(outage.seen_until, TO_NOTICE)).windows(2) {
            let (before, after) = (pair[0], pair[1]);
            let elected = after.event.boot_ns;
            if elected < first_moment {
                continue;
            }
            for member in returns(run) {
                let is_just_back = member.at <= later(outage.begin, 1)
                    && (member.at..later(member.at, TO_RECONNECT)).contains(&elected);
                if is_just_back && let Some(candidacy) = member.candidacy_above(run, before.number) {
                    let demoted = demoted_without_key(run, member.at, later(outage.seen_until, TO_NOTICE));
                    return Some(Self { member, before, after, candidacy, demoted });
                }
            }
        }
        None
    }
}

fn demoted_without_key<'r>(run: &Run<'r>, from: BootInstant, to: BootInstant) -> Option<&'r str> {
    let leader = run.view(from).holder()?.to_owned();
    let mut lines = log(run).filter(|line| line.node == leader && (from..=to).contains(&line.at()));
    Some(lines.find(|line| line.decision() == Some(Decision::Demoted(Demotion::KeyLost)))?.node)
}

/// Returns the ends of the times in which a machine had a link down, or a cut kept its member from a majority.
fn returns<'r>(run: &'r Run<'r>) -> Vec<Return<'r>> {
    let mut returns = Vec::new();
    for (event, ended) in run.all::<FaultEnded>() {
        if let (LastingFault::Link(_), Some(machine)) = (&ended.fault, &event.node) {
            returns.push(Return { machine, lost: ended.since, at: event.boot_ns });
        }
    }
    for cut in &run.history.layout.cuts {
        let hosts = run.history.layout.hosts.iter();
        for host in hosts.filter(|host| run.is_cut_from_the_store(&host.name, cut.from)) {
            returns.push(Return { machine: &host.name, lost: cut.from, at: cut.to });
        }
    }
    returns
}

impl Return<'_> {
    /// Returns the line in which the machine's member became a candidate above this term while it was away. With pre-vote, a member
    /// that is alone only becomes a "pre-candidate".
    fn candidacy_above<'r>(&self, run: &Run<'r>, term: u64) -> Option<&'r Event> {
        let mut lines = run.of::<ServerLine>(self.machine).filter(|(event, _)| event.boot_ns >= self.lost);
        let (event, _) =
            lines.find(|(_, line)| term_of_candidacy(&line.text).is_some_and(|own| own > term))?;
        (event.boot_ns <= later(self.at, TO_NOTICE)).then_some(event)
    }
}

/// Reads a line of Raft such as `5ffda1de980a4a8c became candidate at term 7`, also inside JSON.
fn term_of_candidacy(line: &str) -> Option<u64> {
    let (_, rest) = line.split_once(" became candidate at term ")?;
    rest.split(|letter: char| !letter.is_ascii_digit()).next()?.parse().ok()
}

fn describe(deposition: &Deposition<'_>, run: &Run<'_>) -> Cause {
    let Deposition { member: Return { machine, at, .. }, before, after, candidacy, demoted } = *deposition;
    let leader = before.leader.map_or_else(String::new, |leader| format!(" {leader}"));
    let what = format!("The member of etcd on {machine} deposed etcd's leader{leader}.");
    let demotion = demoted.map_or_else(String::new, |node| {
        format!(" Patroni then demoted {node}, because it did not see its leader key.")
    });
    let because = format!(
        "The member of etcd on {machine} came back with a higher term, as one does without `pre-vote`, and deposed etcd's \
         leader{leader}.{demotion}"
    );
    let events = vec![
        run.witness(candidacy, format!("etcd on {machine} raises its term above {}", before.number)),
        run.witness(after.event, format!("etcd has a leader in term {}", after.number)),
    ];
    Cause::new("etcd-leader-deposed", Subject::Outage, what, because, events)
        .holding(&[machine], at..after.event.boot_ns)
}

#[test]
fn a_candidate_has_a_term_and_a_pre_candidate_has_none() {
    for (line, term) in [
        ("raft2027/01/04 09:20:29 INFO: 5ffda1de980a4a8c became candidate at term 17", Some(17)),
        (r#"{"level":"info","msg":"5ffda1de980a4a8c became candidate at term 4"}"#, Some(4)),
        ("5ffda1de980a4a8c became pre-candidate at term 4", None),
    ] {
        assert_eq!(term_of_candidacy(line), term, "{line}");
    }
}
