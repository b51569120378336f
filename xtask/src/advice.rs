//! `cargo xtask advice`.

use std::{
    fs::{self, File},
    iter,
    path::{Path, PathBuf},
    process::Stdio,
    sync::Mutex,
    thread,
};

use serde_json::Value;

use crate::{command, failure::Failure, needs::Group, netsplit, setup};

/// Check on labs that each piece of advice helps. It takes about a quarter of an hour, and needs root.
///
/// Each scenario in xtask/advice must fail, and get advice for its cause. With the settings of that advice, it must pass.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Only these scenarios, by the names of their files without `.toml`.
    only: Vec<String>,
    /// Build nothing, and use the netsplit that `cargo xtask test` has built.
    #[arg(long)]
    no_build: bool,
}

/// How many labs run at a time.
const LABS: usize = 3;

pub(crate) fn run(args: &Args) -> Result<(), Failure> {
    if !command::is_root() {
        return Err(Failure::HostCannot(format!("labs need root: run it {}", command::AS_ROOT)));
    }
    let folder = crate::root().join("xtask/advice");
    let mut files: Vec<PathBuf> = args.only.iter().map(|name| folder.join(format!("{name}.toml"))).collect();
    if files.is_empty() {
        files.extend(
            fs::read_dir(&folder)
                .map_err(Failure::io("cannot list xtask/advice"))?
                .flatten()
                .map(|it| it.path()),
        );
    }
    setup::ensure(&[Group::Demo])?;
    if !args.no_build {
        netsplit::build_as_for_tests()?;
    }
    let queue = &Mutex::new(files.iter());
    let failed: usize = thread::scope(|scope| {
        let work = |lab: usize| {
            let own = iter::from_fn(|| queue.lock().ok()?.next());
            own.map(|file| helps(file, &format!("advice{lab}")).map(|it| usize::from(!it)))
                .sum::<Result<usize, Failure>>()
        };
        let workers: Vec<_> = (0..LABS).map(|lab| scope.spawn(move || work(lab))).collect();
        workers.into_iter().map(|it| it.join().unwrap_or(Ok(1))).sum::<Result<_, _>>()
    })?;
    if failed > 0 {
        return Err(Failure::Failed(format!(
            "{failed} of {} did not help; the runs are in target/advice",
            files.len()
        )));
    }
    Ok(())
}

/// The first line of the file is `# CAUSE: OPTIONS`.
fn helps(file: &Path, lab: &str) -> Result<bool, Failure> {
    let text = fs::read_to_string(file).map_err(Failure::io(format!("cannot read {}", file.display())))?;
    let (cause, options) =
        text.lines().next().and_then(|it| it.strip_prefix("# ")?.split_once(": ")).unwrap_or_default();
    let before = result_of(file, "without", lab, options)?;
    let causes = before["causes"].as_array().into_iter().flatten();
    let mut changes = causes.filter(|it| it["name"] == cause).map(|it| &it["change"]);
    let Some((setting, options)) =
        changes.find_map(|it| it["setting"].as_str().zip(advised(it["command"].as_str()?)))
    else {
        eprintln!("NO ADVICE  {cause}: {}", figures(&before));
        return Ok(false);
    };
    let after = result_of(file, "with", lab, &options)?;
    let has_helped =
        ["fail", "not-acceptable"].iter().any(|it| before["verdict"] == *it) && after["verdict"] == "pass";
    let word = if has_helped { "helps" } else { "NO HELP" };
    eprintln!("{word:10} {setting}\n    without: {}\n    with:    {}", figures(&before), figures(&after));
    Ok(has_helped)
}

/// Returns the options for the second lab of a report's comparison.
fn advised(compare: &str) -> Option<String> {
    let (varied, others) = compare.rsplit_once(" --vary ")?.1.split_once(' ')?;
    let (key, levels) = varied.split_once('=')?;
    Some(match (key, levels.rsplit_once(',')?.1) {
        ("watchdog", _) => format!("{others} --watchdog"),
        (key, level) => format!("{others} --set {key}={level}"),
    })
}

fn result_of(file: &Path, which: &str, lab: &str, options: &str) -> Result<Value, Failure> {
    let folder = crate::root().join("target/advice").join(file.file_stem().unwrap_or_default());
    let (out, log) = (folder.join(which), folder.join(format!("{which}.log")));
    // It is there only after an earlier call.
    let _ = fs::remove_dir_all(&out);
    let said = fs::create_dir_all(&folder)
        .and_then(|()| File::create(&log))
        .map_err(Failure::io("cannot write into target/advice"))?;
    let mut run = netsplit::call()?;
    let program = run.get_program().to_owned();
    run.arg("run").arg(file).args(options.split(' ')).args(["--name", lab, "--out"]).arg(&out);
    run.env("NETSPLIT", program).env("LAB", lab).stdout(Stdio::null()).stderr(said);
    let status = run.status().map_err(Failure::io("cannot start netsplit"))?;
    let result = fs::read(out.join("result.json")).ok().filter(|_| status.code() != Some(130));
    result
        .and_then(|it| serde_json::from_slice(&it).ok())
        .ok_or_else(|| Failure::Failed(format!("the run did not end: see {}", log.display())))
}

fn figures(result: &Value) -> String {
    let [outage, lost, split] =
        ["outage", "lost_writes", "split_brain"].map(|it| &result["figures"][it]["value"]);
    format!("{}, RTO {outage} s, {lost} writes lost, two primaries for {split} s", result["verdict"])
}
