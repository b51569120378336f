//! The manual's rows for psql, psycopg and curl, over TLS.

use std::{
    fs,
    net::TcpStream,
    process::{Command, Stdio},
    time::Duration,
};

use super::{User, assert_says, cases};
use crate::{
    background::KillOnDrop,
    harness::{in_fresh_namespace, output_of, poll_until, words},
};

/// The outcomes of a client without timeouts, and of one with them.
const HANGS: &str = "wff wwf www";
const ENDS: &str = "fff fff fff";

const HTTPS: &str = "
import http.server as h, ssl
context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain('server.crt', 'server.key')
h.ThreadingHTTPServer.request_queue_size = 64
server = h.ThreadingHTTPServer(('127.0.0.1', 8443), h.SimpleHTTPRequestHandler)
server.socket = context.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
server.serve_forever()";

fn user_with_certificate() -> User {
    let user = User::new();
    let request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout server.key -out server.crt -subj /CN=localhost";
    output_of(user.command("openssl").args(words(request))).data();
    user
}

fn start(server: &mut Command, is_ready: impl FnMut() -> bool) -> KillOnDrop {
    let server = KillOnDrop(server.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap());
    poll_until("the server is ready", Duration::from_secs(30), is_ready);
    server
}

#[test]
fn psql_and_psycopg() {
    const DEFAULTS: &str = "host=localhost dbname=postgres sslmode=require";
    in_fresh_namespace(|| {
        let user = user_with_certificate();
        let versions = fs::read_dir("/usr/lib/postgresql").unwrap().map(|it| it.unwrap().path().join("bin"));
        let bin = versions.filter(|bin| bin.join("initdb").exists()).max().unwrap();
        output_of(user.command(bin.join("initdb")).args(["-N", "data"])).data();
        // The shared memory of a killed server ends with its namespace and its folder.
        let mut postgres = user.command("unshare");
        postgres.args(["--map-current-user", "--ipc"]).arg(bin.join("postgres")).args(words(
            "-FlD data --unix-socket-directories= --dynamic-shared-memory-type=mmap --ssl-cert-file=../server.crt --ssl-key-file=../server.key",
        ));
        let _server = start(&mut postgres, || {
            output_of(user.command(bin.join("pg_isready")).args(["-d", DEFAULTS])).code == Some(0)
        });
        let settings = format!(
            "{DEFAULTS} connect_timeout=4 tcp_user_timeout=3000 keepalives_idle=1 keepalives_interval=1"
        );
        let psql = bin.join("psql");
        let psycopg = "import psycopg, sys; psycopg.connect(sys.argv[1]).execute('select 1')";
        for program in [[psql.to_str().unwrap(), "-Xc", "select 1"], ["python3", "-c", psycopg]] {
            let run = |within: &str, connect: &str| {
                output_of(
                    user.client(&format!("--to localhost:5432 --within {within} --format json"), &program)
                        .arg(connect),
                )
            };
            assert_says(
                &cases(&run("5s", DEFAULTS), 1, HANGS)[6],
                "advice",
                "Its keepalive probes after 2 h",
            );
            assert_says(&cases(&run("20s", &settings), 0, ENDS)[1], "last_words", "refused");
        }
    });
}

#[test]
fn curl() {
    in_fresh_namespace(|| {
        let user = user_with_certificate();
        let _server = start(user.command("python3").args(["-c", HTTPS]), || {
            TcpStream::connect("127.0.0.1:8443").is_ok()
        });
        let run = |options: &str, settings: &str| {
            let curl = format!("curl -sS --cacert server.crt {settings} https://localhost:8443/");
            output_of(
                &mut user.client(&format!("--to localhost:8443 --format json {options}"), &words(&curl)),
            )
        };
        let every = cases(&run("--within 5s --every-turn", ""), 1, &format!("{HANGS} wwf www"));
        assert_says(&every[6], "advice", "TLS handshake");
        assert_says(&every[12], "advice", "Its keepalive probes after 60 s");
        cases(&run("", "--max-time 4"), 0, ENDS);
        // The kernel repeats a SYN after a second. Behind a router, the refusal comes before that.
        assert_eq!(
            cases(&run("--moment connect --action reject", "--connect-timeout 0.95"), 0, "f")[0]["exit_code"],
            7
        );
    });
}
