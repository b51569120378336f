//! Tells the errors that show that a server is down from those that are netsplit's own.

use std::{
    error::Error,
    io,
    path::{Path, PathBuf},
};

use rustix::io::Errno;

use super::session::OpenError;
use netsplit_base::errors::chain;
use netsplit_host::path_on;
use netsplit_spec::cluster::Target;

/// The errors of a process or a machine without file descriptors, memory or local ports.
const EXHAUSTED: [Errno; 4] = [Errno::MFILE, Errno::NFILE, Errno::NOMEM, Errno::ADDRNOTAVAIL];

/// Returns whether a connection over the network has failed for a reason on this side.
pub(super) fn is_own(error: &(dyn Error + 'static)) -> bool {
    let mut numbers = chain(error).filter_map(|cause| Errno::from_io_error(cause.downcast_ref()?));
    numbers.any(|number| EXHAUSTED.contains(&number))
}

/// Returns where a node's Unix socket is now. A container that was started again has its files elsewhere.
pub(crate) fn socket_on(node: &Target, socket: &Path) -> Result<PathBuf, OpenError> {
    path_on(node, socket).map_err(|error| {
        if error.is_down() { OpenError::Down(error.to_string()) } else { OpenError::Own(error.to_string()) }
    })
}

impl OpenError {
    /// Translates the error of a connection to a Unix socket. The server is down only if the socket is missing, or refuses.
    pub(super) fn of_socket(error: &io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::NotFound | io::ErrorKind::ConnectionRefused => Self::Down(error.to_string()),
            _ => Self::Own(error.to_string()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lack_of_resources_says_nothing_about_the_server() {
        for (number, expected) in [(Errno::MFILE, true), (Errno::NOMEM, true), (Errno::CONNREFUSED, false)] {
            let error = io::Error::from(number);
            assert_eq!(is_own(&error), expected, "{error}");
            assert_eq!(matches!(OpenError::of_socket(&error), OpenError::Own(_)), expected, "{error}");
        }
        // A cut can cause this one.
        assert!(!is_own(&io::Error::from(Errno::ACCESS)));
    }
}
