//! Measures the start of a sandbox, and a change of its partition from Python.

use std::{process::Command, time::Instant};

use netsplit_base::threads::at_once;
use serde::Deserialize;

use crate::{
    Explain, Failure,
    report::{Better, Goal, Measurement, Row},
    statistics::median,
};

const METHOD: &str = "\"Start\" is a whole sandbox in which a shell starts all nodes side by side, from the call to its end. \"Change\" \
splits the nodes into two random halves, by the Python package, until the call returns. iptables-restore gets the same split on \
all nodes side by side, by nsenter, in turns with it. \"Without root\" is under `unshare -r`, so that iptables may change the nodes, too.";

const NETSPLIT: &str = env!("CARGO_BIN_EXE_netsplit");

#[derive(Deserialize)]
struct Changes {
    netsplit: Vec<f64>,
    iptables: Vec<f64>,
}

pub(crate) fn measure(quick: bool) -> Result<(Measurement, Vec<Goal>), Failure> {
    let sizes: &[(u32, u32)] = if quick { &[(5, 3)] } else { &[(5, 100), (50, 10)] };
    let (mut rows, mut goals) = (Vec::new(), Vec::new());
    for (who, before) in [("root", &["env"][..]), ("without root", &["unshare", "-r"])] {
        for &(nodes, rounds) in sizes {
            let size = format!("{nodes} nodes");
            let starts = (0..rounds.min(15)).map(|_| start(before, nodes)).collect::<Result<Vec<_>, _>>()?;
            let Changes { netsplit, iptables } = changes(before, nodes, rounds)?;
            rows.extend(Row::of(&format!("start, {who}"), "netsplit", &size, &starts));
            let change = format!("change, {who}");
            rows.extend(Row::of(&change, "iptables-restore", &size, &iptables));
            rows.extend(Row::of(&change, "netsplit", &size, &netsplit).map(|row| row.against(&iptables)));
            if nodes > 5 {
                continue;
            }
            let together =
                at_once(0..8, |_| start(before, nodes)).into_iter().collect::<Result<Vec<_>, _>>()?;
            rows.extend(Row::of(&format!("start of eight at once, {who}"), "netsplit", &size, &together));
            let [started, ours, theirs] =
                [starts, netsplit, iptables].map(|samples| median(&samples).unwrap_or(f64::NAN));
            let what = format!("A sandbox of five nodes starts in 0.3 s ({who}).");
            goals.push(Goal { what, figure: format!("{started:.0} ms"), met: started <= 300.0 });
            let what = format!(
                "A change of their partition takes at most half the time of iptables-restore ({who})."
            );
            goals.push(Goal {
                what,
                figure: format!("{:.2} times", ours / theirs),
                met: 2.0 * ours <= theirs,
            });
        }
    }
    let measurement = Measurement {
        name: "sandbox",
        title: "A sandbox",
        unit: "milliseconds",
        better: Better::Lower,
        method: METHOD,
        rows,
        missing: Vec::new(),
    };
    Ok((measurement, goals))
}

/// `before` has the words before netsplit's.
fn in_sandbox(before: &[&str], command: &[&str]) -> Result<Vec<u8>, Failure> {
    let mut sandbox = Command::new(before[0]);
    sandbox.args(&before[1..]).args([NETSPLIT, "sandbox", "--"]).args(command);
    sandbox
        .env("PYTHONPATH", concat!(env!("CARGO_MANIFEST_DIR"), "/python"))
        .env("PYTHONDONTWRITEBYTECODE", "1");
    let ended = sandbox.output().explain("a sandbox")?;
    if !ended.status.success() || !ended.stderr.is_empty() {
        return Err(Failure::new(format!("a sandbox: {}", String::from_utf8_lossy(&ended.stderr))));
    }
    Ok(ended.stdout)
}

fn start(before: &[&str], nodes: u32) -> Result<f64, Failure> {
    let script =
        format!("for n in $(seq {nodes}); do \"$0\" node n$n --ports $((7000 + n)) -- true & done; wait");
    let began = Instant::now();
    in_sandbox(before, &["sh", "-c", &script, NETSPLIT])?;
    Ok(began.elapsed().as_secs_f64() * 1e3)
}

fn changes(before: &[&str], nodes: u32, rounds: u32) -> Result<Changes, Failure> {
    let command = ["python3", "-c", include_str!("sandbox.py"), &nodes.to_string(), &rounds.to_string()];
    serde_json::from_slice(&in_sandbox(before, &command)?).explain("the samples")
}
