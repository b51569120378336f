//! Reads libpq's service files, which give a name to the settings of a connection.

use std::{fs, io, path::PathBuf};

use super::operator::Operator;
use netsplit_spec::libpq::{Settings, is_name};

/// The folders of the system's file in the packages of Debian, of PostgreSQL for Red Hat, and of Red Hat, and after `make install`.
const SYSTEM: [&str; 4] = ["/etc/postgresql-common", "/etc/sysconfig/pgsql", "/etc", "/usr/local/pgsql/etc"];

/// Adds the settings of the service that `settings` names, as far as they are missing.
///
/// `PGSERVICE` counts only if `settings` has no host. netsplit makes many connection strings itself, and must not send them the password of
/// a service that the operator uses for other work.
pub(super) fn add_service(settings: &mut Settings, operator: &Operator) -> Result<(), String> {
    let has_host = settings.has_host();
    let usual = || operator.variable("PGSERVICE").filter(|_| !has_host);
    let Some(service) = settings.get("service").map(str::to_owned).or_else(usual) else { return Ok(()) };
    let named = operator.variable("PGSERVICEFILE").map(PathBuf::from);
    let folders =
        operator.variable("PGSYSCONFDIR").map_or(SYSTEM.map(str::to_owned).into(), |folder| vec![folder]);
    let own = named.clone().or_else(|| operator.in_home(".pg_service.conf"));
    let of_system = folders.iter().map(|folder| PathBuf::from(folder).join("pg_service.conf"));
    let files: Vec<_> = own.into_iter().chain(of_system).collect();
    for file in &files {
        let text = match fs::read(file) {
            Ok(content) => String::from_utf8_lossy(&content).into_owned(),
            Err(error) if error.kind() == io::ErrorKind::NotFound && named.as_ref() != Some(file) => continue,
            Err(error) => return Err(format!("the service file {} cannot be read: {error}", file.display())),
        };
        if add_from(&text, &service, settings).map_err(|why| format!("{}, {why}", file.display()))? {
            return Ok(());
        }
    }
    let files: Vec<_> = files.iter().map(|file| file.display().to_string()).collect();
    Err(format!(
        "the service `{service}` is in none of these files on the host where the client runs: {}",
        files.join(", ")
    ))
}

/// Adds the settings of a service from the text of a file. Returns whether the file has the service.
fn add_from(text: &str, service: &str, settings: &mut Settings) -> Result<bool, String> {
    let lines = (1..).zip(text.lines().map(str::trim));
    let mut lines = lines.filter(|(_, line)| !line.is_empty() && !line.starts_with('#'));
    let heading = format!("[{service}]");
    if !lines.any(|(_, line)| line.starts_with(&heading)) {
        return Ok(false);
    }
    for (number, line) in lines.take_while(|(_, line)| !line.starts_with('[')) {
        let why = match line.split_once('=').filter(|(name, _)| is_name(name)) {
            Some(("service", _)) => "a service cannot name another one",
            Some((name, value)) => {
                settings.add(name, value);
                continue;
            }
            None if line.starts_with("ldap") => {
                "netsplit cannot look settings up in LDAP; write them into the file"
            }
            None => "`NAME=VALUE` is expected, without a space before `=`",
        };
        return Err(format!("line {number}: {why}"));
    }
    Ok(true)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_service_is_found_as_libpq_finds_it() {
        let home = tempfile::tempdir().expect("a folder");
        let path = |name: &str| home.path().join(name).display().to_string();
        for (name, text) in [
            (
                ".pg_service.conf",
                "[other]\nuser=x\n [shop] \n# note\nhost=own\nhost=late\npassword=a b'#\n\n[next]\nport=1",
            ),
            ("named", "[shop]\nhost=named\n[bad]\n\npassword = secret\n[nested]\nservice=shop"),
            ("pg_service.conf", "[shop]\nport=2\n[jobs]\nhost=system"),
        ] {
            fs::write(path(name), text).expect("a file");
        }
        let (named, missing) = (path("named"), path("missing"));
        for (text, variable, expected) in [
            ("service=shop", None, Ok("host=own password=a b'#")),
            ("service=shop host=given", None, Ok("host=given password=a b'#")),
            ("postgres:///db?service=jobs", None, Ok("dbname=db host=system")),
            ("service=shop", Some(("PGSERVICEFILE", &*named)), Ok("host=named")),
            ("service=jobs", Some(("PGSERVICEFILE", &*named)), Ok("host=system")),
            ("user=app", Some(("PGSERVICE", "jobs")), Ok("host=system user=app")),
            ("host=given", Some(("PGSERVICE", "shop")), Ok("host=given")),
            ("service=sho", None, Err("the service `sho` is in none of these files")),
            ("service=jobs", Some(("PGSERVICEFILE", &*missing)), Err("missing cannot be read")),
            ("service=bad", Some(("PGSERVICEFILE", &*named)), Err("named, line 5: `NAME=VALUE` is expected")),
            ("service=nested", Some(("PGSERVICEFILE", &*named)), Err("line 7: a service cannot name")),
        ] {
            let system = path("");
            let variables: Vec<_> = variable.into_iter().chain([("PGSYSCONFDIR", &*system)]).collect();
            let mut settings = Settings::parse(text).expect(text);
            let added = add_service(&mut settings, &Operator::sample(home.path(), &variables));
            let read = settings.iter().filter(|(name, _)| *name != "service");
            let read: Vec<_> = read.map(|(name, value)| format!("{name}={value}")).collect();
            match expected {
                Ok(expected) => assert_eq!((added, read.join(" ")), (Ok(()), expected.to_owned()), "{text}"),
                Err(why) => {
                    assert!(
                        added.is_err_and(|said| said.contains(why) && !said.contains("secret")),
                        "{text}"
                    );
                }
            }
        }
    }
}
