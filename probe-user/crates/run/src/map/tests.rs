//! Tests what a map lists: its machines, flows, cuts and scenarios. The simulator tests the search.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::json;

use super::{
    End, Flow, Layout, LeaderIs, Link, Machine, MachineRole, SeenFlow, Shape, Survey, Tier,
    flows::{Flows, Phase},
    scenario::CutScenario,
    sets::{canonical, centre, contains, link},
};
use crate::policy_run::RunTimes;
use crate::{made_up::system, trial_scenario::prepare};
use MachineRole::{Follower, Leader, Proxy, Standby, Store, Sync};
use netsplit_check::{causes::PhaseState, verdict::RunResult};
use netsplit_history::Figure;
use netsplit_protocol::agent::{Connection, Side, Transport};
use netsplit_scenario::{Scenario, draft::policy_text};
use netsplit_spec::{
    cluster::{Inventory, Node, Observer, Target},
    policy::{Roles, Targets, resolve},
};
use netsplit_stories::Story;

fn survey_of(machines: Layout, flows: Vec<SeenFlow>) -> Survey {
    Survey {
        machines,
        seen_tags: BTreeMap::new(),
        leader_is: LeaderIs::Writable,
        flows,
        has_seen_a_failover: true,
    }
}

pub(super) fn survey(roles: &[MachineRole]) -> Survey {
    let machine = |(number, role): (usize, &MachineRole)| Machine {
        role: *role,
        site: None,
        tags: Vec::new(),
        is_entered: true,
        name: format!("m{number}"),
    };
    survey_of(Layout(roles.iter().enumerate().map(machine).collect()), Vec::new())
}

/// Returns a run whose only harm is one outage from second 0 on.
pub(super) fn run_with_an_outage(outage_s: f64, limit_s: f64) -> RunResult {
    let scenario = Scenario::parse("s", "s", "title = 't'\nexpect = []\nstep = [{ wait = '1s' }]").unwrap();
    let story = Story::healthy().writing(-8.0, 30.0).applied(0.0, "pg1").hit(1.0, "pg1", 0.1, 9);
    let story = story.reverted(20.0, "pg1").rows(30.5, &[]).over(31.0, 1, None);
    let mut result = RunResult::of("run", &scenario, &story.events);
    result.figures.outage =
        Figure { value: Some(outage_s), at_least: false, ..Figure::unknown("a test") }.judge(Some(limit_s));
    let phase = json!({ "from_s": 0.0, "to_s": outage_s, "state": PhaseState::NoLeader, "because": "" });
    result.phases = vec![serde_json::from_value(phase).unwrap()];
    result
}

fn sets(survey: &Survey, tier: Tier) -> Vec<Vec<Link>> {
    survey.cuts(tier).shapes.iter().map(|shape| shape.links(&survey.machines)).collect()
}

#[test]
fn the_tiers_have_the_counts_of_the_contract() {
    for (roles, counts) in [
        (&[Leader, Follower, Follower][..], (2, 4, 5)),
        (&[Leader, Standby, Standby, Store], (4, 14, 39)),
        (&[Leader, Standby, Standby, Store, Proxy], (7, 42, 575)),
        (&[Leader, Follower, Follower, Follower, Follower], (2, 10, 89)),
    ] {
        let survey = survey(roles);
        let (of_one, others) = (sets(&survey, Tier::Links), sets(&survey, Tier::All));
        let single = of_one.iter().filter(|set| set.len() == 1).count();
        assert_eq!((single, of_one.len(), of_one.len() + others.len()), counts, "{roles:?}");
    }
}

/// Returns every order of the machines that keeps each in its class.
fn symmetries(layout: &Layout) -> Vec<Vec<usize>> {
    let mut all = vec![Vec::new()];
    for place in 0..layout.0.len() {
        let longer = |order: &Vec<usize>| {
            let free = (0..layout.0.len())
                .filter(|it| !order.contains(it) && layout.0[*it].is_like(&layout.0[place]));
            free.map(|next| [order.as_slice(), &[next]].concat()).collect::<Vec<_>>()
        };
        all = all.iter().flat_map(longer).collect();
    }
    all
}

#[test]
fn brute_force_finds_the_same_sets() {
    for roles in [
        &[Leader, Follower, Follower, Follower, Follower][..],
        &[Leader, Standby, Standby, Store, Store],
        &[Leader, Standby, Sync, Proxy],
    ] {
        let survey = survey(roles);
        let (layout, links) = (&survey.machines, survey.machines.links());
        let symmetries = symmetries(layout);
        let images = |set: &[Link]| -> BTreeSet<BTreeSet<Link>> {
            symmetries
                .iter()
                .map(|order| set.iter().map(|(a, b)| link(order[*a], order[*b])).collect())
                .collect()
        };
        let every = (1..1_u32 << links.len()).map(|bits| {
            links
                .iter()
                .enumerate()
                .filter(|(bit, _)| bits & (1 << bit) != 0)
                .map(|(_, it)| *it)
                .collect::<Vec<_>>()
        });
        let (of_one, others): (Vec<_>, Vec<_>) = every.partition(|set| centre(set).is_some());
        for (tier, expected) in [(Tier::Links, of_one), (Tier::All, others)] {
            let mut listed: Vec<_> = sets(&survey, tier).iter().map(|set| images(set)).collect();
            listed.sort();
            let expected: BTreeSet<_> = expected.iter().map(|set| images(set)).collect();
            assert_eq!(listed, Vec::from_iter(expected), "{roles:?}, {tier:?}");
        }
        let all = [sets(&survey, Tier::Links), sets(&survey, Tier::All)].concat();
        for (large, small) in
            all.iter().step_by(7).flat_map(|large| all.iter().step_by(3).map(move |small| (large, small)))
        {
            let is_part = images(small).iter().any(|image| image.iter().all(|link| large.contains(link)));
            assert_eq!(contains(layout, large, small), is_part, "{small:?} in {large:?}");
        }
    }
}

#[test]
fn a_tier_that_is_too_large_says_so_and_begins_with_each_machine_alone() {
    let mut large = survey(&[Leader, Standby, Standby, Store, Store, Store, Proxy, Proxy, Proxy, Proxy]);
    for (machine, site) in large.machines.0.iter_mut().zip(["a", "b", "c"].iter().cycle()).take(9) {
        machine.site = Some((*site).to_owned());
    }
    let cuts = large.cuts(Tier::Links);
    let words: Vec<_> = cuts.shapes.iter().map(|shape| shape.in_words(&large)).collect();
    assert!(cuts.has_more);
    assert_eq!(
        words[2..7],
        [
            "site c ✂ all others",
            "site a ✂ site b",
            "site a ✂ site c",
            "site b ✂ site c",
            "leader ✂ all others"
        ]
    );
    let nine = survey(&[&[Leader][..], &[Follower; 8]].concat());
    assert_eq!((sets(&nine, Tier::Links).len(), nine.cuts(Tier::All).has_more), (22, true));
    assert_eq!(canonical(&nine.machines, &[(5, 8), (0, 8)]), [(0, 1), (1, 2)]);
}

/// Returns Patroni on four nodes, with a store on a machine of its own and a proxy that netsplit cannot enter.
pub(crate) fn patroni() -> Inventory {
    let node = |number| {
        format!("[[node]]\nname = 'db{number}'\ntransport = 'ssh:db{number}'\naddress = '10.0.0.{number}'\n")
    };
    let text = format!(
        "scope = 'main'\ntimings = {{ ttl = 30, loop_wait = 10, retry_timeout = 10 }}\n[observer]\ntransport = 'ssh:mon'\n\
         [haproxy]\nprimary = '10.0.0.30:5000'\nproxies = {{ primary = 'primary' }}\n[etcd]\nendpoints = ['http://10.0.0.20:2379']\n\
         [[etcd.on]]\nname = 'etcd1'\ntransport = 'ssh:etcd1'\naddress = '10.0.0.20'\n{}",
        [1, 2, 3, 4].map(node).concat()
    );
    Inventory::parse(&text, "inventory.toml").unwrap()
}

fn layout(cluster: &Inventory, roles: &Roles) -> Layout {
    Layout::of(cluster, roles, &BTreeMap::new())
}

fn seen(machine: &str, side: Side, from: &str, to: &str) -> Connection {
    let (from, to) = (from.parse().unwrap(), to.parse().unwrap());
    Connection { machine: machine.to_owned(), transport: Transport::Tcp, from, to, side }
}

fn in_words(flows: Flows<'_>, layout: &Layout) -> Vec<String> {
    let words = |seen: &SeenFlow| {
        format!("{}{}", seen.flow.in_words(layout), if seen.only_in_a_failover { " late" } else { "" })
    };
    flows.into_sorted().iter().map(words).collect()
}

#[test]
fn vrrp_among_the_nodes_is_a_flow_and_that_of_a_router_is_none() {
    let cluster = patroni();
    let layout = layout(&cluster, &Roles::led_by(Some("db2")));
    let advertised = |machine, side, from| Connection {
        transport: Transport::Vrrp,
        ..seen(machine, side, from, "224.0.0.18:0")
    };
    let flows_of = |connections: &[Connection]| {
        let mut flows = Flows::new(&cluster, &layout, None);
        flows.add(Phase::Quiet, connections);
        in_words(flows, &layout)
    };
    let of_a_node =
        [advertised("db2", Side::Client, "10.0.0.2"), advertised("etcd1", Side::Server, "10.0.0.2")];
    assert_eq!(flows_of(&of_a_node), ["* ↔ leader:vrrp"]);
    assert!(flows_of(&[advertised("db2", Side::Server, "10.0.0.254")]).is_empty());
}

#[test]
fn connections_become_flows_by_the_roles_of_their_time_and_without_the_observers() {
    let cluster = patroni();
    let layout = layout(&cluster, &Roles::led_by(Some("db2")));
    let mut flows = Flows::new(&cluster, &layout, Some("db3"));
    flows.add(
        Phase::Quiet,
        &[
            seen("db4", Side::Client, "10.0.0.4", "10.0.0.2:5432"),
            seen("db2", Side::Both, "127.0.0.1", "127.0.0.1:5432"),
            seen("db1", Side::Client, "10.0.0.1", "10.0.0.53:853"),
            seen("db1", Side::Server, "10.9.9.9", "10.0.0.1:22"),
            // A second interface: db1 reports the address as its own.
            seen("db1", Side::Client, "10.1.0.1", "10.1.0.20:2379"),
            seen("etcd1", Side::Server, "10.1.0.1", "10.1.0.20:2379"),
        ],
    );
    flows.add(
        Phase::Writing,
        &[
            seen("db2", Side::Server, "10.0.0.30", "10.0.0.2:5432"),
            seen("db2", Side::Server, "10.0.0.40", "10.0.0.2:8008"),
            seen("etcd1", Side::Server, "10.0.0.40", "10.0.0.20:2379"),
        ],
    );
    flows.add(
        Phase::Failover,
        &[
            seen("db4", Side::Client, "10.0.0.4", "10.0.0.1:8008"),
            // db3 leads by now.
            seen("db4", Side::Client, "10.0.0.4", "10.0.0.3:5432"),
        ],
    );
    flows.add(Phase::Healed, &[seen("db2", Side::Client, "10.0.0.2", "10.0.0.3:8008")]);
    let expected = [
        "leader → leader:5432 (lo)",
        "standby → leader:5432",
        "proxy → leader:5432",
        "standby → leader:8008 late",
        "standby → standby:8008 late",
        "standby → store:2379",
        "standby → 10.0.0.53:853",
    ];
    assert_eq!(in_words(flows, &layout), expected);
}

#[test]
fn a_node_on_which_the_clients_run_counts_only_while_they_are_silent() {
    let cluster = system::cluster();
    let [leader, follower, with_clients] = [0, 1, 2].map(|place| &cluster.nodes[place]);
    let layout = layout(&cluster, &Roles::led_by(Some(&leader.name)));
    let mut flows = Flows::new(&cluster, &layout, None);
    let to_leader = |from: &Node, port| {
        seen(&from.name, Side::Client, &from.address.to_string(), &format!("{}:{port}", leader.address))
    };
    flows.add(Phase::Quiet, &[to_leader(with_clients, 7001)]);
    flows.add(Phase::Writing, &[to_leader(with_clients, 7000), to_leader(follower, 7002)]);
    assert_eq!(in_words(flows, &layout), ["follower → leader:7001", "follower → leader:7002"]);
}

#[test]
fn a_cut_is_not_from_all_others_if_it_leaves_traffic_open() {
    let leader = End::Machine(0);
    for (from, to, expected) in [
        (End::Machine(1), leader, "leader ✂ all others"),
        (End::Client, leader, "leader ✂ the other machines"),
        (leader, End::Outside([10, 0, 0, 4].into()), "leader ✂ the other machines, not 10.0.0.4"),
    ] {
        let mut survey = survey(&[Leader, Standby, Standby]);
        let flow = Flow { to, port: 8300, protocol: Transport::Tcp, from };
        survey.flows.push(SeenFlow {
            flow,
            only_in_a_failover: false,
            to_localhost: false,
            to_other_address: true,
            can_turn: false,
        });
        assert_eq!(Shape::Links(vec![(0, 1), (0, 2)]).in_words(&survey), expected);
    }
}

#[test]
fn a_cut_spares_each_port_of_ssh_that_no_server_has() {
    let mut cluster = patroni();
    cluster.nodes[0].transport = "ssh:db1:2200".parse().unwrap();
    cluster.nodes[1].transport = "ssh:router:8008".parse().unwrap();
    let survey = survey_of(layout(&cluster, &Roles::led_by(Some("db1"))), Vec::new());
    let (shape, times) = (&Shape::Links(vec![(0, 1)]), RunTimes::of(&cluster, None));
    let text = policy_text(
        &CutScenario { survey: &survey, shape, layout: &survey.machines, times, then: None }.rules(&cluster),
    );
    assert!(text.contains("peer_ports = [22, 2200]"), "{text}");
}

#[test]
fn a_scenario_cuts_the_same_kinds_of_machines_whichever_node_leads() {
    let cluster = patroni();
    let roles = |leader, sync: &str| Roles::led_by(Some(leader)).with_sync([sync.to_owned()].into());
    let first = layout(&cluster, &roles("db1", "db4"));
    let flow = |from, to, port| SeenFlow {
        flow: Flow { to, port, protocol: Transport::Tcp, from },
        only_in_a_failover: false,
        to_localhost: false,
        to_other_address: true,
        can_turn: false,
    };
    let [leader, proxy] = [0, 5].map(End::Machine);
    let outside = End::Outside("10.0.0.53".parse().unwrap());
    let flows =
        [(proxy, leader), (leader, leader), (End::Client, leader), (leader, proxy), (leader, outside)];
    let survey = survey_of(first.clone(), flows.map(|(from, to)| flow(from, to, 8008)).into());
    let (later, times) = (roles("db3", "db1"), RunTimes::of(&cluster, None));
    let now = layout(&cluster, &later);
    assert!(now.is_like(&first));
    for shape in [Tier::Flows, Tier::Links].into_iter().flat_map(|tier| survey.cuts(tier).shapes) {
        let draft = CutScenario { survey: &survey, shape: &shape, layout: &first, times, then: None }
            .draft(&cluster, None, None);
        let text = draft.text();
        let prepared = prepare(&draft, "one").unwrap_or_else(|error| panic!("{text}: {error}"));
        let targets = Targets { cluster: Some(&cluster), local: Target::Local };
        let plan = resolve(prepared.policies_on(&cluster)[0], &targets, &later)
            .unwrap_or_else(|error| panic!("{text}: {error}"));
        if matches!(shape, Shape::Flow(..)) {
            assert_eq!(plan.nodes.iter().map(|node| &node.node).collect::<Vec<_>>(), ["db3"], "{text}");
            continue;
        }
        let place =
            |address| now.0.iter().position(|machine| machine.addresses(&cluster) == [address]).unwrap();
        let mut links = BTreeSet::new();
        for node in &plan.nodes {
            let peers = node.rules.iter().flat_map(|rule| &rule.peers);
            links.extend(peers.map(|peer| link(now.index_of(&node.node).unwrap(), place(peer.addr()))));
        }
        assert_eq!(Vec::from_iter(links), shape.links(&first), "{text}");
    }
}

#[test]
fn a_switchover_can_bring_the_lead_back_beside_the_same_tags() {
    let cluster = patroni();
    let tags = [("db1".to_owned(), [("noloadbalance".to_owned(), "true".to_owned())].into())].into();
    let led_by = |leader| Layout::of(&cluster, &Roles::led_by(Some(leader)), &tags);
    let (first, now) = (led_by("db2"), led_by("db1"));
    assert!(!now.is_like(&first) && led_by("db3").is_like(&first));
    assert_eq!(now.successor_for(&first).map(|machine| machine.name.as_str()), Some("db2"));
    assert_eq!(first.label(3), "standby (noloadbalance)");
    // No role of a policy means that standby, so the scenario names the machines, and checks the leader.
    let (survey, times) = (survey_of(first.clone(), Vec::new()), RunTimes::of(&cluster, None));
    let draft = CutScenario {
        survey: &survey,
        shape: &Shape::Links(vec![(0, 3)]),
        layout: &first,
        times,
        then: None,
    }
    .draft(&cluster, None, None);
    let text = draft.text();
    assert!(text.contains("node = \"db2\"\nwritable") && text.contains("peers = [\"db1\"]"), "{text}");
    prepare(&draft, "one").unwrap();
}

#[test]
fn nodes_with_other_servers_or_other_ports_are_not_interchangeable() {
    let mut cluster = system::cluster();
    cluster.observer = Some(Observer { transport: Target::Local });
    let names = cluster.names().into_iter().map(str::to_owned).collect::<Vec<_>>();
    let (roles, addresses) =
        (Roles::led_by(Some(&names[0])), [0, 1, 2].map(|place| cluster.nodes[place].address));
    let between = |from: usize, to: usize, port| {
        seen(&names[from], Side::Client, &addresses[from].to_string(), &format!("{}:{port}", addresses[to]))
    };
    let alike = layout(&cluster, &roles);
    let tags = |connections| Flows::new(&cluster, &alike, None).differences(&[(Phase::Quiet, connections)]);

    // Only one of two followers opens their connection. They are alike, and the cut takes that one.
    let one_way = vec![between(2, 1, 7001)];
    let mut flows = Flows::new(&cluster, &alike, None);
    flows.add(Phase::Quiet, &one_way);
    let flow = flows.into_sorted()[0].flow;
    assert_eq!((flow.from, flow.to, tags(one_way)), (End::Machine(2), End::Machine(1), BTreeMap::new()));

    let apart = alike.clone().with_tags(&tags(vec![between(0, 2, 7002)]));
    assert_eq!([apart.label(1), apart.label(2)], ["follower", "follower (uses 7002)"]);
    assert_eq!(sets(&survey_of(apart, Vec::new()), Tier::Links).len(), 6);

    let voter = cluster.system.as_mut().unwrap().server.pop_last().unwrap();
    cluster.nodes[2].server.extend([voter]);
    assert_eq!(layout(&cluster, &roles).label(2), "follower (voter)");
}

#[test]
fn a_leader_is_cut_from_its_own_follower_in_each_shard() {
    let mut cluster = system::cluster();
    let node = |number| Node::new(&format!("n{number}"), Target::Local, [10, 0, 0, number].into());
    cluster.nodes = (1..=7).map(node).collect();
    let mut roles = Roles::led_by(Some("n1"));
    roles.without_data = ["n2", "n3", "n4", "n6", "n7"].map(str::to_owned).into();
    for (shard, leader, follower) in [("x", "n1", "n5"), ("y", "n2", "n6"), ("z", "n3", "n4")] {
        let shard = shard.parse().unwrap();
        roles.of_groups.insert(shard, leader.to_owned());
        roles.groups_on.extend([leader, follower].map(|node| (node.to_owned(), [shard].into())));
    }
    let survey = survey_of(layout(&cluster, &roles), Vec::new());
    let (shapes, machines) = (survey.cuts(Tier::Links).shapes, &survey.machines);
    let titles: Vec<_> = shapes.iter().map(|shape| shape.in_words(&survey)).collect();
    for shard in ["x", "y", "z"] {
        assert!(titles.contains(&format!("leader (shard {shard}) ✂ follower (shard {shard})")), "{titles:?}");
    }
    assert_eq!(machines.words(), ["n1", "n2", "n3", "n5", "n6", "n4", "n7"]);
    assert_eq!(machines.label(6), "witness");
}

#[test]
fn a_cut_follows_a_connection_that_the_higher_address_opens() {
    let cluster = system::cluster();
    let between = |from: usize, to: usize, port| {
        let (from, to) = (&cluster.nodes[from], &cluster.nodes[to]);
        seen(&from.name, Side::Client, &from.address.to_string(), &format!("{}:{port}", to.address))
    };
    let mut connections = Vec::from([(1, 0), (2, 0), (2, 1)].map(|(from, to)| between(from, to, 4321)));
    connections.extend([between(1, 2, 7000), between(2, 1, 7000)]);
    let led_by = |place: usize| layout(&cluster, &Roles::led_by(Some(&cluster.nodes[place].name)));
    let first = led_by(0);
    let mut flows = Flows::new(&cluster, &first, None);
    flows.add(Phase::Quiet, &connections);
    let survey = survey_of(first.clone(), flows.into_sorted());
    assert!(survey.flows.iter().all(|seen| survey.can_turn(seen.flow) == (seen.flow.port == 4321)));

    let to_leader = survey.flows[0].flow;
    let from_everyone = Flow { from: End::Everyone, ..to_leader };
    assert_eq!(to_leader.in_words(&first), "follower → leader:4321");
    assert!(survey.can_turn(from_everyone));
    let under = |leader, flow: Flow| {
        let now = led_by(leader);
        flow.among(&Flows::new(&cluster, &now, None).open(&connections), &now)
    };
    assert_eq!(under(1, to_leader), Some(Flow { from: End::Machine(2), ..to_leader }));
    assert_eq!(under(1, from_everyone), Some(from_everyone));
    assert_eq!([under(2, to_leader), under(2, from_everyone)], [None, None]);
    assert_eq!(to_leader.among(&BTreeSet::new(), &first), Some(to_leader));
}

#[test]
fn each_standby_that_a_cut_treats_differently_has_to_win() {
    let mut layout = survey(&[Leader, Standby, Standby, Proxy]).machines;
    for (links, winners, missing) in [
        (vec![(1, 3)], &[][..], &[1][..]),
        (vec![(1, 3)], &[1], &[]),
        (vec![(1, 3), (2, 3)], &[2], &[]),
        (vec![(1, 2), (1, 3)], &[2], &[1]),
        (vec![(0, 3)], &[], &[]),
    ] {
        assert_eq!(Shape::Links(links).never_led(winners, &layout), missing);
    }
    let cut = Shape::Links(vec![(1, 3)]);
    let second = cut.rotated(1, &layout);
    assert_eq!([1, 2].map(|winner| cut.index_before_rotation(&second, winner, &layout)), [None, Some(1)]);
    layout.0[1].tags.push("nofailover".to_owned());
    assert_eq!(cut.never_led(&[], &layout), [0; 0]);
}

#[test]
fn the_standbys_of_a_cascade_are_not_interchangeable() {
    let tags = [("db4".to_owned(), [("replicatefrom".to_owned(), "db3".to_owned())].into())].into();
    let layout = Layout::of(&patroni(), &Roles::led_by(Some("db1")), &tags);
    assert_eq!(
        [1, 2, 3].map(|place| layout.label(place)),
        ["standby", "standby (replicatefrom=db3)", "standby (upstream of db4)"]
    );

    // A stored map can lack the tag of the upstream.
    let mut stored = layout.clone();
    stored.0[3].tags.clear();
    stored.0.sort();
    assert!(stored.lacks_upstreams() && !layout.lacks_upstreams() && !layout.is_like(&stored));
    assert_eq!(layout.clone().reduced_to(&stored), stored);
    assert_eq!(layout.clone().reduced_to(&layout), layout);
}

#[test]
fn a_cut_of_the_port_for_clients_has_a_client_on_its_node() {
    let cluster = system::cluster();
    let roles = Roles::led_by(Some(&cluster.nodes[1].name));
    let (layout, times) = (&layout(&cluster, &roles), RunTimes::of(&cluster, None));
    let mut flows = Flows::new(&cluster, layout, None);
    let first = &cluster.nodes[0];
    flows.add(
        Phase::Writing,
        &[seen(&first.name, Side::Server, "10.9.9.9", &format!("{}:4222", first.address))],
    );
    let survey = &survey_of(layout.clone(), flows.into_sorted());
    let shapes = survey.cuts(Tier::Flows).shapes;
    assert_eq!(shapes.len(), 12);
    for shape in &shapes {
        let Shape::Flow(Flow { to: End::Machine(place), .. }, _) = *shape else { panic!("{shape:?}") };
        let draft = CutScenario { survey, shape, layout, times, then: Some(super::LeaderLoss::Isolation) }
            .draft(&cluster, None, None);
        let clients = cluster
            .with_clients(&prepare(&draft, "one").unwrap().scenario().clients)
            .clients_of_run(&roles)
            .unwrap();
        let route = format!("{:?}", clients.last().unwrap().route);
        assert!(route.contains(&format!("first-node={}", layout.0[place].name)), "{route}");
    }
}

#[test]
fn a_cut_from_everyone_looks_for_a_connection_of_the_leader() {
    let layout = survey(&[Leader, Follower, Follower]).machines;
    let flow = |from, to| Flow { from, to: End::Machine(to), port: 6222, protocol: Transport::Tcp };
    let aimed = |run, open: [(usize, usize); 3]| {
        flow(End::Everyone, 1).for_run(
            run,
            &open.map(|(from, to)| flow(End::Machine(from), to)).into(),
            &layout,
        )
    };
    assert_eq!(aimed(0, [(0, 1), (2, 0), (1, 2)]), Some(flow(End::Everyone, 1)));
    assert_eq!(aimed(0, [(1, 0), (2, 0), (1, 2)]), None);
    assert_ne!(aimed(0, [(0, 1), (0, 2), (1, 2)]), aimed(1, [(0, 1), (0, 2), (1, 2)]));
}
