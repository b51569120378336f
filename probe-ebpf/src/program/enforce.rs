//! The steps for each packet: choose the bank, decode, decide, count, and act.

use core::{cmp::max, hint::black_box};

use aya_ebpf::{Global, maps::lpm_trie::Key};
use aya_log_ebpf::debug;
use probe_ebpf::{
    abi::{
        Action, DatapathEvent, Entry, FIRST_OBSERVER_PORT, Hit, Hook, InterfaceKey, JOINED, MAX_NARROWED,
        MAX_RULES, NARROWED, OWN_ADDRESSES, PEER_KEY_BANK_BITS, PeerKey, RuleMask, Ruleset, TRACKING, Way,
        has_started, thorough,
    },
    bytes::Bytes,
    decode::{Malformed, Packet, protocol},
    neighbour,
    ticket::Ticket,
    verdict::{HookPoint, RuleMatch, Surroundings, first_look, first_that_hits, judge, tracking},
};

use super::{
    clock,
    connections::netsplit_track,
    frame::Frame,
    maps::{CONTROL, COUNTERS, HELD_UNTIL, HITS, INTERFACES, OBSERVED, PEERS, RULESETS, SEEN, STARTS_AT},
    memory::narrowed_rule_hits,
    parked::{PARKED, Parked, park, park_entry, park_neighbours},
    traffic::count_by_peer_and_port,
};

/// Not 0 if the programs log each hit. The loader sets it.
#[unsafe(no_mangle)]
static LOGS_HITS: Global<u8> = Global::new(0);

/// What the program does with the packet.
pub(crate) enum PacketVerdict {
    Pass,
    /// Drops a packet that goes this way.
    Drop(Way),
}

/// Finds the rule that decides, and carries out its action. Without `THOROUGH`, leaves a thorough ruleset to another program.
#[inline(always)]
pub(crate) fn enforce<F: Frame, const THOROUGH: bool>(
    frame: &F,
    point: HookPoint,
    ticket: Option<Ticket>,
) -> PacketVerdict {
    try_enforce::<F, THOROUGH>(frame, point, ticket).unwrap_or(PacketVerdict::Pass)
}

#[inline(always)]
fn try_enforce<F: Frame, const THOROUGH: bool>(
    frame: &F,
    point: HookPoint,
    ticket: Option<Ticket>,
) -> Option<PacketVerdict> {
    let mut seen = frame.look::<THOROUGH>(point.way);
    if seen == Look::Unparsed as u64 && frame.pull_headers() {
        seen = frame.look::<THOROUGH>(point.way);
    }
    if seen != Look::Parked as u64 {
        if seen == Look::Unparsed as u64 {
            observe(DatapathEvent::Unparsed);
        } else if !THOROUGH && seen == Look::Thorough as u64 {
            // That program is missing only if no rule has this direction.
            frame.hand_over(thorough(point.way));
        }
        return None;
    }
    let parked = PARKED.get_ptr(0)?;
    // SAFETY: each processor has its own element. No reference to it lasts while `exempt` changes it.
    let ruleset = unsafe { &*parked }.ruleset()?;
    if THOROUGH && ruleset.is_thorough != 0 {
        frame.exempt(ticket);
    }
    // SAFETY: as above.
    let parked = unsafe { &*parked };
    let now_ns = clock::this_tick_ns();
    match rank(ruleset, parked, point, now_ns) {
        NO_RULE => None,
        ASK_THE_NARROWED => {
            let is_tracked = point.hook == Hook::Tc
                && parked.packet.protocol == protocol::TCP
                && !parked.candidates.and(&ruleset.tracking[point.way as usize & 1]).is_empty();
            frame.hand_over(if is_tracked { TRACKING } else { NARROWED });
            // The call returned, so that program is missing, and the packet passes. User space loads it
            // before it commits a narrowed rule.
            None
        }
        rank => carry_out(frame, ruleset, parked, rank, now_ns),
    }
}

/// Shows a parked segment to all rules that track its connection, and goes on with the narrowed rules.
///
/// That comes before any rule decides. If an earlier rule kept a SYN from the tracking, a new connection would look old.
#[inline(always)]
pub(crate) fn track<F: Frame>(frame: &F, ifindex: u32) -> Option<()> {
    let parked = PARKED.get(0)?;
    let (point, now_ns) = (HookPoint { way: parked.way, hook: Hook::Tc, ifindex }, clock::now_ns());
    let mut rules =
        tracking(parked.ruleset()?, &parked.candidates, point, now_ns, &Lookups::<false> { parked, point });
    for _ in 0..MAX_NARROWED {
        let Some(rank) = rules.pop() else { break };
        black_box(netsplit_track(rank as u64, now_ns));
    }
    frame.hand_over(NARROWED);
    None
}

/// Decides a parked packet, and also checks narrowed rules. Without `COUNTS`, none of them may count packets.
#[inline(always)]
pub(crate) fn enforce_narrowed<F: Frame, const COUNTS: bool>(frame: &F, point: HookPoint) -> PacketVerdict {
    try_enforce_narrowed::<F, COUNTS>(frame, point).unwrap_or(PacketVerdict::Pass)
}

#[inline(always)]
fn try_enforce_narrowed<F: Frame, const COUNTS: bool>(frame: &F, point: HookPoint) -> Option<PacketVerdict> {
    let parked = PARKED.get(0)?;
    let ruleset = parked.ruleset()?;
    let point = HookPoint { way: parked.way, ..point };
    if ruleset.has_owners != 0 {
        frame.note_sender();
    }
    let now_ns = clock::now_ns();
    match narrowed_rank::<COUNTS>(ruleset, parked, point, now_ns) {
        NO_RULE => None,
        rank => carry_out(frame, ruleset, parked, rank, now_ns),
    }
}

/// Counts the hit, and carries out the rule's action.
#[inline(always)]
fn carry_out<F: Frame>(
    frame: &F,
    ruleset: &Ruleset,
    parked: &Parked,
    rank: usize,
    now_ns: u64,
) -> Option<PacketVerdict> {
    let entry = ruleset.entries[rank & (MAX_RULES - 1)];
    let action = Action::from_number(entry.action)?;
    if matches!(action, Action::Duplicate | Action::Corrupt | Action::Delay) {
        frame.give(Ticket::new(entry.counter, parked.way, parked.is_sent_here));
        let is_unheld = action == Action::Delay && !is_held(entry.counter);
        if is_unheld && let Some(counter) = COUNTERS.get_ptr_mut(entry.counter) {
            // SAFETY: each processor has its own element, and no other program uses it while this one runs.
            unsafe { (*counter).unheld += 1 }
        }
        if is_unheld || action == Action::Corrupt && !parked.packet.has_data() {
            frame.hand_over(thorough(parked.way));
            return None;
        }
    }
    // This comes first, so that a reader never finds a packet in the rule's counter that the table has yet to get.
    count_by_peer_and_port(ruleset, parked, rank);
    let recording = CONTROL.get(0)?.recording != 0;
    let now_ns = count_for_rule(parked, entry, frame.length(), now_ns, recording);
    if recording || LOGS_HITS.load() != 0 {
        report(frame, parked, entry, now_ns, recording);
    }
    if action != Action::Drop {
        park_entry(entry);
        // The tail call ends this program. It returns only if the program for the action is missing.
        frame.hand_over(action as u32);
        observe(DatapathEvent::Unanswered);
    }
    Some(PacketVerdict::Drop(parked.way))
}

/// Returns whether a process is running that holds the packets of this rule.
#[inline(always)]
fn is_held(counter: u32) -> bool {
    HELD_UNTIL.get(counter).is_some_and(|&until_ns| clock::now_ns() < until_ns)
}

/// The result of the first check of a packet.
#[repr(u64)]
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Look {
    /// No rule concerns the packet. This is the result for nearly every packet.
    Passes = 0,
    /// A rule may concern the packet, and it is parked.
    Parked = 1,
    /// The packet could not be parsed.
    Unparsed = 2,
    /// The ruleset needs the thorough program.
    Thorough = 3,
}

type Decoded = Result<Option<Packet>, Malformed>;

/// Decodes a packet, and parks it if rules match its ports.
#[inline(always)]
pub(super) fn look<F: Frame, const THOROUGH: bool>(
    frame: &F,
    way: Way,
    decode: impl FnOnce(&F) -> Decoded,
) -> u64 {
    try_look::<F, THOROUGH>(frame, way, decode).unwrap_or(Look::Passes) as u64
}

/// Returns the bank that packets use now. Reads the clock only while the datapath is joined.
#[inline(always)]
fn visible_bank() -> Option<u32> {
    let bank = CONTROL.get(0)?.bank;
    let changed = bank & JOINED != 0 && has_started(*STARTS_AT.get(0)?, clock::now_ns());
    Some((bank ^ u32::from(changed)) & 1)
}

/// Notes which bank packets use now, for the process that prepared a cut for a given moment.
#[inline(always)]
pub(crate) fn note_visible_bank() {
    let before = clock::now_ns();
    let Some(seen) = visible_bank().and_then(|bank| SEEN.get_ptr_mut(bank)) else { return };
    // SAFETY: only the datapath's one timer writes to this element.
    let seen = unsafe { &mut *seen };
    seen.last_ns = before;
    if seen.first_ns == 0 {
        seen.first_ns = clock::now_ns();
    }
}

#[inline(always)]
fn try_look<F: Frame, const THOROUGH: bool>(
    frame: &F,
    way: Way,
    decode: impl FnOnce(&F) -> Decoded,
) -> Option<Look> {
    let bank = visible_bank()?;
    let ruleset = RULESETS.get(bank)?;
    if !THOROUGH && ruleset.is_thorough != 0 {
        return Some(Look::Thorough);
    }
    let packet = match decode(frame) {
        Ok(packet) => packet?,
        Err(Malformed) => return Some(Look::Unparsed),
    };
    let mut candidates = first_look(ruleset, &packet, way);
    if THOROUGH && packet.later_fragment {
        candidates = candidates.or(&ruleset.hold_by_port);
    }
    if candidates.is_empty() {
        if packet.later_fragment {
            observe(DatapathEvent::FragmentPassed);
        }
        return None;
    }
    park(frame, packet, candidates, way, bank).map(|()| Look::Parked)
}

/// Parks a frame of ARP or neighbour discovery, if a rule pulls a cable.
#[inline(always)]
pub(super) fn look_for_neighbours(frame: &impl Bytes, way: Way) -> Option<Look> {
    let bank = visible_bank()?;
    let rules = &RULESETS.get(bank)?.neighbours;
    if rules.is_empty() {
        return None;
    }
    park_neighbours(&neighbour::ends(frame)?, rules, way, bank).map(|()| Look::Parked)
}

/// Stands for "no rule decides". A separate BPF function can return only one number.
const NO_RULE: usize = MAX_RULES;
/// Stands for "a narrowed rule may decide".
const ASK_THE_NARROWED: usize = MAX_RULES + 1;

/// Returns the rank of the rule that decides, or one of the two numbers above.
#[inline(always)]
fn rank(ruleset: &Ruleset, parked: &Parked, point: HookPoint, now_ns: u64) -> usize {
    let lookups = Lookups::<false> { parked, point };
    match judge(ruleset, &parked.candidates, &parked.packet, point, now_ns, &lookups) {
        RuleMatch::None => NO_RULE,
        RuleMatch::Rule(rank) => rank,
        RuleMatch::Narrowed => ASK_THE_NARROWED,
    }
}

/// Returns the same, but also checks narrowed rules. It is a separate function, to save stack.
#[inline(never)]
fn narrowed_rank<const COUNTS: bool>(
    ruleset: &Ruleset,
    parked: &Parked,
    point: HookPoint,
    now_ns: u64,
) -> usize {
    let lookups = Lookups::<COUNTS> { parked, point };
    let rank = first_that_hits(ruleset, &parked.candidates, &parked.packet, point, now_ns, &lookups);
    rank.unwrap_or(NO_RULE)
}

/// The map look-ups that some rules need.
struct Lookups<'a, const COUNTS: bool> {
    parked: &'a Parked,
    point: HookPoint,
}

impl<const COUNTS: bool> Surroundings for Lookups<'_, COUNTS> {
    #[inline(always)]
    fn peer_rules(&self) -> RuleMask {
        let key = Key::new(
            PEER_KEY_BANK_BITS + 128,
            PeerKey { bank: self.parked.bank, address: *self.parked.peer() },
        );
        PEERS.get(&key).copied().unwrap_or(RuleMask::EMPTY)
    }

    #[inline(always)]
    fn address_rules(&self) -> RuleMask {
        let key = Key::new(
            PEER_KEY_BANK_BITS + 128,
            PeerKey { bank: self.parked.bank | OWN_ADDRESSES, address: *self.parked.ends().0 },
        );
        PEERS.get(&key).copied().unwrap_or(RuleMask::EMPTY)
    }

    #[inline(always)]
    fn interface_rules(&self) -> RuleMask {
        let key = InterfaceKey { bank: self.parked.bank, ifindex: self.point.ifindex };
        // SAFETY: user space changes a bank only while no packet uses it.
        unsafe { INTERFACES.get(&key) }.copied().unwrap_or(RuleMask::EMPTY)
    }

    #[inline(always)]
    fn hits(&self, rank: usize, now_ns: u64) -> bool {
        narrowed_rule_hits::<COUNTS>(rank, now_ns)
    }
}

/// Adds a hit to its rule's counter. Returns its time.
#[inline(always)]
fn count_for_rule(parked: &Parked, entry: Entry, bytes: usize, tick_ns: u64, recording: bool) -> u64 {
    let Some(counter) = COUNTERS.get_ptr_mut(entry.counter) else { return tick_ns };
    // SAFETY: each processor has its own element, and no other program uses it while this one runs.
    let counter = unsafe { &mut *counter };
    counter.packets += 1;
    counter.bytes += bytes as u64;
    let highest = max(parked.packet.source_port, parked.packet.destination_port);
    if highest >= FIRST_OBSERVER_PORT && parked.packet.protocol == protocol::TCP {
        counter.of_observers += 1;
    }
    // The first hit and reported hits get an exact time. For others, the time of the tick is enough.
    let now_ns = if recording || counter.first_ns == 0 { clock::now_ns() } else { tick_ns };
    if counter.first_ns == 0 {
        counter.first_ns = now_ns;
    }
    // The time of the tick may be earlier than the exact time of the first hit.
    counter.last_ns = max(now_ns, counter.first_ns);
    now_ns
}

/// Logs a hit, and reports it if a process reads the reports. It is a separate function, to save stack.
#[inline(never)]
fn report<F: Frame>(frame: &F, parked: &Parked, entry: Entry, now_ns: u64, recording: bool) {
    // Without `black_box`, the compiler would subtract the packet's pointers in 32 bits, which the verifier refuses.
    let bytes = black_box(frame.length());
    let packet = &parked.packet;
    debug!(
        frame.context(),
        "counter {} action {} protocol {} ports {} > {}",
        entry.counter,
        entry.action,
        packet.protocol,
        packet.source_port,
        packet.destination_port
    );
    if !recording {
        return;
    }
    let Some(mut slot) = HITS.reserve::<Hit>(0) else {
        observe(DatapathEvent::HitUntold);
        return;
    };
    slot.write(Hit {
        boot_ns: now_ns,
        source: parked.source,
        destination: parked.destination,
        source_port: packet.source_port,
        destination_port: packet.destination_port,
        counter: entry.counter,
        bytes: bytes as u32,
        protocol: packet.protocol,
        tcp_flags: packet.tcp_flags,
        action: entry.action,
        way: parked.way as u8,
    });
    slot.submit(0);
}

#[inline(always)]
pub(super) fn observe(what: DatapathEvent) {
    if let Some(count) = OBSERVED.get_ptr_mut(what as u32) {
        // SAFETY: each processor has its own element, and no other program uses it while this one runs.
        unsafe { *count += 1 }
    }
}
