//! One part of the checks and tests. `parts` lists them all.

use std::path::{Path, PathBuf};

use clap::ValueEnum;

use crate::{failure::Failure, needs::Group};

const LINTER_SETTINGS: &[&str] = &["xtask/src/lint"];

/// The helpers that the parts with clusters share.
const SHARED_BY_CLUSTERS: &[&str] = &[
    "probe-user/tests/cluster/fixture.rs",
    "probe-user/tests/cluster/independent.rs",
    "probe-user/tests/cluster/second_try.rs",
    "probe-user/tests/harness/documentation",
    "probe-user/tests/harness/mod.rs",
];

pub(super) struct Part {
    /// Its name for `--part`.
    pub(super) name: &'static str,
    pub(super) what: &'static str,
    pub(super) kind: Kind,
    pub(super) weight: Weight,
    pub(super) guards: Guards,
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

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Weight {
    /// `--quick` runs it, too.
    Quick,
    Usual,
    /// `--heavy` runs it.
    Heavy,
}

/// The files whose change is a reason to run a part.
#[derive(Clone, Copy)]
pub(super) enum Guards {
    Everything,
    /// The files of a language, wherever they are, and the settings of the linters.
    Language(fn(&Path) -> bool),
    /// Folders and files, from the root of the checkout.
    Paths(&'static [&'static str]),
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

impl Part {
    pub(super) fn needs_build(&self) -> bool {
        !matches!(self.work, Work::Check(Stage::First | Stage::AfterSetUp, _))
    }

    /// Returns its own paths, and those that it shares with the parts of its kind.
    pub(super) fn guarded_paths(&self) -> Vec<&'static str> {
        let own = match self.guards {
            Guards::Everything => &[],
            Guards::Language(_) => LINTER_SETTINGS,
            Guards::Paths(paths) => paths,
        };
        if self.kind == Kind::Cluster { [own, SHARED_BY_CLUSTERS].concat() } else { own.to_vec() }
    }

    pub(super) fn guards_any(&self, files: &[PathBuf]) -> bool {
        match self.guards {
            Guards::Everything => true,
            Guards::Language(is_in_it) if files.iter().any(|file| is_in_it(file)) => true,
            _ => self.guarded_paths().iter().any(|path| files.iter().any(|file| file.starts_with(path))),
        }
    }
}
