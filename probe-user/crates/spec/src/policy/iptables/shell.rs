//! Finds the commands in a text that was written for a shell.

use super::values::wrong;
use crate::policy::parse::Wrong;

/// Splits a text at each line break, `;` and `&&` outside its quotes, and makes each comment an entry that begins with `#`.
/// A `\` at the end of a line continues it.
pub(super) fn commands(text: &str) -> Result<Vec<String>, Wrong> {
    let (mut all, mut command) = (Vec::new(), String::new());
    let mut quote = None;
    let mut rest = text;
    while let Some(character) = rest.chars().next() {
        rest = &rest[character.len_utf8()..];
        match (quote, character) {
            // A line that was copied from a page can end with spaces.
            (None | Some('"'), '\\') if let Some(next_line) = after_blank_line(rest) => {
                command.push(' ');
                rest = next_line;
            }
            (None | Some('"'), '\\') => {
                let escaped = rest.chars().next().map_or(0, char::len_utf8);
                command.extend(["\\", &rest[..escaped]]);
                rest = &rest[escaped..];
            }
            (None, '\n' | ';') => end(&mut command, &mut all)?,
            (None, '&') if rest.starts_with('&') => {
                end(&mut command, &mut all)?;
                rest = &rest[1..];
            }
            (None, '#') if command.chars().next_back().is_none_or(char::is_whitespace) => {
                let (comment, later) = rest.split_at(rest.find('\n').unwrap_or(rest.len()));
                all.push(format!("#{comment}"));
                rest = later;
            }
            (None, '&' | '|') => {
                let operator = if rest.starts_with('|') { "||".to_owned() } else { character.to_string() };
                return Err(wrong(
                    format!("netsplit cannot read the shell's `{operator}`"),
                    "keep only the commands that add rules and that the shell would run, with `;` or `&&` between them",
                ));
            }
            (None, '"' | '\'') => {
                quote = Some(character);
                command.push(character);
            }
            (None, '\r') => command.push(' '),
            _ => {
                quote.take_if(|open| *open == character);
                command.push(character);
            }
        }
    }
    end(&mut command, &mut all)?;
    Ok(all)
}

/// Returns the later lines, if the first one has only spaces.
fn after_blank_line(text: &str) -> Option<&str> {
    text.trim_start_matches([' ', '\t', '\r']).strip_prefix('\n')
}

/// Adds a command to the others. If it is `sh -c SCRIPT`, adds the commands of the script.
fn end(command: &mut String, all: &mut Vec<String>) -> Result<(), Wrong> {
    let command = std::mem::take(command);
    let words = shlex::split(&command).unwrap_or_default();
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    match words[words_before_program(&words)..] {
        [shell, "-c", script] if matches!(program(shell), "sh" | "bash") => all.extend(commands(script)?),
        _ => all.push(command),
    }
    Ok(())
}

/// Counts the words of a prompt, of `sudo` with its options, and of the counters that `iptables-save` prints.
pub(super) fn words_before_program(words: &[&str]) -> usize {
    let mut rest = words;
    let mut is_after_sudo = false;
    loop {
        rest = match rest {
            [sudo, later @ ..] if program(sudo) == "sudo" => {
                is_after_sudo = true;
                later
            }
            ["-u", "root", later @ ..] | ["-n" | "-E" | "-H" | "-i" | "--", later @ ..] if is_after_sudo => {
                later
            }
            ["$" | ">", later @ ..] => later,
            [counters, later @ ..] if counters.starts_with('[') && counters.ends_with(']') => later,
            _ => return words.len() - rest.len(),
        };
    }
}

/// Returns a program's name without its folder.
pub(super) fn program(word: &str) -> &str {
    word.rsplit('/').next().unwrap_or(word)
}
