//! A primary that stayed writable without the leader key, because Patroni demotes no node in maintenance mode.

use crate::{
    causes::{Cause, Run, Subject, lasted},
    patroni::{leader_key::is_paused, log},
};
use netsplit_base::clock::BootInstant;
use netsplit_history::{WRITE_PAUSE, patroni::Decision};
use netsplit_protocol::events::{Event, EventKind, LeaderKey, Watched};

pub(crate) fn kept_the_primary(run: &Run<'_>) -> Option<Cause> {
    Some(describe(&PrimaryWithoutKey::find(run)?, run))
}

/// A primary whose leader key went away in maintenance mode, and that stayed writable.
struct PrimaryWithoutKey<'r> {
    node: &'r str,
    /// The first event without the key.
    gone: &'r Event,
    /// The last moment of which all that is known.
    until: BootInstant,
    /// Whether a cut was reverted at that moment, with the key still gone.
    lasts_to_the_revert: bool,
}

impl<'r> PrimaryWithoutKey<'r> {
    fn find(run: &Run<'r>) -> Option<Self> {
        let keys: Vec<_> = run.all::<Option<LeaderKey>>().collect();
        for (place, pair) in keys.windows(2).enumerate() {
            let [(_, Some(key)), (gone, None)] = *pair else { continue };
            let back = keys[place + 1..].iter().find(|(_, key)| key.is_some());
            let back = back.map_or(run.evidence.end, |(event, _)| event.boot_ns);
            let ends_of_cuts = run.history.cuts.iter().map(|(_, end)| *end);
            let revert = ends_of_cuts.filter(|end| (gone.boot_ns..=back).contains(end)).max();
            let primary = Self {
                node: &key.holder,
                gone,
                until: revert.unwrap_or(back),
                lasts_to_the_revert: revert.is_some(),
            };
            if gone.boot_ns >= run.zero.at && primary.is_kept_by_maintenance(run) {
                return Some(primary);
            }
        }
        None
    }

    fn is_kept_by_maintenance(&self, run: &Run<'_>) -> bool {
        let from = self.gone.boot_ns;
        let sources = [Watched::Store, Watched::State(self.node.to_owned())];
        self.until.since(from) >= WRITE_PAUSE
            && is_paused(run, from)
            && is_paused(run, self.until)
            && run.evidence.coverage.hiding(&sources, from, self.until).is_none()
            && !run.is_patroni_away(self.node, from)
            && !self.has_used_failsafe(run)
            && self.stays_writable(run)
    }

    fn has_used_failsafe(&self, run: &Run<'_>) -> bool {
        let time = self.gone.boot_ns..self.until;
        log(run).any(|line| time.contains(&line.at()) && line.decision() == Some(Decision::FailsafeHolds))
    }

    fn stays_writable(&self, run: &Run<'_>) -> bool {
        let mut view = run.view(self.gone.boot_ns);
        let time = self.gone.boot_ns..self.until;
        let changes = run.evidence.events.iter().filter(|event| event.kind() == EventKind::Inside);
        for event in changes.filter(|event| time.contains(&event.boot_ns)) {
            if !view.writable().iter().any(|node| node == self.node) {
                return false;
            }
            view.take(event);
        }
        view.writable().iter().any(|node| node == self.node)
    }
}

fn describe(primary: &PrimaryWithoutKey<'_>, run: &Run<'_>) -> Cause {
    let PrimaryWithoutKey { node, gone, until, .. } = *primary;
    let length = lasted(gone.boot_ns, until);
    let what = if primary.lasts_to_the_revert {
        format!("The leader key had been gone for {length} when the cut was reverted.")
    } else {
        format!("The leader key was gone for {length}, from {} on.", run.when(gone.boot_ns))
    };
    let because =
        format!("Maintenance mode kept {node} writable without it: Patroni demotes no primary in that mode.");
    let events = vec![run.witness(gone, format!("the leader key of {node} is gone"))];
    Cause::new("maintenance-kept-primary", Subject::Outage, what, because, events)
        .holding(&[node], gone.boot_ns..until)
}
