//! Programs that look right in the first cases.

use std::{
    fs,
    io::{self, Read, Write},
    net::{TcpListener, TcpStream},
    thread,
    time::Duration,
};

use serde_json::Value;

use super::{User, assert_says, beside_servers, cases};
use crate::harness::{CommandOutput, in_fresh_namespace, json};

const SERVICE: &str = "--after 2s --within 3s --action drop --format json";

/// Runs a check in a network whose port 7000 has this server.
fn serving(serve: fn(TcpStream) -> io::Result<()>, check: impl FnOnce() + Send) {
    in_fresh_namespace(|| {
        let listener = TcpListener::bind("127.0.0.1:7000").unwrap();
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                thread::spawn(move || serve(stream));
            }
        });
        check();
    });
}

#[track_caller]
fn first_failure(output: &CommandOutput) -> Value {
    assert_eq!(output.code, Some(1), "{}{}", output.err, output.out);
    json(&output.out)["cases"]
        .as_array()
        .unwrap()
        .iter()
        .find(|case| case["failure"].is_string())
        .unwrap()
        .clone()
}

#[track_caller]
fn assert_prints(output: &CommandOutput, code: i32, parts: &[&str]) {
    let text = output.out.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(
        output.code == Some(code) && parts.iter().all(|part| text.contains(part)),
        "{}{}",
        output.err,
        output.out
    );
}

#[test]
fn a_command_passes_only_if_every_turn_does() {
    const CLEAN_UP: &str =
        "s = connect(7000, 1); s.settimeout(None); ask(s, b'insert'); s.settimeout(1); ask(s, b'reset')";
    beside_servers(&[
        |user| {
            let parts =
                ["while it waits in turn 1 hangs (for ever)", "Turn 1 is «insert».", "A timeout has a price"];
            assert_prints(&user.python("--within 3s --action drop", CLEAN_UP), 1, &parts);
        },
        |user| {
            for choice in ["--moment wait", "--turn 2"] {
                let output = user.python(&format!("--action drop {choice}"), CLEAN_UP);
                assert_prints(&output, 0, &["Not tried:", "while it waits in turn 1 (`--every-turn`)"]);
            }
        },
        |user| {
            let head_and_body = |mut stream: TcpStream| {
                stream.read_exact(&mut [0])?;
                stream.write_all(&[b'h'; 300])?;
                thread::sleep(Duration::from_millis(500));
                stream.write_all(b"body")
            };
            serving(head_and_body, || {
                for (rest, moment) in [
                    ("f.read(1); s.settimeout(None)", "read"),
                    ("s.settimeout(None); f.read(1); s.settimeout(1)", "head"),
                ] {
                    let script = format!(
                        "s = connect(7000, 1); s.send(b'x'); f = s.makefile(); f.read(300); {rest}; f.read(3)"
                    );
                    let case =
                        first_failure(&user.python("--within 3s --action drop --format json", &script));
                    assert_eq!(case["moment"], moment);
                    assert_says(&case, "advice", "to the end of the answer");
                }
            });
        },
        |user| {
            let script = "a = ask(connect(7000, 1)); s = connect(); s.settimeout(1); ask(s)";
            assert_prints(
                &user.python("--within 3s --action drop", script),
                1,
                &["while it connects in turn 2 hangs (2 min)"],
            );
        },
    ]);
}

#[test]
fn the_number_of_runs_is_true_and_a_short_timeout_works_beside_a_busy_thread() {
    beside_servers(&[|user| {
        let output =
            user.python("--format json", "print(file=open('runs', 'a')); ask(ask(connect(7000, 1)))");
        let first = "the command has 10 to 46 runs: 1 without a fault (done), 9 with one, 8 more if those pass, up to 28";
        assert!(output.err.starts_with(first), "{}", output.err);
        let result = output.json();
        assert_eq!(result["runs"], fs::read(user.folder.path().join("runs")).unwrap().len());
        assert_eq!(result["untried"], json("[]"));

        let busy = "
import hashlib, threading
threading.Thread(target=hashlib.pbkdf2_hmac, args=('sha256', b'a', b'b', 10**8), daemon=True).start()
ask(ask(ask(connect(7000, 0.15)))); os._exit(0)";
        cases(&user.python("--moment connect --action reset --format json", busy), 0, "f");
    }]);
}

#[test]
fn a_request_that_arrives_twice_is_named() {
    const RETRY: &str = "
def pay(): ask(ask(connect(7000, 1), b'AUTH secret'), b'pay order')
try: pay()
except Exception: pay()";
    beside_servers(&[|user| {
        let output = user.python("", RETRY);
        assert_prints(
            &output,
            0,
            &["drop close reset", "SENT TWICE", "when the work is done It got «pay order» twice"],
        );
        assert!(!output.out.contains("secret"), "{}", output.out);
        let strict = "--moment done --at-most-once --format json";
        for case in cases(&user.python(strict, RETRY), 1, "sss") {
            assert_eq!(
                (&case["failure"], &case["sent_again"]["evidence"]),
                (&"sent_again".into(), &"same".into())
            );
        }
        let goes_on = "for _ in range(2):\n try: ask(connect(7000, 1))\n except Exception: pass";
        cases(&user.python(&format!("{strict} --turn 1"), goes_on), 0, "sss");
    }]);
}

#[test]
fn one_stuck_worker_or_request_fails_a_service() {
    const LOOP: &str = "
import threading
def work(timeout, step):
    while True:
        try:
            with connect(7000, timeout) as s:
                while True: step(s); time.sleep(0.1)
        except Exception: time.sleep(0.1)
";
    beside_servers(&[
        |user| {
            let pool = format!(
                "{LOOP}for it in 1, None, None: threading.Thread(target=work, args=(it, ask)).start()"
            );
            assert_prints(
                &user.python("--after 2s --within 3s --action drop --only-open", &pool),
                1,
                &["keeps 2 (16 min)"],
            );
        },
        |user| {
            let check_first =
                "def step(s): s.settimeout(1); ask(s); s.settimeout(None); ask(s, b'query')\nwork(1, step)";
            assert_eq!(
                first_failure(&user.python(SERVICE, &format!("{LOOP}{check_first}")))["failure"],
                "waits"
            );
        },
        |user| {
            let keeps_it = "def step(s):\n try: ask(s)\n except TimeoutError: pass\nwork(0.5, step)";
            let case = first_failure(&user.python(SERVICE, &format!("{LOOP}{keeps_it}")));
            assert_says(&case, "advice", "Close that when a request times out, or when a ping");
        },
        |user| {
            let logs_it = "s = connect(7000, 1)\ntry: ask(s)\nexcept OSError as e: print(e, flush=True); time.sleep(60)";
            let case =
                first_failure(&user.python("--moment wait --action drop --within 3s --format json", logs_it));
            assert_says(&case, "advice", "It reported a timeout, but kept its connection");
        },
    ]);
}

#[test]
fn a_heartbeat_is_no_recovery_and_a_late_connection_has_its_time() {
    const HEARTBEAT: &str = "
import threading
def beat(timeout=1):
    while True:
        try:
            with connect(7000, timeout) as s:
                while True: s.send(b'ping'); assert s.recv(9); time.sleep(0.1)
        except Exception: time.sleep(0.1)
";
    fn beside_heartbeat(user: &User, step: &str) -> Value {
        let worker = format!(
            "threading.Thread(target=beat).start()\nwith connect(7000, 1) as s:\n s.send(b'join')\n while True: {step}"
        );
        first_failure(
            &user.python(
                "--after 4s --within 3s --action drop --format json",
                &format!("{HEARTBEAT}{worker}"),
            ),
        )
    }
    beside_servers(&[
        |user| {
            assert_says(
                &beside_heartbeat(user, "s.recv(9); time.sleep(0.1); s.send(b'work')"),
                "advice",
                "It sent «work» all the time",
            );
        },
        |user| {
            serving(
                |mut stream| {
                    let mut request = [0; 4];
                    loop {
                        if &request == b"join" {
                            thread::sleep(Duration::from_millis(100));
                        } else {
                            stream.read_exact(&mut request)?;
                        }
                        stream.write_all(b"news")?;
                    }
                },
                || assert_says(&beside_heartbeat(user, "s.recv(9)"), "advice", "Subscribe again"),
            );
        },
        |user| {
            let late = format!("{HEARTBEAT}connect().close(); time.sleep(4); beat(2)");
            cases(&user.python("--after 2s --within 3.5s --action drop --format json", &late), 0, "g");
        },
    ]);
}

#[test]
fn a_failover_leads_to_the_same_service() {
    fn after_error(user: &User, then: &str) -> CommandOutput {
        let script = format!(
            "def work(port):\n with connect(port, 1) as s:\n  while True: ask(s); time.sleep(0.2)\ntry: work(7000)\nexcept OSError: {then}"
        );
        user.python(&format!("{SERVICE} --also 127.0.0.1:7001 --only-open"), &script)
    }
    beside_servers(&[
        |user| {
            for (then, failure) in [
                ("ask(connect(7001)); sys.exit(1)", "died"),
                ("ask(connect(7001), b'crash'); time.sleep(60)", "no_recovery"),
            ] {
                let case = first_failure(&after_error(user, then));
                assert!(case["failure"] == failure && case["moved_to"].is_null(), "{case}");
            }
        },
        |user| assert_eq!(cases(&after_error(user, "work(7001)"), 0, "g")[0]["moved_to"], "127.0.0.1:7001"),
        |user| {
            let script =
                "try: s = connect(7000, 2)\nexcept ConnectionRefusedError: s = connect(7001)\nask(s)";
            let output = user.python("--also 127.0.0.1:7001 --moment connect", script);
            assert_prints(
                &output,
                1,
                &["under drop none: it moves only under reject and reset", "Give each host its own time"],
            );
        },
    ]);
}
