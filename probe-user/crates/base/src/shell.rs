//! Quotes the commands that netsplit prints, so that a user can paste them into a shell.

use std::ffi::OsStr;

/// Returns a name, a path or a value as one word of a shell. A word that needs no quotes gets none.
pub fn word(text: impl AsRef<OsStr>) -> String {
    let text = text.as_ref().to_string_lossy();
    let is_plain = |letter: char| letter.is_alphanumeric() || "-_./=,:@+%".contains(letter);
    // zsh replaces `=ls` by the path of that program.
    if !text.is_empty() && !text.starts_with('=') && text.chars().all(is_plain) {
        return text.into_owned();
    }
    format!("'{}'", text.replace('\'', r"'\''"))
}

/// Returns the command line with these words.
pub fn line(words: impl IntoIterator<Item = impl AsRef<OsStr>>) -> String {
    let words: Vec<String> = words.into_iter().map(word).collect();
    words.join(" ")
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    #[test]
    fn a_plain_word_gets_no_quotes() {
        assert_eq!(
            line(["netsplit", "--set", "ttl=20", "runs/größe.toml"]),
            "netsplit --set ttl=20 runs/größe.toml"
        );
    }

    #[test]
    fn a_shell_reads_each_word_as_it_was() {
        let words = [
            "my hosts.toml",
            "",
            "it's",
            "$(echo x)",
            "`echo x`",
            "a;b",
            "*",
            "~",
            "#",
            "a\nb",
            "\\",
            "{a,b}",
            "!",
        ];
        let script = format!("printf '%s\\0' {}", line(words));
        let output = Command::new("sh").args(["-c", &script]).output().unwrap();
        let printed = String::from_utf8(output.stdout).unwrap();
        assert_eq!(printed.split_terminator('\0').collect::<Vec<_>>(), words);
    }
}
