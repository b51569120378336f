//! Finds the passwords in a command and in a URL.

use percent_encoding::percent_decode_str;

use super::Secrets;
use crate::application::script::{Word, commands};

/// The words before a variable whose value can have spaces.
const BEFORE_A_VARIABLE: [&str; 4] = ["env", "export", "-e", "--env"];

/// Returns whether a variable, an option or a header with this name has a secret as its value. A command has many other names, such as
/// `--key` and `PGPASSFILE`, so this is stricter than [`super::names_a_secret`].
pub(super) fn labels_a_secret(name: &str) -> bool {
    let name = name.to_ascii_lowercase().replace('-', "_");
    let ends_with = |ends: &[&str]| ends.iter().any(|end| name.ends_with(end));
    if name.starts_with("__no_") || ends_with(&["file", "path", "dir", "stdin", "encryption"]) {
        return false;
    }
    ["password", "passwd", "secret", "token"].iter().any(|part| name.contains(part))
        || ends_with(&["_pass", "sshpass", "_pwd", "cli_auth", "api_key", "apikey"])
}

/// Returns the name at the end of a text.
fn last_name(text: &str) -> &str {
    text.rsplit(|c: char| !c.is_alphanumeric() && !"-_".contains(c)).next().unwrap_or_default()
}

/// Returns what netsplit shows of a script: its first program, such as `psql …`. Any other word can be a secret.
pub fn outline(script: &str) -> String {
    let code = script.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'));
    let code = code.collect::<Vec<_>>().join("\n");
    let first = commands(&code).into_iter().find(|command| !command.words.is_empty()).unwrap_or_default();
    let program = first.words.iter().find(|word| !word.written.contains('='));
    outline_of(program.map_or("", |word| &word.written), &code)
}

/// Does the same for a program with its arguments.
pub fn outline_of_arguments(words: &[String]) -> String {
    outline_of(words.first().map_or("", String::as_str), &words.join(" "))
}

fn outline_of(program: &str, whole: &str) -> String {
    if program.is_empty() || !program.chars().all(|c| c.is_alphanumeric() || "_-./".contains(c)) {
        return "…".to_owned();
    }
    if program == whole { program.to_owned() } else { format!("{program} …") }
}

impl Secrets {
    /// Adds the passwords in a script for `sh`.
    pub fn add_script(&mut self, script: &str) {
        for command in commands(script) {
            self.add_words(&command.words);
        }
    }

    /// Adds the passwords in a program's arguments.
    pub(crate) fn add_arguments<'a>(&mut self, arguments: impl IntoIterator<Item = &'a str>) {
        self.add_words(&arguments.into_iter().map(Word::plain).collect::<Vec<_>>());
    }

    fn add_words(&mut self, words: &[Word]) {
        for (index, word) in words.iter().enumerate() {
            for password in word.meant.split_whitespace().filter_map(password_of_login) {
                self.add_value(password, word);
            }
            let earlier = &words[..index];
            if let Some(value) = value_of_option(earlier, word).or_else(|| value_of_variable(earlier, word)) {
                self.add_value(value, word);
                continue;
            }
            // The fields of a request in JSON.
            for field in word.meant.split('"').collect::<Vec<_>>().windows(3) {
                if labels_a_secret(last_name(field[0])) && field[1].trim() == ":" {
                    self.add_value(field[2], word);
                }
            }
            if word.has_parts() {
                self.add_script(&word.meant);
            }
        }
    }

    /// Adds a part of a word, unless the shell replaces it.
    fn add_value(&mut self, value: &str, word: &Word) {
        // As in `psql "password='…'"`.
        let value = value.strip_prefix('\'').and_then(|inner| inner.strip_suffix('\'')).unwrap_or(value);
        if let Some(variable) = value.strip_prefix("${") {
            if let Some((_, default)) = variable.trim_end_matches('}').split_once(":-") {
                self.add_value(default, word);
            }
            return;
        }
        // Single quotes inside double ones do not keep the shell from replacing `$NAME`.
        let is_quoted =
            word.written.ends_with('\'') && !word.has_parts() && value.contains(char::is_lowercase);
        if value.starts_with("$(") || value.starts_with(['$', '`']) && !is_quoted {
            return;
        }
        self.add(value);
        self.add(&percent_decode_str(value).decode_utf8_lossy());
        if !word.written.contains(value) {
            // It is written with escapes.
            let before = word.meant.split_once(value).map_or("", |(before, _)| before);
            self.add(word.written.split_once(before).map_or(&*word.written, |(_, written)| written));
        }
    }
}

/// Returns the secret in a word, if the words before it say that it has one.
fn value_of_option<'w>(earlier: &[Word], word: &'w Word) -> Option<&'w str> {
    let (last, text) = (earlier.last()?.meant.as_str(), word.meant.as_str());
    let runs = |programs: &[&str]| {
        earlier.iter().any(|word| programs.iter().any(|name| last_name(&word.meant).starts_with(name)))
    };
    let is_login = ["--user", "--proxy-user"].contains(&last)
        || last.starts_with('-') && last.ends_with('u')
        || text.starts_with("--user=")
        || text.starts_with("-u");
    if is_login && runs(&["curl", "etcdctl"]) {
        return text.split_once(':').map(|(_, password)| password);
    }
    if text.starts_with('-') {
        let password = text.strip_prefix("-p")?;
        return runs(&["mysql", "mariadb"]).then_some(password);
    }
    let second_last = earlier.iter().nth_back(1).map_or("", |word| &word.meant);
    let is_secret = match last {
        "-a" => runs(&["redis-", "valkey-", "keydb-"]),
        "-p" => last_name(second_last) == "sshpass" || runs(&["mongo"]),
        // As in SQL.
        "PASSWORD" | "password" => word.written.starts_with('\''),
        _ if last_name(last).eq_ignore_ascii_case("bearer") => true,
        _ if second_last.to_ascii_lowercase().ends_with("authorization:") => true,
        _ if let Some(header) = last.strip_suffix(':') => header.contains('-') && labels_a_secret(header),
        _ => last.starts_with('-') && !last.contains('=') && labels_a_secret(last),
    };
    is_secret.then_some(text)
}

/// Returns the secret in a word such as `PGPASSWORD=…`, `--password=…` or `/health?token=…`.
fn value_of_variable<'w>(earlier: &[Word], word: &'w Word) -> Option<&'w str> {
    let text = word.meant.as_str();
    let (at, _) = text.match_indices('=').find(|(at, _)| labels_a_secret(last_name(&text[..*at])))?;
    let name = &text[..at];
    // `PASSWORD="a b"` has one value, but `"PASSWORD=a b"` is most often a script.
    let is_one_value = word.written != text && word.written.starts_with(name)
        || name.starts_with('-')
        || earlier.last().is_some_and(|last| BEFORE_A_VARIABLE.contains(&last.meant.as_str()));
    if word.has_parts() && (!is_one_value || name.contains([' ', '?'])) {
        return None;
    }
    Some(&text[at + 1..])
}

/// Returns the password of `user:password@host`, with a scheme before it or without.
fn password_of_login(text: &str) -> Option<&str> {
    let text = text.split_once("://").map_or(text, |(_, rest)| rest);
    let authority = text.split(['/', '?']).next()?;
    // People do not always encode a `/` in a password.
    let (login, _) = authority.rsplit_once('@').or_else(|| text.split_once('@'))?;
    let (user, password) = login.split_once(':')?;
    let is_port = password.split_once(['/', '?']).is_some_and(|(port, _)| port.parse::<u16>().is_ok());
    if is_port || user.contains(['/', '"', '[', '{']) || last_name(user) == "ssh" {
        return None;
    }
    Some(password)
}
