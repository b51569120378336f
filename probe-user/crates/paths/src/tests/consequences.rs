//! What each kind of finding means for the exit code.

use super::*;
use crate::{Drill, UncheckedKind, WarningKind};
use Consequence::{Harm, Note, Unknown};
use netsplit_protocol::paths::ProxyChecks;

#[test]
fn each_kind_has_one_consequence() {
    for (state, expected) in PathState::ALL.into_iter().zip([Note, Harm, Harm, Harm, Harm, Unknown]) {
        assert_eq!(state.consequence(), expected, "{state:?}");
    }
    for (kind, expected) in [
        (WarningKind::Primary, Harm),
        (WarningKind::PrimaryUnseen, Unknown),
        (WarningKind::Health, Harm),
        (WarningKind::HealthUnseen, Unknown),
        (WarningKind::Isolated, Harm),
        (WarningKind::VirtualAddress, Harm),
        (WarningKind::HolderUnseen, Unknown),
        (WarningKind::Maintenance, Harm),
        (WarningKind::Watchdog, Harm),
        (WarningKind::Lag, Note),
        (WarningKind::Timeline, Harm),
        (WarningKind::TimelineUnseen, Unknown),
        (WarningKind::Pooler, Harm),
        (WarningKind::Barred, Note),
        (WarningKind::Takeover, Harm),
        (WarningKind::TakeoverUnseen, Unknown),
        (WarningKind::Drill, Harm),
    ] {
        assert_eq!(kind.consequence(), expected, "{kind:?}");
        assert!(WarningKind::LABELS.contains(&kind.label()), "{kind:?}");
    }
    for (kind, expected) in [
        (UncheckedKind::ClientLogin, Unknown),
        (UncheckedKind::RunningProxy, Unknown),
        (UncheckedKind::Members, Unknown),
        (UncheckedKind::ApplicationHosts, Note),
        (UncheckedKind::UnnamedLogin, Note),
        (UncheckedKind::PortOfClients, Note),
        (UncheckedKind::OtherCluster, Note),
        (UncheckedKind::OtherProgram, Note),
        (UncheckedKind::Credentials, Note),
        (UncheckedKind::Following, Note),
        (UncheckedKind::KeptWal, Note),
        (UncheckedKind::DescribedHealth, Note),
        (UncheckedKind::Limits, Note),
    ] {
        assert_eq!(kind.consequence(), expected, "{kind:?}");
    }
    for (could_work, expected) in [(Some(true), Note), (Some(false), Harm), (None, Unknown)] {
        let drill = Drill { primary_site: None, standby_site: None, behind_bytes: None, could_work };
        assert_eq!(drill.consequence(), expected, "{could_work:?}");
    }
}

#[test]
fn strict_accepts_no_warning_but_the_entries_of_not_checked() {
    let strictly = |world: &World| {
        let mut result = world.result();
        result.conclude(true);
        result.consequence
    };
    let mut world = World::plain();
    assert_eq!((world.consequence(), strictly(&world)), (Note, Note));
    world.postgres_on("db1").lags.insert("db2".to_owned(), 1 << 30);
    assert_eq!((world.consequence(), strictly(&world)), (Note, Harm));
}

#[test]
fn what_could_hide_an_obstacle_is_unknown() {
    let mut world = World::with_proxy("server three 10.0.0.3:5432");
    assert_eq!((world.findings().len(), world.consequence()), (0, Unknown), "HAProxy has no socket");
    world.on("ha").proxy_checks = ProxyChecks::Read(Vec::new());
    assert_eq!(world.consequence(), Note);
    world.patroni_on("db1").members.clear();
    assert_eq!(world.consequence(), Unknown);
}

#[test]
fn an_untried_login_is_unknown_if_the_inventory_names_its_user() {
    let hosts = "host=10.0.0.1,10.0.0.2,10.0.0.3";
    assert_eq!(World::with_client(hosts).consequence(), Note);
    // The tests' reader of connection strings makes no login without a database.
    assert_eq!(World::with_client(&format!("{hosts} user=app")).consequence(), Unknown);
}
