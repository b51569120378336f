//! Tests the commands as a person or a script uses them.

use std::{fs, process::Command, time::Duration};

use netsplit_cut::cut::apply;
use netsplit_host::within;
use netsplit_protocol::cut::BackendChoice;
use serde_json::Value;

use crate::{
    background::KillOnDrop,
    command::{as_nobody, netsplit_for_all, revert, status_json, status_table},
    cut::traffic::{Met, NODE, Server, new_connection},
    harness::{Pair, at_once, netsplit, output_of, pins_of, poll_until, request, rule, run, words},
};

#[test]
fn a_policy_file_is_applied_shown_and_reverted() {
    let pair = Pair::new();
    let target = pair.node_target().to_string();
    let _server = pair.serve();
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/../policies/cuts/local-5432-drop.toml");
    let output = netsplit(&["apply", file, "--on", &target, "--for", "30s"]);
    assert!(output.err.contains("in force on"), "{output:?}");
    let id = &output.id();
    assert_eq!(pair.connect(), Met::Silence);
    let status = status_table();
    for words in [id.as_str(), &target, "drop", "eth0 tc ingress", "lo tc ingress"] {
        assert!(status.contains(words), "{words}: {status}");
    }
    let reverted = netsplit(&["revert", id]);
    let has_hits = reverted.err.contains(", 1 packet hit") || reverted.err.contains(" packets hit");
    assert!(reverted.err.contains("reverted, ") && has_hits, "{reverted:?}");
    reverted.data();
    assert_eq!(pair.connect(), Met::Answer);
    assert_eq!(pair.traces(), Vec::<String>::new());
}

#[test]
fn the_json_has_the_content_of_the_tables() {
    let pair = Pair::new();
    let target = pair.node_target().to_string();
    let _server = pair.serve();
    let applied = pair.apply("--ports 5432 --action reset --for 30s --format json").json();
    assert_eq!(applied["schema"], "netsplit/apply/1");
    assert_eq!(applied["lease_s"], 30.0);
    assert_eq!(applied["nodes"][0]["target"], target);
    let id = applied["id"].as_str().unwrap();

    assert_eq!(pair.connect(), Met::Refused);
    let status = status_json();
    assert_eq!(status["schema"], "netsplit/status/1");
    let cuts = status["cuts"].as_array().unwrap();
    let cut = cuts.iter().find(|cut| cut["id"] == *id).unwrap();
    let rule = &cut["rules"][0];
    assert_eq!((&rule["packets"], &rule["backend"]), (&Value::from(1), &Value::from("tc")));
    assert!(rule["bytes"].as_u64().unwrap() >= 54, "{rule}");
    let at = |value: &Value| value.as_u64().unwrap_or_else(|| panic!("{cut}"));
    assert!(at(&rule["first"]) <= at(&rule["last"]) && at(&rule["last"]) < at(&status["now"]), "{cut}");
    assert!(at(&status["now"]) < at(&cut["deadline"]));
    revert(id);
}

#[test]
fn a_dry_run_prints_the_plan_and_touches_nothing() {
    let pair = Pair::new();
    let output = pair.apply("--ports 5432 --action reject --dry-run");
    assert!(output.err.contains("tc ingress on eth0"), "{output:?}");
    assert!(output.err.contains("nothing was cut"), "{output:?}");
    let plan = output.data();
    assert!(plan.contains("5432") && plan.contains("reject"), "{plan}");
    assert_eq!(pair.traces(), Vec::<String>::new());

    let plan = pair.apply("--ports 5432 --action reject --dry-run --format json").json();
    assert_eq!(plan["nodes"][0]["rules"][0]["action"], "reject", "{plan}");
    assert!(plan["schema"].is_string(), "{plan}");
    assert_eq!(pair.traces(), Vec::<String>::new());
}

#[test]
fn wrong_requests_are_reported_with_exit_code_2() {
    let pair = Pair::new();
    let target = pair.node_target().to_string();
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("bad.toml");
    fs::write(&file, "[[rule]]\nnode = \"local\"\nprots = [5432]\naction = \"drop\"\n").unwrap();
    let bad = file.to_str().unwrap();
    for (line, word) in [
        (format!("apply {bad} --on {target}"), "prots"),
        (format!("apply /nowhere.toml --on {target}"), "/nowhere.toml"),
        (format!("apply --ports 5432 --on {target}"), "--action"),
        (format!("apply --ports 0 --action drop --on {target}"), "0"),
        (format!("apply --ports 5432 --action drop --on {target} --for 0s"), "30s"),
        ("apply --ports 5432 --action drop --on nets:x".to_owned(), "netns:NAME"),
        (format!("apply --ports 1 --action drop --on {target} --interfaces eth9"), "eth0"),
        ("revert c0ffee".to_owned(), "no cut c0ffee is in force"),
        ("revert nonsense!".to_owned(), "nonsense!"),
        ("revert".to_owned(), "revert <ID"),
        (format!("revert c0ffee --on {target}"), "no cut c0ffee is in force on netns:"),
        (format!("revert --all --every-host --on {target}"), "--every-host"),
        (format!("apply --ports 1 --action drop --on {target} --direction out --backend xdp"), "auto"),
    ] {
        let output = netsplit(&words(&line));
        output.assert_ends(2, word);
        assert_eq!(output.out, "", "what is wrong goes to stderr: {line}");
    }
    assert_eq!(pair.traces(), Vec::<String>::new());
}

#[test]
fn a_target_limits_status_and_revert_to_its_own_cuts() {
    let pairs = [Pair::new(), Pair::new()];
    let [one, other] = pairs.each_ref().map(|pair| pair.node_target().to_string());
    let [first, second] =
        pairs.each_ref().map(|pair| pair.apply("--ports 5432 --action drop --for 60s").id());
    let status = netsplit(&["status", "--on", &one]).data();
    assert!(status.contains(&first) && !status.contains(&second), "{status}");
    netsplit(&["revert", "--all", "--on", &one]).data();
    assert_eq!(pairs[0].traces(), Vec::<String>::new());
    assert!(netsplit(&["status", "--on", &other]).data().contains(&second));
    netsplit(&["revert", &second, "--on", &other]).data();
    assert_eq!(pairs[1].traces(), Vec::<String>::new());
    let nowhere = netsplit(&["revert", "--all", "--on", "netns:nst-nowhere"]);
    nowhere.assert_ends(3, "netns:nst-nowhere cannot be opened");
}

#[test]
fn a_cut_of_two_namespaces_ends_only_in_the_named_one() {
    let ways = [BackendChoice::Tc, BackendChoice::Nft].map(|backend| [(backend, "--all"), (backend, "ID")]);
    at_once(ways.as_flattened(), |&(backend, which)| {
        let pair = Pair::new();
        let (node, peer) = (pair.node_target(), pair.peer_target());
        let _servers = [&node, &peer].map(|target| Server::start(target, 5432));
        let meets_node = || new_connection(&peer, NODE);
        let meets_peer = || new_connection(&node, (Pair::PEER_V4, 5432).into());
        let mut both = request(node.clone(), vec![rule()]);
        both.plan.nodes.extend(request(peer.clone(), vec![rule()]).plan.nodes);
        both.choice = backend;
        let id = apply(&both).unwrap().id.to_string();
        assert_eq!([meets_node(), meets_peer()], [Met::Silence; 2], "{backend:?}");

        // By nft, the peer got the cut last. If a cut is missing there, the node's part may look incomplete, and `status` would remove it.
        let which = if which == "ID" { &id } else { which };
        let reverted = netsplit(&["revert", which, "--on", &peer.to_string()]);
        assert!(reverted.code == Some(0) && reverted.err.contains("reverted"), "{reverted:?}");
        let status = netsplit(&["status", "--on", &node.to_string()]).data();
        assert!(status.contains(&id), "{backend:?} {which}: {status}");
        assert_eq!([meets_node(), meets_peer()], [Met::Silence, Met::Answer], "{backend:?} {which}");

        revert(&id);
        assert_eq!(meets_node(), Met::Answer, "{backend:?} {which}");
        assert_eq!(pair.traces(), Vec::<String>::new(), "{backend:?} {which}");
    });
}

#[test]
fn a_namespace_that_does_not_exist_is_named() {
    let output = netsplit(&["apply", "--ports", "5432", "--action", "drop", "--on", "netns:nst-nowhere"]);
    output.assert_ends(3, "netns:nst-nowhere cannot be opened");
}

#[test]
fn missing_privileges_are_named() {
    let (_folder, binary) = netsplit_for_all();
    for line in ["apply --ports 5432 --action drop", "status", "revert --all"] {
        let output = output_of(as_nobody(&binary).args(words(line)));
        for text in ["CAP_NET_ADMIN", "CAP_BPF", "CAP_SYS_ADMIN", "setcap"] {
            output.assert_ends(3, text);
        }
    }
}

#[test]
fn a_cut_whose_namespace_is_deleted_can_be_shown_and_reverted() {
    for backend in ["xdp", "tc", "tc --tc clsact"] {
        let pair = Pair::new();
        let folder = pins_of(&pair.node_target());
        let id = pair.apply(&format!("--ports 5432 --action drop --for 60s --backend {backend}")).id();
        assert!(folder.exists());
        run("ip", &["netns", "del", &pair.node]);
        let status = status_table();
        assert!(status.contains(&id), "{status}");
        revert(&id);
        assert!(!folder.exists());
    }
}

#[test]
fn a_cut_made_as_local_inside_a_namespace_is_reverted_from_outside() {
    for flavour in ["tc --tc tcx", "tc --tc clsact", "nft"] {
        let pair = Pair::new();
        let line = format!("apply --ports 5432 --action drop --on local --for 60s --backend {flavour}");
        let id = within(&pair.node_target(), || netsplit(&words(&line)).id()).unwrap();
        let status = status_json();
        let ours = status["cuts"].as_array().unwrap().iter().find(|cut| cut["id"] == id).unwrap();
        // The target is not `local`, because that is another namespace here.
        assert_eq!([&ours["target"], &ours["node"]], [&pair.node_target().to_string(); 2], "{flavour:?}");
        revert(&id);
        assert_eq!(pair.traces(), Vec::<String>::new(), "{flavour:?}");
    }
}

#[test]
fn a_cut_inside_a_namespace_without_a_name_is_reverted_from_outside() {
    // The namespace is like that of a container: it can be reached only through its process.
    let container = KillOnDrop::spawn(Command::new("unshare").args(["--net", "sleep", "60"]));
    let pid = container.pid().to_string();
    let enter = |program: &str, line: &str| {
        output_of(Command::new("nsenter").args(["--target", &pid, "--net", program]).args(words(line)))
    };
    let own = fs::read_link("/proc/self/ns/net").unwrap();
    let theirs = format!("/proc/{pid}/ns/net");
    poll_until("the container has its namespace", Duration::from_secs(30), || {
        fs::read_link(&theirs).is_ok_and(|theirs| theirs != own)
    });
    let apply =
        "apply --ports 5432 --action drop --for 60s --backend tc --tc clsact --loopback --interfaces lo";
    let id = enter(env!("CARGO_BIN_EXE_netsplit"), apply).id();
    assert!(enter("tc", "qdisc").data().contains("clsact"));
    revert(&id);
    let left = enter("tc", "qdisc").data();
    assert!(!left.contains("clsact"), "{left}");
}

#[test]
fn a_reader_that_goes_away_is_no_error() {
    let shell = format!("{} --help | head -1", env!("CARGO_BIN_EXE_netsplit"));
    let output = output_of(Command::new("bash").args(["-o", "pipefail", "-c", &shell]));
    assert!(!output.err.contains("panicked"), "{output:?}");
}

#[test]
fn a_cut_whose_id_cannot_be_printed_is_removed_again() {
    let pair = Pair::new();
    for format in ["table", "json"] {
        let full = || fs::File::options().write(true).open("/dev/full").unwrap();
        let mut command = pair.apply_command(&format!("--ports 5432 --action drop --format {format}"));
        let ended = command.stdout(full()).stderr(full()).status().unwrap();
        // The code must not be that of a panic (101), either.
        assert!(ended.code().is_some_and(|code| code != 0 && code != 101), "{format}: {ended}");
        assert_eq!(pair.traces(), Vec::<String>::new(), "{format}");
    }
}
