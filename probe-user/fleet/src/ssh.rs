//! Starts the agent of a host through the user's own OpenSSH, and copies its program there if necessary.
//!
//! The configuration, the jump hosts, the keys and the known hosts are those of `ssh HOST`. One connection does everything: a
//! short shell script looks for the program, takes it over standard input if it is missing, and becomes the agent.

use std::{
    collections::VecDeque,
    io::{self, BufRead, BufReader, Write},
    os::unix::process::ExitStatusExt,
    process::{Child, ChildStderr, ChildStdin, ChildStdout, Command, Stdio},
    sync::{Arc, Mutex, mpsc},
    thread,
    time::Duration,
};

use rustix::process::{Pid, Signal, kill_process};

use super::binary::Binary;
use netsplit_model::{
    agent::{RefusalReason, Refused},
    cluster::SshHost,
    lock,
    wire::{Hello, PROTOCOL},
};

/// How long a connection may take, including questions that ssh asks the operator and the copy of the program.
const PATIENCE: Duration = Duration::from_mins(2);

/// What ssh says if the server has closed the connection at once. sshd does so while many others log in (`MaxStartups`).
const BUSY: &str = "kex_exchange_identification";

/// How often a busy server is tried.
const TRIES: u32 = 4;

/// The pause before the second attempt. The next ones are longer.
const PAUSE: Duration = Duration::from_millis(500);

/// What the error says of an agent from another build.
const FOREIGN: &str = "speaks another protocol";

/// A version that no installed agent has.
const NOT_INSTALLED: &str = "none";

/// The first word of the line in which the host names its architecture. Whatever a login shell prints comes before it.
const MARK: &str = "netsplit-host";

/// The host wants the program.
const NEED: &str = "netsplit-need";

/// No folder on the host can hold and run the program.
const NONE: &str = "netsplit-none";

/// The script that the host runs. A login shell of any kind passes it on to `sh`, so it has no single quote, exclamation mark, backslash or
/// line break. Apart from an installed agent, the script runs only files in folders that belong to the user alone, because another user may
/// have prepared /tmp. It makes only the agent's own folder, which `revert --all` removes. So it does not make `~/.cache`. It tries each file
/// in the same way as it will start the agent, because root cannot always read a home on NFS. Hosts of several architectures may share a
/// home, so the script removes only old agents of its own architecture.
const SCRIPT: &str = concat!(
    r#"LC_ALL=C; export LC_ALL; umask 077; m=$(uname -m); echo; echo netsplit-host "$m"; "#,
    r#"read -r name size version || exit 1; u=$(id -u); f=; s=; "#,
    r#"if test "$u" -gt 0 && sudo -n true 2>/dev/null; then s="sudo -n"; fi; "#,
    r#"mine() { test -L "$1" && return 1; test -O "$1"; }; drop() { rmdir "$d" 2>/dev/null; }; "#,
    r#"for p in /usr/lib/netsplit/netsplit-agent /usr/local/lib/netsplit/netsplit-agent; do "#,
    r#"if test -x "$p" && test "$($s "$p" --version 2>/dev/null)" = "netsplit-agent $version"; then f=$p; fi; done; "#,
    r#"set -- "$HOME/.cache/netsplit" "$HOME/.netsplit" "/run/user/$u/netsplit" "/var/tmp/netsplit-$u" "/tmp/netsplit-$u" "#,
    r#""/dev/shm/netsplit-$u"; "#,
    r#"for d; do if test -z "$f" && mine "$d" && mine "$d/$name" && $s "$d/$name" --version >/dev/null 2>&1; then f=$d/$name; fi; done; "#,
    r#"for d; do test -z "$f" || break; mkdir "$d" 2>/dev/null; mine "$d" && chmod 700 "$d" || continue; "#,
    r#"free=$(df -Pk "$d" | tail -n 1 | tr -s " " | cut -d " " -f 4); test "$free" -gt $((size / 1024 + 1024)) || { drop; continue; }; "#,
    r#"t=$d/try.$$; mkdir "$t" && cp /bin/sh "$t/sh" && $s "$t/sh" -c : ; can=$?; rm -rf "$t"; test $can = 0 || { drop; continue; }; "#,
    r#"for o in "$d"/netsplit-agent-*-"$m"-*; do test "$o" = "$d/$name" || rm -f "$o"; done; "#,
    r#"echo netsplit-need; head -c "$size" > "$d/new.$$"; chmod 700 "$d/new.$$"; "#,
    r#"if $s "$d/new.$$" --version >/dev/null; then mv "$d/new.$$" "$d/$name"; f=$d/$name; else rm -f "$d/new.$$"; drop; exit 1; fi; done; "#,
    r#"if test -z "$f"; then echo netsplit-none; exit 1; fi; "#,
    r#"if test "$u" -gt 0 && test -z "$s" && sudo -n "$f" --version >/dev/null; then s="sudo -n"; fi; exec $s "$f""#,
);

/// A started agent.
pub(crate) struct Started {
    pub(crate) child: Child,
    pub(crate) input: ChildStdin,
    pub(crate) output: BufReader<ChildStdout>,
    pub(crate) hello: Hello,
    /// The last lines of stderr: of ssh, of `sudo` and of the agent.
    pub(crate) said: Said,
}

/// Starts the agent of a host. `patience` limits the time in which the host must accept the connection, and ssh asks the operator nothing
/// then: it may be the hundredth attempt, below a live view. Without `patience`, the user's configuration decides both.
pub(crate) fn start(host: &SshHost, patience: Option<Duration>) -> Result<Started, Refused> {
    let mut tries = 1;
    loop {
        match attempt(host, patience, env!("CARGO_PKG_VERSION")) {
            Err(refused) if refused.said.contains(BUSY) && tries < TRIES => {
                thread::sleep(PAUSE * tries);
                tries += 1;
            }
            // A copy of this build's agent takes its place, if the host can run one.
            Err(refused) if refused.said.contains(FOREIGN) => {
                let copied = attempt(host, patience, NOT_INSTALLED);
                return copied.map_err(|again| if again.said.contains(FOREIGN) { again } else { refused });
            }
            other => return other,
        }
    }
}

/// Connects once. An agent that is installed on the host is started if it has this version.
fn attempt(host: &SshHost, patience: Option<Duration>, version: &str) -> Result<Started, Refused> {
    let mut command = Command::new("sh");
    // Ctrl-C is for this program, which then ends the session in order. ssh ignores it, as it was started so.
    command.args(["-c", "trap '' INT QUIT; exec ssh \"$@\"", "ssh", "-T"]);
    // A run survives an interruption of the network. If ssh gave up during one, the agent would revert the run's cuts.
    command.args(["-o", "ServerAliveInterval=0"]);
    if let Some(patience) = patience {
        command.args(["-o", "BatchMode=yes", "-o", &format!("ConnectTimeout={}", patience.as_secs())]);
    }
    if let Some(port) = host.port {
        command.args(["-p", &port.to_string()]);
    }
    if let Some(user) = &host.user {
        command.args(["-l", user]);
    }
    command.arg("--").arg(&host.host).arg(format!("exec sh -c '{SCRIPT}'"));
    begin(command, &host.to_string(), version)
}

fn begin(mut command: Command, host: &str, version: &str) -> Result<Started, Refused> {
    let cannot = |error: io::Error| Refused::of(RefusalReason::Host, format!("ssh cannot be run: {error}"));
    let pipes = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = pipes.spawn().map_err(cannot)?;
    let (Some(mut input), Some(output), Some(errors)) =
        (child.stdin.take(), child.stdout.take(), child.stderr.take())
    else {
        unreachable!("the pipes were asked for")
    };
    let said = Said::read(errors, host.to_owned());
    let mut output = BufReader::new(output);
    let guard = limit(&child);
    let hello = greet(&mut input, &mut output, version);
    drop(guard);
    let failure = |words: &str| Refused::of(RefusalReason::Host, format!("{host}: {words}"));
    match hello {
        Ok(Some(hello)) if hello.protocol == PROTOCOL => Ok(Started { child, input, output, hello, said }),
        Ok(Some(hello)) => {
            let _ = child.kill();
            let _ = child.wait();
            Err(failure(&format!(
                "its agent is netsplit {}, and {FOREIGN} than this netsplit {}: install the same build on both, or \
                 remove `netsplit-agent` from /usr/lib/netsplit and /usr/local/lib/netsplit there",
                hello.version,
                env!("CARGO_PKG_VERSION")
            )))
        }
        Err(refused) => {
            let _ = child.kill();
            let _ = child.wait();
            Err(failure(&refused.said))
        }
        Ok(None) => {
            drop(input);
            let status = child.wait().map_err(cannot)?;
            let words = said.last();
            // ssh(1): 255 if an error occurred in ssh itself.
            Err(failure(&if status.code() == Some(255) {
                format!("ssh cannot connect: {words}; `ssh {host} true` has to work without a question")
            } else if status.signal().is_some() {
                format!("no agent answered within {} s: {words}", PATIENCE.as_secs())
            } else {
                format!("the agent cannot be started: {words}")
            }))
        }
    }
}

/// Sends the host what it asks for, until the agent sends its first message. Returns `None` if the connection ends before that.
fn greet(input: &mut impl Write, output: &mut impl BufRead, version: &str) -> Result<Option<Hello>, Refused> {
    let mut binary = None;
    // An error is the end of the connection, too.
    for line in output.lines().map_while(Result::ok) {
        let line = line.trim();
        if let Some(machine) = line.strip_prefix(MARK) {
            let found = Binary::of(machine.trim())?;
            let order = format!("{} {} {version}\n", found.name, found.content.len());
            let _ = input.write_all(order.as_bytes()).and_then(|()| input.flush());
            binary = Some(found);
        } else if let Some(binary) = binary.as_ref().filter(|_| line == NEED) {
            let _ = input.write_all(&binary.content).and_then(|()| input.flush());
        } else if line == NONE {
            let said = format!(
                "no folder there can hold and run the agent (they are full, or mounted `noexec`, or a security module forbids it); \
                 install netsplit {} on the host, below /usr or /usr/local",
                env!("CARGO_PKG_VERSION")
            );
            return Err(Refused::of(RefusalReason::Host, said));
        } else if let Some(binary) = &binary
            && let Ok(hello) = serde_json::from_str::<Hello>(line)
        {
            if version == NOT_INSTALLED && hello.protocol != PROTOCOL {
                let said = format!(
                    "its agent is a copy of {}, which {FOREIGN} than this netsplit, because it is from another build: replace this \
                     file by the agent of the same build (in the source tree: `cargo build`)",
                    binary.file.display()
                );
                return Err(Refused::of(RefusalReason::Host, said));
            }
            return Ok(Some(hello));
        }
    }
    Ok(None)
}

/// Ends ssh if it is still there after a while, unless the returned value is dropped before.
fn limit(child: &Child) -> mpsc::Sender<()> {
    let (done, waited) = mpsc::channel::<()>();
    let pid = Pid::from_child(child);
    thread::spawn(move || {
        if waited.recv_timeout(PATIENCE) == Err(mpsc::RecvTimeoutError::Timeout) {
            let _ = kill_process(pid, Signal::TERM);
        }
    });
    done
}

/// What a host says on stderr.
#[derive(Clone, Default)]
pub(crate) struct Said(Arc<Mutex<VecDeque<String>>>);

impl Said {
    /// The most lines that are kept, for errors.
    const MOST: usize = 4;

    fn read(errors: ChildStderr, host: String) -> Self {
        let said = Self::default();
        let lines = said.clone();
        thread::spawn(move || {
            for line in BufReader::new(errors).lines().map_while(Result::ok) {
                let line = line.trim().to_owned();
                // The agent writes a log. Whatever ssh and sudo say matters only if the connection fails.
                if line.starts_with("WARN") || line.starts_with("ERROR") {
                    tracing::warn!("{host}: {line}");
                } else {
                    tracing::debug!("{host}: {line}");
                }
                let mut lines = lock(&lines.0);
                lines.push_back(line);
                if lines.len() > Self::MOST {
                    lines.pop_front();
                }
            }
        });
        said
    }

    pub(crate) fn last(&self) -> String {
        // The last words may still be under way.
        thread::sleep(Duration::from_millis(50));
        let lines = lock(&self.0);
        let lines: Vec<_> = lines.iter().filter(|line| !line.is_empty()).map(String::as_str).collect();
        if lines.is_empty() { "it gives no reason".to_owned() } else { lines.join("; ") }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_login_shell_can_pass_the_script_on() {
        assert!(!SCRIPT.contains(['\'', '!', '\\', '\n']));
        for word in [MARK, NEED, NONE] {
            assert!(SCRIPT.contains(word));
        }
    }
}
