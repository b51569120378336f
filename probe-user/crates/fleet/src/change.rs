//! The changes that actions made on a host. A killed agent undoes nothing, so the controller remembers the changes, too.

use netsplit_protocol::agent::{ActionRequest, LinkChange, Operation, PatroniChange, Signal};
use netsplit_spec::cluster::Server;

/// A change that an agent undoes at the end.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum UndoableChange {
    /// A server on this node was stopped or paused.
    Server(String, Server),
    /// Maintenance mode was switched on.
    Maintenance,
    /// A link of this node was taken down: the one with this name, or else the one with the node's address.
    Link(String, Option<String>),
}

impl UndoableChange {
    /// Returns the change that an action makes (`true`) or undoes (`false`); `None` if there is nothing to undo. Patroni starts
    /// PostgreSQL again by itself.
    pub(crate) fn of(act: &ActionRequest, has_patroni: bool) -> Option<(Self, bool)> {
        let (server, made) = match &act.operation {
            Operation::Patroni(request) => {
                let Some(PatroniChange::Maintenance(on)) = request.change else { return None };
                return Some((Self::Maintenance, on));
            }
            Operation::Link(link) if link.change == LinkChange::Rehearsal => return None,
            Operation::Link(link) => {
                return Some((
                    Self::Link(act.node.clone()?, link.interface.clone()),
                    link.change != LinkChange::Up,
                ));
            }
            Operation::PausePostmaster => (Server::Postgres, true),
            Operation::Stop(Server::Postgres) | Operation::Kill { server: Server::Postgres, .. }
                if has_patroni =>
            {
                return None;
            }
            // SIGHUP ends no server.
            Operation::Kill { signal: Signal::Hup, .. } => return None,
            Operation::Stop(server) | Operation::Kill { server, .. } | Operation::Pause(server) => {
                (*server, true)
            }
            Operation::Start(server) | Operation::Resume(server) => (*server, false),
            _ => return None,
        };
        Some((Self::Server(act.node.clone()?, server), made))
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn only_stopping_and_pausing_have_to_be_undone() {
        let on_pg1 = |server, made| Some((UndoableChange::Server("pg1".to_owned(), server), made));
        let kill = |server, signal| Operation::Kill { server, signal };
        for (operation, change) in [
            (Operation::Stop(Server::Patroni), on_pg1(Server::Patroni, true)),
            (Operation::Pause(Server::Postgres), on_pg1(Server::Postgres, true)),
            (kill(Server::Etcd, Signal::Kill), on_pg1(Server::Etcd, true)),
            (Operation::Start(Server::Patroni), on_pg1(Server::Patroni, false)),
            (Operation::Resume(Server::Postgres), on_pg1(Server::Postgres, false)),
            (kill(Server::Patroni, Signal::Hup), None),
            (kill(Server::Postgres, Signal::Kill), None),
            (Operation::Stop(Server::Postgres), None),
            (Operation::Reboot { clean: true, off: Duration::ZERO }, None),
        ] {
            let act = ActionRequest { node: Some("pg1".to_owned()), timeout: Duration::ZERO, operation };
            assert_eq!(UndoableChange::of(&act, true), change, "{act:?}");
        }
    }
}
