//! Tracks TCP connections for the rules with `only_open` or `idle`.

use probe_ebpf::narrow::Connection;
use probe_ebpf::{
    abi::{FlowKey, MAX_RULES},
    decode::tcp_flag::FIN,
    narrow::{Change, Forgetting},
};

use super::{
    maps::{CLOSED, CONNECTIONS, STATES},
    parked::{PARKED, Parked},
};

/// Shows the parked segment to the rule of this rank. Takes the rule from its candidates, unless the connection is forgotten.
///
/// The function is global, so that the verifier checks it only once.
#[unsafe(no_mangle)]
#[inline(never)]
#[expect(clippy::cast_possible_truncation, reason = "`usize` has 64 bits in eBPF")]
pub(super) extern "C" fn netsplit_track(rank: u64, now_ns: u64) -> u64 {
    let Some(parked) = PARKED.get_ptr_mut(0) else { return 0 };
    // SAFETY: each processor has its own element, and no other program uses it while this one runs.
    let parked = unsafe { &mut *parked };
    let rank = rank as usize & (MAX_RULES - 1);
    if parked.packet.has_ports() && is_forgotten(parked, rank, now_ns) == Some(true) {
        return 1;
    }
    parked.candidates.remove(rank);
    0
}

#[inline(always)]
fn is_forgotten(parked: &Parked, rank: usize, now_ns: u64) -> Option<bool> {
    let ruleset = parked.ruleset()?;
    let (sieve, counter) = (&ruleset.sieves[rank], ruleset.entries[rank].counter);
    let (of_source, of_destination) = parked.hashes_of_ends();
    if !sieve.share.hits(of_source, of_destination) {
        return Some(false);
    }
    // A packet on `lo`, or a forwarded one, both arrives and leaves. With the ends in a fixed order, it has one entry.
    let source = (&parked.source, parked.packet.source_port);
    let destination = (&parked.destination, parked.packet.destination_port);
    let (sender, first, second) =
        if of_source < of_destination { (0, source, destination) } else { (1, destination, source) };
    let key = FlowKey {
        since_ns: sieve.since_ns,
        own: *first.0,
        peer: *second.0,
        counter,
        own_port: first.1,
        peer_port: second.1,
        protocol: u32::from(parked.packet.protocol),
        reserved: 0,
    };
    follow(&key, &sieve.forgetting, parked.packet.tcp_flags, sender, now_ns)
}

/// Updates the connection's entry, and returns whether it is forgotten.
#[inline(always)]
fn follow(key: &FlowKey, rule: &Forgetting, tcp_flags: u8, sender: usize, now_ns: u64) -> Option<bool> {
    let state = STATES.get_ptr_mut(key.counter)?;
    let entry = CONNECTIONS.get_ptr_mut(key);
    let mut connection = match entry {
        // SAFETY: the entry's memory stays valid while the program runs.
        Some(entry) => unsafe { *entry },
        None => Connection { last_ns: key.since_ns, ..Connection::default() },
    };
    // SAFETY: the elements of an array never move.
    let may_be_new = || unsafe { (*state).has_overflowed } != 0 || CLOSED.get_ptr(key).is_some();
    let store = |connection: &Connection| {
        if CONNECTIONS.insert(key, connection, 0).is_err() {
            // SAFETY: as above.
            unsafe { (*state).has_overflowed = 1 }
        }
    };
    match (rule.change(&connection, tcp_flags, sender, now_ns), entry) {
        (Change::Begins, _) => {
            store(&Connection { last_ns: now_ns, is_new: 1, has_finished: [0; 2] });
            let _ = CLOSED.remove(key);
        }
        (_, None) if may_be_new() => {}
        (Change::Forgotten, _) => {
            let _ = CONNECTIONS.remove(key);
            return Some(true);
        }
        (Change::Ends, _) => {
            // In this order, another processor finds the connection in one of the two maps.
            if CLOSED.insert(key, 0, 0).is_ok() {
                let _ = CONNECTIONS.remove(key);
            }
        }
        // SAFETY: as for reading the entry. Each end writes only its own FIN.
        (Change::GoesOn, Some(entry)) => note(unsafe { &mut *entry }, tcp_flags, sender, now_ns),
        (Change::GoesOn, None) => {
            note(&mut connection, tcp_flags, sender, now_ns);
            store(&connection);
        }
    }
    Some(false)
}

#[inline(always)]
fn note(connection: &mut Connection, tcp_flags: u8, sender: usize, now_ns: u64) {
    connection.last_ns = now_ns;
    if tcp_flags & FIN == 0 {
        return;
    }
    let [first, second] = &mut connection.has_finished;
    // SAFETY: both are references. Older verifiers refuse the variable offset into the stack that one merged store would have.
    unsafe {
        if sender == 0 { (&raw mut *first).write_volatile(1) } else { (&raw mut *second).write_volatile(2) }
    }
}
