//! The ids that a system's `write` gets, and its `read` prints.
//!
//! An id has 16 digits: 6 for the run, 2 for the client, and 8 for the client's row. So it differs from those of other runs and clients. It is
//! below 2^53, and so it stays exact in a store that has only floating-point numbers.

use std::{fmt, num::ParseIntError, str::FromStr};

const ROWS: u64 = 100_000_000;
const CLIENTS: u64 = 100;

/// The first digits of all ids of one run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RunNumber(u32);

impl RunNumber {
    /// The largest number of clients in a run.
    pub(crate) const MOST_CLIENTS: usize = 100;

    /// The largest number of groups in a run.
    pub(crate) const MOST_GROUPS: usize = 10;

    pub fn random() -> Self {
        Self(fastrand::u32(100_000..900_000))
    }

    /// Returns the number of one of several groups in this run. Its last digit is the group's place.
    #[must_use]
    pub fn of_group(self, place: usize) -> Self {
        Self(self.0 / 10 * 10 + u32::try_from(place % Self::MOST_GROUPS).unwrap_or_default())
    }

    /// Returns the place of the group that has this number, in a run with several groups.
    pub fn group(self) -> usize {
        self.0 as usize % Self::MOST_GROUPS
    }

    /// Returns the id of a row. `client` is the client's place among those of the run.
    pub fn id(self, client: usize, row: u64) -> u64 {
        (u64::from(self.0) * CLIENTS + client as u64) * ROWS + row % ROWS
    }

    /// Returns the client's place and the row, if the id is one of this run.
    pub fn parts(self, id: u64) -> Option<(usize, u64)> {
        let client = usize::try_from(id / ROWS % CLIENTS).ok()?;
        (id / ROWS / CLIENTS == u64::from(self.0)).then_some((client, id % ROWS))
    }
}

impl fmt::Display for RunNumber {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl FromStr for RunNumber {
    type Err = ParseIntError;

    fn from_str(text: &str) -> Result<Self, ParseIntError> {
        text.parse().map(Self)
    }
}

/// Reads the output of `read`. Tools put keys, quotes and commas around an id, so every number in a line counts. The error is the first line
/// that has text but no number.
pub fn ids_in(output: &str) -> Result<Vec<u64>, &str> {
    let mut ids = Vec::new();
    for line in output.lines().map(str::trim).filter(|line| !line.is_empty()) {
        let mut own: Vec<u64> =
            line.split(|one: char| !one.is_ascii_digit()).filter_map(|it| it.parse().ok()).collect();
        if own.is_empty() {
            return Err(line);
        }
        // A line can have the id as its key and as its value.
        own.dedup();
        ids.extend(own);
    }
    Ok(ids)
}
