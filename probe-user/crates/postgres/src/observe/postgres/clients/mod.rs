//! The clients: they write and read numbered rows as applications do, and record every operation.
//!
//! `app` starts with the observers, and makes the run's table. The others join it when the cluster is healthy, and use the same table. The
//! client that has made a table reads it back after the run, and removes it.
//!
//! **Invariant: clients use only the cluster of the inventory.** Each new session proves that before anything else (`own_cluster`).

mod attempt;
mod own_cluster;
mod reader;
mod rows;
mod table;
mod way;
mod writer;

pub(crate) use own_cluster::identity_now;
pub(crate) use own_cluster::{OwnCluster, Unproven};
pub(crate) use rows::Leader;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, atomic::AtomicU64},
    time::Duration,
};

use futures_util::future::{LocalBoxFuture, join_all};

use crate::access::{Access, user_in};
use attempt::Late;
use netsplit_node::observe::{ObserveError, Operations, Reporter, StopSignal};
use netsplit_protocol::{
    agent::{ClientsOrder, Watching},
    events::{ClientReady, Source},
};
use netsplit_spec::{
    clients::{APP, ClientOrder, Counts, Does, NEW_CONNECTIONS, OnTimeout, PATIENT, READER, Route, Session},
    cluster::{Inventory, Target},
};
use reader::Reader;
use rows::ReadBack;
use table::Table;
use way::Way;
use writer::Writer;

/// How many rows a client can write before its numbers meet those of the next agent on its host.
const ROWS_OF_AN_AGENT: u64 = 1_000_000_000;

/// How often `reader` reads before it lets the load balancer choose again.
const READS_PER_SESSION: u64 = 5;

/// The client `app`, before it starts.
pub(crate) struct App {
    writer: Writer,
    read_back: ReadBack,
    watching: Watching,
}

impl App {
    pub(crate) fn new(
        reporter: &Reporter,
        inventory: &Inventory,
        access: &Access,
        own: &OwnCluster,
        watching: Watching,
    ) -> Result<Self, ObserveError> {
        let way = Way::by_string(&inventory.written_to(), access, reporter).map_err(ObserveError::Client)?;
        let table = Table::new().shared_with(users_of_run(inventory, access));
        let read_back = ReadBack::new(reporter, inventory, access, own, &way, &table)?;
        let writer =
            Writer::new(Operations::new(reporter, APP, Session::Kept, Arc::default()), own, way, table);
        Operations::await_app(reporter);
        Ok(Self { writer, read_back, watching })
    }

    /// Makes the table, writes until the watch is stopped, and reads the rows back.
    pub(crate) async fn run(mut self, mut stop: StopSignal) {
        let found = tokio::select! {
            (database, _) = self.writer.find_table() => Some(database),
            () = stop.asked() => None,
        };
        if let Some(database) = &found {
            self.read_back.use_database(database);
            self.writer.write(stop.clone()).await;
        }
        // A live view can write for days, and does not read the rows at its end.
        if found.is_some() && self.watching == Watching::Run {
            self.read_back.report_rows(true, stop.last_check()).await;
            self.read_back.remove_abandoned().await;
        }
        if self.writer.has_sent_create {
            self.read_back.remove().await;
        }
    }
}

/// The work of one session of a client until it is stopped. Returns what is left to do if the client has made a table.
type Work = Box<dyn FnOnce(StopSignal) -> LocalBoxFuture<'static, Option<ReadBack>> + Send>;

/// The clients that run in one network namespace, before they start.
#[derive(Default)]
pub(crate) struct Neighbours(Vec<Work>);

impl Neighbours {
    /// Prepares the clients of an order, by the namespace in which they run.
    pub(crate) fn of(
        order: &ClientsOrder,
        reporter: &Reporter,
        inventory: &Inventory,
        access: &Access,
    ) -> Result<BTreeMap<Target, Self>, ObserveError> {
        let own = OwnCluster::new(inventory, access, order.app.cluster.clone());
        let setting = Setting { order, reporter, inventory, access, own };
        let mut all: BTreeMap<Target, Self> = BTreeMap::new();
        for client in &order.clients {
            // A Unix socket needs no network namespace, and a container that restarts gets a new one.
            let place =
                if matches!(client.route, Route::Beside(_)) { &Target::Local } else { &client.plan.from };
            let work = match client.plan.does {
                Does::Write => setting.writers(client),
                Does::Read => setting.readers(client),
            };
            let named =
                |why| ObserveError::Client(format!("the client `{}` cannot start: {why}", client.plan.name));
            all.entry(place.clone()).or_default().0.extend(work.map_err(named)?);
        }
        Ok(all)
    }

    /// Runs the clients until `stop`, then calls `stopped`. Their own tables are read back and removed when the watch ends (`end`).
    pub(crate) async fn run(self, stop: StopSignal, stopped: impl FnOnce(), mut end: StopSignal) {
        let tables = join_all(self.0.into_iter().map(|work| work(stop.clone()))).await;
        stopped();
        end.asked().await;
        let last_check = end.last_check();
        join_all(tables.into_iter().flatten().map(async |table| {
            table.report_rows(false, last_check).await;
            table.remove_abandoned().await;
            table.remove().await;
        }))
        .await;
    }
}

/// What all clients of an order share.
struct Setting<'a> {
    order: &'a ClientsOrder,
    reporter: &'a Reporter,
    inventory: &'a Inventory,
    access: &'a Access,
    own: OwnCluster,
}

impl Setting<'_> {
    /// Returns the client's ways to the cluster: one for each session that it has at the same time.
    fn ways(&self, client: &ClientOrder) -> Result<Vec<Way>, String> {
        let Self { order, reporter, inventory, access, .. } = self;
        let own = || access.postgres().with_database(&order.app.database);
        let by_string = |connect: &str| {
            Way::by_string(connect, access, reporter).map(|way| way.waiting(client.plan.timeout))
        };
        Ok(match &client.route {
            Route::Connect(connect) => vec![by_string(connect)?],
            Route::Reads(address, login) => {
                // The load balancer gives each of the sessions another standby.
                let sessions = if client.plan.name == READER { inventory.nodes.len() - 1 } else { 1 };
                vec![by_string(login)?.to(*address); sessions]
            }
            Route::Standbys => {
                inventory.nodes.iter().map(|node| Way::to_node(&order.app.database, node, access)).collect()
            }
            Route::Commands { .. } => return Err("it is a client of another kind of system".to_owned()),
            Route::Beside(name) => {
                let way = inventory.node(name).and_then(|node| Way::by_socket(own(), node));
                vec![way.ok_or_else(|| format!("the inventory has no `socket_dir` for {name}"))?]
            }
        })
    }

    fn writers(&self, client: &ClientOrder) -> Result<Vec<Work>, String> {
        let plan = &client.plan;
        let table =
            Table::named(&self.order.app.table).shared_with(users_of_run(self.inventory, self.access));
        let last_id = Arc::new(AtomicU64::new(self.order.restarts * ROWS_OF_AN_AGENT));
        let is_beside = plan.counts == Counts::WithLostWritesAnywhere;
        let is_usual = is_beside || [NEW_CONNECTIONS, PATIENT].contains(&&*plan.name);
        if is_usual {
            let ready = ClientReady { client: plan.name.clone(), made: false, ..self.order.app.clone() };
            self.reporter.send(None, Source::Client, ready);
        }
        let mut all: Vec<Work> = Vec::new();
        for way in self.ways(client)? {
            for &session in &plan.sessions {
                let own_table = (!is_usual).then(|| {
                    ReadBack::new(self.reporter, self.inventory, self.access, &self.own, &way, &table)
                });
                let mut own_table = own_table.transpose().map_err(|error| error.to_string())?;
                if let Some(table) = &mut own_table {
                    table.resumed = (self.order.restarts > 0).then(|| plan.name.clone());
                }
                let operations = Operations::new(self.reporter, &plan.name, session, Arc::clone(&last_id));
                let mut writer =
                    Writer::new(operations, &self.own.on(&client.route), way.clone(), table.clone());
                writer.patience = plan.timeout;
                writer.waits_for_its_node = is_beside;
                writer.late = match plan.on_timeout {
                    OnTimeout::Cancel if is_beside => Late::CancelAndDoubt,
                    OnTimeout::Cancel => Late::Cancel,
                    OnTimeout::Close if is_usual => Late::CloseAndCancel,
                    OnTimeout::Close => Late::Close,
                };
                writer.owns_table = plan.name == APP;
                let shared = self.order.app.database.clone();
                all.push(Box::new(move |stop| Box::pin(write(writer, own_table, shared, stop))));
            }
        }
        Ok(all)
    }

    fn readers(&self, client: &ClientOrder) -> Result<Vec<Work>, String> {
        let plan = &client.plan;
        let session = plan.sessions.first().copied().unwrap_or_default();
        let work = |way| -> Work {
            let table = Table::named(&self.order.app.table);
            let mut reader = Reader::new(plan, self.reporter, &self.own, way, table);
            reader.only_standbys = client.route == Route::Standbys;
            if plan.name == READER {
                reader.reads_per_session = reader.reads_per_session.saturating_mul(READS_PER_SESSION);
            }
            let period = period(&plan.name, plan.does, session);
            Box::new(move |stop| {
                Box::pin(async move {
                    reader.read(period, stop).await;
                    None
                })
            })
        };
        Ok(self.ways(client)?.into_iter().map(work).collect())
    }
}

/// Returns the users as whom the run's clients and its check of the rows log in.
fn users_of_run(inventory: &Inventory, access: &Access) -> BTreeSet<String> {
    let of_app = inventory.written_to();
    let of_reader = inventory.kubernetes.iter().flat_map(|kubernetes| &kubernetes.reads);
    let clients = inventory.declared_clients();
    let declared = clients.iter().flat_map(|client| &client.connect);
    let named = [&of_app].into_iter().chain(of_reader).chain(declared).filter_map(|connect| user_in(connect));
    named.chain(access.postgres().user().map(str::to_owned)).collect()
}

/// Lets a writer work until it is stopped. With `own_table`, its database may lack the table: it then makes one, and returns the way to
/// read it back. `shared` is the database of `app`.
async fn write(
    mut writer: Writer,
    mut own_table: Option<ReadBack>,
    shared: String,
    mut stop: StopSignal,
) -> Option<ReadBack> {
    if let Some(read_back) = own_table.as_mut().filter(|_| writer.owns_table) {
        // An `app` that starts again writes at once, because it may be in an outage.
        read_back.use_database(&shared);
    } else if let Some(read_back) = &mut own_table {
        let (database, is_made) = tokio::select! {
            found = writer.find_table() => found,
            () = stop.asked() => return None,
        };
        read_back.use_database(&database);
        own_table.take_if(|table| !is_made && (table.resumed.is_none() || database == shared));
    }
    writer.write(stop).await;
    own_table
}

/// Returns the time between the beginnings of two operations. A new connection starts a process of PostgreSQL, and so costs as much as
/// many writes.
fn period(name: &str, does: Does, session: Session) -> Duration {
    Duration::from_millis(match (does, session) {
        (Does::Write, Session::New) if name == PATIENT => 2000,
        (Does::Write, Session::Kept) if name != PATIENT => 100,
        _ => 1000,
    })
}

#[test]
fn the_table_is_for_the_users_of_the_run() {
    let text = format!(
        "{}\n[client]\nconnect = 'host=a user=app'\n\
         [[clients]]\nname = 'shop'\nconnect = 'postgres://shop@a'\n\
         [[clients]]\nname = 'jobs'\nconnect = 'service=of-another-host user=jobs'\n\
         [[clients]]\nname = 'own'\nconnect = 'host=a'\n",
        netsplit_fakes::host::INVENTORY
    );
    let inventory = Inventory::parse(&text, "x.toml").unwrap();
    let users = users_of_run(&inventory, &Access::of(&inventory));
    assert_eq!(Vec::from_iter(users), ["app", "jobs", "postgres", "shop"]);
}
