//! Looks during a cut for interfaces on which it is not in force.

use std::{
    convert::Infallible,
    sync::mpsc::{Receiver, RecvTimeoutError},
    thread,
    time::{Duration, Instant},
};

use netsplit_base::clock::BootInstant;
use netsplit_protocol::{cut::CutStatus, events::Unenforced};

/// The pause between two looks is a hundred times as long as a look, within these limits.
const PAUSES: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(5));

/// How long a finding must last. Hooks are missing for a moment while another cut is applied, or an interface is deleted.
const LASTING: Duration = Duration::from_millis(100);

/// How long before the end of the lease the last look begins.
const LAST_LOOK: Duration = Duration::from_millis(500);

/// Reads a cut again and again, and reports once each node and interface on which it is not in force. Looks a last time when `stop` is
/// closed, or just before the deadline.
pub fn watch_enforcement(
    deadline: BootInstant,
    stop: &Receiver<()>,
    read: impl Fn() -> Vec<CutStatus>,
    report: impl FnMut(&str, &Unenforced),
) {
    let Ok(()) = try_watch_enforcement(deadline, stop, || Ok::<_, Infallible>(read()), report);
}

/// Does the same, and fails if the last look failed. Most lapses last or leave a trace, so a later look makes up for a failed one.
pub(crate) fn try_watch_enforcement<E>(
    deadline: BootInstant,
    stop: &Receiver<()>,
    read: impl Fn() -> Result<Vec<CutStatus>, E>,
    mut report: impl FnMut(&str, &Unenforced),
) -> Result<(), E> {
    let look = || -> Result<Vec<_>, E> {
        let places =
            |part: CutStatus| part.unenforced().into_iter().map(move |place| (part.node.clone(), place));
        // A namespace of another cut can vanish while it is read.
        Ok(read().or_else(|_| read())?.into_iter().flat_map(places).collect())
    };
    let (mut reported, mut pause) = (Vec::new(), PAUSES.0);
    loop {
        let left = deadline.since(BootInstant::now()).saturating_sub(LAST_LOOK);
        let is_last = stop.recv_timeout(pause.min(left)) != Err(RecvTimeoutError::Timeout) || left <= pause;
        let began = Instant::now();
        let looked = look().and_then(|mut new| {
            pause = (100 * began.elapsed()).clamp(PAUSES.0, PAUSES.1);
            new.retain(|found| !reported.contains(found));
            if !new.is_empty() {
                thread::sleep(LASTING);
                for found in look()?.into_iter().filter(|found| new.contains(found)) {
                    report(&found.0, &found.1);
                    reported.push(found);
                }
            }
            Ok(())
        });
        if is_last {
            return looked;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::{cell::Cell, sync::mpsc};

    use super::*;
    use netsplit_protocol::cut::{HookKind, HookStatus};

    #[test]
    fn the_look_before_the_deadline_reports_what_lasts_and_concerns_a_rule() {
        let ((_running, stop), is_first, mut found) = (mpsc::channel(), Cell::new(true), Vec::new());
        let read = || {
            let mut hooks =
                vec![HookStatus::open("eth1", HookKind::Xdp), HookStatus::open("eth2", HookKind::TcEgress)];
            hooks.extend(is_first.take().then(|| HookStatus::open("eth3", HookKind::Xdp)));
            vec![CutStatus { hooks, ..CutStatus::sample() }]
        };
        watch_enforcement(BootInstant::now() + LAST_LOOK, &stop, read, |_, it| {
            found.push(it.interface.clone());
        });
        assert_eq!(found, ["eth1"]);
    }

    #[test]
    fn a_last_look_that_fails_twice_is_an_error() {
        for (failures, expected) in [(1, Ok(())), (2, Err("unread"))] {
            let ((_running, stop), reads) = (mpsc::channel(), Cell::new(0));
            let read =
                || if reads.replace(reads.get() + 1) < failures { Err("unread") } else { Ok(Vec::new()) };
            assert_eq!(try_watch_enforcement(BootInstant::now(), &stop, read, |_, _| ()), expected);
        }
    }
}
