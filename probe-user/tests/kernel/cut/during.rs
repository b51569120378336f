//! Tests `netsplit apply … -- COMMAND`: its exit codes, and that the cut ends on every way out.

use std::{
    io::{BufRead, BufReader},
    process::{Child, Command, Stdio},
    time::Duration,
};

use netsplit_cut::cut;
use rustix::process::{Pid, Signal, kill_process};

use crate::harness::{Pair, netsplit_command, output_of, poll_until};

/// Returns the command that refuses connections to the node while a line of the shell runs. `meet` there tries a connection.
fn during(pair: &Pair, options: &[&str], line: &str) -> Command {
    let meet =
        format!("meet() {{ nsenter --net=/run/netns/{} bash -c ': </dev/tcp/127.0.0.1/5432'; }}", pair.node);
    let mut apply = netsplit_command();
    apply.args(["apply", "--ports", "5432", "--loopback", "--action", "reset", "--on"]);
    apply.arg(pair.node_target().to_string()).args(options).env("NETSPLIT", env!("CARGO_BIN_EXE_netsplit"));
    apply.args(["--", "sh", "-c", &format!("{meet}; {line}")]);
    apply
}

fn is_cut(pair: &Pair) -> bool {
    cut::status().unwrap().iter().any(|cut| cut.target == pair.node_target())
}

#[test]
fn the_exit_code_is_the_commands_unless_the_cut_did_nothing() {
    let pair = Pair::new();
    for (options, line, code, words) in [
        (&[][..], "meet; echo out", 0, "reverted, 1 packet hit"),
        (&["--backend", "nft"], "meet; exit 7", 7, "reverted, 1 packet hit"),
        (&[], "meet; kill -SEGV $$", 139, "reverted"),
        (&[], "true", 4, "it hit no packet"),
        (&["--for", "1s"], "meet; sleep 1.5", 4, "before the command"),
        (&[], r#"meet; "$NETSPLIT" revert "$NETSPLIT_CUT""#, 4, "it ended before the command"),
    ] {
        let ran = output_of(&mut during(&pair, options, line));
        assert!(ran.code == Some(code) && ran.err.contains(words), "{line}: {ran:?}");
        assert_eq!(ran.out, if code == 0 { "out\n" } else { "" }, "only the command prints there");
        assert!(!is_cut(&pair), "{line}");
    }
    let mut unknown = netsplit_command();
    unknown.args([
        "apply",
        "--action",
        "drop",
        "--on",
        &pair.node_target().to_string(),
        "--",
        "no such program",
    ]);
    let ran = output_of(&mut unknown);
    assert!(ran.code == Some(2) && ran.err.contains("nothing was cut"), "{ran:?}");
}

#[test]
fn the_cut_ends_if_netsplit_gets_a_signal() {
    let pair = Pair::new();
    for (signal, code) in [(Signal::INT, Some(130)), (Signal::TERM, Some(130)), (Signal::KILL, None)] {
        let mut apply = during(&pair, &[], "echo in force; exec cat");
        let mut netsplit: Child = apply.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        // The command runs as long as its input is open.
        let _input = netsplit.stdin.take();
        BufReader::new(netsplit.stdout.as_mut().unwrap()).lines().next().unwrap().unwrap();
        assert!(is_cut(&pair));
        kill_process(Pid::from_child(&netsplit), signal).unwrap();
        assert_eq!(netsplit.wait().unwrap().code(), code, "{signal:?}");
        poll_until("the cut ends", Duration::from_mins(1), || !is_cut(&pair));
    }
}
