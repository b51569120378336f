//! `cargo xtask reasons`.

mod draw;
mod harm;
mod record;
mod scenario;
mod score;
mod table;
mod truth;

use std::{
    fs,
    ops::Range,
    path::{self, PathBuf},
};

use serde_json::json;

use self::{
    draw::Incident,
    record::Records,
    score::{Grade, Score},
    truth::Truth,
};
use crate::{command, failure::Failure, needs::Group, netsplit, setup};

/// Measure how often the reason for a harm names the true faults. Recording needs root, and about an hour.
///
/// Each seed draws an incident with two or three faults. A fault is true if the harm goes away in a run without it, and
/// else it is a decoy. Runs are stored, and never made twice, so a second call goes on where the first one ended.
///
/// The exit code is 1 if fewer than 8 of 10 reasons name just the true faults, if one names only a decoy, or if more than a
/// quarter of the incidents cannot be scored.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// The seeds: one, or a range without its end. Can be repeated.
    #[arg(long, value_name = "FROM..TO", default_value = "1000..1130", value_parser = parse_seeds)]
    seeds: Vec<Range<usize>>,
    /// Record nothing, and only judge the stored runs again. This needs no root.
    #[arg(long)]
    judge: bool,
    /// Print a line for each seed: its lab, its harm, the true and the named steps, and its run.
    #[arg(long)]
    list: bool,
    /// How many labs run at a time.
    #[arg(long, default_value_t = 6, value_parser = clap::value_parser!(u8).range(1..))]
    labs: u8,
    /// The folder for the runs, and for the truth of each seed. The default is target/reasons.
    #[arg(long)]
    dir: Option<PathBuf>,
    /// Use this netsplit, and neither build one nor install the servers of its labs.
    #[arg(long, value_name = "FILE")]
    binary: Option<PathBuf>,
}

fn parse_seeds(text: &str) -> Result<Range<usize>, std::num::ParseIntError> {
    if let Some((from, to)) = text.split_once("..") {
        return Ok(from.parse()?..to.parse()?);
    }
    let seed: usize = text.parse()?;
    Ok(seed..seed.saturating_add(1))
}

pub(crate) fn run(args: &Args) -> Result<(), Failure> {
    if !args.judge && !command::is_root() {
        return Err(Failure::HostCannot(format!("labs need root: run it {}", command::AS_ROOT)));
    }
    let folder = args.dir.clone().unwrap_or_else(|| crate::root().join("target/reasons"));
    let folder = path::absolute(folder).map_err(Failure::io("cannot find the folder for the runs"))?;
    let records = Records { folder, netsplit: prepare_netsplit(args)? };
    let incidents: Vec<Incident> = args.seeds.iter().cloned().flatten().map(Incident::draw).collect();
    if !args.judge {
        records.record(&incidents, args.labs.into())?;
    }
    let score = score_and_print(&records, &incidents, args)?;
    score.shortfall().map_or(Ok(()), |why| Err(Failure::Failed(why.to_owned())))
}

/// Returns the path of the netsplit to use.
fn prepare_netsplit(args: &Args) -> Result<PathBuf, Failure> {
    if let Some(binary) = &args.binary {
        return Ok(binary.clone());
    }
    if !args.judge {
        setup::ensure(&[Group::Servers])?;
    }
    netsplit::build_as_for_tests()?;
    Ok(netsplit::folder()?.join("netsplit"))
}

#[expect(clippy::print_stdout, reason = "the score is the data of this command")]
fn score_and_print(records: &Records, incidents: &[Incident], args: &Args) -> Result<Score, Failure> {
    let mut score = Score::default();
    for incident in incidents {
        if command::asked_to_end() {
            return Err(Failure::Interrupted);
        }
        let scenario = incident.scenario();
        let outcome = match truth::find(incident, |scenario| records.result(scenario)) {
            Ok(truth) => {
                if !args.judge {
                    write_truth(records, incident, &truth)?;
                }
                let named = score::named_steps(&records.judge_again(&scenario)?, incident.harm);
                let grade = Grade::new(&truth, &named);
                score.add(grade);
                format!("{:12}  true {:?}, named {named:?}", grade.name(), truth.true_steps)
            }
            Err(why) => {
                score.set_apart(why);
                format!("set apart: {why}")
            }
        };
        if args.list {
            let (seed, lab, harm) = (incident.seed, incident.lab.name, incident.harm.name());
            println!(
                "{seed:4}  {lab:14}  {harm:12}  {outcome:44}  {}",
                records.run_folder(&scenario).display()
            );
        }
    }
    println!("{score}");
    Ok(score)
}

/// Writes `truth/SEED.json`, for tests that keep an incident without its other runs.
fn write_truth(records: &Records, incident: &Incident, truth: &Truth) -> Result<(), Failure> {
    let content = json!({
        "seed": incident.seed,
        "lab": incident.lab.name,
        "harm": incident.harm.name(),
        "true_steps": truth.true_steps,
        "decoy_steps": truth.decoy_steps,
        "run": format!("runs/{}", incident.scenario().key()),
    });
    let folder = records.folder.join("truth");
    fs::create_dir_all(&folder)
        .and_then(|()| fs::write(folder.join(format!("{}.json", incident.seed)), format!("{content}\n")))
        .map_err(Failure::io(format!("cannot write into {}", folder.display())))
}
