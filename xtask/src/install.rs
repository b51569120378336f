//! `cargo xtask install`.

use std::{
    env,
    fs::{self, Permissions},
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
};

use crate::{command, failure::Failure, netsplit};

/// Install `netsplit` and its agent from the demo's build, stripped. After the demo, that compiles nothing.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// The folder for both programs. If omitted, /usr/local/bin for root, and ~/.local/bin for other users.
    #[arg(long, value_name = "DIR")]
    to: Option<PathBuf>,
}

/// When the other build is worth its time.
pub(crate) const OPTIMISED: &str = "\
This build is not optimised. For several labs at once, runs of hours, or a slow link to your hosts,
compile the optimised one: `cargo install --locked --path probe-user` (15 minutes on two slow cores).";

pub(crate) fn run(args: &Args) -> Result<(), Failure> {
    let folder = args.to.clone().map_or_else(default_folder, Ok)?;
    let folder = std::path::absolute(folder).map_err(Failure::io("cannot find the current folder"))?;
    // This finds a folder that cannot be written before the build does its work.
    let draft =
        fs::create_dir_all(&folder).and_then(|()| tempfile::tempdir_in(&folder)).map_err(|error| {
            Failure::HostCannot(format!(
                "cannot write into {}: {error}; name another folder with `--to`",
                folder.display()
            ))
        })?;
    netsplit::build_quickly()?;
    copy_stripped(&netsplit::folder()?, draft.path(), &folder)?;
    eprintln!("installed netsplit and netsplit-agent in {}\n{OPTIMISED}", folder.display());
    let path: Vec<_> = env::split_paths(&env::var_os("PATH").unwrap_or_default()).collect();
    if let Some(warning) = warning_about_path(&folder, &path) {
        eprintln!("warning: {warning}");
    }
    Ok(())
}

/// `sudo` searches /usr/local/bin. In ~/.cargo/bin, a later `cargo install` would refuse to replace the programs.
fn default_folder() -> Result<PathBuf, Failure> {
    if command::is_root() {
        return Ok("/usr/local/bin".into());
    }
    let no_home =
        || Failure::HostCannot("this user has no home folder: name a folder with `--to`".to_owned());
    Ok(env::home_dir().ok_or_else(no_home)?.join(".local/bin"))
}

/// Strips both programs into `draft`, and then moves them. So a full disk leaves the old pair, and a running netsplit can be replaced.
fn copy_stripped(built: &Path, draft: &Path, folder: &Path) -> Result<(), Failure> {
    for name in netsplit::PROGRAMS {
        if folder.join(name).is_dir() {
            return Err(Failure::HostCannot(format!(
                "{} is a folder; name another place with `--to`",
                folder.join(name).display()
            )));
        }
        command::strip(&built.join(name), &draft.join(name))?;
    }
    for name in netsplit::PROGRAMS {
        let (from, to) = (draft.join(name), folder.join(name));
        let moved =
            fs::set_permissions(&from, Permissions::from_mode(0o755)).and_then(|()| fs::rename(&from, &to));
        moved.map_err(Failure::io(format!("cannot write {}", to.display())))?;
    }
    Ok(())
}

/// Says what to do if a shell with this `PATH` would not run the netsplit in `folder`.
fn warning_about_path(folder: &Path, path: &[PathBuf]) -> Option<String> {
    let Some(first) = path.iter().find(|entry| entry.join("netsplit").is_file()) else {
        return Some(format!("your shell does not find netsplit: add {} to PATH", folder.display()));
    };
    if first.canonicalize().ok() == folder.canonicalize().ok() {
        return None;
    }
    Some(format!(
        "your shell finds another netsplit, in {}: put {} before it in PATH",
        first.display(),
        folder.display()
    ))
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    #[test]
    fn both_programs_are_replaced_by_stripped_ones_or_neither_is() {
        let [built, draft, folder] = [(); 3].map(|()| tempfile::tempdir().unwrap());
        let [built, draft, folder] = [built.path(), draft.path(), folder.path()];
        let program = env::current_exe().unwrap();
        fs::write(folder.join("netsplit"), "old").unwrap();
        fs::copy(&program, built.join("netsplit")).unwrap();
        copy_stripped(built, draft, folder).unwrap_err();
        assert_eq!(fs::read(folder.join("netsplit")).unwrap(), b"old");

        let size = fs::copy(&program, built.join("netsplit-agent")).unwrap();
        copy_stripped(built, draft, folder).unwrap();
        for installed in netsplit::PROGRAMS.map(|name| folder.join(name)) {
            assert!(installed.metadata().unwrap().len() < size);
            assert!(Command::new(installed).arg("--list").output().unwrap().status.success());
        }
    }

    #[test]
    fn a_path_that_does_not_lead_to_the_program_is_named() {
        let folders = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let path = folders.each_ref().map(|folder| folder.path().to_owned());
        fs::write(path[1].join("netsplit"), "").unwrap();
        assert_eq!(warning_about_path(&path[1], &path), None);
        assert!(warning_about_path(&path[1], &path[..1]).unwrap().contains("does not find"));
        fs::write(path[0].join("netsplit"), "").unwrap();
        assert!(warning_about_path(&path[1], &path).unwrap().contains("another netsplit"));
    }
}
