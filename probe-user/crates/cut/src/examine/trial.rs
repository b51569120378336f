//! The ways of cutting that `netsplit doctor` tries, and what it says of each. `attempt` makes the cuts.

use super::attempt::{Attempt, close_socket, make_tap_device};
use crate::backend::privilege_fix;
use netsplit_host::missing_for_ebpf;
use netsplit_protocol::{
    agent::{Ability, CheckResult},
    cut::{BackendChoice, TcFlavour},
};
use netsplit_spec::policy::Action;

const NO_TC: &str = "eBPF needs a supported kernel with CONFIG_BPF_SYSCALL and CONFIG_NET_CLS_ACT; \
    without it, `auto` uses nft";
const NO_XDP: &str = "use `--backend tc`";
const NO_XDP_ANSWER: &str = "use `--backend tc`, or `auto`, which answers by TC";
const NO_TCX: &str = "nothing to fix: before Linux 6.6, netsplit uses a clsact qdisc";
const NO_CONDITIONS: &str = "needed only for `probability`, `nth`, `from_packet` and `from_byte`: eBPF needs Linux 5.12 \
    for them; `auto` uses nft for those that nft has";
const NO_NFT: &str = "needed only without eBPF: install nftables; Linux needs CONFIG_NF_TABLES_INET";
const NO_NFT_ANSWER: &str = "needed only without eBPF: install nftables; Linux needs CONFIG_NFT_REJECT_INET";
const NO_TAP: &str = "`modprobe tun` (CONFIG_TUN), and /dev/net/tun; only rules that delay need it";
const NO_CLOSING: &str =
    "needed only for `close_sockets`: Linux needs CONFIG_INET_DIAG_DESTROY, and the module tcp_diag";
const NO_BACKEND: &str = "repair eBPF or nft: the checks of TC and nft say how";

/// The fix if this process has the capabilities, but the system still forbids the operation.
const FORBIDDEN: &str = "a seccomp filter or a security module forbids it to this process, as in many containers: run \
    netsplit outside, or allow it there";

pub(super) fn trials() -> Vec<CheckResult> {
    use BackendChoice::{Auto, Nft, Tc, Xdp};
    let drop =
        |choice| Attempt { choice, flavour: TcFlavour::Auto, actions: &[Action::Drop], narrowed: false };
    let answer = |choice| Attempt { actions: &[Action::Reject, Action::Reset], ..drop(choice) };
    let by_ebpf = [
        ("drop by XDP", drop(Xdp), NO_XDP),
        ("answer by XDP", answer(Xdp), NO_XDP_ANSWER),
        ("drop by TC", drop(Tc), NO_TC),
        ("answer by TC", answer(Tc), NO_TC),
        ("conditions by TC", Attempt { narrowed: true, ..drop(Tc) }, NO_CONDITIONS),
        ("TCX", Attempt { flavour: TcFlavour::Tcx, ..drop(Tc) }, NO_TCX),
    ];
    let by_nft = [("drop by nft", drop(Nft), NO_NFT), ("answer by nft", answer(Nft), NO_NFT_ANSWER)];
    let optional =
        |(what, attempt, fix): (_, Attempt, _)| finding(what, Ability::Lacking, fix, attempt.make());
    let mut found = Vec::new();
    if missing_for_ebpf().is_empty() {
        found.extend(by_ebpf.map(optional));
        found.push(finding("delay by TC", Ability::Lacking, NO_TAP, make_tap_device()));
    } else {
        let names = by_ebpf.iter().map(|(what, ..)| *what).chain(["delay by TC"]);
        let untried = || Err("not tried: capabilities are missing".to_owned());
        found.extend(names.map(|what| finding(what, Ability::Lacking, privilege_fix(), untried())));
    }
    found.extend(by_nft.map(optional));
    found.push(finding("close sockets", Ability::Lacking, NO_CLOSING, close_socket()));
    // This is what `netsplit apply` does without options, so it decides whether cuts can be made.
    let default = Attempt { actions: &[Action::Drop, Action::Reject, Action::Reset], ..drop(Auto) };
    found.push(finding("cut by auto", Ability::Missing, NO_BACKEND, default.make()));
    found
}

fn finding(what: &str, if_not: Ability, fix: &str, outcome: Result<String, String>) -> CheckResult {
    match outcome {
        Ok(seen) => CheckResult::works(what, seen),
        Err(seen) => {
            // If the kernel lacks a feature, it returns other errors. EPERM and EACCES mean that this process is not allowed to
            // use it.
            let forbidden = ["(os error 1)", "(os error 13)"].iter().any(|error| seen.contains(error));
            CheckResult::fails(
                what,
                if_not,
                seen,
                if forbidden && fix != NO_BACKEND { FORBIDDEN } else { fix },
            )
        }
    }
}
