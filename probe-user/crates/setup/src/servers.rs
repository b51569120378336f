//! The table of the servers and tools that labs run. To add one, add a row.

use crate::find;

/// What shows that a package is installed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Sign {
    Program(&'static str),
    /// PostgreSQL's server, which is usually not in `PATH`.
    Postgres,
    User(&'static str),
}

/// The name of a package for RHEL and Fedora.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Rpm {
    /// The system's own repositories have it.
    Own(&'static str),
    /// Fedora has it. For RHEL, it is among the extra packages of the PostgreSQL project.
    Extra(&'static str),
    /// PostgreSQL's server with its tools. Patroni needs `pg_waldump` for a rewind.
    Postgres,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Server {
    pub(crate) sign: Sign,
    pub(crate) deb: &'static str,
    pub(crate) rpm: Rpm,
}

#[rustfmt::skip]
pub(crate) const SERVERS: &[Server] = &[
    Server { sign: Sign::Postgres,           deb: "postgresql",  rpm: Rpm::Postgres },
    Server { sign: Sign::User("postgres"),   deb: "postgresql",  rpm: Rpm::Postgres },
    Server { sign: Sign::Program("etcd"),    deb: "etcd-server", rpm: Rpm::Extra("etcd") },
    Server { sign: Sign::Program("etcdctl"), deb: "etcd-client", rpm: Rpm::Extra("etcd") },
    Server { sign: Sign::Program("haproxy"), deb: "haproxy",     rpm: Rpm::Own("haproxy") },
    Server { sign: Sign::Program("pgbouncer"), deb: "pgbouncer", rpm: Rpm::Extra("pgbouncer") },
    Server { sign: Sign::Program("keepalived"), deb: "keepalived", rpm: Rpm::Own("keepalived") },
    Server { sign: Sign::Program("dnsmasq"), deb: "dnsmasq-base", rpm: Rpm::Own("dnsmasq") },
];

/// What every lab needs, whichever system it runs.
#[rustfmt::skip]
pub(crate) const TOOLS: &[Server] = &[
    Server { sign: Sign::Program("ip"),      deb: "iproute2",    rpm: Rpm::Own("iproute") },
    Server { sign: Sign::Program("setsid"),  deb: "util-linux",  rpm: Rpm::Own("util-linux") },
];

impl Sign {
    pub(crate) fn is_there(self) -> bool {
        match self {
            Self::Program(name) => find::program(name).is_some(),
            Self::Postgres => find::postgres_bin().is_some(),
            Self::User(name) => find::has_user(name),
        }
    }

    pub(crate) fn name(self) -> String {
        match self {
            Self::Program(name) => name.to_owned(),
            Self::Postgres => "PostgreSQL's server".to_owned(),
            Self::User(name) => format!("the user `{name}`"),
        }
    }
}
