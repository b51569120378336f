//! Masks secrets in one text.

use std::{borrow::Cow, net::IpAddr, ops::Range};

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use super::{MASK, SecretDigests, Secrets, command::labels_a_secret, encoded, names_a_secret};
use crate::secrets::{CONTAINER_STARTS, UNREAD_LOG, UNSEEN_LEADER};
use netsplit_base::visible::visible;

/// Words that messages have anyway. To mask one would tell the reader which word the password is.
const USUAL: [&str; 4] = [
    "admin database default down error etcd false follower haproxy interrupted leader master none password patroni postgres postgresql \
     primary ready redis replica replication replicator root server standby true unreachable user",
    CONTAINER_STARTS,
    UNREAD_LOG,
    UNSEEN_LEADER,
];

/// The options of common programs that a password follows.
const OPTIONS: [&str; 5] = ["-a", "-p", "-P", "-w", "-W"];

/// The characters that a URL has to encode.
const IN_URL: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// The shortest part of a secret that is masked where a text was shortened, in bytes.
const SHORTEST_PART: usize = 4;

/// The length from which a text can be the end of a longer output, in bytes.
const LONG_TEXT: usize = 1000;

/// How likely a text has a secret's characters by chance.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Look {
    /// Such as `1` or `postgres`. It is masked only where the text calls it a password.
    Usual,
    /// Such as `swordfish` or `123456`. In messages, it is also masked where it stands as a whole word.
    Word,
    /// Such as `hunter2`. It is masked everywhere.
    Distinct,
}

impl Secrets {
    /// Masks a text that is only shown, such as an error.
    pub fn in_message<'t>(&self, text: &'t str) -> Cow<'t, str> {
        self.masked(text, true)
    }

    /// Masks a text whose words have a meaning for netsplit or for another program, such as a file or an entry of a log.
    pub fn in_text<'t>(&self, text: &'t str) -> Cow<'t, str> {
        self.masked(text, false)
    }

    /// Masks what a line of another program itself calls a secret, as in `password=…` or `user:…@host`.
    pub fn in_foreign_line(line: &str) -> Cow<'_, str> {
        let lower = line.to_ascii_lowercase();
        if !["@", "pass", "pwd", "secret", "token", "auth", "key"].iter().any(|sign| lower.contains(sign)) {
            return Cow::Borrowed(line);
        }
        let mut secrets = Self::default();
        secrets.add_script(line);
        // An apostrophe in a sentence would open a quote.
        secrets.add_arguments(line.split([' ', '\'', '"']).filter(|word| word.contains(['=', '@'])));
        secrets.in_text(line)
    }

    fn masked<'t>(&self, text: &'t str, is_message: bool) -> Cow<'t, str> {
        let mut places = Vec::new();
        for secret in &self.forms {
            let is_secret = |place: &Range<usize>| {
                let (before, after) = (&text[..place.start], &text[place.end..]);
                let (begins, ends) = (!before.ends_with(is_in_word), !after.starts_with(is_in_word));
                match self.look(secret) {
                    Look::Distinct => true,
                    Look::Word if is_message && begins && ends => true,
                    Look::Word | Look::Usual => ends && is_called_password(before, after),
                }
            };
            let whole = text.match_indices(secret.as_str()).map(|(at, _)| at..at + secret.len());
            places.extend(whole.filter(is_secret));
            places.extend(parts(text, secret).into_iter().filter(|_| self.look(secret) == Look::Distinct));
        }
        places.extend(self.encoded.iter().flat_map(|core| encoded::places(text, core)));
        if places.is_empty() {
            return Cow::Borrowed(text);
        }
        places.sort_by_key(|place| place.start);
        let (mut masked, mut done) = (String::new(), 0);
        for place in places {
            // Secrets that overlap get one mask.
            if place.start >= done {
                masked.extend([&text[done..place.start], MASK]);
            }
            done = done.max(place.end);
        }
        Cow::Owned(masked + &text[done..])
    }

    /// Returns the digests of the secrets that are masked in every place. The hash of a word or a number would give it away.
    pub fn digests(&self) -> SecretDigests {
        SecretDigests::of(
            self.forms.iter().map(String::as_str).filter(|form| self.look(form) == Look::Distinct),
        )
    }

    fn look(&self, secret: &str) -> Look {
        let length = secret.chars().count();
        let mut usual = USUAL.iter().flat_map(|words| words.split(|c: char| !c.is_alphabetic()));
        // A port, a process id, or a time span such as `300s`.
        let is_quantity = length < 6 && secret.starts_with(|c: char| c.is_ascii_digit());
        let is_name = self.names.contains(secret) || secret.parse::<IpAddr>().is_ok();
        let is_plain = length < 12 && secret.chars().all(|c| c.is_ascii_alphabetic() || "-_ ".contains(c));
        if length < 4 || is_quantity || is_name || usual.any(|word| word.eq_ignore_ascii_case(secret)) {
            Look::Usual
        } else if length < 6 || is_plain || secret.bytes().all(|byte| byte.is_ascii_digit()) {
            Look::Word
        } else {
            Look::Distinct
        }
    }
}

/// Returns the forms in which a program may repeat a secret: as it is, in a URL, and with the escapes of JSON, TOML and netsplit.
pub(super) fn forms(secret: &str) -> [String; 5] {
    let quoted = serde_json::Value::from(secret).to_string();
    let escaped = quoted[1..quoted.len() - 1].to_owned();
    let encoded = |set| utf8_percent_encode(secret, set).to_string();
    [secret.to_owned(), encoded(IN_URL), encoded(NON_ALPHANUMERIC), escaped, visible(secret).into()]
}

fn is_in_word(c: char) -> bool {
    c.is_alphanumeric()
}

/// Returns whether the words around a value say that it is a password: `PGPASSWORD=…`, `password: "…"`, `-a …` or `user:…@`.
fn is_called_password(before: &str, after: &str) -> bool {
    if before.ends_with(':') && (after.starts_with('@') || ends_with_user(before)) {
        return true;
    }
    let unquoted = before.trim_end_matches([' ', '\t', '\'', '"', '\\', '`']);
    // In a list of arguments, a comma stands between an option and its value.
    let unquoted = unquoted
        .trim_end()
        .strip_suffix("\",")
        .or(unquoted.trim_end().strip_suffix("',"))
        .unwrap_or(unquoted);
    let label =
        unquoted.strip_suffix(['=', ':']).unwrap_or(unquoted).trim_end_matches([' ', '\'', '"', '\\']);
    let name = label.rsplit(|c: char| !is_in_word(c) && !"-_".contains(c)).next().unwrap_or_default();
    let is_password = name.len() < before.len()
        && !before.ends_with(is_in_word)
        && ["password", "passwd", "-pass"].iter().any(|end| name.to_ascii_lowercase().ends_with(end));
    let is_labelled = (name.starts_with('-') || unquoted.ends_with(':')) && labels_a_secret(name);
    let is_token = !before.ends_with(is_in_word)
        && (is_labelled || ["Bearer", "bearer", "Basic", "Token"].contains(&name) || before.ends_with(":-"));
    is_password || is_token || OPTIONS.contains(&name) || unquoted.ends_with('=') && names_a_secret(name)
}

/// Returns whether a text ends with an option for a login and the user's name, as in `curl -u shop:`.
fn ends_with_user(text: &str) -> bool {
    let mut options =
        text.rsplit([' ', '=', '"', '\'', ',', '\\', '\n']).filter(|word| !word.is_empty()).take(2);
    options.any(|word| {
        word.starts_with("-u") || word.starts_with('-') && (word.ends_with('u') || word.ends_with("-user"))
    })
}

/// Returns the places at which a text was shortened inside a secret: before a `…`, and at the beginning of a long output.
fn parts(text: &str, secret: &str) -> Vec<Range<usize>> {
    let splits = || (1..secret.len()).filter_map(|at| secret.split_at_checked(at));
    let heads = text.match_indices('…').filter_map(|(end, _)| {
        let (head, _) = splits().rfind(|(head, _)| text[..end].ends_with(head))?;
        Some(end - head.len()..end)
    });
    let tail = (text.len() >= LONG_TEXT).then(|| splits().find(|(_, tail)| text.starts_with(tail))).flatten();
    heads.chain(tail.map(|(_, tail)| 0..tail.len())).filter(|part| part.len() >= SHORTEST_PART).collect()
}
