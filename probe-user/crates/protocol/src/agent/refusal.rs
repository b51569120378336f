//! An agent's errors, as plain data.

use std::error::Error;

use serde::{Deserialize, Serialize};

use crate::cut::UnsupportedRule;
use netsplit_spec::cluster::SshHost;

/// Why an agent did not carry out a request, with the causes.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
#[error("{said}")]
pub struct Refused {
    pub reason: RefusalReason,
    /// What failed, in words.
    pub said: String,
    #[source]
    pub cause: Option<Box<Refused>>,
}

/// The kind of reason why a request was not carried out.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RefusalReason {
    /// The host lacks something.
    Host,
    /// The network namespace to work in cannot be entered.
    #[serde(rename = "place")]
    Namespace,
    /// No host can meet the request.
    Request,
    /// No backend can enforce a rule as it is written.
    Rule(UnsupportedRule),
    /// The cut is not in force.
    NoSuchCut,
    /// No node has that name; nothing was done.
    NoSuchNode,
    /// The controller no longer wanted the answer.
    Interrupted,
    /// Another controller changes the host's cuts, and the request was not to wait for it.
    Busy,
    /// The host does not answer, and its watchdog may have reset it, or it is a pod that starts, or the network has just failed. It is
    /// expected to answer again.
    Reset,
}

impl Refused {
    /// Makes a refusal without a cause.
    pub fn of(reason: RefusalReason, said: String) -> Self {
        Self { reason, said, cause: None }
    }

    /// Makes a refusal from an error and all its causes.
    pub fn because(reason: RefusalReason, error: &(dyn Error + 'static)) -> Self {
        let cause = error.source().map(|cause| Box::new(Self::because(reason.clone(), cause)));
        Self { reason, said: error.to_string(), cause }
    }

    /// Adds the host that refuses to the words, unless they name it.
    #[must_use]
    pub fn by(self, host: &SshHost) -> Self {
        self.by_name(&host.to_string())
    }

    /// Does the same for a host of any kind, by its name.
    #[must_use]
    pub fn by_name(self, host: &str) -> Self {
        if names(&self.said, host) {
            return self;
        }
        Self { said: format!("{host}: {}", self.said), ..self }
    }
}

/// Returns whether a text has a host's whole name. A name of only letters, such as `a` or `primary`, can also be a word of the text. It counts
/// only beside a colon, as in `ssh:primary`, or as the first word, unless that is the article.
fn names(text: &str, host: &str) -> bool {
    let is_in_a_name = |sign: char| sign.is_alphanumeric() || sign == '-' || sign == '_';
    let can_be_a_word = host.chars().all(char::is_alphabetic);
    text.match_indices(host).any(|(place, _)| {
        let (before, after) = (&text[..place], &text[place + host.len()..]);
        let is_whole = !before.ends_with(is_in_a_name) && !after.starts_with(is_in_a_name);
        let is_subject = before.is_empty() && host != "a";
        is_whole && (!can_be_a_word || is_subject || before.ends_with(':') || after.starts_with(':'))
    })
}

#[cfg(test)]
mod tests {
    use std::io;

    use super::*;
    use netsplit_base::errors::chain;

    #[test]
    fn a_refusal_names_its_host_once() {
        let host: SshHost = "dba@db1".parse().unwrap();
        for (said, words) in [
            ("no BPF", "dba@db1: no BPF"),
            ("dba@db1: no BPF", "dba@db1: no BPF"),
            ("ssh:dba@db1 has no BPF", "ssh:dba@db1 has no BPF"),
        ] {
            assert_eq!(Refused::of(RefusalReason::Host, said.to_owned()).by(&host).said, words);
        }
    }

    #[test]
    fn a_word_or_a_longer_name_is_not_the_name_of_a_host() {
        for (host, said, is_added) in [
            ("a", "a cut is in force; revert a cut first", true),
            ("primary", "there is no primary", true),
            ("primary", "primary has not answered for 5 s", false),
            ("db", "ssh:db2 has no BPF", true),
            ("10.0.0.1", "10.0.0.12 gives no answer", true),
            ("db1", "db1-old gives no answer", true),
            ("a", "a: no BPF", false),
            ("a", "ssh:a has no BPF", false),
            ("db1", "cannot reach db1", false),
        ] {
            let expected = if is_added { format!("{host}: {said}") } else { said.to_owned() };
            assert_eq!(Refused::of(RefusalReason::Host, said.to_owned()).by_name(host).said, expected);
        }
    }

    #[derive(Debug, thiserror::Error)]
    #[error("the datapath failed")]
    struct Outer(#[source] io::Error);

    #[test]
    fn a_refusal_keeps_its_causes_over_a_wire() {
        let refused = Refused::because(RefusalReason::Host, &Outer(io::Error::other("no BPF")));
        let text = serde_json::to_string(&refused).unwrap();
        let read: Refused = serde_json::from_str(&text).unwrap();
        assert_eq!(read, refused);
        assert_eq!(
            chain(&read).map(ToString::to_string).collect::<Vec<_>>(),
            ["the datapath failed", "no BPF"]
        );
    }
}
