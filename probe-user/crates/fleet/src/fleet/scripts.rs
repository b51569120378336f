//! Runs the `undo` of steps. Only the controller knows their order on several hosts.

use super::Fleet;
use netsplit_base::{errors::in_a_line, threads::lock};
use netsplit_protocol::{
    agent::{PutBack, RefusalReason, Refused, Request, TO_THE_END, UndoScript},
    events::LeftBehind,
};
use netsplit_spec::cluster::Target;

impl Fleet {
    pub(super) fn place_of(&self, script: &UndoScript) -> &Target {
        self.machines.get(&script.node).unwrap_or(&Target::Local)
    }

    /// Runs the scripts one after the other, the last one first. Those of a host that boots stay for the next call.
    pub(super) fn undo_scripts(&self) -> PutBack {
        let mut all = PutBack::default();
        let scripts = std::mem::take(&mut *lock(&self.scripts));
        for script in scripts.into_iter().rev() {
            // The connection to the host knows whether it has booted.
            let request = Request::Undo { script: script.clone(), has_booted: false };
            match self.members.of(self.place_of(&script)).and_then(|member| member.ask(request, TO_THE_END)) {
                Ok(undone) => all.join(undone),
                Err(refused) if refused.reason == RefusalReason::Reset => {
                    let cause = all.unknown.take().unwrap_or(refused);
                    let said = format!("`{}` still has to run on {}", script.text, script.node);
                    all.unknown =
                        Some(Refused { reason: RefusalReason::Reset, said, cause: Some(Box::new(cause)) });
                    lock(&self.scripts).insert(0, script);
                }
                Err(refused) => all.failed.push(LeftBehind {
                    what: format!(
                        "it is unknown whether the `undo` of a step has run: {}",
                        in_a_line(&refused)
                    ),
                    node: Some(script.node),
                    command: script.text,
                }),
            }
        }
        all
    }
}
