//! Turns what a cluster has answered into the options of a lab. Pure.

use std::collections::{BTreeMap, BTreeSet};

use super::{Seen, Twin, etcd_members, node_of, route, servers, store};
use crate::words::listed;
use netsplit_lab::{Options, Setting, Settings};
use netsplit_protocol::{agent::Survey, events::Configured};
use netsplit_run::tune::model::{COMMIT, commit_waits};
use netsplit_spec::cluster::{
    HaproxyChecks, Timings,
    lab_setting::{self, ETCD, NAMES, NODE_NAMES, NODES, POSTGRES, ROUND_TRIP, ROUTE, SITE, STORE_NAMES},
};

const NEVER_COPIED: &str = "the data, the load, the hardware, fsync, TLS, the distance of clients and HAProxy, and the versions of \
    etcd and HAProxy";

pub(super) fn twin(seen: Seen) -> Twin {
    let (setup, plain) = (seen.cluster.setup(), Options::default());
    let mut lacks = vec![NEVER_COPIED.to_owned()];
    let (timings, mut set) = of_patroni(&seen, &mut lacks);
    set.extend(machines(&seen, &mut lacks));
    set.extend(store::settings(&seen.members, &mut lacks));
    set.extend(sites(&seen, &mut lacks));
    set.extend(round_trips(&seen, &mut lacks));
    set.extend(route::settings(&seen, &mut lacks));
    set.extend(names(&seen, &mut lacks));
    set.extend(postgres(&seen, &mut lacks));
    let mut dynamic = Vec::new();
    for setting in set {
        match setting.parse() {
            Ok(setting) => dynamic.push(setting),
            Err(why) => lacks.push(why),
        }
    }
    let tags = seen.cluster.nodes.iter().zip(NODE_NAMES).flat_map(|(node, name)| {
        let tags = seen.surveys.iter().flatten().find_map(|it| it.tags.get(&node.name)).into_iter().flatten();
        let copied = tags.filter(|(tag, _)| !["nostream", "replicatefrom"].contains(&tag.as_str()));
        copied.filter_map(move |(tag, value)| Setting::tag(&format!("{name}.{tag}={value}")).ok())
    });
    let mut options = Options {
        local: setup.local.unwrap_or(plain.local),
        watchdog: setup.watchdog == Some(true),
        patroni: setup.version.unwrap_or(plain.patroni),
        settings: Settings { dynamic, tags: tags.collect() },
        ..plain
    };
    options.set_timings(timings);
    lacks.extend(seen.unread);
    Twin { options, of: seen.cluster, section: seen.proxy.map(|it| it.section), lacks }
}

/// Returns Patroni's timings, and its other settings as `KEY=VALUE`.
fn of_patroni(seen: &Seen, lacks: &mut Vec<String>) -> (Timings, Vec<String>) {
    let surveys: Vec<&Survey> = seen.surveys.iter().flatten().collect();
    let mut settings = merged_settings(&surveys);
    let differing: Vec<_> = settings.keys().filter(|key| differs_between_nodes(key, &surveys)).collect();
    if !differing.is_empty() {
        lacks.push(format!("the nodes' differences in {}", listed(differing, ", ")));
    }
    let withheld = withheld_settings(&surveys);
    if !withheld.is_empty() {
        lacks.push(format!("the settings {}", listed(withheld, ", ")));
    }
    let written = Timings::DEFAULT.configured(&Configured::new(settings.clone()).typed());
    let timings = written.as_used_by(seen.cluster.setup().version.as_deref());
    for timing in ["ttl", "loop_wait", "retry_timeout"] {
        settings.remove(timing);
    }
    (timings, settings.iter().map(|(key, value)| format!("{key}={value}")).collect())
}

/// Returns the settings of all nodes. Where they differ, the first node that has the setting wins.
fn merged_settings(surveys: &[&Survey]) -> BTreeMap<String, String> {
    // A lab's default differs from Patroni's.
    let mut settings = BTreeMap::from([("postgresql.use_pg_rewind".to_owned(), "false".to_owned())]);
    for survey in surveys.iter().rev() {
        settings.extend(survey.settings.clone());
    }
    // Any node can become the primary, so a commit that does not wait wins over the first node's.
    let mut commit_modes = surveys.iter().filter_map(|survey| survey.settings.get(COMMIT));
    if let Some(weak) = commit_modes.find(|mode| !commit_waits(mode)) {
        settings.insert(COMMIT.to_owned(), weak.clone());
    }
    settings
}

/// Returns whether two nodes have different values for a setting, or only some nodes have it.
fn differs_between_nodes(key: &str, surveys: &[&Survey]) -> bool {
    let values: BTreeSet<Option<&String>> = surveys.iter().map(|survey| survey.settings.get(key)).collect();
    values.len() > 1
}

/// Returns the names of the settings whose values a node has not told.
fn withheld_settings<'s>(surveys: &[&'s Survey]) -> BTreeSet<&'s str> {
    let keys = surveys.iter().flat_map(|survey| &survey.withheld);
    keys.map(|key| key.trim_start_matches("postgresql.parameters.")).collect()
}

fn machines(Seen { cluster, .. }: &Seen, lacks: &mut Vec<String>) -> Vec<String> {
    let mut apart = STORE_NAMES.into_iter();
    let members = etcd_members(cluster).filter_map(|member| {
        node_of(cluster, member).map(|place| NODE_NAMES[place]).or_else(|| apart.next())
    });
    let members: BTreeSet<_> = members.collect();
    let nodes = format!("{NODES}={}", cluster.nodes.len());
    if members.is_empty() {
        let store = cluster.setup().store.map_or_else(|| "unknown".to_owned(), |it| it.to_string());
        lacks.push(format!(
            "the DCS ({store}): the lab copy has one member of etcd, so its times can differ much"
        ));
        return vec![nodes];
    }
    if members.len() != cluster.etcd.endpoints.len() {
        lacks.push(format!("some of the {} members of etcd", cluster.etcd.endpoints.len()));
    }
    vec![nodes, format!("{ETCD}={}", listed(members, "+"))]
}

/// Returns the machines of each site, by their names in the lab.
fn sites(Seen { cluster, .. }: &Seen, lacks: &mut Vec<String>) -> Vec<String> {
    let nodes = cluster.nodes.iter().map(|node| node.address).zip(NODE_NAMES);
    let stores = etcd_members(cluster).filter(|member| node_of(cluster, *member).is_none());
    let names: BTreeMap<_, _> = nodes.chain(stores.map(|member| member.ip()).zip(STORE_NAMES)).collect();
    let mut set = Vec::new();
    for (name, site) in &cluster.sites {
        let machines: Vec<_> =
            site.machines.iter().filter_map(|it| names.get(&cluster.machine(it)?.address)).collect();
        if machines.is_empty() {
            lacks.push(format!("the site {name}, which has no node and no member of etcd"));
        } else {
            set.push(format!("{SITE}{name}={}", listed(machines, "+")));
        }
    }
    lacks.extend((!set.is_empty()).then(|| {
        "the sites' own routes: each site of the lab copy with a node has a client and an HAProxy".to_owned()
    }));
    set
}

/// Returns the most common round trip in whole milliseconds, and then the pairs that differ.
fn round_trips(seen: &Seen, lacks: &mut Vec<String>) -> Vec<String> {
    let nodes = seen.cluster.nodes.len();
    let names: Vec<_> =
        NODE_NAMES[..nodes].iter().chain(&STORE_NAMES).take(servers(&seen.cluster).len()).collect();
    let measured = |from: usize, to: usize| *seen.surveys.get(from)?.as_ref()?.round_trips.get(to)?;
    let (mut known, mut unknown) = (Vec::new(), Vec::new());
    for (from, one) in names.iter().enumerate() {
        for (to, other) in names.iter().enumerate().skip(from + 1) {
            match measured(from, to).into_iter().chain(measured(to, from)).min().map(|it| it.as_millis()) {
                Some(ms) => known.push((one, other, ms)),
                None => unknown.push(format!("{one}–{other}")),
            }
        }
    }
    if !unknown.is_empty() {
        lacks.push(format!("the round trips {}", unknown.join(", ")));
    }
    let usual = known
        .iter()
        .map(|it| it.2)
        .min_by_key(|ms| (known.iter().filter(|it| it.2 != *ms).count(), *ms))
        .unwrap_or(0);
    let others = known
        .iter()
        .filter(|it| it.2 != usual)
        .map(|(one, other, ms)| format!("{ROUND_TRIP}.{one}.{other}={ms}ms"));
    (usual > 0).then(|| format!("{ROUND_TRIP}={usual}ms")).into_iter().chain(others).collect()
}

fn names(seen: &Seen, lacks: &mut Vec<String>) -> Option<String> {
    seen.surveys.iter().flatten().find(|survey| survey.needs_dns)?;
    lacks.push("the settings of DNS: the lab copy has one server and no cache, and its HAProxy and pg_hba.conf use names, too".to_owned());
    Some(format!("{NAMES}=true"))
}

fn postgres(seen: &Seen, lacks: &mut Vec<String>) -> Option<String> {
    match seen.surveys.iter().flatten().find_map(|survey| survey.postgres_major) {
        Some(major) if (seen.is_installed)(major) => return Some(format!("{POSTGRES}={major}")),
        Some(major) => {
            lacks.push(format!("PostgreSQL {major}, which `netsplit lab setup --postgres {major}` installs"));
        }
        None => lacks.push("the version of PostgreSQL, which no node has told".to_owned()),
    }
    None
}

pub(crate) fn in_words(Twin { options, of, lacks, .. }: &Twin) -> String {
    let Timings { ttl, loop_wait, retry_timeout } = options.timings;
    let names = of.nodes.iter().zip(NODE_NAMES).map(|(node, name)| {
        if node.name == name { name.to_owned() } else { format!("{} as {name}", node.name) }
    });
    let all: Vec<_> =
        options.settings.dynamic.iter().chain(&options.settings.tags).map(ToString::to_string).collect();
    let has_proxy = matches!(lab_setting::value(&all, ROUTE), None | Some("haproxy"));
    let checks = HaproxyChecks::of_lab(options.timings, &all);
    format!(
        "the lab copy has:\n  {}\n  Patroni {} {} a watchdog, which reaches PostgreSQL by {}\n  ttl={ttl} loop_wait={loop_wait} retry_timeout={retry_timeout}\n  {}\n{}it lacks:\n  {}",
        listed(names, ", "),
        options.patroni,
        if options.watchdog { "with" } else { "without" },
        options.local,
        listed(all.iter().filter(|it| !it.starts_with("haproxy.")), " "),
        if has_proxy { format!("  HAProxy with {checks}\n") } else { String::new() },
        lacks.join("\n  ")
    )
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use netsplit_protocol::agent::Survey;
    use netsplit_spec::cluster::{
        Client, EtcdEndpoints, HaproxyEndpoints, Inventory, Node, Target, lab_setting::EtcdTimeouts,
    };

    #[test]
    fn a_twin_has_the_live_settings_under_the_labs_names_and_no_address() {
        let node = |name, last| Node::new(name, Target::Local, [192, 0, 2, last].into());
        let connect = "host=192.0.2.100 port=6432 password=secret connect_timeout=3".to_owned();
        let mut cluster = Inventory {
            etcd: EtcdEndpoints::at([1, 2, 9].map(|last| format!("https://192.0.2.{last}:2379")).into()),
            client: Some(Client { connect, from: None }),
            ..Inventory::new("shop", Timings::DEFAULT, vec![node("east", 1), node("west", 2)])
        };
        let mut survey = Survey::default();
        survey.settings.insert("ttl".into(), "20".into());
        survey.tags.insert("west".into(), [("nosync".into(), "true".into())].into());
        survey.withheld.insert("postgresql.parameters.archive_command".into());
        survey.round_trips = [100, 12_300, 400].map(|it| Some(Duration::from_micros(it))).into();
        let east = netsplit_spec::cluster::Site {
            machines: vec![cluster.nodes[1].name.clone()],
            ..Default::default()
        };
        cluster.sites.insert("east".parse().unwrap(), east);
        let member = |name: &str, timeouts| store::Member { name: name.to_owned(), timeouts };
        let twin = twin(Seen {
            members: vec![
                member("east", Some(EtcdTimeouts::DEFAULT)),
                member("west", None),
                member("witness", Some(EtcdTimeouts { election_ms: 5000, heartbeat_ms: 1000 })),
            ],
            cluster,
            surveys: vec![Some(survey), None],
            proxy: None,
            pgbouncer_port: Some(6432),
            is_installed: |_| false,
            unread: Vec::new(),
        });
        twin.options.check().unwrap();
        let lab = format!("{:?}", twin.options.inventory());
        assert!(!lab.contains("192.0.2") && !lab.contains("secret"), "{lab}");
        insta::assert_snapshot!(in_words(&twin));
    }

    /// Returns the settings and the lacks of the twin of three nodes with a virtual address and PostgreSQL of this version.
    fn with_address(has_proxies: bool, major: u32) -> (Vec<String>, String) {
        let nodes: Vec<_> = (1..=3)
            .map(|last| Node::new(&format!("db{last}"), Target::Local, [192, 0, 2, last].into()))
            .collect();
        let entry = HaproxyEndpoints::at("192.0.2.100:5000".parse().unwrap());
        let cluster = Inventory {
            virtual_address: Some(entry.primary.ip()),
            client: (!has_proxies).then(|| Client { connect: "host=192.0.2.100".to_owned(), from: None }),
            haproxy: has_proxies.then_some(entry),
            ..Inventory::new("shop", Timings::DEFAULT, nodes)
        };
        let mut survey = Survey::default();
        (survey.postgres_major, survey.needs_dns) = (Some(major), has_proxies);
        let twin = twin(Seen {
            members: Vec::new(),
            cluster,
            surveys: vec![Some(survey), None, None],
            proxy: None,
            pgbouncer_port: None,
            is_installed: |major| major == 16,
            unread: Vec::new(),
        });
        twin.options.check().unwrap();
        (twin.options.settings.dynamic.iter().map(ToString::to_string).collect(), twin.lacks.join("\n"))
    }

    #[test]
    fn a_twin_has_the_virtual_address_the_names_and_an_installed_version() {
        let (set, lacks) = with_address(true, 16);
        for setting in
            ["cluster.layout=pooled", "cluster.pgbouncer=false", "cluster.names=true", "cluster.postgres=16"]
        {
            assert!(set.iter().any(|it| it == setting), "{setting}: {set:?}");
        }
        assert!(
            lacks.contains("the settings of keepalived") && !lacks.contains("the loss of an HAProxy"),
            "{lacks}"
        );

        let (set, lacks) = with_address(false, 18);
        assert_eq!(
            [ROUTE, POSTGRES, NAMES].map(|key| lab_setting::value(&set, key)),
            [Some("address"), None, None]
        );
        assert!(lacks.contains("`netsplit lab setup --postgres 18`"), "{lacks}");
    }
}
