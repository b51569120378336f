//! The programs that a lab runs, and the user that runs them.

use std::{fs, path::PathBuf};

use super::{Shape, pgbouncer};
use crate::{LabError, Options};
pub(crate) use netsplit_setup::find::User;
use netsplit_setup::{
    find::{postgres_bin, program, user},
    patroni::{FOLDER, bin as patroni_bin},
};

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
        let servers = Self::locate(&options.patroni)?;
        if Shape::of(options).pgbouncer && program(pgbouncer::NAME).is_none() {
            let what = vec![pgbouncer::NAME.to_owned()];
            return Err(LabError::Missing { what, patroni: options.patroni.clone() });
        }
        Ok(servers)
    }

    /// Finds every program. The error names all that are missing.
    pub(crate) fn locate(patroni: &str) -> Result<Self, LabError> {
        let mut missing = Vec::new();
        let mut need = |what: String, found: Option<PathBuf>| {
            found.unwrap_or_else(|| {
                missing.push(what);
                PathBuf::new()
            })
        };
        let postgres_bin = need("PostgreSQL's server".to_owned(), postgres_bin());
        let etcd = need("etcd".to_owned(), program("etcd"));
        let haproxy = need("haproxy".to_owned(), program("haproxy"));
        let setsid = need("setsid (util-linux)".to_owned(), program("setsid"));
        let patroni_bin = need(format!("Patroni {patroni}{}", others(patroni)), patroni_bin(patroni));
        let user = user("postgres");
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

/// Returns the other versions of Patroni that are installed, in words.
fn others(patroni: &str) -> String {
    let folders = fs::read_dir(FOLDER).into_iter().flatten().flatten();
    let mut names: Vec<_> = folders.filter_map(|folder| folder.file_name().into_string().ok()).collect();
    names.retain(|name| name != patroni && patroni_bin(name).is_some());
    names.sort();
    if names.is_empty() { String::new() } else { format!(" (here: {})", names.join(", ")) }
}
