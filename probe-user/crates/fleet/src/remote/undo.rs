//! Undoes what actions have changed on a host, also if their agent is gone.

use std::time::Duration;

use super::Connection;
use crate::{change::UndoableChange, session::Order};
use netsplit_base::{errors::in_a_line, shell, threads::lock};
use netsplit_protocol::{
    agent::{
        ActionOutcome, ActionRequest, LinkChange, LinkRequest, Operation, PutBack, RefusalReason, Refused,
        Request, UndoScript,
    },
    events::LeftBehind,
};
use netsplit_spec::cluster::{Inventory, Server};

/// How long a server may take to start again at the end of a run.
const START: Duration = Duration::from_secs(20);

/// The `undo` of a step that was sent to the host.
pub(super) struct SentScript {
    script: UndoScript,
    /// The host's boot at that time. A reset removes the script's note, but not what the step has written to disk.
    boot: String,
}

impl Connection {
    pub(super) fn remember_script(&self, act: &ActionRequest) {
        if let Some(script) = UndoScript::of(act) {
            let boot = self.session().hello.boot.clone();
            lock(&self.scripts).push(SentScript { script, boot });
        }
    }

    /// Lets the present agent run the `undo` of a step, if that step was sent.
    pub(super) fn undo_script(&self, script: &UndoScript) -> Result<PutBack, Refused> {
        let Some(index) = lock(&self.scripts).iter().rposition(|sent| sent.script == *script) else {
            return Ok(PutBack::default());
        };
        let boot = lock(&self.scripts)[index].boot.clone();
        let undone = self.insist_on(|session| Request::Undo {
            script: script.clone(),
            has_booted: session.hello.boot != boot,
        })?;
        lock(&self.scripts).remove(index);
        Ok(undone)
    }

    /// Undoes what actions changed. If their agent has ended before it could do so, the present one does.
    pub(super) fn put_back(&self) -> PutBack {
        let undone = self.insist::<PutBack>(&Request::PutBack);
        let mut changes = std::mem::take(&mut *lock(&self.changes));
        let mut all = match undone {
            Ok(undone) => {
                changes.retain(|_, is_orphaned| *is_orphaned);
                undone
            }
            // If the host boots, it starts its servers.
            Err(_) if self.is_fenced() => {
                *lock(&self.changes) = changes;
                return PutBack::default();
            }
            Err(refused) if refused.reason == RefusalReason::Reset => {
                // If the host was reset, it starts its servers when it boots. Any host can switch maintenance mode off.
                let servers = changes.extract_if(.., |change, _| *change != UndoableChange::Maintenance);
                *lock(&self.changes) = servers.collect();
                PutBack { unknown: Some(refused), ..PutBack::default() }
            }
            Err(_) => PutBack::default(),
        };
        // Patroni needs its etcd, so it comes later.
        for change in changes.into_keys().rev() {
            match self.undo(change) {
                Ok(done) => all.done.push(done),
                Err(left) => all.failed.push(left),
            }
        }
        all
    }

    /// Undoes what another agent has done: brings a link up, makes a server go on, or starts it.
    fn undo(&self, change: UndoableChange) -> Result<String, LeftBehind> {
        let Order { host, cluster, .. } = &self.order;
        if let UndoableChange::Link(node, interface) = change {
            let operation = Operation::Link(LinkRequest {
                interface,
                change: LinkChange::Up,
                ssh: Vec::new(),
                protect: Vec::new(),
            });
            let act = ActionRequest { node: Some(node.clone()), timeout: START, operation };
            let undone = self.call::<ActionOutcome>(Request::Act(act));
            return undone.map(|outcome| outcome.said).map_err(|refused| LeftBehind {
                what: format!("a link may still be down: {}", in_a_line(&refused)),
                node: Some(node),
                command: format!("netsplit revert --all --on {}", shell::word(host.to_string())),
            });
        }
        let UndoableChange::Server(node, server) = change else {
            // The whole cluster has this mode, so `Fleet` lets any host switch it off.
            let what = format!(
                "maintenance mode may still be on, because the connection to {} was lost",
                host.host_name()
            );
            let scope = cluster.as_ref().map_or_default(|cluster| cluster.scope.as_str());
            return Err(LeftBehind::in_maintenance(what, scope));
        };
        let ask = |operation| {
            let act = ActionRequest { node: Some(node.clone()), timeout: START, operation };
            self.call::<ActionOutcome>(Request::Act(act)).map(|outcome| outcome.said)
        };
        let undone = match ask(Operation::Resume(server)) {
            // Patroni starts PostgreSQL.
            Err(_) if server != Server::Postgres || !self.has_patroni() => ask(Operation::Start(server)),
            resumed => resumed,
        };
        undone.map_err(|refused| LeftBehind {
            what: format!("{server} may still be stopped: {}", in_a_line(&refused)),
            command: match cluster
                .clone()
                .map(Inventory::spelled_out)
                .as_ref()
                .and_then(|cluster| cluster.machine(&node))
            {
                Some(known) if !known.leaves_to_manager(server) => {
                    format!("systemctl restart {}", shell::word(known.unit(server)))
                }
                _ => "pkill -CONT postgres".to_owned(),
            },
            node: Some(node),
        })
    }
}
