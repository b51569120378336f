//! Waits for the hosts that their watchdog or the cluster may have reset.

use std::time::Duration;

use super::{
    attempt::{Attempt, EarlyEnd},
    live::RunNotice,
};
use netsplit_base::{clock::BootInstant, errors::in_a_line};
use netsplit_protocol::agent::{RefusalReason, Refused};

/// How long a host may take to boot after its watchdog has reset it. The firmware of a server may need ten minutes.
const LONGEST_BOOT: Duration = Duration::from_mins(15);

impl Attempt<'_> {
    /// Calls `ask` until nothing fails. It returns what failed, each with the reason. Only a host that may have been reset is asked again,
    /// and only if the run `waits`.
    ///
    /// A cluster that fences may leave a host off. The run then goes on without it, and this returns what has failed.
    pub(super) fn until_booted(
        &mut self,
        waits: bool,
        mut ask: impl FnMut(&mut Self) -> Vec<(String, Refused)>,
    ) -> Result<Option<String>, EarlyEnd> {
        let patience = if self.has_given_up_a_host { Duration::ZERO } else { self.time_for_a_boot() };
        let deadline = BootInstant::now() + patience;
        let mut said = String::new();
        loop {
            let failed = ask(self);
            self.has_given_up_a_host = false;
            let Some((_, refused)) = failed.first() else { return Ok(None) };
            let all: Vec<_> =
                failed.iter().map(|(what, refused)| format!("{what}: {}", in_a_line(refused))).collect();
            if !waits || failed.iter().any(|(_, refused)| refused.reason != RefusalReason::Reset) {
                return Err(EarlyEnd::Failed(all.join("; ")));
            }
            if BootInstant::now() >= deadline {
                self.has_given_up_a_host = true;
                let all = all.join("; ");
                return if self.inventory.is_fencing() { Ok(Some(all)) } else { Err(EarlyEnd::Failed(all)) };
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
        self.time_for_recovery().unwrap_or(self.inventory.failover())
    }
}
