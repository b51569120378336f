//! Installs a major version of PostgreSQL beside the machine's own. Only a lab that asks for it runs it.

use std::{
    collections::BTreeSet,
    fs,
    os::unix::fs::symlink,
    path::{Path, PathBuf},
    process::Command,
};

use crate::{Installer, SetupError, System, apt, find, program, venv::make_readable};

/// The folder with an entry for each such version: conda-forge's files, or a link to those of a package.
pub(crate) const FOLDER: &str = "var/lib/netsplit/postgres";

fn folder(major: u32) -> PathBuf {
    Path::new("/").join(FOLDER).join(major.to_string())
}

fn package(major: u32) -> String {
    format!("postgresql-{major}")
}

fn is_in_apt(major: u32) -> bool {
    let shown = program::output(Command::new("apt-cache").args(["show", &package(major)]));
    shown.is_some_and(|text| !text.is_empty())
}

fn micromamba_arguments(major: u32) -> Vec<String> {
    let prefix = folder(major).display().to_string();
    let options = ["create", "--yes", "--prefix", &prefix, "--override-channels", "--channel", "conda-forge"];
    options.into_iter().map(str::to_owned).chain([format!("postgresql={major}")]).collect()
}

/// Returns the commands that install it by hand.
pub(crate) fn commands(major: u32) -> Vec<String> {
    if !is_in_apt(major) {
        return vec![format!("micromamba {}", micromamba_arguments(major).join(" "))];
    }
    vec![
        format!("apt-get install --no-install-recommends {}", package(major)),
        format!("mkdir -p /{FOLDER} && ln -s /usr/lib/postgresql/{major} {}", folder(major).display()),
    ]
}

pub(crate) fn install(major: u32, installer: Installer<'_>) -> Result<(), SetupError> {
    let folder = folder(major);
    make_readable(&Path::new("/").join(FOLDER))?;
    // An interrupted set-up can have left it.
    let _ = fs::remove_dir_all(&folder);
    if System::own().has_apt() {
        apt::update(installer.stop)?;
    }
    let done = if is_in_apt(major) {
        from_apt(major, installer)
    } else if let Some(micromamba) = find::program("micromamba") {
        from_conda_forge(major, &micromamba, installer)
    } else {
        let todo = format!(
            "apt has no {}. Add the PostgreSQL project's repository (https://www.postgresql.org/download/), or install micromamba, \
             with which set-up gets it from conda-forge. `cluster.postgres` also takes the folder of any build's programs",
            package(major)
        );
        return Err(SetupError::Io {
            what: format!("cannot install PostgreSQL {major}"),
            source: std::io::Error::other(todo),
        });
    };
    if done.is_err() {
        let _ = fs::remove_dir_all(&folder);
    }
    done
}

fn from_apt(major: u32, installer: Installer<'_>) -> Result<(), SetupError> {
    (installer.say)(&format!("installing the package {} …", package(major)));
    // The link comes first, so that no lab takes the new version for the machine's own.
    let folder = folder(major);
    symlink(format!("/usr/lib/postgresql/{major}"), &folder).map_err(SetupError::cannot_make(&folder))?;
    apt::install(&BTreeSet::from([package(major)]), installer)
}

fn from_conda_forge(major: u32, micromamba: &Path, installer: Installer<'_>) -> Result<(), SetupError> {
    let folder = folder(major);
    (installer.say)(&format!("installing PostgreSQL {major} from conda-forge into {} …", folder.display()));
    program::run_quietly(Command::new(micromamba).args(micromamba_arguments(major)), installer.stop)?;
    // The user postgres runs it, whatever root's umask is.
    program::run_quietly(Command::new("chmod").args(["-R", "a+rX"]).arg(&folder), installer.stop)
}
