//! Replaces `PGVERSION` in a system's file by the major version of this machine's PostgreSQL.

use std::{path::Path, process::Command};

use crate::{find, program};

/// Debian's source packages use the same word. No real package has capital letters in its name.
pub(crate) const VERSION: &str = "PGVERSION";

/// Replaces `PGVERSION` by the version of the newest installed PostgreSQL server, or else of the one that apt would install. The word
/// stays if apt has no list of packages yet.
pub fn with_postgres_version(text: &str) -> String {
    let installed = || find::newest_postgres(Path::new("/")).map(|(major, _)| major);
    let major = text.contains(VERSION).then(|| installed().or_else(offered)).flatten();
    major.map_or_else(|| text.to_owned(), |major| text.replace(VERSION, &major.to_string()))
}

/// Returns the version that apt installs by default.
fn offered() -> Option<u32> {
    server_in(&program::output(Command::new("apt-cache").args(["depends", "postgresql"]))?)
}

/// Returns the version of the server among the dependencies of a package.
fn server_in(dependencies: &str) -> Option<u32> {
    dependencies.split_whitespace().find_map(|word| word.strip_prefix("postgresql-")?.parse().ok())
}

#[test]
fn apt_names_the_version_in_any_language() {
    assert_eq!(server_in("postgresql\n  Suggests: postgresql-doc\n  Hängt ab von: postgresql-17"), Some(17));
    assert_eq!(server_in("<postgresql>"), None);
}
