//! Tests the service of `docs/applications.md`: after a switchover, its pool stays with a read-only node, unless one setting mends it.
//!
//! The page's way to that node is a race with a proxy's checks, which a busy machine can lose. A list of hosts always leads there.

use std::{
    fs,
    path::{Path, PathBuf},
};

use netsplit_lab::Machine;
use serde_json::{Value, json};

use crate::{
    documentation::page::checkout,
    fixture::{TestLab, path_with_postgres, result, shipped, write},
    harness::{netsplit_command, output_of},
};

const PASSWORD: &str = "example-pw-77";

/// Writes the files for `--app`: the manual's service twice, with these nodes as its hosts, and a load that prints a password.
fn applications(folder: &Path, nodes: [&str; 3]) -> [PathBuf; 3] {
    let examples = checkout().join("docs/examples/applications");
    fs::copy(examples.join("shop.py"), folder.join("shop.py")).unwrap();
    let hosts = nodes.map(|node| Machine::named(node).unwrap().address.to_string()).join(",");
    let copy = |name: &str, session: &str| {
        let text = fs::read_to_string(examples.join(name).with_extension("toml")).unwrap();
        let python = format!("PGHOST={hosts} PGPORT=5432 PGTARGETSESSIONATTRS={session} /usr/bin/python3");
        write(folder, name, &text.replace("/usr/bin/python3", &python).replace("20s", "15s"))
    };
    let load = format!(
        "load = 'PGPASSWORD={PASSWORD} printenv PGPASSWORD; echo SELECT 1 | pgbench -n -f - -R 5 -T 600'"
    );
    [copy("shop", "any"), copy("mended", "read-write"), write(folder, "bench", &load)]
}

/// Returns the command lines of the processes that work in a folder.
fn processes_in(folder: &Path) -> Vec<String> {
    let processes = fs::read_dir("/proc").unwrap().flatten().map(|process| process.path());
    processes
        .filter(|process| fs::read_link(process.join("cwd")).is_ok_and(|own| own == folder))
        .filter_map(|process| fs::read_to_string(process.join("cmdline")).ok())
        .collect()
}

#[test]
fn a_pool_stays_with_a_standby_unless_it_asks_for_the_primary() {
    let (lab, folder) = (TestLab::up("pool"), tempfile::tempdir().unwrap());
    let (old_primary, out) = (lab.leader(), folder.path().join("run"));
    let standbys: Vec<_> = ["pg1", "pg2", "pg3"].into_iter().filter(|node| *node != old_primary).collect();
    let [standby, successor] = standbys.try_into().unwrap();
    let text = fs::read_to_string(shipped("failovers/switched-over")).unwrap();
    let scenario = write(folder.path(), "switchover", &text.replace("@any-replica", successor));
    let mut run = netsplit_command();
    run.env("PATH", path_with_postgres()).arg("run").arg(scenario);
    run.arg("--cluster").arg(lab.layout().inventory()).arg("--out").arg(&out);
    for file in applications(folder.path(), [&old_primary, standby, successor]) {
        run.arg("--app").arg(file);
    }
    let output = output_of(&mut run);
    assert_eq!(output.code, Some(1), "{output:?}");
    assert!(output.out.contains("NOT ACCEPTABLE"), "{output:?}");
    assert_eq!(processes_in(folder.path()), Vec::<String>::new());

    let judged: Value = result(&out);
    let [shop, mended, bench] = [0, 1, 2].map(|index| &judged["figures"]["applications"][index]);
    assert_eq!(shop["end"]["by"], "nothing", "{output:?}");
    assert_eq!(shop["outage"]["accepted"], "no", "{output:?}");
    assert_eq!(mended["outage"]["accepted"], "yes", "{output:?}");

    let mut causes = judged["causes"].as_array().unwrap().iter().map(Value::to_string);
    let cause = causes.find(|cause| cause.contains("shop was down")).unwrap_or_default();
    assert!(cause.contains(&format!("still went to the standby {standby}")), "{output:?}");
    assert!(cause.contains("read-only transaction"), "{output:?}");

    assert_eq!(bench["ended"][0]["exit"], json!({"code": 2}), "{bench}");
    assert!(output.out.contains("The load of bench ended early"), "{output:?}");

    // The load began at least two seconds before the switchover.
    let switchover = &judged["steps"][1];
    assert_eq!(judged["metrics"]["zero"], "action");
    assert!(switchover["what"].as_str().unwrap().starts_with("switchover"), "{switchover}");
    assert!(switchover["from_s"].as_f64().unwrap() < 1.0, "{switchover}");

    assert!(fs::read_to_string(out.join("app-bench.toml")).unwrap().contains("PGPASSWORD=***"));
    assert!(!output.out.contains(PASSWORD) && !output.err.contains(PASSWORD), "{output:?}");
    for file in fs::read_dir(&out).unwrap().map(|file| file.unwrap().path()) {
        assert!(!fs::read_to_string(&file).unwrap().contains(PASSWORD), "{}", file.display());
    }
}
