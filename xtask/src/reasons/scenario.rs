//! Writes the scenario for some faults.

use std::collections::BTreeSet;

use sha2::{Digest, Sha256};

use super::table::{Cluster, Fault, Kind, Lab, Moment};

/// A short recovery keeps the runs short. The verdict does not matter.
const HEAD: &str = "title = \"A drawn incident\"\naccept = { recovery = \"12s\" }\n";

/// A scenario, and the lab to run it on.
#[derive(Clone, Debug)]
pub(super) struct Scenario {
    pub(super) lab: &'static Lab,
    pub(super) text: String,
    /// Each fault, and the index of the step that begins it.
    pub(super) steps: Vec<(Fault, usize)>,
}

impl Scenario {
    /// Writes the scenario. Faults that begin at the same moment keep their order.
    pub(super) fn new(lab: &'static Lab, faults: &[Fault]) -> Self {
        let mut faults = faults.to_vec();
        faults.sort_by_key(|fault| fault.from);
        let mut moments = BTreeSet::from([lab.end]);
        moments.extend(faults.iter().flat_map(|fault| [fault.from, fault.until.unwrap_or(lab.end)]));

        let mut lines = Vec::new();
        let mut steps = Vec::new();
        let mut previous = None;
        for moment in moments {
            if let Some(previous) = previous.replace(moment) {
                lines.push(format!(r#"wait = "{}s""#, moment - previous));
            }
            lines.extend(ending_steps(lab, &faults, moment));
            for (number, fault) in faults.iter().enumerate().filter(|(_, fault)| fault.from == moment) {
                steps.push((*fault, lines.len()));
                lines.push(beginning_step(fault, number));
            }
        }
        let text = format!("{HEAD}step = [\n  {{ {} }},\n]\n", lines.join(" },\n  { "));
        Self { lab, text, steps }
    }

    /// Returns the name under which its run is stored. Equal scenarios on equal labs have the same name.
    pub(super) fn key(&self) -> String {
        let options = match self.lab.cluster {
            Cluster::Patroni(options) => options,
            Cluster::System => self.lab.name,
        };
        let hash = Sha256::digest(format!("{options}\n{}", self.text));
        let number = hash.iter().take(8).fold(0, |number, byte| number << 8 | u64::from(*byte));
        format!("{number:016x}")
    }
}

fn beginning_step(fault: &Fault, number: usize) -> String {
    let node = format!(r#"node = "{}""#, fault.node);
    // Without the other fault of its incident, a cut may hit nothing.
    let cut = format!(r#"as = "cut-{number}", must_hit = false"#);
    match fault.kind {
        Kind::Cut { action, keys } => format!(r#"{cut}, rule = [{{ {node}, {keys}, action = "{action}" }}]"#),
        Kind::Isolate => format!(r#"{cut}, topology = [{{ kind = "isolate", {node}, action = "drop" }}]"#),
        Kind::Pause(server) => format!(r#"pause = "{server}", {node}"#),
        Kind::Terminate(server) => format!(r#"kill = "{server}", {node}"#),
        Kind::Kill(server) => format!(r#"kill = "{server}", signal = "KILL", {node}"#),
        Kind::CrashPostgres => format!(r#"kill = "postgres", signal = "KILL", {node}"#),
        Kind::PowerOff => format!("power_off = true, {node}"),
    }
}

/// Returns the steps that end faults at this moment. One revert ends all cuts that last until the end.
fn ending_steps(lab: &Lab, faults: &[Fault], moment: Moment) -> Vec<String> {
    let mut steps = Vec::new();
    if moment == lab.end && faults.iter().any(|fault| fault.is_cut() && fault.until.is_none()) {
        steps.push("revert = true".to_owned());
    }
    for (number, fault) in faults.iter().enumerate() {
        if fault.until.unwrap_or(lab.end) == moment {
            steps.extend(ending_step(fault, number));
        }
    }
    steps
}

fn ending_step(fault: &Fault, number: usize) -> Option<String> {
    // Another node may lead by now.
    let node = format!(r#"node = "{}""#, fault.node.replace("@leader", "@old-leader"));
    match fault.kind {
        Kind::Cut { .. } | Kind::Isolate if fault.until.is_some() => {
            Some(format!(r#"revert = "cut-{number}""#))
        }
        Kind::Cut { .. } | Kind::Isolate | Kind::CrashPostgres => None,
        Kind::Pause(server) => Some(format!(r#"resume = "{server}", {node}"#)),
        Kind::Terminate(server) | Kind::Kill(server) => Some(format!(r#"start = "{server}", {node}"#)),
        Kind::PowerOff => Some(format!("power_on = true, {node}")),
    }
}
