//! Tests `netsplit explain` as a person or a script uses it: what the loaded programs say, and that nothing is left behind.

use std::{collections::BTreeSet, fs, time::Duration};

use netsplit_cut::backend::datapath::program_names;
use serde_json::Value;

use crate::{
    command::{Files, as_nobody, inventory, kill_after, netsplit_for_all, revert},
    harness::{CommandOutput, Pair, netsplit, netsplit_command, output_of, poll_until, run, words},
};

impl Files {
    /// Writes a policy, and an inventory of these nodes and a server of etcd.
    fn of(nodes: &[(&str, &str, &str)], policy: &str) -> Self {
        let etcd = "endpoints = [\"http://10.88.0.20:2379\"]";
        Self::new(&inventory(nodes).replace("endpoints = []", etcd), policy)
    }

    /// Names three nodes that do not exist, because `explain` does not touch them.
    fn of_three(policy: &str) -> Self {
        let nowhere = ["pg1", "pg2", "pg3"].map(|name| format!("netns:nst-nowhere-{name}"));
        let [a, b, c] = &nowhere;
        Self::of(&[("pg1", a, "10.88.0.11"), ("pg2", b, "10.88.0.12"), ("pg3", c, "10.88.0.13")], policy)
    }

    fn explain(&self, more: &[&str]) -> CommandOutput {
        self.run("explain", more)
    }

    /// Asks about packets. Returns for each packet the places that it reached, and what happened to it there.
    fn asked(&self, packets: &[&str]) -> Vec<String> {
        let packets: Vec<&str> = packets.iter().flat_map(|packet| ["--packet", packet]).collect();
        let json = self.explain(&[&packets[..], &["--format", "json"]].concat()).json();
        assert_eq!(json["schema"], "netsplit/explain/1");
        let text = |value: &Value| value.as_str().unwrap_or("-").to_owned();
        let step = |step: &Value| {
            let answer = step["answer"].as_str().map_or(String::new(), |answer| format!(": {answer}"));
            let origin = step["origin"].as_u64().map_or("-".to_owned(), |origin| origin.to_string());
            let (node, way, outcome, hook) =
                (text(&step["node"]), text(&step["way"]), text(&step["outcome"]), text(&step["hook"]));
            format!("{node} {way} {outcome} by {hook} {origin}{answer}")
        };
        let packets = json["packets"].as_array().unwrap().iter();
        packets
            .map(|packet| {
                packet["decisions"].as_array().unwrap().iter().map(step).collect::<Vec<_>>().join(", ")
            })
            .collect()
    }
}

#[test]
fn the_loaded_programs_say_which_rule_decides_and_how() {
    let files = Files::of_three(
        r#"
description = "a bit of everything"

[[rule]]
node = "pg1"
ports = [5432]
flows = "new"
action = "reset"

[[rule]]
node = "pg1"
ports = [8008]
peers = ["pg2"]
action = "reject"

[[rule]]
node = "pg1"
ports = [7]
interfaces = ["eth7"]
action = "drop"

[[rule]]
node = "pg2"
direction = "out"
peers = ["pg3"]
protocol = "any"
action = "drop"

[[topology]]
kind = "one-way"
from = ["pg2"]
to = ["pg3"]
protocol = "any"
action = "drop"

[[rule]]
node = "pg3"
ports = [6432]
action = "drop"
loopback = true
"#,
    );
    let table = [
        (
            "tcp 10.88.0.9:40000 > 10.88.0.11:5432 syn",
            "pg1 in answered by tc ingress 0: tcp 10.88.0.11:5432 > 10.88.0.9:40000 rst,ack",
        ),
        ("tcp 10.88.0.9:40000 > 10.88.0.11:5432 ack", "pg1 in passes by - -"),
        ("tcp 10.88.0.9:40000 > 10.88.0.11:5432 syn lo", "pg1 in passes by - -"),
        (
            "tcp 10.88.0.9:40000 > 10.88.0.11:5432 syn vlan 7",
            "pg1 in answered by tc ingress 0: tcp 10.88.0.11:5432 > 10.88.0.9:40000 rst,ack vlan 7",
        ),
        (
            "tcp 10.88.0.12:40000 > 10.88.0.11:8008 ack len 100",
            "pg2 out passes by - -, pg1 in answered by tc ingress 1: icmp 10.88.0.11 > 10.88.0.12 \
             destination-unreachable len 140",
        ),
        ("tcp 10.88.0.13:40000 > 10.88.0.11:8008 syn", "pg3 out passes by - -, pg1 in passes by - -"),
        ("tcp 10.88.0.12 > 10.88.0.11 frag later in", "pg1 in passes by - -"),
        ("tcp 10.88.0.9:1 > 10.88.0.11:7 syn", "pg1 in dropped by tc ingress 2"),
        ("tcp 10.88.0.9:1 > 10.88.0.11:7 syn dev eth8", "pg1 in passes by - -"),
        ("icmp 10.88.0.12 > 10.88.0.13 echo-request", "pg2 out dropped by tc egress 3"),
        ("icmp 10.88.0.12 > 10.88.0.13 echo-request in", "pg3 in dropped by tc ingress 5"),
        ("tcp 10.88.0.12 > 10.88.0.13 frag later in", "pg3 in dropped by tc ingress 5"),
        ("icmp 10.88.0.13 > 10.88.0.12", "pg3 out passes by - -, pg2 in passes by - -"),
        ("tcp 10.88.0.13:9 > 10.88.0.13:6432 syn", "pg3 out passes by - -, pg3 in dropped by tc ingress 4"),
    ];
    let asked = files.asked(&table.map(|(packet, _)| packet));
    for ((packet, expected), met) in table.iter().zip(asked) {
        assert_eq!(met, *expected, "{packet}");
    }
}

#[test]
fn rules_that_match_only_some_packets_are_reported() {
    let files = Files::of_three(
        "[[topology]]\nkind = \"edge\"\nbetween = [\"pg1\", \"pg2\"]\nlonger_than = 1000\naction = \"drop\"\n",
    );
    let packet = |length| format!("tcp 10.88.0.12:1 > 10.88.0.11:2 ack len {length} in");
    let output = files.explain(&["--packet", &packet(900), "--packet", &packet(2500)]).data();
    for words in [
        "passes this time",
        "it may be hit: in any protocol from 10.88.0.12, packets longer than 1000",
        ": dropped",
    ] {
        assert!(output.contains(words), "{words}: {output}");
    }
    assert!(files.explain(&[]).data().contains("drop (packets longer than 1000 bytes)"));
}

#[test]
fn packets_that_a_cut_elsewhere_hits_change_no_answer() {
    let pair = Pair::new();
    let id = pair.apply("--protocol udp --ports 9 --action drop --backend nft --for 60s").id();
    let files = Files::of_three(
        "[[topology]]\nkind = \"edge\"\nbetween = [\"pg1\", \"pg2\"]\nports = [5432]\naction = \"drop\"\n",
    );
    let flood = pair.flood(9, Duration::from_micros(100));
    let output = files.explain(&["--packet", "tcp 10.88.0.12:1 > 10.88.0.11:8008 syn in"]).data();
    drop(flood);
    assert!(output.contains("passes, no rule is about it"), "{output}");
    revert(&id);
}

#[test]
fn the_answer_shows_the_rule_in_its_file() {
    let files = Files::of_three(
        "description = \"x\"\n\n[[topology]]\nkind = \"edge\"\nbetween = [\"pg1\", \"pg3\"]\naction = \"drop\"\n",
    );
    let output = files.explain(&["--packet", "tcp 10.88.0.11:1 > 10.88.0.13:2 syn"]).data();
    for words in [
        "leaving pg1: passes",
        "arriving at pg3: dropped",
        "by tc ingress",
        "topology 1",
        "line 3",
        "[[topology]]",
    ] {
        assert!(output.contains(words), "{words}: {output}");
    }
}

#[test]
fn the_matrix_leaves_out_the_cuts_of_other_hosts_and_says_so() {
    let policy = "[[rule]]\nnode = \"db1\"\nports = [5432]\naction = \"drop\"\n";
    let nodes = [("db1", "ssh:db1", "10.88.0.11"), ("db2", "ssh:dba@db2", "10.88.0.12")];
    let output = Files::of(&nodes, policy).explain(&[]);
    let words =
        "cuts in force on other hosts are left out: `netsplit status --on ssh:db1,ssh:dba@db2` lists them";
    assert!(output.code == Some(0) && output.complaint().contains(words), "{output:?}");
    assert!(!Files::of_three(policy.replace("db1", "pg1").as_str()).explain(&[]).err.contains("other hosts"));
}

#[test]
fn the_matrix_is_before_and_after() {
    let pair = Pair::new();
    let (node, peer) = (pair.node_target().to_string(), pair.peer_target().to_string());
    let files = Files::of(
        &[("one", &node, "10.99.0.1"), ("two", &peer, "10.99.0.2")],
        "[[topology]]\nkind = \"edge\"\nbetween = [\"one\", \"two\"]\nports = [5432]\naction = \"drop\"\n",
    );
    let output = files.explain(&[]).data();
    assert!(output.contains("tcp 5432, before: everyone reaches everyone"), "{output}");
    // A cut that is already in force belongs to the state before.
    let id = pair.apply("--ports 5432 --action reject --for 60s").id();
    let output = files.explain(&["--format", "json"]).data();
    revert(&id);
    let json: Value = serde_json::from_str(&output).unwrap();
    let reach = &json["reach"][0];
    assert_eq!(reach["classes"], serde_json::json!(["tcp 5432"]));
    assert_eq!(reach["before"]["two"]["one"], "reject", "{output}");
    assert_eq!(reach["before"]["one"]["two"], "ok", "{output}");
    assert_eq!(reach["after"]["one"]["two"], "drop", "{output}");
    assert_eq!(reach["after"]["one"]["one"], "ok", "{output}");
    assert_eq!(pair.traces(), Vec::<String>::new());
}

/// Returns every netsplit program that is loaded but has no name on bpffs. Such programs belong to commands that run right now.
fn unpinned() -> BTreeSet<u64> {
    let list: Value = serde_json::from_str(&run("bpftool", &["--json", "--bpffs", "prog", "list"])).unwrap();
    let programs = list.as_array().unwrap().iter().filter(|program| {
        let ours = program_names();
        let pinned = program["pinned"].as_array().is_some_and(|pins| !pins.is_empty());
        program["name"].as_str().is_some_and(|name| ours.contains(&name)) && !pinned
    });
    programs.map(|program| program["id"].as_u64().unwrap()).collect()
}

#[test]
fn a_killed_explain_leaves_nothing_behind() {
    let files = Files::of_three("[[rule]]\nnode = \"pg1\"\naction = \"drop\"\n");
    let packet = ["--packet", "tcp 10.88.0.12:40000 > 10.88.0.11:5432 syn"];
    let arguments = [&["explain", &files.policy, "--cluster", &files.inventory][..], &packet].concat();
    // Other tests mount namespaces meanwhile, so only mounts of bpffs are compared.
    let mounts = || {
        let all = fs::read_to_string("/proc/self/mounts").unwrap();
        all.lines().filter(|mount| mount.starts_with("bpf ")).map(str::to_owned).collect::<Vec<_>>()
    };
    let before = (unpinned(), mounts());
    netsplit(&arguments).data();
    for wait_ms in [30, 100, 200, 300] {
        kill_after(Duration::from_millis(wait_ms), netsplit_command().args(&arguments));
    }
    let after = unpinned();
    let new: BTreeSet<u64> = after.difference(&before.0).copied().collect();
    poll_until("the programs of the dead are gone", Duration::from_mins(1), || {
        new.intersection(&unpinned()).next().is_none()
    });
    assert_eq!(mounts(), before.1);
}

#[test]
fn wrong_questions_are_reported() {
    let files = Files::of_three("[[rule]]\nnode = \"pg1\"\naction = \"drop\"\n");
    for (more, word) in [
        (&["--packet", "tcp 10.88.0.12:1 > 10.88.0.11:2 sny"][..], "did you mean `syn`?"),
        (&["--packet", "tcp 192.0.2.1:1 > 192.0.2.2:2", "--node", "pg9"], "pg9"),
        (&["--node", "pg1"], "--packet"),
        (&["--packet", "tcp 10.88.0.12:1 > 10.88.0.11:2 syn", "--backend", "nonsense"], "possible values"),
    ] {
        let output = files.explain(more);
        output.assert_ends(2, word);
        assert_eq!(output.out, "");
    }
    let three = "[[topology]]\nkind = \"ring\"\naction = \"drop\"\n";
    Files::of_three(three).explain(&[]).assert_ends(2, "topology 1 cannot be resolved: it cuts no node off");
}

#[test]
fn only_questions_about_packets_need_privileges() {
    let (folder, binary) = netsplit_for_all();
    let unprivileged = || {
        let mut command = as_nobody(&binary);
        command.args(words("explain --ports 5432 --action drop"));
        command
    };
    output_of(unprivileged().args(["--packet", "tcp 10.0.0.2:1 > 10.0.0.1:5432 syn"]))
        .assert_ends(3, "needs root");
    let output = output_of(&mut unprivileged());
    assert!(output.err.contains("cannot be read, and are left out"), "{output:?}");
    assert!(output.data().contains("anyone else"));

    // If both streams go to one file, the warning comes below the plan.
    let both = folder.path().join("both");
    let file = fs::File::create(&both).unwrap();
    assert!(unprivileged().stdout(file.try_clone().unwrap()).stderr(file).status().unwrap().success());
    let text = fs::read_to_string(both).unwrap();
    assert!(text.trim_end().lines().last().unwrap().contains("cannot be read, and are left out"), "{text}");
}

#[test]
fn a_delayed_packet_goes_on_and_the_rule_is_reported() {
    let files = Files::of_three(
        "description = \"far away\"\n[[rule]]\nnode = \"pg1\"\nports = [5432]\naction = \"delay\"\ndelay = \"80ms\"\n",
    );
    let packet = "tcp 10.88.0.12:40000 > 10.88.0.11:5432 syn";
    let output = files.explain(&["--packet", packet]).data();
    assert!(output.contains("passes") && output.contains("delay by 80ms"), "{output}");
}
