//! The embedded eBPF object. Its maps are created once for each namespace, its programs are loaded when a cut needs
//! them, and all are pinned.
//!
//! Most of the time of an `apply` is spent in the verifier, and most cuts need only one program.

use std::collections::BTreeMap;

use aya::{
    Ebpf, EbpfLoader,
    maps::{Map, MapData, ProgramArray},
    programs::{PerfEvent, ProgramFd, ProgramInfo, SchedClassifier, Xdp},
};
use aya_log::EbpfLogger;
use probe_ebpf::abi::{ABI_VERSION, Action, Control, Hook, NARROWED, TRACKING, Way, thorough};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use super::{DatapathError, Lock, Pins, banks, connections::CONNECTIONS, error::load_error};
use crate::backend::{HostId, kernels::Release};

/// The programs, built by `cargo xtask build-ebpf`. The object is committed so that an ordinary build needs no eBPF
/// toolchain.
pub static OBJECT: &[u8] = aya::include_bytes_aligned!("../../../../../../probe-ebpf/netsplit.bpf.o");

pub(super) const XDP: &str = "netsplit_xdp";
pub(super) const TC_INGRESS: &str = "netsplit_in";
pub(super) const TC_EGRESS: &str = "netsplit_out";

/// The program that notes which bank packets use.
pub(super) const BANK_SEEN: &str = "bank_seen";

pub(super) const MAPS: [&str; 22] = [
    banks::CONTROL,
    banks::STARTS_AT,
    banks::SEEN,
    "RULESETS",
    "PEERS",
    "INTERFACES",
    banks::LINKS,
    "COUNTERS",
    super::traffic::TRAFFIC,
    "OBSERVED",
    "HITS",
    "JOURNAL",
    FLOWS,
    CONNECTIONS,
    CLOSED,
    "STATES",
    // The data for the program that continues with a packet.
    "PARKED",
    "LANES",
    "ORIGINS",
    "HELD_UNTIL",
    XDP_ACTIONS,
    TC_ACTIONS,
];

const FLOWS: &str = "FLOWS";
const CLOSED: &str = "CLOSED";

/// The large maps. The kernel fills them at once, so a datapath gets them only with the first program that uses them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct LargeMaps {
    of_flows: bool,
    of_connections: bool,
}

impl LargeMaps {
    fn of(programs: &[&'static str]) -> Self {
        let has = |task: Task| task.program().is_some_and(|name| programs.contains(&name));
        Self {
            of_flows: has(Task::Narrow(Hook::Xdp)) || has(Task::Narrow(Hook::Tc)),
            of_connections: has(Task::Track),
        }
    }

    fn lacks(self, map: &str) -> bool {
        match map {
            FLOWS => !self.of_flows,
            CONNECTIONS | CLOSED => !self.of_connections,
            _ => false,
        }
    }
}

/// The programs that perform actions, by the action's number.
const XDP_ACTIONS: &str = "XDP_ACTIONS";
const TC_ACTIONS: &str = "TC_ACTIONS";

/// aya-log's ring buffer. It exists only if the programs log.
const LOGS: &str = "AYA_LOGS";

/// Returns the names, in the object, of the programs that are attached to interfaces.
pub fn program_names() -> [&'static str; 3] {
    [XDP, TC_INGRESS, TC_EGRESS]
}

/// Work that the attached programs pass on to other programs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Task {
    /// Perform an action.
    Act(Hook, Action),
    /// Check narrowed rules.
    Narrow(Hook),
    /// Check narrowed rules at TC, if none of them counts packets.
    NarrowUncounted,
    /// Track connections at TC.
    Track,
    /// Decide packets at TC while the ruleset is thorough.
    Thorough(Way),
}

impl Task {
    /// Returns the program that does this task. Returns `None` if the attached program does it itself, or if it is impossible at the hook.
    const fn program(self) -> Option<&'static str> {
        match self {
            Self::Act(Hook::Xdp, Action::Reject) => Some("xdp_reject"),
            Self::Act(Hook::Xdp, Action::Reset) => Some("xdp_reset"),
            Self::Act(Hook::Tc, Action::Reject) => Some("tc_reject"),
            Self::Act(Hook::Tc, Action::Reset) => Some("tc_reset"),
            Self::Act(Hook::Tc, Action::Duplicate) => Some("tc_duplicate"),
            Self::Act(Hook::Tc, Action::Corrupt) => Some("tc_corrupt"),
            Self::Act(Hook::Tc, Action::Delay) => Some("tc_delay"),
            Self::Act(_, Action::Drop)
            | Self::Act(Hook::Xdp, Action::Duplicate | Action::Corrupt | Action::Delay) => None,
            Self::Narrow(Hook::Xdp) => Some("xdp_narrowed"),
            Self::Narrow(Hook::Tc) => Some("tc_narrowed"),
            Self::NarrowUncounted => Some("tc_uncounted"),
            Self::Track => Some("tc_tracking"),
            Self::Thorough(Way::Ingress) => Some("tc_thorough_in"),
            Self::Thorough(Way::Egress) => Some("tc_thorough_out"),
        }
    }

    /// Returns the program array and the program's index in it.
    const fn place(self) -> (&'static str, u32) {
        let (hook, place) = match self {
            Self::Act(hook, action) => (hook, action as u32),
            Self::Narrow(hook) => (hook, NARROWED),
            Self::NarrowUncounted => (Hook::Tc, NARROWED),
            Self::Track => (Hook::Tc, TRACKING),
            Self::Thorough(way) => (Hook::Tc, thorough(way)),
        };
        match hook {
            Hook::Xdp => (XDP_ACTIONS, place),
            Hook::Tc => (TC_ACTIONS, place),
        }
    }
}

/// Returns the log level. With `NETSPLIT_DATAPATH_LOG=1` at load time, the programs log each hit through aya-log;
/// otherwise the verifier removes the log statements.
fn log_level() -> &'static u8 {
    const OFF: u8 = 0;
    const DEBUG: u8 = 4;
    if std::env::var_os("NETSPLIT_DATAPATH_LOG").is_some() { &DEBUG } else { &OFF }
}

/// Creates and pins the maps. The seal comes last.
pub(super) fn create(lock: &Lock, pins: &Pins) -> Result<(), DatapathError> {
    pins.create()?;
    share_start(lock, pins);
    pins.keep(open(pins, LargeMaps::default())?);
    banks::set_control(pins, Control { version: ABI_VERSION, host: HostId::own().0, ..Control::default() })?;
    pins.seal()
}

/// Pins the map with which several datapaths switch banks together. It comes from any existing datapath, so that all
/// datapaths of a host share it. If there is none, the loader creates the map.
fn share_start(lock: &Lock, pins: &Pins) {
    let own = pins.path(banks::STARTS_AT);
    let others = lock.all_pins().unwrap_or_default().into_iter().filter(Pins::is_complete);
    for other in others.filter(|other| banks::check_version(other).is_ok()) {
        let Ok(map) = MapData::from_pin(other.path(banks::STARTS_AT)) else { continue };
        match map.pin(&own) {
            Ok(()) => return,
            Err(error) => tracing::debug!(%error, "a cut of several nodes comes into force node by node"),
        }
    }
}

/// Raises this process's limit of locked memory. Before Linux 5.11, all maps and programs of a user count against it.
pub(super) fn allow_locked_memory() {
    if Release::running().is_some_and(|release| release >= Release(5, 11)) {
        return;
    }
    // Without CAP_SYS_RESOURCE, only the soft limit can be raised.
    let set = |limit| setrlimit(Resource::Memlock, Rlimit { current: limit, maximum: limit });
    if let Err(error) = set(None).or_else(|_| set(getrlimit(Resource::Memlock).maximum)) {
        tracing::debug!(%error, "the limit of locked memory stays");
    }
}

/// Opens the object with the pinned maps. Creates those that are missing.
fn open(pins: &Pins, large: LargeMaps) -> Result<Ebpf, DatapathError> {
    allow_locked_memory();
    let mut loader = EbpfLoader::new();
    let level = log_level();
    loader.override_global("AYA_LOG_LEVEL", level, false).override_global("LOGS_HITS", level, true);
    for name in MAPS {
        if large.lacks(name) {
            loader.map_max_entries(name, 1);
        } else {
            loader.map_pin_path(name, pins.path(name));
        }
    }
    if *level > 0 {
        loader.map_pin_path(LOGS, pins.path(LOGS));
    }
    loader.load(OBJECT).map_err(|source| DatapathError::Load(Box::new(source)))
}

/// Loads and pins the programs that are missing.
pub(super) fn ensure(pins: &Pins, names: &[&'static str]) -> Result<(), DatapathError> {
    let missing: Vec<_> = names.iter().copied().filter(|name| !pins.path(name).exists()).collect();
    if missing.is_empty() {
        return Ok(());
    }
    let large = LargeMaps::of(&missing);
    let mut object = match pins.take_object() {
        Some(object) if large == LargeMaps::default() => object,
        _ => open(pins, large)?,
    };
    for name in missing {
        let program = object.program_mut(name).ok_or(DatapathError::Missing(name))?;
        let refused = |source| load_error(name, source);
        if let Ok(program) = <&mut Xdp>::try_from(&mut *program) {
            program.load().map_err(refused)?;
        } else if let Ok(program) = <&mut PerfEvent>::try_from(&mut *program) {
            program.load().map_err(refused)?;
        } else {
            let program: &mut SchedClassifier = program.try_into().map_err(refused)?;
            program.load().map_err(refused)?;
        }
        let path = pins.path(name);
        program.pin(&path).map_err(|source| DatapathError::AyaPin { path, source })?;
    }
    Ok(())
}

/// Loads the thorough program for each TC program that is there.
pub(super) fn ready_thorough(pins: &Pins) -> Result<(), DatapathError> {
    let there = [(TC_INGRESS, Way::Ingress), (TC_EGRESS, Way::Egress)]
        .into_iter()
        .filter(|(name, _)| pins.path(name).exists());
    ready(pins, &there.map(|(_, way)| Task::Thorough(way)).collect::<Vec<_>>())
}

/// Loads the programs for these tasks. This attaches nothing, and packets are not affected.
pub(super) fn ready(pins: &Pins, tasks: &[Task]) -> Result<(), DatapathError> {
    // Both programs for narrowed rules have the same place, and the one that counts serves all rules.
    let counting = Task::Narrow(Hook::Tc);
    let counts = tasks.contains(&counting) || counting.program().is_some_and(|name| pins.path(name).exists());
    let tasks =
        tasks.iter().map(|&task| if counts && task == Task::NarrowUncounted { counting } else { task });
    let named: BTreeMap<_, _> = tasks.filter_map(|task| Some((task.program()?, task))).collect();
    ensure(pins, &named.keys().copied().collect::<Vec<_>>())?;
    for (name, task) in named {
        let (map, place) = task.place();
        let failed = |source| DatapathError::Map { map, verb: "written", source };
        let data = MapData::from_pin(pins.path(map)).map_err(failed)?;
        let mut programs = ProgramArray::try_from(Map::ProgramArray(data)).map_err(failed)?;
        programs.set(place, &program_fd(pins, name)?, 0).map_err(failed)?;
    }
    Ok(())
}

/// Returns whether the attached programs find the program for a task. The kernel empties an array of programs that loses its pin.
pub(super) fn is_ready(pins: &Pins, task: Task) -> bool {
    let (map, place) = task.place();
    task.program().is_none() || banks::array::<u32>(pins, map).is_ok_and(|ids| ids.get(&place, 0).is_ok())
}

fn info(pins: &Pins, name: &'static str) -> Result<ProgramInfo, DatapathError> {
    ProgramInfo::from_pin(pins.path(name))
        .map_err(|source| DatapathError::Program { program: name, source: Box::new(source) })
}

pub(super) fn program_fd(pins: &Pins, name: &'static str) -> Result<ProgramFd, DatapathError> {
    info(pins, name)?
        .fd()
        .map_err(|source| DatapathError::Program { program: name, source: Box::new(source) })
}

/// Returns the id of a program, or `None` if it is not loaded.
pub(super) fn program_id(pins: &Pins, name: &'static str) -> Result<Option<u32>, DatapathError> {
    if pins.path(name).exists() { info(pins, name).map(|info| Some(info.id())) } else { Ok(None) }
}

/// The programs' log lines, forwarded to the `log` crate, and so to tracing.
pub struct DatapathLog {
    logger: EbpfLogger<&'static dyn log::Log>,
}

impl DatapathLog {
    /// Opens the log of programs that were loaded with `NETSPLIT_DATAPATH_LOG` set. Returns `None` for others.
    pub(super) fn open(pins: &Pins) -> Result<Option<Self>, DatapathError> {
        if !pins.path(LOGS).exists() {
            return Ok(None);
        }
        let mut programs = program_names().into_iter().map(|name| program_id(pins, name));
        let Some(program) = programs.find_map(Result::transpose).transpose()? else {
            return Ok(None);
        };
        match EbpfLogger::init_from_id(program) {
            Ok(logger) => Ok(Some(Self { logger })),
            Err(error) => {
                tracing::warn!(%error, "the datapath's log cannot be read");
                Ok(None)
            }
        }
    }

    /// Forwards every waiting line.
    pub fn flush(&mut self) {
        self.logger.flush();
    }
}
