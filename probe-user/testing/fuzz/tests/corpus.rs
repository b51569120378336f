//! Runs every check on the committed corpus and on changed copies of it. So an input that a fuzzer once found is tested without a
//! fuzzer.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

use std::{
    fs, panic,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use fastrand::Rng;
use netsplit_fuzz::{Check, SUBJECTS};

/// How long each subject is searched. `cargo xtask fuzz` searches longer, and prefers inputs that reach new code.
const SEARCH: Duration = Duration::from_secs(4);

/// Returns the inputs of a subject.
fn corpus(subject: &str) -> Vec<PathBuf> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("corpus").join(subject);
    let files: Vec<_> = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect();
    assert!(
        files.len() >= 10,
        "the corpus of {subject} has {} files: it was not checked out whole",
        files.len()
    );
    files
}

/// Runs the check, and fails the test if the input breaks it.
fn hold(check: Check, input: &[u8], broken: impl FnOnce() -> String) {
    if let Err(panic) = panic::catch_unwind(|| check(input)) {
        eprintln!("{}", broken());
        panic::resume_unwind(panic);
    }
}

#[test]
fn no_input_of_the_corpus_causes_a_failure() {
    for (subject, check) in SUBJECTS {
        for path in corpus(subject) {
            hold(check, &fs::read(&path).unwrap(), || format!("{} breaks the {subject}", path.display()));
        }
    }
}

#[test]
fn no_changed_input_of_the_corpus_causes_a_failure() {
    let seed = fastrand::u64(..);
    let mut chance = Rng::with_seed(seed);
    for (subject, check) in SUBJECTS {
        let inputs: Vec<_> = corpus(subject).iter().map(|path| fs::read(path).unwrap()).collect();
        let begun = Instant::now();
        while begun.elapsed() < SEARCH {
            let mut input = chance.choice(&inputs).unwrap().clone();
            for _ in 0..chance.u8(1..5) {
                change(&mut input, &inputs, &mut chance);
            }
            hold(check, &input, || {
                let path = std::env::temp_dir().join(format!("netsplit-{subject}-{seed}"));
                let _ = fs::write(&path, &input);
                format!("{} breaks the {subject}; fix it, then put that file into its corpus", path.display())
            });
        }
    }
}

/// Changes one byte, or removes, repeats or inserts a part.
fn change(input: &mut Vec<u8>, others: &[Vec<u8>], chance: &mut Rng) {
    let part = |of: &[u8], chance: &mut Rng| {
        let from = chance.usize(..=of.len());
        from..(from + chance.usize(..=32)).min(of.len())
    };
    let at = part(input, chance);
    match chance.u8(..4) {
        0 => {
            if let Some(byte) = input.get_mut(at.start) {
                *byte ^= 1 << chance.u8(..8);
            }
        }
        1 => drop(input.drain(at)),
        2 => {
            let again = input[at.clone()].to_vec();
            input.splice(at.start..at.start, again);
        }
        _ => {
            let other = chance.choice(others).unwrap();
            input.splice(at, other[part(other, chance)].iter().copied());
        }
    }
}
