//! Tests that this kernel's verifier accepts every program of the object that it is new enough for, and needs far fewer instructions than its
//! limit.

use std::time::Instant;

use aya::{EbpfLoader, programs::Program};
use netsplit_cut::backend::{datapath::OBJECT, why_nft};

use crate::harness::kernel_has;

/// The verifier gives up at a million instructions (`BPF_COMPLEXITY_LIMIT_INSNS`). This limit is lower, because another
/// kernel's verifier may need more.
const MOST_INSTRUCTIONS: u32 = 500_000;

#[test]
fn every_program_is_accepted() {
    // This also raises the limit of locked memory, which older kernels need.
    assert_eq!(why_nft(), None);
    let mut object = EbpfLoader::new().load(OBJECT).unwrap();
    let names: Vec<String> = object.programs().map(|(name, _)| name.to_owned()).collect();
    assert!(names.len() >= 3, "{names:?}");
    let mut refused = Vec::new();
    for name in &names {
        let program = object.program_mut(name).unwrap();
        let began = Instant::now();
        let loaded = match program {
            Program::Xdp(program) => program.load(),
            Program::SchedClassifier(program) => program.load(),
            Program::PerfEvent(program) => program.load(),
            other => panic!("{name} has no hook here: {:?}", other.prog_type()),
        };
        if let Err(error) = loaded {
            let error = error.to_string();
            eprintln!("{name}: {:#?}", error.lines().rev().take(8).collect::<Vec<_>>());
            refused.push(name);
            continue;
        }
        let looked_at = program.info().unwrap().verified_instruction_count();
        eprintln!("{name}: {looked_at:?} instructions looked at, {:.1} s", began.elapsed().as_secs_f64());
        assert!(looked_at.is_none_or(|looked_at| looked_at <= MOST_INSTRUCTIONS), "{name}: {looked_at:?}");
    }
    refused.sort();
    let too_new = [
        ("tc_narrowed", "conditions by TC"),
        ("xdp_narrowed", "conditions by TC"),
        ("xdp_reject", "answer by XDP"),
        ("xdp_reset", "answer by XDP"),
    ];
    let too_new: Vec<_> =
        too_new.iter().filter(|(_, check)| !kernel_has(check)).map(|(name, _)| name).collect();
    assert_eq!(refused, too_new);
}
