//! Starts the process of each case, and gives it sockets of this network.

use std::{
    collections::VecDeque,
    io::{self, BufRead, BufReader, IoSlice, Write},
    mem::MaybeUninit,
    net::SocketAddr,
    os::{
        fd::{AsFd, OwnedFd},
        unix::{net::UnixStream, process::CommandExt},
    },
    process::{Command, Stdio},
    sync::Mutex,
    time::Duration,
};

use rustix::net::{
    AddressFamily, SendAncillaryBuffer, SendAncillaryMessage, SendFlags, SocketFlags, SocketType, sendmsg,
    socket_with,
};

use super::{
    case::Case,
    cases::Planned,
    input,
    job::{Job, Message, Seen, Trouble},
};
use netsplit_base::threads::{at_once, lock};

/// Returns whether the user has interrupted netsplit.
type Stop<'s> = &'s (dyn Fn() -> bool + Sync);

/// Runs the cases, `jobs` of them at a time. Once a further case has failed, no more begin.
pub(crate) fn run_all(
    job: &Job,
    baseline: &Seen,
    cases: &[Planned],
    jobs: usize,
    stop: Stop<'_>,
) -> Result<Vec<Case>, Trouble> {
    let queue = Mutex::new(cases.iter().enumerate().collect::<VecDeque<_>>());
    let next = || lock(&queue).pop_front();
    let work = |_| {
        let mut own = Vec::new();
        while let Some((place, planned)) = next() {
            let case = run_case(job, baseline, planned, stop)?;
            if planned.is_further && case.failure.is_some() {
                lock(&queue).clear();
            }
            own.push((place, case));
        }
        Ok(own)
    };
    let mut done = Vec::new();
    for some in at_once(0..jobs.min(cases.len()), work) {
        done.extend(some?);
    }
    done.sort_by_key(|(place, _)| *place);
    Ok(done.into_iter().map(|(_, case)| case).collect())
}

fn run_case(job: &Job, baseline: &Seen, case: &Planned, stop: Stop<'_>) -> Result<Case, Trouble> {
    let (mut fault, mut seen, mut runs) = (case.fault.clone(), Seen::default(), 0);
    while runs <= case.repeats {
        seen = run(&Job { fault: Some(fault), ..job.clone() }, stop)?;
        runs += 1;
        let Some(next) = case.repeated(&seen) else { break };
        tracing::info!(?case.fault.moment, ?case.turn, "the command has missed its turn");
        (fault, seen.under_fault) = (next, None);
    }
    Ok(Case::judge(case, job, baseline, seen, runs))
}

/// Runs the command once. When this returns, all its processes have ended.
pub(crate) fn run(job: &Job, stop: Stop<'_>) -> Result<Seen, Trouble> {
    let cannot = Trouble::cannot::<io::Error>("run the process of a case");
    let (own, theirs) = UnixStream::pair().map_err(&cannot)?;
    // The title lacks netsplit's name, so that the process outlives a `pkill -9 -f netsplit`, and ends the command.
    let mut process = Command::new("/proc/self/exe")
        .arg0("relay")
        .arg("client-case")
        .stdin(Stdio::piped())
        .stdout(OwnedFd::from(theirs))
        .spawn()
        .map_err(&cannot)?;
    process.stdin.take().into_iter().for_each(input::feed);
    let outcome = serve(&own, job, stop);
    // The process ends when the channel closes.
    drop(own);
    process.wait().map_err(&cannot)?;
    if stop() { Err(Trouble::Interrupted) } else { outcome.map_err(&cannot)? }
}

fn serve(mut channel: &UnixStream, job: &Job, stop: Stop<'_>) -> io::Result<Result<Seen, Trouble>> {
    channel.write_all((serde_json::to_string(job)? + "\n").as_bytes())?;
    channel.set_read_timeout(Some(Duration::from_millis(50)))?;
    let (mut lines, mut line) = (BufReader::new(channel), Vec::new());
    while !stop() {
        match lines.read_until(b'\n', &mut line) {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => continue,
            Ok(0) => return Err(io::Error::other("it ended without a result")),
            read => read?,
        };
        match serde_json::from_slice(&std::mem::take(&mut line))? {
            Message::Socket { to, is_udp } => send_socket(channel, to, is_udp)?,
            Message::Done(outcome) => return Ok(*outcome),
        }
    }
    Ok(Err(Trouble::Interrupted))
}

/// A socket stays in the network in which it was made, also in a process of another one.
fn send_socket(channel: &UnixStream, to: SocketAddr, is_udp: bool) -> io::Result<()> {
    let family = if to.is_ipv4() { AddressFamily::INET } else { AddressFamily::INET6 };
    let kind = if is_udp { SocketType::DGRAM } else { SocketType::STREAM };
    let socket = socket_with(family, kind, SocketFlags::CLOEXEC | SocketFlags::NONBLOCK, None)?;
    let (sockets, mut space) = ([socket.as_fd()], [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))]);
    let mut control = SendAncillaryBuffer::new(&mut space);
    control.push(SendAncillaryMessage::ScmRights(&sockets));
    sendmsg(channel, &[IoSlice::new(&[0])], &mut control, SendFlags::NOSIGNAL)?;
    Ok(())
}
