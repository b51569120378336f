use tokio::sync::watch::Sender;

use super::*;
use crate::observe::fakes;
use netsplit_protocol::events::{Event, Gap, GapCause, Watched};
use netsplit_spec::{clients::APP, policy::Roles};

/// Computes for three seconds, in another process group than the shell's.
const BURNS: &str = "timeout 3 yes >/dev/null";

/// Lets a client of a system with these keys write once, and returns its events. The node `a` leads.
async fn one_write(client: &str, keys: &str, is_stopped: bool) -> Vec<Event> {
    let ((reporter, events), cluster) = (fakes::reporter(), fakes::system(&format!("role = 'true'\n{keys}")));
    let orders = cluster.clients_of_run(&Roles::default()).unwrap();
    let order = orders.iter().find(|order| order.plan.name == client).unwrap();
    let roles = SharedRoles::default();
    lock(&roles).insert("a".to_owned(), NodeRole::Leader);
    let mut client =
        CommandClient::new(order, (RunNumber::random(), 0), &reporter, &cluster, &roles).unwrap();
    let stopper = Sender::new(is_stopped.then_some(Duration::ZERO));
    client.write_next(&StopSignal::of(&stopper)).await;
    events.try_iter().collect()
}

fn find<T: netsplit_protocol::events::OfKind>(events: &[Event]) -> Option<&T> {
    events.iter().find_map(Event::after)
}

#[tokio::test]
async fn a_command_that_is_busy_or_cannot_run_is_a_gap_of_its_client() {
    for (keys, outcome, words) in [
        (format!("write = '{BURNS}'"), WriteOutcome::Unknown, "use a tool that starts faster"),
        (format!("write = '{BURNS}; true'\ntimeout = '1m'"), WriteOutcome::Acknowledged, "`write` is slow"),
        ("write = 'no-such-tool'".to_owned(), WriteOutcome::Unknown, "`write` cannot run"),
        ("write = 'true'\nlookup = 'no-such-tool'".to_owned(), WriteOutcome::Failed, "`lookup` cannot run"),
    ] {
        let events = one_write(APP, &keys, false).await;
        assert_eq!(find::<ClientWrite>(&events).unwrap().outcome, outcome, "{keys}");
        let gap: &Gap = find(&events).expect(&keys);
        assert_eq!((&gap.of[..], gap.cause), (&[Watched::Client(APP.to_owned())][..], GapCause::Client));
        assert!(gap.why.contains(words) && gap.until.is_some(), "{gap:?}");
    }
}

#[tokio::test]
async fn a_command_that_waits_or_is_refused_has_met_the_cluster() {
    for keys in ["write = 'sleep 60'\ntimeout = '4s'", "write = 'exit 1'"] {
        let events = one_write("beside-a", keys, false).await;
        assert_eq!((find::<Gap>(&events), find(&events)), (None, Some(&Writable::No)), "{keys}");
    }
}

#[tokio::test]
async fn a_client_with_trouble_of_its_own_does_not_know_whether_its_node_is_writable() {
    let events = one_write("beside-a", &format!("write = '{BURNS}'"), false).await;
    assert!(matches!(find(&events), Some(Writable::Unknown(_))), "{events:?}");
}

#[tokio::test]
async fn a_write_in_flight_at_the_end_is_unknown_and_says_nothing_about_its_node() {
    let events = one_write("beside-a", "write = 'sleep 60'", true).await;
    assert_eq!(find::<ClientWrite>(&events).unwrap().outcome, WriteOutcome::Unknown);
    assert_eq!(find::<Writable>(&events), None);
}

#[tokio::test]
async fn a_follower_that_has_taken_a_write_has_its_failures_recorded() {
    use WriteOutcome::{Acknowledged, Failed};
    // Each command ends with the exit code for its row.
    for (codes, recorded) in [("0 1", &[Acknowledged, Failed][..]), ("1 1", &[])] {
        let folder = tempfile::tempdir().unwrap();
        let seen = folder.path().join("seen");
        let write = format!("set -- {codes}; [ -e {0} ] && shift; touch {0}; exit $1", seen.display());
        let (reporter, events) = fakes::reporter();
        let cluster = fakes::system(&format!("role = 'true'\nwrite = '{write}'\ntimeout = '1m'"));
        let orders = cluster.clients_of_run(&Roles::default()).unwrap();
        let order = orders.iter().find(|order| order.plan.name == "beside-a").unwrap();
        let roles = SharedRoles::default();
        lock(&roles).insert("a".to_owned(), NodeRole::Follower);
        let mut client =
            CommandClient::new(order, (RunNumber::random(), 0), &reporter, &cluster, &roles).unwrap();
        let stopper = Sender::new(None);
        for _ in 0..2 {
            client.write_next(&StopSignal::of(&stopper)).await;
        }
        let outcomes = events.try_iter().filter_map(|event| Some(event.after::<ClientWrite>()?.outcome));
        assert_eq!(outcomes.collect::<Vec<_>>(), recorded, "{codes}");
    }
}

#[tokio::test]
async fn a_driver_that_never_answers_has_met_the_cluster() {
    let events = one_write(APP, "driver = 'sleep 60'\ntimeout = '100ms'", true).await;
    let write = find::<ClientWrite>(&events).unwrap();
    assert_eq!(
        (write.outcome, write.took_ms > 100, find::<Gap>(&events)),
        (WriteOutcome::Unknown, true, None)
    );
}

#[tokio::test]
async fn app_does_not_write_to_a_witness() {
    let ((reporter, events), cluster) =
        (fakes::reporter(), fakes::system("role = 'true'\nwrite = 'true'\ntimeout = '1m'"));
    let (orders, roles) = (cluster.clients_of_run(&Roles::default()).unwrap(), SharedRoles::default());
    lock(&roles).insert("a".to_owned(), NodeRole::WithoutData);
    let mut app =
        CommandClient::new(&orders[0], (RunNumber::random(), 0), &reporter, &cluster, &roles).unwrap();
    app.operate(&StopSignal::of(&Sender::new(None))).await;
    assert_eq!(find(&events.try_iter().collect::<Vec<_>>()), Some(&WritesTo("b".to_owned())));
}

#[tokio::test]
async fn a_client_begins_with_the_node_that_its_connect_names() {
    let ((reporter, events), mut cluster) =
        (fakes::reporter(), fakes::system("write = 'test -z \"$NETSPLIT_CONNECT\"'"));
    let file = "[system]\nkind = 'commands'\nfailover = '5s'\n[[clients]]\nname = 'shop'\ntimeout = '1m'\nconnect = 'first-node=b'";
    cluster.clients = netsplit_spec::system::SystemFile::parse_for_either(file, "s.toml").unwrap().clients;
    let order = cluster.clients_of_run(&Roles::default()).unwrap().pop().unwrap();
    let mut client =
        CommandClient::new(&order, (RunNumber::random(), 0), &reporter, &cluster, &SharedRoles::default())
            .unwrap();
    client.operate(&StopSignal::of(&Sender::new(None))).await;
    let events: Vec<_> = events.try_iter().collect();
    let event = events.iter().find(|event| event.after::<ClientWrite>().is_some()).unwrap();
    assert_eq!(event.after::<ClientWrite>().unwrap().outcome, WriteOutcome::Acknowledged);
    assert_eq!(event.node.as_deref(), Some("b"));
}

#[tokio::test]
async fn a_driver_that_ends_with_its_node_leaves_no_gap() {
    for (role, has_gap) in [(NodeRole::Down("off".to_owned()), false), (NodeRole::Leader, true)] {
        let ((reporter, events), cluster) =
            (fakes::reporter(), fakes::system("role = 'true'\ndriver = 'kill -9 $$'"));
        let (orders, roles) = (cluster.clients_of_run(&Roles::default()).unwrap(), SharedRoles::default());
        lock(&roles).insert("a".to_owned(), role);
        let mut beside =
            CommandClient::new(&orders[1], (RunNumber::random(), 0), &reporter, &cluster, &roles).unwrap();
        beside.has_written = true;
        beside.write_next(&StopSignal::of(&Sender::new(None))).await;
        assert_eq!(
            (events.try_iter().any(|event| event.after::<Gap>().is_some()), beside.rests()),
            (has_gap, !has_gap)
        );
    }
}
