//! Decides what a round does: the operation, the backend, what happens to the operation, and when. Pure.

use std::{fmt, time::Duration};

use clap::ValueEnum;
use fastrand::Rng;

/// A flavour of a backend: its name in these tests, and its arguments on the command line.
pub(crate) type Flavour = (&'static str, &'static [&'static str]);

pub(crate) const FLAVOURS: [Flavour; 5] = [
    // A foreign program is attached to another interface.
    ("xdp", &["--backend", "xdp", "--interfaces", "eth0"]),
    ("tcx", &["--backend", "tc", "--tc", "tcx"]),
    ("clsact", &["--backend", "tc", "--tc", "clsact"]),
    (NFT, &["--backend", "nft"]),
    ("auto", &["--backend", "auto"]),
];

/// The flavour that has nothing on bpffs.
pub(crate) const NFT: &str = "nft";

/// Returns the flavours that the environment allows: all, or those of one name or one backend.
pub(crate) fn flavours() -> Vec<Flavour> {
    let Ok(only) = std::env::var("NETSPLIT_TORTURE_BACKEND") else { return FLAVOURS.to_vec() };
    let is_meant = |(name, way): &Flavour| *name == only || way.contains(&only.as_str());
    let left: Vec<_> = FLAVOURS.into_iter().filter(is_meant).collect();
    assert!(!left.is_empty(), "no flavour is called {only}: {FLAVOURS:?}");
    left
}

/// What netsplit is asked for while the incident occurs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub(crate) enum Operation {
    Apply,
    /// A second cut over a first, which then goes.
    Replace,
    /// A controller that holds a cut, as a run does.
    Hold,
    Revert,
    RevertAll,
}

/// What happens.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub(crate) enum Incident {
    Kill,
    StopAndKill,
    StopAndContinue,
    /// Stopped until everything was ended without it.
    StopThroughTheEnd,
    FullDisk,
    Unmount,
    UnmountLazily,
    MountOver,
    /// Pins or tables deleted by hand, some of them or all.
    DeletedByHand,
    NamespaceGone,
    /// It has no name any more, but a process lives on in it.
    NamespaceUnnamed,
    InterfaceGone,
    RaceApply,
    RaceRevert,
    RaceRevertAll,
}

impl Incident {
    /// Returns whether the incident is a signal, which reaches a process at a certain moment.
    pub(crate) fn is_signal(self) -> bool {
        use Incident::{Kill, StopAndContinue, StopAndKill, StopThroughTheEnd};
        matches!(self, Kill | StopAndKill | StopAndContinue | StopThroughTheEnd)
    }
}

/// When the incident occurs.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Moment {
    /// After this part of the time that the operation usually takes.
    Part(f64),
    /// This long after a sign.
    After(Sign, Duration),
}

/// The signs that show from outside how far netsplit has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Sign {
    Folder,
    Program,
    Seal,
    Link,
    SealGone,
    FolderGone,
    /// `nft` was called to change something.
    Transaction,
}

#[derive(Clone, Debug)]
pub(crate) struct Round {
    pub(crate) number: usize,
    pub(crate) operation: Operation,
    pub(crate) incident: Incident,
    pub(crate) flavour: Flavour,
    pub(crate) direction: &'static str,
    pub(crate) moment: Moment,
    pub(crate) lease: Duration,
    pub(crate) rng: Rng,
}

impl Round {
    /// Returns whether other rounds may end everything meanwhile.
    pub(crate) fn is_disturbed(&self) -> bool {
        place(self.number).0
    }

    /// Returns whether the round has to wait until the other rows are done. `revert --all` locks the tables of each namespace in turn. If it
    /// stays stopped with the lock of another row, each `apply` by nft there waits for two minutes.
    pub(crate) fn can_block_other_rows(&self) -> bool {
        self.operation == Operation::RevertAll && self.incident == Incident::StopThroughTheEnd
    }
}

impl fmt::Display for Round {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { number, operation, incident, flavour: (flavour, _), direction, moment, lease, .. } = self;
        write!(
            f,
            "round {number}: {operation:?} by {flavour} ({direction}), {incident:?} at {moment:?}, lease {lease:?}"
        )
    }
}

/// The number of rounds in a row. They use the same sandbox, and then everything is ended.
pub(crate) const ROW: usize = 5;

/// The number of rows that are played side by side.
pub(crate) const ROWS: usize = 6;

/// The number of rounds in a cycle. The rounds of the last quarter end everything themselves, which disturbs other rounds. So
/// they are not mixed with the others.
pub(crate) const CYCLE: usize = 4 * ROW * ROWS;

/// Returns whether a round may end everything, and its place among the rounds of its sort.
fn place(number: usize) -> (bool, usize) {
    let (cycle, at) = (number / CYCLE, number % CYCLE);
    let quiet = CYCLE - CYCLE / 4;
    if at < quiet { (false, cycle * quiet + at) } else { (true, cycle * (CYCLE / 4) + at - quiet) }
}

/// Returns every operation with everything that can happen to it, for the rounds that end everything or for the others.
pub(crate) fn kinds(ending_everything: bool) -> Vec<(Operation, Incident)> {
    let mut kinds = Vec::new();
    for &operation in Operation::value_variants() {
        for &incident in Incident::value_variants() {
            let ends = operation == Operation::RevertAll || incident == Incident::RaceRevertAll;
            // A controller writes nothing while it holds a cut, so a full disk does not matter to it.
            if ends == ending_everything && (operation, incident) != (Operation::Hold, Incident::FullDisk) {
                kinds.push((operation, incident));
            }
        }
    }
    kinds
}

/// Returns the random choices of a round. They follow from the seed and the round's number.
pub(crate) fn random(seed: u64, round: usize) -> Rng {
    Rng::with_seed(seed.wrapping_add(round as u64))
}

/// Returns the round with this number. The seed decides the order of the kinds, and no kind is left out.
pub(crate) fn round(seed: u64, number: usize) -> Round {
    let (ends_everything, place) = place(number);
    let mut kinds = kinds(ends_everything);
    let lap = place / kinds.len();
    random(seed, usize::MAX - lap).shuffle(&mut kinds);
    let (operation, incident) = kinds[place % kinds.len()];
    let mut rng = random(seed, number);
    let flavour = rng.choice(flavours()).unwrap();
    let moment = if operation == Operation::Hold || rng.bool() {
        Moment::Part(rng.f64() * 1.05)
    } else {
        let signs: &[Sign] = match operation {
            _ if flavour.0 == NFT => &[Sign::Transaction],
            Operation::Revert | Operation::RevertAll => &[Sign::SealGone, Sign::FolderGone],
            _ => &[Sign::Folder, Sign::Program, Sign::Seal, Sign::Link],
        };
        Moment::After(*rng.choice(signs).unwrap(), Duration::from_millis(8).mul_f64(rng.f64()))
    };
    Round {
        number,
        operation,
        incident,
        flavour,
        direction: if rng.u8(..3) == 0 { "both" } else { "in" },
        moment,
        lease: Duration::from_millis(900 + rng.u64(..600)),
        rng,
    }
}

#[test]
fn every_kind_of_round_comes_and_a_seed_repeats_it() {
    let mut met = std::collections::BTreeSet::new();
    for number in 0..CYCLE {
        let (one, two) = (round(7, number), round(7, number));
        assert_eq!(one.to_string(), two.to_string());
        met.insert((one.operation, one.incident));
    }
    assert_eq!(met.len(), kinds(true).len() + kinds(false).len());
    assert_ne!(round(7, 3).to_string(), round(8, 3).to_string());
}
