//! Plays a row of rounds in one sandbox, ends everything, and checks what is left.

use std::{
    collections::BTreeSet,
    panic::{AssertUnwindSafe, catch_unwind},
    path::Path,
    process::Stdio,
    sync::{
        Barrier, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use rustix::process::{Pid, Signal, kill_process};

use crate::{
    harness::{pin_root, poll_until},
    left_behind::{
        look,
        plan::{Round, random, round},
        round::{Phase, RowState, Usual, ends, revert},
        sandbox::{
            FOREIGN_PIN, Sandbox, layers, new_bpffs, own_mounts, resident, traces_of_process, uncover,
        },
    },
};

/// What all rows share.
pub(crate) struct Common {
    seed: u64,
    before: BTreeSet<String>,
    /// The phases in which signals landed.
    pub(crate) phases: Mutex<BTreeSet<Phase>>,
    pub(crate) failures: Mutex<Vec<String>>,
    usual: Usual,
    once_more: AtomicBool,
}

impl Common {
    /// `before` contains what was in the kernel before the first round. That does not belong to this test.
    pub(crate) fn new(seed: u64, before: BTreeSet<String>) -> Self {
        let (phases, failures, usual, once_more) = Default::default();
        Self { seed, before, phases, failures, usual, once_more }
    }
}

/// The sandbox of one row, which is used for many batches.
#[derive(Default)]
pub(crate) struct Row {
    sandbox: Option<Sandbox>,
}

impl Row {
    /// Plays rounds, and waits for the other rows. Then one of the rows ends everything. Failures are collected, because the
    /// other rows would wait for a row that panics.
    pub(crate) fn play(&mut self, common: &Common, numbers: &[usize], barrier: &Barrier, ends_all: bool) {
        own_mounts();
        uncover(layers());
        new_bpffs();
        // netsplit cannot find the mounts of a thread, but it can find those of a process.
        let resident = resident();
        let mut rng = random(common.seed, usize::MAX / 2 + numbers[0]);
        let mut state = None;
        let rounds = numbers.iter().map(|&number| round(common.seed, number));
        let (last, first): (Vec<_>, Vec<_>) = rounds.partition(Round::can_block_other_rows);
        attempt(common, numbers, || {
            let sandbox = self.sandbox.take().unwrap_or_else(|| Sandbox::new(&mut rng));
            sandbox.pin_foreign();
            let state = state.insert(RowState::new(sandbox, &common.usual));
            if rng.u8(..4) != 0 {
                state.put_base(&round(common.seed, numbers[0]));
            }
            play_all(common, state, &first);
        });
        barrier.wait();
        if let Some(state) = &mut state {
            attempt(common, numbers, || play_all(common, state, &last));
        }
        barrier.wait();
        if ends_all {
            attempt(common, numbers, revert_all);
            common.once_more.store(false, Ordering::SeqCst);
        }
        barrier.wait();
        attempt(common, numbers, || {
            for mut stopped in state.iter_mut().flat_map(|state| state.stopped.drain(..)) {
                let _ = kill_process(Pid::from_child(&stopped), Signal::CONT);
                ends(&mut stopped, &round(common.seed, numbers[0]));
                // The process may have applied its cut only now. Such a cut is in force in its own right.
                common.once_more.store(true, Ordering::SeqCst);
            }
        });
        barrier.wait();
        if ends_all {
            attempt(common, numbers, || {
                if common.once_more.load(Ordering::SeqCst) {
                    revert_all();
                }
                let new = &look::objects() - &common.before;
                poll_until("programs, maps and links are freed", Duration::from_secs(30), || {
                    look::objects().is_disjoint(&new)
                });
            });
        }
        barrier.wait();
        attempt(common, numbers, || self.sandbox = state.take().map(look));
        drop(resident);
    }
}

fn play_all(common: &Common, state: &mut RowState<'_>, rounds: &[Round]) {
    for round in rounds {
        let phase = state.play(round);
        common.phases.lock().unwrap().extend(phase);
    }
}

fn attempt(common: &Common, numbers: &[usize], work: impl FnOnce()) {
    let Err(panic) = catch_unwind(AssertUnwindSafe(work)) else { return };
    let words = panic.downcast_ref::<String>().cloned();
    let words =
        words.or_else(|| panic.downcast_ref::<&str>().map(|words| (*words).to_owned())).unwrap_or_default();
    let rounds: Vec<_> = numbers.iter().map(|&number| round(common.seed, number).to_string()).collect();
    common.failures.lock().unwrap().push(format!(
        "{words}\nin the row of\n  {}\nagain: cargo xtask torture --seed {} --first {} --rounds {}",
        rounds.join("\n  "),
        common.seed,
        numbers[0],
        numbers.len()
    ));
}

fn revert_all() {
    let mut command = revert("--all");
    let mut child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    ends(&mut child, &"`revert --all`");
    let output = child.wait_with_output().unwrap();
    assert!(output.status.success(), "{output:?}");
}

/// Checks that nothing of netsplit's is left, and that what belongs to others has not changed. Returns the sandbox.
fn look(state: RowState<'_>) -> Sandbox {
    let mut left: Vec<String> = Vec::new();
    left.extend(state.residents.iter().flat_map(|resident| traces_of_process(resident.pid())));
    let folder = Path::new(pin_root());
    while layers() > 1 {
        if folder.exists() {
            left.push(format!("{} on layer {}", folder.display(), layers()));
        }
        uncover(1);
    }
    if folder.exists() {
        left.push(format!("{} on the lowest layer", folder.display()));
    }
    if !state.unmounted && !Path::new(FOREIGN_PIN).exists() {
        left.push("the foreign pin is gone".to_owned());
    }
    let standing = state.ruins.iter().filter(|ruin| !ruin.destroyed);
    left.extend(standing.chain([&state.sandbox]).flat_map(Sandbox::changes));
    assert!(left.is_empty(), "after `revert --all`:\n{}", left.join("\n"));
    state.sandbox
}
