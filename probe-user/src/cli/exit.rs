//! The exit codes. Scripts rely on them.

use miette::Diagnostic;

use crate::{
    agents::{joined, refused},
    error::HostCannot,
};
use netsplit_base::{consequence::Consequence, errors::full_disk};
use netsplit_protocol::agent::Refused;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum ExitCode {
    /// netsplit saw all that the command asks about, and it is good.
    Success = 0,
    /// Something is not as expected, is not acceptable, or would break a failover.
    ExpectationFailed = 1,
    /// Bad usage or a bad file.
    Usage = 2,
    /// netsplit could not see it, or a host lacks a capability, a kernel feature, a dependency, or room on its disk.
    HostCannot = 3,
    /// The fault was not as written.
    RunInvalid = 4,
    /// The operator interrupted netsplit, and all cuts were reverted.
    Interrupted = 130,
}

impl ExitCode {
    /// Returns the exit code of a command that has found these things. Every verb gets its answer here.
    pub(super) fn of_findings(findings: impl IntoIterator<Item = Consequence>) -> Self {
        match findings.into_iter().max() {
            None | Some(Consequence::Note) => Self::Success,
            Some(Consequence::Unknown) => Self::HostCannot,
            Some(Consequence::Harm) => Self::ExpectationFailed,
            Some(Consequence::Invalid) => Self::RunInvalid,
        }
    }

    /// Returns the exit code of an error: those of `HostCannot` and `Interrupted` for these types, the former also for a full disk,
    /// and [`Self::Usage`] for all others.
    pub fn of(report: &miette::Report) -> Self {
        if report.is::<Interrupted>() {
            Self::Interrupted
        } else if report.is::<HostCannot>() || full_disk(report.as_ref()).is_some() {
            Self::HostCannot
        } else {
            Self::Usage
        }
    }
}

impl From<ExitCode> for std::process::ExitCode {
    fn from(code: ExitCode) -> Self {
        Self::from(code as u8)
    }
}

/// An error because the operator interrupted netsplit before a run began: exit code 130.
#[derive(Debug, thiserror::Error, Diagnostic)]
#[error("interrupted before a run began")]
pub(super) struct Interrupted;

/// Returns success if nothing failed, or else one error for everything that did.
pub(super) fn outcome(failed: Vec<Refused>) -> miette::Result<ExitCode> {
    joined(failed).map_or(Ok(ExitCode::Success), |one| Err(refused(one)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_protocol::agent::RefusalReason;

    #[test]
    fn the_gravest_finding_gives_the_exit_code() {
        use Consequence::{Harm, Invalid, Note, Unknown};
        for (findings, code) in [
            (vec![], 0),
            (vec![Note], 0),
            (vec![Unknown, Note], 3),
            (vec![Harm, Unknown], 1),
            (vec![Note, Invalid, Harm], 4),
        ] {
            assert_eq!(ExitCode::of_findings(findings.clone()) as u8, code, "{findings:?}");
        }
    }

    #[test]
    fn several_failures_are_one_error() {
        let refusal = |reason, said: &str| Refused::of(reason, said.to_owned());
        let (unknown, down) =
            (refusal(RefusalReason::NoSuchCut, "no cut"), refusal(RefusalReason::Host, "db1: down"));
        for (failed, code, words) in [
            (vec![unknown.clone()], ExitCode::Usage, "no cut"),
            (vec![unknown.clone(), unknown.clone()], ExitCode::Usage, "no cut\nno cut"),
            (vec![unknown, down], ExitCode::HostCannot, "no cut\ndb1: down"),
        ] {
            let report = outcome(failed).unwrap_err();
            assert_eq!((ExitCode::of(&report), report.to_string().as_str()), (code, words));
        }
        assert_eq!(outcome(Vec::new()).unwrap(), ExitCode::Success);
    }
}
