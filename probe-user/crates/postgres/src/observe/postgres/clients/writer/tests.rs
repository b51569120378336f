use std::{
    io::{self, Read, Write},
    net::{TcpListener, TcpStream},
    sync::{Arc, Mutex, mpsc},
    thread,
};

use tokio::sync::watch::Sender;

use super::*;
use crate::{
    access::Access,
    observe::fakes::{self, LOGGED_IN},
};
use WriteOutcome::{Acknowledged, Failed, Unknown};
use netsplit_base::threads::lock;
use netsplit_protocol::events::{Event, Gap, GapCause, Watched};
use netsplit_spec::{
    clients::{APP, ClusterIdentity},
    cluster::{Inventory, Node, Target, Timings},
};

fn message(kind: u8, body: &[u8]) -> Vec<u8> {
    [&[kind][..], &u32::try_from(body.len() + 4).unwrap().to_be_bytes(), body].concat()
}

const READY: &[u8] = b"Z\0\0\0\x05I";

fn row(values: &[&str]) -> Vec<u8> {
    let count = u16::try_from(values.len()).unwrap().to_be_bytes();
    let columns = [&b"c\0"[..], &[0; 18]].concat().repeat(values.len());
    let value =
        |value: &&str| [&u32::try_from(value.len()).unwrap().to_be_bytes(), value.as_bytes()].concat();
    let values: Vec<u8> = values.iter().flat_map(value).collect();
    let parts = [
        (b'T', [&count[..], &columns].concat()),
        (b'D', [&count[..], &values].concat()),
        (b'C', b"OK\0".to_vec()),
    ];
    parts.iter().flat_map(|(kind, body)| message(*kind, body)).chain(READY.iter().copied()).collect()
}

fn error(severity: &str, code: &str) -> Vec<u8> {
    [&message(b'E', format!("S{severity}\0V{severity}\0C{code}\0Mno\0\0").as_bytes()), READY].concat()
}

fn stored() -> Vec<u8> {
    row(&["127.0.0.1"])
}

/// What a client says to a server.
#[derive(Debug)]
enum Request<'a> {
    Login,
    /// The number of the connection, from 0, and a statement.
    Sql(usize, &'a str),
}

type Script = dyn Fn(&Request<'_>) -> Option<Vec<u8>> + Send + Sync;

/// A writer, and a primary that answers by a script. If the script has no answer, the server behaves well.
struct Bench {
    writer: Writer,
    events: mpsc::Receiver<Event>,
    stopper: Sender<Option<Duration>>,
}

impl Bench {
    /// The script can wait for a request to cancel a statement.
    fn new(
        script: impl Fn(&Request<'_>, &mpsc::Receiver<()>) -> Option<Vec<u8>> + Send + Sync + 'static,
    ) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let (address, (cancel, cancels)) = (listener.local_addr().unwrap(), mpsc::channel());
        let cancels = Mutex::new(cancels);
        let script: Arc<Script> = Arc::new(move |request| script(request, &lock(&cancels)));
        thread::spawn(move || {
            for (session, stream) in listener.incoming().enumerate() {
                let (script, cancel) = (Arc::clone(&script), cancel.clone());
                thread::spawn(move || serve(stream?, session, &*script, &cancel));
            }
        });
        let inventory =
            Inventory::new("shop", Timings::DEFAULT, vec![Node::new("pg1", Target::Local, address.ip())]);
        let (access, (reporter, events)) = (Access::of(&inventory), fakes::reporter());
        let own = OwnCluster::new(&inventory, &access, Some(ClusterIdentity::of_sql("7", "shop")));
        let connect = format!(
            "host=127.0.0.1 port={} user=app password=x sslmode=disable connect_timeout=60",
            address.port()
        );
        let way = Way::by_string(&connect, &access, &reporter).unwrap();
        let mut writer = Writer::new(
            Operations::new(&reporter, APP, Session::Kept, Arc::default()),
            &own,
            way,
            Table::named("t"),
        );
        writer.patience = Patience(None);
        Self { writer, events, stopper: Sender::new(None) }
    }

    /// Writes once. Returns the outcome, and whether the attempt is a gap.
    async fn write(&mut self) -> (WriteOutcome, bool) {
        self.writer.write_next(&StopSignal::of(&self.stopper)).await;
        let events: Vec<_> = self.events.try_iter().collect();
        let gap = events.iter().find_map(Event::after::<Gap>);
        assert!(gap.is_none_or(|gap| gap.cause == GapCause::Client && gap.of == [Watched::Client(APP.to_owned())]));
        (events.iter().find_map(Event::after::<ClientWrite>).unwrap().outcome, gap.is_some())
    }
}

fn serve(
    mut stream: TcpStream,
    session: usize,
    script: &Script,
    cancel: &mpsc::Sender<()>,
) -> io::Result<()> {
    const CANCEL: [u8; 4] = 80_877_102_u32.to_be_bytes();
    let body = |stream: &mut TcpStream| {
        let mut length = [0; 4];
        stream.read_exact(&mut length)?;
        let mut body = vec![0; u32::from_be_bytes(length) as usize - 4];
        stream.read_exact(&mut body).map(|()| body)
    };
    if body(&mut stream)?.starts_with(&CANCEL) {
        return cancel.send(()).map_err(io::Error::other);
    }
    stream.write_all(&script(&Request::Login).unwrap_or_else(|| LOGGED_IN.to_vec()))?;
    loop {
        stream.read_exact(&mut [0])?;
        let sql = String::from_utf8(body(&mut stream)?).unwrap();
        let usual = || {
            if sql.contains("system_identifier") {
                row(&["7", "shop", "db", "127.0.0.1", "off"])
            } else {
                stored()
            }
        };
        stream.write_all(&script(&Request::Sql(session, &sql)).unwrap_or_else(usual))?;
    }
}

fn is(request: &Request<'_>, part: &str) -> bool {
    matches!(request, Request::Sql(_, sql) if sql.contains(part))
}

#[tokio::test]
async fn a_late_cancel_cannot_make_the_next_commit_look_acknowledged() {
    // No standby confirms a commit. The cancel of the first one also hits the next one in the same session. The server hides warnings.
    let mut bench = Bench::new(|request, cancels| match request {
        Request::Sql(0, _) if is(request, "('app', 2)") => Some(stored()),
        _ if is(request, "INSERT") => cancels.recv().ok().map(|()| stored()),
        _ => None,
    });
    (bench.writer.late, bench.writer.patience) = (Late::CancelAndDoubt, Patience(Some(Patience::USUAL)));
    assert_eq!([bench.write().await, bench.write().await], [(Unknown, false); 2]);
}

#[tokio::test]
async fn a_client_that_is_stopped_ends_only_after_its_request_to_cancel() {
    let (insert, inserted) = tokio::sync::watch::channel(false);
    let (cancel, cancelled) = mpsc::channel();
    let mut bench = Bench::new(move |request, cancels| {
        if is(request, "INSERT") {
            insert.send_replace(true);
            cancel.send(cancels.recv()).unwrap();
        }
        None
    });
    bench.writer.late = Late::CloseAndCancel;
    let stop = async {
        inserted.clone().wait_for(|is_sent| *is_sent).await.unwrap();
        bench.stopper.send_replace(Some(Duration::ZERO));
    };
    tokio::join!(bench.writer.write(StopSignal::of(&bench.stopper)), stop);
    // This blocks the runtime's only thread, so a request that has not left yet never does.
    assert_eq!(cancelled.recv_timeout(Duration::from_secs(20)), Ok(Ok(())));
}

#[tokio::test]
async fn a_commit_with_the_warning_of_a_cancelled_wait_is_not_acknowledged() {
    let mut bench = Bench::new(|request, _| {
        let warned = |routine: &str| {
            let warning = format!("SWARNUNG\0VWARNING\0C01000\0Mstorniere Warten\0R{routine}\0\0");
            [message(b'N', warning.as_bytes()), stored()].concat()
        };
        let first = is(request, "('app', 1)").then(|| warned("SyncRepWaitForLSN"));
        first.or_else(|| is(request, "('app', 2)").then(|| warned("exec_stmt_raise")))
    });
    assert_eq!([bench.write().await, bench.write().await], [(Unknown, false), (Acknowledged, false)]);
}

#[tokio::test]
async fn a_missing_table_is_a_gap_and_only_its_owner_makes_it_again() {
    for (owns_table, second) in [(true, (Acknowledged, false)), (false, (Failed, true))] {
        let is_made = Mutex::new(false);
        let mut bench = Bench::new(move |request, _| {
            let mut is_made = lock(&is_made);
            *is_made |= is(request, "CREATE TABLE");
            (is(request, "INSERT INTO") && !*is_made).then(|| error("ERROR", "42P01"))
        });
        bench.writer.owns_table = owns_table;
        assert_eq!([bench.write().await, bench.write().await], [(Failed, true), second]);
    }
}

#[tokio::test]
async fn a_table_that_is_made_again_is_granted_to_the_roles_of_the_run() {
    let (send, grants) = mpsc::channel();
    let mut bench = Bench::new(move |request, _| {
        if let Request::Sql(_, sql) = request {
            for grant in sql
                .split("; ")
                .filter(|statement| statement.starts_with("GRANT") || statement.starts_with("REVOKE"))
            {
                send.send(grant.trim_end_matches('\0').to_owned()).unwrap();
            }
        }
        if is(request, "pg_default_acl") {
            return Some(row(&["PUBLIC"]));
        }
        if is(request, "rolname IN ('Shop', 'o''neil')") {
            return Some(row(&["\"Shop\""]));
        }
        is(request, "INSERT INTO").then(|| error("ERROR", "42P01"))
    });
    bench.writer.table = Table::named("t").shared_with(["Shop", "o'neil"].map(str::to_owned).into());
    bench.writer.owns_table = true;
    bench.write().await;
    assert_eq!(
        grants.try_iter().collect::<Vec<_>>(),
        [
            "REVOKE ALL ON t FROM PUBLIC",
            "GRANT USAGE ON SCHEMA netsplit TO \"Shop\"",
            "GRANT SELECT, INSERT ON t TO \"Shop\""
        ]
    );
}

#[tokio::test]
async fn only_a_refusal_that_an_application_would_meet_is_an_outage() {
    for (refused, code, is_own) in [
        (None, "28P01", true),
        (None, "53300", false),
        (None, "57P03", false),
        (Some("system_identifier"), "42501", true),
        (Some("INSERT"), "42501", true),
        (Some("INSERT"), "25006", false),
        (Some("INSERT"), "53100", false),
    ] {
        let mut bench = Bench::new(move |request, _| match refused {
            None => matches!(request, Request::Login).then(|| error("FATAL", code)),
            Some(part) => is(request, part).then(|| error("ERROR", code)),
        });
        assert_eq!(bench.write().await, (Failed, is_own), "{refused:?} {code}");
    }
}

#[tokio::test]
async fn a_write_in_flight_at_the_end_is_unknown() {
    for hangs in ["system_identifier", "INSERT"] {
        let mut bench = Bench::new(move |request, _| is(request, hangs).then(Vec::new));
        bench.stopper.send_replace(Some(Duration::ZERO));
        assert_eq!(bench.write().await, (Unknown, false), "{hangs}");
    }
}
