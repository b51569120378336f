//! An agent's errors, as plain data.

use std::error::Error;

use serde::{Deserialize, Serialize};

use netsplit_core::{cluster::SshHost, cut::UnsupportedRule};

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
        if self.said.contains(host) {
            return self;
        }
        Self { said: format!("{host}: {}", self.said), ..self }
    }
}

#[cfg(test)]
mod tests {
    use std::io;

    use super::*;
    use netsplit_text::causes::chain;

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
