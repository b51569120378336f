//! Tests `check`, `explain`, `run --dry-run` and `watch` on systems that Patroni does not manage. The nodes are folders on this machine.

use std::{fs, process::Command, time::Duration};

use tempfile::TempDir;

use crate::netsplit;
use netsplit_fakes::terminal::Terminal;

const SYSTEM: &str = r#"
[system]
kind = "commands"
failover = "5s"
ports = { data = 7000 }
role = "cat role"
write = "touch $NETSPLIT_ID"
server.store.start = "sleep 60"
"#;

const CUT: &str = "[[rule]]\nnode = '@leader'\nports = ['data']\nloopback = true\naction = 'drop'\n";

/// Makes two nodes, of which `b` leads, their inventories with and without `[system]`, a policy and scenarios.
pub(crate) fn project() -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    let write = |name: &str, text: &str| fs::write(folder.path().join(name), text).unwrap();
    let nodes = [("a", 1, "follower"), ("b", 2, "leader")].map(|(name, last, role)| {
        let dir = folder.path().join(name);
        fs::create_dir(&dir).unwrap();
        fs::write(dir.join("role"), role).unwrap();
        format!(
            "[[node]]\nname = '{name}'\ntransport = 'local'\naddress = '127.0.0.{last}'\ndir = '{}'\n",
            dir.display()
        )
    });
    let scenario = |step: &str| format!("title = 't'\nstep = [{step}]\nexpect = []\n");
    write("store.toml", SYSTEM);
    write("nodes.toml", &nodes.concat());
    write("cluster.toml", &format!("scope = 'shop'\n{SYSTEM}{}", nodes.concat()));
    write("cut.toml", CUT);
    write("stop.toml", &scenario("{ stop = 'store', node = '@leader' }, { wait = 'failover' }"));
    write(
        "plain.toml",
        &scenario("{ until = 'command', node = 'a', command = 'test -e role', within = '1s' }"),
    );
    write("ttl.toml", &scenario("{ wait = 'ttl' }"));
    write("switchover.toml", &scenario("{ switchover = true }"));
    folder
}

pub(crate) fn command(project: &TempDir, line: &str) -> Command {
    let mut command = netsplit(&line.split(' ').collect::<Vec<_>>());
    command.current_dir(project.path()).env("NO_COLOR", "1");
    command
}

/// Fails unless the command ends with this code, and prints all these words. Returns all that it printed, on one line.
pub(crate) fn assert_says(project: &TempDir, line: &str, code: i32, words: &[&str]) -> String {
    let output = command(project, line).output().unwrap();
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).replace('│', " ");
    let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
    assert_eq!(output.status.code(), Some(code), "{line}: {text}");
    for words in words {
        assert!(text.contains(words), "{line} does not say `{words}`: {text}");
    }
    text
}

#[test]
fn check_knows_systems_and_inventories_without_patroni() {
    let kinds = [
        "store.toml system, 1 server: store",
        "nodes.toml inventory, 2 nodes: cluster",
        "cluster.toml inventory, 2 nodes: shop",
    ];
    assert_says(&project(), "check store.toml nodes.toml cluster.toml", 0, &kinds);
}

#[test]
fn check_compares_names_and_steps_with_a_system() {
    let project = project();
    let notices = ["only a [system] can have the port `data`", "only a [system] can have the server `store`"];
    assert_says(&project, "check cut.toml stop.toml", 0, &notices);
    for with in ["--system store.toml", "--cluster cluster.toml"] {
        let text = assert_says(&project, &format!("check {with} cut.toml stop.toml"), 0, &["2 good, 0 bad"]);
        assert!(!text.contains("only a [system]"), "{text}");
        assert_says(
            &project,
            &format!("check {with} ttl.toml switchover.toml"),
            2,
            &["Patroni", "0 good, 2 bad"],
        );
    }
    assert_says(&project, "check --cluster nodes.toml cut.toml stop.toml", 2, &["0 good, 2 bad"]);
}

#[test]
fn a_dry_run_says_which_commands_run_and_what_stays() {
    let project = project();
    let words = ["shop: b leads now", "on the hosts: `role` and `write`", "they stay in the cluster"];
    let text = assert_says(&project, "run --dry-run stop.toml --cluster cluster.toml", 0, &words);
    assert!(!text.contains("Patroni") && !text.contains("schema"), "{text}");
    let words = [
        "who leads is unknown, because the inventory has only nodes",
        "a local run `test …` again and again",
    ];
    assert_says(&project, "run --dry-run plain.toml --cluster nodes.toml", 0, &words);
}

#[test]
fn watch_follows_the_roles() {
    let (project, patience) = (project(), Duration::from_secs(20));
    let terminal = Terminal::start(command(&project, "watch --cluster cluster.toml"), (100, 24));
    terminal
        .wait_for("the leader", patience, |text| text.contains("cluster shop") && text.contains("Leader: b"));
    fs::write(project.path().join("b/role"), "").unwrap();
    terminal.wait_for("its loss", patience, |text| {
        text.contains("b no longer leads") && text.contains("role is down")
    });
}

#[test]
fn a_dry_run_refuses_a_cut_of_a_protected_address() {
    let project = project();
    let scenario = "title = 't'\nstep = [{ wait = '1s' }, { apply = 'cut.toml' }]\nexpect = []\n";
    fs::write(project.path().join("port.toml"), scenario).unwrap();
    let line = "run --dry-run port.toml --cluster cluster.toml --protect 192.0.2.9";
    assert_says(&project, line, 2, &["`port` cannot run", "would cut the protected address 192.0.2.9"]);
}

#[test]
fn doctor_fails_if_a_command_of_the_clients_does() {
    let project = project();
    let inventory = fs::read_to_string(project.path().join("cluster.toml")).unwrap();
    for (works, fails, words) in [
        ("\"touch $NETSPLIT_ID\"", "'exit 2'", "a command fails: b: client: `write`"),
        ("write = ", "read = 'false'\nwrite = ", "a command fails: b: read: `read`"),
        ("cat role", "echo follower", "no run can begin: role: no node leads"),
    ] {
        fs::write(project.path().join("broken.toml"), inventory.replace(works, fails)).unwrap();
        assert_says(&project, "doctor --cluster broken.toml", 3, &[words]);
    }
}

#[test]
fn watch_shows_groups_and_peers() {
    let (project, patience) = (project(), Duration::from_secs(20));
    let write = |name: &str, text: &str| fs::write(project.path().join(name), text).unwrap();
    let inventory = fs::read_to_string(project.path().join("cluster.toml")).unwrap();
    write(
        "cluster.toml",
        &inventory.replace("role = \"cat role\"", "groups = ['x', 'y']\nrole = 'cat $NETSPLIT_GROUP'"),
    );
    for (file, role) in [("a/x", "leader"), ("b/x", "follower"), ("a/y", "peer"), ("b/y", "peer")] {
        write(file, role);
    }
    let terminal = Terminal::start(command(&project, "watch --cluster cluster.toml"), (120, 24));
    terminal.wait_for("the roles", patience, |text| {
        ["Leaders: x a, y (peers)", "leader of x, peer of y", "follower of x, peer of y"]
            .iter()
            .all(|words| text.contains(words))
    });
    write("a/y", "");
    // No client writes, so nothing shows that the application has moved.
    terminal.wait_for("one peer less", patience, |text| {
        !text.contains("leader of x, peer of y")
            && text.contains("Leaders: x a, y (peers)")
            && !text.contains("moves")
    });
}

/// These commands fail without the privileges for a cut.
#[cfg(feature = "kernel-tests")]
mod privileged {
    use super::*;

    #[test]
    fn the_leader_is_found_by_the_role_command() {
        let project = project();
        assert_says(&project, "apply --dry-run cut.toml --cluster cluster.toml", 0, &["b local", "7000"]);
        let fix =
            ["roles are unknown: the inventory has only nodes", "write a node's name in place of the role"];
        assert_says(&project, "explain cut.toml --cluster nodes.toml", 2, &fix);
    }

    #[test]
    fn doctor_says_that_the_health_is_unknown_without_a_role() {
        let project = project();
        let nodes = fs::read_to_string(project.path().join("nodes.toml")).unwrap();
        for (ready, code, words) in [("", 3, "[system] has no `role`"), ("ready = 'true'", 0, "Ready")] {
            let text = format!("[system]\nkind = 'commands'\nfailover = '2s'\n{ready}\n{nodes}");
            fs::write(project.path().join("bare.toml"), text).unwrap();
            assert_says(&project, "doctor --cluster bare.toml", code, &[words]);
        }
    }

    #[test]
    fn doctor_tries_a_driver_and_recommends_one_for_a_slow_write() {
        let project = project();
        let inventory = fs::read_to_string(project.path().join("cluster.toml")).unwrap();
        // Nothing listens at the system's port, so a client that works leaves the exit code of the closed paths.
        for (client, code, words) in [
            ("write = 'sleep 0.3'", 1, "`driver`"),
            ("driver = 'while read -r _ id; do echo ok $id; done'", 1, "`driver`"),
            ("driver = 'echo no library >&2; exit 7'", 3, "has ended with exit code 7: no library"),
            ("driver = 'echo hello; sleep 60'", 3, "printed `hello`"),
        ] {
            let text = inventory.replace("write = \"touch $NETSPLIT_ID\"", client);
            fs::write(project.path().join("driven.toml"), text).unwrap();
            assert_says(&project, "doctor --cluster driven.toml -v", code, &[words]);
        }
    }

    #[test]
    fn a_role_names_the_leader_of_a_group() {
        let project = project();
        let inventory = fs::read_to_string(project.path().join("cluster.toml")).unwrap();
        let role = "[ $NETSPLIT_GROUP = $NETSPLIT_NODE ] && echo leader || echo none";
        let inventory =
            inventory.replace("cat role", role).replace("[system]", "[system]\ngroups = ['b', 'a']");
        fs::write(project.path().join("shards.toml"), inventory).unwrap();
        for (role, code, words) in [
            ("@leader", 0, "b local"),
            ("@leader:a", 0, "a local"),
            ("@leader:x", 2, "no node is `@leader:x`"),
        ] {
            fs::write(project.path().join("one.toml"), CUT.replace("@leader", role)).unwrap();
            assert_says(&project, "apply --dry-run one.toml --cluster shards.toml", code, &[words]);
        }
    }
}

#[test]
fn a_command_finds_a_script_beside_its_file() {
    let project = project();
    let file = project.path().join("cluster.toml");
    let text = fs::read_to_string(&file).unwrap().replace("cat role", "sh $NETSPLIT_FILE_DIR/role.sh");
    fs::write(file, text).unwrap();
    fs::write(project.path().join("role.sh"), "cat role").unwrap();
    assert_says(&project, "run plain.toml --cluster cluster.toml --dry-run", 0, &["b leads now"]);
}

#[test]
fn the_comparison_of_the_guide_is_complete() {
    let mut code = include_str!("../../../docs/own-system.md").split('`');
    let line = code.find_map(|it| it.strip_prefix("netsplit compare ")).unwrap();
    let project = project();
    assert_says(&project, "examples policies", 0, &[]);
    assert_says(&project, &format!("compare {line} --list"), 0, &["reject"]);
}
