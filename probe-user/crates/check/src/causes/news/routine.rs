//! Recognises the lines that any loss of a leader brings. They are new in an outage, and say nothing of its reason.
//!
//! No general sign tells them from a reason: in each good failover, Patroni logs the error "watchprefix failed", once, and nothing after
//! it. So `routine.txt` has what the shipped systems logged in failovers that nothing hindered.

use std::{collections::BTreeSet, sync::LazyLock};

use super::{kind::without_header, signs::refuses};

/// The words with which any program says that a peer is away, and the levels of logs.
const OF_ANY_LOSS: &str = "\
    connect connecting connection connections reconnect socket dial tcp host port server peer read write receive send data request \
    refused reset closed closing lost broken pipe unexpected unexpectedly eof timed timeout expired out route unreachable context canceled \
    could couldn cannot can unable fail failed failure errno exit code after from the was with not \
    log info note notice detail warn warning error fatal";

static ROUTINE: LazyLock<Vec<Words>> = LazyLock::new(|| {
    let lines = include_str!("routine.txt").lines().filter(|line| !line.starts_with("//"));
    lines.map(|line| Words::of(without_header(line), &[])).collect()
});

static COMMON: LazyLock<BTreeSet<&str>> = LazyLock::new(|| OF_ANY_LOSS.split(' ').collect());

/// The words that carry the meaning of a line on any cluster.
pub(super) struct Words {
    first: Option<String>,
    set: BTreeSet<String>,
    /// Whether the line says that something does not work. "promote command failed" is no variant of "promote command is".
    refuses: bool,
}

impl Words {
    /// `names` are those of the cluster's machines.
    pub(super) fn of(line: &str, names: &[&str]) -> Self {
        // PostgreSQL puts two spaces after its level. The prefix before that has the names of users and programs. If one error quotes another,
        // that one is the reason.
        let message = line.rsplit_once(":  ").map_or(line, |(_, message)| message);
        // An answer in JSON has other fields each time.
        let message = message.split_once(" {").map_or(message, |(message, _)| message);
        let mut words = Vec::new();
        for token in message.split_whitespace().filter(|token| !is_a_value(token, names)) {
            let parts = token.split(|letter: char| !letter.is_alphanumeric());
            words.extend(parts.filter(|part| is_a_word(part)).map(str::to_lowercase));
        }
        words.retain(|word| !COMMON.contains(word.as_str()));
        Self { first: words.first().cloned(), set: BTreeSet::from_iter(words), refuses: refuses(message) }
    }

    /// Returns whether the line begins as a routine line does, says no more than that, and at least half of it. The details of an error vary.
    pub(super) fn are_routine(&self) -> bool {
        let is_variant_of = |routine: &Self| {
            self.first == routine.first
                && (routine.refuses || !self.refuses)
                && 2 * self.set.len() >= routine.set.len()
                && self.set.is_subset(&routine.set)
        };
        self.set.is_empty() || ROUTINE.iter().any(is_variant_of)
    }

    /// Returns whether more than two thirds of the words of one line are also in the other.
    pub(super) fn are_like(&self, other: &Self) -> bool {
        3 * self.set.intersection(&other.set).count() > 2 * self.set.len().min(other.set.len())
    }
}

/// Returns whether it differs between clusters: a name in quotes, a path, an assignment, the class of an exception, or a machine.
fn is_a_value(token: &str, names: &[&str]) -> bool {
    token.matches('"').count() > 1
        || token.contains(['/', '='])
        || token.contains('.') && token.ends_with(':')
        || names.contains(&token.trim_matches(|letter: char| !letter.is_alphanumeric()))
}

/// Ids and dates are no words.
fn is_a_word(part: &str) -> bool {
    const OF_DATES: &str = "Mon Tue Wed Thu Fri Sat Sun Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec UTC";
    part.len() > 2
        && part.chars().all(char::is_alphabetic)
        && !(part.len().is_multiple_of(4)
            && part != "dead"
            && part.chars().all(|letter| letter.is_ascii_hexdigit()))
        && !OF_DATES.split(' ').any(|word| word == part)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_is_routine_on_any_cluster_unless_it_adds_a_reason() {
        let standby = "FATAL:  could not connect to the primary server: connection to server at \"db.example.org\", port 5433 failed:";
        for (line, is_routine) in [
            (format!("{standby} No route to host"), true),
            (format!("{standby} FATAL:  password authentication failed for user \"replicator\""), false),
            ("shop@orders [local] FATAL:  terminating connection due to administrator command".into(), true),
            ("Lock owner: berlin; I am berlin".into(), true),
            ("cannot connect to berlin: Connection refused".into(), true),
            ("FATAL:  sorry, too many clients already".into(), false),
            ("[ERROR] promote command failed".into(), false),
            ("FATAL:  out of memory".into(), false),
            ("FATAL:  could not access file \"pg_audit\": No such file or directory".into(), false),
        ] {
            assert_eq!(Words::of(&line, &["berlin"]).are_routine(), is_routine, "{line}");
        }
    }
}
