//! Tests a lab with sites. An independent client in each site confirms who was stranded.

use std::{fs, path::Path};

use netsplit_lab::Layout;
use netsplit_spec::cluster::Inventory;

use crate::{
    fixture::{Name, poll_until, write},
    harness::output_of,
    independent::{Client, Reported, written_during},
    systems::run,
};

const INSERT: &str = r#"PGPASSWORD=$LOGIN PGCONNECT_TIMEOUT=2 timeout 2 psql -XU postgres -h $HOST -p 5000 -c "INSERT INTO independent VALUES ($ID)""#;

/// etcd keeps its links, so no election can disturb the leader.
const ONE_LINK: &str = r#"title = "One site cannot reach the leader's"
accept.stranded = "5s"
expect = [{ that = "leader-unchanged" }]
step = [
  { wait = "2s" },
  { topology = [{ kind = "edge", between = ["@leader-site", "@other-site"], ports = ["postgres", "patroni"], action = "drop" }] },
  { wait = "12s" },
  { revert = true },
  { wait = "6s" },
]
"#;

#[test]
fn one_link_strands_one_site() {
    let (name, folder) = (Name::new("sites"), tempfile::tempdir().unwrap());
    output_of(name.netsplit("up").args(["--timings", "fast", "--sites", "3", "--round-trip", "10ms"])).data();
    let inventory = Inventory::load(&Layout::of(&name.0).inventory()).unwrap();
    let script = format!("LOGIN={}; {INSERT}", inventory.postgres.as_ref().unwrap().password);
    let script: &str = script.leak();
    let clients = inventory.sites.values().map(|site| Client {
        network: site.from.as_ref().unwrap().namespace_path(),
        hosts: vec![inventory.machine(site.machines.last().unwrap()).unwrap().address.to_string()],
        write: script,
    });
    let clients: Vec<_> = clients.collect();
    let create = script.replace(
        "INSERT INTO independent VALUES ($ID)",
        "CREATE TABLE IF NOT EXISTS independent (id bigint)",
    );
    poll_until("the table", || clients[0].call(&create, 0, 0).is_some());

    let (scenario, out) = (write(folder.path(), "link.toml", ONE_LINK), folder.path().join("out"));
    let (_, writes) = written_during(&clients, || run(&name, Path::new(&scenario), &[], &out));
    let Reported { result, .. } = Reported::read(&out);
    let places: Vec<_> = result.figures.places.iter().filter(|place| place.is_site).collect();
    assert_eq!(places.len(), 3, "{:?}", result.reason);
    for (place, writes) in places.iter().zip(&writes) {
        let pauses = writes.windows(2).map(|pair| pair[1].acknowledged.seconds_after(pair[0].acknowledged));
        let pause = pauses.fold(0.0, f64::max);
        assert!(
            (pause - place.stranded).abs() < 6.0,
            "an independent client paused for {pause} s: {place:?}"
        );
    }
    assert_eq!(places.iter().filter(|place| place.stranded > 10.0).count(), 1, "{places:?}");
    assert!(
        result.reason.as_ref().is_some_and(|why| why.contains("only some clients wrote")),
        "{:?}",
        result.reason
    );
    assert!(result.figures.outage.value < Some(6.0), "{:?}", result.figures.outage);
    let page = fs::read_to_string(out.join("report.html")).unwrap();
    assert!(page.contains("Who could reach whom") && page.contains("✕ no writes for"));
}
