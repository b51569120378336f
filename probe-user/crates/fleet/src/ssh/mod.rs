//! Starts the agent of a host through the user's own OpenSSH, and copies its program there if necessary.
//!
//! The configuration, the jump hosts, the keys and the known hosts are those of `ssh HOST`. One connection does everything: a
//! short shell script looks for the program, takes it over standard input if it is missing, and becomes the agent.

mod greeting;
mod said;

use std::{
    io::{self, BufRead, BufReader, Write},
    os::unix::process::ExitStatusExt,
    process::{Child, ChildStdin, ChildStdout, Command, Stdio},
    thread,
    time::Duration,
};

use super::sudo::{Outcome, PASSWORD, Refusal};
pub(crate) use greeting::limit;
use greeting::{Greeting, Heard};
use netsplit_protocol::{
    agent::{RefusalReason, Refused},
    wire::{FromAgent, Hello, Joined, ToAgent},
};
use netsplit_spec::cluster::SshHost;
pub(crate) use said::Said;

/// How long a connection may take, including questions that ssh asks the operator and the copy of the program.
const CONNECT_TIMEOUT: Duration = Duration::from_mins(2);

/// What ssh says if the server has closed the connection at once. sshd does so while many others log in (`MaxStartups`).
const BUSY: &str = "kex_exchange_identification";

/// How often a busy server is tried.
const TRIES: u32 = 4;

/// The pause before the second attempt. The next ones are longer.
const PAUSE: Duration = Duration::from_millis(500);

/// Why no agent was started.
enum NoAgent {
    /// The agent is from another build.
    Foreign(Refused),
    Other(Refused),
}

impl From<Refused> for NoAgent {
    fn from(refused: Refused) -> Self {
        Self::Other(refused)
    }
}

/// A version that no installed agent has.
const NOT_INSTALLED: &str = "none";

/// The first word of the line in which the host names its architecture. Whatever a login shell prints comes before it.
const MARK: &str = "netsplit-host";

/// The host wants the program. The line goes on with `gzip`, if that works there. The answer is a line with the form, `gzip` or
/// `plain`, and the number of bytes that follow.
const NEED: &str = "netsplit-need";

/// No folder on the host can hold and run the program.
const NONE: &str = "netsplit-none";

/// `sudo -n` has refused. The line goes on with the user, a colon and sudo's words. The host then waits for a line: [`ASK`], or any other to
/// start the agent without sudo.
const SUDO: &str = "netsplit-sudo";

/// The controller has a password for sudo.
const ASK: &str = "ask";

/// The line on stderr by which sudo asks for the password.
const PROMPT: &str = "netsplit-password";

/// The script that the host runs. A login shell of any kind passes it on to `sh`, so it has no single quote, exclamation mark, backslash or
/// line break. Apart from an installed agent, the script runs only files in folders that belong to the user alone, because another user may
/// have prepared /tmp. It makes only the agent's own folder, which `revert --all` removes. So it does not make `~/.cache`. It tries each file
/// in the same way as it will start the agent, because root cannot always read a home on NFS. Hosts of several architectures may share a
/// home, so the script removes only old agents of its own architecture.
///
/// If sudo needs a password, the script uses sudo only once, to start the agent. So it cannot try a folder as root, and leaves out those on
/// network file systems. With `-k`, sudo does not remember the password for other commands.
const SCRIPT: &str = concat!(
    r#"LC_ALL=C; export LC_ALL; umask 077; m=$(uname -m); echo; echo netsplit-host "$m"; "#,
    r#"read -r name size version || exit 1; u=$(id -u); f=; s=; "#,
    r#"if test "$u" -gt 0 && sudo -n true 2>/dev/null; then s="sudo -n"; fi; "#,
    r#"far() { test "$u" -gt 0 && test -z "$s" && stat -f -c %T "$1" | grep -qE "nfs|fuse|afs|smb|cifs"; }; "#,
    r#"mine() { test -L "$1" && return 1; test -O "$1" || return 1; far "$1" && return 1; return 0; }; drop() { rmdir "$d" 2>/dev/null; }; "#,
    r#"for p in /usr/lib/netsplit/netsplit-agent /usr/local/lib/netsplit/netsplit-agent; do "#,
    r#"if test -x "$p" && test "$($s "$p" --version 2>/dev/null)" = "netsplit-agent $version"; then f=$p; fi; done; "#,
    r#"set -- "$HOME/.cache/netsplit" "$HOME/.netsplit" "/run/user/$u/netsplit" "/var/tmp/netsplit-$u" "/tmp/netsplit-$u" "#,
    r#""/dev/shm/netsplit-$u"; "#,
    r#"for d; do if test -z "$f" && mine "$d" && mine "$d/$name" && $s "$d/$name" --version >/dev/null 2>&1; then f=$d/$name; fi; done; "#,
    r#"for d; do test -z "$f" || break; mkdir "$d" 2>/dev/null; mine "$d" && chmod 700 "$d" || { test -O "$d" && drop; continue; }; "#,
    r#"free=$(df -Pk "$d" | tail -n 1 | tr -s " " | cut -d " " -f 4); test "$free" -gt $((size / 1024 + 1024)) || { drop; continue; }; "#,
    r#"t=$d/try.$$; mkdir "$t" && cp /bin/sh "$t/sh" && $s "$t/sh" -c : ; can=$?; rm -rf "$t"; test $can = 0 || { drop; continue; }; "#,
    r#"for o in "$d"/netsplit-agent-*-"$m"-*; do test "$o" = "$d/$name" || rm -f "$o"; done; "#,
    r#"echo netsplit-need $(echo | gzip 2>/dev/null | gzip -d >/dev/null 2>&1 && echo gzip); read -r form bytes || { drop; exit 1; }; "#,
    r#"if test "$form" = gzip; then head -c "$bytes" | gzip -d; else head -c "$bytes"; fi > "$d/new.$$" || "#,
    r#"{ rm -f "$d/new.$$"; drop; exit 1; }; chmod 700 "$d/new.$$"; "#,
    r#"if $s "$d/new.$$" --version >/dev/null; then mv "$d/new.$$" "$d/$name"; f=$d/$name; else rm -f "$d/new.$$"; drop; exit 1; fi; done; "#,
    r#"if test -z "$f"; then echo netsplit-none; exit 1; fi; "#,
    r#"if test "$u" -gt 0 && test -z "$s"; then if w=$(sudo -n "$f" --version 2>&1 >/dev/null); then s="sudo -n"; else "#,
    r#"set -f; echo netsplit-sudo "$(id -un):" $w; read -r how || exit 1; p=$(echo netsplit-password; echo .); "#,
    r#"test "$how" = ask && exec sudo -k -S -p "${p%.}" "$f"; fi; fi; exec $s "$f""#,
);

/// Whether ssh may use a TCP connection that is open already (`ControlMaster`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Path {
    /// The user's configuration decides.
    AsConfigured,
    /// It may not, because that one may be silent.
    Own,
}

/// A started agent.
pub(crate) struct Started {
    pub(crate) child: Child,
    pub(crate) input: ChildStdin,
    pub(crate) output: BufReader<ChildStdout>,
    pub(crate) hello: Hello,
    /// The last lines of stderr: of ssh, of `sudo` and of the agent.
    pub(crate) said: Said,
    /// Why sudo has not started the agent, and the fix. Some hosts need no privileges.
    pub(crate) no_sudo: Option<String>,
}

impl Started {
    /// Asks the agent to pass its connection on to an earlier one. After an error, the connection has ended.
    pub(crate) fn join(&mut self, earlier: &Hello) -> Result<Joined, Refused> {
        let _limit = limit(&self.child);
        let line = serde_json::to_string(&ToAgent::Join(earlier.process)).unwrap_or_default();
        // If that fails, the end of the output follows.
        let _ = writeln!(self.input, "{line}").and_then(|()| self.input.flush());
        let answer = lines(&mut self.output).next().and_then(|line| serde_json::from_str(&line).ok());
        if let Some(FromAgent::Join(joined)) = answer {
            return Ok(joined);
        }
        self.end();
        let said = format!("{}: the new connection has ended: {}", earlier.host, self.said.last());
        Err(Refused::of(RefusalReason::Host, said))
    }

    /// Ends a connection that is not needed.
    pub(crate) fn end(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Starts the agent of a host. `patience` limits the time in which the host must accept the connection, and ssh asks the operator nothing
/// then: it may be the hundredth attempt, below a live view. Without `patience`, the user's configuration decides both.
pub(crate) fn start(host: &SshHost, patience: Option<Duration>, path: Path) -> Result<Started, Refused> {
    let mut tries = 1;
    loop {
        match attempt(host, patience, path, env!("CARGO_PKG_VERSION")) {
            Err(NoAgent::Other(refused)) if refused.said.contains(BUSY) && tries < TRIES => {
                thread::sleep(PAUSE * tries);
                tries += 1;
            }
            // A copy of this build's agent takes its place, if the host can run one.
            Err(NoAgent::Foreign(refused)) => {
                let copied = attempt(host, patience, path, NOT_INSTALLED);
                return copied
                    .map_err(|again| if let NoAgent::Foreign(again) = again { again } else { refused });
            }
            Err(NoAgent::Other(refused)) => return Err(refused),
            Ok(started) => return Ok(started),
        }
    }
}

/// Connects. An agent that is installed on the host is started if it has this version.
fn attempt(
    host: &SshHost,
    patience: Option<Duration>,
    path: Path,
    version: &str,
) -> Result<Started, NoAgent> {
    // A host that has refused the password does not get it again, so the second connection starts the agent without sudo.
    loop {
        if let Some(started) = begin(command(host, patience, path), &host.to_string(), version)? {
            return Ok(started);
        }
    }
}

fn command(host: &SshHost, patience: Option<Duration>, path: Path) -> Command {
    let mut command = Command::new("sh");
    // Ctrl-C is for this program, which then ends the session in order. ssh ignores it, as it was started so.
    command.args(["-c", "trap '' INT QUIT; exec ssh \"$@\"", "ssh", "-T"]);
    // A run survives an interruption of the network. If ssh gave up during one, the agent would revert the run's cuts.
    command.args(["-o", "ServerAliveInterval=0"]);
    if let Some(patience) = patience {
        command.args(["-o", "BatchMode=yes", "-o", &format!("ConnectTimeout={}", patience.as_secs())]);
    }
    if path == Path::Own {
        command.args(["-o", "ControlPath=none"]);
    }
    if let Some(port) = host.port {
        command.args(["-p", &port.to_string()]);
    }
    if let Some(user) = &host.user {
        command.args(["-l", user]);
    }
    command.arg("--").arg(&host.host).arg(format!("exec sh -c '{SCRIPT}'"));
    command
}

/// Starts the program that leads to a host. Returns it, its input, its output, and what it says on stderr.
pub(crate) fn spawn(
    command: &mut Command,
    host: &str,
) -> io::Result<(Child, ChildStdin, BufReader<ChildStdout>, Said)> {
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
    let (Some(input), Some(output), Some(errors)) =
        (child.stdin.take(), child.stdout.take(), child.stderr.take())
    else {
        unreachable!("the pipes were asked for")
    };
    Ok((child, input, BufReader::new(output), Said::read(errors, host.to_owned())))
}

/// Connects once. Returns `None` if sudo has refused the password.
fn begin(mut command: Command, host: &str, version: &str) -> Result<Option<Started>, NoAgent> {
    let cannot = |error: io::Error| Refused::of(RefusalReason::Host, format!("ssh cannot be run: {error}"));
    let (mut child, mut input, mut output, said) = spawn(&mut command, host).map_err(cannot)?;
    let mut greeting = Greeting {
        child: &child,
        input: &mut input,
        output: &mut output,
        said: &said,
        version,
        binary: None,
    };
    let (mut heard, mut no_sudo) = (greeting.listen(None), None);
    if let Ok(Heard::Sudo { user, words }) = heard {
        (heard, no_sudo) = use_sudo(&mut greeting, &Refusal { host: host.to_owned(), user, words });
    }
    let copied = greeting.binary.filter(|_| version == NOT_INSTALLED);
    let refusal = |words: &str| Refused::of(RefusalReason::Host, format!("{host}: {words}"));
    let failure = |words: &str| NoAgent::Other(refusal(words));
    let outcome = match heard {
        Ok(Heard::Hello(hello)) if netsplit_agent::is_ours(&hello) => {
            return Ok(Some(Started { child, input, output, hello, said, no_sudo }));
        }
        Ok(Heard::Hello(_)) if let Some(binary) = copied => Err(NoAgent::Foreign(refusal(&format!(
            "its agent is a copy of {}, which is built from other source than this netsplit: replace this \
             file by the agent of the same build (in the source tree: `cargo build`)",
            binary.file.display()
        )))),
        Ok(Heard::Hello(hello)) => Err(NoAgent::Foreign(refusal(&format!(
            "its agent is netsplit {}, which is built from other source than this netsplit {}: install the same build on both, or \
             remove `netsplit-agent` from /usr/lib/netsplit and /usr/local/lib/netsplit there",
            hello.version,
            netsplit_agent::VERSION
        )))),
        Ok(Heard::WrongPassword | Heard::Forbidden(_)) => Ok(None),
        Ok(Heard::Sudo { words, .. }) => Err(failure(&words)),
        Err(refused) => Err(failure(&refused.said)),
        Ok(Heard::End) => {
            drop(input);
            let status = child.wait().map_err(cannot)?;
            let words = said.last();
            // ssh(1): 255 if an error occurred in ssh itself.
            return Err(failure(&if status.code() == Some(255) {
                let host = netsplit_base::shell::word(host);
                format!("ssh cannot connect: {words}; `ssh {host} true` has to work without a question")
            } else if status.signal().is_some() {
                format!("no agent answered within {} s: {words}", CONNECT_TIMEOUT.as_secs())
            } else {
                format!("the agent cannot be started: {words}")
            }));
        }
    };
    let _ = child.kill();
    let _ = child.wait();
    outcome
}

/// Lets the host start the agent by sudo with the operator's password. If there is none, lets it do so without sudo, and also returns why.
fn use_sudo(greeting: &mut Greeting<'_>, refusal: &Refusal) -> (Result<Heard, Refused>, Option<String>) {
    let mut heard = Ok(Heard::End);
    let offered = PASSWORD.offer(refusal, |password| {
        heard = greeting.answer(Some(password));
        match &heard {
            Ok(Heard::Hello(_)) => Outcome::Accepted,
            Ok(Heard::WrongPassword) => Outcome::Wrong,
            Ok(Heard::Forbidden(words)) => Outcome::Forbidden(words.clone()),
            _ => Outcome::Unknown,
        }
    });
    match offered {
        Ok(()) => (heard, None),
        Err(why) => (greeting.answer(None), Some(why)),
    }
}

/// Returns the lines of a host, until the connection ends. A login shell may print them in any encoding.
pub(crate) fn lines(from: impl BufRead) -> impl Iterator<Item = String> {
    let text = |line| {
        String::from_utf8(line).unwrap_or_else(|not| String::from_utf8_lossy(not.as_bytes()).into_owned())
    };
    from.split(b'\n').map_while(Result::ok).map(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_host_takes_the_program_packed_or_plain_and_keeps_no_damaged_one() {
        let program = b"#!/bin/sh\necho started\n";
        let packed = crate::binary::gzip(program);
        let without_its_sum = &packed[..packed.len() - 8];
        for (form, bytes, starts) in
            [("plain", &program[..], true), ("gzip", &packed, true), ("gzip", without_its_sum, false)]
        {
            let home = tempfile::tempdir().unwrap();
            let mut command = Command::new("sh");
            let (mut child, mut input, output, _) =
                spawn(command.args(["-c", SCRIPT]).env("HOME", home.path()), "host").unwrap();
            let header = format!("agent {} {NOT_INSTALLED}\n{form} {}\n", program.len(), bytes.len());
            input.write_all(&[header.as_bytes(), bytes].concat()).unwrap();
            drop(input);
            let said: Vec<_> = lines(output).collect();
            child.wait().unwrap();
            assert!(said.iter().any(|line| *line == format!("{NEED} gzip")), "{said:?}");
            assert_eq!(home.path().join(".netsplit/agent").exists(), starts, "{form}: {said:?}");
        }
    }

    #[test]
    fn any_login_shell_can_pass_the_script_on() {
        assert!(!SCRIPT.contains(['\'', '!', '\\', '\n']));
        for word in [MARK, NEED, NONE, SUDO, ASK, PROMPT] {
            assert!(SCRIPT.contains(word));
        }
    }
}
