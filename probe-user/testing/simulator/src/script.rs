//! The scenario of a case: as data for the oracle, and as a file's text for the runner. All times are in seconds.

use fastrand::Rng;

use crate::{
    Place, System,
    case::{NODES, one_in, pick},
};

#[derive(Clone, Debug)]
pub struct Script {
    /// The wait before the first fault.
    pub prelude: u64,
    /// The faults, each on another node. Only a quiet cut shares its node.
    pub faults: Vec<Fault>,
    /// What a step waits for under the faults, before `hold`.
    pub until: Option<&'static str>,
    /// The wait under the faults.
    pub hold: u64,
    pub ending: Ending,
    pub expectations: Vec<Expect>,
    pub limits: Limits,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// Isolates a node, with or without `for`.
    Cut { node: usize, lease: Option<u64> },
    /// Cuts a follower from the first leader only.
    Link { node: usize },
    /// Cuts a port that is first used this long after the node's server has stopped. It changes nothing in the cluster.
    Quiet { node: usize, hit_after: u64 },
    /// Stops a node's server.
    Stop { node: usize },
    /// Kills a node's server, which starts again after this time. Nothing has to be put back.
    Kill { node: usize, down: u64 },
}

/// The last steps.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ending {
    /// None: the runner puts everything back.
    Open,
    /// Steps that end the faults.
    Undo,
    /// The same, and then `until` with this condition.
    UndoAndAwait(&'static str),
}

/// An expectation. `all` stands for `client = "*"`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Expect {
    WritesContinue { all: bool },
    WritesStopWithin(u64),
    WritesStopAtMost(u64),
    WritesBack(u64),
    LeaderUnchanged,
    LeaderLost(u64),
    NewLeader(u64),
    LeaderIs(usize),
    NeverTwoWritable,
    TwoWritableAtLeast(u64),
    NothingLost { all: bool },
    MemberBack(u64),
}

/// The table `[accept]`. `None` is `any`.
#[derive(Clone, Copy, Debug, Default)]
pub struct Limits {
    pub outage: Option<u64>,
    pub lost_writes: Option<u64>,
    pub split_brain: Option<u64>,
    pub recovery: Recovery,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Recovery {
    /// The scenario does not have the key.
    #[default]
    Usual,
    Within(u64),
    Any,
}

impl Script {
    pub(crate) fn draw(rng: &mut Rng) -> Self {
        let (node, hold) = (pick(rng, [0, 0, 1]), rng.u64(3..14));
        let cut = |rng: &mut Rng, node| Fault::Cut { node, lease: one_in(rng, 4).then(|| rng.u64(2..=hold)) };
        let faults = match rng.u8(..8) {
            0 => vec![Fault::Stop { node: 1 }, cut(rng, 2)],
            1 | 2 => vec![Fault::Stop { node }],
            _ => vec![cut(rng, node)],
        };
        let conditions = ["new-leader", "leader-lost", "writes-stopped", "writes-back"];
        let until = one_in(rng, 4).then(|| pick(rng, conditions));
        let [healthy, back] = ["healthy", "member-back"].map(Ending::UndoAndAwait);
        let ending = pick(rng, [Ending::Open, Ending::Undo, Ending::Undo, healthy, healthy, back]);
        let mut expectations: Vec<_> = (0..rng.u8(..4)).map(|_| Expect::draw(rng)).collect();
        // This expectation counts from the step that ends the faults.
        expectations.retain(|it| ending != Ending::Open || !matches!(it, Expect::MemberBack(_)));
        let limits = Limits {
            outage: one_in(rng, 2).then(|| rng.u64(3..12)),
            lost_writes: pick(rng, [Some(0), Some(3), None]),
            split_brain: pick(rng, [Some(0), Some(4), None]),
            recovery: match rng.u8(..8) {
                0 => Recovery::Usual,
                1 | 2 => Recovery::Any,
                _ => Recovery::Within(rng.u64(3..16)),
            },
        };
        Self { prelude: pick(rng, [0, 0, 2]), faults, until, hold, ending, expectations, limits }
    }

    /// Returns the text of the scenario's file. The expectations are named by their places: `e0`, `e1`, ….
    pub(crate) fn text(&self, system: System, observer: Place) -> String {
        let expectations = self
            .expectations
            .iter()
            .enumerate()
            .map(|(place, it)| format!("name = 'e{place}', {}", self.keys(*it)));
        let any = |limit: Option<u64>, unit| limit.map_or("'any'".to_owned(), |it| format!("'{it}{unit}'"));
        let Limits { outage, lost_writes, split_brain, recovery } = self.limits;
        let recovery = match recovery {
            Recovery::Usual => String::new(),
            Recovery::Within(limit) => format!("recovery = '{limit}s'\n"),
            Recovery::Any => "recovery = 'any'\n".to_owned(),
        };
        let diverged = if split_brain.is_none() { "diverged = 'any'\n" } else { "" };
        format!(
            "title = 'A simulation'\nstep = [\n{}]\nexpect = [\n{}]\n[accept]\nbecause = 'it is drawn'\n\
             outage = {}\nlost_writes = {}\nsplit_brain = {}\nlost_writes_anywhere = 'any'\nstored_twice = 'any'\n{diverged}{recovery}",
            tables(self.steps(system, observer)),
            tables(expectations),
            any(outage, "s"),
            any(lost_writes, ""),
            any(split_brain, "s"),
        )
    }

    fn steps(&self, system: System, observer: Place) -> Vec<String> {
        let server = if system == System::Patroni { "patroni" } else { "db" };
        let (key, shape) = if observer == Place::Apart {
            ("rule", "direction = 'both'")
        } else {
            ("topology", "kind = 'isolate'")
        };
        let wait = |seconds| format!("wait = '{seconds}s'");
        let until = |condition| format!("until = '{condition}', within = '8s'");
        let mut steps = Vec::from_iter((self.prelude > 0).then(|| wait(self.prelude)));
        steps.extend(self.faults.iter().map(|fault| match *fault {
            Fault::Stop { node } => format!("stop = '{server}', node = '{}'", NODES[node]),
            Fault::Kill { node, .. } => format!("kill = '{server}', node = '{}'", NODES[node]),
            Fault::Quiet { node, .. } => format!(
                "must_hit = false, rule = [{{ node = '{}', ports = [9], action = 'drop' }}]",
                NODES[node]
            ),
            Fault::Link { node } => format!(
                "topology = [{{ kind = 'edge', between = ['{}', '{}'], action = 'drop' }}]",
                NODES[0], NODES[node]
            ),
            Fault::Cut { node, lease } => format!(
                "{key} = [{{ node = '{}', {shape}, action = 'drop' }}]{}",
                NODES[node],
                lease.map_or_default(|lease| format!(", for = '{lease}s'"))
            ),
        }));
        steps.extend(self.until.map(until));
        steps.push(wait(self.hold));
        if self.ending != Ending::Open {
            steps.extend(self.faults.iter().rev().map(|fault| match *fault {
                Fault::Stop { node } => {
                    format!("start = '{server}', node = '{}', as = 'started'", NODES[node])
                }
                Fault::Kill { down, .. } => wait(down),
                Fault::Cut { .. } | Fault::Link { .. } | Fault::Quiet { .. } => "revert = true".to_owned(),
            }));
        }
        if let Ending::UndoAndAwait(condition) = self.ending {
            steps.push(until(condition));
        }
        steps
    }

    /// Returns the time from the stop to the first hit, if the cut is a quiet one.
    pub(crate) fn late_hit(&self) -> Option<u64> {
        if let Some(Fault::Quiet { hit_after, .. }) = self.faults.first() { Some(*hit_after) } else { None }
    }

    pub(crate) fn stops_a_server(&self) -> bool {
        self.faults.iter().any(|fault| matches!(fault, Fault::Stop { .. }))
    }

    fn keys(&self, expect: Expect) -> String {
        let client = |all| if all { ", client = '*'" } else { "" };
        match expect {
            Expect::WritesContinue { all } => format!("that = 'writes-continue'{}", client(all)),
            Expect::WritesStopWithin(limit) => format!("that = 'writes-stop', within = '{limit}s'"),
            Expect::WritesStopAtMost(limit) => format!("that = 'writes-stop', at_most = '{limit}s'"),
            Expect::WritesBack(limit) => format!("that = 'writes-back', within = '{limit}s'"),
            Expect::LeaderUnchanged => "that = 'leader-unchanged'".to_owned(),
            Expect::LeaderLost(limit) => format!("that = 'leader-lost', within = '{limit}s'"),
            Expect::NewLeader(limit) => format!("that = 'new-leader', within = '{limit}s'"),
            Expect::LeaderIs(node) => format!("that = 'leader-is', node = '{}'", NODES[node]),
            Expect::NeverTwoWritable => "that = 'two-writable-primaries', at_most = '0s'".to_owned(),
            Expect::TwoWritableAtLeast(limit) => {
                format!("that = 'two-writable-primaries', at_least = '{limit}s'")
            }
            Expect::NothingLost { all } => format!("that = 'no-acknowledged-write-lost'{}", client(all)),
            Expect::MemberBack(limit) => {
                let after = if self.stops_a_server() { "started" } else { "revert" };
                format!("that = 'member-back', after = '{after}', within = '{limit}s'")
            }
        }
    }
}

impl Expect {
    fn draw(rng: &mut Rng) -> Self {
        let (limit, all, node) = (rng.u64(3..12), rng.bool(), pick(rng, [0, 1]));
        let kinds = [
            Self::WritesContinue { all },
            Self::WritesContinue { all },
            Self::WritesStopWithin(limit),
            Self::WritesStopAtMost(limit),
            Self::WritesBack(limit),
            Self::LeaderUnchanged,
            Self::LeaderLost(limit),
            Self::NewLeader(limit),
            Self::LeaderIs(node),
            Self::NeverTwoWritable,
            Self::TwoWritableAtLeast(limit / 2),
            Self::NothingLost { all },
            Self::MemberBack(limit),
        ];
        pick(rng, kinds)
    }
}

fn tables(all: impl IntoIterator<Item = String>) -> String {
    all.into_iter().map(|keys| ["  { ", &keys, " },\n"].concat()).collect()
}
