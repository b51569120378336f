//! All checks and tests, with what each needs and guards.

#[cfg(test)]
mod tests;

use super::part::{
    Guards, Kind,
    Need::{self, Component, Debian12, Installed, Privileges, UserNamespaces},
    Part, Stage, Weight, Work,
};
use crate::{
    api, build_ebpf,
    command::{self, ALL_TESTS},
    failure::Failure,
    kernels, lint,
    needs::{Group, tool_command},
};

const TOOLS: Need = Installed(Group::Tests);
const CLIENT: Guards = Guards::Paths(&[
    "probe-user/host",
    "probe-user/observe/src/tcp",
    "probe-user/src/client",
    "probe-user/tests/kernel/client",
]);

/// The last part takes all tests that are left, so each test belongs to exactly one part.
pub(super) const PARTS: &[Part] = &[
    Part {
        name: "format",
        what: "rustfmt",
        kind: Kind::Host,
        weight: Weight::Quick,
        guards: Guards::Everything,
        needs: &[Component("rustfmt")],
        work: Work::Check(Stage::First, format),
    },
    Part {
        name: "ebpf-sources",
        what: "the digests of the eBPF object and of its sources",
        kind: Kind::Host,
        weight: Weight::Quick,
        guards: Guards::Everything,
        needs: &[],
        work: Work::Check(Stage::First, build_ebpf::check_digests),
    },
    Part {
        name: "clippy",
        what: "clippy, as the compiler of the build",
        kind: Kind::Host,
        weight: Weight::Quick,
        guards: Guards::Everything,
        needs: &[Component("clippy")],
        work: Work::Build,
    },
    Part {
        name: "dependencies",
        what: "licences, bans and sources of dependencies",
        kind: Kind::Host,
        weight: Weight::Usual,
        guards: Guards::Everything,
        needs: &[TOOLS],
        work: Work::Check(Stage::AfterSetUp, dependencies),
    },
    Part {
        name: "python",
        what: "ruff and mypy",
        kind: Kind::Host,
        weight: Weight::Usual,
        guards: Guards::Everything,
        needs: &[TOOLS],
        work: Work::Check(Stage::AfterSetUp, lint::python),
    },
    Part {
        name: "shell",
        what: "shellcheck",
        kind: Kind::Host,
        weight: Weight::Usual,
        guards: Guards::Everything,
        needs: &[Installed(Group::Shellcheck)],
        work: Work::Check(Stage::AfterSetUp, lint::shell),
    },
    Part {
        name: "javascript",
        what: "ESLint and the checker of TypeScript",
        kind: Kind::Host,
        weight: Weight::Heavy,
        guards: Guards::Paths(&["docs/examples", "xtask/src/lint"]),
        needs: &[Installed(Group::Javascript)],
        work: Work::Check(Stage::AfterSetUp, lint::javascript),
    },
    Part {
        name: "java",
        what: "Checkstyle and the warnings of javac",
        kind: Kind::Host,
        weight: Weight::Heavy,
        guards: Guards::Paths(&["docs/examples", "xtask/src/lint"]),
        needs: &[Installed(Group::Java)],
        work: Work::Check(Stage::AfterSetUp, lint::java),
    },
    Part {
        name: "workflows",
        what: "actionlint",
        kind: Kind::Host,
        weight: Weight::Heavy,
        guards: Guards::Paths(&[".github"]),
        needs: &[Installed(Group::Actionlint), Installed(Group::Shellcheck)],
        work: Work::Check(Stage::AfterSetUp, lint::workflows),
    },
    Part {
        name: "ebpf",
        what: "the eBPF programs: clippy, and each byte of the object",
        kind: Kind::Kernel,
        weight: Weight::Heavy,
        guards: Guards::Everything,
        needs: &[Installed(Group::Ebpf)],
        work: Work::Check(Stage::AfterSetUp, build_ebpf::check),
    },
    Part {
        name: "interface",
        what: "the public interface",
        kind: Kind::Host,
        weight: Weight::Heavy,
        guards: Guards::Everything,
        needs: &[],
        work: Work::Check(Stage::AfterBuild, api::check),
    },
    Part {
        name: "doctests",
        what: "the examples in comments",
        kind: Kind::Host,
        weight: Weight::Usual,
        guards: Guards::Everything,
        needs: &[TOOLS],
        work: Work::Check(Stage::AfterBuild, doctests),
    },
    Part {
        name: "kernels",
        what: "cuts on old kernels",
        kind: Kind::Kernel,
        weight: Weight::Heavy,
        guards: Guards::Paths(&["probe-ebpf", "probe-user/cut", "xtask/src/kernels"]),
        needs: &[Privileges, Debian12, Installed(Group::Guests)],
        work: Work::Check(Stage::BesideTests, || kernels::run(&kernels::Args::all())),
    },
    Part {
        name: "failovers",
        what: "failovers on labs, beside independent clients",
        kind: Kind::Cluster,
        weight: Weight::Usual,
        guards: Guards::Paths(&[
            "probe-user/postgres",
            "probe-user/record",
            "probe-user/judge/src/verdict",
            "probe-user/lab",
            "probe-user/tests/cluster",
            "policies/scenarios",
        ]),
        needs: &[Privileges, TOOLS, Installed(Group::Demo)],
        work: Work::Tests("binary(cluster) & test(/^(scenario|clients|lab::life|second_try)::/)"),
    },
    Part {
        name: "procedure",
        what: "the whole Patroni procedure",
        kind: Kind::Cluster,
        weight: Weight::Heavy,
        guards: Guards::Paths(&[
            "policies/patroni-ha",
            "probe-user/act",
            "probe-user/scenario",
            "probe-user/patroni",
            "probe-user/postgres",
            "probe-user/judge/src/runner",
            "probe-user/judge/src/suite",
        ]),
        needs: &[Privileges, TOOLS, Installed(Group::Procedure)],
        work: Work::Tests("binary(cluster) & test(/^procedure::/)"),
    },
    Part {
        name: "ssh",
        what: "one cluster over SSH, from `discover` to a failover",
        kind: Kind::Cluster,
        weight: Weight::Heavy,
        guards: Guards::Paths(&[
            "probe-user/agent",
            "probe-user/fleet",
            "probe-user/tls",
            "probe-user/src/discover",
            "docs/own-cluster.md",
        ]),
        needs: &[Privileges, TOOLS, Debian12, Installed(Group::Demo), Installed(Group::Hosts)],
        work: Work::Tests("binary(cluster) & test(/^hosts::discovered::a_hardened/)"),
    },
    Part {
        name: "hosts",
        what: "all else on hosts with systemd and sshd",
        kind: Kind::Cluster,
        weight: Weight::Heavy,
        guards: Guards::Paths(&[
            "probe-user/act",
            "probe-user/agent",
            "probe-user/fleet",
            "probe-user/host",
            "probe-user/lab/src/hosts",
            "probe-user/postgres",
            "probe-user/src/discover",
            "policies/standby-cluster",
        ]),
        needs: &[
            Privileges,
            TOOLS,
            Debian12,
            Installed(Group::Procedure),
            Installed(Group::Hosts),
            Installed(Group::Kernel),
        ],
        work: Work::Tests("binary(cluster) & test(/^hosts::/)"),
    },
    Part {
        name: "pods",
        what: "clusters in pods",
        kind: Kind::Cluster,
        weight: Weight::Heavy,
        guards: Guards::Paths(&[
            "probe-user/fleet",
            "probe-user/host",
            "probe-user/src/discover",
            "docs/own-kubernetes.md",
        ]),
        needs: &[Privileges, TOOLS, Installed(Group::Servers), Installed(Group::Pods)],
        work: Work::Tests("binary(cluster) & test(/^pods::/)"),
    },
    Part {
        name: "containers",
        what: "clusters in containers",
        kind: Kind::Cluster,
        weight: Weight::Heavy,
        guards: Guards::Paths(&[
            "probe-user/act",
            "probe-user/host",
            "probe-user/src/discover",
            "docs/compose.md",
        ]),
        needs: &[
            Privileges,
            TOOLS,
            Debian12,
            Installed(Group::Servers),
            Installed(Group::Hosts),
            Installed(Group::Containers),
            Installed(Group::Kernel),
        ],
        work: Work::Tests("binary(cluster) & test(/^(compose|containers)::/)"),
    },
    Part {
        name: "systems",
        what: "the other systems, with sites and maps",
        kind: Kind::Cluster,
        weight: Weight::Heavy,
        guards: Guards::Paths(&[
            "policies/systems",
            "policies/partitions",
            "probe-user/core/src/system",
            "probe-user/observe",
            "probe-user/record",
            "probe-user/lab",
            "probe-user/judge/src/map",
        ]),
        needs: &[Privileges, TOOLS, Installed(Group::Servers)],
        work: Work::Tests("binary(cluster) & test(/^(systems|shapes|sites|map|lab::system)::/)"),
    },
    Part {
        name: "labs",
        what: "all else on labs: actions, observers, many runs, the tutorial",
        kind: Kind::Cluster,
        weight: Weight::Heavy,
        guards: Guards::Paths(&[
            "probe-user/act",
            "probe-user/judge",
            "probe-user/lab",
            "probe-user/observe",
            "probe-user/postgres",
            "probe-user/src/pool",
            "probe-user/src/tune",
            "probe-user/src/twin",
            "docs/tutorial.md",
        ]),
        needs: &[Privileges, TOOLS, Installed(Group::Servers), Installed(Group::Kernel)],
        work: Work::Tests("binary(cluster)"),
    },
    Part {
        name: "container-cuts",
        what: "cuts in containers",
        kind: Kind::Kernel,
        weight: Weight::Heavy,
        guards: Guards::Paths(&["probe-user/cut", "probe-user/host"]),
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
        name: "bench",
        what: "the bench",
        kind: Kind::Kernel,
        weight: Weight::Heavy,
        guards: Guards::Paths(&["probe-user/benches"]),
        needs: &[Privileges, TOOLS, Installed(Group::Bpftool), Installed(Group::Bench)],
        work: Work::Tests("binary(kernel) & test(/^bench::/)"),
    },
    Part {
        name: "left-behind",
        what: "what netsplit leaves in the kernel",
        kind: Kind::Kernel,
        weight: Weight::Usual,
        guards: Guards::Paths(&["probe-ebpf", "probe-user/cut", "probe-user/tests/kernel"]),
        needs: &[Privileges, TOOLS, Installed(Group::Kernel), Installed(Group::Bpftool)],
        work: Work::Tests("binary(kernel) & test(/^(left_behind::|revert_all::|explain::a_killed)/)"),
    },
    Part {
        name: "real-clients",
        what: "psql, psycopg and curl under faults",
        kind: Kind::Kernel,
        weight: Weight::Usual,
        guards: CLIENT,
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
        name: "client",
        what: "netsplit client, and cuts without root",
        kind: Kind::Kernel,
        weight: Weight::Usual,
        guards: CLIENT,
        needs: &[Privileges, UserNamespaces, TOOLS, Installed(Group::Kernel)],
        work: Work::Tests("binary(kernel) & test(/^client::/)"),
    },
    Part {
        name: "cuts",
        what: "cuts between namespaces",
        kind: Kind::Kernel,
        weight: Weight::Quick,
        guards: Guards::Paths(&[
            "Cargo.lock",
            "probe-ebpf",
            "probe-user/act",
            "probe-user/agent",
            "probe-user/core",
            "probe-user/cut",
            "probe-user/gray",
            "probe-user/host",
            "probe-user/kit",
            "probe-user/model",
            "probe-user/text",
            "probe-user/src/cli",
            "probe-user/tests/harness",
            "probe-user/tests/host",
            "probe-user/tests/kernel",
        ]),
        needs: &[Privileges, TOOLS, Installed(Group::Kernel)],
        work: Work::Tests(
            "binary(kernel) | binary(host) & test(/::privileged::/) | package(netsplit-act) & test(/^link::tests::/) | \
            package(netsplit-cut) & test(/^backend::(nft::lock|datapath::identity)::/)",
        ),
    },
    Part {
        name: "packages",
        what: "the formats of the packages",
        kind: Kind::Host,
        weight: Weight::Heavy,
        guards: Guards::Paths(&["xtask/src/dist"]),
        needs: &[TOOLS, Installed(Group::Packers)],
        work: Work::Tests("package(xtask) & test(/^dist::tests_of_formats::/)"),
    },
    Part {
        name: "browser",
        what: "reports in a browser",
        kind: Kind::Host,
        weight: Weight::Usual,
        guards: Guards::Paths(&["probe-user/report", "probe-user/tests/page"]),
        needs: &[TOOLS, Installed(Group::Browser)],
        work: Work::Tests("binary(page)"),
    },
    Part {
        name: "certificates",
        what: "certificates beside openssl",
        kind: Kind::Host,
        weight: Weight::Quick,
        guards: Guards::Everything,
        needs: &[Installed(Group::Openssl)],
        work: Work::Tests("package(netsplit-tls) & test(/^tests::(chains|keys)::/)"),
    },
    Part {
        name: "unit",
        what: "unit tests, the simulator and the manual",
        kind: Kind::Host,
        weight: Weight::Quick,
        guards: Guards::Everything,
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

/// nextest runs no doctests.
fn doctests() -> Result<(), Failure> {
    command::run(command::cargo().args(["test", "--quiet", "--doc"]).args(ALL_TESTS))
}
