//! Whole searches among fake hosts.

use std::{sync::Mutex, time::Duration};

use super::{context::Hosts, *};
use crate::error::HostCannot;
use netsplit_protocol::{
    agent::{Agent, Answer, Discovered, RefusalReason, Refused, Request, StopCheck},
    paths::{MachineFacts, PRIMARY_SLOTS, PatroniFacts},
};
use netsplit_spec::cluster::{Node, Timings};

/// The answers of the nodes that are up.
#[derive(Clone)]
struct FakeHosts(Vec<Discovered>);

impl Agent for FakeHosts {
    fn ask(&self, request: Request, _: &StopCheck<'_>) -> Result<Answer, Refused> {
        if let Request::ReadMachine { .. } = request {
            let dynamic = serde_json::json!({
                "standby_cluster": {"host": "192.0.2.1", "port": "5432", "primary_slot_name": "dr"},
                PRIMARY_SLOTS: ["backup", "dr"],
            });
            let patroni = PatroniFacts { dynamic: dynamic.as_object().cloned(), ..PatroniFacts::default() };
            return Ok(Answer::Machine(Box::new(MachineFacts {
                patroni: Some(Ok(patroni)),
                ..MachineFacts::default()
            })));
        }
        let Request::Discover(target, _) = &request else { panic!("unexpected: {request:?}") };
        match self.0.iter().find(|seen| seen.cluster.nodes[0].transport == *target) {
            Some(seen) => Ok(Answer::Discovered(Box::new(seen.clone()))),
            None if !target.to_string().starts_with("netns:db") => {
                Err(Refused::of(RefusalReason::Request, "no Patroni was found".to_owned()))
            }
            None => Err(Refused::of(RefusalReason::Host, "it is down".to_owned())),
        }
    }
}

impl Hosts for FakeHosts {
    fn known(&self, _: &Target, _: Option<&Inventory>) -> Result<Box<dyn Agent>, Refused> {
        Ok(Box::new(self.clone()))
    }

    fn guessed(&self, target: &Target, _: &mut Duration) -> Result<Box<dyn Agent>, Refused> {
        self.known(target, None)
    }

    fn here(&self, _: &Inventory) -> Box<dyn Agent> {
        Box::new(self.clone())
    }
}

fn target(number: u8) -> Target {
    Target::Netns(format!("db{number}"))
}

/// Returns the answer of one of three nodes. It knows only the names and addresses of the others.
fn answer(scope: &str, number: u8) -> Discovered {
    let listed = |last| Node::new(&format!("db{last}"), Target::Local, [192, 0, 2, last].into());
    let mut nodes =
        vec![Node { transport: target(number), data_dir: Some("/data".into()), ..listed(number) }];
    nodes.extend((1..=3).filter(|other| *other != number).map(listed));
    let mut cluster = Inventory::new(scope, Timings::FAST, nodes);
    cluster.patroni.failsafe = Some(false);
    Discovered {
        addresses: vec![listed(number).address],
        unknown: vec!["the watchdog".to_owned()],
        ..Discovered::of(cluster)
    }
}

fn naming(numbers: &[u8]) -> Query {
    Query { targets: numbers.iter().copied().map(target).map(Named::Target).collect(), ..Query::default() }
}

#[test]
fn one_node_leads_to_the_others_and_a_node_that_is_down_stays_in_the_inventory() {
    let hosts = &FakeHosts(vec![answer("shop", 1), answer("shop", 2)]);
    let notices = Mutex::new(Vec::new());
    let notify = &|notice: &str| notices.lock().unwrap().push(notice.to_owned());
    let found = find(&naming(&[2]), None, &Context { hosts, notify }).unwrap();
    assert_eq!(
        *notices.lock().unwrap(),
        ["asking netns:db2", "asking netns:db1, which may be db1", "asking netns:db3, which may be db3"]
    );
    assert_eq!(
        found.unknown,
        ["the watchdog", "what only db3 itself can say, such as its `socket_dir`: it is down"]
    );
    let cluster = Inventory::parse(&found.inventory, "found.toml").unwrap();
    let nodes: Vec<_> =
        cluster.nodes.into_iter().map(|node| (node.transport, node.data_dir.is_some())).collect();
    assert_eq!(nodes, [(target(1), true), (target(2), true), (target(3), false)]);
    assert!(found.summary.starts_with("`shop`, 3 "), "{}", found.summary);
}

#[test]
fn named_targets_have_to_answer_and_to_be_of_one_cluster() {
    let hosts = &FakeHosts(vec![answer("shop", 1), answer("billing", 2)]);
    let context = Context { hosts, notify: &|_| () };
    let mixed = find(&naming(&[1, 2]), None, &context).unwrap_err();
    assert_eq!(mixed.to_string(), "db2 belongs to the cluster `billing`, and the first node to `shop`");
    assert!(!mixed.is::<HostCannot>());
    assert!(find(&naming(&[1, 3]), None, &context).unwrap_err().is::<HostCannot>());
}

#[test]
fn plain_is_suggested_only_for_a_target_that_exists() {
    let context = Context { hosts: &FakeHosts(Vec::new()), notify: &|_| () };
    for (target, help) in
        [("local", Some(WITHOUT_PATRONI)), ("ssh:web", Some(WITHOUT_PATRONI)), ("netns:a-typo", None)]
    {
        let query = Query { targets: vec![Named::Target(target.parse().unwrap())], ..Query::default() };
        let error = find(&query, None, &context).unwrap_err();
        assert_eq!(error.help().map(|help| help.to_string()).as_deref(), help, "{target}");
        assert!(!error.is::<HostCannot>(), "{target}");
    }
}

#[test]
fn a_cluster_and_its_standby_cluster_are_one_inventory_with_any_scopes() {
    for scope in ["shop-dr", "shop"] {
        let mut standby = answer(scope, 4);
        standby.cluster.nodes.truncate(1);
        standby.cluster.patroni.standby_cluster = Some(vec![[192, 0, 2, 1].into()]);
        let hosts = &FakeHosts(vec![answer("shop", 1), answer("shop", 2), answer("shop", 3), standby]);
        let context = Context { hosts, notify: &|_| () };
        let found = find(&naming(&[4, 1]), None, &context).unwrap();
        let mut pair = Inventory::parse(&found.inventory, "found.toml").unwrap();
        let sites = pair.sites.iter().map(|(name, site)| {
            let slot = site.standby_cluster.clone().unwrap().primary_slot_name.unwrap();
            format!("{name} {} {} {slot}", site.scope, site.machines.join("+"))
        });
        assert_eq!(
            sites.collect::<Vec<_>>(),
            ["a shop db1+db2+db3 dr".to_owned(), format!("b {scope} db4 dr")]
        );

        pair.sites.values_mut().for_each(|site| site.connect = Some("host=192.0.2.9".to_owned()));
        let again = find(&naming(&[1, 4]), Some(pair.clone()), &context).unwrap();
        assert_eq!(Inventory::parse(&again.inventory, "found.toml").unwrap().sites, pair.sites);
    }
}
