//! Made-up pods and Services, in the shapes that the operators' sources give them.

use std::{collections::BTreeMap, sync::Mutex, time::Duration};

use serde_json::{Value, json};

use super::{list::databases_among, *};
use netsplit_protocol::agent::FoundInPod;
use netsplit_spec::{
    cluster::{PatroniSetup, Postgres, Store},
    system::System,
};

const CRUNCHY: &str = "postgres-operator.crunchydata.com";

fn labels(text: &str) -> BTreeMap<&str, &str> {
    text.split(',').filter_map(|label| label.split_once('=')).collect()
}

/// Returns a pod that runs. `owner` is `KIND/NAME`, and a container is `NAME` or `NAME:PORT_NAME:PORT`.
fn pod(name: &str, last: u8, owner: &str, own: &str, containers: &[&str]) -> PodObject {
    let (mut specs, mut statuses) = (Vec::new(), Vec::new());
    for container in containers {
        let parts: Vec<_> = container.split(':').collect();
        let port = parts
            .get(2)
            .map(|port| json!({"name": parts[1], "containerPort": port.parse::<u16>().expect("a port")}));
        specs.push(json!({"name": parts[0], "image": format!("example.test/{}-image:1", parts[0]), "ports": Vec::from_iter(port)}));
        statuses.push(json!({"name": parts[0], "state": {"running": {}}}));
    }
    let owners = owner.split_once('/').map(|(kind, name)| json!({"kind": kind, "name": name, "uid": owner}));
    serde_json::from_value(json!({
        "metadata": {"name": name, "namespace": "shop", "labels": labels(own), "ownerReferences": Vec::from_iter(owners)},
        "spec": {"containers": specs},
        "status": {"phase": "Running", "podIP": format!("10.244.0.{last}"), "containerStatuses": statuses},
    }))
    .expect("a pod")
}

fn service(name: &str, address: &str, selector: &str, target: &Value) -> services::Service {
    let ports = (!target.is_null()).then(|| json!({"port": 5432, "targetPort": target}));
    let spec = json!({"clusterIP": address, "selector": labels(selector), "ports": Vec::from_iter(ports)});
    serde_json::from_value(json!({"metadata": {"name": name, "namespace": "shop"}, "spec": spec}))
        .expect("a Service")
}

fn slice(service: &str, address: &str) -> services::Slice {
    let metadata = json!({"labels": {services::SERVICE_NAME: service}});
    serde_json::from_value(
        json!({"metadata": metadata, "endpoints": [{"addresses": [address]}], "ports": null}),
    )
    .expect("a slice")
}

/// Returns the answer of a PostgreSQL without Patroni. The pod with the first address is the primary.
fn postgres(pod: &PodObject) -> Discovered {
    let address = address_of(pod).expect("an address");
    let node = Node::new(&pod.metadata.name, target_of(pod), address);
    let system = Some(System::postgres(Duration::from_mins(1)));
    let own = FoundInPod {
        identifier: Some(7),
        is_primary: address.to_string() == "10.244.0.1",
        api: vec![([10, 96, 0, 1], 443).into()],
        ..FoundInPod::default()
    };
    Discovered {
        pod: own,
        ..Discovered::of(Inventory { system, ..Inventory::new("", Timings::none(), vec![node]) })
    }
}

fn patroni(pod: &PodObject, scope: &str, label: &str) -> Discovered {
    let mut seen = postgres(pod);
    let patroni = PatroniSetup { store: Some(Store::Kubernetes), ..PatroniSetup::default() };
    seen.cluster = Inventory { patroni, ..Inventory::new(scope, Timings::DEFAULT, seen.cluster.nodes) };
    seen.pod.primary_label = Some(label.to_owned());
    seen
}

/// Returns the search for a selector that fits all these pods.
fn selecting(all: &[PodObject], services: Vec<services::Service>) -> PodSearch {
    let named =
        databases_among(all, &"pods:shop/x=y".parse().expect("pods"), false, &|_| ()).expect("one cluster");
    PodSearch {
        named,
        all: all.to_vec(),
        around: Around { services, ..Around::default() },
        ..PodSearch::default()
    }
}

/// Returns the inventory as its file has it, what is unknown, and the pods that were entered.
fn discovered(
    mut search: PodSearch,
    answer: impl Fn(&PodObject) -> Discovered + Sync,
) -> (Inventory, String, String) {
    let entered = Mutex::new(Vec::new());
    let enter = |_: &PodSearch, pod: &PodObject| {
        entered.lock().expect("a list").push(pod.metadata.name.clone());
        Ok(answer(pod))
    };
    search.ask_by(enter).expect("one cluster");
    let mut found = DiscoveredCluster::default();
    search.add_to(&mut found).expect("a node");
    search.complete(&mut found, &|_| ());
    search.describe_kubernetes(&mut found, &|_| ());
    search.describe_login(&mut found, &|_| ());
    let text = found.cluster.expect("a cluster").written("Found.", &found.notes).expect("TOML");
    assert!(!text.contains("ssh:HOST"), "{text}");
    let mut entered = entered.into_inner().expect("a list");
    entered.sort();
    (
        Inventory::parse(&text, "x.toml").expect("a good inventory"),
        found.unknown.join("\n"),
        entered.join(" "),
    )
}

/// Returns the primary's label, and each Service with its connection string.
fn routes(cluster: &Inventory) -> String {
    let table = cluster.kubernetes.clone().expect("[kubernetes]");
    let writes = cluster.client.as_ref().map(|client| client.connect.clone());
    listed(
        [table.primary_label, table.service, writes, table.replica_service, table.reads]
            .map(Option::unwrap_or_default),
        "|",
    )
}

#[test]
fn the_pods_of_zalando() {
    let spilo = |role| format!("application=spilo,cluster-name=acid,spilo-role={role}");
    let pooler = "application=db-connection-pooler,cluster-name=acid,spilo-role=master";
    let all = [
        pod("acid-0", 1, "StatefulSet/acid", &spilo("master"), &["postgres::5432"]),
        pod("acid-1", 2, "StatefulSet/acid", &spilo("replica"), &["postgres::5432"]),
        pod("acid-pooler-x", 3, "ReplicaSet/p", pooler, &["connection-pooler::5432"]),
        pod("logical-backup-acid-x", 4, "Job/b", "cluster-name=acid", &["logical-backup"]),
    ];
    // The Service for the primary has a selector only if Patroni uses ConfigMaps.
    for selector in [spilo("master"), String::new()] {
        let services = vec![
            service("acid", "10.96.0.10", &selector, &json!(5432)),
            service("acid-config", "None", "", &Value::Null),
            service("acid-pooler", "10.96.0.12", pooler, &json!(5432)),
            service("acid-repl", "10.96.0.11", &spilo("replica"), &json!(5432)),
        ];
        let (cluster, unknown, entered) =
            discovered(selecting(&all, services), |pod| patroni(pod, "acid", "spilo-role=master"));
        assert_eq!(
            routes(&cluster),
            "spilo-role=master|acid|host=10.96.0.10 port=5432|acid-repl|host=10.96.0.11 port=5432"
        );
        assert_eq!((&*entered, &*unknown), ("acid-0 acid-1", ""));
        assert_eq!(cluster.nodes[1].transport.to_string(), "pod:shop/acid-1");
        assert_eq!(cluster.patroni.store_ports, [443].into());
    }
}

#[test]
fn the_pods_of_crunchy_and_percona() {
    for leader in ["master", "primary"] {
        let own = format!("{CRUNCHY}/cluster=hippo");
        let role = |role| format!("{own},{CRUNCHY}/role={role}");
        let containers = ["database:postgres:5432", "replication-cert-copy", "pgbackrest"];
        let all = [
            pod("hippo-a-0", 1, "StatefulSet/a", &role(leader), &containers),
            pod("hippo-b-0", 2, "StatefulSet/b", &role("replica"), &containers),
            pod(
                "hippo-pgbouncer-x",
                3,
                "ReplicaSet/p",
                &role("pgbouncer"),
                &["pgbouncer:pgbouncer:5432", "pgbouncer-config"],
            ),
            pod(
                "hippo-repo-host-0",
                4,
                "StatefulSet/r",
                &own,
                &["pgbackrest", "pgbackrest-config", "collector"],
            ),
        ];
        let services = vec![
            service("hippo-ha", "10.96.0.10", "", &json!("postgres")),
            service("hippo-pods", "None", &own, &Value::Null),
            service("hippo-primary", "None", "", &json!("postgres")),
            service("hippo-replicas", "10.96.0.11", &role("replica"), &json!("postgres")),
        ];
        let mut search = selecting(&all, services);
        search.around.slices = vec![slice("hippo-ha", "10.244.0.1"), slice("hippo-primary", "10.96.0.10")];
        let label = format!("{CRUNCHY}/role={leader}");
        let (cluster, _, entered) = discovered(search, |pod| patroni(pod, "hippo-ha", &label));
        assert_eq!(
            routes(&cluster),
            format!("{label}|hippo-ha|host=10.96.0.10 port=5432|hippo-replicas|host=10.96.0.11 port=5432")
        );
        assert_eq!(entered, "hippo-a-0 hippo-b-0");
    }
}

#[test]
fn the_pods_of_cloudnativepg() {
    let instance =
        |role| format!("cnpg.io/cluster=pg,cnpg.io/podRole=instance,cnpg.io/instanceRole={role},role={role}");
    let all = [
        pod("pg-1", 1, "Cluster/pg", &instance("primary"), &["postgres:postgresql:5432"]),
        pod("pg-2", 2, "Cluster/pg", &instance("replica"), &["postgres:postgresql:5432"]),
        pod("pg-3-join-x", 3, "Job/j", "cnpg.io/cluster=pg", &["join"]),
        pod("pooler-x", 4, "ReplicaSet/p", "cnpg.io/cluster=pg", &["pgbouncer:pgbouncer:5432"]),
    ];
    let services = vec![
        service("pg-r", "10.96.0.12", "cnpg.io/cluster=pg,cnpg.io/podRole=instance", &json!(5432)),
        service("pg-ro", "10.96.0.11", "cnpg.io/cluster=pg,cnpg.io/instanceRole=replica", &json!(5432)),
        service("pg-rw", "10.96.0.10", "cnpg.io/cluster=pg,cnpg.io/instanceRole=primary", &json!(5432)),
        service("other-rw", "10.96.0.20", "cnpg.io/cluster=other,cnpg.io/instanceRole=primary", &json!(5432)),
    ];
    let refusing = |pod: &PodObject| {
        let mut seen = postgres(pod);
        seen.pod.no_login = Some("at its Unix socket: password missing".to_owned());
        seen
    };
    let from_one =
        PodSearch { named: vec![all[1].clone()], finds_siblings: true, ..selecting(&all, services.clone()) };
    for search in [selecting(&all, services), from_one] {
        let (cluster, unknown, entered) = discovered(search, refusing);
        assert_eq!(
            routes(&cluster),
            "cnpg.io/instanceRole=primary|pg-rw|host=10.96.0.10 port=5432|pg-ro|host=10.96.0.11 port=5432"
        );
        assert_eq!((cluster.name(), &*entered, &cluster.postgres), ("pg", "pg-1 pg-2", &None));
        assert!(cluster.system.is_some() && unknown.contains("Fill in [postgres]"), "{unknown}");
    }
}

#[test]
fn members_are_found_by_their_addresses_and_pods_that_do_not_run_are_reported() {
    let mut all = [1, 2, 3, 4].map(|last| pod(&format!("db-{last}"), last, "", "", &["exporter", "main"]));
    all[2].status.container_statuses[1].state = json!({"waiting": {"reason": "CrashLoopBackOff"}});
    all[3].status =
        netsplit_fleet::kubernetes::PodStatus { phase: "Pending".to_owned(), ..Default::default() };
    let member = |last: u8| {
        Node::new(&format!("Member_{last}"), netsplit_spec::cluster::Target::Local, [10, 244, 0, last].into())
    };
    let answer = |pod: &PodObject| {
        let mut seen = patroni(pod, "main", "role=primary");
        let own = &mut seen.cluster.nodes[0];
        own.name = pod.metadata.name.replace("db-", "Member_");
        let name = own.name.clone();
        seen.cluster.nodes.extend([1, 2, 3, 9].map(member).into_iter().filter(|other| other.name != name));
        seen
    };
    let search = PodSearch { named: vec![all[1].clone(), all[3].clone()], ..selecting(&all, Vec::new()) };
    let (cluster, unknown, entered) = discovered(search, answer);
    let nodes = listed(cluster.nodes.iter().map(|node| format!("{} {}", node.name, node.transport)), ", ");
    assert_eq!(nodes, "Member_1 pod:shop/db-1, Member_2 pod:shop/db-2, Member_3 pod:shop/db-3");
    assert_eq!(
        (&*entered, cluster.kubernetes.expect("a table").container.as_deref()),
        ("db-1 db-2", Some("main"))
    );
    for part in [
        "the container main does not run: CrashLoopBackOff",
        "pod:shop/db-4, which has no address",
        "the pod of the member Member_9",
        "whether the primary's label is `role=primary`",
        "the Service for the primary",
    ] {
        assert!(unknown.contains(part), "{part}: {unknown}");
    }
}

#[test]
fn a_service_for_one_pod_is_no_route_and_a_headless_one_has_a_name() {
    let own = |name, role| format!("statefulset.kubernetes.io/pod-name={name},writes={role}");
    let all = [pod("a", 1, "", &own("a", "yes"), &["db"]), pod("b", 2, "", &own("b", "no"), &["db"])];
    let services = vec![
        service("a", "10.96.0.10", "statefulset.kubernetes.io/pod-name=a", &json!(5432)),
        service("b", "10.96.0.11", "statefulset.kubernetes.io/pod-name=b", &json!(5432)),
        service("metrics", "10.96.0.12", "writes=yes", &json!(9187)),
        service("writes", "None", "writes=yes", &json!(5432)),
    ];
    let (cluster, unknown, _) = discovered(selecting(&all, services), postgres);
    assert_eq!(routes(&cluster), "|writes|host=writes.shop.svc port=5432||");
    assert!(unknown.contains("add `primary_label`"), "{unknown}");
}

#[test]
fn two_clusters_are_refused_with_a_fix() {
    let all = ["one", "two"].map(|name| pod(name, 1, "", &format!("cluster-name={name}"), &["db"]));
    let error = databases_among(&all, &"pods:shop/app=pg".parse().expect("pods"), false, &|_| ())
        .expect_err("two clusters");
    assert!(error.help().expect("a fix").to_string().contains("`pods:shop/app=pg,cluster-name=two`"));

    let all = [pod("one", 1, "", "", &["db"]), pod("two", 2, "", "", &["db"])];
    let by_scope = |_: &PodSearch, pod: &PodObject| Ok(patroni(pod, &pod.metadata.name, "role=primary"));
    let error = selecting(&all, Vec::new()).ask_by(by_scope).expect_err("two scopes");
    assert!(error.to_string().contains("pod:shop/one to `one`, and pod:shop/two to `two`"), "{error}");
    let by_data = |_: &PodSearch, pod: &PodObject| {
        let mut seen = postgres(pod);
        seen.pod.identifier = Some(seen.pod.is_primary.into());
        Ok(seen)
    };
    let error = selecting(&all, Vec::new()).ask_by(by_data).expect_err("two identifiers");
    assert!(error.to_string().contains("system identifier 0"), "{error}");
}

#[test]
fn a_new_inventory_of_pods_keeps_what_the_operator_added() {
    let all = [pod("a", 1, "", "role=primary", &["db"]), pod("b", 2, "", "role=replica", &["db"])];
    let services = vec![service("ro", "10.96.0.11", "role=replica", &json!(5432))];
    let (found, ..) = discovered(selecting(&all, services), postgres);
    for (reads, expected) in
        [("host=10.96.0.99 port=5432", "host=10.96.0.11 port=5432"), ("host=ro user=app", "host=ro user=app")]
    {
        let mut old = found.clone();
        old.postgres = Some(Postgres {
            user: "admin".to_owned(),
            password: "x".to_owned(),
            database: "shop".to_owned(),
        });
        old.system = Some(System::postgres(Duration::from_secs(20)));
        let table = old.kubernetes.as_mut().expect("a table");
        (table.service, table.reads) = (Some("rw".to_owned()), Some(reads.to_owned()));
        let mut new = found.clone();
        keep_old_keys(&mut new, &old);
        old.kubernetes.as_mut().expect("a table").reads = Some(expected.to_owned());
        let text = new.written("Found.", &[]).expect("TOML");
        assert_eq!(Inventory::parse(&text, "x.toml").expect("a good inventory"), old);
    }
}
