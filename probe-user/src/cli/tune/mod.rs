//! `netsplit tune`.

mod rounds;

use std::{
    fs::{self, File},
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use miette::{IntoDiagnostic, miette};

use super::run::refuse_taken;
use super::{
    ExitCode,
    apply::span,
    cluster::report,
    interrupt::Interrupt,
    lab::{LabChoice, LikeArgs, Preset, warnings::warn_of_settings},
    output::{Format, print, print_wide_summary, say, say_reports, width},
    run::directory,
};
use crate::{twin::Twin, words::listed};
use netsplit_base::{private::Owner, shell};
use netsplit_lab::{Lab, LabError, LabName, Options, Setting, Settings};
use netsplit_protocol::events::Revision;
use netsplit_report::tune::{
    answer::{Answer, State},
    page,
};
use netsplit_run::{
    compare,
    folder::{CONFIRMATION, ResultKind},
    journal::{self, Journal},
    migration::{gaps_of_tuning, is_same_tuning, of_stored_tuning, revision_of_tuning},
    rebuild::{FIRST_RESULT, RESULT},
    tune::{
        JOURNAL, TuningJournalEntry, TuningQuestion,
        faults::{confirmation, outcomes},
        model::{Bounds, Candidate, Goal},
        search::TuningSearch,
    },
};
use netsplit_spec::{accept::CountLimit, cluster::Inventory};
use rounds::Rounds;

const MOST_LABS: u32 = 16;

/// Find the Patroni and HAProxy settings that meet your RTO.
///
/// It looks for the smallest change that meets your goals for a failover.
///
/// netsplit measures today's settings and some candidates on lab copies of your cluster, and tests the best with the fault at five
/// offsets within `loop_wait`. It prints the lines for `patronictl edit-config` and `haproxy.cfg`. It only reads the real cluster.
#[derive(Debug, clap::Args)]
#[command(group(clap::ArgGroup::new("own_lab").args(["like", "lab"]).required(true)))]
#[command(after_help = "Examples:
  netsplit tune --like inventory.toml --outage 35s --survive 5s
  netsplit tune --lab default --outage 40s --survive 8s --no-lost-writes

Exit codes: 0 settings meet the goals, 1 none were found, 3 the tuning is not finished or the cluster has another DCS than etcd, 130 interrupted")]
pub(super) struct Args {
    #[command(flatten)]
    like: LikeArgs,
    /// Begin with a lab's settings, instead of those of a real cluster.
    #[arg(long, value_enum, value_name = "TIMINGS")]
    lab: Option<Preset>,
    /// The longest time without writes that a dead or isolated primary may cost.
    #[arg(long, value_name = "SPAN", value_parser = goal)]
    outage: f64,
    /// How long the primary must be able to lose its network without a demotion.
    #[arg(long, value_name = "SPAN", value_parser = goal)]
    survive: f64,
    /// Also demand that no acknowledged write is lost. This needs synchronous replication. `lost_writes = 0` in the inventory does the same.
    #[arg(long)]
    no_lost_writes: bool,
    /// A setting that the cluster has today, as `netsplit lab up --set` takes it.
    #[arg(long, value_name = "KEY=VALUE")]
    set: Vec<Setting>,
    /// Patroni's version, as installed under /var/lib/netsplit/patroni; if not given, that of the cluster.
    #[arg(long, value_name = "VERSION")]
    patroni: Option<String>,
    /// How many labs to use in parallel; if not given, as many as have 12 nodes together, and at most 4.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=i64::from(MOST_LABS)))]
    labs: Option<u32>,
    /// The longest time to measure.
    #[arg(long = "for", value_name = "SPAN", default_value = "19m", value_parser = span)]
    time: Duration,
    /// What the names of the labs begin with.
    #[arg(long, value_name = "NAME", default_value = "tune")]
    name: LabName,
    /// The tuning's directory; an earlier tuning there is resumed. If not given, runs/TIME-tune.
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    #[command(flatten)]
    logs: super::logs::LogArgs,
    /// What to print at the end: the answer, or result.json.
    #[arg(long, value_enum, default_value = "table")]
    format: Format,
}

fn goal(text: &str) -> Result<f64, String> {
    let span = Some(span(text)?).filter(|it| *it <= Duration::from_mins(10));
    span.map(|it| it.as_secs_f64())
        .ok_or_else(|| "it must be at most 10m, because each run can take so long".to_owned())
}

pub(super) fn run(args: &Args, verbose: bool) -> miette::Result<ExitCode> {
    refuse_taken(args.out.as_deref(), ResultKind::Tuning)?;
    let began = Instant::now();
    let twin = args.like.twin()?;
    let settings = Settings { dynamic: args.set.clone(), tags: Vec::new() };
    let choice =
        LabChoice { preset: args.lab, twin, patroni: args.patroni.clone(), settings, ..LabChoice::default() };
    // No lab of the user has this name, so a later call may remove the labs that a killed one has left.
    let mut options = choice.options(args.name.with(&format!("{:06x}", fastrand::u32(..1 << 24))))?;
    miette::ensure!(
        !options.is_pair(),
        help = "leave out `--set cluster.standby_site=true`",
        "`tune` finds the timings of one cluster, but the lab would have two"
    );
    warn_of_settings(&options);
    let question = question(args, twin, &options)?;
    if question.today.smallest_change(&question.goal, Bounds::NONE).is_none() {
        return show(&Answer::excluded(&question), args.format, verbose);
    }
    if !rustix::process::geteuid().is_root() {
        return Err(report(LabError::NotRoot));
    }
    options.check_installed().map_err(report)?;
    let directory = directory(args.out.as_deref(), "tune");
    let _lock = lock(&directory)?;
    let (mut journal, mut search) = begin(&directory, question, &mut options)?;
    journal.append(TuningJournalEntry::Revision(Revision::CURRENT))?;
    let interrupt = Interrupt::catch().into_diagnostic()?;
    let stop = || interrupt.came() || began.elapsed() > args.time;
    let labs = args.labs.map_or((12 / options.inventory().nodes.len()).clamp(2, 4), |it| it as usize);
    say(&format!("recorded in {}", directory.display()));
    let ended = Rounds { twin: &options, labs, logs: args.logs.choice(), directory: &directory, stop: &stop }
        .run(&mut search, &mut journal);
    let answer = answer_in(&directory, &search);
    let code = write_and_show(&answer, &directory, args.format, verbose)?;
    if answer.state != State::Unfinished {
        return Ok(code);
    }
    let why = if began.elapsed() > args.time { "the time of `--for` is over; " } else { "" };
    say(&format!("{why}to go on, repeat the command with `--out {}`", shell::word(&directory)));
    ended.map(|()| if interrupt.came() { ExitCode::Interrupted } else { code })
}

fn question(args: &Args, twin: Option<&Twin>, options: &Options) -> miette::Result<TuningQuestion> {
    let lab = options.inventory();
    let of_lab = TuningQuestion {
        goal: Goal { outage_s: args.outage, survive_s: args.survive, no_lost_writes: args.no_lost_writes },
        today: Candidate::of(&lab),
        lab: lab.lab.ok_or_else(|| miette!("the lab copy is no lab"))?,
        watchdog: options.watchdog,
        cluster: "a lab".to_owned(),
        edit_config: "patronictl edit-config".to_owned(),
        section: None,
        checks_assumed: false,
        given: args.set.iter().map(ToString::to_string).collect(),
        lacks: Vec::new(),
        inventory: args.like.inventory().map(shell::word),
        leaders_together: options.can_join_leaders(),
        other_store: None,
        ssh_ports: Vec::new(),
    };
    let Some(twin) = twin else { return Ok(of_lab) };
    let real = &twin.of;
    let mut lacks = twin.lacks.clone();
    if !args.set.is_empty() {
        lacks.push(format!("the cluster's own values where `--set` says {}", listed(&args.set, " ")));
    }
    let no_lost_writes = args.no_lost_writes || real.accept.lost_writes == Some(CountLimit::AtMost(0));
    Ok(TuningQuestion {
        goal: Goal { no_lost_writes, ..of_lab.goal },
        cluster: real.name().to_owned(),
        edit_config: edit_config_command(real),
        section: twin.section.clone(),
        checks_assumed: twin.section.is_none(),
        lacks,
        other_store: real.other_store(),
        ssh_ports: real.ssh_ports().into_iter().filter(|port| *port != 22).collect(),
        ..of_lab
    })
}

/// Returns the command that changes a real cluster's settings, such as `patronictl -c /etc/patroni.yml edit-config main`.
fn edit_config_command(cluster: &Inventory) -> String {
    let mut words = vec!["patronictl".to_owned()];
    if let Some(file) = &cluster.nodes[0].patroni_config {
        words.push(format!("-c {}", shell::word(file)));
    }
    words.push("edit-config".to_owned());
    words.push(shell::word(&cluster.scope));
    if let Some(group) = cluster.citus_group {
        words.push(format!("--group {group}"));
    }
    words.join(" ")
}

/// Makes the directory, and keeps other tunings out of it while the file is open.
fn lock(directory: &Path) -> miette::Result<File> {
    let (name, help) = (directory.display(), "name another directory with `--out`");
    let folder = Owner::caller().create_folder(directory).and_then(|()| File::open(directory));
    let folder = folder.map_err(|why| miette!(help = help, "{name} cannot be written: {why}"))?;
    miette::ensure!(
        !matches!(folder.try_lock(), Err(fs::TryLockError::WouldBlock)),
        help = help,
        "another tuning is using {name}"
    );
    Ok(folder)
}

/// Begins a tuning, or goes on with the one in the directory. That keeps its twin, because round trips differ each time.
fn begin(
    directory: &Path,
    question: TuningQuestion,
    twin: &mut Options,
) -> miette::Result<(Journal<TuningJournalEntry>, TuningSearch)> {
    if !directory.join(JOURNAL).exists() {
        let mut journal = Journal::create(directory, JOURNAL)?;
        journal.append(TuningJournalEntry::Begun(Box::new(question.clone())))?;
        return Ok((journal, TuningSearch { question, measured: Vec::new() }));
    }
    let (entries, search) = read(directory)?;
    let stored = &search.question.lab;
    twin.name = stored.name.parse().map_err(|why: String| miette!(why))?;
    twin.settings.dynamic = stored.set.iter().filter_map(|it| it.parse().ok()).collect();
    for number in 1..=MOST_LABS {
        Lab::remove(&twin.numbered(number).name).map_err(report)?;
    }
    miette::ensure!(
        is_same_tuning(&search.question, &question),
        help = "name another directory with `--out`",
        "the tuning in {} has other goals, another cluster or other settings",
        directory.display()
    );
    if let Some(gaps) = gaps_of_tuning(&search.question, &question) {
        say(&format!("warning: {gaps}"));
    }
    say(&format!("going on after {} runs", search.measured.iter().map(|it| it.runs.len()).sum::<usize>()));
    Ok((Journal::reopen(directory, JOURNAL, entries)?, search))
}

/// Reads a tuning, and judges its runs again.
fn read(directory: &Path) -> miette::Result<(Vec<TuningJournalEntry>, TuningSearch)> {
    let entries =
        journal::read(&directory.join(JOURNAL), |first| matches!(first, TuningJournalEntry::Begun(_)))?;
    let TuningJournalEntry::Begun(question) = entries[0].clone() else {
        unreachable!("`read` has checked the first line")
    };
    let mut search = TuningSearch { question: *question, measured: Vec::new() };
    for entry in &entries {
        // netsplit can have been killed before the comparison wrote anything.
        if let TuningJournalEntry::Comparison { directory: name, settings } = entry
            && fs::metadata(directory.join(name).join(compare::JOURNAL)).is_ok_and(|it| it.len() > 0)
        {
            search.add(*settings, outcomes(&netsplit_report::compare::rebuild(&directory.join(name))?));
            if directory.join(name).join(FIRST_RESULT).exists() {
                netsplit_report::keep_first_result(directory)?;
            }
        }
    }
    Ok((entries, search))
}

pub(super) fn show_again(directory: &Path, format: Format, verbose: bool) -> miette::Result<ExitCode> {
    let (entries, search) = read(directory)?;
    let answer = answer_in(directory, &search);
    write_and_show(&answer, directory, format, verbose)?;
    let stored = of_stored_tuning(
        revision_of_tuning(directory, &entries),
        answer.state == State::Found,
        answer.consequence(),
    );
    Ok(ExitCode::of_findings([stored]))
}

fn answer_in(directory: &Path, search: &TuningSearch) -> Answer {
    Answer::of(search).confirmed_by(&shell::word(directory.join(CONFIRMATION)))
}

fn write_and_show(
    answer: &Answer,
    directory: &Path,
    format: Format,
    verbose: bool,
) -> miette::Result<ExitCode> {
    let code = show(answer, format, verbose)?;
    let files = [
        ("report.html", page::html(answer)),
        (RESULT, serde_json::to_string_pretty(answer).into_diagnostic()? + "\n"),
    ];
    let names = files.each_ref().map(|(name, _)| *name);
    if netsplit_report::is_writable(directory) {
        netsplit_report::write_files(directory, files)?;
        let path = directory.join(CONFIRMATION);
        // The user may have adapted the file.
        if answer.confirm.is_some() && !path.exists() {
            let TuningQuestion { goal, leaders_together, ssh_ports, .. } = &answer.question;
            let written = Owner::caller().write(&path, confirmation(goal, *leaders_together, ssh_ports));
            written.map_err(|why| miette!("{} cannot be written: {why}", path.display()))?;
        }
    }
    say_reports(directory, &names);
    Ok(code)
}

fn show(answer: &Answer, format: Format, verbose: bool) -> miette::Result<ExitCode> {
    format.print_wrapped(answer, |paint| answer.terminal(paint, width(), verbose))?;
    if format == Format::Table {
        for (step, line) in answer.next_steps() {
            print_wide_summary(|_| format!("\n{step}"))?;
            // A wrapped line could not be copied.
            print(&format!("    {line}\n"))?;
        }
    }
    Ok(ExitCode::of_findings([answer.consequence()]))
}
