//! Makes the connections of one machine, all at the same time.

use std::{
    collections::BTreeMap,
    io,
    net::{IpAddr, SocketAddr, TcpStream},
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
};
use crate::access::{Owner, as_owner, connect_to_socket};
use netsplit_cut::probe::open_connection;
use netsplit_host::{Process, descendants_of, ids_of, path_on, within};
use netsplit_model::{
    agent::{RefusalReason, Refused},
    at_once,
    cluster::{Node, Server},
    events::ProbeMet,
    paths::{Attempt, Endpoint, Handshake, Outcome, Tried},
};

/// How long each new socket waits for its answer, in milliseconds. The kernel repeats the last SYN, so five must be lost for a finding.
const WAITS_MS: [u64; 4] = [400, 400, 400, 1500];

/// The pause before a refused connection is tried again.
const PAUSE: Duration = Duration::from_millis(200);

/// What the attempts of one machine share.
struct Trial<'t> {
    machine: &'t Node,
    attempts: &'t [Attempt],
    programs: Programs<'t>,
    owners: BTreeMap<Server, Option<Owner>>,
    /// The addresses of all names. They are looked up when the first attempt needs one.
    names: OnceLock<BTreeMap<String, Vec<IpAddr>>>,
}

/// Returns the outcomes of each attempt, one for each address of its host.
pub fn try_paths(machine: &Node, attempts: &[Attempt]) -> Result<Vec<Vec<Tried>>, Refused> {
    // One process can make the connections of many containers.
    let files = getrlimit(Resource::Nofile);
    let _ = setrlimit(Resource::Nofile, Rlimit { current: files.maximum, ..files });

    let mut owners = BTreeMap::new();
    for server in attempts.iter().filter_map(|attempt| attempt.program) {
        owners.entry(server).or_insert_with(|| owner_of(server, machine));
    }
    let trial = Trial { machine, attempts, programs: Programs::on(machine), owners, names: OnceLock::new() };
    within(&machine.transport, || at_once(attempts, |attempt| trial.try_host(attempt)))
        .map_err(|error| Refused::because(RefusalReason::Namespace, &error))
}

impl Trial<'_> {
    fn try_host(&self, attempt: &Attempt) -> Vec<Tried> {
        let owner = attempt.program.and_then(|server| self.owners[&server]);
        if attempt.to.is_socket() {
            return vec![try_socket(self.machine, attempt, owner).into()];
        }
        let addresses = match self.addresses_of(&attempt.to) {
            Ok(addresses) => addresses,
            Err(outcome) => return vec![outcome.into()],
        };
        let dialogues = match Dialogue::all_of(attempt, &self.programs) {
            Ok(dialogues) => dialogues,
            Err(outcome) => return vec![outcome.into()],
        };
        thread::sleep(attempt.delay);
        at_once(&addresses, |address| try_both_sizes(attempt, *address, owner, &dialogues))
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
    let effective = |key| ids_of(pid, key).ok()?.get(1).copied();
    Some(Owner { user: Uid::from_raw(effective("Uid:")?), group: Gid::from_raw(effective("Gid:")?) })
}

/// Replication needs packets of full size. If only those get no answer, the network loses them.
fn try_both_sizes(attempt: &Attempt, address: IpAddr, owner: Option<Owner>, dialogues: &[Dialogue]) -> Tried {
    let small = try_address(attempt, address, owner, dialogues, false);
    let is_replication = matches!(&attempt.handshake, Handshake::Login(login) if login.database.is_none());
    if is_replication
        && small.outcome == Outcome::Open
        && try_address(attempt, address, owner, dialogues, true).outcome == Outcome::Stalled
    {
        return Tried { outcome: Outcome::LosesLargePackets, ..small };
    }
    small
}

/// Tries the next dialogue only if the server denies one over TLS, as libpq does.
fn try_address(
    attempt: &Attempt,
    address: IpAddr,
    owner: Option<Owner>,
    dialogues: &[Dialogue],
    is_large: bool,
) -> Tried {
    let mut tried = Tried { address: Some(address), source: None, outcome: Outcome::NotAllowed };
    if attempt.allowed.as_ref().is_some_and(|allowed| !allowed.contains(&address)) {
        return tried;
    }
    for dialogue in dialogues {
        let stream =
            match as_owner(owner, || connect(SocketAddr::new(address, attempt.to.port), attempt.source)) {
                Ok(stream) => stream,
                Err(outcome) => return Tried { outcome, ..tried },
            };
        tried.source = stream.local_addr().ok().map(|own| own.ip());
        let answer = dialogue.hold(Socket::Tcp(stream), &attempt.to, is_large);
        let is_denied = matches!(answer.outcome, Outcome::Denied(_));
        // The first denial has the more useful words.
        if !is_denied || !matches!(tried.outcome, Outcome::Denied(_)) {
            tried.outcome = answer.outcome;
        }
        if !is_denied || !answer.had_tls {
            break;
        }
    }
    tried
}

/// Connects to a Unix socket of PostgreSQL.
fn try_socket(machine: &Node, attempt: &Attempt, owner: Option<Owner>) -> Outcome {
    let file = Path::new(&attempt.to.host).join(format!(".s.PGSQL.{}", attempt.to.port));
    if !file.is_absolute() {
        return Outcome::Unknown(format!("netsplit does not try the abstract socket {}", attempt.to.host));
    }
    let path = path_on(&machine.transport, &file).map_err(io::Error::other);
    let connected = path.and_then(|path| connect_to_socket(&path, owner));
    let dialogue = Dialogue { handshake: attempt.handshake.clone(), tls: None, needs_tls: false };
    match connected {
        Ok(stream) => dialogue.hold(Socket::Unix(stream), &attempt.to, false).outcome,
        Err(error) => match error.kind() {
            io::ErrorKind::NotFound | io::ErrorKind::ConnectionRefused => Outcome::Reset,
            _ => Outcome::Unknown(format!("{}: {error}", file.display())),
        },
    }
}

fn connect(to: SocketAddr, source: Option<IpAddr>) -> Result<TcpStream, Outcome> {
    let mut seen = Outcome::Silence;
    for wait in WAITS_MS.map(Duration::from_millis) {
        let outcome = match open_connection(to, source, wait) {
            Ok(stream) => return Ok(stream),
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
