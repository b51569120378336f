//! Measures what the observers and the clients cost a cluster.

use std::{
    collections::HashSet,
    fs,
    ops::ControlFlow,
    os::unix::fs::MetadataExt,
    path::Path,
    sync::{
        Mutex,
        atomic::{AtomicBool, Ordering},
    },
    thread,
    time::{Duration, Instant},
};

use netsplit_agent::observe::Watch;
use netsplit_base::threads::lock;
use netsplit_host::within;
use netsplit_lab::{Lab, Options};
use netsplit_protocol::{
    agent::{ClientsOrder, Watching},
    events::ClientReady,
};
use netsplit_run::recorder::Recorder;
use netsplit_spec::{
    cluster::{Inventory, Timings},
    policy::Roles,
};
use tokio_postgres::NoTls;

use crate::{
    Explain, Failure,
    report::{Better, Goal, Measurement, Row},
    statistics::median,
};

const METHOD: &str = "One writer writes 50 rows a second through HAProxy to a lab with fast timings. Windows of 6 s take turns: \
without observers, with all that only look, and with all clients of a run, too. The processor time is that of all processes on the \
lab's machines. The goals compare the windows of the same round.";

const WINDOW: Duration = Duration::from_secs(6);
const ROUNDS: u8 = 5;

/// How long the observers may take to start and to end.
const PATIENCE: Duration = Duration::from_secs(20);

/// The time between two writes, if the writer keeps up.
const PACE: Duration = Duration::from_millis(20);

/// The ticks per second in `/proc/PID/stat` (`USER_HZ`). They are 100 on every architecture that netsplit runs on.
const TICKS: f64 = 100.0;

/// When each write ended, and how long it took.
type Writes = Mutex<Vec<(Instant, Duration)>>;

/// The measurements of all windows of one kind.
#[derive(Debug, Default)]
struct Windows {
    /// The processor time of the cluster in each window, in percent of one core.
    cpu: Vec<f64>,
    /// How long each write took, in milliseconds.
    latencies: Vec<f64>,
}

pub(crate) fn measure() -> Result<(Measurement, Vec<Goal>), Failure> {
    let name = format!("bench-{}", std::process::id()).parse().map_err(Failure::new)?;
    let options = Options { name, timings: Timings::FAST, ..Options::default() };
    let lab = Lab::up(&options, &mut |_| ControlFlow::Continue(())).explain("the lab")?;
    let (writes, end) = (Writes::default(), AtomicBool::new(false));
    let measured = thread::scope(|scope| {
        let cluster = lab.inventory();
        let at_work = scope.spawn(|| within(cluster.observed_from(), || write(cluster, &writes, &end)));
        let measured = rounds(&lab, &writes);
        end.store(true, Ordering::Relaxed);
        at_work.join().map_err(|_| Failure::new("the writer failed"))?.explain("the writer's place")??;
        measured
    });
    lab.down().explain("the lab")?;
    let [without, looking, all] = measured?;

    let kinds = [("no observer", &without), ("observers", &looking), ("observers and clients", &all)];
    let rows = kinds.into_iter().flat_map(|(kind, windows)| {
        let write = Row::of("a write, ms", kind, "3 nodes", &windows.latencies);
        [
            Row::of("the cluster's processor time, % of a core", kind, "3 nodes", &windows.cpu),
            write.map(|row| row.against(&without.latencies)),
        ]
    });
    let measurement = Measurement {
        name: "observers",
        title: "What observers and clients cost a cluster",
        unit: "as the case says",
        better: Better::Lower,
        method: METHOD,
        rows: rows.flatten().collect(),
        missing: Vec::new(),
    };
    let added: Vec<_> = all.cpu.iter().zip(&without.cpu).map(|(with, without)| with - without).collect();
    let added = median(&added).map(|added| Goal {
        what: "observers and clients cost a cluster less than 10 % of a core".to_owned(),
        figure: format!("{added:.1} %"),
        met: added < 10.0,
    });
    let slower = median(&looking.latencies).zip(median(&without.latencies)).map(|(with, without)| Goal {
        what: "with observers, a write takes less than 1.5 times as long".to_owned(),
        figure: format!("{:.2} times", with / without),
        met: with < 1.5 * without,
    });
    Ok((measurement, added.into_iter().chain(slower).collect()))
}

/// Returns the windows without observers, with those that look, and with the clients, too.
fn rounds(lab: &Lab, writes: &Writes) -> Result<[Windows; 3], Failure> {
    let cluster = lab.inventory();
    let [mut without, mut looking, mut all] = [(); 3].map(|()| Windows::default());
    let folder = tempfile::tempdir().explain("a folder for the records")?;
    let start = |name: String, watching| {
        let recorder = Recorder::create(&folder.path().join(name)).explain("the record")?;
        let watch = Watch::start(cluster, recorder.sink(), watching, &|| None).explain("the observers")?;
        watch.ready(PATIENCE).explain("the observers")?;
        Ok::<_, Failure>((recorder, watch))
    };
    for round in 0..ROUNDS {
        without.add(lab, writes);
        let (_recorder, watch) = start(format!("looking-{round}"), Watching::Live { writes: false })?;
        looking.add(lab, writes);
        watch.stop(PATIENCE);
        let (recorder, mut watch) = start(format!("all-{round}"), Watching::Run)?;
        let app = recorder.events().iter().find_map(|event| event.after::<ClientReady>().cloned());
        let app = app.ok_or_else(|| Failure::new("the client `app` has no table"))?;
        let clients = cluster.clients_of_run(&Roles::default()).map_err(Failure::new)?.split_off(1);
        watch.start_clients(cluster, &ClientsOrder { clients, app, restarts: 0 }).explain("the clients")?;
        all.add(lab, writes);
        watch.stop(PATIENCE);
    }
    Ok([without, looking, all])
}

impl Windows {
    /// Measures one more window.
    fn add(&mut self, lab: &Lab, writes: &Writes) {
        let (began, before) = (Instant::now(), cpu(lab));
        thread::sleep(WINDOW);
        let (ended, after) = (Instant::now(), cpu(lab));
        self.cpu.push((after - before) / (ended - began).as_secs_f64() * 100.0);
        let writes = lock(writes);
        let inside = writes.iter().filter(|(at, _)| (began..ended).contains(at));
        self.latencies.extend(inside.map(|(_, took)| took.as_secs_f64() * 1e3));
    }
}

/// Returns the processor time of all processes on the lab's machines, in seconds. Child processes that have ended are included.
fn cpu(lab: &Lab) -> f64 {
    let id = |path: &Path| fs::metadata(path).ok().map(|file| (file.dev(), file.ino()));
    let lab: HashSet<_> =
        lab.layout().targets().iter().filter_map(|target| id(&target.namespace_path())).collect();
    let processes = fs::read_dir("/proc").into_iter().flatten().flatten().map(|entry| entry.path());
    let ticks = processes.filter(|folder| id(&folder.join("ns/net")).is_some_and(|id| lab.contains(&id)));
    let ticks = ticks.filter_map(|folder| {
        let stat = fs::read_to_string(folder.join("stat")).ok()?;
        // The fields behind the name begin with the third. `utime`, `stime`, `cutime` and `cstime` are the 14th to the 17th.
        let fields = stat.rsplit_once(')')?.1.split_whitespace().skip(11).take(4);
        fields.map(|ticks| ticks.parse::<f64>().ok()).sum::<Option<f64>>()
    });
    ticks.sum::<f64>() / TICKS
}

/// Writes at a fixed pace through `HAProxy` until `end` is set.
fn write(cluster: &Inventory, writes: &Writes, end: &AtomicBool) -> Result<(), Failure> {
    let way = cluster.postgres.as_ref().zip(cluster.haproxy.as_ref());
    let (login, haproxy) = way.ok_or_else(|| Failure::new("the lab has no login or no HAProxy"))?;
    let mut config = tokio_postgres::Config::new();
    config.host(haproxy.primary.ip().to_string()).port(haproxy.primary.port());
    config.user(&login.user).password(&login.password).dbname(&login.database);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().explain("the writer")?;
    let writing = async {
        let (client, connection) = config.connect(NoTls).await?;
        let _connection = tokio::spawn(connection);
        client.batch_execute("CREATE TABLE cost (id bigserial, at timestamptz)").await?;
        let mut ticks = tokio::time::interval(PACE);
        ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        while !end.load(Ordering::Relaxed) {
            ticks.tick().await;
            let began = Instant::now();
            client.batch_execute("INSERT INTO cost (at) VALUES (now())").await?;
            lock(writes).push((Instant::now(), began.elapsed()));
        }
        Ok::<_, tokio_postgres::Error>(())
    };
    runtime.block_on(writing).explain("the writer")
}
