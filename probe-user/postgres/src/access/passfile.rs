//! Reads libpq's password file, so that the password of an application's user stays on the client's host.

use std::{
    fs, io, mem,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

use tokio_postgres::Config;

use super::connect::Operator;
use netsplit_model::libpq::Host;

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
    fs::read_to_string(file)
}

/// Returns the file that `PGPASSFILE` names, or else the operator's `~/.pgpass`, if it exists.
fn usual_file(operator: &Operator) -> Option<PathBuf> {
    let named = operator.variable("PGPASSFILE").map(PathBuf::from);
    named.or_else(|| operator.in_home(".pgpass")).filter(|file| file.exists())
}

/// Returns the password in a line `host:port:database:user:password`, if the line is about this host and user.
fn password_in(line: &str, host: &Host, to: &Config) -> Option<String> {
    let (mut fields, mut field, mut characters) = (Vec::new(), String::new(), line.chars());
    while let Some(next) = characters.next() {
        match next {
            ':' => fields.push(mem::take(&mut field)),
            '\\' => field.extend(characters.next()),
            other => field.push(other),
        }
    }
    fields.push(field);
    let port = host.port.to_string();
    let wanted = [&*host.name, &port, to.get_dbname().unwrap_or_default(), to.get_user().unwrap_or_default()];
    // `localhost` also stands for a Unix socket.
    if host.is_socket() && fields[0] == "localhost" {
        fields[0].clone_from(&host.name);
    }
    let is_meant = fields.iter().zip(wanted).all(|(field, wanted)| field == "*" || field == wanted);
    fields.into_iter().nth(4).filter(|_| is_meant)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::{
        super::connect::{Own, client},
        *,
    };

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
";
        fs::write(&file, lines).expect("a file");
        let mut own = Config::new();
        own.user("netsplit").password("own");
        let file_name = file.display();
        let password = |text: &str| {
            let (to, why) = client(text, &Own { login: &own, tls: None, is_lab: false }).expect(text);
            let (_, login) = to.each_host().pop().expect("a host");
            let password =
                login.get_password().map(|password| String::from_utf8_lossy(password).into_owned());
            (password, why.unwrap_or_default())
        };
        for (mode, text, expected) in [
            (0o600, "host=10.0.0.9 port=6432 dbname=shop user=app", Some(r"a:b\c")),
            (0o600, "host=10.0.0.9 dbname=shop user=app", Some("second")),
            (0o600, "host=10.0.0.8,10.0.0.7 user=jobs", Some("third")),
            (0o600, "host=10.0.0.7,10.0.0.8 user=jobs", Some("third")),
            (0o600, "host=10.0.0.9,10.0.0.8 port=6432 dbname=shop user=app", Some("second")),
            (0o600, "host=/run/pg port=1 user=jobs", Some("fourth")),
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
