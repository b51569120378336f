//! Tries each way of cutting with a real cut: a listener on `lo` of a separate network namespace, and a client that checks the
//! effect. The namespace ends with its thread.

use std::{
    io::{self, ErrorKind, Read},
    net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream},
    thread,
    time::Duration,
};

use rustix::thread::{UnshareFlags, unshare_unsafe};

use crate::{
    backend::{bring_up, datapath::Device},
    cut::{self, CutError},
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

/// A cut that `netsplit doctor` tries.
struct TrialCut {
    what: &'static str,
    choice: BackendChoice,
    flavour: TcFlavour,
    action: Action,
    /// What a client meets.
    met: ErrorKind,
    lacking: Ability,
    fix: &'static str,
}

/// The fix if a cut by TC does not work.
const NO_TC: &str = "eBPF needs a supported kernel with CONFIG_BPF_SYSCALL and CONFIG_NET_CLS_ACT; \
    without it, use `--backend nft`";

const DROP_BY_NFT: &str = "drop by nft";

const TRIAL_CUTS: [TrialCut; 7] = [
    TrialCut {
        what: "drop by XDP",
        choice: BackendChoice::Xdp,
        flavour: TcFlavour::Auto,
        action: Action::Drop,
        met: ErrorKind::TimedOut,
        lacking: Ability::Lacking,
        fix: "use `--backend tc`; cuts by XDP need Linux 5.18",
    },
    TrialCut {
        what: "answer by XDP",
        choice: BackendChoice::Xdp,
        flavour: TcFlavour::Auto,
        action: Action::Reset,
        met: ErrorKind::ConnectionRefused,
        lacking: Ability::Lacking,
        fix: "use `--backend tc`, or `auto`, which answers by TC",
    },
    TrialCut {
        what: "drop by TC",
        choice: BackendChoice::Tc,
        flavour: TcFlavour::Auto,
        action: Action::Drop,
        met: ErrorKind::TimedOut,
        lacking: Ability::Missing,
        fix: NO_TC,
    },
    TrialCut {
        what: "answer by TC",
        choice: BackendChoice::Tc,
        flavour: TcFlavour::Auto,
        action: Action::Reset,
        met: ErrorKind::ConnectionRefused,
        lacking: Ability::Missing,
        fix: NO_TC,
    },
    TrialCut {
        what: "TCX",
        choice: BackendChoice::Tc,
        flavour: TcFlavour::Tcx,
        action: Action::Drop,
        met: ErrorKind::TimedOut,
        lacking: Ability::Lacking,
        fix: "nothing to fix: before Linux 6.6, netsplit uses a clsact qdisc",
    },
    TrialCut {
        what: DROP_BY_NFT,
        choice: BackendChoice::Nft,
        flavour: TcFlavour::Auto,
        action: Action::Drop,
        met: ErrorKind::TimedOut,
        lacking: Ability::Lacking,
        fix: "needed only without eBPF: install nftables; Linux needs CONFIG_NF_TABLES and its ingress \
            hook (5.10)",
    },
    TrialCut {
        what: "answer by nft",
        choice: BackendChoice::Nft,
        flavour: TcFlavour::Auto,
        action: Action::Reset,
        met: ErrorKind::ConnectionRefused,
        lacking: Ability::Lacking,
        fix: "needed only without eBPF: install nftables; Linux needs CONFIG_NFT_REJECT_INET",
    },
];

pub(super) fn trials() -> Vec<CheckResult> {
    let cuts = TRIAL_CUTS.iter().map(|one| trial(one.what, one.lacking, one.fix, || attempt(one)));
    let mut found: Vec<_> = cuts.chain([delay(), closing()]).collect();
    // If nft works, cuts can be made without eBPF.
    if found.iter().any(|one| one.what == DROP_BY_NFT && one.verdict == Ability::Works) {
        for one in found.iter_mut().filter(|one| one.verdict == Ability::Missing) {
            one.verdict = Ability::Lacking;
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
        unsafe { unshare_unsafe(UnshareFlags::NEWNET) }
            .map_err(io::Error::from)
            .and_then(|()| Device::new())
            .map(|_| {
                "a TAP device takes packets to the process that holds them, and back; no qdisc is asked for"
                    .to_owned()
            })
            .map_err(|error| format!("no TAP device can be made: {error}"))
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
fn with_cause(what: &'static str) -> impl Fn(&(dyn std::error::Error + 'static)) -> String {
    move |error| format!("{what}: {}", in_a_line(error))
}

/// Returns a listener on `lo` in a new network namespace that only the calling thread uses.
fn listener() -> Result<(TcpListener, SocketAddr), String> {
    // SAFETY: only this thread's network namespace changes, and it is this thread's alone.
    unsafe { unshare_unsafe(UnshareFlags::NEWNET) }
        .map_err(|error| with_cause("no network namespace can be made")(&io::Error::from(error)))?;
    bring_up("lo").map_err(|error| with_cause("`lo` cannot be brought up")(&error))?;
    let listener =
        TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).map_err(|error| with_cause("no listener")(&error))?;
    let address = listener.local_addr().map_err(|error| with_cause("no listener")(&error))?;
    Ok((listener, address))
}

fn attempt_to_close() -> Result<String, String> {
    let (listener, address) = listener()?;
    let no_connection = |error: io::Error| with_cause("`lo` carries nothing")(&error);
    let mut client = TcpStream::connect_timeout(&address, PATIENCE).map_err(no_connection)?;
    let (_server, _) = listener.accept().map_err(no_connection)?;
    client.set_read_timeout(Some(PATIENCE)).map_err(no_connection)?;
    let mut asked = request(BackendChoice::Auto, TcFlavour::Auto, Action::Drop, address.port());
    asked.plan.nodes[0].rules[0].close_sockets = true;
    let cut = cut::apply(&asked).map_err(|error: CutError| in_a_line(&error))?;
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
fn attempt(wanted: &TrialCut) -> Result<String, String> {
    let (_listener, address) = listener()?;
    meets(address).map_err(|error| with_cause("`lo` carries nothing")(&error))?;

    let cut = cut::apply(&request(wanted.choice, wanted.flavour, wanted.action, address.port()))
        .map_err(|error: CutError| in_a_line(&error))?;
    let met = meets(address);
    let hooks: Vec<_> = cut.nodes.iter().flat_map(|node| &node.hooks).map(ToString::to_string).collect();
    cut::revert(&cut.id).map_err(|error| in_a_line(&error))?;
    match met {
        Err(error) if error.kind() == wanted.met => {}
        Err(error) => return Err(format!("attached ({}), and a client met: {error}", hooks.join(", "))),
        Ok(()) => return Err(format!("attached ({}), and packets passed", hooks.join(", "))),
    }
    meets(address).map_err(|error| with_cause("reverted, and packets still do not pass")(&error))?;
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
