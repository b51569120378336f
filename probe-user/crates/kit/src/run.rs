//! A stored run.

use std::path::Path;

use crate::Error;
use netsplit_check::verdict::{RunResult, RunVerdict};
use netsplit_run::rebuild::rebuild;

/// A run that `netsplit run` has recorded. It needs the feature `runs`.
///
/// ```
/// use netsplit_kit::{Figure, Run};
///
/// # let directory = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/page/demo");
/// let run = Run::open(directory)?;
/// assert!(run.passed(), "{:?}", run.reason());
/// assert!(matches!(run.outage(), Figure::Measured(seconds) if seconds < 35.0));
/// # Ok::<(), netsplit_kit::Error>(())
/// ```
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Run(RunResult);

/// A number, as far as netsplit has seen it.
#[derive(Clone, Copy, Debug, PartialEq)]
#[non_exhaustive]
pub enum Figure {
    /// netsplit has seen all of it.
    Measured(f64),
    /// The truth can be worse, for example because the run ended during the outage.
    AtLeast(f64),
    /// netsplit has not seen it. That does not mean 0.
    Unknown,
}

impl Run {
    /// Reads a run's directory, and judges its record. Writes nothing, and needs no root.
    pub fn open(directory: impl AsRef<Path>) -> Result<Self, Error> {
        rebuild(directory.as_ref()).map(|(result, _)| Self(result)).map_err(|error| Error::of(&error))
    }

    /// Returns whether the verdict is `PASS`: all went as the scenario expects, and within its limits. Those can allow lost writes.
    pub fn passed(&self) -> bool {
        self.0.verdict == RunVerdict::Pass
    }

    /// Returns why the run did not pass.
    pub fn reason(&self) -> Option<&str> {
        self.0.reason.as_deref()
    }

    /// Returns the longest time in which a client could not write (RTO), in seconds.
    pub fn outage(&self) -> Figure {
        figure(&self.0.figures.outage)
    }

    /// Returns how many acknowledged writes are gone (RPO), of the clients that count for the verdict.
    pub fn lost_writes(&self) -> Figure {
        figure(&self.0.figures.lost_writes)
    }

    /// Returns the time in which two nodes were writable, in seconds.
    pub fn split_brain(&self) -> Figure {
        figure(&self.0.figures.split_brain)
    }

    /// Returns the longest time in which one place could not write while another one could, in seconds. It is unknown if the run had
    /// clients in only one location.
    pub fn stranded(&self) -> Figure {
        self.0.figures.stranded.as_ref().map_or(Figure::Unknown, figure)
    }
}

fn figure(seen: &netsplit_history::Figure) -> Figure {
    seen.value.map_or(Figure::Unknown, if seen.at_least { Figure::AtLeast } else { Figure::Measured })
}
