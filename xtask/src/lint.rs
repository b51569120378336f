//! Checks the files in other languages than Rust: Python by ruff and mypy, and shell scripts by shellcheck.

use std::{
    fs,
    path::{Path, PathBuf},
};

use crate::{command, failure::Failure, needs};

/// The files that are older than these checks. They stay as they are.
const OLDER: [&str; 5] = [
    ".ci/run",
    "docs/faults/meet.py",
    "probe-user/lab/src/hosts/world.sh",
    "probe-user/lab/src/patroni/watchdog.py",
    "xtask/src/kernels/init.sh",
];

/// The folders without source.
const GENERATED: [&str; 4] = [".git", "probe-user/testing/fuzz/corpus", "runs", "target"];

/// A program, its options, and which files it checks.
type Check = (&'static str, &'static [&'static str], fn(&Path) -> bool);

const PYTHON: [Check; 2] = [
    ("ruff", &["check", "--no-cache"], is_python),
    ("mypy", &["--strict", "--cache-dir", "target/mypy"], |file| is_python(file) && !is_test(file)),
];

const SHELL: Check = ("shellcheck", &[], is_shell);

pub(crate) fn python() -> Result<(), Failure> {
    run(&PYTHON)
}

pub(crate) fn shell() -> Result<(), Failure> {
    run(&[SHELL])
}

fn run(checks: &[Check]) -> Result<(), Failure> {
    let mut files = Vec::new();
    find(Path::new(""), &mut files)?;
    for &(program, options, concerns) in checks {
        let mut files = files.iter().filter(|file| concerns(file)).peekable();
        if files.peek().is_some() {
            command::run(needs::tool_command(program)?.args(options).args(files))?;
        }
    }
    Ok(())
}

/// Adds the files below a folder of the checkout, except for the older and the generated ones.
fn find(folder: &Path, files: &mut Vec<PathBuf>) -> Result<(), Failure> {
    let entries = fs::read_dir(crate::root().join(folder));
    for entry in entries.map_err(Failure::io(format!("cannot read {}", folder.display())))?.flatten() {
        let path = folder.join(entry.file_name());
        if OLDER.iter().chain(&GENERATED).any(|left_out| path == Path::new(left_out)) {
            continue;
        }
        if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            find(&path, files)?;
        } else {
            files.push(path);
        }
    }
    Ok(())
}

fn is_python(file: &Path) -> bool {
    is_written_in(file, "py", &["python", "python3"])
}

fn is_shell(file: &Path) -> bool {
    is_written_in(file, "sh", &["sh", "bash", "dash"])
}

/// A file without an extension names its interpreter in its first line.
fn is_written_in(file: &Path, extension: &str, interpreters: &[&str]) -> bool {
    file.extension().map_or_else(
        || {
            let text = fs::read_to_string(crate::root().join(file)).unwrap_or_default();
            let first = text.lines().next().and_then(|line| line.strip_prefix("#!")).unwrap_or_default();
            first.split([' ', '/']).any(|word| interpreters.contains(&word))
        },
        |own| own == extension,
    )
}

/// Follows the names that pytest looks for.
fn is_test(file: &Path) -> bool {
    let name = file.file_stem().unwrap_or_default().to_string_lossy();
    name.starts_with("test_") || name == "conftest" || file.iter().any(|part| part == "tests")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_file_gets_the_checks_of_its_language() {
        for (file, expected) in [
            ("docs/examples/cut.py", &["ruff", "mypy"][..]),
            ("docs/examples/test_cut.py", &["ruff"]),
            ("probe-user/tests/client.py", &["ruff"]),
            ("docs/examples/cut.sh", &["shellcheck"]),
            (".ci/run", &["shellcheck"]),
            ("LICENSE-MIT", &[]),
        ] {
            let checks = PYTHON.iter().chain([&SHELL]).filter(|(_, _, concerns)| concerns(Path::new(file)));
            assert_eq!(checks.map(|(program, ..)| *program).collect::<Vec<_>>(), expected, "{file}");
        }
    }

    #[test]
    fn older_files_exist_and_are_left_alone() {
        let mut files = Vec::new();
        find(Path::new(""), &mut files).unwrap();
        assert!(files.contains(&PathBuf::from("xtask/src/lint.rs")));
        for older in OLDER {
            assert!(crate::root().join(older).exists() && !files.contains(&PathBuf::from(older)), "{older}");
        }
    }
}
