use std::{fs, os::unix::fs::MetadataExt, path::PathBuf, time::Duration};

use super::step::{rehearse, run_noting_in, undo_noted_in};
use crate::act::{ActionContext, UntilEnd, left_behind::left_in, manager::Unused};
use netsplit_protocol::agent::{Scripts, TO_THE_END, UndoScript};
use netsplit_spec::cluster::{Inventory, Node, Postgres, Target, Timings};

const LONG: Duration = Duration::from_secs(30);

/// An agent whose node is a folder. The scripts write to the file `log` there.
struct Host {
    folder: tempfile::TempDir,
    cluster: Inventory,
    until_end: UntilEnd,
}

fn scripts(exec: &str, undo: &str) -> Scripts {
    Scripts { exec: exec.to_owned(), undo: Some(undo.to_owned()) }
}

impl Host {
    fn new() -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        // Under sudo, the scripts run as its caller.
        rustix::fs::chmod(folder.path(), 0o777.into()).expect("its own folder");
        let mut node = Node::new("pg1", Target::Local, [127, 0, 0, 1].into());
        node.dir = Some(folder.path().to_owned());
        let mut cluster = Inventory::new("main", Timings::DEFAULT, vec![node]);
        cluster.postgres =
            Some(Postgres { user: "app".into(), password: "of-app-71".into(), database: "shop".into() });
        Self { folder, cluster, until_end: UntilEnd::default() }
    }

    fn context(&self) -> ActionContext<'_> {
        let Self { cluster, until_end, .. } = self;
        ActionContext {
            cluster,
            services: None,
            node: cluster.nodes.first(),
            timeout: LONG,
            stop: TO_THE_END,
            until_end,
        }
    }

    fn notes(&self) -> PathBuf {
        self.folder.path().join("notes")
    }

    fn exec(&self, exec: &str, undo: &str) -> String {
        let done = run_noting_in(&self.notes(), &scripts(exec, undo), &self.context());
        done.map_or_else(|error| error.to_string(), |outcome| outcome.said)
    }

    fn log(&self) -> String {
        fs::read_to_string(self.folder.path().join("log")).unwrap_or_default()
    }

    fn kill_agent(&self) {
        for script in self.until_end.scripts.take_all() {
            script.leave();
        }
        self.wait_for_locks();
    }

    /// A child of another test has the locks, too, between its fork and its exec.
    fn wait_for_locks(&self) {
        for note in fs::read_dir(self.notes()).expect("notes").flatten() {
            let file = fs::File::open(note.path()).expect("a note");
            file.lock().and_then(|()| file.unlock()).expect("a lock");
        }
    }
}

#[test]
fn each_undo_runs_once_the_last_first_after_pauses_and_before_servers() {
    let host = Host::new();
    host.until_end.push_pause(None, || Ok(Some("resumed".to_owned())));
    assert_eq!(
        host.exec("echo a row; test $NETSPLIT_NODE/$PGUSER = pg1/app", "printf 1 >>log"),
        "the command on pg1 succeeded"
    );
    assert_eq!(host.exec("exit 3", "printf 2 >>log"), "the command on pg1 failed: exit code 3");
    host.until_end.push(None, || Ok(Some("started".to_owned())));
    let order = ["resumed", "`printf …` succeeded on pg1", "`printf …` succeeded on pg1", "started"];
    assert_eq!(host.until_end.undo().done, order);
    host.until_end.end();
    assert_eq!(host.log(), "21");
    assert!(!host.notes().exists());
}

#[test]
fn an_interrupted_step_is_undone() {
    let host = Host::new();
    let context = ActionContext { stop: &|| host.log() == "a", ..host.context() };
    let done = run_noting_in(&host.notes(), &scripts("printf a >log; sleep 99", "printf b >>log"), &context);
    assert!(matches!(done, Err(crate::act::ActError::Interrupted)));
    host.until_end.undo();
    assert_eq!(host.log(), "ab");
}

#[test]
fn the_next_command_runs_the_scripts_of_a_killed_agent() {
    let host = Host::new();
    host.exec("true", "printf 1 >>$NETSPLIT_DIR/log");
    host.exec("true", "printf 2 >>log");
    assert_eq!(left_in(&host.notes(), true, &Unused).done.len(), 0, "the agent lives");
    host.kill_agent();
    assert_eq!(left_in(&host.notes(), false, &Unused).failed.len(), 2);
    assert_eq!(host.log(), "");
    host.wait_for_locks();
    assert_eq!(left_in(&host.notes(), true, &Unused).failed, []);
    assert_eq!(host.log(), "21");
    assert!(!host.notes().exists());
}

#[test]
fn a_note_that_another_user_can_write_is_not_run() {
    let host = Host::new();
    host.exec("true", "printf x >>log");
    host.kill_agent();
    for note in fs::read_dir(host.notes()).expect("notes").flatten() {
        rustix::fs::chmod(note.path(), 0o666.into()).expect("its own note");
    }
    assert!(left_in(&host.notes(), true, &Unused).failed[0].what.contains("another user"));
    assert_eq!(host.log(), "");
}

#[test]
fn a_new_agent_runs_a_script_by_its_note_or_after_a_reset() {
    let host = Host::new();
    let wanted = UndoScript { node: "pg1".to_owned(), text: "printf x >>log".to_owned(), timeout: LONG };
    host.exec("true", &wanted.text);
    host.kill_agent();
    for (has_booted, log) in [(false, "x"), (false, "x"), (true, "xx")] {
        undo_noted_in(&host.notes(), &wanted, has_booted, &host.context()).expect("an answer");
        assert_eq!(host.log(), log);
    }
}

#[test]
fn a_failure_that_nobody_heard_is_reported_later_without_secrets_and_without_a_second_try() {
    let host = Host::new();
    host.exec("true", "printf x >>log; echo of-app-71; false");
    host.until_end.end();
    host.wait_for_locks();
    let left = left_in(&host.notes(), true, &Unused).failed.remove(0);
    assert!(left.what.starts_with("the `undo` of a step failed: *** (exit code 1)"), "{left}");
    assert_eq!(left.command, "printf …");
    assert_eq!(host.log(), "x");
    assert!(!host.notes().exists());
}

#[test]
fn a_note_is_private_and_keeps_no_password_after_its_script_has_failed() {
    let host = Host::new();
    host.exec("true", "echo $PGPASSWORD; false");
    host.until_end.end();
    let note = fs::read_dir(host.notes()).expect("notes").flatten().next().expect("a note").path();
    let modes = [&host.notes(), &note].map(|path| fs::metadata(path).expect("it exists").mode() & 0o777);
    assert_eq!(modes, [0o700, 0o600]);
    let text = fs::read_to_string(note).expect("its own note");
    assert!(text.contains("exit code 1") && !text.contains("of-app-71"), "{text}");
}

#[test]
fn a_rehearsal_finds_mistakes_and_runs_nothing() {
    let mut host = Host::new();
    let refusal = |host: &Host, undo| {
        rehearse(&scripts("echo >log", undo), &host.context()).err().map(|why| why.to_string())
    };
    assert_eq!(refusal(&host, "ls $NETSPLIT_DIR"), None);
    assert!(refusal(&host, "echo 'open").is_some_and(|why| why.starts_with("`undo` on pg1")));
    assert_eq!(host.log(), "");
    host.cluster.nodes[0].dir = None;
    assert!(refusal(&host, "ls ${NETSPLIT_DIR}").is_some_and(|why| why.contains("add `dir`")));
}
