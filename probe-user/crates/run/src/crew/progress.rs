//! The progress of a crew's work.

use std::time::Duration;

use super::{Forecast, Job};
use crate::runner;
use netsplit_check::verdict::RunResult;
use netsplit_spec::cluster::Healed;

/// The receiver of a crew's notices. Several threads call it, one at a time.
pub trait CrewListener: Send {
    fn notice(&mut self, notice: CrewNotice<'_>);
}

/// Work on a lab.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LabWork<'a> {
    pub lab: &'a str,
    pub why: &'a str,
    /// Whether the lab is being made; otherwise it is being removed.
    pub makes: bool,
}

/// A message about a crew's work.
#[derive(Clone, Copy, Debug)]
pub enum CrewNotice<'a> {
    LabBegins(LabWork<'a>),
    /// With the time that it took, and the error if it failed.
    LabEnds(LabWork<'a>, Duration, Option<&'a str>),
    Begins {
        /// The job's number, from 1.
        number: usize,
        of: usize,
        job: &'a Job<'a>,
        /// The forecast for the remaining time, this job included.
        forecast: &'a Forecast,
    },
    /// The job's cluster is ready, and its run begins.
    Runs(&'a Job<'a>),
    /// A message of the run itself.
    Run(runner::RunNotice<'a>),
    /// The run ended, or there was no cluster for it.
    Ran {
        number: usize,
        job: &'a Job<'a>,
        /// The name of its cluster.
        lab: Option<&'a str>,
        took: Duration,
        /// How long the run waited for a healthy cluster before its first step.
        health: Duration,
        /// Why there is no record of it.
        error: Option<&'a str>,
    },
    HealingBegins,
    HealingEnds {
        /// The job before it; `None` before the first.
        after: Option<&'a Job<'a>>,
        lab: &'a str,
        took: Duration,
        healed: Result<&'a Healed, &'a str>,
    },
    /// A job is over, healing included.
    Over {
        number: usize,
        of: usize,
        job: &'a Job<'a>,
        /// The result of its run, or why there is no record of it.
        run: Result<&'a RunResult, &'a str>,
        /// How long its run took.
        took: Duration,
        /// How the cluster recovered, or why it did not; `None` if it was not healed.
        healed: Option<Result<&'a Healed, &'a str>>,
        /// How long the other jobs will take.
        left: Duration,
    },
}
