//! The disaster-recovery drill on the lab of two clusters. psql in each site, and on each node, is the truth.

use std::{collections::BTreeSet, path::Path, time::Duration};

use netsplit_check::{causes::HarmKind, verdict::RunVerdict};
use netsplit_history::{Rebuilt, SiteRole};
use netsplit_lab::{Lab, Layout};
use netsplit_spec::cluster::Inventory;

use crate::{
    fixture::{Name, poll_until},
    harness::{netsplit_command, output_of},
    independent::{Client, Reported, Write, written_during},
    systems::run,
};

const PSQL: &str =
    "PGPASSWORD=netsplit PGCONNECT_TIMEOUT=2 timeout 2 psql -XAtU postgres -h $HOST -p 5000 -c";

struct Pair {
    name: Name,
    inventory: Inventory,
    /// One in each site.
    clients: Vec<Client>,
    folder: tempfile::TempDir,
}

impl Pair {
    fn up(name: &str, patroni: &str) -> Self {
        let name = Name::new(name);
        let options = ["--timings", "fast", "--patroni", patroni, "--set", "cluster.standby_site=true"];
        output_of(name.netsplit("up").args(options)).data();
        let inventory = Inventory::load(&Layout::of(&name.0).inventory()).unwrap();
        let clients = inventory.sites.values().map(|site| Client {
            network: site.from.as_ref().unwrap().namespace_path(),
            hosts: vec![inventory.machine(site.machines.last().unwrap()).unwrap().address.to_string()],
            write: format!(r#"{PSQL} "INSERT INTO independent VALUES ($ID)""#).leak(),
        });
        let clients = clients.collect();
        Self { name, inventory, clients, folder: tempfile::tempdir().unwrap() }
    }

    fn sql(&self, statement: &str) -> Option<String> {
        self.clients[0].call(&format!("{PSQL} '{statement}'"), 0, 0)
    }

    /// Returns the run, and the acknowledged writes of each site's client.
    fn run(&self, scenario: &str) -> (Reported, Vec<Vec<Write>>) {
        let empty = "CREATE TABLE IF NOT EXISTS independent (id bigint); TRUNCATE independent";
        poll_until("an empty table", || self.sql(empty).is_some());
        let (file, out) = (format!("dr-drill/{scenario}.toml"), self.folder.path().join(scenario));
        let (_, writes) = written_during(&self.clients, || run(&self.name, Path::new(&file), &[], &out));
        (Reported::read(&out), writes)
    }

    fn lost(&self, writes: &[Write]) -> usize {
        let kept: BTreeSet<u64> =
            self.sql("SELECT id FROM independent").unwrap().lines().map(|id| id.parse().unwrap()).collect();
        writes.iter().filter(|write| !kept.contains(&write.id)).count()
    }

    /// Runs a scenario that fails over and back.
    fn drill(&self, scenario: &str) -> (Reported, Vec<Vec<Write>>) {
        let (run, writes) = self.run(scenario);
        assert_ended(scenario, &run, RunVerdict::Pass, true);
        assert_moved_and_back(scenario, &run, &writes);
        (run, writes)
    }

    fn address_of(&self, node: &str) -> String {
        self.inventory.machine(node).unwrap().address.to_string()
    }

    /// Returns the hosts from which a node streams, or `None` if it does not answer.
    fn senders_of(&self, node: &str) -> Option<Vec<String>> {
        let query = "SELECT sender_host FROM pg_stat_wal_receiver WHERE status = 'streaming'";
        // psql takes the last host and port.
        let script = format!(r#"{PSQL} "{query}" -h {} -p 5432"#, self.address_of(node));
        Some(self.clients[0].call(&script, 0, 0)?.lines().map(str::to_owned).collect())
    }

    fn paths(&self) -> serde_json::Value {
        let inventory = Layout::of(&self.name.0).inventory();
        let output =
            netsplit_command().args(["paths", "--format", "json", "--cluster"]).arg(inventory).output();
        serde_json::from_slice::<serde_json::Value>(&output.unwrap().stdout).unwrap()["drill"].take()
    }
}

/// `replays` says whether all nodes of the standby site replay the primary.
fn assert_ended(scenario: &str, run: &Reported, verdict: RunVerdict, replays: bool) {
    assert_eq!(run.result.verdict, verdict, "{scenario}: {:?}", run.result.reason);
    let sites = &run.result.pair.as_ref().unwrap().sites;
    let ends: Vec<_> = sites.iter().map(|site| (site.role, site.replays)).collect();
    assert_eq!(ends, [(SiteRole::Primary, None), (SiteRole::Standby, Some(replays))], "{scenario}");
}

/// Also compares the RTO with the longest time in which no site's client wrote.
fn assert_moved_and_back(scenario: &str, run: &Reported, writes: &[Vec<Write>]) {
    let pair = run.result.pair.as_ref().unwrap();
    let moves: Vec<_> = pair.moves.iter().map(|one| format!("{} to {}", one.from, one.to)).collect();
    assert_eq!(moves, ["a to b", "b to a"], "{scenario}: {:?}", run.result.reason);

    let mut times: Vec<_> = writes.iter().flatten().map(|write| write.acknowledged).collect();
    times.sort();
    let pause = times.windows(2).map(|two| two[1].seconds_after(two[0])).fold(0.0, f64::max);
    let rto = pair.moves.iter().map(|one| one.outage_s.unwrap()).fold(0.0, f64::max);
    assert!((pause - rto).abs() < 6.0, "{scenario}: psql paused for {pause} s: {:?}", pair.moves);
}

#[test]
fn a_planned_move_loses_nothing_and_a_split_brain_loses_the_writes_of_the_old_site() {
    let pair = Pair::up("drill-a", netsplit_lab::Options::PATRONI);
    assert_eq!(pair.paths()["could_work"], true);
    let (run, writes) = pair.drill("planned-move");
    assert_eq!((run.result.figures.lost_writes.value, pair.lost(&writes.concat())), (Some(0.0), 0));

    let (run, writes) = pair.drill("old-site-runs-on");
    assert!(pair.lost(&writes[0]) > 5 && pair.lost(&writes[1]) < 3, "only the old site's writes are lost");
    let of_the_loss = run.result.reasons.iter().find(|reason| reason.harm == HarmKind::LostWrites).unwrap();
    assert_eq!(of_the_loss.faults, [1, 3], "the cut and the promotion");
    let found = run.result.pair.unwrap();
    let lost = found.moves[0].lost.unwrap();
    assert!(lost.afterwards > 10 * lost.lacked, "{lost:?}");
    assert_eq!(
        Some(f64::from(u32::try_from(lost.lacked + lost.afterwards).unwrap())),
        run.result.figures.lost_writes.value
    );
    assert!(found.rebuilt.iter().any(|node| node.how == Rebuilt::Rewound), "{found:?}");
    assert!(run.result.figures.split_brain.rests_on.contains("`demote @first-site`"));
}

#[test]
fn the_drill_stops_at_a_site_with_another_history_and_the_lab_heals() {
    let pair = Pair::up("drill-b", netsplit_lab::Options::PATRONI);
    let (run, _) = pair.run("old-site-fails-over");
    assert_eq!(run.result.verdict, RunVerdict::NotAcceptable, "{:?}", run.result.reason);
    let found = run.result.pair.unwrap();
    let ends: Vec<_> = found.sites.iter().map(|site| (site.is_meant_to_write, site.replays)).collect();
    assert_eq!(ends, [(false, Some(false)), (true, None)]);
    assert!(found.stopped_because.is_some_and(|why| why.contains("site a does not replay site b")));
    assert_eq!(pair.paths()["could_work"], false);

    Lab::open(&pair.name.0).unwrap().heal(Duration::from_mins(3), &|| false).unwrap();
    pair.drill("site-loses-power");
}

#[test]
fn an_old_site_that_is_stopped_first_is_never_a_second_primary_under_patroni_3() {
    let pair = Pair::up("drill-c", "3.0.2");
    let (run, writes) = pair.run("old-site-stopped");
    assert_moved_and_back("old-site-stopped", &run, &writes);
    assert_eq!(run.result.figures.split_brain.value, Some(0.0));

    let site = &run.result.pair.as_ref().unwrap().sites[1];
    // This Patroni demotes by an immediate shutdown. That can leave the site's replica ahead of the new timeline, and nothing rewinds it.
    if let [stuck] = &site.stuck[..] {
        assert_ended("old-site-stopped", &run, RunVerdict::NotAcceptable, false);
        poll_until("the replica answers, and does not stream", || pair.senders_of(stuck) == Some(Vec::new()));
        let leader = site.nodes.iter().find(|node| *node != stuck).unwrap();
        poll_until("its leader streams from the other site", || {
            pair.senders_of(leader).into_iter().flatten().any(|sender| sender != pair.address_of(stuck))
        });
    } else {
        assert_ended("old-site-stopped", &run, RunVerdict::Pass, true);
        let streams = |node: &String| pair.senders_of(node).is_some_and(|senders| !senders.is_empty());
        poll_until("the site streams", || site.nodes.iter().all(streams));
    }
}
