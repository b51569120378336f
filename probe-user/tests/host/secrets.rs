//! Tests that no output and no stored file has a password that a command repeats. The nodes are folders on this machine.

use std::{fs, time::Duration};

use tempfile::TempDir;

use crate::netsplit;
use netsplit_fakes::terminal::Terminal;

/// The first password is an ordinary word. The error is so long that netsplit shortens it inside the second one.
const SYSTEM: &str = r#"
[accept]
lost_writes = "any"
split_brain = "any"
because = "The system has no `write`."
[system]
kind = "commands"
failover = "5s"
env = { DB_PASSWORD = "swordfish", TOKEN = "tr0ub4dor&3-and-more", PIN_KEY = "1" }
role = 'cat role || { printf "denied %s %170s %s\n" "$DB_PASSWORD" . "$TOKEN" >&2; exit 1; }'
"#;

const SCENARIO: &str = r#"
title = "A command has a password"
[[step]]
until = "command"
node = "a"
command = 'echo "1 tr0ub4dor&3-and-more"; echo "denied $DB_PASSWORD" >&2'
prints = "and-more"
within = "1m"
required = true
[[step]]
run = ["echo", "tr0ub4dor&3-and-more"]
[[expect]]
that = "command"
node = "a"
command = 'echo "1 tr0ub4dor&3-and-more"; echo "denied $DB_PASSWORD" >&2'
prints = "1 tr0ub4dor&3-and-more"
within = "1m"
"#;

fn project() -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    let nodes = [("a", 1, "follower"), ("b", 2, "leader")].map(|(name, last, role)| {
        let dir = folder.path().join(name);
        fs::create_dir(&dir).unwrap();
        fs::write(dir.join("role"), role).unwrap();
        let place = format!("transport = 'local'\naddress = '127.0.0.{last}'\ndir = '{}'", dir.display());
        format!("[[node]]\nname = '{name}'\n{place}\n")
    });
    fs::write(folder.path().join("cluster.toml"), [SYSTEM, &nodes.concat()].concat()).unwrap();
    fs::create_dir(folder.path().join("rows")).unwrap();
    fs::write(folder.path().join("rows/one.toml"), SCENARIO).unwrap();
    folder
}

/// Returns the exit code of a command, and all that it printed, which must have no secret.
fn printed(project: &TempDir, line: &str) -> (Option<i32>, String) {
    let output = netsplit(&line.split(' ').collect::<Vec<_>>()).current_dir(project).output().unwrap();
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert_no_secret(line, &text);
    (output.status.code(), text)
}

fn assert_no_secret(what: &str, text: &str) {
    assert!(!text.contains("swordfish") && !text.contains("tr0ub"), "{what}: {text}");
}

#[test]
fn doctor_and_watch_print_no_secret() {
    let project = project();
    fs::remove_file(project.path().join("a/role")).unwrap();
    for line in ["doctor --cluster cluster.toml", "doctor --cluster cluster.toml --format json"] {
        let (_, text) = printed(&project, line);
        assert!(text.contains("***"), "{text}");
    }
    let mut watch = netsplit(&["watch", "--cluster", "cluster.toml"]);
    watch.current_dir(&project);
    Terminal::start(watch, (400, 40)).wait_for("the error", Duration::from_mins(1), |text| {
        assert_no_secret("watch", text);
        text.contains("denied ***")
    });
}

#[test]
fn no_error_about_a_file_or_an_argument_has_a_secret() {
    let project = project();
    let node = "scope = 'x'\ntimings = { ttl = 30, loop_wait = 10, retry_timeout = 10 }\n\
        [[node]]\nname = 'a'\ntransport = 'local'\naddress = '10.0.0.1'\n";
    let of_inventory = [
        "[postgres]\npassword = 'swordfish'\nusr = 'shop'",
        "[postgres]\npasword = 'swordfish'",
        "[postgres]\npassword = \"swordfish",
        "[postgres]\npassword = swordfish",
        "[postgres]\npassword: “swordfish”",
        "[postgres]\nuser = 'a'\ndatabase = 'b'\npassword = 47114711",
        "[postgres]\nuser = 'a'\ndatabase = 'b'\npassword = ['swordfish', 'b']",
        "[etcd]\nlogin = { user = 'a', password = 'swordfish', more = 1 }",
        "[etcd]\nlogin = 'root:swordfish'",
        "[etcd]\nendpoints = ['tcp://root:swordfish@a']",
        "[client]\nconnect = 'host=a password=swordfish sslmode=no'",
        "[client]\nconnect = 'postgres://me:swordfish/1@a/b'",
        "[system]\nkind = 'commands'\nfailover = '1s'\nenv = { 'A B' = 'swordfish', C = 47114711 }",
        "[system]\nkind = 'commands'\nfailover = '1s'\nrole = \"\"\"\nlogin swordfish",
    ];
    let others = [
        "title = 't'\n[[step]]\nrun = 'login swordfish'",
        "title = 't'\n[[step]]\nexec = 'login swordfish'\nnod = 'a'",
        "url = 'htp://me:swordfish@a'",
        "load = 'login swordfish'\nwithn = '1s'",
    ];
    for text in of_inventory.map(|text| format!("{node}{text}")).into_iter().chain(others.map(str::to_owned))
    {
        fs::write(project.path().join("bad.toml"), &text).unwrap();
        for line in ["check bad.toml", "check bad.toml --format json"] {
            let (code, said) = printed(&project, line);
            assert!(code == Some(2) && !said.contains("4711"), "{text}\n{said}");
        }
    }
    for line in ["status postgres://me:swordfish@a", "run x --repeat password=swordfish"] {
        let (code, said) = printed(&project, line);
        assert!(code == Some(2) && said.contains("***"), "{said}");
    }
}

/// These commands fail without the privileges for a cut.
#[cfg(feature = "kernel-tests")]
mod privileged {
    use std::{collections::BTreeSet, path::Path};

    use super::*;

    #[test]
    fn a_suite_keeps_no_secret_and_is_judged_as_it_was_written() {
        let project = project();
        let (code, text) = printed(&project, "run rows --cluster cluster.toml --yes --out out");
        assert_eq!(code, Some(0), "{text}");
        assert_no_secret_below(&project.path().join("out"));
        let (code, text) = printed(&project, "report out");
        assert_eq!(code, Some(0), "{text}");
        assert!(text.contains("PASS"), "{text}");
    }

    /// Each script has a secret in a form that netsplit does not know. The log, the application and each command print a row.
    const OF_DATA: &str = r#"
        title = "A cluster has data"
        [[step]]
        exec = 'cat ../row | tee -a log; : unknown-pin'
        undo = ': unknown-pin'
        node = "a"
        [[step]]
        run = ["sh", "-c", "cat row; sleep 1; : unknown-pin"]
        [[expect]]
        that = "command"
        node = "a"
        command = 'cat ../row; : unknown-pin'
        prints = "in sync"
        within = "1m"
    "#;

    #[test]
    fn only_logs_stores_a_row_and_no_report_has_a_script() {
        let project = project();
        let write = |name: &str, text: &str| fs::write(project.path().join(name), text).unwrap();
        let cluster = fs::read_to_string(project.path().join("cluster.toml")).unwrap();
        write("cluster.toml", &cluster.replace("[system]", "[system]\nlogs = ['log']"));
        let row = project.path().join("row");
        write("app.toml", &format!("start = 'cat {}; sleep 999'\nprobe = ': unknown-pin'", row.display()));
        for (name, text) in
            [("row", "erika is in sync\n"), ("a/log", ""), ("b/log", ""), ("data.toml", OF_DATA)]
        {
            write(name, text);
        }
        for (out, option) in [("usual", ""), ("quoted", " --logs")] {
            let line =
                format!("run data.toml --cluster cluster.toml --app app.toml --yes --out {out}{option}");
            let (code, text) = printed(&project, &line);
            assert!(code == Some(0) && !text.contains("unknown-pin"), "{text}");
            let with = |words: &str| {
                let files = fs::read_dir(project.path().join(out)).unwrap().map(Result::unwrap);
                let found = files.filter(|file| fs::read_to_string(file.path()).unwrap().contains(words));
                found.map(|file| file.file_name().into_string().unwrap()).collect::<BTreeSet<_>>()
            };
            assert_eq!(
                with("unknown-pin"),
                ["app-application.toml", "events.jsonl", "scenario.toml"].map(String::from).into()
            );
            assert_eq!(
                with("erika").is_empty() && !text.contains("erika"),
                option.is_empty(),
                "{:?}",
                with("erika")
            );
            assert_eq!(with("`--logs` would quote").contains("report.md"), option.is_empty());
            assert_eq!(printed(&project, &format!("report {out}")).0, Some(0));
        }
    }

    fn assert_no_secret_below(path: &Path) {
        if path.is_dir() {
            for entry in fs::read_dir(path).unwrap() {
                assert_no_secret_below(&entry.unwrap().path());
            }
        } else {
            assert_no_secret(&path.display().to_string(), &fs::read_to_string(path).unwrap());
        }
    }
}
