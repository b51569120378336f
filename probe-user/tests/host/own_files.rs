//! Tests that no verb replaces a file of the user. The nodes are folders on this machine.

use std::{fs, os::unix::fs::PermissionsExt, path::Path};

use crate::{
    old_results::unpacked,
    systems::{assert_says, command, project},
};

#[test]
fn a_directory_with_a_file_of_the_user_is_refused_before_anything_begins() {
    let project = project();
    fs::write(project.path().join("report.html"), "My notes").unwrap();
    let files = fs::read_dir(&project).unwrap().count();
    for verb in [
        "run plain.toml --cluster cluster.toml --yes",
        "run plain.toml --cluster cluster.toml --dry-run",
        "run plain.toml stop.toml --cluster cluster.toml --yes",
        "watch --cluster cluster.toml --for 1s",
        "compare stop.toml --cluster cluster.toml --vary step.2.wait=1s,2s",
        "hunt --cluster cluster.toml --for 1s",
        "map --cluster cluster.toml",
        "tune --lab fast --outage 60s --survive 5s",
    ] {
        assert_says(&project, &format!("{verb} --out ."), 2, &["./report.html exists", "`--out`"]);
    }
    assert_eq!(fs::read_to_string(project.path().join("report.html")).unwrap(), "My notes");
    assert_eq!(fs::read_dir(&project).unwrap().count(), files);
}

#[test]
fn a_report_that_the_recorded_command_writes_is_kept() {
    let project = project();
    fs::write(project.path().join("tests"), "echo 'My tests' > junit.xml").unwrap();
    let output = command(&project, "watch --cluster cluster.toml --out . -- sh tests").output().unwrap();
    assert_eq!(fs::read_to_string(project.path().join("junit.xml.~1~")).unwrap(), "My tests\n", "{output:?}");
}

#[test]
fn a_read_only_result_is_printed_and_stays_as_it_is() {
    let (writable, archive) = (unpacked("9d3bd6a"), unpacked("9d3bd6a"));
    set_mode_of_folders(archive.path(), 0o555);
    for kind in ["run", "suite", "comparison"] {
        let result = archive.path().join(kind).join("result.json");
        let stored = fs::read(&result).unwrap();
        let line = format!("report {kind} --format json");
        let [expected, output] = [&writable, &archive].map(|folder| command(folder, &line).output().unwrap());
        assert!(!output.stdout.is_empty(), "{output:?}");
        assert_eq!((output.status, output.stdout), (expected.status, expected.stdout));
        assert!(String::from_utf8(output.stderr).unwrap().contains("is read-only"));
        assert_eq!(fs::read(&result).unwrap(), stored);
    }
    set_mode_of_folders(archive.path(), 0o755);
}

fn set_mode_of_folders(path: &Path, mode: u32) {
    if path.is_dir() {
        fs::set_permissions(path, fs::Permissions::from_mode(mode)).unwrap();
        for entry in fs::read_dir(path).unwrap() {
            set_mode_of_folders(&entry.unwrap().path(), mode);
        }
    }
}
