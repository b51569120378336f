//! Runs a guest with one emulated processor, without disk and network card, and reads its console.

use std::{
    fs::File,
    io::{BufRead, BufReader, Write},
    path::Path,
    process::{Child, Command, Stdio},
    sync::mpsc::{self, RecvTimeoutError},
    thread,
    time::{Duration, Instant},
};

use super::{
    console::Console,
    image::{Image, Kernel},
};
use crate::{command, failure::Failure, qemu};

/// The time limit for a guest. On an idle machine, a guest needs five minutes. Beside the other tests, it
/// gets only the processor time that they leave.
const LONGEST: Duration = Duration::from_mins(75);

/// The guest's processor. It has all features that qemu can emulate, except some that make the emulation
/// slower: fast string operations, page tables of five levels, protections of the kernel from itself, and
/// registers that each switch of processes saves.
const PROCESSOR: &str = "max,-erms,-fsrm,-la57,-smap,-smep,-pku,-pks,-xsave";

/// The number of console lines that a failure shows.
const TAIL: usize = 60;

/// Boots the kernel, and reads the guest's console to its end.
pub(super) fn boot(kernel: &Kernel, image: &Image, archive: &Path, tests: &[&str]) -> Result<(), Failure> {
    let mut qemu = qemu::command();
    // The guest is always emulated, even if the machine has KVM, so that it behaves the same everywhere.
    qemu.args(["-M", "microvm,acpi=off", "-accel", "tcg", "-cpu", PROCESSOR, "-m", "1024"]);
    // The guest's clock counts its instructions, so a busy machine does not break the time limits of its
    // tests. While the guest waits, its clock jumps.
    qemu.args(["-icount", "shift=2,sleep=off"]);
    qemu.args(["-nodefaults", "-no-user-config", "-nographic", "-serial", "stdio", "-no-reboot"]);
    qemu.arg("-kernel").arg(image.kernel()).arg("-initrd").arg(archive);
    // Without `reboot=t`, the kernel first tries for 20 s to reboot through a keyboard controller, which is
    // missing. Without `norandmaps`, qemu translates a program again at each start, which doubles the time.
    qemu.args([
        "-append",
        "console=ttyS0 quiet oops=panic panic=-1 reboot=t mitigations=off init_on_alloc=0 norandmaps",
    ]);
    let mut guest = last(&qemu);
    guest.stdin(Stdio::null()).stdout(Stdio::piped());
    let mut guest = Ended(guest.spawn().map_err(Failure::io("cannot run qemu-system-x86_64"))?);
    let log = archive.with_file_name("console.log");
    let (lines, console) = read_console(&mut guest.0, &log, kernel.name)?;
    console.verdict(tests).map_err(|why| {
        let tail = lines.iter().rev().take(TAIL).rev();
        let tail: String = tail.fold(String::new(), |all, line| all + "    " + line + "\n");
        Failure::Failed(format!(
            "{why}\n  the end of the guest's console (all of it is in {}):\n{tail}",
            log.display()
        ))
    })
}

/// Returns the command with a lower priority than everything else on the machine.
fn last(command: &Command) -> Command {
    // If the kernel first shares the processors among sessions (`sched_autogroup_enabled`), a process's own
    // priority counts only within its session. So the guest gets its own session, with the lowest priority.
    const LAST: &str = r#"echo 19 2> /dev/null > /proc/self/autogroup; exec chrt --idle 0 "$@""#;
    let mut last = Command::new("setsid");
    last.args(["sh", "-c", LAST, "guest"]).arg(command.get_program()).args(command.get_args());
    for (name, value) in command.get_envs() {
        last.env(name, value.unwrap_or_default());
    }
    last
}

/// Returns all lines of the console, and the result of reading them.
fn read_console(guest: &mut Child, log: &Path, name: &str) -> Result<(Vec<String>, Console), Failure> {
    let mut copy = File::create(log).map_err(Failure::io(format!("cannot write {}", log.display())))?;
    let out = guest.stdout.take().ok_or_else(|| Failure::Failed("qemu has no console".to_owned()))?;
    let (sender, lines) = mpsc::channel();
    // This thread ends with the guest.
    thread::spawn(move || {
        for line in BufReader::new(out).split(b'\n').map_while(Result::ok) {
            let line = String::from_utf8_lossy(&line).trim_end_matches('\r').to_owned();
            if sender.send(line).is_err() {
                break;
            }
        }
    });
    let (mut all, mut console) = (Vec::new(), Console::default());
    let ends = Instant::now() + LONGEST;
    loop {
        match lines.recv_timeout(Duration::from_millis(200)) {
            Ok(line) => {
                let _ = writeln!(copy, "{line}");
                if let Some(shown) = console.read(&line) {
                    eprintln!("  {name}  {shown}");
                }
                all.push(line);
            }
            Err(RecvTimeoutError::Disconnected) => return Ok((all, console)),
            Err(RecvTimeoutError::Timeout) => {}
        }
        if command::asked_to_end() {
            return Err(Failure::Interrupted);
        }
        if Instant::now() > ends {
            all.push(format!("(the guest was ended after {} s)", LONGEST.as_secs()));
            return Ok((all, console));
        }
    }
}

/// A guest that is killed when this value is dropped.
struct Ended(Child);

impl Drop for Ended {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}
