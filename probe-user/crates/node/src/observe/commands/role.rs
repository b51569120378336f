//! Asks each node for its role, by the system's command `role`.

use std::{
    collections::BTreeMap,
    mem::discriminant,
    sync::{Arc, Mutex},
    time::Duration,
};

use tokio::time::sleep;

use super::observe;
use crate::observe::subject::{Reporter, Subject, poll};
use netsplit_base::{
    clock::BootInstant,
    threads::{at_once, lock},
};
use netsplit_host::{Ended, NoResult, Process, Shell, is_here, last_line};
use netsplit_protocol::events::{NodeRole, Source, Trouble};
use netsplit_spec::cluster::{Inventory, Node, Server};

/// A command that has not answered after this time may wait for a server that is paused.
const PAUSED: Duration = Duration::from_millis(500);

/// The pause after the role `none`. Most nodes have it for most groups, and it hardly ever changes.
const WITHOUT_DATA: Duration = Duration::from_secs(1);

/// How often a role that has just become unknown is asked again before the next period. A lab's loss of power kills all commands of a node
/// for a moment, and a whole period can be a gap that makes the split brain unknown.
const FURTHER_LOOKS: usize = 3;
const BEFORE_FURTHER_LOOK: Duration = Duration::from_millis(100);

/// The exit codes of `timeout` when its time is over, and of a command that SIGKILL or SIGTERM has ended.
const CUT_SHORT: [i32; 3] = [124, 137, 143];

/// The last role of each node on this host. The clients beside the nodes read it.
pub(crate) type SharedRoles = Arc<Mutex<BTreeMap<String, NodeRole>>>;

/// The observer of one node's role.
pub(crate) struct RoleObserver {
    node: Node,
    shell: Shell,
    command: String,
    timeout: Duration,
    period: Duration,
    shared: SharedRoles,
    state: Subject<NodeRole>,
    trouble: Subject<Trouble>,
}

impl RoleObserver {
    /// Returns `None` if the system has no `role`.
    pub(crate) fn new(
        reporter: &Reporter,
        cluster: &Inventory,
        node: &Node,
        shared: &SharedRoles,
    ) -> Option<Self> {
        let system = cluster.system.as_ref()?;
        Some(Self {
            command: system.role.clone()?,
            node: node.clone(),
            shell: Shell::on(cluster, node),
            timeout: system.patience(),
            period: 2 * system.every(),
            shared: Arc::clone(shared),
            state: reporter.subject(Some(&node.name), Source::System),
            trouble: reporter.trouble(Some(&node.name), Source::System),
        })
    }

    pub(crate) async fn run(mut self) {
        poll(self.period, async || self.watch_once().await).await;
    }

    async fn watch_once(&mut self) {
        let was_up = lock(&self.shared).get(&self.node.name).is_some_and(NodeRole::is_up);
        let mut role = self.look(was_up).await;
        for _ in 0..FURTHER_LOOKS {
            if !was_up || !matches!(role, NodeRole::Unknown(_)) {
                break;
            }
            sleep(BEFORE_FURTHER_LOOK).await;
            role = self.look(false).await;
        }
        if role == NodeRole::WithoutData {
            sleep(WITHOUT_DATA).await;
        }
    }

    /// Asks for the role, and reports it if it has changed.
    async fn look(&mut self, was_up: bool) -> NodeRole {
        let began = BootInstant::now();
        let mut role = self.ask().await;
        // A tool can fail once although its server is well.
        if was_up && matches!(role, NodeRole::Down(_)) {
            role = self.ask().await;
        }
        let before = lock(&self.shared).insert(self.node.name.clone(), role.clone());
        // A message can have a time or a port in it, and so differ each time.
        if before.is_none_or(|before| discriminant(&before) != discriminant(&role)) {
            if let NodeRole::Unknown(why) = &role {
                self.trouble.saw(format!("the role is unknown: {why}"));
                self.state.saw_at(began, role.clone());
            } else {
                self.state.saw(role.clone());
            }
        }
        role
    }

    async fn ask(&self) -> NodeRole {
        let is_paused = async {
            loop {
                sleep(PAUSED).await;
                if let Some(server) = paused(&self.node) {
                    return server;
                }
            }
        };
        tokio::select! {
            result = observe(&self.shell, &self.command, self.timeout) => role_in(result, &self.node),
            server = is_paused => NodeRole::Down(format!("{server} is paused")),
        }
    }
}

/// Asks all nodes that this process can enter, once and at the same time.
pub(crate) fn node_roles(cluster: &Inventory) -> BTreeMap<String, NodeRole> {
    let Some(system) = &cluster.system else { return BTreeMap::new() };
    let here = cluster.nodes.iter().filter(|node| is_here(&node.transport));
    let ask = |node: &Node| Some((node.name.clone(), node_role(cluster, node, system.patience())?));
    at_once(here, ask).into_iter().flatten().collect()
}

/// Asks one node once. Returns `None` if the system has no `role`.
pub fn node_role(cluster: &Inventory, node: &Node, patience: Duration) -> Option<NodeRole> {
    let command = cluster.system.as_ref()?.role.as_ref()?;
    Some(role_in(Shell::on(cluster, node).run(command, patience, &|| false), node))
}

fn role_in(result: Result<Ended, NoResult>, node: &Node) -> NodeRole {
    let ended = match result {
        Ok(ended) if CUT_SHORT.contains(&ended.code) => {
            return paused(node).map_or_else(
                || NodeRole::Unknown(format!("`role` did not end by itself: {}", ended.why())),
                |server| NodeRole::Down(format!("{server} is paused")),
            );
        }
        Ok(ended) => ended,
        Err(NoResult::NoPlace(why)) => return NodeRole::Down(why),
        Err(NoResult::Late(_)) if let Some(server) = paused(node) => {
            return NodeRole::Down(format!("{server} is paused"));
        }
        Err(why) => return NodeRole::Unknown(format!("`role` {why}")),
    };
    match ended.stdout.trim().to_ascii_lowercase().as_str() {
        "leader" => NodeRole::Leader,
        "follower" => NodeRole::Follower,
        "peer" => NodeRole::Peer,
        "none" => NodeRole::WithoutData,
        _ if ended.code != 0 => NodeRole::Down(ended.why()),
        "" if ended.said.is_empty() => NodeRole::Down("`role` names no role".to_owned()),
        "down" if ended.said.is_empty() => NodeRole::Down("`role` says so".to_owned()),
        "" | "down" => NodeRole::Down(ended.said),
        _ => {
            let printed = last_line(&ended.stdout.split_whitespace().collect::<Vec<_>>().join(" "));
            NodeRole::Unknown(format!(
                "`role` printed `{printed}`, and not `leader`, `follower`, `peer` or `none`"
            ))
        }
    }
}

/// Returns a server of the node that a signal has stopped. That explains a command that hangs.
fn paused(node: &Node) -> Option<Server> {
    let mut servers = node.server.keys().map(|name| Server::named(*name));
    servers.find(|server| Process::of(*server, node).is_ok_and(|process| process.is_paused()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observe::fakes;
    use netsplit_spec::cluster::Target;

    #[test]
    fn a_failure_is_down_and_nonsense_is_unknown() {
        let node = Node::new("a", Target::Local, [127, 0, 0, 1].into());
        let ended = |code, stdout: &str, said: &str| {
            Ok(Ended { code, stdout: stdout.to_owned(), said: said.to_owned() })
        };
        for (result, expected) in [
            (ended(0, " Leader\r\n", ""), "leader"),
            (ended(0, "follower\n", "a warning"), "follower"),
            (ended(1, "no server", ""), "down: no server (exit code 1)"),
            (ended(124, "", ""), "unknown: `role` did not end by itself: exit code 124"),
            (ended(0, "", "refused"), "down: refused"),
            (
                ended(0, "master\n42\n", ""),
                "unknown: `role` printed `master 42`, and not `leader`, `follower`, `peer` or `none`",
            ),
            (Err(NoResult::Late(Duration::from_secs(2))), "unknown: `role` did not end within 2 s"),
            (Err(NoResult::Unusable("x: not found".to_owned())), "unknown: `role` cannot run: x: not found"),
        ] {
            assert_eq!(role_in(result, &node).to_string(), expected);
        }
    }

    #[tokio::test]
    async fn a_look_that_was_killed_is_repeated_before_the_next_period() {
        let folder = tempfile::tempdir().unwrap();
        let script =
            "echo >>looks; case $(wc -l <looks) in 1) echo leader ;; 2 | 3) exit 137 ;; *) echo down ;; esac";
        let cluster = fakes::system(&format!("role = 'cd {}; {script}'", folder.path().display()));
        let (reporter, events) = fakes::reporter();
        let mut observer =
            RoleObserver::new(&reporter, &cluster, &cluster.nodes[0], &SharedRoles::default()).unwrap();
        observer.watch_once().await;
        observer.watch_once().await;
        let roles: Vec<NodeRole> = events.try_iter().filter_map(|event| event.after().cloned()).collect();
        assert!(
            matches!(roles[..], [NodeRole::Leader, NodeRole::Unknown(_), NodeRole::Down(_)]),
            "{roles:?}"
        );
    }

    #[tokio::test]
    async fn a_role_without_an_answer_is_unknown_from_the_beginning_of_the_look() {
        let limit = Duration::from_secs(4);
        let unknown_for = async |command: &str| {
            let ((reporter, events), cluster) =
                (fakes::reporter(), fakes::system(&format!("role = '{command}'")));
            let observer = RoleObserver::new(&reporter, &cluster, &cluster.nodes[0], &SharedRoles::default());
            let events = tokio::select! {
                () = RoleObserver { timeout: limit, ..observer.unwrap() }.run() => unreachable!("it goes on forever"),
                events = fakes::next_events(&events) => events,
            };
            let role = events.last().unwrap();
            assert!(matches!(role.after(), Some(NodeRole::Unknown(_))), "{role:?}");
            BootInstant::now().since(role.boot_ns)
        };
        let (hung, slow) =
            tokio::join!(unknown_for("sleep 60"), unknown_for("timeout 3 yes >/dev/null; exit 1"));
        assert!(hung >= limit && slow >= Duration::from_secs(3), "{hung:?} {slow:?}");
    }
}
