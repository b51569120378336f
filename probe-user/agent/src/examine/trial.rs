//! Tries each way of cutting with a real cut: a listener on `lo` of a separate network namespace, and a client that checks the
//! effect. The namespace ends with its thread.

use std::{
    error::Error,
    io::{self, ErrorKind, Read},
    net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream},
    thread,
    time::Duration,
};

use rustix::thread::{UnshareFlags, unshare_unsafe};

use crate::{
    backend::{bring_up, datapath::Device},
    cut,
};
use netsplit_model::{
    agent::{Ability, CheckResult},
    causes::in_a_line,
    cluster::Target,
    cut::{BackendChoice, CutRequest, TcFlavour},
    policy::{Action, NodePlan, Plan, PlannedRule, PortRange},
};

/// Long enough for a refusal on `lo`, which takes microseconds.
const PATIENCE: Duration = Duration::from_millis(300);

/// The fix if a cut by TC does not work.
const NO_TC: &str = "eBPF needs a supported kernel with CONFIG_BPF_SYSCALL and CONFIG_NET_CLS_ACT; \
    without it, use `--backend nft`";

const NO_NFT: &str = "needed only without eBPF: install nftables; Linux needs CONFIG_NF_TABLES and its ingress \
    hook (5.10)";
const NO_NFT_ANSWER: &str = "needed only without eBPF: install nftables; Linux needs CONFIG_NFT_REJECT_INET";

const DROP_BY_NFT: &str = "drop by nft";

pub(super) fn trials() -> Vec<CheckResult> {
    use Ability::{Lacking, Missing};
    use Action::{Drop, Reset};
    use BackendChoice::{Nft, Tc, Xdp};
    use TcFlavour::{Auto, Tcx};
    let cuts = [
        ("drop by XDP", Xdp, Auto, Drop, Lacking, "use `--backend tc`; cuts by XDP need Linux 5.18"),
        ("answer by XDP", Xdp, Auto, Reset, Lacking, "use `--backend tc`, or `auto`, which answers by TC"),
        ("drop by TC", Tc, Auto, Drop, Missing, NO_TC),
        ("answer by TC", Tc, Auto, Reset, Missing, NO_TC),
        ("TCX", Tc, Tcx, Drop, Lacking, "nothing to fix: before Linux 6.6, netsplit uses a clsact qdisc"),
        (DROP_BY_NFT, Nft, Auto, Drop, Lacking, NO_NFT),
        ("answer by nft", Nft, Auto, Reset, Lacking, NO_NFT_ANSWER),
    ];
    let cuts = cuts.into_iter().map(|(what, choice, flavour, action, if_not, fix)| {
        trial(what, if_not, fix, || attempt(choice, flavour, action))
    });
    let mut found: Vec<_> = cuts.chain([delay(), closing()]).collect();
    // If nft works, cuts can be made without eBPF.
    if found.iter().any(|one| one.what == DROP_BY_NFT && one.verdict == Ability::Works) {
        for one in found.iter_mut().filter(|one| one.verdict == Missing) {
            one.verdict = Lacking;
        }
    }
    found
}

/// Checks whether packets can be delayed. netsplit does not use a qdisc for that: netem may be missing, or another qdisc may be
/// in its place.
fn delay() -> CheckResult {
    let fix = "`modprobe tun` (CONFIG_TUN), and /dev/net/tun; only rules that delay need it";
    trial("delay by TC", Ability::Lacking, fix, || {
        // SAFETY: as in `listener`.
        let entered = unsafe { unshare_unsafe(UnshareFlags::NEWNET) }.map_err(io::Error::from);
        entered.and_then(|()| Device::new()).map_err(with_cause("no TAP device can be made"))?;
        Ok("a TAP device takes packets to the process that holds them, and back; no qdisc is asked for"
            .to_owned())
    })
}

/// Tries to close an open connection.
fn closing() -> CheckResult {
    let fix =
        "needed only for `close_sockets`: Linux needs CONFIG_INET_DIAG_DESTROY, and the module tcp_diag";
    trial("close sockets", Ability::Lacking, fix, attempt_to_close)
}

fn trial(
    what: &'static str,
    lacking: Ability,
    fix: &'static str,
    attempt: impl FnOnce() -> Result<String, String> + Send,
) -> CheckResult {
    let outcome = thread::scope(|scope| scope.spawn(attempt).join());
    let outcome = outcome.unwrap_or_else(|_| Err("the check itself failed".to_owned()));
    match outcome {
        Ok(seen) => CheckResult::works(what, seen),
        Err(seen) => {
            // If the kernel lacks a feature, it returns other errors. EPERM and EACCES mean that this process is not allowed to
            // use it.
            let forbidden = ["(os error 1)", "(os error 13)"].iter().any(|error| seen.contains(error));
            CheckResult::fails(what, lacking, seen, if forbidden { FORBIDDEN } else { fix })
        }
    }
}

/// The fix if this process has the capabilities, but the system still forbids the operation.
const FORBIDDEN: &str = "a seccomp filter or a security module forbids it to this process, as in many containers: run \
    netsplit outside, or allow it there";

/// Describes a failure with its causes.
fn with_cause<E: Error + 'static>(what: &'static str) -> impl Fn(E) -> String {
    move |error| format!("{what}: {}", in_a_line(&error))
}

/// Returns a listener on `lo` in a new network namespace that only the calling thread uses.
fn listener() -> Result<(TcpListener, SocketAddr), String> {
    // SAFETY: only this thread's network namespace changes, and it is this thread's alone.
    unsafe { unshare_unsafe(UnshareFlags::NEWNET) }
        .map_err(with_cause("no network namespace can be made"))?;
    bring_up("lo").map_err(with_cause("`lo` cannot be brought up"))?;
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).map_err(with_cause("no listener"))?;
    let address = listener.local_addr().map_err(with_cause("no listener"))?;
    Ok((listener, address))
}

fn attempt_to_close() -> Result<String, String> {
    let (listener, address) = listener()?;
    let no_connection = with_cause("`lo` carries nothing");
    let mut client = TcpStream::connect_timeout(&address, PATIENCE).map_err(&no_connection)?;
    let (_server, _) = listener.accept().map_err(&no_connection)?;
    client.set_read_timeout(Some(PATIENCE)).map_err(&no_connection)?;
    let mut asked = request(BackendChoice::Auto, TcFlavour::Auto, Action::Drop, address.port());
    asked.plan.nodes[0].rules[0].close_sockets = true;
    let cut = cut::apply(&asked).map_err(|error| in_a_line(&error))?;
    let met = client.read(&mut [0]);
    cut::revert(&cut.id).map_err(|error| in_a_line(&error))?;
    match met {
        // Both ends are in this namespace. The kernel may close either first, and its RST may reach the other.
        Err(error) if [ErrorKind::ConnectionAborted, ErrorKind::ConnectionReset].contains(&error.kind()) => {
            Ok("an open connection ended with the cut".to_owned())
        }
        other => Err(format!("an open connection met: {other:?}")),
    }
}

/// Tries a cut, and returns the observation or the error. Leaves nothing behind in either case.
fn attempt(choice: BackendChoice, flavour: TcFlavour, action: Action) -> Result<String, String> {
    let (_listener, address) = listener()?;
    meets(address).map_err(with_cause("`lo` carries nothing"))?;

    let cut =
        cut::apply(&request(choice, flavour, action, address.port())).map_err(|error| in_a_line(&error))?;
    let met = meets(address);
    let hooks: Vec<_> = cut.nodes.iter().flat_map(|node| &node.hooks).map(ToString::to_string).collect();
    cut::revert(&cut.id).map_err(|error| in_a_line(&error))?;
    let expected = if action == Action::Drop { ErrorKind::TimedOut } else { ErrorKind::ConnectionRefused };
    match met {
        Err(error) if error.kind() == expected => {}
        Err(error) => return Err(format!("attached ({}), and a client met: {error}", hooks.join(", "))),
        Ok(()) => return Err(format!("attached ({}), and packets passed", hooks.join(", "))),
    }
    meets(address).map_err(with_cause("reverted, and packets still do not pass"))?;
    Ok(format!("seen on {}", hooks.join(", ")))
}

fn request(choice: BackendChoice, flavour: TcFlavour, action: Action, port: u16) -> CutRequest {
    let rule = PlannedRule {
        ports: vec![PortRange { first: port, last: port }],
        action,
        interfaces: vec!["lo".to_owned()],
        ..PlannedRule::sample()
    };
    let node = NodePlan { node: "doctor".to_owned(), target: Target::Local, rules: vec![rule] };
    let plan = Plan { description: "a trial of netsplit doctor".to_owned(), nodes: vec![node] };
    CutRequest {
        id: None,
        plan,
        lease: Duration::from_secs(10),
        choice,
        flavour,
        cut_own_session: false,
        protect: Vec::new(),
        edges: Vec::new(),
    }
}

fn meets(address: SocketAddr) -> io::Result<()> {
    TcpStream::connect_timeout(&address, PATIENCE).map(drop)
}
