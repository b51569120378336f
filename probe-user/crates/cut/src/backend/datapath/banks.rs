//! The two banks of tables, and the control word that says which of them packets use.

use std::{
    collections::BTreeMap,
    fs,
    net::IpAddr,
    sync::{LazyLock, atomic::Ordering},
    thread,
    time::Duration,
};

use aya::{
    Pod,
    maps::{Array, HashMap, LpmTrie, Map, MapData, MapError, PerCpuArray, PerCpuValues, lpm_trie::Key},
};
use probe_ebpf::abi::{
    ABI_VERSION, Control, Counter, InterfaceKey, JOINED, JOURNAL_PAGE_BYTES, JournalPage, LinkKey,
    MAX_JOURNAL_PAGES, NO_START, OWN_ADDRESSES, PEER_KEY_BANK_BITS, PeerKey, RuleMask, RuleState, Ruleset,
    has_started,
};
use rustix::thread::{CpuSet, MembarrierCommand, membarrier, sched_getaffinity, sched_setaffinity};
use serde::{Serialize, de::DeserializeOwned};

use super::{CutList, DatapathError, Installation, Lock, Pins};
use crate::backend::{
    CounterSum, HostId, RealTimePriority,
    links::{Branch, Links, OwnAddress, RemoteEnd},
};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::cut::{CutId, HookStatus};
use netsplit_spec::tables::Tables;

/// Opens a pinned map. `kind` is a variant of [`Map`].
pub(super) fn open<T: TryFrom<Map, Error = MapError>>(
    pins: &Pins,
    name: &'static str,
    kind: fn(MapData) -> Map,
) -> Result<T, DatapathError> {
    let map = MapData::from_pin(pins.path(name)).and_then(|data| T::try_from(kind(data)));
    map.map_err(|source| DatapathError::Map { map: name, verb: "opened", source })
}

pub(super) fn array<T: Pod>(pins: &Pins, name: &'static str) -> Result<Array<MapData, T>, DatapathError> {
    open(pins, name, Map::Array)
}

fn per_cpu<T: Pod>(pins: &Pins, name: &'static str) -> Result<PerCpuArray<MapData, T>, DatapathError> {
    open(pins, name, Map::PerCpuArray)
}

pub(super) fn hash<K: Pod, V: Pod>(
    pins: &Pins,
    name: &'static str,
) -> Result<HashMap<MapData, K, V>, DatapathError> {
    open(pins, name, Map::HashMap)
}

pub(super) fn read(map: &'static str) -> impl Fn(MapError) -> DatapathError {
    move |source| DatapathError::Map { map, verb: "read", source }
}

pub(super) fn written(map: &'static str) -> impl Fn(MapError) -> DatapathError {
    move |source| DatapathError::Map { map, verb: "written", source }
}

/// The map that says which bank packets use, and to which host the datapath belongs.
pub(super) const CONTROL: &str = "CONTROL";

fn control(pins: &Pins) -> Result<Control, DatapathError> {
    array::<Control>(pins, CONTROL)?.get(&0, 0).map_err(read(CONTROL))
}

pub(super) fn set_control(pins: &Pins, control: Control) -> Result<(), DatapathError> {
    array::<Control>(pins, CONTROL)?.set(0, &control, 0).map_err(written(CONTROL))
}

pub(super) fn check_version(pins: &Pins) -> Result<(), DatapathError> {
    let found = control(pins)?.version;
    if found == ABI_VERSION { Ok(()) } else { Err(DatapathError::Version { found, ours: ABI_VERSION }) }
}

/// Returns the host that made the datapath with this `CONTROL`, if it can be read.
pub(super) fn host_of(control: Result<MapData, MapError>) -> HostId {
    let control = control.and_then(|data| Array::<_, Control>::try_from(Map::Array(data))?.get(&0, 0));
    control.map_or(HostId::UNKNOWN, |control| HostId(control.host))
}

/// Switches the reports of hits on or off.
pub(super) fn set_recording(_lock: &Lock, pins: &Pins, recording: bool) -> Result<(), DatapathError> {
    let control = control(pins)?;
    set_control(pins, Control { recording: u32::from(recording), ..control })
}

/// Returns the bank that packets use.
pub(super) fn visible(pins: &Pins) -> Result<u32, DatapathError> {
    bank_in_use(pins, control(pins)?)
}

fn bank_in_use(pins: &Pins, Control { bank, .. }: Control) -> Result<u32, DatapathError> {
    let changed = bank & JOINED != 0 && has_started(starts_at(pins)?, BootInstant::now().ns);
    Ok((bank ^ u32::from(changed)) & 1)
}

/// The map that all datapaths share, so that one write switches the banks of several.
pub(super) const STARTS_AT: &str = "STARTS_AT";

/// The map with the moments at which a timer saw each bank in use.
pub(super) const SEEN: &str = "SEEN";

/// The start of a cut that is committed without a moment of its own. Every moment in the past has the same effect.
const AT_ONCE: u64 = 1;

fn starts_at(pins: &Pins) -> Result<u64, DatapathError> {
    array(pins, STARTS_AT)?.get(&0, 0).map_err(read(STARTS_AT))
}

/// Makes the joined datapaths use their staged banks from this moment on the boot clock, or [`NO_START`] for never.
pub(super) fn set_start(pins: &Pins, at_ns: u64) -> Result<(), DatapathError> {
    array(pins, STARTS_AT)?.set(0, &at_ns, 0).map_err(written(STARTS_AT))
}

/// Cancels a start that has not happened yet.
pub(super) fn disarm(pins: &Pins) -> Result<(), DatapathError> {
    if starts_at(pins)? > BootInstant::now().ns { set_start(pins, NO_START) } else { Ok(()) }
}

/// Makes packets use the staged bank as soon as the first of the joined datapaths is committed, or at the moment for which they are armed.
pub(super) fn join(lock: &Lock, pins: &Pins) -> Result<(), DatapathError> {
    lock.check()?;
    let control = control(pins)?;
    set_control(pins, Control { bank: control.bank | JOINED, ..control })
}

/// Makes the datapath independent of others again. Packets keep using the same bank. Returns whether it was joined.
pub(super) fn leave(pins: &Pins) -> Result<bool, DatapathError> {
    let control = control(pins)?;
    let bank = bank_in_use(pins, control)?;
    let joined = control.bank != bank;
    if joined {
        set_control(pins, Control { bank, ..control })?;
    }
    Ok(joined)
}

/// Writes tables and journal into the bank that packets do not use.
pub(super) fn stage(
    lock: &Lock,
    pins: &Pins,
    tables: &Tables,
    journal: &CutList,
) -> Result<(), DatapathError> {
    lock.check()?;
    let was_joined = leave(pins)?;
    let bank = 1 - visible(pins)?;
    // A program that began before the last commit may still read this bank.
    if lock.may_have_readers.swap(false, Ordering::Relaxed) || was_joined {
        wait_for_readers();
    }
    array::<Ruleset>(pins, "RULESETS")?.set(bank, tables.ruleset.as_ref(), 0).map_err(written("RULESETS"))?;
    stage_peers(pins, bank, tables)?;
    stage_interfaces(pins, bank, tables)?;
    write_pages(pins, bank, journal)
}

/// Makes packets use the staged bank, here and in all other joined datapaths.
pub(super) fn commit(lock: &Lock, pins: &Pins) -> Result<(), DatapathError> {
    lock.check()?;
    lock.may_have_readers.store(true, Ordering::Relaxed);
    let control = control(pins)?;
    if control.bank & JOINED != 0 {
        // The single write that all joined datapaths see.
        set_start(pins, AT_ONCE)?;
    }
    set_control(pins, Control { bank: 1 - (control.bank & 1), ..control })
}

fn stage_peers(pins: &Pins, bank: u32, tables: &Tables) -> Result<(), DatapathError> {
    const MAP: &str = "PEERS";
    let mut peers: LpmTrie<MapData, PeerKey, RuleMask> = open(pins, MAP, Map::LpmTrie)?;
    let old: Vec<_> = peers.keys().filter_map(Result::ok).filter(|key| key.data().bank & 1 == bank).collect();
    for key in old {
        peers.remove(&key).map_err(written(MAP))?;
    }
    let own = tables.addresses.iter().map(|entry| (bank | OWN_ADDRESSES, entry));
    for (bank, (prefix, mask)) in tables.peers.iter().map(|entry| (bank, entry)).chain(own) {
        let data = PeerKey { bank, address: prefix.network().octets() };
        let key = Key::new(PEER_KEY_BANK_BITS + u32::from(prefix.prefix_len()), data);
        peers.insert(&key, mask, 0).map_err(written(MAP))?;
    }
    Ok(())
}

fn stage_interfaces(pins: &Pins, bank: u32, tables: &Tables) -> Result<(), DatapathError> {
    const MAP: &str = "INTERFACES";
    let mut interfaces: HashMap<MapData, InterfaceKey, RuleMask> = hash(pins, MAP)?;
    let old: Vec<_> = interfaces.keys().filter_map(Result::ok).filter(|key| key.bank == bank).collect();
    for key in old {
        interfaces.remove(&key).map_err(written(MAP))?;
    }
    for (&ifindex, mask) in &tables.interfaces {
        interfaces.insert(&InterfaceKey { bank, ifindex }, mask, 0).map_err(written(MAP))?;
    }
    Ok(())
}

/// The map of the interfaces that need the thorough programs.
pub(super) const LINKS: &str = "LINKS";

/// Returns the entries of [`LINKS`] for a namespace. Many hosts have unused tunnels such as `tunl0`, which need none.
pub(super) fn link_entries(links: &Links, is_hooked: impl Fn(u32) -> bool) -> BTreeMap<LinkKey, u32> {
    let bare = links
        .iter()
        .filter(|link| link.is_bare && is_hooked(link.index))
        .map(|link| (LinkKey::bare(link.index), 0));
    let branch = |Branch { lower, upper, address }| match address {
        OwnAddress::Mac(mac) => (LinkKey::of_mac(lower, mac), upper),
        OwnAddress::Ip(IpAddr::V4(ip)) => (LinkKey::of_ip(lower, ip.to_ipv6_mapped().octets()), upper),
        OwnAddress::Ip(IpAddr::V6(ip)) => (LinkKey::of_ip(lower, ip.octets()), upper),
    };
    let routed = links
        .iter()
        .filter(|link| link.remote_end != RemoteEnd::Known && is_hooked(link.index))
        .map(|link| (LinkKey::routed(link.index), 0));
    bare.chain(routed).chain(links.branches().into_iter().map(branch)).collect()
}

/// Replaces the entries of [`LINKS`]. Packets use them at once.
pub(super) fn write_links(pins: &Pins, entries: &BTreeMap<LinkKey, u32>) -> Result<(), DatapathError> {
    let mut links = hash::<LinkKey, u32>(pins, LINKS)?;
    let old: Vec<_> = links.keys().filter_map(Result::ok).filter(|key| !entries.contains_key(key)).collect();
    old.iter().try_for_each(|key| links.remove(key)).map_err(written(LINKS))?;
    entries.iter().try_for_each(|(key, upper)| links.insert(key, upper, 0)).map_err(written(LINKS))
}

pub(super) fn has_links(pins: &Pins) -> Result<bool, DatapathError> {
    Ok(hash::<LinkKey, u32>(pins, LINKS)?.keys().next().is_some())
}

fn page_key(place: u32, page: usize) -> u32 {
    (place << 16) | u32::try_from(page).unwrap_or(u32::from(u16::MAX))
}

/// The [`Installation`]'s number in the journal's keys. It belongs to neither of the two banks.
const INSTALLATION: u32 = 2;

pub(super) fn write_installation(pins: &Pins, installed: &Installation) -> Result<(), DatapathError> {
    write_pages(pins, INSTALLATION, installed)
}

pub(super) fn read_installation(pins: &Pins) -> Result<Installation, DatapathError> {
    read_pages(pins, INSTALLATION)
}

/// The hooks at which each cut was found missing.
pub(super) type Interruptions = BTreeMap<CutId, Vec<HookStatus>>;

/// Their number in the journal's keys.
const INTERRUPTIONS: u32 = 3;

pub(super) fn write_interruptions(pins: &Pins, all: &Interruptions) -> Result<(), DatapathError> {
    write_pages(pins, INTERRUPTIONS, all)
}

pub(super) fn read_interruptions(pins: &Pins) -> Result<Interruptions, DatapathError> {
    read_pages(pins, INTERRUPTIONS)
}

pub(super) fn read_journal(pins: &Pins) -> Result<CutList, DatapathError> {
    read_pages(pins, visible(pins)?)
}

/// Writes a text page by page. The first page that is not full is the last one, so later pages of an older text need not be removed.
fn write_pages(pins: &Pins, place: u32, value: &impl Serialize) -> Result<(), DatapathError> {
    const MAP: &str = "JOURNAL";
    let text = serde_json::to_vec(value).map_err(DatapathError::Journal)?;
    let limit = JOURNAL_PAGE_BYTES * (MAX_JOURNAL_PAGES as usize / 3) - 1;
    if text.len() > limit {
        return Err(DatapathError::JournalFull { bytes: text.len(), limit });
    }
    let mut pages: HashMap<MapData, u32, JournalPage> = hash(pins, MAP)?;
    for number in 0..=text.len() / JOURNAL_PAGE_BYTES {
        let rest = &text[number * JOURNAL_PAGE_BYTES..];
        let chunk = &rest[..rest.len().min(JOURNAL_PAGE_BYTES)];
        let mut page = JournalPage {
            used: u32::try_from(chunk.len()).unwrap_or(0),
            reserved: 0,
            bytes: [0; JOURNAL_PAGE_BYTES],
        };
        page.bytes[..chunk.len()].copy_from_slice(chunk);
        pages.insert(&page_key(place, number), &page, 0).map_err(written(MAP))?;
    }
    Ok(())
}

fn read_pages<T: DeserializeOwned + Default>(pins: &Pins, place: u32) -> Result<T, DatapathError> {
    const MAP: &str = "JOURNAL";
    let pages: HashMap<MapData, u32, JournalPage> = hash(pins, MAP)?;
    let mut text = Vec::new();
    for number in 0.. {
        match pages.get(&page_key(place, number), 0) {
            Ok(page) => {
                let used = JOURNAL_PAGE_BYTES.min(page.used as usize);
                text.extend_from_slice(&page.bytes[..used]);
                if used < JOURNAL_PAGE_BYTES {
                    break;
                }
            }
            // Nothing was written yet.
            Err(MapError::KeyNotFound) => break,
            Err(source) => return Err(read(MAP)(source)),
        }
    }
    if text.is_empty() {
        return Ok(T::default());
    }
    serde_json::from_slice(&text).map_err(DatapathError::Journal)
}

/// Returns a rule's counters, added up over all processors.
pub(super) fn counter(pins: &Pins, counter: u32) -> Result<CounterSum, DatapathError> {
    const MAP: &str = "COUNTERS";
    let values = per_cpu::<Counter>(pins, MAP)?.get(&counter, 0).map_err(read(MAP))?;
    let at = |ns: u64| (ns != 0).then_some(BootInstant { ns });
    Ok(CounterSum {
        of_observers: values.iter().map(|cpu| cpu.of_observers).sum(),
        packets: values.iter().map(|cpu| cpu.packets).sum(),
        bytes: values.iter().map(|cpu| cpu.bytes).sum(),
        first: values.iter().filter_map(|cpu| at(cpu.first_ns)).min(),
        last: values.iter().filter_map(|cpu| at(cpu.last_ns)).max(),
    })
}

/// Returns how many packets of a rule have passed without their delay.
pub(super) fn unheld(pins: &Pins, counter: u32) -> Result<u64, DatapathError> {
    const MAP: &str = "COUNTERS";
    Ok(per_cpu::<Counter>(pins, MAP)?.get(&counter, 0).map_err(read(MAP))?.iter().map(|cpu| cpu.unheld).sum())
}

/// Sets counters that no rule uses yet to zero.
pub(super) fn clear_counters(pins: &Pins, counters: &[u32]) -> Result<(), DatapathError> {
    const MAP: &str = "COUNTERS";
    let mut map = per_cpu::<Counter>(pins, MAP)?;
    for &counter in counters {
        let cpus = map.get(&counter, 0).map_err(read(MAP))?.len();
        let zero = PerCpuValues::try_from(vec![Counter::default(); cpus])
            .map_err(|error| written(MAP)(MapError::IoError(error)))?;
        map.set(counter, zero, 0).map_err(written(MAP))?;
    }
    let mut states = array::<RuleState>(pins, STATES)?;
    counters
        .iter()
        .try_for_each(|&counter| states.set(counter, &RuleState::default(), 0).map_err(written(STATES)))
}

/// The map with the state of narrowed rules.
pub(super) const STATES: &str = "STATES";

/// Much longer than any program runs.
const WITHOUT_BARRIER: Duration = Duration::from_millis(20);

/// Waits until every program that is running now has ended. After that, the tables that it may read can be rewritten.
///
/// While a program runs, bottom halves are disabled on its processor, so no thread can run there. When this thread has
/// run on every processor, all those programs have ended; that takes some tens of microseconds. The alternative is the
/// global memory barrier (membarrier(2), `MEMBARRIER_CMD_GLOBAL`), which waits for every RCU read section and takes ten
/// milliseconds. It is used if this thread may not run on every processor, and on real-time kernels, where bottom
/// halves can be preempted.
pub(super) fn wait_for_readers() {
    if !is_real_time() && visit_every_processor().is_some() {
        return;
    }
    if let Err(errno) = membarrier(MembarrierCommand::Global) {
        // Kernels with nohz_full do not have it. A program runs for microseconds, and nothing interrupts it for long.
        tracing::debug!(%errno, "no global memory barrier; waiting instead");
        thread::sleep(WITHOUT_BARRIER);
    }
}

/// Runs this thread on every processor in turn. Returns `None` if that is not allowed.
fn visit_every_processor() -> Option<()> {
    let home = sched_getaffinity(None).ok()?;
    let all = online(&fs::read_to_string("/sys/devices/system/cpu/online").ok()?)?;
    if !all.iter().all(|&processor| home.is_set(processor)) {
        return None;
    }
    let _priority = RealTimePriority::raise().inspect_err(|error| {
        tracing::debug!(%error, "no real-time priority; waiting until busy processors have time");
    });
    let visited = all.iter().try_for_each(|&processor| {
        let mut only = CpuSet::new();
        only.set(processor);
        // When this returns, the thread runs on that processor.
        sched_setaffinity(None, &only)
    });
    let back = sched_setaffinity(None, &home);
    visited.and(back).ok()
}

/// Parses the kernel's list of processors, such as `0-3,8`. Returns `None` if one of them does not fit in a [`CpuSet`].
fn online(text: &str) -> Option<Vec<usize>> {
    let mut all = Vec::new();
    for part in text.trim().split(',') {
        let (first, last) = part.split_once('-').unwrap_or((part, part));
        let (first, last) = (first.parse().ok()?, last.parse::<usize>().ok()?);
        if last >= CpuSet::MAX_CPU {
            return None;
        }
        all.extend(first..=last);
    }
    Some(all)
}

/// Returns whether this is a real-time kernel (`PREEMPT_RT`). Only those have the file.
fn is_real_time() -> bool {
    static REAL_TIME: LazyLock<bool> =
        LazyLock::new(|| fs::read_to_string("/sys/kernel/realtime").is_ok_and(|text| text.trim() == "1"));
    *REAL_TIME
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_kernels_list_of_processors() {
        assert_eq!(online("0\n"), Some(vec![0]));
        assert_eq!(online("0-2,5,7-8\n"), Some(vec![0, 1, 2, 5, 7, 8]));
        assert_eq!(online("0-9999\n"), None);
        assert_eq!(online("\n"), None);
    }

    #[test]
    fn waiting_for_readers_keeps_affinity_and_priority() {
        // SAFETY: asks about the calling thread.
        let settings = || (sched_getaffinity(None).unwrap(), unsafe { libc::sched_getscheduler(0) });
        let before = settings();
        wait_for_readers();
        assert_eq!(settings(), before);
    }
}
