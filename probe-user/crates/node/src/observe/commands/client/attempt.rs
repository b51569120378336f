//! The commands of one write or read, and whether the client had trouble of its own with them.

use std::{cell::RefCell, fmt::Display, time::Duration};

use crate::observe::{
    commands::{
        busy::{Busy, SLOW},
        run,
    },
    gaps::OwnTrouble,
};
use netsplit_base::clock::BootInstant;
use netsplit_host::{Ended, NoResult, Shell};

pub(super) struct Attempt {
    pub(super) begin: BootInstant,
    /// Whether the client runs on the node that it uses. If that place is gone, the node is down.
    is_beside: bool,
    busy: Busy,
    /// The key of the last command in `[system]`, and why that command has no result.
    last: RefCell<(&'static str, Option<NoResult>)>,
    /// What was wrong with the driver.
    of_driver: RefCell<Option<String>>,
}

impl Attempt {
    pub(super) fn new(is_beside: bool) -> Self {
        Self {
            begin: BootInstant::now(),
            is_beside,
            busy: Busy::default(),
            last: RefCell::default(),
            of_driver: RefCell::default(),
        }
    }

    pub(super) async fn run(
        &self,
        key: &'static str,
        shell: Shell,
        text: &str,
        limit: Duration,
    ) -> Result<Ended, NoResult> {
        self.last.replace((key, None));
        let result = run(shell, text, limit, &self.busy).await;
        self.last.replace((key, result.as_ref().err().cloned()));
        result
    }

    /// Notes that the attempt says nothing about the cluster, because of the driver. Returns that in words.
    pub(super) fn blame_driver(&self, why: impl Display) -> String {
        self.of_driver.borrow_mut().insert(format!("`driver` {why}")).clone()
    }

    /// Returns whether the commands have so far been busy for longer than they have waited.
    pub(super) fn is_mostly_busy(&self) -> bool {
        self.busy.prevails()
    }

    /// Reports the client's own trouble as a gap. Returns that trouble if it explains how the attempt ended.
    pub(super) fn end(&self, gaps: &mut OwnTrouble) -> Option<String> {
        let (key, no_result) = self.last.take();
        let slow = format!("`{key}` {SLOW}");
        let trouble = match no_result {
            Some(NoResult::NoPlace(_)) if self.is_beside => None,
            Some(why @ (NoResult::Unusable(_) | NoResult::NoPlace(_))) => Some(format!("`{key}` {why}")),
            Some(NoResult::Late(_)) if self.is_mostly_busy() => Some(slow.clone()),
            _ => (self.busy.is_too_slow() && self.is_mostly_busy()).then(|| slow.clone()),
        };
        let trouble = trouble.or(self.of_driver.take());
        let words = |trouble: &String| format!("shows nothing, because {trouble}");
        gaps.attempted(self.begin, trouble.as_ref().map(words).as_deref());
        if trouble.is_none() && self.busy.is_too_slow() {
            // The tool was slow to start, and then waited for the cluster.
            let busy = u64::try_from(self.busy.time().as_nanos()).unwrap_or_default();
            gaps.between(self.begin, BootInstant { ns: self.begin.ns + busy }, &words(&slow));
        }
        trouble
    }
}
