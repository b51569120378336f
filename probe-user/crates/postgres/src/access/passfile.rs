//! Reads libpq's password file, so that the password of an application's user stays on the client's host.

use std::{
    fs, io, mem,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

use tokio_postgres::Config;

use super::connect::Operator;
use netsplit_spec::libpq::Host;

/// The folders that builds of libpq take for the usual Unix socket. `localhost` in the file also stands for that one.
pub(super) const USUAL_SOCKETS: [&str; 3] = ["/var/run/postgresql", "/run/postgresql", "/tmp"];

/// Returns what the file has for each host. `named` is the file that the connection string names. Returns an error if netsplit does not use
/// the file.
pub(super) fn passwords(
    login: &Config,
    hosts: &[Host],
    named: Option<PathBuf>,
    operator: &Operator,
) -> Result<Vec<Option<String>>, String> {
    let Some(file) = named.or_else(|| usual_file(operator)) else { return Ok(Vec::new()) };
    let text = read(&file).map_err(|why| {
        format!("netsplit does not use the password file {} of its client: {why}", file.display())
    })?;
    Ok(hosts.iter().map(|host| text.lines().find_map(|line| password_in(line, host, login))).collect())
}

/// Reads the file if only its owner may do so, as libpq does.
fn read(file: &Path) -> io::Result<String> {
    let about = fs::metadata(file)?;
    // `/dev/null` has no passwords.
    if about.is_file() && about.mode() & 0o077 != 0 {
        return Err(io::Error::other("other users have rights to it; `chmod 600` removes them"));
    }
    Ok(String::from_utf8_lossy(&fs::read(file)?).into_owned())
}

/// Returns the file that `PGPASSFILE` names, or else the operator's `~/.pgpass`, if it exists.
fn usual_file(operator: &Operator) -> Option<PathBuf> {
    let named = operator.variable("PGPASSFILE").map(PathBuf::from);
    named.or_else(|| operator.in_home(".pgpass")).filter(|file| file.exists())
}

/// Returns the password in a line `host:port:database:user:password`, if the line is about this host and user.
fn password_in(line: &str, host: &Host, to: &Config) -> Option<String> {
    let is_at_usual_socket = USUAL_SOCKETS.contains(&host.name.as_str());
    let of_host = after_field(line, &host.name);
    let mut rest = of_host.or_else(|| after_field(line, "localhost").filter(|_| is_at_usual_socket))?;
    for wanted in [&*host.port.to_string(), to.get_dbname()?, to.get_user()?] {
        rest = after_field(rest, wanted)?;
    }
    fields(rest).into_iter().next()
}

/// Returns the first password that the text of a file has for a user, at any host.
pub(crate) fn password_of_user(text: &str, user: &str) -> Option<String> {
    text.lines().find_map(|line| match &fields(line)[..] {
        [_, _, _, named, password] if named == user => Some(password.clone()),
        _ => None,
    })
}

/// Splits a text at its colons, and removes the backslashes that escape a character.
fn fields(text: &str) -> Vec<String> {
    let (mut all, mut field) = (Vec::new(), String::new());
    let mut characters = text.chars();
    while let Some(next) = characters.next() {
        match next {
            ':' => all.push(mem::take(&mut field)),
            '\\' => field.push(characters.next().unwrap_or(next)),
            _ => field.push(next),
        }
    }
    all.push(field);
    all
}

/// Returns what follows the first field of a line, if that is `*` or the wanted text. As in libpq, an IPv6 address needs no backslashes.
fn after_field<'l>(line: &'l str, wanted: &str) -> Option<&'l str> {
    if let Some(rest) = line.strip_prefix("*:") {
        return Some(rest);
    }
    let mut rest = line;
    for character in wanted.chars() {
        rest = rest.strip_prefix('\\').unwrap_or(rest).strip_prefix(character)?;
    }
    rest.strip_prefix(':')
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::{
        super::connect::{OwnLogin, client},
        *,
    };

    #[test]
    fn the_file_of_a_patroni_has_the_password_of_its_user() {
        let text = "10.0.0.1:5432:*:postgres:other\nfd00\\:\\:1:5432:*:replicator:a\\:b\\\\c\n";
        assert_eq!(password_of_user(text, "replicator").as_deref(), Some(r"a:b\c"));
        assert_eq!(password_of_user(text, "rewind"), None);
    }

    #[test]
    fn an_application_finds_its_password_as_with_libpq() {
        let folder = tempfile::tempdir().expect("a folder");
        let file = folder.path().join("passwords");
        let lines = r"
# 10.0.0.9:*:*:*:a comment
10.0.0.9:6432:shop:app:a\:b\\c
*:*:*:app:second
10.0.0.7:5432:*:*:third:more
10.0.0.6
localhost:1:*:*:fourth
/run/pg:2:*:*:fifth
::1:3:*:*:sixth
\*:4:*:*:seventh
";
        fs::write(&file, lines).expect("a file");
        let own = OwnLogin::named("netsplit", "own", "postgres");
        let file_name = file.display();
        let password = |text: &str| {
            let (to, why) = client(text, &own, Operator::of_this_process()).expect(text);
            let (_, login) = to.each_host().pop().expect("a host");
            let password =
                login.config.get_password().map(|password| String::from_utf8_lossy(password).into_owned());
            (password, why.unwrap_or_default())
        };
        for (mode, text, expected) in [
            (0o600, "host=10.0.0.9 port=6432 dbname=shop user=app", Some(r"a:b\c")),
            (0o600, "host=10.0.0.9 dbname=shop user=app", Some("second")),
            (0o600, "host=10.0.0.8,10.0.0.7 user=jobs", Some("third")),
            (0o600, "host=10.0.0.7,10.0.0.8 user=jobs", None),
            (0o600, "host=10.0.0.9,10.0.0.8 port=6432 dbname=shop user=app", Some("second")),
            (0o600, "host=/var/run/postgresql port=1 user=jobs", Some("fourth")),
            (0o600, "host=/run/pg port=1 user=jobs", None),
            (0o600, "host=::1 port=3 user=jobs", Some("sixth")),
            (0o600, "host=10.0.0.9 port=4 user=jobs", None),
            (0o600, "host=10.0.0.7", Some("third")),
            (0o600, "host=/run/pg port=2 user=jobs", Some("fifth")),
            (0o600, "host=10.0.0.6 user=jobs", None),
            (0o600, "host=10.0.0.9 user=app password=x", Some("x")),
            (0o600, "host=10.0.0.9", Some("own")),
            (0o640, "host=10.0.0.9 user=app", None),
        ] {
            fs::set_permissions(&file, fs::Permissions::from_mode(mode)).expect("a mode");
            let text = format!("{text} passfile='{file_name}'");
            let (found, why) = password(&text);
            assert_eq!(found.as_deref(), expected, "{text}");
            assert_eq!(why.contains("chmod 600"), mode != 0o600, "{text}");
        }
        let (_, why) = password("postgres://app@10.0.0.9?passfile=/none/at/all");
        assert!(why.contains("/none/at/all"), "{why}");
    }
}
