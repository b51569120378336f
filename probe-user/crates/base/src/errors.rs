//! Prints errors together with their causes.

use std::{error::Error, io, iter};

/// Any error, for callers that only report it.
pub type Failure = Box<dyn Error + Send + Sync>;

/// Returns the error, then its cause, down to the first cause.
pub fn chain<'a>(error: &'a (dyn Error + 'static)) -> impl Iterator<Item = &'a (dyn Error + 'static)> {
    iter::successors(Some(error), |&error| error.source())
}

/// Returns the error and its causes in one line.
pub fn in_a_line(error: &(dyn Error + 'static)) -> String {
    let mut words = error.to_string();
    for cause in chain(error).skip(1).map(ToString::to_string) {
        // Some errors repeat their cause in their own words.
        if !words.contains(&cause) {
            words = format!("{words}: {cause}");
        }
    }
    words
}

/// Returns the cause of an error if it is a lack of room for a file.
pub fn full_disk(error: &(dyn Error + 'static)) -> Option<io::ErrorKind> {
    use io::ErrorKind::{FileTooLarge, QuotaExceeded, StorageFull};
    let mut kinds = chain(error).filter_map(|cause| cause.downcast_ref().map(io::Error::kind));
    kinds.find(|kind| matches!(kind, StorageFull | QuotaExceeded | FileTooLarge))
}

#[cfg(test)]
mod tests {
    use std::io;

    use super::in_a_line;

    #[derive(Debug, thiserror::Error)]
    #[error("{words}")]
    struct Outer {
        words: &'static str,
        source: io::Error,
    }

    #[test]
    fn causes_are_reported_once() {
        for (words, line) in [("no file", "no file: gone"), ("no file: gone", "no file: gone")] {
            assert_eq!(in_a_line(&Outer { words, source: io::Error::other("gone") }), line);
        }
    }
}
