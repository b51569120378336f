//! Tests what a recording and a run say of the cuts of another command, and a policy whose cut hits nothing.

use std::{fs, net::TcpListener, thread};

use jiff::Timestamp;
use serde_json::Value;
use tempfile::TempDir;

use crate::harness::{CommandOutput, Pair, json, netsplit_command, output_of, words};

/// One node, whose writes need its port 5432.
fn cluster(pair: &Pair) -> TempDir {
    let server =
        netsplit_host::within(&pair.node_target(), || TcpListener::bind((Pair::V4, 5432)).unwrap()).unwrap();
    thread::spawn(move || server.incoming().for_each(drop));
    let folder = tempfile::tempdir().unwrap();
    let inventory = format!(
        "node = [{{ name = 'a', transport = '{}', address = '{}' }}]\n\
         [system]\nkind = 'commands'\nfailover = '2s'\nevery = '300ms'\nrole = 'echo leader'\nread = 'cat {ids}'\n\
         write = 'bash -c \": </dev/tcp/$NETSPLIT_ADDRESS/5432\" && echo $NETSPLIT_ID >> {ids}'",
        pair.node_target(),
        Pair::V4,
        ids = folder.path().join("ids").display()
    );
    fs::write(folder.path().join("c.toml"), inventory).unwrap();
    folder
}

/// Runs a verb with the file `f`, and returns its output and its result.
fn with_file(folder: &TempDir, line: &str, file: &str) -> (CommandOutput, Value) {
    fs::write(folder.path().join("f"), file).unwrap();
    let output = output_of(netsplit_command().args(words(line)).current_dir(folder));
    let result =
        fs::read_to_string(folder.path().join("r/result.json")).unwrap_or_else(|_| panic!("{output:?}"));
    (output, json(&result))
}

fn apply(pair: &Pair) -> String {
    format!(
        "{} apply --on {} --ports 5432 --loopback --action reset",
        env!("CARGO_BIN_EXE_netsplit"),
        pair.node_target()
    )
}

#[test]
fn a_recording_has_each_cut_from_its_beginning() {
    let pair = Pair::new();
    let drill = format!(
        "for backend in tc nft; do {} --backend $backend -- sh -c 'date -u +%FT%T.%NZ >> times; sleep 1'; sleep 2; done",
        apply(&pair)
    );
    let folder = cluster(&pair);
    let (output, result) = with_file(&folder, "watch --cluster c.toml --out r -- sh f", &drill);
    let cuts = result["other_cuts"].as_array().unwrap();
    assert_eq!((cuts.len(), output.data().matches("cut in force").count()), (2, 2), "{cuts:?}");
    for (cut, inside) in cuts.iter().zip(fs::read_to_string(folder.path().join("times")).unwrap().lines()) {
        let times = [cut["began"].as_str().unwrap(), inside, cut["ended"].as_str().unwrap()];
        assert!(times.map(|time| time.parse::<Timestamp>().unwrap()).is_sorted(), "{times:?}");
    }
}

#[test]
fn a_run_names_the_cut_of_another_command() {
    let pair = Pair::new();
    let scenario = format!(
        "title = 't'\nstep = [{{ run = ['sh', '-c', '{} --for 5s'] }}, {{ wait = '8s' }}]",
        apply(&pair)
    );
    let (output, result) = with_file(&cluster(&pair), "run f --cluster c.toml --yes --out r", &scenario);
    let id = result["other_cuts"][0]["cut"].as_str().unwrap();
    assert_eq!(result["figures"]["outage_end"]["cut"], id, "{output:?}");
    assert!(
        format!("{output:?}").contains(&format!("Another command applied the cut {id} on a")),
        "{output:?}"
    );
}

#[test]
fn a_policy_that_hits_nothing_does_not_pass() {
    let pair = Pair::new();
    let policy = "[[rule]]\nnode = '@leader'\nports = [9]\naction = 'drop'";
    let (output, result) =
        with_file(&cluster(&pair), "run f --for 2s --cluster c.toml --yes --out r", policy);
    assert_eq!(result["verdict"], "invalid", "{output:?}");
    assert_eq!(result["other_cuts"], Value::Null);
}
