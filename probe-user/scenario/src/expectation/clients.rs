//! Expectations about the writes of other clients than `app`.
//!
//! The functions in `writes` know only `app`. So netsplit makes a record in which the chosen client is `app`, and evaluates that.

use super::{Evaluation, Evidence, ExpectationVerdict};
use netsplit_model::{
    clients::{BESIDE, client_in_words},
    clock::BootInstant,
    events::EventKind,
    policy::{Namer, Role},
};
use netsplit_record::{ClientHistory, History, as_app};

/// The name that stands for each client that has outages, and for the lost writes of all.
const ALL: &str = "*";

/// Evaluates an expectation about writes for the client with this name, or for [`ALL`]. `evaluate` evaluates it for `app`.
pub(super) fn of_client(
    evidence: &Evidence<'_>,
    name: &str,
    is_about_losses: bool,
    evaluate: impl Fn(&Evidence<'_>) -> Evaluation,
) -> Evaluation {
    let name = with_role_resolved(evidence, name);
    let history = evidence.history();
    let selection = Selection::of(evidence, &history, &name);
    let found = match selection.longest_waiting() {
        None => Evaluation::unknown(evaluate(evidence).expected, "this client did not write"),
        Some(client) if is_about_losses => selection.evaluate_losses(client, &evaluate),
        Some(client) => selection.evaluate_outages(client, &evaluate),
    };
    let name = if name == ALL { "all clients" } else { &name };
    Evaluation { expected: format!("{name}: {}", found.expected), ..found }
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

/// The clients that an expectation is about.
struct Selection<'a> {
    evidence: &'a Evidence<'a>,
    history: &'a History,
    /// When the fault began.
    start: BootInstant,
    /// Whether the expectation names [`ALL`].
    is_all: bool,
    /// The selected clients that wrote.
    writers: Vec<&'a ClientHistory>,
    /// The writers whose outages count. Those of a client that is named always count.
    with_outages: Vec<&'a ClientHistory>,
}

impl<'a> Selection<'a> {
    fn of(evidence: &'a Evidence<'a>, history: &'a History, name: &str) -> Self {
        let start = evidence.zero.map(|zero| history.start(zero)).unwrap_or_default();
        let is_all = name == ALL;
        let mut writers: Vec<&ClientHistory> = history.clients.iter().collect();
        writers.retain(|client| !client.writes.is_empty() && (is_all || client.name == name));
        let mut with_outages = writers.clone();
        if is_all {
            with_outages.retain(|client| history.has_outages(client, start));
        }
        Self { evidence, history, start, is_all, writers, with_outages }
    }

    /// Returns the client that waited longest for an acknowledgement. Returns the first writer if the outages of none count.
    fn longest_waiting(&self) -> Option<&'a ClientHistory> {
        let longest = self.with_outages.iter().max_by_key(|client| {
            let waits = client.waits().into_iter().map(|(_, wait)| wait);
            waits.filter(|wait| wait.seen_until > self.start).map(|wait| wait.length()).max()
        });
        longest.or(self.writers.first()).copied()
    }

    /// Evaluates the record of one client, with the acknowledged and the lost writes of all writers.
    fn evaluate_losses(
        &self,
        client: &ClientHistory,
        evaluate: impl Fn(&Evidence<'_>) -> Evaluation,
    ) -> Evaluation {
        let mut events = as_app(&self.evidence.events, client);
        // The history knows which gaps can hide losses.
        events.retain(|event| event.kind() != EventKind::Gap);
        let mut evidence = Evidence::new(&events, self.evidence.scope.timings);
        let acknowledged = self.writers.iter().map(|writer| writer.acknowledged().count() as u64);
        evidence.metrics.writes_acknowledged = Some(acknowledged.sum());
        evidence.metrics.writes_lost = self.lost_writes();
        evidence.hidden_losses =
            self.writers.iter().find_map(|writer| self.history.hides_losses(writer, self.start));
        evaluate(&evidence)
    }

    /// Returns how many writes the writers lost together. `None` if that is unknown for one of them.
    fn lost_writes(&self) -> Option<u64> {
        let mut lost = 0;
        for writer in &self.writers {
            lost += self.history.lost_by(writer)?.len() as u64;
        }
        Some(lost)
    }

    /// Evaluates the client that waited longest. If it passes, the first client whose result is unknown decides instead.
    fn evaluate_outages(
        &self,
        longest_waiting: &ClientHistory,
        evaluate: impl Fn(&Evidence<'_>) -> Evaluation,
    ) -> Evaluation {
        let found = self.evaluate_client(longest_waiting, &evaluate);
        if found.verdict != ExpectationVerdict::Pass {
            return self.naming(longest_waiting, found);
        }
        for client in &self.with_outages {
            // A gap or a pause of another client can hide a longer outage.
            if client.unseen.is_some() || client.is_beside() {
                let of_other = self.evaluate_client(client, &evaluate);
                if of_other.verdict == ExpectationVerdict::Error {
                    return self.naming(client, of_other);
                }
            }
        }
        found
    }

    fn evaluate_client(
        &self,
        client: &ClientHistory,
        evaluate: impl Fn(&Evidence<'_>) -> Evaluation,
    ) -> Evaluation {
        let events = as_app(&self.evidence.events, client);
        evaluate(&Evidence::new(&events, self.evidence.scope.timings))
    }

    /// Adds which client was observed, unless the expectation names it.
    fn naming(&self, client: &ClientHistory, found: Evaluation) -> Evaluation {
        if !self.is_all {
            return found;
        }
        Evaluation { observed: format!("for {}, {}", client_in_words(&client.name), found.observed), ..found }
    }
}
