//! The settings of a connection string, in either of libpq's two forms.

use std::collections::BTreeMap;

use percent_encoding::percent_decode_str;

use super::Mistake;

/// Names and values, without quotes and escapes.
#[derive(Clone, Default)]
pub struct Settings(BTreeMap<String, String>);

impl Settings {
    /// Reads `NAME=VALUE …`, or a URI. Of two settings with one name, the last counts.
    pub fn parse(text: &str) -> Result<Self, Mistake> {
        let text = text.trim();
        let uri = ["postgresql://", "postgres://"].iter().find_map(|scheme| text.strip_prefix(scheme));
        Ok(Self(uri.map_or_else(|| of_pairs(text), of_uri)?.into_iter().map(by_usual_name).collect()))
    }

    /// Returns a value. An empty one stands for the default.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str).filter(|value| !value.is_empty())
    }

    pub fn has_host(&self) -> bool {
        self.get("host").or(self.get("hostaddr")).is_some()
    }

    /// Adds a setting, unless there is one of this name.
    pub fn add(&mut self, name: &str, value: &str) {
        let (name, value) = by_usual_name((name.to_owned(), value.to_owned()));
        self.0.entry(name).or_insert(value);
    }

    /// Adds a setting, or replaces the one of this name.
    pub fn set(&mut self, name: &str, value: &str) {
        let (name, value) = by_usual_name((name.to_owned(), value.to_owned()));
        self.0.insert(name, value);
    }

    /// Returns the settings that have a value.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.names().filter_map(|name| Some((name, self.get(name)?)))
    }

    pub(super) fn names(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }
}

/// Replaces libpq's old name for `sslmode`, and the name that Rust's drivers have for `keepalives_count`.
fn by_usual_name((name, value): (String, String)) -> (String, String) {
    match name.as_str() {
        "requiressl" => ("sslmode".into(), if value.starts_with('1') { "require" } else { "prefer" }.into()),
        "keepalives_retries" => ("keepalives_count".into(), value),
        _ => (name, value),
    }
}

/// Returns whether a text can be the name of a setting. Otherwise it may be a part of a value.
pub fn is_name(text: &str) -> bool {
    !text.is_empty() && text.chars().all(|character| character.is_ascii_alphanumeric() || character == '_')
}

fn of_pairs(text: &str) -> Result<Vec<(String, String)>, Mistake> {
    let (mut all, mut rest) = (Vec::<(String, String)>::new(), text);
    while !rest.is_empty() {
        let Some((name, after)) = rest.split_once('=').filter(|(name, _)| is_name(name.trim())) else {
            let place = all
                .last()
                .map_or_else(|| "at its beginning".to_owned(), |(name, _)| format!("after `{name}`"));
            return Err(Mistake::new(
                format!("`NAME=VALUE` is expected {place}"),
                "a value with spaces needs single quotes",
            ));
        };
        let name = name.trim();
        let (value, after) = first_value(after.trim_start()).ok_or_else(|| {
            Mistake::new(
                format!("the quote after `{name}=` is not closed"),
                r"close it; write `\'` for a quote in a value",
            )
        })?;
        all.push((name.to_owned(), value));
        rest = after.trim_start();
    }
    Ok(all)
}

/// Returns the value at the beginning of `text`, and what follows it. A value ends at a space, or at the quote that closes it.
fn first_value(text: &str) -> Option<(String, &str)> {
    let quoted = text.strip_prefix('\'');
    let (mut value, mut characters) = (String::new(), quoted.unwrap_or(text).chars());
    loop {
        match characters.next() {
            None if quoted.is_some() => return None,
            None => break,
            Some('\\') => value.extend(characters.next()),
            Some('\'') if quoted.is_some() => break,
            Some(space) if quoted.is_none() && space.is_whitespace() => break,
            Some(other) => value.push(other),
        }
    }
    Some((value, characters.as_str()))
}

/// Reads `[USER[:PASSWORD]@][HOST[:PORT],…][/DATABASE][?NAME=VALUE&…]`.
fn of_uri(text: &str) -> Result<Vec<(String, String)>, Mistake> {
    let (login, rest) = text.split_once('@').filter(|(login, _)| !login.contains('/')).unwrap_or(("", text));
    let (user, password) = login.split_once(':').unwrap_or((login, ""));
    let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
    let (servers, database) = rest.split_once('/').unwrap_or((rest, ""));
    let (hosts, ports): (Vec<_>, Vec<_>) = servers.split(',').map(host_and_port).collect::<Result<_, _>>()?;
    let (hosts, ports) = (hosts.join(","), ports.join(","));
    let mut all = vec![
        ("user", user),
        ("password", password),
        ("host", &hosts),
        ("port", &ports),
        ("dbname", database),
    ];
    all.retain(|(_, value)| !value.is_empty());
    for setting in query.split('&').filter(|setting| !setting.is_empty()) {
        all.push(match setting.split_once('=').filter(|(name, _)| is_name(name)) {
            Some(("ssl", "true")) => ("sslmode", "require"),
            Some(pair) => pair,
            None => {
                return Err(Mistake::new(
                    "`NAME=VALUE` is expected after `?` and `&`",
                    "write `%26` for `&` in a value",
                ));
            }
        });
    }
    let decode = |(name, value): (&str, &str)| match percent_decode_str(value).decode_utf8() {
        Ok(value) if !value.contains('\0') => Ok((name.to_owned(), value.into_owned())),
        _ => Err(Mistake::new(
            format!("the value of `{name}` is not text in UTF-8"),
            "write `%25` for `%` in a value",
        )),
    };
    all.into_iter().map(decode).collect()
}

fn host_and_port(server: &str) -> Result<(&str, &str), Mistake> {
    let Some(bracketed) = server.strip_prefix('[') else {
        return Ok(server.split_once(':').unwrap_or((server, "")));
    };
    let parts = bracketed.split_once("]:").or_else(|| Some((bracketed.strip_suffix(']')?, "")));
    let mistake =
        || Mistake::new("a host begins with `[`, and is no IPv6 address", "write it like `[fd00::1]:5432`");
    parts.filter(|(address, _)| !address.is_empty()).ok_or_else(mistake)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_forms_are_read_as_libpq_reads_them() {
        for (text, expected) in [
            (r"host = a user='b \' c'password=x\ y://z host=d", "host=d|password=x y://z|user=b ' c"),
            (
                "postgres://a%40b:c%3Ad@[::1]:1,e/f?sslkey=%2Fa%20b",
                "dbname=f|host=::1,e|password=c:d|port=1,|sslkey=/a b|user=a@b",
            ),
            ("postgresql:///?service=shop&ssl=true", "service=shop|sslmode=require"),
            ("postgres://a/b?host=c&user=d@e", "dbname=b|host=c|user=d@e"),
            ("host=a user=''", "host=a"),
            ("sslmode=disable requiressl=1 keepalives_retries=3", "keepalives_count=3|sslmode=require"),
            ("postgres://%2Frun%2Fpg,[::1]", "host=/run/pg,::1|port=,"),
        ] {
            let read = Settings::parse(text).expect(text);
            let read: Vec<_> = read.iter().map(|(name, value)| format!("{name}={value}")).collect();
            assert_eq!(read.join("|"), expected);
        }
    }

    #[test]
    fn a_mistake_repeats_no_password() {
        for text in [
            "sslpassword=my secret host=a",
            "sslpassword='secret",
            "postgres://a/?sslpassword=my&secret",
            "postgres://a:secret%00@b",
            "postgres://[secret",
            "postgres://[::1]secret",
        ] {
            let said = Settings::parse(text).err().expect(text).to_string();
            assert!(!said.contains("secret"), "{said}");
        }
    }
}
