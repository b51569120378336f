//! Measures what a long run costs the controller.

use std::{fs, path::Path, time::Instant};

use netsplit_check::verdict::{RunResult, RunVerdict};
use netsplit_simulator::{Night, night, recorded_night};

use crate::{
    Explain, Failure,
    agents::peak_memory,
    report::{Better, Goal, Measurement, Row},
    statistics::median,
};

const METHOD: &str = "The real runner cuts a standby of a simulated cluster off, in virtual time, with progress, `until` and `abort`. The \
record has about 30 events a second, and stays in memory. The last minute is the median of the last five. The second minute is the median of \
five short runs that follow at once. Memory is the peak of this process, with the simulated cluster and the report.";

const SAMPLES: usize = 5;

/// What goes on for a night.
pub(crate) struct Kind {
    name: &'static str,
    title: &'static str,
    method: &'static str,
    simulate: fn(usize) -> Night,
}

pub(crate) const RUN: Kind = Kind { name: "night", title: "A long run", method: METHOD, simulate: night };

pub(crate) const RECORDING: Kind = Kind {
    name: "recording",
    title: "A long recording",
    method: "As for a long run, but `netsplit watch --out --writes` records the cluster, without a cut and without the live view.",
    simulate: recorded_night,
};

pub(crate) fn measure(kind: &Kind, quick: bool, out: &Path) -> Result<(Measurement, Vec<Goal>), Failure> {
    let Kind { name, title, method, simulate } = *kind;
    let folder = &out.join(name);
    let (length, samples) = if quick { (2, 1) } else { (8 * 60 + SAMPLES, SAMPLES) };
    // This sets the peak back to the present size (`proc_pid_clear_refs(5)`).
    fs::write("/proc/self/clear_refs", "5").explain("the peak of the memory")?;
    let Night { scenario, mut events, minutes } = simulate(length);
    let last: Vec<_> = minutes[length - samples..length].iter().map(|it| it.as_secs_f64() * 1e3).collect();
    let second: Vec<_> = (0..samples).map(|_| simulate(2).minutes[1].as_secs_f64() * 1e3).collect();

    let began = Instant::now();
    events.sort_by_key(|event| event.boot_ns);
    let result = RunResult::of("night", &scenario, &events);
    fs::create_dir_all(folder).explain("a folder for the report")?;
    netsplit_report::write(folder, &result, &events).explain("the report")?;
    let (report, memory) =
        (began.elapsed().as_secs_f64(), peak_memory().ok_or(Failure::new("no VmHWM"))? / 1024.0);
    if result.verdict != RunVerdict::Pass {
        return Err(Failure::new(format!("the run did not pass: {:?}", result.reason)));
    }

    let size = format!("{length} minutes, {} events", events.len());
    let cases = [
        ("the second minute, ms of processor", &second[..]),
        ("the last minute, ms of processor", &last),
        ("verdict and reports, s", &[report]),
        ("memory, MiB", &[memory]),
    ];
    let measurement = Measurement {
        name,
        title,
        unit: "as the case says",
        better: Better::Lower,
        method,
        rows: cases.iter().filter_map(|(case, samples)| Row::of(case, "netsplit", &size, samples)).collect(),
        missing: Vec::new(),
    };
    let ratio = median(&last).zip(median(&second)).map_or(f64::NAN, |(last, second)| last / second);
    let goals = [
        (
            "a minute after eight hours costs at most 1.3 times the second one",
            format!("{ratio:.2} times"),
            ratio <= 1.3,
        ),
        ("the controller then has at most 1 GiB", format!("{memory:.0} MiB"), memory <= 1024.0),
        ("the report then takes at most 30 s", format!("{report:.1} s"), report <= 30.0),
    ];
    let goals = goals.into_iter().filter(|_| !quick);
    Ok((
        measurement,
        goals.map(|(what, figure, met)| Goal { what: format!("{name}: {what}"), figure, met }).collect(),
    ))
}
