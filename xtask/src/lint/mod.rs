//! Checks the files in other languages than Rust, each by its usual linter and type checker.

pub(crate) mod ebpf;

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use crate::{command, conda::ACTIONLINT, failure::Failure, needs, npm};

/// The files that are older than these checks. They stay as they are.
const OLDER: [&str; 6] = [
    ".ci/run",
    "docs/faults/meet.py",
    "probe-user/crates/lab/src/hosts/world.sh",
    "probe-user/crates/lab/src/patroni/watchdog.py",
    "probe-user/crates/report/src/page/script.js",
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

const JAVASCRIPT: [Check; 2] = [
    ("eslint", &["--max-warnings=0", "--config=xtask/src/lint/eslint.config.cjs"], is_javascript),
    ("tsc", TSC, |file| is_javascript(file) && !is_test(file)),
];

/// The folders are those of `npm`.
const TSC: &[&str] = &[
    "--noEmit",
    "--allowJs",
    "--checkJs",
    "--strict",
    "--skipLibCheck",
    "--module",
    "nodenext",
    "--types",
    "node",
    "--typeRoots",
    "target/tools-npm/node_modules/@types,target/tools-npm/node_modules",
];

const JAVA: [Check; 2] = [
    ("checkstyle", &["-c", "xtask/src/lint/checkstyle.xml"], is_java),
    ("javac", &["-Xlint:all,-path", "-Werror", "-cp", needs::HIKARI, "-d", "target/javac"], is_java),
];

const WORKFLOWS: Check = ("actionlint", &[], is_workflow);

pub(crate) fn python() -> Result<(), Failure> {
    run(&PYTHON, needs::tool_command)
}

pub(crate) fn shell() -> Result<(), Failure> {
    run(&[SHELL], needs::tool_command)
}

pub(crate) fn javascript() -> Result<(), Failure> {
    run(&JAVASCRIPT, |program| {
        let mut command = command::from_root(npm::modules().join(".bin").join(program));
        command.env("NODE_PATH", npm::modules());
        Ok(command)
    })
}

pub(crate) fn java() -> Result<(), Failure> {
    run(&JAVA, needs::tool_command)
}

pub(crate) fn workflows() -> Result<(), Failure> {
    run(&[WORKFLOWS], |program| Ok(command::from_root(ACTIONLINT.program(program))))
}

fn run(checks: &[Check], command_of: fn(&str) -> Result<Command, Failure>) -> Result<(), Failure> {
    let mut files = Vec::new();
    find(Path::new(""), &mut files)?;
    for &(program, options, concerns) in checks {
        let mut files = files.iter().filter(|file| concerns(file)).peekable();
        if files.peek().is_some() {
            command::run(command_of(program)?.args(options).args(files))?;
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

pub(crate) fn is_javascript(file: &Path) -> bool {
    ["js", "cjs", "mjs"].iter().any(|extension| is_written_in(file, extension, &["node"]))
}

pub(crate) fn is_java(file: &Path) -> bool {
    is_written_in(file, "java", &[])
}

fn is_workflow(file: &Path) -> bool {
    file.starts_with(".github/workflows")
}

fn is_shell(file: &Path) -> bool {
    ["sh", "bash"].iter().any(|extension| is_written_in(file, extension, &["sh", "bash", "dash"]))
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

/// Follows the names that pytest and `node --test` look for.
fn is_test(file: &Path) -> bool {
    let name = file.file_stem().unwrap_or_default().to_string_lossy();
    name.starts_with("test_")
        || name.ends_with(".test")
        || name == "conftest"
        || file.iter().any(|part| part == "tests")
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
            ("a.bash", &["shellcheck"]),
            (".ci/run", &["shellcheck"]),
            ("docs/examples/shop.mjs", &["eslint", "tsc"]),
            ("probe-user/tests/client.js", &["eslint"]),
            ("docs/examples/Shop.java", &["checkstyle", "javac"]),
            (".github/workflows/test.yml", &["actionlint"]),
            ("LICENSE-MIT", &[]),
        ] {
            let checks = [&PYTHON[..], &JAVASCRIPT, &JAVA, &[SHELL, WORKFLOWS]].into_iter().flatten();
            let checks = checks.filter(|(_, _, concerns)| concerns(Path::new(file)));
            assert_eq!(checks.map(|(program, ..)| *program).collect::<Vec<_>>(), expected, "{file}");
        }
    }

    #[test]
    fn older_files_exist_and_are_left_alone() {
        let mut files = Vec::new();
        find(Path::new(""), &mut files).unwrap();
        assert!(files.contains(&PathBuf::from("xtask/src/lint/mod.rs")));
        for older in OLDER {
            assert!(crate::root().join(older).exists() && !files.contains(&PathBuf::from(older)), "{older}");
        }
    }
}
