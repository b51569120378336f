//! The start of a cut at a moment, and the measurement of when packets met it.

use std::{
    convert::Infallible,
    sync::mpsc::{Receiver, RecvTimeoutError, Sender},
    time::Duration,
};

use crate::backend::{CutError, PreparedNode, RealTimePriority};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::cut::InForce;

/// The longest time until the start. The nodes are locked until then.
const MOST_AHEAD: Duration = Duration::from_mins(1);

/// When the kernel checks whether the cut has started: how long before the start, and how many times. The first check is for hosts that
/// share a processor and are late for the other checks. The number of checks is limited, because the interrupts of many hosts would
/// otherwise stop a processor.
const LOOKS: [(Duration, u16); 2] = [(Duration::from_millis(100), 1), (Duration::from_millis(5), 300)];

/// How long after the start it is certain that the kernel has checked.
const TAIL: Duration = Duration::from_micros(100);

/// The moment at which a cut starts. `None` means immediately.
pub(super) type Start = Option<BootInstant>;

/// The controller of a cut, as the thread that applies the cut sees it.
pub(super) struct Controller {
    pub(super) start: Receiver<Start>,
    pub(super) wanted: Receiver<Infallible>,
    pub(super) steps: Sender<()>,
}

impl Controller {
    /// Reports that a step is done.
    pub(super) fn report(&self) {
        // If the channel is closed, the cut was abandoned. The next wait shows it.
        let _ = self.steps.send(());
    }

    /// Waits for the start of the cut. Returns `None` if the controller abandons it.
    pub(super) fn start(&self) -> Option<Start> {
        self.start.recv().ok()
    }

    /// Waits this long. Returns false at once if the controller abandons the cut.
    pub(super) fn wants_it_for(&self, time: Duration) -> bool {
        matches!(self.wanted.recv_timeout(time), Err(RecvTimeoutError::Timeout))
    }
}

/// Arms joined nodes for a moment. Returns an error if the moment came before all were armed.
pub(super) fn arm(ready: &mut [Box<dyn PreparedNode + '_>], at: BootInstant) -> Result<(), CutError> {
    let check = || {
        let ahead = at.since(BootInstant::now());
        if ahead.is_zero() || ahead > MOST_AHEAD { Err(CutError::Moment) } else { Ok(()) }
    };
    // A cut that is armed for a moment in the past would be in force at once.
    check()?;
    ready.iter_mut().try_for_each(|prepared| prepared.arm(at))?;
    check()
}

/// Waits for the moment for which the nodes are armed. Returns false if the controller abandons the cut.
pub(super) fn wait(ready: &[Box<dyn PreparedNode + '_>], start: Start, controller: &Controller) -> bool {
    let Some(at) = start else { return true };
    controller.report();
    let _priority = RealTimePriority::raise().inspect_err(|error| {
        tracing::debug!(%error, "no real-time priority; the start is measured less exactly");
    });
    for (before, times) in LOOKS {
        if !controller.wants_it_for(at.since(BootInstant::now()).saturating_sub(before)) {
            return false;
        }
        for prepared in ready {
            prepared.look(times);
        }
    }
    controller.wants_it_for(at.since(BootInstant::now()) + TAIL)
}

/// Commits all nodes, and returns when the cut came into force on them.
pub(super) fn commit(ready: &mut [Box<dyn PreparedNode + '_>]) -> Result<Option<InForce>, CutError> {
    let after = BootInstant::now();
    ready.iter_mut().try_for_each(|prepared| prepared.commit())?;
    let committed = InForce { after, before: BootInstant::now() };
    Ok(ready.iter().map(|prepared| prepared.started(committed)).reduce(InForce::and))
}
