//! The events of the clients beside `app`, for [`Story`].

use crate::{FAST, NODES, Story, boot, milliseconds, written};
use netsplit_history::{History, in_order, zero};
use netsplit_protocol::events::{ClientRead, ClientReady, ClientWrite, RowsKept, Source};
use netsplit_spec::{
    clients::{APP, NEW_CONNECTIONS, READER, Session},
    cluster::{Inventory, Node, Target},
    policy::Roles,
};

const DATABASE: &str = "postgres";

impl Story {
    /// Adds the clients that every run has, except `patient`.
    pub fn with_clients(mut self) -> Self {
        let node = |(name, last): (&str, u8)| Node {
            socket_dir: Some("/run".into()),
            ..Node::new(name, Target::Netns(name.to_owned()), [10, 88, 0, last].into())
        };
        let cluster = Inventory::new("main", FAST, NODES.into_iter().zip(11..).map(node).collect());
        let clients = cluster.clients_of_run(&Roles::default()).expect("no client needs a role");
        for client in clients.into_iter().filter(|client| client.plan.timeout.0.is_some()) {
            let (database, table) = (DATABASE.to_owned(), "t".to_owned());
            let ready =
                ClientReady { client: client.plan.name.clone(), database, table, made: false, cluster: None };
            self = self.tell(-9.0, "", Source::Scenario, client.plan).tell(-9.0, "", Source::Client, ready);
        }
        self
    }

    /// Adds a write that ends at `at` after `took` seconds.
    pub fn other_write(self, client: &str, node: &str, at: f64, took: f64, outcome: &str) -> Self {
        let session = if client == NEW_CONNECTIONS { Session::New } else { Session::Kept };
        let (id, outcome) = (self.told() as u64, written(outcome));
        let write = ClientWrite::new(client, session, id, outcome, milliseconds(took));
        self.tell(at, node, Source::Client, write)
    }

    /// Adds an acknowledged write every half second.
    pub fn others_write(mut self, client: &str, node: &str, from: f64, to: f64) -> Self {
        let mut at = from;
        while at < to {
            self = self.other_write(client, node, at, 0.01, "acknowledged");
            at += 0.5;
        }
        self
    }

    /// Adds a read that sees the rows of `app` up to this one, and those that others had written by then.
    pub fn read(self, at: f64, node: &str, last: u64) -> Self {
        let until = self.events.iter().find(|it| it.write_by(APP).is_some_and(|write| write.id == last));
        let then = self.events.iter().filter(|it| until.is_some_and(|until| it.boot_ns <= until.boot_ns));
        let others = then
            .filter_map(|it| it.after::<ClientWrite>())
            .filter(|it| it.client != APP)
            .map(|it| (&*it.client, [it.id; 2]));
        let rows = Some(others.chain([(APP, [1, last])]).collect());
        self.tell(
            at,
            node,
            Source::Client,
            ClientRead { client: READER.to_owned(), took_ms: 0, rows, error: None },
        )
    }

    /// Adds the rows after the run. `is_kept` gets the client and the end of each acknowledged write.
    pub fn kept(self, at: f64, is_kept: impl Fn(&str, f64) -> bool) -> Self {
        let history = History::of(&in_order(&self.events), zero(&self.events).expect("events"));
        let rows = history.clients.iter().flat_map(|client| {
            let kept = client
                .acknowledged()
                .filter(|write| is_kept(&client.name, write.end.seconds_after(boot(0.0))));
            kept.map(|write| (client.name.as_str(), [write.id, write.id]))
        });
        self.tell(at, "", Source::Client, RowsKept { database: DATABASE.to_owned(), rows: rows.collect() })
    }
}
