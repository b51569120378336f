//! The programs that a lab runs, and the user that runs them.

use std::{fs, path::PathBuf};

use super::{Shape, dnsmasq, keepalived, pgbouncer};
use crate::{LabError, Options};
use netsplit_base::private::Owner;
pub(crate) use netsplit_host::User;
use netsplit_setup::{
    find::{postgres_bin, postgres_bin_of, program},
    patroni::{FOLDER, bin as patroni_bin},
};
use netsplit_spec::cluster::lab_setting::{POSTGRES, postgres_major};

#[derive(Clone, Debug)]
pub(crate) struct Servers {
    /// The folder with `postgres`, `initdb`, `pg_rewind`.
    pub postgres_bin: PathBuf,
    pub etcd: PathBuf,
    pub haproxy: PathBuf,
    /// `setsid(1)`, which gives a daemon a session of its own.
    pub setsid: PathBuf,
    /// The folder with `patroni` and `patronictl`.
    pub patroni_bin: PathBuf,
    /// The user that runs all of them, because PostgreSQL refuses root.
    pub user: User,
}

impl Servers {
    /// Finds the programs of every lab, and checks those that only this lab runs.
    pub(crate) fn of_lab(options: &Options) -> Result<Self, LabError> {
        let servers = Self::locate(&options.patroni, options.settings.value(POSTGRES))?;
        let shape = Shape::of(options);
        let programs = [
            (pgbouncer::NAME, shape.pgbouncer),
            (keepalived::NAME, shape.virtual_address.is_some()),
            (dnsmasq::NAME, shape.has_names),
        ];
        let missing = programs.into_iter().filter(|(name, is_run)| *is_run && program(name).is_none());
        let what: Vec<_> = missing.map(|(name, _)| name.to_owned()).collect();
        if what.is_empty() {
            Ok(servers)
        } else {
            Err(LabError::Missing { what, patroni: options.patroni.clone() })
        }
    }

    /// Finds the programs of every lab. `postgres` is a value of `cluster.postgres`. The error names all that are missing.
    pub(crate) fn locate(patroni: &str, postgres: Option<&str>) -> Result<Self, LabError> {
        let chosen = postgres.map(chosen_postgres).transpose()?;
        let mut missing = Vec::new();
        let mut need = |what: String, found: Option<PathBuf>| {
            found.unwrap_or_else(|| {
                missing.push(what);
                PathBuf::new()
            })
        };
        let postgres_bin = need("PostgreSQL's server".to_owned(), chosen.or_else(postgres_bin));
        let etcd = need("etcd".to_owned(), program("etcd"));
        let haproxy = need("haproxy".to_owned(), program("haproxy"));
        let setsid = need("setsid (util-linux)".to_owned(), program("setsid"));
        let patroni_bin = need(format!("Patroni {patroni}{}", others(patroni)), patroni_bin(patroni));
        let user = User::of_host("postgres");
        if user.is_none() {
            missing.push("the user `postgres`".to_owned());
        }
        match user {
            Some(user) if missing.is_empty() => {
                Ok(Self { postgres_bin, etcd, haproxy, setsid, patroni_bin, user })
            }
            _ => Err(LabError::Missing { what: missing, patroni: patroni.to_owned() }),
        }
    }

    /// Returns the servers' user as the owner of files.
    pub(crate) fn owner(&self) -> Owner {
        Owner { uid: self.user.uid, gid: self.user.gid }
    }

    /// Returns the `PATH` of the lab's programs. An operator's command gets it before its own `PATH`.
    pub(crate) fn path(&self) -> String {
        format!("{}:{}", self.patroni_bin.display(), self.postgres_bin.display())
    }
}

#[cfg(test)]
impl Servers {
    /// Returns the paths on Debian.
    pub(crate) fn example() -> Self {
        Self {
            postgres_bin: "/usr/lib/postgresql/15/bin".into(),
            etcd: "/usr/bin/etcd".into(),
            haproxy: "/usr/sbin/haproxy".into(),
            setsid: "/usr/bin/setsid".into(),
            patroni_bin: "/var/lib/netsplit/patroni/4.1.5/bin".into(),
            user: User {
                name: "postgres".to_owned(),
                uid: 101,
                gid: 104,
                home: "/var/lib/postgresql".into(),
            },
        }
    }
}

/// Returns the folder with the programs that a value of `cluster.postgres` means.
fn chosen_postgres(value: &str) -> Result<PathBuf, LabError> {
    if let Some(major) = postgres_major(value) {
        return postgres_bin_of(major).ok_or(LabError::NoPostgres { major });
    }
    let folder = PathBuf::from(value);
    if !folder.join("initdb").is_file() {
        return Err(LabError::Setting(format!(
            "{value} has no `initdb`; set `{POSTGRES}` to the folder that has it, or to a major version"
        )));
    }
    Ok(folder)
}

/// Returns the other versions of Patroni that are installed, in words.
fn others(patroni: &str) -> String {
    let folders = fs::read_dir(FOLDER).into_iter().flatten().flatten();
    let mut names: Vec<_> = folders.filter_map(|folder| folder.file_name().into_string().ok()).collect();
    names.retain(|name| name != patroni && patroni_bin(name).is_some());
    names.sort();
    if names.is_empty() { String::new() } else { format!(" (here: {})", names.join(", ")) }
}
