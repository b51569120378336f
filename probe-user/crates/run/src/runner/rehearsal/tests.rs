use std::{
    fs,
    path::{Path, PathBuf},
};

use super::*;
use netsplit_cut::cut::check_way_to_host;
use netsplit_fakes::host::INVENTORY;
use netsplit_protocol::agent::{Answer, Request, StopCheck};
use netsplit_scenario::Scenario;
use netsplit_spec::{
    cluster::{HaproxyEndpoints, Observer, Protected, Site, Sites},
    policy::{self, Targets, resolve},
};

const OPERATOR: &str = "192.0.2.9";

/// Hosts that an operator reaches over SSH, with the real guard.
struct Hosts;

impl Agent for Hosts {
    fn ask(&self, request: Request, _: &StopCheck<'_>) -> Result<Answer, Refused> {
        if let Request::Act(ActionRequest { operation: Operation::FindServer(server), .. }) = request {
            if server == Server::Haproxy {
                return Err(Refused::of(RefusalReason::Host, "it does not run".to_owned()));
            }
            return Ok(Answer::Done);
        }
        assert!(matches!(request, Request::LookUp(..)), "a rehearsal must not ask {request:?}");
        Ok(Answer::Found(Vec::new()))
    }

    fn rehearse_cut(&self, cut: &CutRehearsal) -> Result<(), Refused> {
        let session = (format!("{OPERATOR}:50000").parse().unwrap(), "10.0.0.1:22".parse().unwrap());
        Ok(check_way_to_host(&cut.plan, &[session], &cut.protect)?)
    }
}

/// Returns a cluster as `netsplit discover` describes it.
fn discovered() -> Inventory {
    let node =
        |n: u8| Node::new(&format!("pg{n}"), format!("ssh:pg{n}").parse().unwrap(), [10, 0, 0, n].into());
    Inventory {
        nodes: (1..=3).map(node).collect(),
        protect: vec![format!("{OPERATOR}:22").parse().unwrap()],
        lab: None,
        observer: None,
        haproxy: Some(HaproxyEndpoints::at(([10, 0, 0, 8], 5000).into())),
        ..Inventory::parse(INVENTORY, "inventory.toml").unwrap()
    }
}

fn roles() -> Roles {
    Roles::led_by(Some("pg1")).with_sync(["pg2".to_owned()].into())
}

fn refusal_on(cluster: &Inventory, cutting: &Cutting, steps: &str) -> String {
    let scenario = Scenario::parse("s.toml", "s", &format!("title = 't'\nexpect = []\n{steps}")).unwrap();
    let prepared = PreparedScenario::new(scenario, Path::new("")).unwrap();
    rehearse_steps(&prepared, cluster, cutting, &roles(), &Hosts).err().map_or_default(|it| it.said)
}

fn assert_says(said: &str, words: &str, case: &str) {
    assert!(said.contains(words) && said.is_empty() == words.is_empty(), "{case}: {said}");
}

fn cut(keys: &str) -> String {
    format!(
        "[[step]]\n[[step.rule]]\nnode = '@leader'\ndirection = 'both'\nprotocol = 'any'\naction = 'drop'\n{keys}\n"
    )
}

fn files_below(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    entries.flat_map(|path| if path.is_dir() { files_below(&path) } else { vec![path] }).collect()
}

#[test]
fn every_shipped_scenario_is_accepted_with_the_inventory_of_discover() {
    let mut cluster = discovered();
    cluster.patroni.standby_cluster = Some(vec!["10.0.1.1".parse().unwrap()]);
    let site = |(name, node): (&str, &Node)| {
        (name.parse().unwrap(), Site { machines: vec![node.name.clone()], ..Site::default() })
    };
    let sites: Sites = ["a", "b", "c"].into_iter().zip(&cluster.nodes).map(site).collect();
    let mut pair = sites.clone();
    let (_, third) = pair.pop_last().unwrap();
    pair.values_mut().next_back().unwrap().machines.extend(third.machines);
    let (mut cuts, mut refused) = (0, Vec::new());
    let mut files = files_below(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../policies"));
    files.retain(|file| fs::read_to_string(file).unwrap().contains("[[step]]"));
    for file in files {
        let prepared = PreparedScenario::new(Scenario::load(&file).unwrap(), file.parent().unwrap()).unwrap();
        cluster.sites.clone_from(if file.parent().unwrap().ends_with("dr-drill") { &pair } else { &sites });
        // Also the cuts that are for other settings. A rehearsal leaves out one that it cannot resolve.
        for policy in prepared.policies.iter().flatten() {
            let targets = Targets { cluster: Some(&cluster), local: Target::Local };
            let mut roles = roles();
            (roles.old_leader, roles.new_leader) = (roles.leader.clone(), Some("pg2".to_owned()));
            let checked =
                resolve(policy, &targets, &roles).map_err(|error| error.to_string()).and_then(|plan| {
                    let cut = CutRehearsal {
                        plan,
                        choice: None,
                        cut_own_session: false,
                        protect: cluster.protect.clone(),
                    };
                    Hosts.rehearse_cut(&cut).map_err(|refused| refused.said)
                });
            refused.extend(checked.err().map(|why| format!("{}: {why}", file.display())));
            cuts += 1;
        }
        let rehearsed = rehearse_steps(&prepared, &cluster, &Cutting::default(), &roles(), &Hosts);
        refused.extend(rehearsed.err().map(|why| format!("{}: {why}", file.display())));
    }
    // Only a lab can switch a machine on again.
    let (of_labs, refused): (Vec<_>, Vec<_>) =
        refused.into_iter().partition(|why| why.contains("`power off "));
    assert_eq!((refused, of_labs.len()), (Vec::new(), 4));
    assert!(cuts > 20, "{cuts}");
}

#[test]
fn a_cut_of_the_way_in_is_refused_before_the_first_step() {
    let (session, protected) = ("would cut the SSH session", "would cut the protected address 192.0.2.9:22");
    for (keys, words) in [
        ("", session),
        ("peer_ports = [22]", protected),
        ("except = [{ ports = [22] }]", ""),
        ("except = [{ protocol = 'tcp', ports = [22] }]", ""),
        ("except = [{ peer_ports = [22] }]", session),
    ] {
        let steps = format!("[[step]]\nwait = '1s'\n{}", cut(keys));
        assert_says(&refusal_on(&discovered(), &Cutting::default(), &steps), words, keys);
    }
    let allowed = Cutting { cut_protected: true, ..Cutting::default() };
    assert_eq!(refusal_on(&discovered(), &allowed, &cut("peer_ports = [22]")), "");
    // No node has this role yet.
    let scenario = Scenario::parse("s", "s", &format!("title = 't'\nexpect = []\n{}", cut(""))).unwrap();
    let prepared = PreparedScenario::new(scenario, Path::new("")).unwrap();
    assert!(rehearse_steps(&prepared, &discovered(), &allowed, &Roles::default(), &Hosts).is_err());
}

#[test]
fn the_fix_for_a_protected_address_works() {
    for address in ["192.0.2.0/24", "192.0.2.9:22", "[fd00::7]:8443"] {
        let address: Protected = address.parse().unwrap();
        let cluster = Inventory { protect: Vec::new(), ..discovered() };
        let cutting = Cutting { protect: vec![address], ..Cutting::default() };
        let rule = cut("ports = ['23-65535']");
        assert_says(&refusal_on(&cluster, &cutting, &rule), &address.exception(), "without the fix");
        assert_eq!(refusal_on(&cluster, &cutting, &(rule + &address.exception())), "");
    }
}

#[test]
fn everything_but_ssh_still_cuts_connections_to_the_ssh_of_others() {
    let text = "[[rule]]\nnode = 'pg1'\ndirection = 'both'\naction = 'drop'\nexcept = { ports = [22] }";
    let cluster = discovered();
    let targets = Targets { cluster: Some(&cluster), local: Target::Local };
    let plan = resolve(&policy::parse("p.toml", text).unwrap(), &targets, &roles()).unwrap();
    for cut in ["10.0.0.2:22", "192.0.2.9:5432"] {
        assert!(check_way_to_host(&plan, &[], &[cut.parse().unwrap()]).is_err(), "{cut}");
    }
}

#[test]
fn an_action_that_a_host_would_refuse_is_refused_before_the_first_step() {
    let step = |keys: &str| format!("[[step]]\n{keys}\n");
    let (port, wait) = (cut("ports = [5432]"), step("wait = '1s'"));
    let reboot = |node: &str| step(&format!("reboot = true\nnode = '{node}'"));
    for (transport, steps, words) in [
        ("ssh:pg1", reboot("@leader"), ""),
        ("local", reboot("@leader"), "netsplit itself runs on"),
        ("netns:pg1", reboot("pg1"), "no machine of a lab"),
        ("netns:pg1", step("start = 'patroni'\nnode = 'pg1'"), "no machine of a lab"),
        ("ssh:pg1", reboot("pg3"), "watched from pg3"),
        ("container:pg1", port.clone() + &reboot("@leader"), "revert the cut first"),
        ("ssh:pg1", port.clone() + &wait + &reboot("@old-leader"), "revert the cut first"),
        // Another node may lead by then.
        ("ssh:pg1", port.clone() + &wait + &reboot("@leader"), ""),
        ("ssh:pg1", port.clone() + &step("revert = true") + &reboot("pg1"), ""),
        ("ssh:pg1", step("exec = 'a'\nundo = 'b'\nnode = 'pg1'") + &reboot("pg1"), "when pg1 goes down"),
        ("ssh:pg1", step("exec = 'a'\nnode = 'pg1'") + &reboot("pg1"), ""),
        ("ssh:pg1", step("kill = 'etcd'\nnode = '@leader'"), ""),
        ("ssh:pg1", step("kill = 'haproxy'\nnode = '@leader'"), "does not run; pg1 has `patroni`"),
        ("ssh:pg1", step("run = ['no-such-program']"), "has no program `no-such-program`"),
        ("ssh:pg1", step("run = ['true']") + &step("run = ['./made-by-the-first']"), ""),
    ] {
        let mut cluster = discovered();
        cluster.nodes[0].transport = transport.parse().unwrap();
        cluster.observer = Some(Observer { transport: cluster.nodes[2].transport.clone() });
        assert_says(&refusal_on(&cluster, &Cutting::default(), &steps), words, &steps);
    }
}
