//! What a tuning has found: as data for `result.json`, and in words.

use serde::Serialize;

use crate::{
    Paint,
    table::ruled,
    tune::row::{COLUMNS, LEGEND, Row, outage},
};
use netsplit_base::{clock::in_seconds, consequence::Consequence};
use netsplit_run::tune::{
    TuningQuestion,
    election::Election,
    faults::{CaseOutcome, PrimaryFault},
    model::{Bounds, Candidate, Goal},
    search::{Measured, Next, TuningSearch},
};
use netsplit_spec::cluster::lab_setting::EtcdTimeouts;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum State {
    Found,
    /// No candidate met the goal.
    NotFound,
    /// By the model, no settings can meet it.
    Excluded,
    Unfinished,
}

#[derive(Debug, Serialize)]
pub struct Answer {
    schema: &'static str,
    pub state: State,
    pub question: TuningQuestion,
    /// The answer in words. The first sentence is the verdict.
    pub summary: Vec<String>,
    /// The command that changes Patroni.
    pub patronictl: Option<String>,
    /// The line for `haproxy.cfg`.
    pub haproxy: Option<String>,
    /// The command that measures the failover on the real cluster.
    pub confirm: Option<String>,
    pub measured: Vec<Row>,
}

pub(crate) const LACKED: &str = "The real cluster can differ, because the lab copy lacked:";

const UNFINISHED: &str = "The tuning is not finished, so netsplit recommends nothing yet. The same command with this `--out` resumes it.";

const CONFIRM: &str = "When the real cluster has these settings, confirm the outage there. Each run cuts its primary off, and causes a failover:";

const CONFIRM_TOGETHER: &str = "When the real cluster has these settings, confirm the outage there five times. Before each run, make \
    the primary's machine lead etcd: `etcdctl member list` shows its ID, and `etcdctl --endpoints ALL move-leader ID` moves the leader. \
    The run cuts etcd's leader off, which causes a failover. It fails if that machine is not the primary:";

impl Answer {
    fn new(question: &TuningQuestion, state: State, mut summary: Vec<String>) -> Self {
        if let Some(store) = question.other_store {
            summary[0] = format!(
                "On a lab copy with etcd: {} With {store}, all times are unknown until you measure them there.",
                summary[0]
            );
            summary.splice(1..1, store.unlike_etcd().map(str::to_owned));
        }
        Self {
            schema: "netsplit/tuning/1",
            state,
            question: question.clone(),
            summary,
            patronictl: None,
            haproxy: None,
            confirm: None,
            measured: Vec::new(),
        }
    }

    /// Names the nearest goals that the model allows.
    pub fn excluded(question: &TuningQuestion) -> Self {
        let TuningQuestion { goal: Goal { outage_s, survive_s, .. }, today, .. } = question;
        let least_s = today.least_outage_s(*survive_s).ceil();
        let shorter = (1..=u16::MAX)
            .map(f64::from)
            .take_while(|it| it < survive_s && today.least_outage_s(*it) <= *outage_s)
            .last();
        let (verdict, why, other) = match shorter {
            Some(shorter) => (
                "The goals exclude each other.",
                "`retry_timeout` must outlast the interruption, and `ttl` must be more than twice as long.",
                format!(", or `--outage {outage_s}s --survive {shorter}s`"),
            ),
            None => (
                "No settings make every failover so short.",
                "Patroni's shortest `ttl` is 20 s, and the promotion follows it.",
                String::new(),
            ),
        };
        let nearest = format!(
            "The nearest goals that the model allows: `--outage {least_s}s --survive {survive_s}s`{other}."
        );
        let mut summary = match sufficient_timeouts(question) {
            Some(timeouts) => vec![
                "etcd's election timeout is too long for these goals.".to_owned(),
                format!(
                    "The model allows them with `ETCD_ELECTION_TIMEOUT={}` and `ETCD_HEARTBEAT_INTERVAL={}`. To measure \
                     that, add `--set {}`. netsplit has measured nothing.",
                    timeouts.election_ms,
                    timeouts.heartbeat_ms,
                    timeouts.settings().join(" --set ")
                ),
            ],
            None => vec![verdict.to_owned(), format!("{why} netsplit has measured nothing.")],
        };
        summary.extend(today.election.map(cost_of_election));
        if question.other_store.is_none() {
            summary.push(nearest);
        }
        Self::new(question, State::Excluded, summary)
    }

    pub fn of(search: &TuningSearch) -> Self {
        let (question, next) = (&search.question, search.next());
        let today = &question.today;
        let mut measured = Vec::new();
        for Measured { settings, runs } in &search.measured {
            measured.push(Row {
                changes: settings.changes(today),
                chosen: next == Next::Found(*settings),
                model_outage_s: settings.worst_s(),
                model_survives_s: settings.survives_s(),
                runs: runs.clone(),
            });
        }
        let mut answer = match (&next, measured.iter().find(|row| row.chosen)) {
            (Next::Found(best), Some(row)) => Self {
                patronictl: patronictl(question, best),
                haproxy: haproxy_line(question, best),
                ..Self::new(question, State::Found, found(question, best, row))
            },
            (Next::Nothing, _) => Self::new(question, State::NotFound, not_found(&measured)),
            _ => Self::new(question, State::Unfinished, vec![UNFINISHED.to_owned()]),
        };
        if question.leaders_together {
            answer.summary.push("A run began only when the primary's machine also led etcd.".to_owned());
        }
        answer.summary.extend(today.election.map(cost_of_election));
        answer.summary.extend(measured.iter().filter_map(split_brain));
        answer.summary.extend(losses_of_other_candidates(&measured));
        answer.summary.extend(undecided_runs(&measured));
        Self { measured, ..answer }
    }

    /// Returns what the answer says of the goals. A lab copy has etcd, so it does not show the times with another store.
    pub fn consequence(&self) -> Consequence {
        match self.state {
            State::Found if self.question.other_store.is_none() => Consequence::Note,
            State::Found | State::Unfinished => Consequence::Unknown,
            State::NotFound | State::Excluded => Consequence::Harm,
        }
    }

    /// Adds the command that runs this scenario, a word for the shell, if there are settings to confirm.
    #[must_use]
    pub fn confirmed_by(mut self, scenario: &str) -> Self {
        if self.state == State::Found {
            let inventory = self.question.inventory.as_deref().unwrap_or("inventory.toml");
            // A failover can part the leaders.
            let repeat = if self.question.leaders_together { "" } else { " --repeat 5" };
            self.confirm = Some(format!("netsplit run {scenario} --cluster {inventory}{repeat}"));
        }
        self
    }

    pub(crate) fn how_to_confirm(&self) -> &'static str {
        if self.question.leaders_together { CONFIRM_TOGETHER } else { CONFIRM }
    }

    pub fn goal(&self) -> String {
        let Goal { outage_s, survive_s, no_lost_writes } = self.question.goal;
        let lost = if no_lost_writes { " No write is lost." } else { "" };
        format!(
            "Goals: a dead or isolated primary costs at most {outage_s} s. An interruption of {survive_s} s causes no demotion.{lost}"
        )
    }

    pub fn today(&self) -> String {
        let today = &self.question.today;
        let verb = if self.question.checks_assumed { "was not read, and is assumed to have" } else { "has" };
        let proxy = today
            .checks
            .map_or_else(|| "clients try all nodes".to_owned(), |it| format!("HAProxy {verb} {it}"));
        format!("Today: {}; {proxy}.", today.timing_settings().join(" "))
    }

    /// Returns each change to make: where, and its line.
    pub(crate) fn instructions(&self) -> Vec<(String, &str)> {
        let section = self
            .question
            .section
            .as_ref()
            .map_or_else(|| "the primary's section".to_owned(), |it| format!("the section `{it}`"));
        let in_proxy = format!(
            "In {section} of haproxy.cfg, put this directly above the `server` lines. Remove the same keywords from those lines, and reload HAProxy:"
        );
        let all = [("On one node, run:".to_owned(), &self.patronictl), (in_proxy, &self.haproxy)];
        all.into_iter().filter_map(|(place, line)| Some((place, line.as_deref()?))).collect()
    }

    /// Returns the answer for a terminal. With `verbose`, it has the table of all candidates.
    pub fn terminal(&self, paint: Paint, width: u16, verbose: bool) -> String {
        let mut parts = vec![
            [&[paint.bold(&self.summary[0])], &self.summary[1..]].concat().join("\n"),
            format!("{}\n{}", self.goal(), self.today()),
        ];
        if verbose && !self.measured.is_empty() {
            parts.push(format!(
                "{}\n{LEGEND}",
                ruled(COLUMNS, self.measured.iter().map(Row::cells), width).trim_fmt()
            ));
        } else if let Some(today) = self.measured.iter().find(|row| row.changes.is_empty() && !row.chosen) {
            parts[1] = format!("{} Today's worst failover: {}.", parts[1], outage(today.worst_failover()));
        }
        if !self.measured.is_empty() && !self.question.lacks.is_empty() {
            parts.push(format!("{LACKED}\n  {}", self.question.lacks.join("\n  ")));
        }
        parts.join("\n\n") + "\n"
    }

    /// Returns the changes and their confirmation: what to do, and the line to copy.
    pub fn next_steps(&self) -> Vec<(String, &str)> {
        let mut steps = self.instructions();
        steps.extend(self.confirm.as_deref().map(|line| (self.how_to_confirm().to_owned(), line)));
        steps
    }
}

/// Returns the longest timeouts of etcd with which the model allows the goals. They are never below etcd's defaults.
fn sufficient_timeouts(TuningQuestion { goal, today, .. }: &TuningQuestion) -> Option<EtcdTimeouts> {
    let election = today.election?;
    let mut shorter = (EtcdTimeouts::DEFAULT.election_ms..election.timeout_ms).step_by(500);
    let election_ms = shorter.rfind(|&timeout_ms| {
        today.with_election(Election { timeout_ms, ..election }).smallest_change(goal, Bounds::NONE).is_some()
    })?;
    Some(EtcdTimeouts { election_ms, heartbeat_ms: election_ms / 10 })
}

fn cost_of_election(election: Election) -> String {
    let retries = if election.failsafe_mode {
        ""
    } else {
        " Without `failsafe_mode`, `retry_timeout` must also outlast an election."
    };
    format!(
        "With `etcd.election_timeout` at {} s, the model adds {} to the failover of a primary that also leads etcd.{retries}",
        election.timeout_s(),
        in_seconds(election.delay_s())
    )
}

/// Says what met the goals, and at which price.
fn found(
    TuningQuestion { goal, today, watchdog, .. }: &TuningQuestion,
    best: &Candidate,
    row: &Row,
) -> Vec<String> {
    let runs = row.runs.iter().filter(|run| run.met.is_some()).count();
    let mut lines = vec![
        if best == today {
            format!("Today's settings met the goals in all {runs} runs.")
        } else {
            format!("The smallest change that met the goals in all {runs} runs: `{}`.", row.name())
        },
        format!(
            "The worst failover took {}. A model of the timeouts gives {} as the worst case.",
            outage(row.worst_failover()),
            in_seconds(best.worst_s())
        ),
        format!(
            "The worst interruption stopped writes for {}.",
            outage(row.worst(&[PrimaryFault::Interrupted]))
        ),
    ];
    if best.worst_s() > goal.outage_s {
        lines.push(
            "The model does not promise the outage, so a rare failover may take longer than your goal."
                .to_owned(),
        );
    }
    if best.survives_s() < goal.survive_s {
        lines.push(format!(
            "By the model, an interruption of more than {} s can demote the primary.",
            best.survives_s()
        ));
    }
    if best.survives_s() < today.survives_s() {
        lines.push(format!(
            "By the model, the primary then survives an interruption of {} s, and today one of {} s.",
            best.survives_s(),
            today.survives_s()
        ));
    }
    if best.is_tight() && !watchdog {
        lines.push("`ttl` is less than 3 × `retry_timeout`. In rare cases, an isolated primary then steps down only after its successor is writable. A watchdog prevents that.".to_owned());
    }
    if best.keeps_writes() && !today.keeps_writes() {
        lines.push("Each commit then waits for a standby, also while that standby fails.".to_owned());
    }
    if best.commits_wait != today.commits_wait {
        lines.push("Also remove `synchronous_commit` from patroni.yml, from `ALTER SYSTEM`, and from databases and roles, because those values win.".to_owned());
    }
    if row.has_lost_writes() {
        lines.push(format!("Acknowledged writes were LOST in {}.", row.losses(|run| run.lost_writes)));
        lines.push(format!(
            "Applications lost writes in {}. A client on the old primary itself lost writes in {}.",
            row.losses(|run| run.lost_by_applications),
            row.losses(|run| Some(run.lost_writes? - run.lost_by_applications?))
        ));
        lines.push("`--no-lost-writes` looks for settings that lose none.".to_owned());
    }
    if best.checks.is_none_or(|it| !it.shutdown_sessions) {
        lines.push("The outages are those of clients that give up after 2 s. Nothing ends the session of a client without a timeout, so it can hang for minutes.".to_owned());
    }
    lines
}

/// Says that nothing met the goals, and why each candidate first missed them.
fn not_found(measured: &[Row]) -> Vec<String> {
    let mut lines = vec!["netsplit found no settings that meet the goals.".to_owned()];
    for row in measured {
        if let Some(missed) = row.runs.iter().find(|run| run.met == Some(false))
            && let Some(reason) = &missed.reason
        {
            lines.push(format!("`{}` missed them: {reason}.", row.name()));
        }
    }
    lines
}

/// Names the longest split brain of a row, if it had one.
fn split_brain(row: &Row) -> Option<String> {
    let seconds = row.most(|run| run.split_brain_s).filter(|seconds| *seconds > 0.0)?;
    Some(format!("With `{}`, two nodes were writable for {}.", row.name(), in_seconds(seconds)))
}

/// Names the first candidate that was not chosen and lost writes, if there is one.
fn losses_of_other_candidates(measured: &[Row]) -> Option<String> {
    let mut losing = measured.iter().filter(|row| !row.chosen && row.has_lost_writes());
    let first = losing.next()?;
    let others = if losing.next().is_some() { " Other candidates lost some, too." } else { "" };
    let losses = first.losses(|run| run.lost_writes);
    Some(format!("With `{}`, acknowledged writes were lost in {losses}.{others}", first.name()))
}

/// Counts the runs that decided nothing, and gives the reason of the last one.
fn undecided_runs(measured: &[Row]) -> Option<String> {
    let undecided: Vec<_> =
        measured.iter().flat_map(|row| &row.runs).filter(|run| run.met.is_none()).collect();
    let CaseOutcome { directory, reason, .. } = undecided.last()?;
    let why = reason.as_deref().unwrap_or("it has no verdict");
    Some(format!("Runs that decided nothing: {}. The last was {directory}: {why}.", undecided.len()))
}

/// Returns the line for `haproxy.cfg`, unless netsplit has read that the cluster has these checks already.
fn haproxy_line(question: &TuningQuestion, best: &Candidate) -> Option<String> {
    if best.checks == question.today.checks && !question.checks_assumed {
        return None;
    }
    best.checks?.lines().pop()
}

fn patronictl(
    TuningQuestion { today, edit_config, .. }: &TuningQuestion,
    best: &Candidate,
) -> Option<String> {
    // The stored timings can differ from those that Patroni uses, so the command names all three.
    let timings = best.timing_settings().into_iter().filter(|_| best.timings != today.timings);
    let all: Vec<_> = timings.chain(best.replication_changes(today)).collect();
    (!all.is_empty()).then(|| format!("{edit_config} --set {}", all.join(" --set ")))
}
