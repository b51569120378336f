//! What a controller does if `sudo -n` refuses to start an agent: it gives sudo the operator's password, or explains the refusal.
//!
//! **Invariant: the password is only in this process's memory, and in the SSH connection.** It is sent only after sudo has asked for it.

mod ask;

use std::{collections::BTreeMap, sync::Mutex};

use netsplit_base::threads::lock;

/// The password of this command, for all its hosts and connections.
pub(crate) static PASSWORD: Password = Password::new(ask::ask);

/// How many hosts may refuse a password that none has accepted. A directory server often locks an account after three mistakes.
const MOST_REFUSALS: usize = 2;

/// What `sudo -n` has said on a host.
pub(crate) struct Refusal {
    pub(crate) host: String,
    /// The user who has logged in.
    pub(crate) user: String,
    pub(crate) words: String,
}

impl Refusal {
    /// Returns why an agent has no privileges, and the fix. Returns `None` if a password may help.
    fn is_final(&self) -> Option<String> {
        let (Self { user, words, .. }, host) = (self, self.machine());
        if words.contains("must have a tty") {
            return Some(format!(
                "sudo says \"{words}\", and netsplit's connection cannot have a terminal; add the line `Defaults:{user} !requiretty` \
                 to /etc/sudoers.d/netsplit on {host}, or log in as root"
            ));
        }
        // The second words are those of sudo-rs.
        let wants_password =
            words.contains("password is required") || words.contains("authentication is required");
        (!wants_password).then(|| self.with_rule(&format!("sudo fails with \"{words}\";")))
    }

    /// Returns the host's name without the user.
    fn machine(&self) -> &str {
        self.host.rsplit_once('@').map_or(&self.host, |(_, machine)| machine)
    }

    /// Adds the fix that works whatever sudo has said.
    fn with_rule(&self, why: &str) -> String {
        let (user, host) = (&self.user, self.machine());
        format!(
            "{why} log in as root, or allow `sudo` without a password (a line `{user} ALL=(root) NOPASSWD: ALL` in \
             /etc/sudoers.d/netsplit on {host})"
        )
    }
}

/// What came of a password on a host.
pub(crate) enum Outcome {
    Accepted,
    Wrong,
    /// The user may not run the agent, as sudo says in these words.
    Forbidden(String),
    /// The connection has failed.
    Unknown,
}

/// Asks the operator for a password with this prompt, or returns why there is none.
type Ask = fn(&str) -> Result<Vec<u8>, String>;

/// A password that is asked for when the first host needs it.
pub(crate) struct Password {
    ask: Ask,
    state: Mutex<State>,
}

struct State {
    answer: Option<Result<Vec<u8>, String>>,
    is_accepted: bool,
    /// The hosts that have found the password wrong.
    wrong_on: Vec<String>,
    /// Why hosts have refused. They are not tried again.
    refused: BTreeMap<String, String>,
}

impl Password {
    const fn new(ask: Ask) -> Self {
        let state =
            State { answer: None, is_accepted: false, wrong_on: Vec::new(), refused: BTreeMap::new() };
        Self { ask, state: Mutex::new(state) }
    }

    /// Lets `try_it` give the password to sudo. Until a host has accepted the password, only one host tries it at a time. If `try_it` is
    /// not called, returns why, and the fix.
    pub(crate) fn offer(&self, to: &Refusal, try_it: impl FnOnce(&[u8]) -> Outcome) -> Result<(), String> {
        if let Some(why) = to.is_final() {
            return Err(why);
        }
        let Refusal { host, user, words } = to;
        let mut state = lock(&self.state);
        if let Some(why) = state.refused.get(host) {
            return Err(why.clone());
        }
        if !state.is_accepted && state.wrong_on.len() >= MOST_REFUSALS {
            return Err(wrong(&state.wrong_on.join(" and ")));
        }
        let ask = || {
            (self.ask)(&format!("netsplit: sudo's password for {user} (on {host}, and on all other hosts): "))
        };
        let password = state.answer.get_or_insert_with(ask).clone();
        let password =
            password.map_err(|why| to.with_rule(&format!("sudo says \"{words}\", and {why}, or")))?;
        let alone = (!state.is_accepted).then_some(state);
        let outcome = try_it(&password);
        let mut state = alone.unwrap_or_else(|| lock(&self.state));
        match outcome {
            Outcome::Accepted => state.is_accepted = true,
            Outcome::Wrong => {
                state.wrong_on.push(host.clone());
                state.refused.insert(host.clone(), wrong(host));
            }
            Outcome::Forbidden(words) => {
                state.refused.insert(host.clone(), to.with_rule(&format!("sudo says \"{words}\";")));
            }
            Outcome::Unknown => {}
        }
        Ok(())
    }
}

fn wrong(hosts: &str) -> String {
    format!(
        "the password for sudo is wrong on {hosts}; run the command again with the right one, which all hosts must accept"
    )
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::*;

    fn refusal(host: &str, words: &str) -> Refusal {
        Refusal { host: host.to_owned(), user: "dba".to_owned(), words: words.to_owned() }
    }

    fn asks(host: &str) -> Refusal {
        refusal(host, "sudo: a password is required")
    }

    #[test]
    fn the_operator_is_asked_once_and_a_host_gets_a_wrong_password_once() {
        static ASKED: AtomicUsize = AtomicUsize::new(0);
        let password = Password::new(|_| Ok(ASKED.fetch_add(1, Ordering::Relaxed).to_string().into()));
        for (host, outcome) in
            [("a", Outcome::Wrong), ("b", Outcome::Accepted), ("c", Outcome::Wrong), ("b", Outcome::Accepted)]
        {
            let tried = password.offer(&asks(host), |given| {
                assert_eq!(given, b"0");
                outcome
            });
            assert_eq!(tried, Ok(()), "{host}");
        }
        assert_eq!(password.offer(&asks("a"), |_| unreachable!()), Err(wrong("a")));
    }

    #[test]
    fn a_password_that_two_hosts_refuse_goes_to_no_other() {
        let password = Password::new(|_| Ok(b"guess".into()));
        let tried = ["a", "b", "c"].map(|host| password.offer(&asks(host), |_| Outcome::Wrong));
        assert_eq!(tried, [Ok(()), Ok(()), Err(wrong("a and b"))]);
    }

    #[test]
    fn each_refusal_has_sudo_s_words_and_its_own_fix() {
        let password = Password::new(|_| Err("no one is there".to_owned()));
        for (words, fix) in [
            ("sudo: sorry, you must have a tty to run sudo", "`Defaults:dba !requiretty`"),
            ("sh: 1: sudo: not found", "`dba ALL=(root) NOPASSWD: ALL`"),
            ("sudo: a password is required", "no one is there, or log in as root"),
        ] {
            let said = password.offer(&refusal("a", words), |_| unreachable!()).unwrap_err();
            assert!(said.contains(words) && said.contains(fix), "{said}");
        }
    }
}
