//! The one error of this crate.

use std::fmt;

use netsplit_base::errors::in_a_line;
use netsplit_spec::document::Rejected;

/// What has failed and why, with the fix if netsplit knows one. `unwrap` and `?` in a test print it as text.
///
/// ```
/// let error = netsplit_kit::Policy::parse("[[rule]]\nnode = 'local'\naction = 'dorp'").unwrap_err().to_string();
/// assert!(error.contains("line 3") && error.contains("drop"), "{error}");
/// ```
#[non_exhaustive]
pub struct Error(pub(crate) String);

impl Error {
    pub(crate) fn of(error: &(dyn std::error::Error + 'static)) -> Self {
        Self(in_a_line(error))
    }

    /// Lists each mistake of a file with its line.
    pub(crate) fn of_file(file: &Rejected) -> Self {
        Self(file.in_lines())
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Debug for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl std::error::Error for Error {}
