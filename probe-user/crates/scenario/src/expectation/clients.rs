//! The clients that an expectation about writes is about, and what they have lost together.

use super::{Evaluation, Evidence, ExpectationVerdict, Writer};
use netsplit_base::clock::BootInstant;
use netsplit_history::ClientHistory;
use netsplit_spec::{
    clients::{APP, BESIDE, client_in_words},
    policy::{Namer, Role},
};

/// The name that stands for each client that has outages, and for the lost writes of all.
const ALL: &str = "*";

/// The clients that an expectation is about.
pub(super) struct Selection<'e> {
    evidence: &'e Evidence<'e>,
    /// The name of one client, or [`ALL`].
    name: String,
    /// When the fault began.
    start: BootInstant,
    /// The selected clients that wrote.
    writers: Vec<&'e ClientHistory>,
}

impl<'e> Selection<'e> {
    pub(super) fn new(evidence: &'e Evidence<'e>, name: &str) -> Self {
        let name = with_role_resolved(evidence, name);
        let start = evidence.zero.map_or_default(|zero| evidence.history.start(zero));
        let mut writers: Vec<_> = evidence.history.clients.iter().collect();
        writers.retain(|client| !client.writes.is_empty() && (name == ALL || client.name == name));
        Self { evidence, name, start, writers }
    }

    /// Judges the client that waited longest. If it passes, another one decides whose outage came at the wrong time, or is unknown.
    pub(super) fn judge_outages(&self, judge: impl Fn(&Writer<'e>) -> Evaluation) -> Evaluation {
        let judge = |client| judge(&Writer::new(self.evidence, client, self.name == APP));
        let mut counted = self.writers.clone();
        counted.retain(|client| self.name != ALL || self.evidence.history.has_outages(client, self.start));
        let longest = counted.iter().max_by_key(|client| {
            let waits = client.waits().into_iter().map(|(_, wait)| wait);
            waits.filter(|wait| wait.seen_until > self.start).map(|wait| wait.length()).max()
        });
        // If the client did not write, `app` only gives the words of what was expected.
        let idle = ClientHistory::named(APP);
        let longest =
            longest.or(self.writers.first()).copied().or(self.evidence.history.client(APP)).unwrap_or(&idle);
        let found = judge(longest);
        if found.verdict != ExpectationVerdict::Pass {
            return self.naming(Some(longest), found);
        }
        let others: Vec<_> = counted.into_iter().map(|client| (client, judge(client))).collect();
        // A shorter outage can come at the wrong time, and a gap or a pause can hide a longer one.
        let mistimed =
            others.iter().find(|(_, own)| own.verdict == ExpectationVerdict::Fail && own.at_s.is_some());
        let hidden = others.iter().find(|(client, own)| {
            own.verdict == ExpectationVerdict::Error && (client.unseen.is_some() || client.is_beside())
        });
        if let Some((client, own)) = mistimed.or(hidden) {
            return self.naming(Some(client), own.clone());
        }
        self.naming(None, found)
    }

    /// Checks how many acknowledged writes the clients have lost together.
    pub(super) fn judge_losses(&self, at_least: u64, at_most: Option<u64>) -> Evaluation {
        let expected = match (at_least, at_most) {
            (_, Some(0)) => "no acknowledged write is lost".to_owned(),
            (0, Some(most)) => format!("at most {most} acknowledged writes are lost"),
            (least, None) => format!("at least {least} acknowledged writes are lost"),
            (least, Some(most)) => format!("{least} to {most} acknowledged writes are lost"),
        };
        let (history, writers) = (&self.evidence.history, || self.writers.iter());
        let lost: Option<u64> = writers().map(|client| Some(client.lost()?.len() as u64)).sum();
        let found = match lost.filter(|_| !self.writers.is_empty()) {
            None if self.writers.is_empty() && self.evidence.course.writes_lost.is_some() => {
                Evaluation::unknown(expected, "no client wrote")
            }
            None => Evaluation::unknown(expected, "the rows were not read back after the run"),
            // The real number can only be larger.
            Some(lost)
                if at_most.map_or(lost < at_least, |most| lost <= most)
                    && let Some(why) =
                        writers().find_map(|client| history.hides_losses(client, self.start)) =>
            {
                Evaluation::unknown(expected, format!("unknown: at least {lost} lost; {why}"))
            }
            Some(lost) => {
                let written: usize = writers().map(|client| client.acknowledged().count()).sum();
                let is_met = (at_least..=at_most.unwrap_or(u64::MAX)).contains(&lost);
                let read = history.client(APP).and_then(|app| app.rows.as_ref());
                let read_s = read.and_then(|(at, _)| self.evidence.seconds(*at));
                Evaluation::met(is_met, expected, format!("{lost} of {written} lost")).at(read_s)
            }
        };
        self.naming(None, found)
    }

    /// Says which clients were meant, unless that is the default. Of all clients, it also names the one that has decided.
    fn naming(&self, decisive: Option<&ClientHistory>, found: Evaluation) -> Evaluation {
        if self.name == APP {
            return found;
        }
        let meant = if self.name == ALL { "all clients" } else { &self.name };
        let expected = format!("{meant}: {}", found.expected);
        match decisive.filter(|_| self.name == ALL) {
            _ if self.writers.is_empty() => Evaluation::unknown(expected, "this client did not write"),
            Some(client) => {
                let observed = format!("for {}, {}", client_in_words(&client.name), found.observed);
                Evaluation { expected, observed, ..found }
            }
            None => Evaluation { expected, ..found },
        }
    }
}

/// Replaces the role in the name of a client beside a node: `beside-@leader` becomes `beside-pg1`. Other names stay as they are.
fn with_role_resolved(evidence: &Evidence<'_>, name: &str) -> String {
    if let Some(word) = name.strip_prefix(BESIDE)
        && let Some(role) = Role::known(word, Namer::Action)
        && let Some(node) = evidence.nodes_of(&role).pop()
    {
        return format!("{BESIDE}{node}");
    }
    name.to_owned()
}
