//! Reads Patroni's configuration as Patroni does: its file or folder of files, and the variables that it was started with.

mod variables;

use std::{
    ffi::OsString,
    fs, io,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

use serde_json::Value;
use serde_saphyr::{DuplicateKeyPolicy, NonFiniteFloatPolicy};

use crate::{ContainerError, PatroniProcess, path_on};
use netsplit_base::errors::Failure;
use netsplit_spec::cluster::{Node, Target, is_truthy, merge};

/// The variable that can hold the whole configuration, as YAML.
const WHOLE: &str = "PATRONI_CONFIGURATION";

#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    #[error("the configuration of Patroni on {node} is unknown")]
    Unknown {
        node: String,
        #[source]
        source: Failure,
    },
    #[error("Patroni's configuration {} cannot be read", file.display())]
    Read { file: PathBuf, source: io::Error },
    #[error("Patroni's configuration {} is not YAML that netsplit understands: {why}", file.display())]
    Content { file: PathBuf, why: String },
    #[error(transparent)]
    Container(#[from] ContainerError),
}

/// The configuration of one Patroni.
#[derive(Clone, Debug, Default)]
pub struct PatroniConfig {
    /// The file or folder that it was read from, as the node's own processes see it.
    pub path: Option<PathBuf>,
    target: Option<Target>,
    /// Patroni's working directory, at which relative paths begin.
    folder: PathBuf,
    content: Value,
}

impl PatroniConfig {
    /// Returns whether a Patroni is the node's, or `None` if that is unknown. The data directory decides, because two Patronis can share
    /// a file and differ in their variables. If the node's directory does not exist, the configuration's path decides.
    pub(crate) fn is_of(pid: u32, node: &Node) -> Option<bool> {
        let PatroniProcess { file, folder, environment, .. } = PatroniProcess::of(pid).ok()?;
        let identity = |path: &Path| {
            let found = fs::metadata(path_on(&node.transport, path).ok()?).ok()?;
            Some((found.dev(), found.ino()))
        };
        // `None` if the inventory's path leads nowhere.
        let is_same = |own: &Path, named: &Path| {
            if own == named { Some(true) } else { Some(Some(identity(named)?) == identity(own)) }
        };
        let by_data = || {
            let named = node.data_dir.as_deref()?;
            let config = Self::read(&node.transport, file.clone(), folder, &environment).ok()?;
            is_same(&config.path_in("postgresql.data_dir")?, named)
        };
        by_data().or_else(|| is_same(file.as_deref()?, node.patroni_config.as_deref()?))
    }

    pub(crate) fn read(
        target: &Target,
        path: Option<PathBuf>,
        folder: PathBuf,
        variables: &[(OsString, OsString)],
    ) -> Result<Self, ConfigError> {
        let here = path.as_deref().map(|path| path_on(target, path)).transpose()?;
        // Patroni does without a file that does not exist.
        let needs_no_file = variables.iter().any(|(name, _)| name == WHOLE || name == "PATRONI_SCOPE");
        let here = here.filter(|path| !needs_no_file || !matches!(path.try_exists(), Ok(false)));
        let content = combined(here.as_deref().map(read).transpose()?, variables)?;
        crate::secrets::learn_config(&content);
        Ok(Self { path: path.filter(|_| here.is_some()), target: Some(target.clone()), folder, content })
    }

    /// Returns a value, such as `restapi.certfile`.
    pub fn text(&self, key: &str) -> Option<String> {
        match self.value(key)? {
            Value::String(text) => Some(text.clone()),
            Value::Bool(flag) => Some(flag.to_string()),
            Value::Number(number) => Some(number.to_string()),
            _ => None,
        }
        .filter(|text| !text.is_empty())
    }

    /// Returns whether a setting is on. As for Patroni, a `"false"` in quotes is on.
    pub fn flag(&self, key: &str) -> bool {
        self.value(key).is_some_and(is_truthy)
    }

    /// Returns the node's group in a Citus cluster. Patroni ignores a section `citus` that lacks the number or the database.
    pub fn citus_group(&self) -> Option<u32> {
        self.value("citus.database")?.as_str()?;
        self.value("citus.group")?.as_u64()?.try_into().ok()
    }

    /// Returns a list, which can also be written as a text with commas.
    pub fn list(&self, key: &str) -> Vec<String> {
        let texts = match (self.text(key), self.value(key)) {
            (None, Some(Value::Array(entries))) => {
                entries.iter().filter_map(Value::as_str).map(str::to_owned).collect()
            }
            (text, _) => text.unwrap_or_default().split(',').map(str::to_owned).collect::<Vec<_>>(),
        };
        let bare = texts.iter().map(|text| without_marks(text).to_owned());
        bare.filter(|text| !text.is_empty()).collect()
    }

    /// Returns a path that the configuration names, as the node's own processes see it.
    pub fn path_in(&self, key: &str) -> Option<PathBuf> {
        Some(self.folder.join(self.text(key)?))
    }

    /// Returns a file that the configuration names, as a path of this machine.
    pub fn file(&self, key: &str) -> Option<PathBuf> {
        path_on(self.target.as_ref()?, &self.path_in(key)?).ok()
    }

    /// Returns the keys directly below a section. The empty name stands for the whole file.
    pub fn keys(&self, section: &str) -> Vec<String> {
        let table = if section.is_empty() { Some(&self.content) } else { self.value(section) };
        table.and_then(Value::as_object).map_or_default(|it| it.keys().cloned().collect())
    }

    pub fn has(&self, section: &str) -> bool {
        self.value(section).is_some()
    }

    fn value(&self, key: &str) -> Option<&Value> {
        key.split('.').try_fold(&self.content, |value, part| value.get(part)).filter(|value| !value.is_null())
    }

    /// Reads a configuration from its text, for tests.
    #[cfg(any(test, feature = "made-up"))]
    pub fn parsed(text: &str, variables: &[(&str, &str)]) -> Self {
        let file = (!text.is_empty()).then(|| parse(text, Path::new("patroni.yml")).expect("YAML"));
        let variables: Vec<_> = variables.iter().map(|(name, value)| (name.into(), value.into())).collect();
        let content = combined(file, &variables).expect("YAML");
        Self { target: Some(Target::Local), content, ..Self::default() }
    }
}

/// Removes the quotes and the brackets of a list around one of its entries. An IPv6 address keeps its brackets.
fn without_marks(entry: &str) -> &str {
    let quotes = [' ', '\'', '"'];
    let (opened, closed) = (entry.matches('[').count(), entry.matches(']').count());
    let entry = entry.trim_matches(quotes);
    let alone = entry.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
    let first = entry.strip_prefix('[').filter(|_| opened > closed);
    let last = entry.strip_suffix(']').filter(|_| opened < closed);
    first.or(last).or(alone).unwrap_or(entry).trim_matches(quotes)
}

/// Returns the configuration that Patroni makes of its file and its variables. Without a file, [`WHOLE`] replaces all other variables.
fn combined(file: Option<Value>, variables: &[(OsString, OsString)]) -> Result<Value, ConfigError> {
    let whole = variables.iter().find(|(name, value)| name == WHOLE && !value.is_empty());
    let mut content = match (file, whole) {
        (None, Some((_, text))) => parse(&text.to_string_lossy(), Path::new(WHOLE))?,
        (file, _) => {
            let mut content = file.unwrap_or_default();
            merge(&mut content, variables::settings_in(variables));
            content
        }
    };
    move_old_keys(&mut content);
    Ok(content)
}

/// Moves the settings that Patroni still accepts at their former places.
fn move_old_keys(content: &mut Value) {
    let has_logins = content.pointer("/postgresql/authentication").is_some();
    for (old, new, applies) in [
        ("/postgresql/name", "name", true),
        ("/postgresql/superuser", "postgresql.authentication.superuser", !has_logins),
        ("/postgresql/pg_rewind", "postgresql.authentication.superuser", true),
        ("/zookeeper/exhibitor", "exhibitor", true),
    ] {
        let is_free = content.pointer(&format!("/{}", new.replace('.', "/"))).is_none();
        if let Some(value) = content.pointer(old).filter(|_| applies && is_free).cloned() {
            merge(content, variables::nested(new, value));
        }
    }
}

/// Reads a file, or all YAML files of a folder in the order of their names.
fn read(path: &Path) -> Result<Value, ConfigError> {
    let unreadable = |source| ConfigError::Read { file: path.to_owned(), source };
    if !path.is_dir() {
        return parse(&String::from_utf8_lossy(&fs::read(path).map_err(unreadable)?), path);
    }
    let entries = fs::read_dir(path).map_err(unreadable)?;
    let is_yaml =
        |file: &PathBuf| file.extension().is_some_and(|end| end == "yml" || end == "yaml") && file.is_file();
    let mut files: Vec<_> = entries.flatten().map(|entry| entry.path()).filter(is_yaml).collect();
    files.sort_unstable();
    files.iter().try_fold(Value::default(), |mut all, file| {
        merge(&mut all, read(file)?);
        Ok(all)
    })
}

/// Reads YAML as Patroni's `PyYAML` does: the last of two equal keys counts, and a leading zero makes a number octal.
fn parse(text: &str, file: &Path) -> Result<Value, ConfigError> {
    let options = serde_saphyr::options! {
        duplicate_keys: DuplicateKeyPolicy::LastWins,
        legacy_octal_numbers: true,
        non_finite_float_policy: NonFiniteFloatPolicy::AsString,
        // The lines around a mistake may have passwords.
        with_snippet: false,
    };
    serde_saphyr::from_str_with_options(text, options).map_err(|error| {
        // The parser's message can repeat a value, such as a password that begins with `*` or `!`.
        let why = error.location().map_or_else(
            || "`patroni --validate-config` shows the mistake".to_owned(),
            |place| format!("see line {}, column {}", place.line(), place.column()),
        );
        ConfigError::Content { file: file.to_owned(), why }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE: &str = "\
scope: main
name: db1   # a comment
log: {level: WARNING}
restapi:
  listen: 0.0.0.0:8008
  certfile: /etc/patroni/server.crt
  authentication:
    username: patroni
    password: 'se:cret'
etcd3:
  hosts: 10.0.0.1:2379,10.0.0.2:2379
  protocol: https
postgresql:
  use_unix_socket: true
  parameters:
    unix_socket_directories: /var/run/postgresql
  authentication:
    superuser: {username: postgres, password: 007}
";

    #[test]
    fn the_file_and_the_variables_are_one_configuration() {
        let config = PatroniConfig::parsed(
            FILE,
            &[
                ("PATRONI_NAME", "db7"),
                ("PATRONI_SUPERUSER_PASSWORD", "from the environment"),
                ("PATRONI_RESTAPI_USERNAME", "other"),
                ("PATRONI_CONSUL_HOST", "127.0.0.1:8500"),
                ("PATRONI_SCOPE", ""),
            ],
        );
        let text = |key| config.text(key).unwrap_or_default();
        assert_eq!(
            (text("scope"), text("name"), text("log.level")),
            ("main".into(), "db7".into(), "WARNING".into())
        );
        assert_eq!(text("restapi.authentication.username"), "other");
        assert_eq!(text("restapi.authentication.password"), "se:cret");
        assert_eq!(text("postgresql.authentication.superuser.username"), "postgres");
        assert_eq!(text("postgresql.authentication.superuser.password"), "from the environment");
        assert_eq!(config.list("etcd3.hosts"), ["10.0.0.1:2379", "10.0.0.2:2379"]);
        assert!(config.flag("postgresql.use_unix_socket") && !config.flag("watchdog.mode"));
        assert!(config.has("consul") && config.has("etcd3") && !config.has("etcd"));
    }

    #[test]
    fn settings_are_read_as_patroni_reads_them() {
        let whole =
            [("PATRONI_CONFIGURATION", "scope: whole"), ("PATRONI_SCOPE", "own"), ("PATRONI_NAME", "db1")];
        let password = "postgresql.authentication.superuser.password";
        for (file, variables, key, expected) in [
            ("scope: one\nscope: two", &[][..], "scope", "two"),
            ("log: {level: INFO}\nlog: {dir: /x}", &[], "log.level", ""),
            ("a: &a {level: INFO}\nlog: {<<: *a, dir: /x}", &[], "log.level", "INFO"),
            ("", &whole, "scope", "whole"),
            ("", &whole, "name", ""),
            ("scope: file", &whole[..1], "scope", "file"),
            ("", &whole[1..], "scope", "own"),
            ("", &[("PATRONI_LOGLEVEL", "ERROR")], "log.level", "ERROR"),
            ("", &[("PATRONI_LOG_LEVEL", "INFO"), ("PATRONI_LOGLEVEL", "ERROR")], "log.level", "INFO"),
            ("", &[("PATRONI_ETCD3_PORT", "2389")], "etcd3.port", "2389"),
            ("", &[("PATRONI_CTL_INSECURE", "off")], "ctl.insecure", "false"),
            // Patroni has no such variables.
            ("", &[("PATRONI_WATCHDOG_MODE", "off")], "watchdog.mode", ""),
            ("", &[("PATRONI_POSTGRESQL_USE_UNIX_SOCKET", "on")], "postgresql.use_unix_socket", ""),
            // It counts only beside another variable of etcd.
            ("etcd3: {username: a}", &[("PATRONI_ETCD3_USERNAME", "b")], "etcd3.username", "a"),
            ("", &[("PATRONI_ETCD3_USERNAME", "b"), ("PATRONI_ETCD3_HOST", "x")], "etcd3.username", "b"),
            ("postgresql: {name: db1}", &[], "name", "db1"),
            ("postgresql: {superuser: {password: 0123}}", &[], password, "83"),
            ("postgresql: {pg_rewind: {password: old}}", &[], password, "old"),
            ("zookeeper: {exhibitor: {port: 8181}}", &[], "exhibitor.port", "8181"),
        ] {
            let found = PatroniConfig::parsed(file, variables).text(key);
            assert_eq!(found.unwrap_or_default(), expected, "{key}: {file} {variables:?}");
        }
        for (file, variables, group) in [
            ("citus: {group: 0, database: citus}", &[][..], Some(0)),
            ("citus: {database: citus}", &[("PATRONI_CITUS_GROUP", "2")], Some(2)),
            ("citus: {group: '1', database: citus}", &[], None),
            ("citus: {group: 1}", &[], None),
        ] {
            assert_eq!(PatroniConfig::parsed(file, variables).citus_group(), group, "{file}");
        }
        let mistake = parse("password: secret\nscope: [", Path::new("x.yml")).expect_err("no YAML");
        assert!(!mistake.to_string().contains("secret"), "{mistake}");
    }

    #[test]
    fn hosts_are_a_list_or_a_text() {
        for text in [
            "hosts: [a:1, b:2]",
            "hosts:\n- a:1\n- b:2",
            "hosts: a:1, b:2",
            "hosts: \"['a:1', 'b:2']\"",
            "hosts: \"'a:1','b:2'\"",
        ] {
            assert_eq!(PatroniConfig::parsed(text, &[]).list("hosts"), ["a:1", "b:2"], "{text}");
        }
        assert_eq!(PatroniConfig::parsed("x: 1", &[]).list("hosts"), Vec::<String>::new());
    }

    #[test]
    fn a_folder_of_files_is_read_in_order() {
        let folder = tempfile::tempdir().expect("a folder");
        for (name, text) in [
            ("10.yml", "scope: one\nlog: {level: INFO, dir: /x}\n"),
            ("20.yaml", "scope: two\nlog: {level: WARNING}\n"),
            ("30.txt", "scope: three\n"),
        ] {
            fs::write(folder.path().join(name), text).expect("a file");
        }
        let content = read(folder.path()).expect("a configuration");
        assert_eq!(content, serde_json::json!({"scope": "two", "log": {"level": "WARNING", "dir": "/x"}}));
        assert!(read(Path::new("/does/not/exist.yml")).is_err());
    }
}
