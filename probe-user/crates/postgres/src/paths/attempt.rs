//! Makes the connections of one machine, all at the same time.

use std::{
    collections::BTreeMap,
    io,
    net::{IpAddr, SocketAddr},
    path::Path,
    sync::OnceLock,
    thread,
    time::Duration,
};

use rustix::process::{Gid, Resource, Rlimit, Uid, getrlimit, setrlimit};

use super::{
    credentials::Programs,
    handshake::{Dialogue, Socket},
    names::resolve_all,
    notes::Notes,
};
use crate::access::{Operator, Owner, as_owner, connect_to_socket};
use netsplit_base::threads::at_once;
use netsplit_cut::probe::{open_connection, try_port};
use netsplit_host::{Process, descendants_of, path_on, status_of, within};
use netsplit_protocol::{
    agent::{RefusalReason, Refused},
    paths::{Attempt, Endpoint, Outcome, Tried},
};
use netsplit_spec::{
    cluster::{Node, Server},
    proof::ProbeMet,
};

/// How long each new socket waits for its answer, in milliseconds. The kernel repeats the last SYN, so five must be lost for a finding.
const WAITS_MS: [u64; 4] = [400, 400, 400, 1500];

/// The pause before a refused connection is tried again.
const PAUSE: Duration = Duration::from_millis(200);

/// How long the first large login waits. If it gets no answer, a second one has the whole patience of its attempt.
const FIRST_LOOK: Duration = Duration::from_secs(2);

/// What the attempts of one machine share.
struct Trial<'t> {
    machine: &'t Node,
    attempts: &'t [Attempt],
    programs: Programs<'t>,
    /// The user who has the certificate of a client.
    operator: &'t Operator,
    owners: BTreeMap<Server, Option<Owner>>,
    /// The addresses of all names. They are looked up when the first attempt needs one.
    names: OnceLock<BTreeMap<String, Vec<IpAddr>>>,
}

/// Returns the outcomes of each attempt, one for each address of its host.
pub fn try_paths(machine: &Node, attempts: &[Attempt]) -> Result<Vec<Vec<Tried>>, Refused> {
    try_as(Operator::of_this_process(), machine, attempts)
}

pub(crate) fn try_as(
    operator: &Operator,
    machine: &Node,
    attempts: &[Attempt],
) -> Result<Vec<Vec<Tried>>, Refused> {
    // One process can make the connections of many containers.
    let files = getrlimit(Resource::Nofile);
    let _ = setrlimit(Resource::Nofile, Rlimit { current: files.maximum, ..files });

    let mut owners = BTreeMap::new();
    for server in attempts.iter().filter_map(|attempt| attempt.program) {
        owners.entry(server).or_insert_with(|| owner_of(server, machine));
    }
    let trial = Trial {
        machine,
        attempts,
        programs: Programs::on(machine),
        operator,
        owners,
        names: OnceLock::new(),
    };
    let mut outcomes = within(&machine.transport, || at_once(attempts, |attempt| trial.try_host(attempt)))
        .map_err(|error| Refused::because(RefusalReason::Namespace, &error))?;
    update_notes(attempts, &mut outcomes);
    Ok(outcomes)
}

/// Removes the notes of the logins that work again, and then writes those of the failed ones. Several logins can share a note.
fn update_notes(attempts: &[Attempt], outcomes: &mut [Vec<Tried>]) {
    let notes = Notes::of_this_host();
    for (attempt, all) in attempts.iter().zip(&*outcomes) {
        if let Some(key) = &attempt.note
            && all.iter().all(|tried| {
                matches!(tried.outcome, Outcome::Open | Outcome::AsksPassword | Outcome::Arrived(_))
            })
        {
            notes.remove(key);
        }
    }
    for (attempt, all) in attempts.iter().zip(outcomes) {
        if let Some(key) = &attempt.note
            && let Some(words) = all.iter().find_map(|tried| attempt.failed_login(&tried.outcome))
            && let Err(error) = notes.write(key, words)
        {
            all[0].outcome = Outcome::LoginFailed(format!("{words}; {error}"));
        }
    }
}

impl Trial<'_> {
    fn try_host(&self, attempt: &Attempt) -> Vec<Tried> {
        let owner = attempt.program.and_then(|server| self.owners[&server]);
        let dialogue = match Dialogue::of_attempt(attempt, &self.programs, self.operator) {
            Ok(dialogue) => dialogue,
            Err(outcome) => return vec![outcome.into()],
        };
        if attempt.to.is_socket() {
            return vec![try_socket(self.machine, attempt, owner, &dialogue).into()];
        }
        let addresses = match self.addresses_of(&attempt.to) {
            Ok(addresses) => addresses,
            Err(outcome) => return vec![outcome.into()],
        };
        thread::sleep(attempt.delay);
        at_once(&addresses, |address| try_both_sizes(attempt, *address, owner, &dialogue))
    }

    fn addresses_of(&self, to: &Endpoint) -> Result<Vec<IpAddr>, Outcome> {
        // An address does not wait for the name server.
        if let Some(address) = to.address() {
            return Ok(vec![address]);
        }
        match self.names.get_or_init(|| self.look_up_names()).get(&to.host) {
            None => Err(Outcome::Unknown(format!("the resolver gives no answer for {}", to.host))),
            Some(addresses) if addresses.is_empty() => Err(Outcome::Unresolved),
            Some(addresses) => Ok(addresses.clone()),
        }
    }

    fn look_up_names(&self) -> BTreeMap<String, Vec<IpAddr>> {
        let over_tcp = self.attempts.iter().filter(|attempt| !attempt.to.is_socket());
        resolve_all(&self.machine.transport, over_tcp.map(|attempt| attempt.to.host.clone()).collect())
    }
}

fn owner_of(server: Server, machine: &Node) -> Option<Owner> {
    // Several pgbouncers can share a port.
    let process = Process::of(server, machine).ok().or_else(|| Process::all(server, machine).ok()?.pop())?;
    let mut pid = process.pid();
    // The first process of `HAProxy` stays root, and a worker connects.
    if server == Server::Haproxy {
        pid = descendants_of(pid).pop().unwrap_or(pid);
    }
    let status = status_of(pid).ok()?;
    Some(Owner { user: Uid::from_raw(status.euid), group: Gid::from_raw(status.egid) })
}

/// Replication needs packets of full size. If only those get no answer, the network loses them.
pub(super) fn try_both_sizes(
    attempt: &Attempt,
    address: IpAddr,
    owner: Option<Owner>,
    dialogue: &Dialogue,
) -> Tried {
    let small = try_address(attempt, address, owner, dialogue);
    let is_admitted = matches!(small.outcome, Outcome::Open | Outcome::AsksPassword);
    let Some(large) = dialogue.in_large_packets().filter(|_| is_admitted) else { return small };
    let hasty = Attempt { patience: attempt.patience.min(FIRST_LOOK), ..attempt.clone() };
    if try_address(&hasty, address, owner, &large).outcome != Outcome::Stalled {
        return small;
    }
    // The server can have become busy. It then lets both sizes wait.
    let again =
        at_once([dialogue, &large], |dialogue| try_address(attempt, address, owner, dialogue).outcome);
    match &again[..] {
        [Outcome::Open | Outcome::AsksPassword, Outcome::Stalled] => {
            Tried { outcome: Outcome::LosesLargePackets, ..small }
        }
        [_, Outcome::Stalled] => Tried { outcome: Outcome::Stalled, ..small },
        _ => small,
    }
}

fn try_address(attempt: &Attempt, address: IpAddr, owner: Option<Owner>, dialogue: &Dialogue) -> Tried {
    let untried = |outcome| Tried { address: Some(address), source: None, outcome };
    if attempt.allowed.as_ref().is_some_and(|allowed| !allowed.contains(&address)) {
        return untried(Outcome::NotAllowed);
    }
    let (to, source) = (SocketAddr::new(address, attempt.to.port), attempt.source);
    if matches!(dialogue, Dialogue::Nothing) {
        return match as_owner(owner, || with_retries(|wait| try_port(to, source, wait))) {
            Ok(source) => Tried { address: Some(address), source, outcome: Outcome::Open },
            Err(outcome) => untried(outcome),
        };
    }
    let open = move || as_owner(owner, || with_retries(|wait| open_connection(to, source, wait)));
    let stream = match open() {
        Ok(stream) => stream,
        Err(outcome) => return untried(outcome),
    };
    let source = stream.local_addr().ok().map(|own| own.ip());
    let reopen = move || open().map(Socket::Tcp).map_err(|_| io::ErrorKind::ConnectionRefused.into());
    Tried {
        address: Some(address),
        source,
        outcome: dialogue.hold(Socket::Tcp(stream), Box::new(reopen), attempt),
    }
}

/// Connects to a Unix socket of PostgreSQL.
fn try_socket(machine: &Node, attempt: &Attempt, owner: Option<Owner>, dialogue: &Dialogue) -> Outcome {
    let file = Path::new(&attempt.to.host).join(format!(".s.PGSQL.{}", attempt.to.port));
    if !file.is_absolute() {
        return Outcome::Unknown(format!("netsplit does not try the abstract socket {}", attempt.to.host));
    }
    let path = path_on(&machine.transport, &file).map_err(io::Error::other);
    // Without TLS, there is no second attempt.
    let reopen = Box::new(|| Err(io::ErrorKind::Unsupported.into()));
    match path.and_then(|path| connect_to_socket(&path, owner)) {
        Ok(stream) => dialogue.hold(Socket::Unix(stream), reopen, attempt),
        Err(error) => match error.kind() {
            io::ErrorKind::NotFound | io::ErrorKind::ConnectionRefused => Outcome::Reset,
            _ => Outcome::Unknown(format!("{}: {error}", file.display())),
        },
    }
}

/// Connects until that works, or until two attempts fail in the same way. `connect` gets the time that it may wait.
fn with_retries<T>(connect: impl Fn(Duration) -> Result<T, ProbeMet>) -> Result<T, Outcome> {
    let mut seen = Outcome::Silence;
    for wait in WAITS_MS.map(Duration::from_millis) {
        let outcome = match connect(wait) {
            Ok(connected) => return Ok(connected),
            // Kernels limit their rate of ICMP, so an earlier error says more than silence.
            Err(ProbeMet::Silence) => continue,
            Err(ProbeMet::Rejected) => Outcome::Rejected,
            Err(ProbeMet::NoWay) => Outcome::NoRoute,
            Err(ProbeMet::Failed(why)) => Outcome::Unknown(why),
            Err(_) => Outcome::Reset,
        };
        if outcome == seen {
            break;
        }
        seen = outcome;
        thread::sleep(PAUSE);
    }
    Err(seen)
}
