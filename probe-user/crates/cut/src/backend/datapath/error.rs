//! Errors of the eBPF datapath.

use std::{
    io,
    path::{Path, PathBuf},
};

use aya::{
    EbpfError,
    maps::MapError,
    pin::PinError,
    programs::{ProgramError, links::LinkError},
};

use super::{
    HoldError,
    folder::{in_words, root},
};
use crate::backend::{Busy, InterfaceError};

#[derive(Debug, thiserror::Error)]
pub enum DatapathError {
    #[error("bpffs cannot be mounted at /sys/fs/bpf; as root: `mount -t bpf -o mode=0700 bpf /sys/fs/bpf`")]
    Bpffs(#[source] io::Error),
    #[error(
        "{root} is not safe to use: another user created it or can write to it; check what it is, remove it \
         with `rm -r {root}`, and keep other users out with `chmod 0700 /sys/fs/bpf`",
        root = root().display()
    )]
    Foreign,
    #[error("{} on bpffs cannot be {verb}", in_words(path).display())]
    Pin {
        path: PathBuf,
        /// `read`, `created`, `removed`, ….
        verb: &'static str,
        source: io::Error,
    },
    #[error("{} cannot be pinned on bpffs", in_words(path).display())]
    AyaPin { path: PathBuf, source: PinError },
    #[error(transparent)]
    Busy(#[from] Busy),
    #[error("`netsplit revert --all` ended every cut meanwhile, also this one; try again")]
    Overtaken,
    #[error(
        "the kernel does not list its eBPF programs and maps, so netsplit cannot check whether any of its \
         own are left"
    )]
    List(#[source] Box<dyn std::error::Error + Send + Sync>),
    #[error(
        "the link {id} of the eBPF program `{program}` cannot be detached; `bpftool link detach id {id}` may"
    )]
    Detach { id: u32, program: String, source: io::Error },
    #[error("the network namespace cannot be identified")]
    NamespaceId(#[source] io::Error),
    #[error("the eBPF programs cannot be loaded; `netsplit doctor` says what this kernel lacks")]
    Load(#[source] Box<EbpfError>),
    #[error("the eBPF program `{program}` cannot be loaded; `netsplit doctor` says what this kernel lacks")]
    Program { program: &'static str, source: Box<ProgramError> },
    #[error(
        "this kernel's verifier refuses the eBPF program `{program}`: {reason}; `-v` on this host shows the \
         verifier's log"
    )]
    Verifier { program: &'static str, reason: String },
    #[error("the eBPF program `{program}` cannot be run on a test packet")]
    TestRun { program: &'static str, source: io::Error },
    #[error("the embedded eBPF object has no {0}; it is stale: run `cargo xtask build-ebpf` and build again")]
    Missing(&'static str),
    #[error(
        "the map `{map}` cannot be {verb}; if its pins were deleted, `netsplit revert --all` clears the rest"
    )]
    Map {
        map: &'static str,
        /// `read` or `written`.
        verb: &'static str,
        source: MapError,
    },
    #[error(
        "this namespace runs the datapath of another netsplit (ABI {found}, this one speaks {ours}); end its \
         cuts with that version, or with `netsplit revert --all`"
    )]
    Version { found: u32, ours: u32 },
    #[error("{program} cannot be attached to interface {interface}")]
    Attach { program: &'static str, interface: String, source: Box<ProgramError> },
    #[error("the clsact qdisc of interface {interface} cannot be {verb}")]
    Clsact {
        interface: String,
        /// `created` or `removed`.
        verb: &'static str,
        source: Box<dyn std::error::Error + Send + Sync>,
    },
    #[error("the link {} cannot be read", in_words(path).display())]
    Link { path: PathBuf, source: LinkError },
    #[error(transparent)]
    Hold(#[from] HoldError),
    #[error(transparent)]
    Interface(#[from] InterfaceError),
    #[error("the journal of cuts cannot be read; `netsplit revert --all` ends every cut and clears it")]
    Journal(#[source] serde_json::Error),
    #[error("the journal of cuts would take {bytes} bytes and has room for {limit}; use shorter peer lists")]
    JournalFull { bytes: usize, limit: usize },
}

/// Returns the error for a program that did not load. The verifier's log has thousands of lines, so it goes to netsplit's log.
pub(super) fn load_error(program: &'static str, source: ProgramError) -> DatapathError {
    if let ProgramError::LoadError { verifier_log, .. } = &source {
        let log = verifier_log.to_string();
        if let Some(reason) = verifiers_reason(&log) {
            tracing::info!(program, "the verifier's log:\n{log}");
            return DatapathError::Verifier { program, reason: reason.to_owned() };
        }
    }
    DatapathError::Program { program, source: Box::new(source) }
}

/// Returns the last line of a verifier's log before its statistics, and before the long explanation that some kernels add.
fn verifiers_reason(log: &str) -> Option<&str> {
    const STATISTICS: [&str; 5] =
        ["verification time", "stack depth", "subprog ", "insns processed", "processed "];
    let is_reason = |line: &&str| !line.is_empty() && !STATISTICS.iter().any(|start| line.starts_with(start));
    let before = log.rsplit_once("\nVerification failed:").map_or(log, |(before, _)| before);
    before.lines().map(str::trim).rfind(is_reason)
}

pub(super) fn pin_error(path: &Path, verb: &'static str, source: io::Error) -> DatapathError {
    DatapathError::Pin { path: path.to_owned(), verb, source }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_line_of_a_verifiers_log_is_the_reason() {
        for rest in [
            "",
            "insns processed 2\n",
            "subprog 0 (xdp) main insns_self 2 insns_total 2 stack 8\n",
            "\nVerification failed: a call\n\nSuggestion:\n  Call another function.\n",
        ] {
            let log = format!(
                "0: (bf) r6 = r1\n1: (85) call unknown#188\ninvalid func unknown#188\n{rest}verification time 9 usec\n\
                 stack depth 0+8\nprocessed 2 insns (limit 1000000) max_states_per_insn 0\n"
            );
            assert_eq!(verifiers_reason(&log), Some("invalid func unknown#188"), "{rest}");
        }
        let twice =
            "a mismatch\nVerification failed: tolerated\ninvalid access\nVerification failed: an access\n";
        assert_eq!(verifiers_reason(twice), Some("invalid access"));
        assert_eq!(verifiers_reason("\n"), None);
    }
}
