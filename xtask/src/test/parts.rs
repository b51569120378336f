//! All checks and tests, with what each needs.

use clap::ValueEnum;

use crate::{
    api, build_ebpf, command,
    failure::Failure,
    kernels, lint,
    needs::{Group, tool_command},
};
use Need::{Component, Debian12, Installed, Privileges, UserNamespaces};

pub(super) struct Part {
    pub(super) name: &'static str,
    pub(super) kind: Kind,
    pub(super) weight: Weight,
    pub(super) needs: &'static [Need],
    pub(super) work: Work,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Kind {
    /// The checks and tests that need no root.
    Host,
    /// The tests that need root, network namespaces and eBPF.
    Kernel,
    /// The tests that also need the servers of a cluster.
    Cluster,
}

#[derive(Clone, Copy)]
pub(super) enum Weight {
    /// `--quick` runs it, too.
    Quick,
    Usual,
    /// `--heavy` runs it.
    Heavy,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Need {
    /// The right to make namespaces, to change networks, and to load eBPF programs.
    Privileges,
    /// An ordinary user may make a user namespace with a network.
    UserNamespaces,
    Debian12,
    /// A component of rustup.
    Component(&'static str),
    /// A group that is installed, or that set-up can install.
    Installed(Group),
}

#[derive(Clone, Copy)]
pub(super) enum Work {
    Check(Stage, fn() -> Result<(), Failure>),
    /// The build itself does it.
    Build,
    /// The tests that match this filter of nextest, and that of no earlier part.
    Tests(&'static str),
}

/// When a check runs.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Stage {
    First,
    AfterSetUp,
    AfterBuild,
    /// The check uses the processors while the tests wait.
    BesideTests,
}

const TOOLS: Need = Installed(Group::Tests);
const SERVERS: Need = Installed(Group::Servers);

/// The last part takes all tests that are left, so each test belongs to exactly one part.
pub(super) const PARTS: &[Part] = &[
    Part {
        name: "format",
        kind: Kind::Host,
        weight: Weight::Quick,
        needs: &[Component("rustfmt")],
        work: Work::Check(Stage::First, format),
    },
    Part {
        name: "clippy",
        kind: Kind::Host,
        weight: Weight::Usual,
        needs: &[Component("clippy")],
        work: Work::Build,
    },
    Part {
        name: "licences, bans and sources of dependencies",
        kind: Kind::Host,
        weight: Weight::Usual,
        needs: &[TOOLS],
        work: Work::Check(Stage::AfterSetUp, dependencies),
    },
    Part {
        name: "linters for Python",
        kind: Kind::Host,
        weight: Weight::Usual,
        needs: &[TOOLS],
        work: Work::Check(Stage::AfterSetUp, lint::python),
    },
    Part {
        name: "the linter for shell scripts",
        kind: Kind::Host,
        weight: Weight::Usual,
        needs: &[Installed(Group::Shellcheck)],
        work: Work::Check(Stage::AfterSetUp, lint::shell),
    },
    Part {
        name: "the public interface",
        kind: Kind::Host,
        weight: Weight::Heavy,
        needs: &[],
        work: Work::Check(Stage::AfterBuild, api::check),
    },
    Part {
        name: "the eBPF object",
        kind: Kind::Kernel,
        weight: Weight::Heavy,
        needs: &[Installed(Group::Ebpf)],
        work: Work::Check(Stage::AfterSetUp, || build_ebpf::run(&build_ebpf::Args::check())),
    },
    Part {
        name: "other kernels",
        kind: Kind::Kernel,
        weight: Weight::Heavy,
        needs: &[Privileges, Debian12, Installed(Group::Guests)],
        work: Work::Check(Stage::BesideTests, || kernels::run(&kernels::Args::all())),
    },
    Part {
        name: "failovers on labs",
        kind: Kind::Cluster,
        weight: Weight::Usual,
        needs: &[Privileges, TOOLS, Installed(Group::Demo)],
        work: Work::Tests("binary(cluster) & test(/^(scenario|clients|lab::life)::/)"),
    },
    Part {
        name: "clusters in pods",
        kind: Kind::Cluster,
        weight: Weight::Heavy,
        needs: &[Privileges, TOOLS, SERVERS, Installed(Group::Pods)],
        work: Work::Tests("binary(cluster) & test(/^pods::/)"),
    },
    Part {
        name: "clusters on hosts",
        kind: Kind::Cluster,
        weight: Weight::Heavy,
        needs: &[Privileges, TOOLS, Debian12, SERVERS, Installed(Group::Hosts)],
        work: Work::Tests("binary(cluster) & test(/^hosts::/)"),
    },
    Part {
        name: "clusters in containers",
        kind: Kind::Cluster,
        weight: Weight::Heavy,
        needs: &[Privileges, TOOLS, Debian12, SERVERS, Installed(Group::Hosts), Installed(Group::Containers)],
        work: Work::Tests("binary(cluster) & test(/^(compose|containers)::/)"),
    },
    Part {
        name: "the procedure, other systems, and all else on labs",
        kind: Kind::Cluster,
        weight: Weight::Heavy,
        needs: &[Privileges, TOOLS, SERVERS],
        work: Work::Tests("binary(cluster)"),
    },
    Part {
        name: "cuts in containers",
        kind: Kind::Kernel,
        weight: Weight::Heavy,
        needs: &[
            Privileges,
            TOOLS,
            Installed(Group::Kernel),
            Installed(Group::Containers),
            Installed(Group::Docker),
        ],
        work: Work::Tests("binary(kernel) & test(/^containers::/)"),
    },
    Part {
        name: "the bench",
        kind: Kind::Kernel,
        weight: Weight::Heavy,
        needs: &[Privileges, TOOLS, Installed(Group::Bpftool), Installed(Group::Bench)],
        work: Work::Tests("binary(kernel) & test(/^bench::/)"),
    },
    Part {
        name: "what netsplit leaves in the kernel",
        kind: Kind::Kernel,
        weight: Weight::Usual,
        needs: &[Privileges, TOOLS, Installed(Group::Kernel), Installed(Group::Bpftool)],
        work: Work::Tests("binary(kernel) & test(/^(left_behind::|revert_all::|explain::a_killed)/)"),
    },
    Part {
        name: "psql, psycopg and curl under faults",
        kind: Kind::Kernel,
        weight: Weight::Usual,
        needs: &[
            Privileges,
            UserNamespaces,
            TOOLS,
            Installed(Group::Kernel),
            Installed(Group::Demo),
            Installed(Group::Openssl),
            Installed(Group::Clients),
        ],
        work: Work::Tests("binary(kernel) & test(/^client::real::/)"),
    },
    Part {
        name: "netsplit client, and cuts without root",
        kind: Kind::Kernel,
        weight: Weight::Usual,
        needs: &[Privileges, UserNamespaces, TOOLS, Installed(Group::Kernel)],
        work: Work::Tests("binary(kernel) & test(/^client::/)"),
    },
    Part {
        name: "cuts",
        kind: Kind::Kernel,
        weight: Weight::Quick,
        needs: &[Privileges, TOOLS, Installed(Group::Kernel)],
        work: Work::Tests(
            "binary(kernel) | binary(host) & test(/::privileged::/) | package(netsplit-act) & test(/^link::tests::/) | \
            package(netsplit-cut) & test(/^backend::(nft::lock|datapath::identity)::/)",
        ),
    },
    Part {
        name: "packages",
        kind: Kind::Host,
        weight: Weight::Heavy,
        needs: &[TOOLS, Installed(Group::Packers)],
        work: Work::Tests("package(xtask) & test(/^dist::tests_of_formats::/)"),
    },
    Part {
        name: "reports in a browser",
        kind: Kind::Host,
        weight: Weight::Usual,
        needs: &[TOOLS, Installed(Group::Browser)],
        work: Work::Tests("binary(page)"),
    },
    Part {
        name: "certificates beside openssl",
        kind: Kind::Host,
        weight: Weight::Quick,
        needs: &[Installed(Group::Openssl)],
        work: Work::Tests("package(netsplit-tls) & test(/^tests::(chains|keys)::/)"),
    },
    Part {
        name: "unit tests, the simulator and the manual",
        kind: Kind::Host,
        weight: Weight::Quick,
        needs: &[],
        work: Work::Tests("all()"),
    },
];

/// The tests that `--quick` leaves out of its parts.
pub(super) const LONG: &str = "package(netsplit-fuzz) | package(probe-user) & test(/^manual::/) | \
    test(/^datapath::(atomic|wire|verdicts::the_loaded)|^cut::.*(a_look_at|apply_and_status)|planted_faults/)";

/// Returns nextest's filter for the tests of some parts, or `None` if they have no tests.
pub(super) fn filter(chosen: &[&Part]) -> Option<String> {
    PARTS.iter().rev().fold(None, |later, part| {
        let Work::Tests(own) = part.work else { return later };
        let is_chosen = chosen.iter().any(|it| it.name == part.name);
        match later {
            Some(later) => Some(format!("({later}) {} ({own})", if is_chosen { '|' } else { '-' })),
            None => is_chosen.then(|| own.to_owned()),
        }
    })
}

fn format() -> Result<(), Failure> {
    command::run(command::cargo().args(["fmt", "--all", "--check"]))
}

/// Checks the dependencies' licences, bans and sources. Advisories are not checked, because they change from day to day and
/// need the network. To check them, run `cargo deny check`.
fn dependencies() -> Result<(), Failure> {
    command::run(tool_command("cargo-deny")?.args(["check", "bans", "licenses", "sources"]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_test_belongs_to_the_first_part_that_matches_it() {
        let own =
            |part: &'static Part| if let Work::Tests(own) = part.work { Some((part, own)) } else { None };
        let all: Vec<_> = PARTS.iter().filter_map(own).collect();
        let [(first, a), (_, b), (third, c), .., (_, last)] = all[..] else { panic!("too few parts") };
        assert_eq!(filter(&[first, third]).unwrap(), format!("(({c}) - ({b})) | ({a})"));
        assert_eq!((filter(&[&PARTS[0]]), last), (None, "all()"));
    }
}
