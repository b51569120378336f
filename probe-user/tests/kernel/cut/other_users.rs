//! Tests what users without privileges can do to root's netsplit, and what a user with capabilities can do with netsplit.

use std::{
    fs,
    io::{BufRead, BufReader},
    os::unix::fs::PermissionsExt,
    path::Path,
    process::{Command, Stdio},
    time::{Duration, Instant},
};

use netsplit_host::within;
use netsplit_protocol::wire::Hello;
use rustix::thread::CapabilitySet;

use crate::{
    background::KillOnDrop,
    command::{as_nobody, netsplit_for_all, revert},
    cut::{killed::with_own_bpffs, traffic::Met},
    harness::{CommandOutput, Pair, netsplit, output_of, pin_root, pins_of, poll_until, run},
};

/// All capabilities that netsplit needs.
const NEEDED: &str = "chown,dac_override,fowner,net_admin,sys_admin,sys_chroot,sys_ptrace,bpf,perfmon";

/// What the agent of another host needs for actions on servers.
const FOR_ACTIONS: &str = "kill,setuid,setgid,sys_boot,sys_nice,sys_resource";

/// Returns a command of a user who has only these capabilities.
fn as_nobody_with(capabilities: &str, program: &Path) -> Command {
    let some = format!("-all,+{}", capabilities.replace(',', ",+"));
    let mut command = Command::new("setpriv");
    command.args(["--reuid=nobody", "--regid=nogroup", "--clear-groups"]);
    command.args([format!("--inh-caps={some}"), format!("--ambient-caps={some}")]);
    command.arg(program).env("NO_COLOR", "1");
    command
}

#[test]
fn another_users_folder_on_bpffs_is_refused_and_no_link_in_it_is_followed() {
    let pair = Pair::new();
    let pins = pins_of(&pair.node_target());
    let folder = pins.file_name().unwrap();
    let victim = tempfile::tempdir().unwrap();
    fs::write(victim.path().join("precious"), "").unwrap();
    let apply = || pair.apply("--ports 5432 --action drop --for 60s --backend tc");
    with_own_bpffs(|| {
        // Every user may write to the bpffs, as after `mount -t bpf`.
        run("chmod", &["1777", "/sys/fs/bpf"]);
        let root = Path::new(pin_root());
        output_of(as_nobody("mkdir").arg(root)).data();
        output_of(as_nobody("ln").arg("-s").arg(victim.path()).arg(&pins)).data();
        apply().assert_ends(3, "rm -r /sys/fs/bpf/netsplit");
        // `auto` goes on to nft, and a dry run says so.
        let [planned, applied] =
            ["--dry-run", "--for 60s"].map(|how| pair.apply(&format!("--ports 5432 --action drop {how}")));
        for output in [&planned, &applied] {
            output.assert_ends(0, &format!("using nft, because eBPF failed: {} is not safe", pin_root()));
            output.assert_ends(0, "nft ingress");
        }
        revert(&applied.id());
        assert!(victim.path().join("precious").exists());

        // The folder itself may be a link, too.
        fs::remove_dir_all(root).unwrap();
        fs::create_dir(victim.path().join(folder)).unwrap();
        output_of(as_nobody("ln").arg("-s").arg(victim.path()).arg(root)).data();
        assert_eq!(apply().code, Some(3));
        assert!(victim.path().join(folder).exists());
        // The link contains no cut, so it does not prevent a revert.
        let revert = netsplit(&["revert", "c0ffee"]);
        assert!(revert.complaint().contains("no cut c0ffee is in force"), "{revert:?}");

        fs::remove_file(root).unwrap();
        apply().data();
        assert_eq!(fs::metadata(root).unwrap().permissions().mode() & 0o7777, 0o700);
        assert_ne!(output_of(as_nobody("ls").arg(root)).code, Some(0), "it is root's alone");
    });
}

#[test]
fn an_old_folder_that_others_can_open_becomes_roots_alone() {
    let pair = Pair::new();
    with_own_bpffs(|| {
        fs::create_dir(pin_root()).unwrap();
        run("chmod", &["0755", pin_root()]);
        pair.apply("--ports 5432 --action drop --for 60s").data();
        let mode = fs::metadata(pin_root()).unwrap().permissions().mode();
        assert_eq!(mode & 0o7777, 0o700);
    });
}

/// Starts processes of an unprivileged user that lock every file that they can.
fn lockers(pair: &Pair) -> [KillOnDrop; 6] {
    let named = format!("/run/netns/{}", pair.node);
    let places = ["/sys/fs/bpf", pin_root(), &named, "/proc/self/ns/net", "/sys", "/sys/bus/cpu/uevent"];
    let lockers = places.map(|place| {
        let mut locker = as_nobody("flock");
        locker.args(["--no-fork", "-x", place, "sleep", "600"]).stderr(Stdio::null());
        // The process runs in the node's namespace, so its own namespace file is that of the node.
        within(&pair.node_target(), || KillOnDrop::spawn(&mut locker)).unwrap()
    });
    poll_until("the namespace's file is locked", Duration::from_secs(30), || {
        !Command::new("flock").args(["-n", &named, "true"]).status().unwrap().success()
    });
    lockers
}

#[test]
fn no_lock_of_another_user_keeps_a_cut_from_being_reverted() {
    let pair = Pair::new();
    let apply =
        |backend| pair.apply(&format!("--ports 5432 --action drop --for 5m --backend {backend}")).id();
    let before = ["tc", "nft"].map(apply);
    let lockers = lockers(&pair);
    let begun = Instant::now();
    for id in before.iter().chain(&["tc", "nft"].map(apply)) {
        revert(id);
    }
    // This is half of the time for which netsplit waits for another netsplit.
    assert!(begun.elapsed() < Duration::from_mins(1), "{:?}", begun.elapsed());
    drop(lockers);
    assert_eq!(pair.traces(), Vec::<String>::new());
}

#[test]
fn a_user_with_the_capabilities_that_are_named_can_do_all() {
    let (_folder, binary) = netsplit_for_all();
    can_do_all(|arguments| output_of(as_nobody_with(NEEDED, &binary).args(arguments)));

    // The message that names the missing capabilities also says how to grant them.
    let (_folder, binary) = netsplit_for_all();
    let path = binary.to_str().unwrap();
    let lacking = output_of(as_nobody(path).arg("status")).complaint();
    let advice = lacking.split('`').find(|part| part.starts_with("setcap ")).unwrap().to_owned();
    let advice = advice.replace("$(command -v netsplit)", path);
    run("sh", &["-c", &advice]);
    can_do_all(|arguments| output_of(as_nobody(path).args(arguments)));
}

fn can_do_all(netsplit_of_user: impl Fn(&[&str]) -> CommandOutput) {
    let pair = Pair::new();
    let _server = pair.serve();
    let on = pair.node_target().to_string();
    let rule = ["apply", "--ports", "5432", "--action", "reset", "--on", &on, "--for", "60s", "--backend"];
    // Root has already applied a cut, so the folder with its pins exists, too.
    let roots = pair.apply("--ports 8008 --action drop --for 60s").id();
    for backend in ["xdp", "tc", "nft"] {
        let id = netsplit_of_user(&[&rule[..], &[backend]].concat()).id();
        assert_eq!(pair.connect(), Met::Refused, "{backend}");
        let status = netsplit_of_user(&["status"]).data();
        assert!(status.contains(&id) && status.contains(&roots), "{backend}: {status}");
        netsplit_of_user(&["revert", &id]).data();
        assert_eq!(pair.connect(), Met::Answer, "{backend}");
    }
    netsplit_of_user(&["revert", &roots]).data();
    // Root can also revert a cut that the user made.
    revert(&netsplit_of_user(&[&rule[..], &["tc"]].concat()).id());
    assert_eq!(pair.traces(), Vec::<String>::new());
}

#[test]
fn only_the_missing_capabilities_are_named() {
    let (_folder, binary) = netsplit_for_all();
    // Cuts by nft can be made with these capabilities, but netsplit cannot see all others.
    for (arguments, code) in [(&["revert", "c0ffee"][..], 3), (&["doctor", "--format", "json"], 0)] {
        let some = "net_admin,bpf,perfmon,sys_admin";
        let output = output_of(as_nobody_with(some, &binary).args(arguments));
        assert_eq!(output.code, Some(code), "{arguments:?}: {output:?}");
        let said = output.complaint() + &output.out;
        assert!(said.contains("CAP_DAC_OVERRIDE") && said.contains("setcap"), "{arguments:?}: {said}");
        assert!(!said.contains("CONFIG_"), "{arguments:?}: {said}");
    }
}

#[test]
fn an_agent_needs_no_other_capabilities_and_keeps_none() {
    let (folder, _netsplit) = netsplit_for_all();
    let program = folder.path().join("netsplit-agent");
    fs::copy(env!("CARGO_BIN_EXE_netsplit-agent"), &program).unwrap();
    let start = |mut command: Command| {
        let mut agent = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let mut hello = String::new();
        BufReader::new(agent.stdout.take().unwrap()).read_line(&mut hello).unwrap();
        let status = fs::read_to_string(format!("/proc/{}/status", agent.id())).unwrap();
        // This closes the agent's input, so the agent ends.
        agent.wait().unwrap();
        (serde_json::from_str::<Hello>(&hello).unwrap(), status)
    };

    let (_, status) = start(Command::new(&program));
    let names = format!("{NEEDED},{FOR_ACTIONS}").to_uppercase();
    let needed: CapabilitySet =
        names.split(',').map(|name| CapabilitySet::from_name(name).unwrap()).collect();
    for field in ["CapEff:", "CapPrm:", "CapBnd:"] {
        let kept = status.lines().find_map(|line| line.strip_prefix(field)).unwrap().trim();
        let kept = CapabilitySet::from_bits_retain(u64::from_str_radix(kept, 16).unwrap());
        assert!(needed.contains(kept), "{field} {:?}", kept.difference(needed));
    }

    let (hello, _) = start(as_nobody_with(NEEDED, &program));
    assert!(hello.uid != 0 && hello.missing.is_empty(), "{hello:?}");
}
