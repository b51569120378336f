use std::fs;

use super::*;

#[test]
fn a_test_belongs_to_the_first_part_that_matches_it() {
    let own = |part: &'static Part| if let Work::Tests(own) = part.work { Some((part, own)) } else { None };
    let all: Vec<_> = PARTS.iter().filter_map(own).collect();
    let [(first, a), (_, b), (third, c), .., (_, last)] = all[..] else { panic!("too few parts") };
    assert_eq!(filter(&[first, third]).unwrap(), format!("(({c}) - ({b})) | ({a})"));
    assert_eq!((filter(&[&PARTS[0]]), last), (None, "all()"));
}

#[test]
fn guarded_paths_exist() {
    for part in PARTS {
        for path in part.guarded_paths() {
            assert!(crate::root().join(path).exists(), "{}: {path}", part.name);
        }
    }
}

#[test]
fn the_design_page_says_what_each_heavy_part_guards() {
    let row = |part: &Part| {
        let guarded = match part.guards {
            Guards::Everything => "every change".to_owned(),
            Guards::Language(_) => "each file in that language".to_owned(),
            Guards::Paths(paths) => {
                let mut paths = paths.to_vec();
                paths.retain(|path| !path.starts_with("probe-user/tests/"));
                format!("`{}`", paths.join("`, `").replace("probe-user/crates/", ""))
            }
        };
        format!("| `{}` | {} | {guarded} |\n", part.name, part.what)
    };
    let table: String = PARTS.iter().filter(|part| part.weight == Weight::Heavy).map(row).collect();
    let page = fs::read_to_string(crate::root().join("docs/design/tests.md")).unwrap();
    assert!(page.contains(&table), "docs/design/tests.md needs these rows:\n{table}");
}

/// Asks nextest for the real tests of the whole workspace.
#[cfg(feature = "nextest-tests")]
mod listed {
    use std::{
        collections::BTreeMap,
        path::{Path, PathBuf},
        process::Command,
    };

    use serde_json::Value;

    use super::*;

    /// Another test starts this one as a process of its own.
    const HELPER: &str = "probe-user::kernel left_behind::hold::hold";

    fn output(command: &mut Command) -> String {
        command::output_of(command).unwrap()
    }

    fn nextest_list() -> Command {
        let mut command = tool_command("cargo-nextest").unwrap();
        command.args(["nextest", "list"]);
        command
    }

    #[test]
    fn every_test_is_in_exactly_one_part() {
        // With these two files, nextest does not ask cargo again for each part.
        let folder = tempfile::tempdir().unwrap();
        let [binaries_file, metadata_file] = ["binaries", "metadata"].map(|name| folder.path().join(name));
        let binaries = output(
            nextest_list().args(ALL_TESTS).args(["--list-type=binaries-only", "--message-format=json"]),
        );
        let metadata = output(command::cargo().args(["metadata", "--no-deps", "--format-version=1"]));
        assert_each_program_is_built(&metadata.parse().unwrap(), &binaries.parse().unwrap());
        fs::write(&binaries_file, binaries).unwrap();
        fs::write(&metadata_file, metadata).unwrap();
        let list = |options: &[&str]| -> Vec<String> {
            let mut list = nextest_list();
            list.arg("--binaries-metadata").arg(&binaries_file).arg("--cargo-metadata").arg(&metadata_file);
            output(list.arg("--message-format=oneline").args(options)).lines().map(str::to_owned).collect()
        };

        let mut parts_of: BTreeMap<_, _> = list(&[]).into_iter().map(|test| (test, Vec::new())).collect();
        for part in PARTS {
            let Some(filter) = filter(&[part]) else { continue };
            let tests = list(&["-E", &filter]);
            assert!(!tests.is_empty(), "the part `{}` has no test", part.name);
            for test in tests {
                if let Some(files) = possible_files(&test) {
                    assert!(part.guards_any(&files), "`{}` does not guard its own test {test}", part.name);
                }
                parts_of.get_mut(&test).unwrap().push(part.name);
            }
        }
        for (test, parts) in parts_of {
            assert_eq!(parts.len(), 1, "{test} is in {parts:?}");
        }
        for ignored in list(&["--run-ignored=only"]) {
            let runs_in_guests = kernels::TESTS.iter().any(|name| ignored.contains(name));
            assert!(runs_in_guests || ignored == HELPER, "no part runs {ignored}");
        }
    }

    /// Returns the files that can have a test of `probe-user/tests`.
    fn possible_files(test: &str) -> Option<Vec<PathBuf>> {
        let modules = test.strip_prefix("probe-user::")?.replace("::", "/").replace(' ', "/");
        let path = Path::new("probe-user/tests").join(modules);
        Some(path.ancestors().map(|module| module.with_extension("rs")).collect())
    }

    /// cargo silently leaves out a test program whose features are not enabled.
    fn assert_each_program_is_built(metadata: &Value, binaries: &Value) {
        for package in metadata["packages"].as_array().unwrap() {
            for target in
                package["targets"].as_array().unwrap().iter().filter(|target| target["kind"][0] == "test")
            {
                let id =
                    format!("{}::{}", package["name"].as_str().unwrap(), target["name"].as_str().unwrap());
                assert!(binaries["rust-binaries"].get(&id).is_some(), "no part builds {id}");
            }
        }
    }
}
