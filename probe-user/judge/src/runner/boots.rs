//! Waits for the hosts that their watchdog or the cluster may have reset.

use std::time::Duration;

use super::{
    attempt::{Attempt, EarlyEnd},
    live::RunNotice,
};
use netsplit_model::{
    agent::{RefusalReason, Refused},
    causes::in_a_line,
    clock::BootInstant,
    events::{Environment, Event},
};

/// How long a host may take to boot after its watchdog has reset it. The firmware of a server may need ten minutes.
const LONGEST_BOOT: Duration = Duration::from_mins(15);

impl Attempt<'_> {
    /// Calls `ask` until nothing fails. It returns what failed, each with the reason. Only a host that may have been reset is asked again,
    /// and only if the run `waits`.
    ///
    /// A cluster that fences may leave a host off. The run then goes on without it, and the verdict says what is unknown.
    pub(super) fn until_booted(
        &mut self,
        waits: bool,
        mut ask: impl FnMut(&mut Self) -> Vec<(String, Refused)>,
    ) -> Result<(), EarlyEnd> {
        let mut said = String::new();
        loop {
            let failed = ask(self);
            let Some((_, refused)) = failed.first() else {
                self.silent_since = None;
                return Ok(());
            };
            let may_boot = waits && failed.iter().all(|(_, refused)| refused.reason == RefusalReason::Reset);
            let since = *self.silent_since.get_or_insert_with(BootInstant::now);
            let is_late = BootInstant::now() >= since + self.time_for_a_boot();
            if may_boot && is_late && self.inventory.is_fencing() {
                return Ok(());
            }
            if !may_boot || is_late {
                let failed = failed.iter().map(|(what, refused)| format!("{what}: {}", in_a_line(refused)));
                return Err(EarlyEnd::Failed(failed.collect::<Vec<_>>().join("; ")));
            }
            let why = in_a_line(refused);
            if said != why {
                self.progress.notice(RunNotice::Waiting(&format!("waiting until all hosts answer: {why}")));
                said = why;
            }
            self.nap(self.waits.pause)?;
            self.live.look(self.progress);
        }
    }

    /// With `recovery = "any"`, a cluster that fences only gets the time to report that.
    fn time_for_a_boot(&self) -> Duration {
        if !self.inventory.is_fencing() {
            return LONGEST_BOOT;
        }
        let environment = self.live.events().iter().find_map(Event::after::<Environment>);
        environment.and_then(Environment::recovery).unwrap_or(self.inventory.failover())
    }
}
