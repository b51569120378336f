//! A sandbox from a shell: its verbs, its signals, and its end.

use std::{
    io::{BufRead, BufReader, Read},
    net::TcpListener,
    process::{Child, Stdio},
};

use rustix::process::Signal;

use super::{USERS, User, Workplace};
use crate::{
    documentation::{block::Class, page, script::Script},
    harness::{netsplit, output_of, run, signal},
};

#[test]
fn the_blocks_of_the_manual() {
    let place = Workplace::new();
    let pages: Vec<_> = page::all().into_iter().filter(|page| page.has(Class::Sandbox)).collect();
    assert_eq!(pages.len(), 2);
    for page in pages {
        let script = Script::of(&[page], Class::Sandbox, "");
        run("chown", &["-R", "nobody", script.folder().to_str().unwrap()]);
        // `nobody` may not reach the folders of the script's own `PATH`.
        let path = format!("PATH={}:/usr/bin:/bin", place.folder.path().display());
        script.run(place.command(User::Nobody, "env").args([&path, "netsplit", "sandbox", "--", "bash"]));
    }
}

/// Starts a script, and returns when it has printed a line.
fn started(place: &Workplace, user: User, script: &str) -> Child {
    let mut sandbox = place.shell(user, script).stdout(Stdio::piped()).spawn().unwrap();
    assert!(BufReader::new(sandbox.stdout.as_mut().unwrap()).read_line(&mut String::new()).unwrap() > 0);
    sandbox
}

#[test]
fn no_process_outlives_the_command_or_a_killed_sandbox() {
    let place = Workplace::new();
    let script = |last: &str| {
        format!(
            "netsplit node a -- setsid sleep 600 & netsplit node b -- nohup sleep 600 2>&1 &
            trap 'exit 7' TERM; netsplit apply --topology edge a b --action drop; {last}"
        )
    };
    for user in USERS {
        for (last, sent, code) in [
            ("exit 5", None, Some(5)),
            ("kill -KILL $$", None, Some(137)),
            ("wait", Some(Signal::TERM), Some(7)),
            ("wait", Some(Signal::KILL), None),
        ] {
            let mut sandbox = started(&place, user, &script(last));
            if let Some(sent) = sent {
                signal(sandbox.id(), sent);
            }
            // Each process of the sandbox has this pipe.
            sandbox.stdout.take().unwrap().read_to_end(&mut Vec::new()).unwrap();
            assert_eq!(sandbox.wait().unwrap().code(), code, "{user:?}: {last}");
        }
    }
    assert!(!std::path::Path::new("/run/netsplit-sandbox").exists());
}

#[test]
fn the_verbs_take_the_nodes_as_their_cluster_and_say_nothing_of_postgresql() {
    let place = Workplace::new();
    for (user, backend) in [(User::Root, "tc"), (User::Nobody, "nft")] {
        let ran = place.run(
            user,
            "exec 2>&1; for name in c a b; do netsplit node $name -- sleep 600 & done
            netsplit explain --topology isolate a --action drop
            netsplit apply --topology edge a b --topology edge b c --action reject --prove
            netsplit status; netsplit revert --all; netsplit status",
        );
        let said = ran.data();
        let words = said.split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(words.contains("a ok drop drop b drop ok ok c drop ok ok"), "{said}");
        assert!(said.contains(&format!("in force on eth0 {backend}")), "{said}");
        assert_eq!(said.lines().filter(|line| line.starts_with("CONFIRMED")).count(), 4, "{said}");
        assert!(said.ends_with("no cut is in force\n"), "{said}");
        assert!(
            [":5432", "postgres", "warn"].iter().all(|word| !said.to_lowercase().contains(word)),
            "{said}"
        );
    }
}

#[test]
fn a_sandbox_runs_inside_another_also_on_a_terminal() {
    let place = Workplace::new();
    let nested = "netsplit sandbox -- netsplit sandbox -- netsplit node a -- echo inside";
    for user in USERS {
        let on_terminal = output_of(
            place.command(user, "script").args(["-qec", nested, "/dev/null"]).env("SHELL", "/bin/sh"),
        );
        assert_eq!(on_terminal.data().trim(), "inside", "{user:?}");
    }
}

#[test]
fn the_machines_own_loopback_is_out_of_reach() {
    let (place, server) = (Workplace::new(), TcpListener::bind("127.0.0.1:0").unwrap());
    let connect = format!(": </dev/tcp/127.0.0.1/{}", server.local_addr().unwrap().port());
    for script in [connect.clone(), format!("netsplit node a -- bash -c '{connect}'")] {
        place.run(User::Nobody, &script).assert_ends(1, "Connection refused");
    }
}

#[test]
fn mistakes_get_a_clear_error() {
    netsplit(&["node", "a", "--", "true"]).assert_ends(2, "works only in a sandbox");
    netsplit(&["sandbox", "--", "no-such-program"]).assert_ends(2, "is not found");
    let place = Workplace::new();
    for (line, code, words) in [
        ("netsplit node c --ports 7000-7002 -- true", 2, "the node a has declared port 7001 already"),
        ("netsplit node c --ports 0 -- true", 2, "write a port from 1 to 65535"),
        ("netsplit apply --topology edge a x --action drop", 2, "has no node `x`"),
        ("netsplit apply --replace c0ffee --topology edge a b --action drop", 2, "no cut c0ffee is in force"),
        (
            "netsplit apply --topology isolate a --action drop >&2; netsplit node c",
            2,
            "would reach each side",
        ),
        ("netsplit node a -- netsplit apply --peers b --action drop", 2, "add `--on netns:a`"),
        ("netsplit apply --topology edge a b --delay 10ms", 3, "sudo netsplit sandbox"),
    ] {
        place
            .run(User::Nobody, &format!("netsplit node a --ports 7001; netsplit node b; {line}"))
            .assert_ends(code, words);
    }
    place
        .run(User::Nobody, "netsplit apply --topology ring --action drop")
        .assert_ends(2, "the sandbox has no node yet");
}

#[test]
fn a_machine_without_user_namespaces_gets_the_command_that_allows_them() {
    let forbidding =
        "echo 0 >/proc/sys/user/max_user_namespaces; setpriv --bounding-set=-all netsplit sandbox -- true";
    let place = Workplace::new();
    let ran = output_of(place.command(User::Nobody, "unshare").args(["-r", "sh", "-ec", forbidding]));
    ran.assert_ends(3, "sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0");
}
