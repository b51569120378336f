//! What a seed draws: the system, its behaviour, the scenario and the disturbances.

use std::fmt::Write;

use fastrand::Rng;
use netsplit_spec::cluster::Inventory;

use crate::{Disturbance, Fault, Hindrance, Script, time::Ms};

/// The nodes. Each runs on a host of its name, and the first one leads at the beginning.
pub(crate) const NODES: [&str; 3] = ["n1", "n2", "n3"];

/// The name of the second group.
pub(crate) const SHARD: &str = "b";

/// All that decides one simulation.
#[derive(Clone, Debug)]
pub struct Case {
    pub system: System,
    pub behaviour: Behaviour,
    pub script: Script,
    pub disturbances: Vec<Disturbance>,
    pub observer: Place,
    /// The behaviour of a second group on the same nodes.
    pub shard: Option<Behaviour>,
}

/// Where the outside view and the applications are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Place {
    /// On a host that no cut touches.
    Apart,
    /// Where the runner puts them. The leader is the inventory's last node, and each cut has rules on all nodes.
    Chosen,
    /// On the first leader.
    OnLeader,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum System {
    Patroni,
    /// A system that commands describe. Only a node that leads takes writes.
    Commands,
    /// The same, but each member that reaches the leader takes writes, as in etcd.
    Quorum,
}

/// How the cluster reacts. All times are in milliseconds.
#[derive(Clone, Debug)]
pub struct Behaviour {
    /// Whether another node takes over from a leader that is away.
    pub fails_over: bool,
    /// How long a node is away until the others notice it.
    pub detection: Ms,
    /// The time from then until another node leads.
    pub election: Ms,
    /// How long an isolated leader goes on. If that is longer than a failover, the cluster has a split brain.
    pub demotion: Ms,
    /// How long a node needs to take its place again.
    pub rejoin: Ms,
    /// Whether a replaced leader never follows again.
    pub stays_broken: bool,
    /// By how many rows a broken PostgreSQL is ahead of its leader on a twin of the leader's timeline. It lists `streaming` then.
    pub twin: Option<usize>,
    /// How far the standbys are behind. A failover loses the writes of that time.
    pub lag: Ms,
    /// How long after the beginning the standbys receive nothing, not even the clients' table.
    pub backlog: Ms,
    /// How long writes pause when a cut ends.
    pub hiccup: Ms,
    /// Whether the last write of `app` is stored, but has no answer when the run ends.
    pub write_in_flight: bool,
    /// The streams that deliver nothing from the first fault on, although the servers list them.
    pub stall: Option<Stall>,
    /// For how long reads fail from the first fault on.
    pub reads_fail: Ms,
}

#[derive(Clone, Copy, Debug)]
pub struct Stall {
    /// The one standby whose stream stalls. `None` for all.
    pub node: Option<usize>,
    pub lasts: Ms,
}

impl Default for Behaviour {
    /// Returns a cluster that fails over in five seconds, and does no harm.
    fn default() -> Self {
        Self {
            fails_over: true,
            detection: 4000,
            election: 1000,
            demotion: 2000,
            rejoin: 2000,
            stays_broken: false,
            twin: None,
            lag: 0,
            backlog: 0,
            hiccup: 0,
            write_in_flight: false,
            stall: None,
            reads_fail: 0,
        }
    }
}

impl Case {
    pub fn draw(seed: u64) -> Self {
        let (mut case, rng) = (Self::plain(seed), &mut Rng::with_seed(!seed));
        let (after, lasts) = (rng.u64(500..9000), rng.u64(3000..25_000));
        let of_fault = |hindrance| Disturbance { hindrance, is_early: false, after, lasts };
        match rng.u8(..12) {
            0 => case.disturbances.push(of_fault(Hindrance::Undone)),
            1 => case.disturbances.push(of_fault(Hindrance::Suspended)),
            2 | 3 if case.script.faults.len() == 1 => {
                (case.observer, case.disturbances) =
                    (pick(rng, [Place::Chosen, Place::OnLeader]), Vec::new());
            }
            4 | 5 if case.system != System::Patroni => case.shard = Some(Behaviour::draw(rng, case.system)),
            6.. if case.system == System::Quorum
                && case.script.faults == [Fault::Cut { node: 1, lease: None }] =>
            {
                case.script.faults = vec![Fault::Link { node: 1 }];
            }
            6..=9 if let [Fault::Stop { node }] = case.script.faults[..] => {
                case.script.faults.insert(0, Fault::Quiet { node, hit_after: rng.u64(1..12) });
                case.disturbances.clear();
            }
            _ => {}
        }
        // These times count from the first fault, so a fault that ends late would hide them.
        let is_in_time = case.disturbances.iter().all(|it| it.hindrance != Hindrance::Suspended);
        if case.system == System::Patroni && case.observer == Place::Apart && is_in_time {
            case.behaviour.draw_useless_standbys(rng);
        }
        if case.system == System::Patroni && case.behaviour.stays_broken && one_in(rng, 2) {
            case.behaviour.twin = Some(pick(rng, [1, 10, 30, 100, 10_000]));
        }
        if let [Fault::Cut { node, lease: None }] = case.script.faults[..]
            && case.observer == Place::Apart
            && case.disturbances.is_empty()
            && one_in(rng, 3)
        {
            let after = rng.u64(100..case.script.hold * 1000 - 100);
            case.disturbances.push(Disturbance {
                hindrance: Hindrance::Fenced(node),
                is_early: false,
                after,
                lasts,
            });
        }
        case
    }

    /// Draws a case with one group and an observer apart, in which only a lost host changes the length of a fault.
    pub fn plain(seed: u64) -> Self {
        let rng = &mut Rng::with_seed(seed);
        let system = pick(rng, [System::Patroni, System::Patroni, System::Commands, System::Quorum]);
        let (behaviour, script) = (Behaviour::draw(rng, system), Script::draw(rng));
        let count = pick(rng, [0, 0, 1, 1, 1, 2, 3]);
        let disturbances = (0..count).map(|_| Disturbance::draw(rng, system)).collect();
        Self { system, behaviour, script, disturbances, observer: Place::Apart, shard: None }
    }
}

impl Behaviour {
    fn draw_useless_standbys(&mut self, rng: &mut Rng) {
        let lasts = if one_in(rng, 5) { 3_600_000 } else { rng.u64(6000..45_000) };
        match rng.u8(..8) {
            0 => self.stall = Some(Stall { node: None, lasts }),
            1 => self.stall = Some(Stall { node: Some(pick(rng, [1, 2])), lasts }),
            2 => self.reads_fail = lasts,
            _ => {}
        }
    }

    fn draw(rng: &mut Rng, system: System) -> Self {
        let has_backlog = system == System::Patroni && one_in(rng, 6);
        Self {
            fails_over: !one_in(rng, 5),
            detection: rng.u64(1000..6000),
            election: rng.u64(100..2500),
            demotion: if one_in(rng, 2) { rng.u64(500..3000) } else { rng.u64(3000..20_000) },
            rejoin: rng.u64(300..5000),
            stays_broken: one_in(rng, 6),
            lag: if system != System::Quorum && one_in(rng, 3) { rng.u64(300..1500) } else { 0 },
            backlog: if has_backlog { pick(rng, [4000, 6000, 8000, 3_600_000]) } else { 0 },
            hiccup: if one_in(rng, 8) { rng.u64(500..5000) } else { 0 },
            write_in_flight: one_in(rng, 5),
            ..Self::default()
        }
    }
}

impl Case {
    /// Returns the text of the scenario's file.
    pub(crate) fn scenario(&self) -> String {
        self.script.text(self.system, self.observer)
    }

    /// Returns whether the cluster may reset a host. That ends its cut, and the run stays valid.
    pub(crate) fn has_watchdog(&self) -> bool {
        self.system == System::Patroni
            && self.disturbances.iter().any(|it| matches!(it.hindrance, Hindrance::Fenced(_)))
    }

    pub fn inventory(&self) -> Inventory {
        let (head, of_node) = match self.system {
            System::Patroni => (
                "scope = 'main'\ntimings = { ttl = 20, loop_wait = 1, retry_timeout = 3 }",
                "socket_dir = '/run'",
            ),
            System::Commands | System::Quorum => (
                "[system]\nkind = 'commands'\nfailover = '8s'\nevery = '250ms'\ntimeout = '1s'\n\
                 role = 'role'\nwrite = 'write'\nread = 'read'\nserver.db.unit = 'db'",
                "",
            ),
        };
        let groups = if self.shard.is_some() { format!("groups = ['a', '{SHARD}']") } else { String::new() };
        let (observer, first) = match self.observer {
            Place::Apart => ("[observer]\ntransport = 'ssh:mon'", 0),
            Place::OnLeader => ("[observer]\ntransport = 'ssh:n1'", 0),
            Place::Chosen => ("", 1),
        };
        let watchdog = if self.has_watchdog() { "patroni.watchdog = true" } else { "" };
        let mut text = format!("{head}\n{groups}\n{watchdog}\n{observer}\n");
        for (name, last) in NODES.iter().cycle().skip(first).zip(1..=NODES.len()) {
            let node = format!("name = '{name}'\ntransport = 'ssh:{name}'\naddress = '192.0.2.{last}'");
            let _ = writeln!(text, "[[node]]\n{node}\n{of_node}");
        }
        Inventory::parse(&text, "inventory.toml").expect("a good inventory")
    }
}

pub(crate) fn one_in(rng: &mut Rng, cases: u8) -> bool {
    rng.u8(..cases) == 0
}

pub(crate) fn pick<T: Copy, const N: usize>(rng: &mut Rng, all: [T; N]) -> T {
    // The generator gives other numbers for `usize` on a machine with 32 bits.
    all[usize::from(rng.u8(..u8::try_from(N).expect("a short list")))]
}

pub(crate) fn place(node: &str) -> usize {
    NODES.iter().position(|name| *name == node).expect("a node of the inventory")
}
