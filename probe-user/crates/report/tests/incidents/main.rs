//! Scores the summary against recorded incidents whose true reasons are known. `README.md` has the method.

#![expect(clippy::unwrap_used, reason = "a test ends where it fails")]

mod drawn;
mod fencing;
mod first_screen;
mod migration;
mod pair;
mod reasons;

use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
};

use flate2::read::GzDecoder;
use netsplit_check::verdict::RunResult;
use netsplit_protocol::events::Event;
use netsplit_report::{Paint, closing};
use netsplit_run::rebuild::rebuild;
use serde::Deserialize;

/// The incidents whose reason the summary does not name.
const MISSED: [&str; 5] = [
    "galera-long-alter",
    "patroni-haproxy-maxconn",
    "patroni-hba",
    "redis-sentinel-busy-script",
    "repmgr-one-link",
];

#[derive(Deserialize)]
struct Truth {
    system: String,
    reason: String,
    /// Parts of lines of the record. Each tells the reason.
    decisive: Vec<String>,
    /// Parts of sentences of netsplit. Together, they tell the reason.
    #[serde(default)]
    told_by: Vec<String>,
    /// Parts of lines or sentences that point to a wrong reason.
    misleading: Vec<String>,
}

struct Incident {
    name: String,
    truth: Truth,
    result: RunResult,
    events: Vec<Event>,
    /// The summary's part "Why".
    why: String,
}

fn why(summary: &str) -> String {
    let parts = summary
        .split("\n\n")
        .filter(|part| ["Why", "Also"].iter().any(|word| part.trim_start().starts_with(word)));
    parts.collect::<Vec<_>>().join("\n")
}

fn judged(folder: &Path) -> (RunResult, Vec<Event>) {
    let run = tempfile::tempdir().unwrap();
    fs::copy(folder.join("scenario.toml"), run.path().join("scenario.toml")).unwrap();
    let mut unpacked = GzDecoder::new(File::open(folder.join("events.jsonl.gz")).unwrap());
    io::copy(&mut unpacked, &mut File::create(run.path().join("events.jsonl")).unwrap()).unwrap();
    rebuild(run.path()).unwrap()
}

impl Incident {
    fn read(folder: &Path) -> Self {
        let (result, events) = judged(folder);
        Self {
            name: folder.file_name().unwrap().to_string_lossy().into_owned(),
            truth: toml::from_str(&fs::read_to_string(folder.join("truth.toml")).unwrap()).unwrap(),
            why: why(&closing(&result, Paint::Plain)),
            result,
            events,
        }
    }

    fn says(&self, words: &str) -> bool {
        self.why.contains(&words.split_whitespace().collect::<Vec<_>>().join(" "))
    }

    fn is_explained(&self) -> bool {
        let Truth { decisive, told_by, .. } = &self.truth;
        decisive.iter().any(|words| self.says(words))
            || !told_by.is_empty() && told_by.iter().all(|words| self.says(words))
    }

    fn misleads(&self) -> bool {
        self.truth.misleading.iter().any(|words| self.says(words))
    }

    /// Checks that each line stands under the machine that said it, and in the phase in which it did.
    fn check_its_lines(&self) {
        for (place, phase) in self.result.phases.iter().enumerate() {
            for quote in phase.lines.iter().chain(&phase.evidence) {
                let event = self.events.iter().find(|event| event.line == quote.line).unwrap();
                assert_eq!(quote.nodes, event.node.as_slice(), "{}: {quote:?}", self.name);
                assert!(quote.at_s <= phase.to_s + 0.01, "{}: {quote:?}", self.name);
            }
            assert!(
                place == 0 || phase.lines.iter().all(|line| line.at_s + 0.01 >= phase.from_s),
                "{}",
                self.name
            );
        }
    }
}

#[test]
fn the_summary_names_the_true_reason_and_no_false_one() {
    let records = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/incidents/records");
    let mut folders: Vec<PathBuf> =
        fs::read_dir(records).unwrap().map(|entry| entry.unwrap().path()).collect();
    folders.sort();
    let all: Vec<_> = folders.iter().map(|folder| Incident::read(folder)).collect();
    for incident in &all {
        println!("{}: {}{}\n", incident.name, incident.truth.reason, incident.why);
        incident.check_its_lines();
    }
    let names = |wanted: fn(&Incident) -> bool| -> Vec<&str> {
        all.iter().filter(|incident| wanted(incident)).map(|incident| incident.name.as_str()).collect()
    };
    let (missed, misleading) = (names(|incident| !incident.is_explained()), names(Incident::misleads));
    println!(
        "{} of {} explained; missed: {missed:?}; misleading: {misleading:?}",
        all.len() - missed.len(),
        all.len()
    );
    assert_eq!(misleading, [""; 0]);
    assert_eq!(missed, MISSED);
    assert!(all.len() >= 30 && 10 * missed.len() <= all.len());

    let shipped = fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../../../policies/systems")).unwrap();
    for file in shipped.map(|entry| entry.unwrap().path()) {
        // Incidents are recorded on labs of network namespaces.
        if !fs::read_to_string(&file).unwrap().contains("\nstart ") {
            continue;
        }
        let system = file.file_stem().unwrap();
        assert!(
            all.iter().any(|incident| *system == *incident.truth.system),
            "no incident on {}",
            system.display()
        );
    }

    for incident in all {
        let folded = first_screen::printed(&incident.result);
        if let Some(advice) = incident.why.lines().find(|line| line.contains("Change:")) {
            assert!(folded.contains(advice), "{folded}");
        }
        for (name, port) in [("patroni-proxy-check-blocked", 8008), ("patroni-proxy-port-blocked", 5432)] {
            if incident.name == name {
                assert!(folded.contains(&format!("Change: `open port {port}` from ha to pg2.")), "{folded}");
            }
        }
        // 24 lines have no room for the message that explains this one.
        let was_explained = incident.is_explained() && incident.name != "patroni-etcd-fourth-member";
        let incident = Incident { why: why(&folded), ..incident };
        assert_eq!(incident.is_explained(), was_explained, "{}: {folded}", incident.name);
    }
}
