//! What counts if a pooler's file and a login through it differ, and the warnings about poolers.

use super::{logins::pooled, *};

const AT_DB2: &str = "ha db2:6432";

#[test]
fn a_login_that_works_overrides_the_file() {
    let changes: [fn(&mut World); 5] = [
        |world| world.pool("db2", &[("other", &["/run"])]),
        |world| world.pool("db2", &[("shop", &["10.0.0.3"])]),
        |world| world.on("db2").poolers[0].databases[0].database = Some("old".to_owned()),
        |world| world.on("db2").poolers[0].unread.push("the entry `shop`".to_owned()),
        |world| {
            world.on("db2").poolers[0].databases[0].user = Some("old".to_owned());
            world.outcomes.insert("db2 db2:5432".to_owned(), Outcome::Denied("no".to_owned()));
        },
    ];
    for (place, change) in changes.into_iter().enumerate() {
        let mut world = pooled();
        change(&mut world);
        assert_eq!(world.findings().len(), 1, "{place}");
        assert_eq!(world.with_login().findings(), [""; 0], "{place}");
    }
}

#[test]
fn an_old_connection_of_a_pooler_overrides_no_refusal_of_a_new_one() {
    let world = pooled().with_login().meets(&["db2 db2:5432"], &Outcome::Denied("no".to_owned()));
    assert_eq!(world.findings(), ["db2 db2:5432 denied"]);
}

#[test]
fn a_line_that_netsplit_cannot_read_closes_no_path() {
    for databases in [&[][..], &[("*", &["10.0.0.3"][..])]] {
        let mut world = pooled();
        world.pool("db2", databases);
        world.on("db2").poolers[0].unread.push("the entry `shop`".to_owned());
        assert_eq!(world.findings(), ["db2 db2:6432 unknown"]);
    }
}

#[test]
fn a_pooler_of_a_standby_that_leads_to_the_primary_needs_a_callback() {
    let warning =
        "pgbouncer on db2 leads to db1, and Patroni has no callback that would change that after a failover.";
    let note = "whether the pooler on db2 follows a failover; it leads to db1 now".to_owned();
    let mut world = pooled();
    world.pool("db2", &[("shop", &["10.0.0.1"])]);
    assert_eq!((world.warnings().as_str(), world.not_checked().contains(&note)), (warning, false));
    world.patroni_on("db2").has_callback = true;
    assert_eq!((world.warnings().as_str(), world.not_checked().contains(&note)), ("", true));

    // The running pooler decides.
    let mut world = pooled().with_login();
    world.logins.insert(AT_DB2.to_owned(), Outcome::Arrived(arrival("db1")));
    assert_eq!(world.warnings(), warning);
    world.pool("db2", &[("shop", &["10.0.0.1"])]);
    world.logins.clear();
    assert_eq!(world.warnings(), "");
}

#[test]
fn a_client_that_chooses_among_poolers_depends_on_the_role_that_they_report() {
    let mut world =
        World::with_client("host=10.0.0.2,10.0.0.1,10.0.0.3 port=6432 user=app dbname=shop").with_login();
    for node in ["db1", "db2", "db3"] {
        world.pool(node, &[("shop", &["/run"])]);
    }
    assert_eq!(world.warnings(), "", "libpq asks PostgreSQL 13 for its role");
    for node in ["db1", "db2", "db3"] {
        world.postgres_on(node).reports_role = true;
    }
    world.patroni_on("db3").has_callback = true;
    assert!(world.warnings().starts_with("After a failover, pgbouncer on db1 and db2 reports the old role"));
    assert_eq!(world.findings(), [""; 0]);
    world.logins.insert(
        "ssh:app db2:6432".to_owned(),
        Outcome::Arrived(Arrival { has_old_role: true, ..arrival("db2") }),
    );
    assert_eq!(world.findings(), ["ssh:app db2:6432 unreachable"]);
    assert!(world.result().hurts_now(&world.first()));
}

#[test]
fn a_pooler_can_lead_to_that_of_another_node() {
    let leading_to = |address: &str| {
        let mut world = pooled();
        world.on("db2").poolers[0].databases[0].hosts = vec![Endpoint::new(address, 6432)];
        world
    };
    assert!(leading_to("10.0.0.1").warnings().starts_with("pgbouncer on db2 leads to db1,"));
    assert_eq!(leading_to("10.0.0.1").findings(), [""; 0]);
    assert_eq!(leading_to("10.0.0.3").findings(), ["db2 db2:5432 unreachable"]);
}

#[test]
fn a_login_that_confirms_a_mistake_keeps_it_whatever_other_clients_meet() {
    let mut world = pooled();
    let other = "name = 'jobs'\nfrom = 'ssh:app'\nconnect = 'host=10.0.0.4 port=5000 user=app dbname=jobs'";
    world.inventory.clients =
        Inventory::parse(&format!("{NODES}{PATRONI}{PROXY}[[clients]]\n{other}"), "x.toml").unwrap().clients;
    world.pool("db1", &[("shop", &["/run"]), ("jobs", &["/run"])]);
    world.pool("db3", &[("shop", &["/run"]), ("jobs", &["/run"])]);
    let world = world.with_login();
    let known = world.known();
    let outcomes = |need: &Need| match need.client_login() {
        Some(login) if need.port == 6432 && need.to == "db2" && login.database == "jobs" => {
            vec![Outcome::NoSession("no such database".to_owned()).into()]
        }
        _ => world.outcomes_of(&known, need),
    };
    let mut all = needs(&known);
    all.extend(whole_logins(&known, &all, &outcomes));
    let result = judge(&known, all, &outcomes);
    assert_eq!(
        result.closed()[0].seen.as_deref(),
        Some("the configuration of pgbouncer lacks the database `jobs`")
    );
}
