//! Finds programs.

use std::{env, ffi::OsStr, path::PathBuf};

/// Returns the file that [`std::process::Command`] would start for this name.
pub fn find(program: impl AsRef<OsStr>) -> Option<PathBuf> {
    find_in(program.as_ref(), &env::var_os("PATH").unwrap_or_else(|| "/bin:/usr/bin".into()))
}

fn find_in(program: &OsStr, path: &OsStr) -> Option<PathBuf> {
    // `which` expands `~` as a shell does, and execvp(3) does not.
    let folders = env::split_paths(path).filter(|folder| !folder.starts_with("~"));
    which::which_in(program, env::join_paths(folders).ok(), ".").ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_program_is_found_where_execvp_finds_it() {
        let to_root = "/..".repeat(env::home_dir().unwrap().components().count());
        for (program, path, is_found) in [
            ("sh", "/nowhere:/bin", true),
            ("/bin/sh", "/nowhere", true),
            ("sh", "/nowhere", false),
            ("passwd", "/etc", false),
            ("sh", &format!("~{to_root}/bin"), false),
        ] {
            assert_eq!(find_in(program.as_ref(), path.as_ref()).is_some(), is_found, "{program} in {path}");
        }
    }
}
