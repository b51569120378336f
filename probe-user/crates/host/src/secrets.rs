//! The secrets that only this agent knows: those of its host's configuration files. The controller cannot mask them, so the agent does.

use std::io::{self, Write};

use serde_json::Value;

use crate::{PatroniConfig, is_here};
use netsplit_protocol::{
    agent::{Answer, Refused},
    events::{CommandResult, EventSink, Observation},
};
use netsplit_spec::{
    cluster::Inventory,
    secrets::{KNOWN, KnownSecrets, SecretDigests, Secrets},
};

static OWN: KnownSecrets = KnownSecrets::new();

/// Notes a password that the agent has read on its host.
pub fn learn_password(password: &str) {
    OWN.learn(|secrets| secrets.add(password));
}

/// Notes the passwords in Patroni's configuration.
pub(crate) fn learn_config(config: &Value) {
    OWN.learn(|secrets| add_setting(secrets, "", config));
}

fn add_setting(secrets: &mut Secrets, key: &str, value: &Value) {
    let text = match value {
        Value::Object(all) => return all.iter().for_each(|(key, it)| add_setting(secrets, key, it)),
        Value::Array(all) => return all.iter().for_each(|it| add_setting(secrets, key, it)),
        Value::String(text) => text.clone(),
        Value::Number(number) => number.to_string(),
        Value::Bool(_) | Value::Null => return,
    };
    match key {
        "name" | "scope" | "username" => secrets.add_name(&text),
        "auth" | "token" => secrets.add_variable(key, &text),
        _ if key.ends_with("password") => secrets.add(&text),
        _ => {
            secrets.add_connect(&text);
            // Such as a callback, or `archive_command`.
            secrets.add_script(&text);
        }
    }
}

/// Returns the digests of the passwords of this host's Patronis.
pub fn digests(cluster: &Inventory) -> SecretDigests {
    for node in cluster.nodes.iter().filter(|node| is_here(&node.transport)) {
        // The observers report a configuration that cannot be read.
        let _ = PatroniConfig::of(node);
    }
    OWN.now().digests()
}

/// Returns a sink that masks each event, and passes it on.
pub fn masking(sink: EventSink) -> EventSink {
    EventSink::to(move |event| {
        // The controller has sent this text, and knows the result by it.
        let command = event.after::<CommandResult>().map(|result| result.command.clone());
        let mut event = event.masked(&OWN.now());
        if let (Observation::Command(change), Some(command)) = (&mut event.observation, command) {
            for result in change.before.iter_mut().chain([&mut change.after]) {
                result.command.clone_from(&command);
            }
        }
        sink.send(event);
    })
}

/// Masks the answers that have words of other programs. The others are data that the controller works with.
pub fn masked(answer: Result<Answer, Refused>) -> Result<Answer, Refused> {
    let secrets = OWN.now();
    match answer {
        Ok(
            words @ (Answer::NodeRoles(_) | Answer::Findings(_) | Answer::Outcome(_) | Answer::PutBack(_)),
        ) => Ok(secrets.in_data(words)),
        Ok(data) => Ok(data),
        Err(refused) => Err(secrets.in_data(refused)),
    }
}

/// The writer of netsplit's own log. It masks each entry, and writes it to stderr.
#[derive(Debug)]
pub struct MaskedLog;

impl Write for MaskedLog {
    /// The formatter passes each entry as a whole.
    fn write(&mut self, entry: &[u8]) -> io::Result<usize> {
        let text = String::from_utf8_lossy(entry);
        io::stderr().write_all(OWN.now().in_message(&KNOWN.now().in_message(&text)).as_bytes())?;
        Ok(entry.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        io::stderr().flush()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use serde_json::json;

    use super::*;
    use netsplit_protocol::{
        agent::{CheckResult, RefusalReason},
        events::{Event, Source},
    };

    #[test]
    fn the_passwords_of_patroni_s_configuration_do_not_leave_the_agent() {
        learn_config(&json!({
            "restapi": {"auth": "admin:of-rest-1"},
            "etcd3": {"url": "https://root:of-etcd-2@a"},
            "postgresql": {"authentication": {"rewind": {"username": "rewinder", "password": "of-rewind-3"}}},
        }));
        let (said, shown) = ("rewinder: of-rest-1 of-etcd-2 of-rewind-3", "rewinder: *** *** ***");
        let refused = |said: &str| Err(Refused::of(RefusalReason::Host, said.to_owned()));
        assert_eq!(masked(refused(said)), refused(shown));
        let found = |seen: &str| Ok(Answer::Findings(vec![CheckResult::works("x", seen.to_owned())]));
        assert_eq!(masked(found(said)), found(shown));

        let result = |text: &str| CommandResult {
            command: "login of-rest-1".to_owned(),
            exit: Some(1),
            output: text.to_owned(),
            said: text.to_owned(),
        };
        let (sender, events) = mpsc::channel();
        masking(EventSink::new(sender)).send(Event::now(None, Source::System, None, result(said)));
        assert_eq!(events.recv().expect("an event").after(), Some(&result(shown)));
    }
}
