//! Python's virtual environments.

use std::{
    fs,
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
    process::Command,
};

use crate::{
    SetupError,
    program::{self, Stop},
};

/// The system's Python. The postgres user may not be able to execute the first one in `PATH`.
pub(crate) const PYTHON: &str = "/usr/bin/python3";

/// Makes `PyYAML` use its parser in C, if it has one. Patroni reads a long file when it starts, and again
/// each time it starts PostgreSQL. With the parser in Python, that took 40 % of the start.
const FAST_YAML: &str = "\
import importlib.util, pathlib, sysconfig
if importlib.util.find_spec('yaml'):
    import yaml
    if hasattr(yaml, 'CSafeLoader'):
        hook = pathlib.Path(sysconfig.get_path('purelib')) / 'fast-yaml.pth'
        hook.write_text('import yaml; yaml.SafeLoader = yaml.CSafeLoader\\n')
";

/// A virtual environment with packages from `PyPI`.
#[derive(Clone, Debug)]
pub(crate) struct Venv {
    pub(crate) what: String,
    /// The arguments for pip.
    pub(crate) packages: Vec<String>,
    pub(crate) folder: PathBuf,
}

/// Returns whether Python can create virtual environments. Debian has a part of that module in a separate package.
pub(crate) fn can_be_made() -> bool {
    program::output(Command::new(PYTHON).args(["-I", "-c", "import ensurepip"])).is_some()
}

impl Venv {
    /// Creates it. If that fails, removes it again.
    pub(crate) fn make(&self, stop: Stop<'_>) -> Result<(), SetupError> {
        let folder = &self.folder;
        make_readable(folder.parent().unwrap_or(folder))?;
        let mut create = Command::new(PYTHON);
        create.args(["-I", "-m", "venv", "--clear"]).arg(folder);
        let mut pip = Command::new(folder.join("bin/pip"));
        pip.args(["install", "--disable-pip-version-check"]).args(&self.packages);
        let mut tune = Command::new(folder.join("bin/python3"));
        tune.args(["-I", "-c", FAST_YAML]);
        // The postgres user runs Patroni, so it must be able to read these files, whatever root's umask is.
        let mut share = Command::new("chmod");
        share.args(["-R", "a+rX"]).arg(folder);
        let made =
            [create, pip, tune, share].iter_mut().try_for_each(|step| program::run_quietly(step, stop));
        if made.is_err() {
            let _ = fs::remove_dir_all(folder);
        }
        made
    }
}

/// Makes a folder and its parents. Every user can read the new ones, whatever the umask is.
pub(crate) fn make_readable(folder: &Path) -> Result<(), SetupError> {
    let new: Vec<_> = folder.ancestors().take_while(|folder| !folder.is_dir()).collect();
    let made = fs::create_dir_all(folder).and_then(|()| {
        new.iter().try_for_each(|folder| fs::set_permissions(folder, fs::Permissions::from_mode(0o755)))
    });
    made.map_err(SetupError::cannot_make(folder))
}
