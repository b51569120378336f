//! Cuts on single pods, as an independent client meets them.

use std::{
    thread,
    time::{Duration, Instant},
};

use netsplit_spec::cluster::Inventory;
use serde_json::json;

use crate::{
    harness::{output_of, poll_until},
    kubernetes::{Namespace, Node, PORT},
};

/// The options for each backend.
const NFT: &str = "";
const EBPF: &str = "--capabilities ebpf";

pub(super) fn check(node: &Node) {
    let pods = node.namespace("cuts");
    for pod in ["client", "one", "two"] {
        pods.server(pod, &json!({}));
    }
    for options in [NFT, EBPF] {
        a_cut_survives_a_restart_of_the_container(&pods, options);
        revert_all_ends_only_the_cuts_of_its_pod(&pods, options);
    }
    assert_eq!(pods.ephemeral_containers("one").split(' ').count(), 2, "one container for each backend");
    each_pod_is_a_node_of_a_system(&pods);
    a_peer_with_a_new_address_makes_a_cut_invalid(&pods);
    a_command_gets_the_variables_of_its_container(&pods);
}

/// As with Redis, the server's process no longer has them.
fn a_command_gets_the_variables_of_its_container(pods: &Namespace<'_>) {
    pods.admin("create secret generic login --from-literal=ONE=lea --from-literal=two=der");
    let line = "exec env -i /bin/sh -c 'trap exit TERM; /bin/sleep 3600 & wait'";
    let two = json!({"name": "TWO", "valueFrom": {"secretKeyRef": {"name": "login", "key": "two"}}});
    let container = json!({
        "name": "server", "image": "netsplit.test/busybox:1", "command": ["sh", "-c", line],
        "envFrom": [{"secretRef": {"name": "login"}}], "env": [two],
    });
    pods.server("titled", &json!({"containers": [container]}));
    let system = "[system]\nkind = 'commands'\nfailover = '5s'\nrole = 'echo $ONE$TWO'\n";
    std::fs::write(pods.folder.join("system.toml"), system).unwrap();
    pods.netsplit(&format!("discover {} --system system.toml", pods.target("titled"))).data();
    std::fs::write(
        pods.folder.join("cut.toml"),
        "rule = [{ node = '@leader', ports = [7], action = 'drop' }]",
    )
    .unwrap();
    let explained = pods.netsplit("explain cut.toml --cluster inventory.toml");
    assert!(explained.out.contains("titled") && !explained.err.contains("cannot be read"), "{explained:?}");
}

fn each_pod_is_a_node_of_a_system(pods: &Namespace<'_>) {
    pods.admin("label pods one two app=store");
    let selector = pods.target("app=store").replace("pod:", "pods:");
    let found = pods.netsplit(&format!("discover {selector} --system etcd --out -")).data();
    let cluster = Inventory::parse(&found, "inventory.toml").unwrap();
    let nodes: Vec<_> =
        cluster.nodes.iter().map(|it| [it.transport.to_string(), it.address.to_string()]).collect();
    assert_eq!(nodes, ["one", "two"].map(|pod| [pods.target(pod), pods.address(pod)]));
    std::fs::write(pods.folder.join("store.toml"), found).unwrap();
}

/// The command waits while the test replaces the peer's pod.
fn a_peer_with_a_new_address_makes_a_cut_invalid(pods: &Namespace<'_>) {
    let write = |name: &str, text: &str| std::fs::write(pods.folder.join(name), text).unwrap();
    write("peer.toml", "rule = [{ node = 'one', peers = ['two'], action = 'drop' }]");
    write("wait.sh", "touch began; until [ -e replaced ]; do sleep 0.2; done");
    let applied = thread::scope(|scope| {
        let apply =
            scope.spawn(|| pods.netsplit("apply peer.toml --cluster store.toml --for 4m -- sh wait.sh"));
        poll_until("the command runs", Duration::from_mins(2), || {
            pods.folder.join("began").exists() || apply.is_finished()
        });
        let old_address = pods.address("two");
        pods.admin("delete pod two");
        pods.server("two", &json!({}));
        pods.admin("label pod two app=store");
        write("replaced", "");
        assert_ne!(pods.address("two"), old_address);
        apply.join().unwrap()
    });
    assert!(applied.code == Some(4) && applied.err.contains("a peer has a new address"), "{applied:?}");
}

/// Drops the server's port on a pod, and returns the id of the cut.
fn cut(pods: &Namespace<'_>, pod: &str, lease: &str, options: &str) -> String {
    let apply = format!("apply --ports {PORT} --action drop --for {lease} --format json {options}");
    let cut = pods.netsplit(&format!("{apply} --on {}", pods.target(pod))).json();
    assert_eq!(cut["nodes"][0]["rules"][0]["backend"] == "nft", options == NFT, "{cut}");
    cut["id"].as_str().unwrap().to_owned()
}

/// Returns whether the pod `client` can connect to the server of a pod.
fn answers(pods: &Namespace<'_>, pod: &str) -> bool {
    let line = format!("nc -w 2 {} {PORT} </dev/null; echo $?", pods.address(pod));
    pods.exec("client", &line).trim() == "0"
}

fn a_cut_survives_a_restart_of_the_container(pods: &Namespace<'_>, options: &str) {
    assert!(answers(pods, "one"));
    let id = cut(pods, "one", "5m", options);
    assert!(!answers(pods, "one") && answers(pods, "two"), "{options}");
    let containers = pods.ephemeral_containers("one");

    let started = || pods.field("one", ".status.containerStatuses[0].state.running.startedAt");
    let first = started();
    // The container can end before `kill` does, so the exit code says nothing.
    output_of(pods.kubectl().args(["exec", "one", "--", "kill", "1"]));
    poll_until("the container runs again", Duration::from_mins(1), || {
        ![&first, ""].contains(&started().as_str())
    });
    pods.exec(
        "one",
        &format!("for _ in 1 2 3 4 5; do nc 127.0.0.1 {PORT} </dev/null && exit; sleep 1; done; false"),
    );
    assert!(!answers(pods, "one"), "the cut is still in force: {options}");

    let on = pods.target("one");
    let status = pods.netsplit(&format!("status --on {on} --format json")).json();
    let rules = status["cuts"][0]["rules"].as_array().unwrap_or_else(|| panic!("{options}: {status}"));
    assert!(status["cuts"][0]["id"] == id && rules.iter().any(|rule| rule["packets"] != 0), "{status}");
    pods.netsplit(&format!("revert {id} --on {on}")).data();
    assert!(answers(pods, "one"), "{options}");
    assert_eq!(pods.ephemeral_containers("one"), containers, "later commands use the same container");
}

fn revert_all_ends_only_the_cuts_of_its_pod(pods: &Namespace<'_>, options: &str) {
    for pod in ["one", "two"] {
        cut(pods, pod, "5m", options);
    }
    pods.netsplit(&format!("revert --all --on {}", pods.target("one"))).data();
    assert!(answers(pods, "one") && !answers(pods, "two"), "{options}");
    pods.netsplit(&format!("revert --all --on {}", pods.target("two"))).data();
    assert!(answers(pods, "two"), "{options}");
}

pub(super) fn the_lease_ends_a_cut_while_the_api_server_is_stopped(node: &Node) {
    const LEASE: Duration = Duration::from_secs(20);
    let pods = node.namespace("lease");
    let backends = [("nft", NFT), ("ebpf", EBPF)];
    for (pod, options) in backends {
        pods.server(pod, &json!({}));
        // The first cut starts the container, which could take much of the lease.
        cut(&pods, pod, "1s", options);
    }
    let addresses = backends.map(|(pod, _)| pods.address(pod));
    let began = Instant::now();
    for (pod, options) in backends {
        cut(&pods, pod, &format!("{}s", LEASE.as_secs()), options);
    }
    node.api("stop");
    // `kubectl exec` cannot work now, so the client is on the node.
    let connects = |address: &String| {
        let connect = format!(": </dev/tcp/{address}/{PORT}");
        output_of(node.command("inside").args(["timeout", "1", "bash", "-c", &connect])).code == Some(0)
    };
    assert!(!addresses.iter().any(connects), "the cuts outlast the API server");
    poll_until("a lease ends", LEASE + Duration::from_secs(5), || addresses.iter().any(connects));
    assert!(began.elapsed() >= LEASE, "a cut ended after {:?}", began.elapsed());
    poll_until("both leases end", LEASE, || addresses.iter().all(connects));

    node.api("start");
    for (pod, _) in backends {
        let status = pods.netsplit(&format!("status --on {} --format json", pods.target(pod))).json();
        assert!(status["cuts"].as_array().unwrap().iter().all(|cut| cut["expired"] == true), "{status}");
    }
}
