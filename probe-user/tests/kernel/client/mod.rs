//! Tests `netsplit client` as an ordinary user. Each test has its servers in a network namespace of its own.

mod cases;
mod earned;
mod kernel_times;
mod real;
mod router;
mod surroundings;

use std::{
    io,
    net::{TcpListener, ToSocketAddrs},
    path::PathBuf,
    process::Command,
    thread,
};

use netsplit_base::threads::at_once;
use serde_json::Value;
use tempfile::TempDir;

use crate::{
    command::{as_nobody, netsplit_for_all},
    harness::{CommandOutput, in_fresh_namespace, json, output_of, run, words},
};

/// The beginning of the tests' own clients.
const PRELUDE: &str = "
import os, sys, time
from socket import *
def connect(port=7000, timeout=None): return create_connection(('127.0.0.1', port), timeout)
def ask(s, request=b'ping'):
    s.sendall(request)
    assert s.recv(99) == request
    return s
";

/// An ordinary user with a folder, whose `PATH` lacks nft.
struct User {
    folder: TempDir,
    netsplit: PathBuf,
}

impl User {
    fn new() -> Self {
        let (folder, netsplit) = netsplit_for_all();
        run("chown", &["nobody", folder.path().to_str().unwrap()]);
        Self { folder, netsplit }
    }

    fn command(&self, program: impl Into<PathBuf>) -> Command {
        let mut command = as_nobody(program.into());
        command
            .env_clear()
            .env("PATH", "/usr/bin:/bin")
            .env("HOME", self.folder.path())
            .current_dir(&self.folder);
        command
    }

    fn client(&self, options: &str, program: &[&str]) -> Command {
        let mut command = self.command(&self.netsplit);
        command.arg("client").args(words(options)).arg("--").args(program);
        command
    }

    fn python(&self, options: &str, script: &str) -> CommandOutput {
        let options = format!("--to 127.0.0.1:7000 {options}");
        output_of(&mut self.client(&options, &["python3", "-Sc", &format!("{PRELUDE}{script}")]))
    }
}

fn echo(address: impl ToSocketAddrs) {
    let listener = TcpListener::bind(address).unwrap();
    thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            thread::spawn(move || io::copy(&mut &stream, &mut &stream));
        }
    });
}

/// Runs these checks side by side, beside servers on the ports 7000 and 7001.
fn beside_servers(checks: &[fn(&User)]) {
    in_fresh_namespace(|| {
        let user = User::new();
        echo("127.0.0.1:7000");
        echo("127.0.0.1:7001");
        at_once(checks, |check| check(&user));
    });
}

/// Returns the first cases of a result. `outcomes` has a letter for each: **w**aiting, **f**ailed, **s**ucceeded, **g**ave up and runs on, or **u**nknown.
#[track_caller]
fn cases(output: &CommandOutput, code: i32, outcomes: &str) -> Vec<Value> {
    assert_eq!(output.code, Some(code), "{}{}", output.err, output.out);
    let mut cases = json(&output.out)["cases"].as_array().unwrap().clone();
    cases.retain(|case| case["is_further"] == false);
    let letter = |case: &Value| match (case["outcome"].as_str().unwrap(), case["exit_code"].as_i64()) {
        ("waiting", _) => 'w',
        ("ended", Some(0)) => 's',
        ("ended", Some(_)) => 'f',
        ("ended", None) => 'g',
        _ => 'u',
    };
    assert_eq!(cases.iter().map(letter).collect::<String>(), outcomes.replace(' ', ""), "{}", output.out);
    cases
}

#[track_caller]
fn assert_says(case: &Value, field: &str, words: &str) {
    assert!(case[field].as_str().is_some_and(|text| text.contains(words)), "{case}");
}
