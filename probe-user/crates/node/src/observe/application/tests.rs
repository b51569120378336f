use std::{
    fs,
    io::{BufRead, BufReader, Write},
    net::{SocketAddr, TcpListener, TcpStream},
    sync::mpsc,
    thread,
    time::{Duration, Instant},
};

use tempfile::TempDir;

use super::{Route, Starting, output::MOST_LINES};
use crate::observe::{Watcher, fakes};
use netsplit_host::begin_of;
use netsplit_protocol::{
    agent::{RefusalReason, Refused, StopCheck, TO_THE_END},
    events::{
        AppCommand, AppEnded, AppExit, AppLateAnswer, AppLine, AppPeer, AppProbe, AppSockets, Event,
        EventSink, Gap, GapCause, OfKind, SocketEnd, SocketState, Watched,
    },
};
use netsplit_spec::{
    application::{Application, ApplicationOrder, ProbeBy},
    cluster::{Inventory, Target},
};

const LONG: Duration = Duration::from_secs(30);

/// Leaves an orphan in a session of its own, which ignores SIGTERM, and writes its id to the file `daemon`.
const DAEMON: &str = r#"(setsid sh -c 'trap "" TERM; echo $$ >new; mv new daemon; exec sleep 99' &)"#;

struct Shop {
    application: Application,
    cluster: Inventory,
    events: mpsc::Receiver<Event>,
    sink: EventSink,
    folder: TempDir,
}

impl Shop {
    fn with(keys: &[(&str, &str)]) -> Self {
        let value =
            |wanted| keys.iter().find(|(key, _)| *key == wanted).map(|(_, value)| (*value).to_owned());
        let folder = tempfile::tempdir().unwrap();
        // Under sudo, the commands run as another user than the test.
        rustix::fs::chmod(folder.path(), 0o777.into()).unwrap();
        let application = Application {
            name: "shop".to_owned(),
            file: folder.path().join("shop.toml"),
            from: None,
            setup: value("setup"),
            start: value("start"),
            probe: value("url").map(ProbeBy::Url).or(value("probe").map(ProbeBy::Command)),
            load: value("load"),
            timeout: Duration::from_secs(2),
            within: LONG,
        };
        let (sender, events) = mpsc::channel();
        Self { application, cluster: fakes::system(""), events, sink: EventSink::new(sender), folder }
    }

    fn order(&self) -> ApplicationOrder {
        ApplicationOrder { application: self.application.clone(), place: Target::Local, quotes_output: true }
    }

    fn start(&self, stop: &StopCheck<'_>) -> Result<Watcher, Refused> {
        let mut watcher = Watcher::new(&self.cluster, self.sink.clone());
        let http = crate::observe::http_client();
        Starting::begin(&mut watcher, &self.cluster, &self.order(), Route::default(), http)?.wait(stop)?;
        Ok(watcher)
    }

    fn next<T: OfKind>(&self, is_wanted: impl Fn(&T) -> bool) -> T {
        let began = Instant::now();
        loop {
            let event = self.events.recv_timeout(LONG.saturating_sub(began.elapsed())).unwrap();
            if let Some(found) = event.after::<T>().filter(|found| is_wanted(found)) {
                return found.clone();
            }
        }
    }

    fn next_error(&self) -> String {
        self.next(|probe: &AppProbe| probe.error.is_some()).error.unwrap()
    }

    /// Waits for a file in the application's folder.
    fn read(&self, name: &str) -> String {
        let (file, began) = (self.folder.path().join(name), Instant::now());
        while !file.exists() && began.elapsed() < LONG {
            thread::sleep(Duration::from_millis(10));
        }
        fs::read_to_string(file).unwrap()
    }

    fn has_daemon(&self) -> bool {
        begin_of(self.read("daemon").trim().parse().unwrap()).is_some()
    }
}

/// Answers one request on each connection, and closes none. Its thread returns the requests.
fn serve(answers: &'static [&str]) -> (SocketAddr, thread::JoinHandle<Vec<(String, TcpStream)>>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let answer = move |answer: &&str| {
        let (mut stream, _) = listener.accept().unwrap();
        let request =
            BufReader::new(&stream).lines().map(Result::unwrap).take_while(|line| !line.is_empty()).collect();
        write!(stream, "HTTP/1.1 {answer}").unwrap();
        (request, stream)
    };
    (address, thread::spawn(move || answers.iter().map(answer).collect()))
}

const WORKS: &str = "204 No Content\r\n\r\n";

#[test]
fn commands_start_in_order_and_the_load_ends_first() {
    let until_term = |name| {
        format!(
            "trap 'echo {name} ends | tee -a log; exit' TERM; echo {name} >>log; : >{name}; while :; do sleep 1 & wait; done"
        )
    };
    let shop = Shop::with(&[
        ("setup", "sleep 0.1; echo $NETSPLIT_CLIENT $NETSPLIT_NODES $NETSPLIT_NODE $PYTHONUNBUFFERED >>log"),
        ("start", &format!("sleep 0.3; {}", until_term("start"))),
        ("probe", "test -e start"),
        ("load", &until_term("load")),
    ]);
    let watcher = shop.start(TO_THE_END).unwrap();
    assert_eq!(shop.next::<AppProbe>(|_| true).error, None);
    shop.read("load");
    drop(watcher);
    assert_eq!(shop.read("log"), "shop 127.0.0.1 127.0.0.2 1\nstart\nload\nload ends\nstart ends\n");
    assert!(
        shop.events
            .try_iter()
            .all(|event| event.after::<AppEnded>().is_none() && event.after::<AppLine>().is_none())
    );
}

#[test]
fn a_mistake_is_refused_with_the_output_and_a_fix() {
    let url = format!("http://{}/", serve(&[WORKS]).0);
    let cases: [(&[_], &str); 6] = [
        (
            &[("setup", "echo no table >/dev/stderr; exit 3")],
            "`setup` ended with exit code 3\nits last lines:\n  no table\nfix: ",
        ),
        (&[("start", "kill 0"), ("probe", "false")], "`start` ended with signal 15"),
        (&[("start", "true"), ("probe", "false")], "in the foreground"),
        (
            &[("start", "echo up; sleep 99"), ("probe", "echo no; false")],
            "probe: no (exit code 1)\nits last lines:\n  up\n",
        ),
        (&[("probe", "false")], "start the application first"),
        (&[("start", "sleep 99"), ("url", &url)], "another program already answers"),
    ];
    netsplit_base::threads::at_once(cases, |(keys, words)| {
        let mut shop = Shop::with(keys);
        shop.application.within = Duration::from_secs(4);
        let said = shop.start(TO_THE_END).unwrap_err().said;
        assert!(said.contains(words), "{said}");
    });
}

#[test]
fn an_interrupted_setup_leaves_nothing() {
    let shop = Shop::with(&[("setup", &format!("{DAEMON}; sleep 99"))]);
    let file = shop.folder.path().join("daemon");
    assert_eq!(shop.start(&|| file.exists()).unwrap_err().reason, RefusalReason::Interrupted);
    assert!(!shop.has_daemon());
}

#[test]
fn a_daemon_ends_when_the_pipe_of_the_agent_closes() {
    let shop = Shop::with(&[]);
    let job = Route::default().shell(&shop.cluster, &shop.order()).start(DAEMON).unwrap();
    assert!(shop.has_daemon());
    drop(job);
    assert!(!shop.has_daemon());
}

#[test]
fn a_load_ends_with_its_last_lines_and_a_daemon_goes_on() {
    let load = r"sleep 0.3; seq 400; printf '\033[1;31mred\033[0m\r\n\nlong %09000d\nlast' 1 >&2; exit 2";
    let shop = Shop::with(&[("start", DAEMON), ("probe", "test -e daemon"), ("load", load)]);
    let _watcher = shop.start(TO_THE_END).unwrap();
    assert_eq!(shop.next::<AppLine>(|_| true).text, "1");
    let ended = shop.next::<AppEnded>(|_| true);
    assert_eq!((ended.command, ended.exit), (AppCommand::Load, AppExit::Code(2)));
    assert_eq!(ended.last_lines, ["399", "400", "red", "long…", "last"]);
}

#[test]
fn a_flood_of_lines_is_limited() {
    let shop = Shop::with(&[("load", "seq 50000; : >over")]);
    let _watcher = shop.start(TO_THE_END).unwrap();
    shop.read("over");
    assert!((MOST_LINES..30 * MOST_LINES).contains(&shop.events.try_iter().count()));
}

#[test]
fn a_url_fails_in_one_line() {
    let (address, server) = serve(&[
        WORKS,
        "500 Oops\r\ncontent-length: 11\r\n\r\nread\n only\n",
        "200 OK\r\ntransfer-encoding: chunked\r\n\r\n1\r\n[\r\nbroken\r\n",
        "200 OK\r\ncontent-length: 100\r\n\r\n[",
        "302 Found\r\nlocation: /login\r\ncontent-length: 0\r\n\r\n",
        "",
    ]);
    let shop = Shop::with(&[("url", &format!("http://me:p%40ss@{address}/health"))]);
    let _watcher = shop.start(TO_THE_END).unwrap();
    for error in [
        "status 500: read only",
        "status 200, but the body broke off",
        "no answer within 2 s",
        "status 302: a redirect to /login",
        "no answer within 2 s",
        "Connection refused",
    ] {
        assert_eq!(shop.next_error(), error);
    }
    assert!(server.join().unwrap()[0].0.contains("Basic bWU6cEBzcw=="));
}

/// Returns the URL of a server whose answer depends on the number of the request, from 0.
fn serve_by_number(answer: fn(usize) -> &'static str) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}/", listener.local_addr().unwrap());
    thread::spawn(move || {
        for (number, mut stream) in listener.incoming().flatten().enumerate() {
            thread::spawn(move || {
                BufReader::new(&stream)
                    .lines()
                    .map_while(Result::ok)
                    .take_while(|line| !line.is_empty())
                    .for_each(drop);
                let text = format!("HTTP/1.1 {}", answer(number));
                stream.write_all(text.as_bytes())
            });
        }
    });
    url
}

#[test]
fn without_logs_no_error_has_a_body_or_more_than_a_last_line() {
    use super::{
        probe::{Outcome, Probe},
        refusal::NotStarted,
    };
    let shop = Shop::with(&[]);
    let order = ApplicationOrder { quotes_output: false, ..shop.order() };
    let url = serve_by_number(|_| "500 Oops\r\ncontent-length: 5\r\n\r\nerika");
    let shell = Route::default().shell(&shop.cluster, &order);
    let probe = Probe::new(ProbeBy::Url(url), LONG, shell, crate::observe::http_client(), false).unwrap();
    let outcome = netsplit_host::block_on(probe.ask()).unwrap();
    assert_eq!(outcome, Outcome::Fails("status 500: Internal Server Error".to_owned()));

    let lines = ["erika", "aborted"].map(str::to_owned);
    let ended = NotStarted::StartEnded(netsplit_host::JobEnd::Exit(AppExit::Code(1)));
    for (failure, has_last_line) in [(ended, true), (NotStarted::NeverWorked(LONG), false)] {
        let said = failure.refusal(&order, None, &lines).said;
        assert!(!said.contains("erika") && said.contains("`--logs`"), "{said}");
        assert_eq!(said.contains("aborted"), has_last_line, "{said}");
    }
}

#[test]
fn a_late_answer_is_a_failed_probe_and_is_recorded() {
    let url = serve_by_number(|number| {
        thread::sleep(Duration::from_secs(if number == 0 { 0 } else { 4 }));
        WORKS
    });
    let shop = Shop::with(&[("url", &url)]);
    let _watcher = shop.start(TO_THE_END).unwrap();
    assert_eq!(shop.next_error(), "no answer within 2 s");
    assert!(shop.next(|_: &AppLateAnswer| true).took_ms >= 3900);
}

#[test]
fn rounds_forgive_a_pool_only_if_its_failures_end() {
    const FAILS: &str = "500 Oops\r\ncontent-length: 0\r\n\r\n";
    let mended = serve_by_number(|number| if number < 20 { FAILS } else { WORKS });
    let broken = serve_by_number(|number| if number % 40 == 0 { FAILS } else { WORKS });
    for (url, within, failed) in [(mended, LONG, 0), (broken, Duration::from_secs(1), 1)] {
        let shop = Shop::with(&[]);
        let shell = Route::default().shell(&shop.cluster, &shop.order());
        let probe =
            super::probe::Probe::new(ProbeBy::Url(url), LONG, shell, crate::observe::http_client(), true)
                .unwrap();
        let pool = super::pool::Pool { application: "shop".to_owned(), probe: &probe };
        assert_eq!(netsplit_host::block_on(pool.after_the_recovery(16, within)).unwrap().failed, failed);
    }
}

#[test]
fn a_probe_that_hangs_is_killed_with_its_children() {
    let shop =
        Shop::with(&[("probe", &format!("mkdir first || test -e daemon || {{ {DAEMON}; sleep 99; }}"))]);
    let _watcher = shop.start(TO_THE_END).unwrap();
    assert_eq!(shop.next_error(), "no answer within 2 s");
    shop.next::<AppProbe>(|_| !shop.has_daemon());
}

#[test]
fn own_trouble_and_stalls_are_gaps() {
    // The probe's parent is netsplit's shell.
    let shop = Shop::with(&[("probe", "mkdir first || kill -9 $PPID")]);
    let mut watcher = shop.start(TO_THE_END).unwrap();
    let of_shop = [Watched::Client("shop".to_owned())];
    assert_eq!(shop.next(|gap: &Gap| gap.cause == GapCause::Client).of, of_shop);
    watcher.spawn(&Target::Local, async |_| thread::sleep(Duration::from_secs(1))).unwrap();
    assert_eq!(shop.next(|gap: &Gap| gap.cause == GapCause::Stall).of, of_shop);
}

#[test]
fn only_the_sockets_of_start_are_reported() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    let _of_another = (TcpStream::connect(("127.0.0.1", port)).unwrap(), listener.accept().unwrap());
    let start = format!(
        "bash -c 'exec 3<>/dev/tcp/127.0.0.1/{port}; until test -e send; do sleep 0.1; done; echo >&3; sleep 99'"
    );
    let mut shop = Shop::with(&[("start", &start)]);
    shop.cluster = fakes::system(&format!("ports = {{ data = {port} }}"));
    let _watcher = shop.start(TO_THE_END).unwrap();
    let (server, client) = listener.accept().unwrap();
    let next = || {
        let [socket] = shop.next(|all: &AppSockets| !all.sockets.is_empty()).sockets.try_into().unwrap();
        assert_eq!((socket.port, &socket.peer), (client.port(), &AppPeer::Node("a".to_owned())));
        socket
    };
    let idle = next();
    assert_eq!((idle.state, idle.gives_up), (SocketState::Open, SocketEnd::Never));

    // Classic BPF: `return 0` discards each segment.
    let filtered = socket2::SockRef::from(&server);
    filtered.attach_filter(&[socket2::SockFilter::new(0x06, 0, 0, 0)]).unwrap();
    fs::write(shop.folder.path().join("send"), "").unwrap();
    let hanging = next();
    assert_eq!(hanging.state, SocketState::Retransmitting);
    assert!(matches!(hanging.gives_up, SocketEnd::After(1..)), "{hanging:?}");

    server.shutdown(std::net::Shutdown::Write).unwrap();
    assert_eq!(next().state, SocketState::ClosedByPeer);
}
