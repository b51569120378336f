//! `netsplit apply … -- COMMAND`: a cut that lasts while a command runs.

use std::{
    collections::BTreeMap,
    env,
    ffi::OsString,
    io::Write as _,
    os::unix::process::CommandExt,
    process::{Child, Command, ExitStatus, Stdio},
    sync::mpsc,
    thread,
    time::Duration,
};

use miette::{IntoDiagnostic, WrapErr};

use crate::{
    agents::refused,
    cli::{
        ExitCode,
        child::{self, GLANCE, end, wait},
        interrupt::Interrupt,
        output::say,
        revert::{packets, revert_words},
    },
};
use netsplit_base::clock::wait_until;
use netsplit_check::verdict::warnings::{UnusedRule, of_cut};
use netsplit_cut::cut::watch_enforcement;
use netsplit_protocol::{
    agent::{Agent, CutNodes, RefusalReason, Request, TO_THE_END},
    cut::{Cut, CutId, CutStatus},
    events::{Payload, Unenforced},
    traffic::{CutTraffic, CutUsage, RuleTraffic},
};
use netsplit_report::warnings_in_words;
use netsplit_spec::{
    cluster::Target,
    document::counted,
    policy::{WrittenRule, rule_in_words},
};

/// How long the revert waits for the last look at the cut. A silent host must not keep the others cut.
const LAST_LOOK: Duration = Duration::from_secs(10);

/// A command that waits for its cut.
pub(super) struct During {
    command: Command,
    interrupt: Interrupt,
    /// Reverts the cut if this process is killed.
    deputy: Option<Child>,
}

impl During {
    /// Fails if there is no such program. Returns `None` without a command.
    pub(super) fn of(words: &[OsString]) -> miette::Result<Option<Self>> {
        let Some(command) = child::command(words, "cut")? else { return Ok(None) };
        Ok(Some(Self { command, interrupt: Interrupt::catch().into_diagnostic()?, deputy: None }))
    }

    /// Starts a process that reverts the cut when its input ends without a line.
    pub(super) fn guard<'t>(
        &mut self,
        id: &CutId,
        targets: impl Iterator<Item = &'t Target>,
    ) -> miette::Result<()> {
        let mut deputy = Command::new("/bin/sh");
        deputy.args(["-c", r#"read -r line || exec "$@""#, "sh"]).arg(env::current_exe().into_diagnostic()?);
        deputy.args(revert_words(&id.to_string(), targets));
        // A signal to netsplit's process group must not reach it.
        let deputy = deputy.process_group(0).stdin(Stdio::piped()).stdout(Stdio::null()).spawn();
        self.deputy =
            Some(deputy.into_diagnostic().wrap_err("the process that guards the cut cannot start")?);
        Ok(())
    }

    /// Runs the command, reverts the cut, and returns the exit code. If the cut has `leaked`, the command does not run.
    /// `moved` returns the lapses by new addresses of peers.
    pub(super) fn run(
        mut self,
        agent: &dyn Agent,
        cut: &Cut,
        written: &[WrittenRule],
        leaked: bool,
        moved: &dyn Fn() -> BTreeMap<String, Unenforced>,
    ) -> miette::Result<u8> {
        let starts = !leaked && !self.interrupt.came();
        let mut child =
            starts.then(|| self.command.env("NETSPLIT_CUT", cut.id.to_string()).spawn()).transpose();
        let running = child.as_mut().ok().and_then(Option::as_mut);
        let (status, ended, (mut unenforced, traffic)) = thread::scope(|scope| {
            let (runs, stop) = mpsc::channel();
            let watch = scope.spawn(move || (unenforced(agent, cut, &stop), traffic(agent, cut)));
            let status = running.and_then(|child| wait(child, || self.interrupt.came()));
            drop(runs);
            wait_until(LAST_LOOK, GLANCE, || watch.is_finished() || self.interrupt.came());
            (
                status,
                agent.call(Request::Revert(cut.id.clone(), CutNodes::All), TO_THE_END),
                watch.join().unwrap_or_default(),
            )
        });
        let ended = match ended {
            Err(refusal) if refusal.reason == RefusalReason::NoSuchCut => Ok(Vec::new()),
            ended => ended,
        };
        if let (Ok(Some(child)), None) = (&mut child, status) {
            end(child);
        }
        let ended: Vec<CutStatus> = ended.map_err(refused)?;
        child.into_diagnostic().wrap_err("the command cannot start, so the cut was reverted")?;
        let (code, said) = match status {
            _ if leaked => (
                ExitCode::RunInvalid as u8,
                "reverted; a test packet did not meet the fault as written, so the command did not run"
                    .to_owned(),
            ),
            Some(status) if !self.interrupt.came() => {
                unenforced.extend(moved().iter().map(|(node, place)| lapse_in_words(node, place)));
                judge(cut, &ended, &unenforced, status)
            }
            _ => (ExitCode::Interrupted as u8, "reverted, because netsplit was interrupted".to_owned()),
        };
        say(&format!("{}: {said}", cut.id));
        if status.is_some() {
            for sentence in warnings(&ended, CutUsage { rules: written, traffic: &traffic }) {
                say(&format!("Warning: {sentence}"));
            }
        }
        Ok(code)
    }
}

impl Drop for During {
    fn drop(&mut self) {
        let Some(deputy) = &mut self.deputy else { return };
        if let Some(input) = deputy.stdin.as_mut().filter(|_| !thread::panicking()) {
            let _ = writeln!(input);
        }
        let _ = deputy.wait();
    }
}

/// Watches the cut until `stop` is closed, and returns in words where it was not in force.
fn unenforced(agent: &dyn Agent, cut: &Cut, stop: &mpsc::Receiver<()>) -> Vec<String> {
    let read = || {
        let all: Vec<CutStatus> = agent.call(Request::Status, TO_THE_END).unwrap_or_default();
        all.into_iter().filter(|part| part.id == cut.id).collect()
    };
    let mut found = Vec::new();
    watch_enforcement(cut.deadline, stop, read, |node, place| {
        found.push(lapse_in_words(node, place));
    });
    found
}

/// Returns whom the cut has hit. Without an answer, the use of its ports and peers is unknown.
fn traffic(agent: &dyn Agent, cut: &Cut) -> Vec<RuleTraffic> {
    let mut all: CutTraffic = agent.call(Request::Traffic, TO_THE_END).unwrap_or_default();
    all.rules.retain(|table| table.cut == cut.id.to_string());
    all.into_rules()
}

/// Returns the warnings of the rules, ports and peers that met no traffic, although the cut did.
fn warnings(ended: &[CutStatus], usage: CutUsage<'_>) -> Vec<String> {
    if ended.iter().all(|part| packets(part) == 0) {
        return Vec::new();
    }
    let mut unused = Vec::new();
    for written in usage.rules {
        let on_nodes =
            ended.iter().flat_map(|part| part.rules.iter().map(move |status| (&part.node, status)));
        let parts: Vec<_> = on_nodes.filter(|(_, status)| status.rule.origin == written.rule).collect();
        let hits: u64 = parts.iter().map(|(_, status)| status.packets).sum();
        let tables = usage.traffic.iter().filter(|table| table.rule == written.rule);
        let of_probes: u64 = tables.flat_map(|table| &table.peers).map(|hits| hits.of_probes).sum();
        if let Some((node, status)) = parts.first().filter(|_| hits <= of_probes) {
            let (node, in_words) = ((*node).clone(), rule_in_words(&status.rule));
            unused.push(UnusedRule { index: written.rule, node, in_words, hit_monitoring: false });
        }
    }
    warnings_in_words(&of_cut(usage, unused, None))
}

fn lapse_in_words(node: &str, place: &Unenforced) -> String {
    format!("on {node}, {}; {}", place.in_words(), place.fix())
}

/// Returns the exit code and what to say, from the cut as it was when the command began and when it had ended.
fn judge(cut: &Cut, ended: &[CutStatus], unenforced: &[String], status: ExitStatus) -> (u8, String) {
    let own = child::code_of(status);
    let invalid =
        |why: &str| (ExitCode::RunInvalid as u8, format!("{why}; the command's own exit code was {own}"));
    if ended.iter().any(|part| part.expired) {
        return invalid("its time limit ended it before the command; write a longer `--for`");
    }
    if ended.len() < cut.nodes.len() {
        return invalid(
            "it ended before the command, by its time limit, by another command or with its namespace",
        );
    }
    if !unenforced.is_empty() {
        return invalid(&format!("reverted; it was not in force everywhere: {}", unenforced.join("; ")));
    }
    // The last look may have failed.
    if let Some(place) = ended.iter().flat_map(CutStatus::unenforced).next() {
        return invalid(&format!("reverted; it was not in force everywhere: {}", place.in_words()));
    }
    // Packets before the command do not count, such as the probes of `--prove`.
    let hits = ended.iter().map(packets).sum::<u64>().saturating_sub(cut.nodes.iter().map(packets).sum());
    if hits == 0 && cut.closed_sockets.values().all(|sockets| *sockets == 0) {
        let mut rules = ended.iter().flat_map(|part| &part.rules);
        let lacks_loopback =
            rules.all(|it| !it.rule.loopback && it.rule.peers.is_empty() && it.rule.interfaces.is_empty());
        let fix = if lacks_loopback {
            " (connections within the host need --loopback, or `loopback = true`)"
        } else {
            ""
        };
        return invalid(&format!("reverted; it hit no packet, so the command met no fault{fix}"));
    }
    (own, format!("reverted, {} hit", counted(hits, "packet")))
}
