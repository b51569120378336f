//! The maps that user space and the programs share. [`probe_ebpf::abi`] has the types of their elements.

use aya_ebpf::{
    bindings::BPF_F_NO_PREALLOC,
    macros::map,
    maps::{Array, HashMap, LpmTrie, LruHashMap, PerCpuArray, ProgramArray, RingBuf},
};
use probe_ebpf::abi::{
    Control, Counter, DATAPATH_EVENTS, DelayRoute, DelayRouteKey, FlowKey, InterfaceKey, JournalPage,
    LinkKey, MAX_ACTIONS, MAX_BOUND_INTERFACES, MAX_CONNECTIONS, MAX_COUNTERS, MAX_DELAY_ROUTES, MAX_FLOWS,
    MAX_JOURNAL_PAGES, MAX_LINKS, MAX_PEERS, Origin, PeerKey, Return, RuleMask, RuleState, Ruleset,
    Sightings,
};
use probe_ebpf::narrow::{Connection, FlowLength};
use probe_ebpf::{narrow::Sender, traffic::MAX_TRAFFIC};

#[map]
pub(super) static CONTROL: Array<Control> = Array::with_max_entries(1, 0);

/// When the datapaths with [`JOINED`](probe_ebpf::abi::JOINED) start to use their other bank, on the boot
/// clock in nanoseconds. [`NO_START`](probe_ebpf::abi::NO_START) means never.
#[map]
pub(super) static STARTS_AT: Array<u64> = Array::with_max_entries(1, 0);

/// Has one element for each bank.
#[map]
pub(super) static SEEN: Array<Sightings> = Array::with_max_entries(2, 0);

/// Has one element for each bank.
#[map]
pub(super) static RULESETS: Array<Ruleset> = Array::with_max_entries(2, 0);

/// The rules that name each prefix, or a wider prefix that contains it.
#[map]
pub(super) static PEERS: LpmTrie<PeerKey, RuleMask> = LpmTrie::with_max_entries(MAX_PEERS, 0);

/// The rules that name each interface.
#[map]
pub(super) static INTERFACES: HashMap<InterfaceKey, RuleMask> =
    HashMap::with_max_entries(MAX_BOUND_INTERFACES, BPF_F_NO_PREALLOC);

/// The interfaces without an Ethernet header, and those below a macvlan or an ipvlan. It describes the host, so it has no banks.
#[map]
pub(super) static LINKS: HashMap<LinkKey, u32> = HashMap::with_max_entries(MAX_LINKS, BPF_F_NO_PREALLOC);

#[map]
pub(super) static COUNTERS: PerCpuArray<Counter> = PerCpuArray::with_max_entries(MAX_COUNTERS, 0);

/// The packets of each rule by peer and port. A key is a [`TrafficKey`](probe_ebpf::traffic::TrafficKey).
///
/// The map evicts nothing, because a port without an entry looks unused.
#[map]
pub(super) static TRAFFIC: HashMap<[u64; 3], u64> = HashMap::with_max_entries(MAX_TRAFFIC, 0);

#[map]
pub(super) static OBSERVED: PerCpuArray<u64> = PerCpuArray::with_max_entries(DATAPATH_EVENTS, 0);

#[map]
pub(super) static HITS: RingBuf = RingBuf::with_byte_size(1 << 20, 0);

/// The list of cuts, as text. No program reads it. It is a map so that it exists exactly as long as the
/// rules.
#[map]
static JOURNAL: HashMap<u32, JournalPage> = HashMap::with_max_entries(MAX_JOURNAL_PAGES, BPF_F_NO_PREALLOC);

/// The lengths of the flows that rules with a [`Position`](probe_ebpf::narrow::Position) follow.
#[map]
pub(super) static FLOWS: LruHashMap<FlowKey, FlowLength> = LruHashMap::with_max_entries(MAX_FLOWS, 0);

/// The open connections that are not forgotten. The map evicts nothing, because a connection without an entry looks old.
#[map]
pub(super) static CONNECTIONS: HashMap<FlowKey, Connection> = HashMap::with_max_entries(MAX_CONNECTIONS, 0);

/// The connections that have ended last, so that their late segments pass.
#[map]
pub(super) static CLOSED: LruHashMap<FlowKey, u8> = LruHashMap::with_max_entries(MAX_CONNECTIONS, 0);

/// The states of narrowed rules. The index is the rule's counter.
#[map]
pub(super) static STATES: Array<RuleState> = Array::with_max_entries(MAX_COUNTERS, 0);

/// The socket of the parked packet, while a rule asks for it. Only the program for narrowed rules uses it, so it is not pinned.
#[map]
pub(super) static SENDER: PerCpuArray<Sender> = PerCpuArray::with_max_entries(1, 0);

/// The programs that carry out actions at the XDP hook. The index is the action's number. Programs that no
/// rule has needed yet are missing.
#[map]
pub(super) static XDP_ACTIONS: ProgramArray = ProgramArray::with_max_entries(MAX_ACTIONS, 0);

/// The same programs for the TC hooks.
#[map]
pub(super) static TC_ACTIONS: ProgramArray = ProgramArray::with_max_entries(MAX_ACTIONS, 0);

/// Where to send delayed packets.
#[map]
pub(super) static LANES: HashMap<DelayRouteKey, DelayRoute> =
    HashMap::with_max_entries(MAX_DELAY_ROUTES, BPF_F_NO_PREALLOC);

/// Where delayed packets continue when they return.
#[map]
pub(super) static ORIGINS: HashMap<Return, Origin> =
    HashMap::with_max_entries(MAX_DELAY_ROUTES, BPF_F_NO_PREALLOC);

/// Until when a rule's packets can be sent to their holder, on the boot clock in nanoseconds. The index is
/// the rule's counter. A running holder renews the time again and again. After it has ended, packets pass at
/// once.
#[map]
pub(super) static HELD_UNTIL: Array<u64> = Array::with_max_entries(MAX_COUNTERS, 0);
