use super::*;
use crate::{cluster::Timings, policy::parse};

fn ip(last: u8) -> IpAddr {
    [10, 0, 0, last].into()
}

/// The nodes are `n1` to `n3`. The Service `rw` leads to `n1`, `ro` to the two others, and `pooler` to another pod. `n2` has the virtual address.
fn world(on: &Target, lookup: &Lookup) -> Result<Vec<Found>, String> {
    let service = |name: &str, own, pods: &[u8]| Found {
        name: name.to_owned(),
        leads_to: pods.iter().copied().map(ip).collect(),
        ..Found::at([ip(own)])
    };
    Ok(match lookup {
        Lookup::Services(None) => {
            vec![service("rw", 101, &[1]), service("ro", 102, &[2, 3]), service("pooler", 103, &[9])]
        }
        Lookup::Services(Some(_)) => vec![service("queue", 104, &[])],
        Lookup::Held if on.to_string().ends_with("n2") => vec![Found::at([ip(2), ip(50)])],
        Lookup::Held | Lookup::Addresses | Lookup::UsedPorts(_) | Lookup::DnsServers | Lookup::WayIn => {
            Vec::new()
        }
        Lookup::Host(name) if name == "backup.example.com" => {
            vec![Found::at([ip(60), "fd00::60".parse().unwrap()])]
        }
        Lookup::Host(_) => return Err("no such name".to_owned()),
        Lookup::Container(_) => vec![Found::at([ip(70)])],
        Lookup::Process(..) => return Err("there is no user `x`".to_owned()),
        Lookup::Gateways => vec![Found::at([ip(254)])],
        Lookup::Kubelet => vec![Found { ports: vec![8000], ..Found::default() }],
    })
}

/// Returns the rules of `n3` in words, or why there are none.
fn planned(transport: &str, keys: &str) -> Result<Vec<String>, String> {
    let node = |n| Node::new(&format!("n{n}"), format!("{transport}n{n}").parse().unwrap(), ip(n));
    let mut cluster = Inventory::new("main", Timings::DEFAULT, [1, 2, 3].map(node).into());
    cluster.virtual_address = Some(ip(50));
    let policy = parse("p.toml", &format!("[[rule]]\nnode = 'n3'\naction = 'drop'\n{keys}")).unwrap();
    let targets = Targets { cluster: Some(&cluster), local: Target::Local };
    let plan = resolve_asking(&policy, &targets, &mut Roles::default(), world).map_err(|it| it.why())?;
    Ok(plan.nodes[0].rules.iter().map(ToString::to_string).collect())
}

#[test]
fn a_peer_means_its_addresses_and_the_ways_that_lead_only_to_the_rules_peers() {
    for (transport, peers, expected) in [
        ("pod:", "'n1'", "10.0.0.1,10.0.0.101"),
        ("pod:", "'n2'", "10.0.0.2,10.0.0.50"),
        ("ssh:", "'n1'", "10.0.0.1"),
        ("pod:", "'service:pooler', 'service:shop/queue'", "10.0.0.103,10.0.0.104"),
        ("ssh:", "'backup.example.com', 'container:cache'", "10.0.0.60,fd00::60,10.0.0.70"),
        ("pod:", "'@kubelet'", "10.0.0.254"),
    ] {
        let rules = planned(transport, &format!("peers = [{peers}]")).unwrap();
        assert_eq!(rules[0].replace(", ", ","), format!("in tcp from {expected}: drop"), "{peers}");
    }
}

#[test]
fn a_name_without_an_address_is_refused() {
    for (transport, peer, why) in [
        ("ssh:", "gone.example.com", "no such name"),
        ("ssh:", "n4", "the inventory has no node `n4`"),
        ("pod:", "service:gone", "there is no such Service"),
        ("ssh:", "service:rw", "only pods"),
    ] {
        let refused = planned(transport, &format!("peers = ['{peer}']")).unwrap_err();
        assert!(refused.contains(why), "{peer}: {refused}");
    }
}

#[test]
fn only_the_probes_of_the_kubelet_are_excepted() {
    let keys = "except = [{ peers = ['@kubelet'] }]";
    assert_eq!(planned("ssh:", keys), planned("ssh:", ""));
    assert_eq!(
        planned("pod:", keys),
        planned("pod:", "except = [{ peers = ['10.0.0.254'], ports = [8000], protocol = 'tcp' }]")
    );
}

#[test]
fn a_cut_from_the_kubelet_is_possible_only_on_pods() {
    let policy = parse("p.toml", "[[rule]]\nnode = 'n1'\naction = 'drop'\npeers = ['@kubelet']").unwrap();
    let on = |transport: &str| {
        policy.impossible_on(&Inventory::new(
            "main",
            Timings::DEFAULT,
            vec![Node::new("n1", transport.parse().unwrap(), ip(1))],
        ))
    };
    assert_eq!(on("pod:n1"), None);
    assert!(on("ssh:n1").unwrap().contains("only pods"));
}
