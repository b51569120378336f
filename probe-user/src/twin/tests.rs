//! Reads clusters through a fake agent.

use super::*;
use netsplit_protocol::agent::{Answer, RefusalReason, StopCheck};
use netsplit_spec::cluster::Timings;

/// An agent of a cluster that has got a third node, a version and another `ttl` since its inventory was written.
struct ChangedCluster;

impl Agent for ChangedCluster {
    fn ask(&self, request: Request, _: &StopCheck<'_>) -> Result<Answer, Refused> {
        match request {
            Request::Discover(..) => {
                let mut live = cluster(3);
                live.patroni.version = Some("3.3.2".to_owned());
                Ok(Answer::Discovered(Box::new(Discovered::of(live))))
            }
            Request::Survey { .. } => {
                let mut survey = Survey::default();
                survey.settings.insert("ttl".into(), "45".into());
                Ok(Answer::Survey(survey))
            }
            other => panic!("netsplit may only read the real cluster: {other:?}"),
        }
    }
}

fn target(number: u8) -> Target {
    Target::Netns(format!("db{number}"))
}

fn cluster(nodes: u8) -> Inventory {
    let node = |number| Node::new(&format!("db{number}"), target(number), [192, 0, 2, number].into());
    Inventory::new("shop", Timings::DEFAULT, (1..=nodes).map(node).collect())
}

fn read_without(down: &[u8]) -> miette::Result<Twin> {
    let refusal =
        |number: &u8| (target(*number), Refused::of(RefusalReason::Host, format!("db{number}: down")));
    let unreached: Vec<_> = down.iter().map(refusal).collect();
    let original = Original { file: "shop.toml".into(), cluster: cluster(2) };
    read(original, &ChangedCluster, &unreached)
}

#[test]
fn a_twin_follows_the_live_cluster_and_names_what_was_not_read() {
    let Twin { options, lacks, .. } = read_without(&[2]).unwrap();
    assert_eq!((options.timings.ttl, options.patroni.as_str()), (45, "3.3.2"));
    assert_eq!(options.inventory().nodes.len(), 2);
    let unread = ["the member db3, which the inventory lacks", "the own settings of db2: down"];
    assert!(lacks.ends_with(&unread.map(str::to_owned)), "{lacks:?}");
}

#[test]
fn a_member_of_etcd_is_found_behind_a_login() {
    let mut cluster = cluster(2);
    cluster.etcd.endpoints = vec!["http://root:secret@192.0.2.1:2379".to_owned()];
    assert_eq!(etcd_members(&cluster).collect::<Vec<_>>(), [SocketAddr::from(([192, 0, 2, 1], 2379))]);
}

#[test]
fn a_cluster_that_tells_no_settings_has_no_twin() {
    let error = read_without(&[1, 2]).unwrap_err();
    assert!(error.is::<HostCannot>());
    assert_eq!(error.to_string(), "no node tells its settings:\ndb1: down\ndb2: down");
}

#[test]
fn a_twin_has_two_to_seven_nodes() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("shop.toml");
    for (nodes, fits) in [(1, false), (2, true), (7, true), (8, false)] {
        cluster(nodes).save(&file).unwrap();
        assert_eq!(Original::load(&file).is_ok(), fits, "{nodes} nodes");
    }
}
