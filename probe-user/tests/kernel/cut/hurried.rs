//! Tests that `netsplit apply` takes what people type, and says what it made of it.

use std::{path::Path, process::Command};

use crate::{
    command::revert,
    harness::{Pair, netsplit, output_of},
};

#[test]
fn apply_says_its_rules_and_their_defaults() {
    let pair = Pair::new();
    for (options, said) in [
        (
            "--peers 10.99.0.2 --direction both --action drop",
            "both tcp with 10.99.0.2: drop; by default only TCP (--protocol all adds ping and UDP)\n",
        ),
        (
            "--peer 10.99.0.2 --direction both --protocol all --loss 100%",
            "both any protocol with 10.99.0.2: drop\n",
        ),
        (
            "--delay 100ms --duration 1m",
            "in any protocol from everyone: delay by 100ms; by default only arrivals (--direction both), not localhost (--loopback)\n",
        ),
        ("--port 80 --rate 10KB", "in tcp and udp 80 from everyone: throttle to 80 kbit/s"),
        ("--port 80 --action reset --with from_byte=10KB", "from byte 10000 of a flow on: reset"),
        ("--port 80 --loss 5%", "with probability 0.05"),
        (
            "--delay 100ms --jitter 10ms --rate 1Mbit --loss 5%",
            "throttle to 1 mbit/s, with a queue of 200ms, and delay by 100ms, 10ms more or less",
        ),
    ] {
        let applied = pair.apply(options);
        assert!(applied.err.contains(said), "{options}: {applied:?}");
        revert(&applied.id());
    }
    for (options, fix) in
        [("--loss 5", "write --loss 5%"), ("--rate 1mbps", "1Mbit"), ("--delay 100", "100ms")]
    {
        pair.apply(options).assert_ends(2, fix);
    }
}

#[test]
fn each_example_of_the_help_runs_as_it_stands() {
    let help = netsplit(&["apply", "--help"]).data();
    let examples: Vec<_> = help.lines().filter(|line| line.starts_with("  netsplit apply")).collect();
    assert!(examples.len() > 5, "{help}");
    let folder = Path::new(env!("CARGO_BIN_EXE_netsplit")).parent().unwrap();
    for example in examples {
        let pair = Pair::new();
        let mut shell = Command::new("nsenter");
        shell.args([&format!("--net=/run/netns/{}", pair.node), "bash", "-c", example]);
        output_of(shell.env("PATH", format!("{}:/usr/bin:/bin", folder.display()))).data();
    }
}
