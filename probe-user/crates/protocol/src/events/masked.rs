//! Masks the secrets in an event.

use super::{Event, EventKind, Observation};
use netsplit_spec::secrets::Secrets;

impl Event {
    /// Returns the event without secrets. The judge finds the same in it.
    #[must_use]
    pub fn masked(mut self, secrets: &Secrets) -> Self {
        // Unlike the `text` of a log, this one has no words by which a run is judged.
        if let Observation::AppLine(change) = &mut self.observation {
            for line in change.before.iter_mut().chain([&mut change.after]) {
                line.text = secrets.in_message(&line.text).into_owned();
            }
        }
        let kind = self.kind();
        // These have only numbers and fixed words, under the keys of messages.
        if matches!(kind, EventKind::Lsn | EventKind::Replay | EventKind::Reverted) {
            return self;
        }
        match secrets.changed(&self, |masked| masked.kind() == kind) {
            Some(masked) => Self { observation: masked.observation, ..self },
            None => self,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::events::{
        AppCommand, AppEnded, AppExit, AppLine, ClientWrite, CommandResult, InsideState, LogEntry, NodeRole,
        OfKind, PortState, Source, Trouble, WalPosition, WriteOutcome,
    };
    use netsplit_spec::{application::Application, clients::Session, secrets::CONTAINER_STARTS};

    fn knowing(secret: &str) -> Secrets {
        let mut secrets = Secrets::default();
        secrets.add(secret);
        secrets
    }

    fn masked<T: OfKind>(secrets: &Secrets, payload: T) -> T {
        let event = Event::now(Some("pg1"), Source::System, Some(payload.clone()), payload);
        let event = event.masked(secrets);
        let change = T::change(&event.observation).expect("the same kind");
        assert_eq!((change.before.as_ref(), event.node.as_deref()), (Some(&change.after), Some("pg1")));
        change.after.clone()
    }

    #[test]
    fn all_free_text_of_an_event_is_masked() {
        let secrets = knowing("swordfish");
        let (said, shown) = (|| "denied: swordfish".to_owned(), || "denied: ***".to_owned());
        assert_eq!(masked(&secrets, Trouble(said())), Trouble(shown()));
        assert_eq!(masked(&secrets, NodeRole::Down(said())), NodeRole::Down(shown()));
        assert_eq!(masked(&secrets, PortState::Answers(said())), PortState::Answers(shown()));
        assert_eq!(masked(&secrets, InsideState::Refuses(said())), InsideState::Refuses(shown()));
        let write = |error| ClientWrite {
            error,
            ..ClientWrite::new("app", Session::Kept, 1, WriteOutcome::Failed, 1)
        };
        assert_eq!(masked(&secrets, write(Some(said()))), write(Some(shown())));
        let entry = |text: &str| LogEntry::foreign(text);
        assert_eq!(masked(&knowing("hunter2"), entry("conninfo hunter2")), entry("conninfo ***"));
    }

    #[test]
    fn a_secret_changes_no_word_by_which_a_run_is_judged() {
        let write = ClientWrite::new("app", Session::Kept, 3_000_148, WriteOutcome::Acknowledged, 1);
        let entry = LogEntry::foreign("promoted self to leader, postgres has timeline=1");
        let unseen = InsideState::Unseen { unseen: CONTAINER_STARTS.to_owned() };
        for secret in [
            "acknowledged",
            "times-out",
            "promoted",
            "postgres",
            "pg1",
            "1",
            "3000148",
            "container",
            "system",
        ] {
            let secrets = knowing(secret);
            assert_eq!(masked(&secrets, write.clone()), write);
            assert_eq!(masked(&secrets, entry.clone()), entry);
            assert_eq!(masked(&secrets, unseen.clone()), unseen);
            assert_eq!(masked(&secrets, PortState::TimesOut), PortState::TimesOut);
            assert_eq!(masked(&secrets, WalPosition("0/3000148".to_owned())).0, "0/3000148");
        }
    }

    #[test]
    fn a_scenario_still_finds_the_words_that_it_looks_for() {
        let mut secrets = knowing("scram-sha-256");
        secrets.add_scenario(
            "[[expect]]\nprints = 'scram'\n[[expect]]\nprints = 256\n[[expect]]\nprints = 'md5'",
        );
        let result = |output: &str| CommandResult {
            command: "show".to_owned(),
            exit: Some(0),
            output: output.to_owned(),
            said: String::new(),
        };
        let shown = result("*** (masked text has: 256) (masked text has: scram)");
        assert_eq!(masked(&secrets, result("scram-sha-256")), shown);
    }

    #[test]
    fn the_output_of_an_application_is_masked_and_its_name_is_not() {
        let mut secrets = Secrets::default();
        let file = "load = 'TOKEN=swordfish PGPASSWORD=shop x'";
        secrets.add_application(&Application::parse("shop.toml", "shop.toml".into(), file).unwrap());
        let (application, command, text) =
            ("shop".to_owned(), AppCommand::Load, "shop: bad swordfish".to_owned());
        let line = AppLine {
            application: application.clone(),
            command,
            text: text.clone(),
            left_out: 0,
            unquoted: None,
        };
        let ended = AppEnded { application, command, exit: AppExit::Code(1), last_lines: vec![text] };
        for event in
            [Event::now(None, Source::Log, None, line), Event::now(None, Source::Client, None, ended)]
        {
            assert!(serde_json::to_string(&event.masked(&secrets)).unwrap().contains("shop: bad ***"));
        }
    }
}
