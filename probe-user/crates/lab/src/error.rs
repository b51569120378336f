//! Errors of creating, finding and removing a lab.

use std::{io, path::PathBuf, process::ExitStatus};

use super::{LabName, Options, StartupStage};
use netsplit_cut::backend::CutError;
use netsplit_host::NamespaceError;
use netsplit_spec::{cluster::InventoryError, document::list_of};

#[derive(Debug, thiserror::Error)]
pub enum LabError {
    #[error("the lab needs root: it makes network namespaces and starts servers in them")]
    NotRoot,
    #[error("the lab needs programs that are not installed: {}", .what.join(", "))]
    Missing { what: Vec<String>, patroni: String },
    #[error("PostgreSQL {major} is not installed")]
    NoPostgres { major: u32 },
    #[error("Patroni {is} is installed where Patroni {asked} should be: {}", folder.display())]
    OtherPatroni { asked: String, is: String, folder: PathBuf },
    #[error("a lab named `{0}` is up already")]
    Exists(LabName),
    #[error("no lab named `{0}` is up")]
    NotUp(LabName),
    #[error("no lab is up")]
    NoneUp,
    /// No lab was named, several are up, and none of them is the default one.
    #[error("several labs are up: {}", list_of(.0.iter().map(LabName::as_str), "and"))]
    SeveralUp(Vec<LabName>),
    /// The lab's state or some of its namespaces are missing, or it never became healthy.
    #[error(
        "the lab `{0}` is incomplete: it is still starting, its start or its removal was interrupted, or this \
        machine was restarted"
    )]
    Remains(LabName),
    #[error("another run is using the lab `{0}`, and two runs would disturb each other")]
    Occupied(LabName),
    #[error("the lab's network: {what}")]
    Network { what: String, source: io::Error },
    #[error(transparent)]
    Namespace(#[from] NamespaceError),
    #[error("cannot {what} {}", path.display())]
    File {
        /// The action that failed, as a verb.
        what: &'static str,
        path: PathBuf,
        source: io::Error,
    },
    #[error("{daemon} cannot be started")]
    Start { daemon: String, source: io::Error },
    #[error("{daemon} ended ({status}) before the lab was up; the end of its log:\n{tail}")]
    Died {
        /// The daemon and its machine, such as `patroni on pg1`.
        daemon: String,
        status: ExitStatus,
        log: PathBuf,
        tail: String,
    },
    #[error("still waiting for {stage} after {waited_s} s: {seen}; the end of the log of {daemon}:\n{tail}")]
    Timeout { stage: StartupStage, waited_s: u64, seen: String, daemon: String, log: PathBuf, tail: String },
    /// The lab of a `[system]` did not come up.
    #[error("{what}")]
    NoStart { what: String, fix: String },
    /// The text names the fix.
    #[error("{0}")]
    Setting(String),
    #[error("the lab `{lab}` has no machine `{name}`")]
    NoMachine { lab: LabName, name: String, known: Vec<String> },
    #[error("interrupted; the incomplete lab was removed")]
    Interrupted,
    #[error("the lab `{name}` is not healthy after {waited_s} s: {}", .problems.join("; "))]
    Unhealthy { name: LabName, waited_s: u64, problems: Vec<String> },
    #[error("interrupted before the lab was healthy")]
    NotHealed,
    #[error("there is no Debian that can be booted as hosts in {}", .0.display())]
    NoImage(PathBuf),
    #[error("there is no Debian with Pacemaker that can be booted as hosts in {}", .0.display())]
    NoPacemakerImage(PathBuf),
    #[error("`{command}` failed: {said}")]
    Refused { command: String, said: String },
    #[error("the host {0} has ended")]
    HostEnded(String),
    #[error("{what} was not seen within {waited_s} s")]
    Late { what: String, waited_s: u64 },
    #[error("a certificate cannot be made")]
    Certificate(#[from] rcgen::Error),
    #[error("processes in the lab's namespaces do not end: {0:?}")]
    Unkillable(Vec<u32>),
    /// The cuts on its nodes could not be reverted. Everything else is removed.
    #[error("the lab is down, but one of its cuts is left")]
    Cut(#[from] CutError),
    #[error(transparent)]
    Inventory(#[from] InventoryError),
}

impl LabError {
    pub fn help(&self) -> Option<String> {
        Some(match self {
            Self::NotRoot => "run it with sudo, or as root in a virtual machine".to_owned(),
            Self::Missing { patroni, .. } => {
                let version = if patroni == Options::PATRONI { "" } else { &format!(" --patroni {patroni}") };
                format!("`netsplit lab setup{version}` installs all of it, or names the packages to install")
            }
            Self::NoPostgres { major } => format!("`netsplit lab setup --postgres {major}` installs it"),
            Self::OtherPatroni { asked, folder, .. } => format!(
                "remove {} and make it again with `netsplit lab setup --patroni {asked}`",
                folder.display()
            ),
            Self::NoImage(_) => "`netsplit lab setup --hosts` makes it on Debian 12 (800 MB)".to_owned(),
            Self::NoPacemakerImage(_) => {
                "`netsplit lab setup --hosts --system pacemaker` makes it on Debian 12 (600 MB)".to_owned()
            }
            Self::Exists(name) => {
                format!(
                    "look at it with `netsplit lab status{0}`, or remove it with `netsplit lab down{0}`",
                    flag(name)
                )
            }
            Self::NotUp(name) => {
                format!(
                    "`netsplit lab up{}` makes it; `netsplit lab list` names the ones that are up",
                    flag(name)
                )
            }
            Self::NoneUp => "`netsplit lab up` makes one, and `--lab fast` makes one for a single run; \
                `--cluster FILE` names the inventory of another cluster"
                .to_owned(),
            Self::SeveralUp(_) => "say which one with `--name NAME`".to_owned(),
            Self::Remains(name) => format!(
                "unless a command is starting it, remove what is left with `netsplit lab down{}`",
                flag(name)
            ),
            Self::Occupied(_) => {
                "wait until it ends, or give this run its own lab with `--lab fast`".to_owned()
            }
            Self::Died { log, .. } | Self::Timeout { log, .. } => {
                format!("everything was removed again; the whole log is kept in {}", log.display())
            }
            Self::NoStart { fix, .. } => fix.clone(),
            Self::NoMachine { known, .. } => {
                format!("write {}", list_of(known.iter().map(String::as_str), "or"))
            }
            Self::Unhealthy { name, .. } => format!(
                "`netsplit status` names cuts that are still in force; `netsplit lab down{0}` and `netsplit lab \
                 up{0}` make a fresh one",
                flag(name)
            ),
            Self::Unkillable(_) => {
                "wait for their disk or network to answer, then run `lab down` again".to_owned()
            }
            Self::Cut(_) => {
                "`netsplit revert --all` removes it; the kernel ends it by itself when its time limit is over"
                    .to_owned()
            }
            _ => return None,
        })
    }

    /// Returns whether the host is at fault, not the command line.
    pub fn is_host(&self) -> bool {
        !matches!(
            self,
            Self::Exists(_)
                | Self::NotUp(_)
                | Self::NoneUp
                | Self::SeveralUp(_)
                | Self::Remains(_)
                | Self::Occupied(_)
                | Self::Setting(_)
                | Self::NoMachine { .. }
                | Self::Inventory(_)
        )
    }

    /// Returns a function that adds the action and the path to a file error, for `map_err`.
    pub(super) fn file(what: &'static str, path: impl Into<PathBuf>) -> impl FnOnce(io::Error) -> Self {
        let path = path.into();
        move |source| Self::File { what, path, source }
    }
}

/// Returns ` --name NAME`, unless it is the default lab.
fn flag(name: &LabName) -> String {
    if name.is_default() { String::new() } else { format!(" --name {name}") }
}
