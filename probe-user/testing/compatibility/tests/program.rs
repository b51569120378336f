//! Runs the program. No test needs root, and none cuts anything.

use std::process::Command;

/// Returns the exit code, stdout and stderr.
fn run(arguments: &[&str]) -> (Option<i32>, String, String) {
    let mut program = Command::new(env!("CARGO_BIN_EXE_netsplit-compatibility"));
    program.current_dir(env!("CARGO_MANIFEST_DIR")).args(arguments);
    let output = program.output().expect("the program starts");
    let text = |bytes| String::from_utf8_lossy(bytes).into_owned();
    (output.status.code(), text(&output.stdout), text(&output.stderr))
}

#[test]
fn it_judges_a_record_reads_backends_and_uses_its_own_enforcer() {
    for (arguments, expected) in [
        (&["judge", "../../tests/host/old_records/pods"][..], "Pass\n"),
        (&["backends", "tests/haproxy.cfg"], "pg: [\"primary\"]\nprimary: []\n"),
        (&["lock"], "namespaces with cuts: 0\n"),
    ] {
        let (code, out, error) = run(arguments);
        assert_eq!((code, out.as_str()), (Some(0), expected), "{arguments:?}: {error}");
    }
}

#[test]
fn it_plans_a_cut_and_asks_the_agent_for_it() {
    let (code, out, error) = run(&["cut", "tests/policy.toml", "netns:outside-absent"]);
    assert_eq!((code, out.as_str()), (Some(1), "rules for netns:outside-absent: 1\n"), "{error}");
    // The agent refuses a user for lack of privileges, and root because the namespace does not exist.
    assert!(error.contains("netsplit lacks") || error.contains("outside-absent"), "{error}");
}
