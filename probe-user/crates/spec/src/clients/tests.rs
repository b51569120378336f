use super::*;
use crate::{cluster::Inventory, policy::Roles};

const CLUSTER: &str = r#"
scope = "main"
timings = { ttl = 30, loop_wait = 10, retry_timeout = 10 }
node = [
    { name = "a", transport = "ssh:a", address = "10.0.0.1", socket_dir = "/run" },
    { name = "b", transport = "ssh:b", address = "10.0.0.2", socket_dir = "/run" },
]
"#;

fn cluster(more: &str) -> Result<Inventory, String> {
    Inventory::parse(&format!("{CLUSTER}{more}"), "inventory.toml").map_err(|error| format!("{error:?}"))
}

fn plans(more: &str) -> Vec<ClientPlan> {
    let roles = Roles { leader: Some("b".to_owned()), ..Roles::default() };
    let orders = cluster(more).unwrap().clients_of_run(&roles).unwrap();
    orders.into_iter().map(|order| order.plan).collect()
}

#[test]
fn every_run_that_may_write_has_the_same_clients() {
    let all = plans("");
    let rows: Vec<_> = all.iter().map(|one| (&*one.name, one.from.to_string(), one.counts)).collect();
    let row = |name, from: &str, counts| (name, from.to_owned(), counts);
    let expected = [
        row("app", "ssh:b", Counts::Always),
        row("new-connections", "ssh:b", Counts::Always),
        row("patient", "ssh:b", Counts::Shown),
        row("beside-a", "ssh:a", Counts::WithLostWritesAnywhere),
        row("beside-b", "ssh:b", Counts::WithLostWritesAnywhere),
        row("reader", "ssh:b", Counts::WithStaleReads),
    ];
    assert_eq!(rows, expected);
    assert_eq!(all[0].machine.as_deref(), Some("b"), "a report must say that the client ran on a node");
    assert_eq!(all[5].route, "directly to each standby");
    let behind_proxy = plans("[haproxy]\nprimary = '10.0.0.9:5000'\nreplica = '10.0.0.9:5001'\nproxies = {}");
    assert_eq!(
        (&*behind_proxy[5].route, &*behind_proxy[5].sessions),
        ("host=10.0.0.9 port=5001", &[Session::New][..])
    );
}

#[test]
fn the_reader_of_pods_takes_the_route_for_reads() {
    let all = plans("[kubernetes]\nreads = 'host=10.96.0.7'");
    let reader = all.iter().find(|plan| plan.name == "reader").unwrap();
    assert_eq!((&*reader.route, &*reader.sessions), ("host=10.96.0.7", &[Session::New][..]));
}

#[test]
fn an_empty_connect_leaves_out_every_client() {
    let text = "[client]\nconnect = ''\n[[clients]]\nname = 'shop'";
    assert_eq!(plans(text), []);
    assert!(cluster(text).unwrap().client_names().is_empty());
}

#[test]
fn a_declared_client_runs_at_a_target_a_node_or_a_role() {
    for (from, place, machine) in [
        ("ssh:app1", "ssh:app1", None),
        ("a", "ssh:a", Some("a")),
        ("@leader", "ssh:b", Some("b")),
        ("@any-replica", "ssh:a", Some("a")),
    ] {
        let shop = plans(&format!("[[clients]]\nname = 'shop'\nfrom = '{from}'")).pop().unwrap();
        assert_eq!((shop.from.to_string().as_str(), shop.machine.as_deref()), (place, machine));
        assert_eq!(shop.counts, Counts::Always);
    }
    let shop = plans("[[clients]]\nname = 'shop'\nconnect = 'host=x password=secret'").pop().unwrap();
    assert!(!shop.route.contains("secret"), "{shop:?}");
}

#[test]
fn mistakes_in_clients_are_refused() {
    for (table, words) in [
        ("name = 'app'", "every run has"),
        ("name = 'beside-a'", "every run has"),
        ("name = \"it's\"", "cannot be a client's name"),
        ("name = 'x'\n[[clients]]\nname = 'x'", "two clients are named"),
        ("name = 'x'\nfrom = 'c'", "has no node `c`"),
        ("name = 'x'\nfrom = '@replica'", "cannot run on `@replica`"),
        ("name = 'x'\nfrom = '@other-replica'", "no node has this role"),
        ("name = 'x'\nfrom = 'shh:app1'", "is not a target"),
        ("name = 'x'\nconnect = ''", "empty `connect`"),
        ("name = 'x'\ntimeout = '0s'", "above 0"),
    ] {
        let error = cluster(&format!("[[clients]]\n{table}")).unwrap_err();
        assert!(error.contains(words), "{table}: {error}");
    }
}

#[test]
fn an_inventory_with_a_connection_string_that_netsplit_refuses_is_a_bad_file() {
    let standby = "connect = 'host=a target_session_attrs=standby'";
    for (more, words) in [
        ("[client]\nconnect = 'host=a gssencmode=require'", "of [client] cannot be used: `gssencmode`"),
        (&format!("[client]\n{standby}"), "the client writes"),
        (&format!("[[clients]]\nname = 'x'\n{standby}"), "of the client `x` cannot be used"),
        (&format!("[[clients]]\nname = 'x'\ndoes = 'read'\n{standby}"), ""),
        // A run keeps its inventory in this form.
        ("[client]\nconnect = '(not kept, because it contains a password)'", ""),
    ] {
        let said = cluster(more).err().unwrap_or_default();
        assert!(said.contains(words) && said.is_empty() == words.is_empty(), "{more}: {said}");
    }
}
