//! Tests `netsplit sandbox` as its users run it. Most tests of its network are in `probe-user/python/tests`.

mod examples;
mod kit;
mod python;
mod shell;

use std::{fs, path::PathBuf, process::Command};

use tempfile::TempDir;

use crate::{
    command::{as_nobody, netsplit_for_all},
    documentation::page::checkout,
    harness::{CommandOutput, output_of, run},
};

#[derive(Clone, Copy, Debug)]
enum User {
    Root,
    Nobody,
}

const USERS: [User; 2] = [User::Root, User::Nobody];

/// A folder of `nobody`, with the program `netsplit`.
struct Workplace {
    folder: TempDir,
}

impl Workplace {
    fn new() -> Self {
        let (folder, _) = netsplit_for_all();
        run("chown", &["nobody", folder.path().to_str().unwrap()]);
        Self { folder }
    }

    /// Also has the Python package, as pip installs it from the checkout, and a copy of these tests.
    fn with_python(tests: &str) -> Self {
        let place = Self::new();
        let mut pip = Command::new("/usr/bin/python3");
        pip.args(["-m", "pip", "install", "--no-index", "--no-build-isolation", "--target"]);
        output_of(pip.arg(place.path("site")).arg(checkout())).data();
        run("cp", &["-r", checkout().join(tests).to_str().unwrap(), place.path("tests").to_str().unwrap()]);
        run("chmod", &["-R", "a+rX", place.folder.path().to_str().unwrap()]);
        place
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn command(&self, user: User, program: &str) -> Command {
        let mut command = match user {
            User::Root => Command::new(program),
            User::Nobody => as_nobody(program),
        };
        let folder = self.folder.path();
        command
            .current_dir(folder)
            .env("HOME", folder)
            .env("TMPDIR", folder)
            .env("PYTHONPATH", self.path("site"));
        command.env("PATH", format!("{}:/usr/bin:/bin", folder.display()));
        command.env("PYTHONDONTWRITEBYTECODE", "1").env("NO_COLOR", "1").env("COLUMNS", "9999");
        command
    }

    fn shell(&self, user: User, script: &str) -> Command {
        let mut command = self.command(user, "netsplit");
        command.args(["sandbox", "--", "bash", "-ec", script]);
        command
    }

    /// Runs a script in a sandbox.
    fn run(&self, user: User, script: &str) -> CommandOutput {
        output_of(&mut self.shell(user, script))
    }

    /// Runs pytest in a sandbox, and fails unless all tests pass.
    fn pytest(&self, user: User, arguments: &str) -> String {
        let ran = self.run(user, &format!("python3 -m pytest -q -p no:cacheprovider {arguments}"));
        assert!(
            ran.code == Some(0) && ran.err.is_empty() && !ran.out.contains("skipped"),
            "{}{}",
            ran.out,
            ran.err
        );
        ran.out
    }

    fn write(&self, name: &str, text: &str) {
        fs::write(self.path(name), text).unwrap();
        run("chmod", &["a+r", self.path(name).to_str().unwrap()]);
    }
}
