//! A client that writes or reads by the system's commands.
//!
//! It behaves as an application with a list of nodes: it stays with a node while that works, and else takes the next one. The client beside a
//! node has only this node. A driver chooses its node itself.

mod attempt;
mod nodes;
#[cfg(test)]
mod tests;

use std::{cell::Cell, pin::pin, sync::Arc, time::Duration};

use tokio::time::sleep;

use super::{
    SharedRoles,
    driver::{Answer, Driver, NoAnswer},
    read,
    writable::Writability,
};
use crate::observe::{
    Client, ENDED_FIRST, Operations, Reporter, StopSignal, Subject, limit, timeout, unless_stopped, work,
};
use attempt::Attempt;
use netsplit_base::{clock::BootInstant, threads::lock};
use netsplit_host::{Ended, NoResult, Shell, address_now, last_line};
use netsplit_protocol::events::{
    ClientReady, ClientWrite, NodeRole, Rows, Source, Trouble, Writable, WriteOutcome, WritesTo,
};
use netsplit_spec::{
    clients::{APP, ClientOrder, ClientPlan, Does, Route},
    cluster::{Inventory, Node},
    document::Patience,
    system::{RunNumber, System},
};
use nodes::{Connection, usable_nodes};

/// The pause after a failure.
const BACK_OFF: Duration = Duration::from_millis(200);

/// The time between two reads, and between two writes to a node that does not lead.
const SLOW_PACE: Duration = Duration::from_secs(1);

/// The time between two writes of an application's driver. It shows a stall of 100 ms.
const DRIVER_PACE: Duration = Duration::from_millis(25);

/// The pause before a driver starts again. A gap of this length makes the figures bounds, so no crash stays unnoticed.
const RESTART: Duration = Duration::from_secs(2);

/// A node whose write has waited this long no longer counts as writable, unless the write is acknowledged after all.
const STALL: Duration = Duration::from_secs(1);

/// The time limit for `prepare` and for `clean`.
const CHORE: Duration = Duration::from_secs(10);

/// How many rows a client can write before its numbers meet those of the next agent on its host.
const ROWS_OF_AN_AGENT: u64 = 1_000_000;

pub(crate) struct CommandClient {
    plan: ClientPlan,
    system: System,
    run: RunNumber,
    /// The names of all clients of the run, and this one's place among them.
    clients: (Vec<String>, usize),
    /// The nodes that it can use, each with the shell for commands about it.
    nodes: Vec<(Node, Shell)>,
    current: usize,
    /// For a client beside a node: the roles that this host sees.
    roles: Option<SharedRoles>,
    /// For a client that sends its operations to one node after the other: the roles that show which nodes have no data.
    choice: Option<SharedRoles>,
    /// Whether an earlier agent has run this client.
    is_resumed: bool,
    writable: Writability,
    /// Whether one of its writes was acknowledged.
    has_written: bool,
    /// Whether the node that it is beside had no data when it last said its role.
    is_idle: bool,
    driver: Option<Driver>,
    /// Whether the next write has to start the driver while the run measures.
    starts_late: Cell<bool>,
    /// Whether the driver has ended during the last write, or has printed nonsense.
    has_crashed: Cell<bool>,
    /// Whether the driver has ended together with the node that it is beside, as in a power failure.
    awaits_its_node: Cell<bool>,
    writes_to: Subject<WritesTo>,
    operations: Operations,
}

/// How a write has ended, the node that acknowledged it, and the error.
type Written = (WriteOutcome, Option<String>, Option<String>);

impl CommandClient {
    /// `restarts` says how many agents have run this client before. Returns `None` for a client that does not use commands.
    pub(crate) fn new(
        order: &ClientOrder,
        (run, restarts): (RunNumber, u64),
        reporter: &Reporter,
        cluster: &Inventory,
        roles: &SharedRoles,
    ) -> Option<Self> {
        let ClientOrder { plan, route: Route::Commands { node: only, connect, clients } } = order else {
            return None;
        };
        let is_beside = only.is_some();
        let connection = Connection::of(connect.as_deref(), cluster);
        let nodes = usable_nodes(cluster, plan, only.as_deref(), run, connection.value);
        let system = cluster.system.clone()?;
        let (_, first_shell) = nodes.first()?.clone();
        let driver_shell = if is_beside { first_shell } else { first_shell.about_no_node() };
        let place = clients.iter().position(|name| *name == plan.name)?;
        // With `lookup`, the system says where to write.
        let chooses_node = !is_beside && (system.lookup.is_none() || plan.does == Does::Read);
        let session = plan.sessions.first().copied().unwrap_or_default();
        let rows_before = restarts * ROWS_OF_AN_AGENT;
        Some(Self {
            plan: plan.clone(),
            driver: Driver::of(&system, driver_shell),
            starts_late: Cell::new(restarts > 0),
            has_crashed: Cell::new(false),
            awaits_its_node: Cell::new(false),
            is_idle: false,
            writes_to: reporter.optional(None, Source::Client),
            choice: chooses_node.then(|| Arc::clone(roles)),
            is_resumed: restarts > 0,
            system,
            run,
            clients: (clients.clone(), place),
            current: nodes
                .iter()
                .position(|(node, _)| connection.begins_with(node, plan))
                .unwrap_or_default(),
            nodes,
            roles: is_beside.then(|| Arc::clone(roles)),
            writable: Writability::default(),
            has_written: false,
            operations: Operations::new(reporter, &plan.name, session, Arc::new(rows_before.into())),
        })
    }

    /// Writes or reads until it is stopped.
    pub(crate) async fn work(&mut self, stop: StopSignal) {
        let (client, database) = (self.plan.name.clone(), "the cluster".to_owned());
        let ready = ClientReady { client, database, table: self.run.to_string(), made: false, cluster: None };
        self.operations.reporter().send(None, Source::Client, ready);
        work(self, self.period(), stop).await;
        // After a stall of this machine, the last acknowledgement can be much older than any time limit.
        let old = BootInstant::now() - (self.system.every() + 2 * STALL);
        let change = self.writable.ends(ENDED_FIRST, old);
        self.report(change);
    }

    fn period(&self) -> Duration {
        match self.plan.does {
            Does::Read => SLOW_PACE,
            Does::Write if self.driver.is_some() && self.roles.is_none() && self.system.every.is_none() => {
                DRIVER_PACE
            }
            Does::Write => self.system.every(),
        }
    }

    fn limit(&self) -> Duration {
        limit(self.plan.timeout)
    }

    fn attempt(&self) -> Attempt {
        Attempt::new(self.roles.is_some())
    }

    fn next_node(&mut self) {
        self.current = (self.current + 1) % self.nodes.len();
    }

    /// Goes on to the next node that may have data.
    fn skip_witnesses(&mut self) {
        let Some(roles) = self.choice.as_deref().map(lock) else { return };
        let has_data = |place: &usize| roles.get(&self.nodes[*place].0.name) != Some(&NodeRole::WithoutData);
        let mut in_turn = (self.current..self.nodes.len()).chain(0..self.current);
        self.current = in_turn.find(has_data).unwrap_or(self.current);
    }

    /// Returns the role of the node that the client is beside.
    fn role(&self) -> Option<NodeRole> {
        lock(self.roles.as_ref()?).get(&self.nodes[0].0.name).cloned()
    }

    /// Returns the pause before the next write, if it is not the usual one.
    async fn write_next(&mut self, stop: &StopSignal) -> Option<Duration> {
        if self.rests() {
            self.wait_while_following(stop.clone()).await;
            return None;
        }
        let (attempt, row) = (self.attempt(), self.operations.next_row());
        let begin = attempt.begin;
        let mut writable = std::mem::take(&mut self.writable);
        let written = {
            let mut writing = pin!(unless_stopped(stop.clone(), self.write(&attempt, row)));
            loop {
                if let Ok(written) = timeout(STALL, &mut writing).await {
                    break written;
                }
                if !attempt.is_mostly_busy() && !self.has_crashed.get() {
                    self.report(self.role().and_then(|role| writable.stalls(&role)));
                }
            }
        };
        let is_finished = written.is_some();
        let unfinished = || ((WriteOutcome::Unknown, None, Some(ENDED_FIRST.to_owned())), false);
        let ((outcome, node, error), is_looked_up) = written.unwrap_or_else(unfinished);
        let (end, role) = (BootInstant::now(), self.role());
        let is_acknowledged = outcome == WriteOutcome::Acknowledged;
        let follows = matches!(role, Some(NodeRole::Follower | NodeRole::Down(_)));
        // A follower that refuses a write does what it should, unless it has taken writes before.
        self.has_written |= is_acknowledged;
        let counts = !follows || self.has_written;
        let own_trouble = if counts {
            attempt.end(self.operations.own_trouble())
        } else {
            self.operations.attempted(begin, None);
            None
        };
        self.report(role.filter(|_| is_finished).and_then(|role| match &own_trouble {
            Some(why) if !is_acknowledged => writable.is_unseen(why, begin),
            _ => writable.wrote(&role, outcome, [begin, end]),
        }));
        self.writable = writable;
        if let Some(node) = node.as_ref().filter(|_| self.plan.name == APP) {
            self.writes_to.saw_by(Some(node), WritesTo(node.clone()));
        }
        if counts {
            self.operations
                .wrote(node.as_deref(), ClientWrite { error, ..self.operations.write(row, outcome, begin) });
        }
        if !is_acknowledged && !is_looked_up {
            self.next_node();
        }
        if follows {
            self.wait_while_following(stop.clone()).await;
        }
        if self.has_crashed.take() {
            return Some(RESTART);
        }
        // A driver's library has pauses of its own.
        let backs_off = self.driver.is_none() || self.starts_late.get();
        (!is_acknowledged && !follows && backs_off).then_some(BACK_OFF)
    }

    /// Returns whether the client is beside a node that has no data, or that took its driver down. Reports the former as not writable.
    fn rests(&mut self) -> bool {
        let Some(role) = self.role() else { return false };
        if self.awaits_its_node.get() && matches!(role, NodeRole::Down(_)) {
            return true;
        }
        self.awaits_its_node.set(false);
        if role.is_up() {
            self.is_idle = role == NodeRole::WithoutData;
        }
        if self.is_idle {
            self.starts_late.set(true);
            let now = BootInstant::now();
            let change = self.writable.wrote(&role, WriteOutcome::Unknown, [now, now]);
            self.report(change);
        }
        self.is_idle
    }

    /// Returns whether the client is beside a node that is down, or is found to be so in a moment.
    async fn goes_down(&self) -> bool {
        let is_down = async {
            while !matches!(self.role(), Some(NodeRole::Down(_))) {
                sleep(Duration::from_millis(50)).await;
            }
        };
        self.roles.is_some() && timeout(RESTART, is_down).await.is_ok()
    }

    async fn wait_while_following(&self, mut stop: StopSignal) {
        let leads = async {
            while !self.role().is_some_and(|role| role.takes_writes()) {
                sleep(Duration::from_millis(50)).await;
            }
        };
        tokio::select! {
            _ = timeout(SLOW_PACE, leads) => {}
            () = stop.asked() => {}
        }
    }

    fn report(&self, change: Option<(Writable, BootInstant)>) {
        if let Some((state, at)) = change {
            self.operations.reporter().send_at(at, Some(&self.nodes[0].0.name), Source::Client, state);
        }
    }

    /// Also returns whether the current node has said where to write. The client then stays with it, even if the write fails.
    async fn write(&self, attempt: &Attempt, row: u64) -> (Written, bool) {
        if let Some(driver) = &self.driver {
            return (self.write_by(driver, attempt, row).await, true);
        }
        match self.destination(attempt).await {
            Ok((node, shell)) => {
                (self.write_to(attempt, node, shell, row).await, self.system.lookup.is_some())
            }
            Err(why) => ((WriteOutcome::Failed, None, Some(why)), false),
        }
    }

    async fn write_by(&self, driver: &Driver, attempt: &Attempt, row: u64) -> Written {
        let answer = driver.write(self.run.id(self.clients.1, row)).await;
        self.has_crashed.set(matches!(answer, Err(NoAnswer::Ended(_) | NoAnswer::Nonsense { .. })));
        if matches!(answer, Err(NoAnswer::Ended(_))) && self.goes_down().await {
            self.has_crashed.set(false);
            self.awaits_its_node.set(true);
            return (WriteOutcome::Unknown, None, Some("`driver` has ended with its node".to_owned()));
        }
        let has_started = self.starts_late.replace(answer.is_err());
        if has_started && answer.is_ok() && BootInstant::now().since(attempt.begin) > self.period() {
            attempt.blame_driver("had to start");
        }
        match answer {
            Ok(Answer { outcome: WriteOutcome::Acknowledged, words }) => {
                let beside = self.roles.as_ref().map(|_| &self.nodes[0]);
                let node = beside.or_else(|| self.node_at(&words?)).map(|(node, _)| node.name.clone());
                (WriteOutcome::Acknowledged, node, None)
            }
            Ok(Answer { outcome, words }) => (outcome, None, words.or_else(|| Some("no reason".to_owned()))),
            Err(why @ NoAnswer::Start(NoResult::NoPlace(_))) if self.roles.is_some() => {
                (WriteOutcome::Failed, None, Some(format!("`driver` {why}")))
            }
            Err(why) => (WriteOutcome::Unknown, None, Some(attempt.blame_driver(why))),
        }
    }

    /// Returns the node that has this name or address.
    fn node_at(&self, place: &str) -> Option<&(Node, Shell)> {
        self.nodes
            .iter()
            .find(|(node, _)| node.name == place || address_now(node.address).to_string() == place)
    }

    async fn write_to(&self, attempt: &Attempt, node: Option<String>, shell: Shell, row: u64) -> Written {
        let shell = shell.with("NETSPLIT_ID", self.run.id(self.clients.1, row).to_string());
        match attempt
            .run("write", shell, self.system.write.as_deref().unwrap_or("exit 1"), self.limit())
            .await
        {
            Ok(Ended { code: 0, .. }) => (WriteOutcome::Acknowledged, node, None),
            Ok(ended @ Ended { code: 1, .. }) => (WriteOutcome::Failed, None, Some(ended.why())),
            Ok(ended) => (WriteOutcome::Unknown, None, Some(ended.why())),
            Err(why @ NoResult::NoPlace(_)) => (WriteOutcome::Failed, None, Some(format!("`write` {why}"))),
            Err(why) => (WriteOutcome::Unknown, None, Some(format!("`write` {why}"))),
        }
    }

    /// Returns the node to write to, if it is one, and the shell with its address.
    async fn destination(&self, attempt: &Attempt) -> Result<(Option<String>, Shell), String> {
        let (node, shell) = self.nodes[self.current].clone();
        let Some(lookup) = self.system.lookup.as_ref().filter(|_| self.roles.is_none()) else {
            return Ok((Some(node.name), shell));
        };
        let printed = Ended::output(attempt.run("lookup", shell.clone(), lookup, self.limit()).await)
            .map_err(|why| format!("`lookup` {why}"))?;
        let [address] = printed.split_whitespace().collect::<Vec<_>>()[..] else {
            return Err(format!(
                "`lookup` printed `{}`, and not one address",
                last_line(&printed.replace('\n', " "))
            ));
        };
        Ok(self.node_at(address).map_or_else(
            || (None, shell.with("NETSPLIT_ADDRESS", address.to_owned())),
            |(node, shell)| (Some(node.name.clone()), shell.clone()),
        ))
    }

    async fn read_next(&mut self, stop: &StopSignal) -> Option<Duration> {
        let (attempt, (node, shell)) = (self.attempt(), self.nodes[self.current].clone());
        let reading =
            attempt.run("read", shell, self.system.read.as_deref().unwrap_or("exit 1"), self.limit());
        let ids = match unless_stopped(stop.clone(), reading).await? {
            Ok(Ended { code: 0, stdout, .. }) => read::parse(&stdout),
            Ok(failed) => Err(failed.why()),
            Err(why) => Err(format!("`read` {why}")),
        };
        attempt.end(self.operations.own_trouble());
        let rows = ids.map(|ids| Rows::of_run(self.run, &self.clients.0, &ids));
        let answered = rows.is_ok().then_some(node.name);
        self.operations.read(answered.as_deref(), attempt.begin, rows);
        if answered.is_none() {
            self.next_node();
        }
        answered.is_none().then_some(BACK_OFF)
    }

    /// Runs a command about one node after the other, until it succeeds. Tries each node once.
    async fn on_any_node(&mut self, key: &'static str, command: &str) -> Result<(), String> {
        let mut why = String::new();
        for _ in 0..self.nodes.len() {
            self.skip_witnesses();
            let attempt = self.attempt();
            why = match self.destination(&attempt).await {
                Ok((_, shell)) => match Ended::output(attempt.run(key, shell, command, CHORE).await) {
                    Ok(_) => return Ok(()),
                    Err(why) => why,
                },
                Err(why) => format!("did not run: {why}"),
            };
            self.next_node();
        }
        Err(why)
    }
}

impl Client for CommandClient {
    async fn operate(&mut self, stop: &StopSignal) -> Option<Duration> {
        self.skip_witnesses();
        match self.plan.does {
            Does::Write => self.write_next(stop).await,
            Does::Read => self.read_next(stop).await,
        }
    }
}

/// Lets `app` prepare the cluster, and write until `stop`. Then calls `stopped`, and cleans up when the watch ends (`end`).
pub(crate) async fn run_app(
    mut app: CommandClient,
    mut stop: StopSignal,
    stopped: impl FnOnce(),
    mut end: StopSignal,
) {
    let preparing = async {
        let Some(prepare) = app.system.prepare.clone().filter(|_| !app.is_resumed) else { return };
        while let Err(why) = app.on_any_node("prepare", &prepare).await {
            app.operations.complain(&format!("does not write, because `prepare` {why}"));
            sleep(SLOW_PACE).await;
        }
    };
    let is_prepared = tokio::select! {
        () = preparing => true,
        () = stop.asked() => false,
    };
    if is_prepared {
        app.work(stop).await;
    }
    stopped();
    end.asked().await;
    let is_last = is_prepared && !app.operations.reporter().is_handed_over();
    let Some(clean) = app.system.clean.clone().filter(|_| is_last) else { return };
    let limit = end.last_check().clamp(Patience::USUAL, CHORE);
    let cleaned = timeout(limit, app.on_any_node("clean", &clean)).await;
    if let Err(why) = cleaned.unwrap_or_else(|_| Err(NoResult::Late(limit).to_string())) {
        let left = format!("the ids that begin with {} may still be in the cluster: `clean` {why}", app.run);
        app.operations.reporter().send(None, Source::Client, Trouble(left));
    }
}
