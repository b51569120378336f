//! How an operator's command has ended.

use std::time::Duration;

use netsplit_base::visible::{in_short, visible};
use netsplit_protocol::events::CommandResult;

/// How many bytes at the end of a command's output the record keeps.
const KEPT: usize = 4096;

/// The longest line of a command that a message quotes, in characters.
const LONGEST_LINE: usize = 200;

/// A command that has ended by itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ended {
    pub code: i32,
    pub stdout: String,
    /// The last line on stderr.
    pub said: String,
}

impl Ended {
    /// Returns the output of a command that has succeeded, or else what happened to it.
    pub fn output(result: Result<Self, NoResult>) -> Result<String, String> {
        match result {
            Ok(Self { code: 0, stdout, .. }) => Ok(stdout),
            Ok(failed) => Err(format!("failed: {}", failed.why())),
            Err(why) => Err(why.to_string()),
        }
    }

    /// Returns what a record keeps of a command. `shown` stands for its text.
    pub fn result(shown: &str, result: Result<Self, NoResult>) -> CommandResult {
        let (exit, output, said) = match result {
            Ok(ended) => {
                let all = ended.stdout.trim_end();
                let kept = &all[all.ceil_char_boundary(all.len().saturating_sub(KEPT))..];
                (Some(ended.code), kept.to_owned(), ended.said)
            }
            Err(why) => (None, String::new(), format!("the command {why}")),
        };
        CommandResult { command: shown.to_owned(), exit, output, said }
    }

    /// Describes a failure in a few words.
    pub fn why(&self) -> String {
        let said = Some(self.said.clone())
            .filter(|said| !said.is_empty())
            .unwrap_or_else(|| last_line(&self.stdout));
        if said.is_empty() {
            format!("exit code {}", self.code)
        } else {
            format!("{said} (exit code {})", self.code)
        }
    }
}

/// Why a command has no result.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NoResult {
    #[error("did not end within {} s", .0.as_secs_f64())]
    Late(Duration),
    #[error("cannot run: {0}")]
    Unusable(String),
    /// Its container does not run, or its namespace is gone.
    #[error("cannot run: {0}")]
    NoPlace(String),
    #[error("was ended by netsplit")]
    Stopped,
}

/// Returns the last line with text, short and without control characters.
pub fn last_line(text: &str) -> String {
    visible(&in_short(last_whole_line(text).unwrap_or_default(), LONGEST_LINE)).into()
}

pub(crate) fn last_whole_line(text: &str) -> Option<&str> {
    text.lines().map(str::trim).rfind(|line| !line.is_empty() && !is_detail(line))
}

/// Returns whether psql has added this line below an error. Such lines quote the statement and its rows.
fn is_detail(line: &str) -> bool {
    let is_field =
        ["DETAIL:  ", "HINT:  ", "CONTEXT:  ", "QUERY:  "].iter().any(|field| line.starts_with(field));
    let position = line.strip_prefix("LINE ").and_then(|rest| rest.split_once(": "));
    is_field || line == "^" || position.is_some_and(|(number, _)| number.parse::<u32>().is_ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_line_of_psql_is_its_error_and_no_row() {
        for details in
            ["DETAIL:  Key (email)=(gina@example.org) already exists.\n", "LINE 1: select 'gina'\n     ^\n"]
        {
            assert_eq!(last_line(&format!("first\nERROR:  no\n{details}")), "ERROR:  no");
        }
    }
}
