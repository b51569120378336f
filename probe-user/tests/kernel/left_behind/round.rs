//! Plays one round: netsplit works, the incident occurs, and traffic must come back by itself.

use std::{
    collections::BTreeMap,
    fmt::Display,
    process::{Child, Command, Stdio},
    sync::Mutex,
    thread,
    time::{Duration, Instant},
};

use clap::ValueEnum;
use fastrand::Rng;
use netsplit_cut::backend::datapath::Datapath;
use netsplit_host::within;
use netsplit_spec::cluster::Target;
use rustix::{
    mount::{MountFlags, UnmountFlags, mount, unmount},
    process::{Pid, Signal, kill_process},
};

use crate::{
    background::KillOnDrop,
    harness::{netsplit_command, output_of, pins_of},
    left_behind::{
        hold,
        loss::{FullDisk, delete_pins, delete_tables, nft, unmount_when_free},
        plan::{FLAVOURS, Incident, Moment, NFT, Operation, Round, Sign},
        sandbox::{BPFFS, Sandbox, new_bpffs, resident},
        sign::{runs_a_transaction, shows},
        stream::PORT,
    },
};

/// How much longer than its lease a cut may last, because the machine may be busy.
const MARGIN: Duration = Duration::from_secs(15);

/// No netsplit command takes longer than this, however busy the machine is.
const AN_END: Duration = Duration::from_secs(90);

/// How far the operation had come when it got a signal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub(crate) enum Phase {
    /// There was no folder or no table, so nothing of the operation was visible.
    NoFolder,
    /// There was a folder without its seal: it was half made or half removed.
    NoSeal,
    /// The datapath or table was complete, and packets met the same rules as before.
    OldRules,
    /// The datapath or table was complete, and packets met new rules.
    NewRules,
    /// The operation had already ended.
    Over,
}

/// A sort of operations that take about the same time: the operation, the flavour, and whether there was no datapath before.
type Sort = (Operation, &'static str, bool);

/// How long operations usually take here and now.
#[derive(Debug, Default)]
pub(crate) struct Usual(Mutex<BTreeMap<Sort, Duration>>);

impl Usual {
    fn of(&self, sort: Sort) -> Duration {
        let first = Duration::from_millis(if sort.2 { 2000 } else { 60 });
        self.0.lock().unwrap().get(&sort).copied().unwrap_or(first)
    }

    fn took(&self, sort: Sort, took: Duration) {
        let mut all = self.0.lock().unwrap();
        let usual = all.entry(sort).or_insert(took);
        *usual = usual.mul_f64(0.7) + took.mul_f64(0.3);
    }
}

/// The sandbox of a row of rounds, and what the rounds leave until everything is ended.
pub(crate) struct RowState<'a> {
    pub(crate) sandbox: Sandbox,
    /// Sandboxes that can no longer be used, for instance because their namespace or interface was deleted.
    pub(crate) ruins: Vec<Sandbox>,
    /// Processes that keep namespaces without a name.
    pub(crate) residents: Vec<KillOnDrop>,
    /// Controllers that are stopped by a signal.
    pub(crate) stopped: Vec<Child>,
    /// Whether the first bpffs was unmounted, and with it the pins of other programs.
    pub(crate) unmounted: bool,
    /// Whether something that netsplit left may be in the way of the next cut.
    disturbed: bool,
    pub(crate) usual: &'a Usual,
}

impl<'a> RowState<'a> {
    pub(crate) fn new(sandbox: Sandbox, usual: &'a Usual) -> Self {
        let (ruins, residents, stopped) = Default::default();
        Self { sandbox, ruins, residents, stopped, unmounted: false, disturbed: false, usual }
    }

    fn node(&self) -> Target {
        self.sandbox.pair.node_target()
    }

    fn apply(&self, port: u16, lease: Duration, way: &[&str]) -> Command {
        let options = format!("--protocol any --action drop --ports {port} --for {}ms", lease.as_millis());
        let mut command = self.sandbox.pair.apply_command(&options);
        command.args(way);
        command
    }

    /// Applies a cut that is in force all the time, so that its programs are loaded.
    pub(crate) fn put_base(&self, first: &Round) {
        let output = output_of(&mut self.apply(8008, Duration::from_mins(5), &["--backend", "tc"]));
        assert!(output.code == Some(0) || first.is_disturbed(), "{output:?}");
    }

    pub(crate) fn play(&mut self, round: &Round) -> Option<Phase> {
        let (way, direction) = (round.flavour.1, ["--direction", round.direction]);
        // XDP sees only arriving packets, so netsplit refuses it for other directions.
        let way = if round.flavour.0 == "xdp" { way.to_vec() } else { [way, &direction].concat() };
        let id = matches!(round.operation, Operation::Replace | Operation::Revert | Operation::RevertAll)
            .then(|| self.prepare(round, &way));
        let mut rng = round.rng.clone();
        if matches!(round.incident, Incident::NamespaceGone | Incident::NamespaceUnnamed) {
            // The sockets of the stream would keep the namespace.
            self.sandbox.stream = None;
        }
        if round.incident == Incident::NamespaceUnnamed {
            self.residents.push(within(&self.node(), resident).unwrap());
        }
        let mut command = match round.operation {
            Operation::Apply | Operation::Replace => self.apply(PORT, round.lease, &way),
            Operation::Hold => hold::command(&self.node(), round.flavour.0, round.lease),
            Operation::Revert => revert(id.as_deref().unwrap_or_default()),
            Operation::RevertAll => revert("--all"),
        };
        let full = (round.incident == Incident::FullDisk).then(|| FullDisk::behind(&mut command));
        if full.is_none() {
            command.stdout(Stdio::null()).stderr(Stdio::null());
        }
        let rules = self.rules(round);
        let sort = (round.operation, round.flavour.0, rules.is_none());
        let begun = Instant::now();
        let mut child = command.spawn().unwrap();
        self.wait_for(&mut child, round, begun, sort);
        self.unmounted |= matches!(round.incident, Incident::Unmount | Incident::UnmountLazily);
        let phase = self.cause_incident(round, &mut child, rules.as_ref(), &mut rng);
        if !round.incident.is_signal() {
            self.usual.took(sort, begun.elapsed());
        }
        drop(full);
        if round.incident == Incident::StopThroughTheEnd && phase != Some(Phase::Over) {
            self.stopped.push(child);
        } else {
            let _ = child.kill();
            let _ = child.wait();
        }
        self.see_traffic(round, Instant::now());
        if round.incident.is_signal() {
            let status = output_of(netsplit_command().arg("status"));
            assert_eq!(status.code, Some(0), "{round}: {status:?}");
        }
        // A stopped process keeps its turn, so this command would wait for it forever.
        if let (Operation::Replace, Some(id)) = (round.operation, id)
            && round.incident != Incident::StopThroughTheEnd
        {
            // This may fail: the cut may have expired, or have ended with the namespace or by the race.
            let _ = output_of(&mut revert(&id));
        }
        self.tidy(round);
        phase
    }

    /// Applies the cut that the operation needs, and returns its id.
    fn prepare(&mut self, round: &Round, way: &[&str]) -> String {
        let cut = |way: &[&str]| output_of(&mut self.apply(PORT, round.lease, way));
        let output = match cut(way) {
            // The interface has room for only one program. A program of netsplit's may have that place, although nothing refers
            // to it any more.
            refused if refused.code != Some(0) && self.disturbed => cut(&["--backend", "tc"]),
            output => output,
        };
        // The apply may have lost a race with `revert --all`.
        assert!(output.code == Some(0) || self.disturbed || round.is_disturbed(), "{round}: {output:?}");
        output.out.trim().to_owned()
    }

    fn wait_for(&self, child: &mut Child, round: &Round, begun: Instant, sort: Sort) {
        let delay = match round.moment {
            Moment::Part(part) => {
                let due = begun + self.usual.of(sort).mul_f64(part);
                while Instant::now() < due && child.try_wait().unwrap().is_none() {
                    thread::sleep(Duration::from_micros(300));
                }
                return;
            }
            Moment::After(Sign::Transaction, delay) => {
                while !runs_a_transaction(child.id()) && child.try_wait().unwrap().is_none() {
                    thread::sleep(Duration::from_micros(200));
                }
                delay
            }
            Moment::After(sign, delay) => {
                let folder = pins_of(&self.node());
                while !shows(&folder, sign) && child.try_wait().unwrap().is_none() {
                    thread::sleep(Duration::from_micros(50));
                }
                delay
            }
        };
        thread::sleep(delay);
    }

    /// Lets the incident occur. Returns how far the operation had come, if the incident is a signal.
    fn cause_incident(
        &mut self,
        round: &Round,
        child: &mut Child,
        rules: Option<&Vec<String>>,
        rng: &mut Rng,
    ) -> Option<Phase> {
        let over = child.try_wait().unwrap().is_some();
        let pid = Pid::from_child(child);
        let mut phase = None;
        if round.incident.is_signal() {
            let signal = if round.incident == Incident::Kill { Signal::KILL } else { Signal::STOP };
            if !over {
                kill_process(pid, signal).unwrap();
                // A process stops a moment later if it is in a system call.
                thread::sleep(Duration::from_millis(2));
            }
            phase = Some(if over { Phase::Over } else { self.phase(round, rules) });
        }
        let partner = match round.incident {
            Incident::RaceApply => Some(self.apply(PORT, round.lease, rng.choice(FLAVOURS).unwrap().1)),
            Incident::RaceRevert => Some(revert(
                self.rules(round).and_then(|ids| ids.last().cloned()).as_deref().unwrap_or("abcdef"),
            )),
            Incident::RaceRevertAll => Some(revert("--all")),
            _ => None,
        };
        let mut partner =
            partner.map(|mut partner| partner.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap());
        match round.incident {
            Incident::StopAndKill | Incident::StopAndContinue | Incident::StopThroughTheEnd if !over => {
                self.see_traffic(round, Instant::now());
                if round.incident == Incident::StopAndContinue {
                    kill_process(pid, Signal::CONT).unwrap();
                }
            }
            Incident::Unmount => unmount_when_free(child),
            Incident::UnmountLazily => {
                let _ = unmount(BPFFS, UnmountFlags::DETACH);
            }
            Incident::MountOver => mount("tmpfs", BPFFS, "tmpfs", MountFlags::empty(), None).unwrap(),
            Incident::DeletedByHand if round.flavour.0 == NFT => delete_tables(&self.sandbox.pair.node, rng),
            Incident::DeletedByHand => delete_pins(rng),
            Incident::NamespaceGone | Incident::NamespaceUnnamed => self.sandbox.delete_namespace(),
            Incident::InterfaceGone => self.sandbox.delete_interface(),
            _ => {}
        }
        // A process that is still stopped would not end.
        if !matches!(round.incident, Incident::StopAndKill | Incident::StopThroughTheEnd) {
            ends(child, round);
        }
        if let Some(partner) = &mut partner {
            ends(partner, round);
        }
        phase
    }

    /// Returns the ids of the cuts that packets meet, or `None` if there is no complete datapath or no table.
    fn rules(&self, round: &Round) -> Option<Vec<String>> {
        if round.flavour.0 == NFT {
            let sets = nft(&self.sandbox.pair.node, "list sets");
            let ids: Vec<_> = sets.split("set journal_").skip(1).map(|rest| rest[..6].to_owned()).collect();
            return sets.contains("inet netsplit").then_some(ids);
        }
        within(&self.node(), || {
            let datapath = Datapath::of_this_namespace().ok()??;
            Some(datapath.journal().ok()?.cuts.iter().map(|cut| cut.id.to_string()).collect())
        })
        .ok()?
    }

    fn phase(&self, round: &Round, before: Option<&Vec<String>>) -> Phase {
        let folder = pins_of(&self.node());
        match self.rules(round) {
            None if round.flavour.0 != NFT && folder.exists() => Phase::NoSeal,
            None => Phase::NoFolder,
            now if now.as_ref() == before => Phase::OldRules,
            Some(none) if none.is_empty() && before.is_none() => Phase::OldRules,
            Some(_) => Phase::NewRules,
        }
    }

    /// Waits until traffic flows again by itself.
    fn see_traffic(&self, round: &Round, since: Instant) {
        let Some(stream) = self.sandbox.stream.as_ref().filter(|_| !self.sandbox.destroyed) else { return };
        let limit = round.lease + MARGIN;
        while !stream.flows_since(since) {
            assert!(since.elapsed() < limit, "{round}: cut off {limit:?} later: {}", stream.says());
            thread::sleep(Duration::from_millis(10));
        }
    }

    /// Prepares the sandbox for the next round, but removes nothing of netsplit's.
    fn tidy(&mut self, round: &Round) {
        use Incident::{
            DeletedByHand, InterfaceGone, MountOver, NamespaceGone, NamespaceUnnamed, StopThroughTheEnd,
            Unmount, UnmountLazily,
        };
        let by_nft = round.flavour.0 == NFT;
        match round.incident {
            // `revert --all` must remove what is damaged, so the next round works elsewhere.
            DeletedByHand if by_nft => self.move_on(round),
            // Without a bpffs here, netsplit would use that of the machine, which all rows share. If a later round stopped it
            // there, the other rows would wait for its lock.
            DeletedByHand | Unmount | UnmountLazily | MountOver => new_bpffs(),
            // A stopped process holds its lock on bpffs. With nft, it also holds a lock in the namespace.
            StopThroughTheEnd => {
                // A second bpffs protects the locked one, because a later round may unmount one.
                new_bpffs();
                new_bpffs();
                if by_nft {
                    self.move_on(round);
                }
            }
            InterfaceGone | NamespaceGone | NamespaceUnnamed => self.move_on(round),
            _ => {}
        }
        let hidden = matches!(round.incident, Unmount | UnmountLazily | MountOver);
        if hidden || round.incident == StopThroughTheEnd || !by_nft && round.incident == DeletedByHand {
            self.disturbed = true;
        }
    }

    fn move_on(&mut self, round: &Round) {
        self.sandbox.stream = None;
        let ruin = std::mem::replace(&mut self.sandbox, Sandbox::new(&mut round.rng.clone()));
        self.ruins.push(ruin);
    }
}

pub(crate) fn revert(what: &str) -> Command {
    let mut command = netsplit_command();
    command.args(["revert", what]);
    command
}

/// Waits for a process. One that hangs is a failure.
pub(crate) fn ends(child: &mut Child, what: &dyn Display) {
    let begun = Instant::now();
    while child.try_wait().unwrap().is_none() {
        if begun.elapsed() > AN_END {
            child.kill().unwrap();
            panic!("{what}: a command hangs");
        }
        thread::sleep(Duration::from_millis(2));
    }
}
