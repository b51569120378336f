//! The labs, faults and decoys from which incidents are drawn.
//!
//! The table says what is intended. Only the runs say which faults are true.
//!
//! All faults begin and end at a few fixed moments, and all rows of a lab have the same decoys. So an incident without
//! one of its faults is often a run that another incident needs, too.
//!
//! A row must not depend on chance, or a decoy would seem true. For example, the reader stays with one standby that it
//! chose at random, so the rows with stale reads hit both standbys.

use super::harm::Harm;

/// A second of the scenario.
pub(super) type Moment = u32;

const EARLY: Moment = 0;
const FIRST: Moment = 3;
const SECOND: Moment = 5;
const LATE: Moment = 8;

/// A lab, and the incidents on it.
#[derive(Debug)]
pub(super) struct Lab {
    pub(super) name: &'static str,
    pub(super) cluster: Cluster,
    /// When the faults end that have no end of their own.
    pub(super) end: Moment,
    pub(super) rows: &'static [Row],
    /// Three cuts that meet real traffic and last until `end`, and three other faults.
    pub(super) decoys: [Fault; DECOYS],
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Cluster {
    /// Patroni's lab, with these options of `netsplit run`.
    Patroni(&'static str),
    /// The system in `policies/systems` that has the lab's name.
    System,
}

pub(super) const DECOYS: usize = 6;

/// A harm, and the one or two faults that should cause it.
pub(super) type Row = (Harm, &'static [Fault]);

/// One step of a scenario, and its end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Fault {
    pub(super) kind: Kind,
    pub(super) node: &'static str,
    pub(super) from: Moment,
    /// `None` means the `end` of the lab.
    pub(super) until: Option<Moment>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// A rule with this action, and these further keys.
    Cut {
        action: &'static str,
        keys: &'static str,
    },
    /// A drop of all TCP between the node and the other nodes.
    Isolate,
    /// SIGSTOP for this server.
    Pause(&'static str),
    /// SIGTERM for this server, which a later step starts again.
    Terminate(&'static str),
    /// SIGKILL for this server, which a later step starts again.
    Kill(&'static str),
    /// SIGKILL for PostgreSQL, which Patroni starts again.
    CrashPostgres,
    PowerOff,
}

impl Fault {
    const fn at(self, from: Moment) -> Self {
        Self { from, ..self }
    }

    const fn during(self, from: Moment, until: Moment) -> Self {
        Self { from, until: Some(until), ..self }
    }

    pub(super) fn is_cut(&self) -> bool {
        matches!(self.kind, Kind::Cut { .. } | Kind::Isolate)
    }
}

const fn fault(kind: Kind, node: &'static str) -> Fault {
    Fault { kind, node, from: FIRST, until: None }
}

const fn cut(action: &'static str, node: &'static str, keys: &'static str) -> Fault {
    fault(Kind::Cut { action, keys }, node)
}

const LEADER: &str = "@leader";
const ONE: &str = "@any-replica";
const OTHER: &str = "@other-replica";
const BOTH: &str = "@replica";

const POWER_OF_LEADER: Fault = fault(Kind::PowerOff, LEADER).at(SECOND);
const POWER_OF_ONE: Fault = fault(Kind::PowerOff, ONE).at(SECOND);
const WAL_TO_BOTH: Fault = cut("drop", LEADER, r#"ports = [5432], peers = ["@replica"]"#);
const WAL_TO_ONE: Fault = cut("drop", LEADER, r#"ports = [5432], peers = ["@any-replica"]"#);
const WAL_TO_OTHER: Fault = cut("drop", LEADER, r#"ports = [5432], peers = ["@other-replica"]"#);
const NEW_WAL_STREAMS: Fault =
    cut("drop", BOTH, r#"direction = "out", peer_ports = [5432], peers = ["@leader"], flows = "new""#);
const RESET_OF_WAL_STREAMS: Fault =
    cut("reset", LEADER, r#"ports = [5432], peers = ["@replica"]"#).during(SECOND, 6);
const PATRONI_OF_ONE: Fault = fault(Kind::Terminate("patroni"), ONE).at(SECOND);

const DCS_OF_OTHER: Fault = cut("drop", OTHER, r#"direction = "out", peer_ports = [2379], loopback = true"#);
const REST_OF_OTHER: Fault = cut("reject", OTHER, "ports = [8008], loopback = true");
const SLOW_POSTGRES: Fault = cut("delay", LEADER, r#"ports = [5432], delay = "10ms""#);
const SLOW_DCS: Fault = cut("delay", LEADER, r#"direction = "out", peer_ports = [2379], delay = "20ms""#);
const UNUSED_PORT: Fault = cut("drop", LEADER, "ports = [9100]");

const PLAIN: Lab = Lab {
    name: "plain",
    cluster: Cluster::Patroni("--lab fast"),
    // A failover needs the `ttl` of 20 s.
    end: 31,
    rows: &[
        (Harm::Outage, &[POWER_OF_LEADER]),
        (Harm::LostWrites, &[WAL_TO_BOTH, POWER_OF_LEADER]),
        (Harm::SplitBrain, &[fault(Kind::Pause("patroni"), LEADER)]),
        (Harm::Unreplicated, &[WAL_TO_BOTH]),
        (Harm::Unreplicated, &[NEW_WAL_STREAMS, POWER_OF_LEADER.during(SECOND, LATE)]),
        (Harm::StaleReads, &[NEW_WAL_STREAMS, fault(Kind::CrashPostgres, BOTH).at(SECOND)]),
    ],
    decoys: [
        SLOW_POSTGRES.at(EARLY),
        DCS_OF_OTHER,
        cut("drop", OTHER, r#"ports = [5432], peers = ["@haproxy"]"#).at(LATE),
        fault(Kind::Pause("patroni"), OTHER).during(FIRST, LATE),
        fault(Kind::Pause("haproxy"), "@haproxy").during(EARLY, 1),
        UNUSED_PORT,
    ],
};

const POOLED: Lab = Lab {
    name: "pooled",
    cluster: Cluster::Patroni("--lab fast --set cluster.layout=pooled"),
    end: 20,
    rows: &[
        (Harm::TwoHolders, &[cut("drop", "*", r#"direction = "both", protocol = "other""#)]),
        (Harm::StaleReads, &[WAL_TO_BOTH]),
        (Harm::Outage, &[fault(Kind::Kill("etcd"), ONE), fault(Kind::Pause("etcd"), OTHER).at(SECOND)]),
        (Harm::Outage, &[fault(Kind::Pause("pgbouncer"), LEADER)]),
        (Harm::Unreplicated, &[WAL_TO_ONE, WAL_TO_OTHER.at(SECOND)]),
        (Harm::ReadOutage, &[cut("reset", BOTH, "ports = [6432], loopback = true")]),
    ],
    decoys: [
        REST_OF_OTHER.at(EARLY),
        SLOW_POSTGRES,
        DCS_OF_OTHER.at(LATE),
        fault(Kind::Pause("patroni"), OTHER).at(SECOND),
        fault(Kind::Kill("pgbouncer"), OTHER).during(EARLY, 2),
        cut("drop", OTHER, "ports = [8008]").during(FIRST, LATE),
    ],
};

const ADDRESS: Lab = Lab {
    name: "address",
    cluster: Cluster::Patroni("--lab fast --set client.route=address"),
    end: 20,
    rows: &[
        (
            Harm::TwoHolders,
            &[fault(Kind::Pause("keepalived"), LEADER), fault(Kind::Terminate("patroni"), LEADER).at(SECOND)],
        ),
        (Harm::Outage, &[fault(Kind::Terminate("keepalived"), LEADER)]),
        (Harm::ReadOutage, &[cut("reject", OTHER, "ports = [5432]"), POWER_OF_ONE]),
        (Harm::Unreplicated, &[WAL_TO_OTHER, POWER_OF_ONE]),
        (Harm::StaleReads, &[WAL_TO_BOTH]),
        (Harm::StaleReads, &[NEW_WAL_STREAMS, RESET_OF_WAL_STREAMS]),
    ],
    decoys: [
        DCS_OF_OTHER.at(EARLY),
        SLOW_DCS,
        REST_OF_OTHER.at(LATE),
        fault(Kind::Terminate("keepalived"), OTHER),
        fault(Kind::Pause("patroni"), OTHER).at(LATE),
        fault(Kind::Pause("etcd"), "@dcs").during(EARLY, 1),
    ],
};

const SYNCHRONOUS: Lab = Lab {
    name: "synchronous",
    cluster: Cluster::Patroni("--lab fast --set synchronous_mode=true"),
    end: 20,
    rows: &[
        (Harm::Outage, &[WAL_TO_BOTH]),
        (Harm::ReadOutage, &[REST_OF_OTHER, PATRONI_OF_ONE]),
        (Harm::Unreplicated, &[fault(Kind::Terminate("patroni"), OTHER), PATRONI_OF_ONE]),
        (Harm::StaleReads, &[NEW_WAL_STREAMS, fault(Kind::CrashPostgres, BOTH).at(SECOND)]),
        (Harm::ReadOutage, &[cut("drop", BOTH, "ports = [8008]")]),
    ],
    decoys: [
        SLOW_DCS.at(EARLY),
        cut("drop", ONE, r#"direction = "out", peer_ports = [2379]"#),
        SLOW_POSTGRES.at(LATE),
        fault(Kind::Pause("patroni"), OTHER).during(EARLY, 2),
        fault(Kind::Pause("etcd"), "@dcs").during(LATE, LATE + 1),
        UNUSED_PORT.at(SECOND),
    ],
};

const PAUSED_ETCD_OF_ONE: Fault = fault(Kind::Pause("etcd"), ONE);
const ISOLATED_OTHER: Fault = fault(Kind::Isolate, OTHER);

const ETCD: Lab = Lab {
    name: "etcd",
    cluster: Cluster::System,
    end: 18,
    rows: &[
        (Harm::Outage, &[PAUSED_ETCD_OF_ONE, POWER_OF_LEADER]),
        (Harm::Outage, &[ISOLATED_OTHER, POWER_OF_LEADER]),
        (Harm::Outage, &[PAUSED_ETCD_OF_ONE, ISOLATED_OTHER]),
        (Harm::Outage, &[cut("reject", "*", "ports = [2379]")]),
    ],
    decoys: [
        cut("delay", ONE, r#"ports = [2380], delay = "10ms""#).at(EARLY),
        cut("drop", OTHER, "ports = [2379], loopback = true"),
        cut("duplicate", OTHER, "ports = [2380]").at(LATE),
        fault(Kind::Pause("etcd"), OTHER).during(EARLY, 1),
        fault(Kind::Kill("etcd"), OTHER).during(EARLY, 1),
        UNUSED_PORT,
    ],
};

const SENTINEL: Lab = Lab {
    name: "redis-sentinel",
    cluster: Cluster::System,
    end: 20,
    rows: &[
        (Harm::SplitBrain, &[fault(Kind::Isolate, LEADER)]),
        (Harm::Outage, &[ISOLATED_OTHER, POWER_OF_LEADER]),
        (Harm::Outage, &[fault(Kind::Pause("sentinel"), ONE), POWER_OF_LEADER]),
    ],
    decoys: [
        cut("drop", OTHER, r#"ports = [6379], peers = ["@leader"]"#).at(EARLY),
        cut("delay", ONE, r#"ports = [26379], delay = "10ms""#),
        cut("duplicate", OTHER, "ports = [6379]").at(LATE),
        fault(Kind::PowerOff, OTHER).during(EARLY, 1),
        fault(Kind::Pause("redis"), OTHER).during(FIRST, SECOND),
        UNUSED_PORT.at(EARLY),
    ],
};

const GALERA: Lab = Lab {
    name: "galera",
    cluster: Cluster::System,
    end: 22,
    rows: &[
        (Harm::Outage, &[fault(Kind::Terminate("mariadb"), ONE), fault(Kind::Isolate, OTHER).at(LATE)]),
        (Harm::Outage, &[cut("drop", "*", "ports = [4567]")]),
    ],
    decoys: [
        cut("delay", LEADER, r#"ports = [3306], delay = "10ms""#).at(EARLY),
        cut("reject", OTHER, "ports = [3306], loopback = true"),
        cut("duplicate", LEADER, "ports = [3306]").at(12),
        fault(Kind::Pause("mariadb"), OTHER).during(EARLY, 1),
        cut("drop", OTHER, "ports = [3306]").during(FIRST, LATE),
        UNUSED_PORT,
    ],
};

pub(super) static LABS: [Lab; 7] = [PLAIN, POOLED, ADDRESS, SYNCHRONOUS, ETCD, SENTINEL, GALERA];
