//! Parses the command line as people type it: keywords in any case, and errors without Rust's own words.

use std::{ffi::OsString, iter};

use clap::{
    Arg, Command, Error, FromArgMatches,
    error::{ContextKind, ErrorKind},
};

use super::{Cli, help};

/// What Rust and clap say about a number, and what netsplit says instead.
const PLAIN: [(&str, &str); 6] = [
    ("invalid digit found in string", "write a whole number, with digits only"),
    ("cannot parse integer from empty string", "write a whole number"),
    ("number too large to fit in target type", "the number is too large"),
    ("number too small to fit in target type", "the number is too small"),
    (" is not in ", " is out of range; write a number from "),
    ("..=", " to "),
];

pub(super) fn parse(words: impl Iterator<Item = OsString>) -> Result<Cli, Error> {
    let words: Vec<_> = words.collect();
    let mut command = in_any_case(help::command(), &words);
    let matches = command.try_get_matches_from_mut(words).map_err(in_plain_words)?;
    Cli::from_arg_matches(&matches).map_err(|error| error.format(&mut command))
}

/// Changes only the verbs that stand among the words, because each change costs time at every start.
fn in_any_case(command: Command, words: &[OsString]) -> Command {
    let widen =
        |option: Arg| if option.get_action().takes_values() { option.ignore_case(true) } else { option };
    let is_typed = |verb: &Command| {
        iter::once(verb.get_name())
            .chain(verb.get_all_aliases())
            .any(|name| words.iter().any(|word| word == name))
    };
    command
        .mut_args(widen)
        .mut_subcommands(|verb| if is_typed(&verb) { in_any_case(verb, words) } else { verb })
}

fn in_plain_words(error: Error) -> Error {
    if error.get(ContextKind::InvalidSubcommand).is_some_and(|verb| verb.to_string() == "record") {
        let words = "there is no verb `record`; `netsplit watch --writes --out DIR` records a cluster\n";
        return Error::raw(ErrorKind::InvalidSubcommand, words);
    }
    let Some(cause) = std::error::Error::source(&error).map(ToString::to_string) else { return error };
    let is_about_a_number = cause.contains("..=") && cause.contains(" is not in ")
        || PLAIN.iter().any(|(said, _)| *said == cause);
    if !is_about_a_number {
        return error;
    }
    let plain = PLAIN.iter().fold(cause.clone(), |text, (said, plain)| text.replace(said, plain));
    Error::raw(
        ErrorKind::ValueValidation,
        error.to_string().trim_start_matches("error: ").replace(&cause, &plain),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn said(line: &str) -> String {
        parse(line.split(' ').map(Into::into)).err().map_or_default(|error| error.to_string())
    }

    #[test]
    fn options_have_the_spellings_of_files() {
        assert_eq!(said("netsplit apply --action DROP --direction INPUT --protocol TCP --for 1D"), "");
        for (line, cause) in [
            ("netsplit apply --action drop --for 30", "write \"30s\" for seconds"),
            ("netsplit apply --action drop --for 99999999999999999999h", "longer than 3650 days"),
            ("netsplit run x --repeat 0", "0 is out of range; write a number from 1 to 1000"),
            ("netsplit run x --repeat two", "write a whole number"),
        ] {
            assert!(said(line).contains(cause), "{}", said(line));
        }
    }
}
