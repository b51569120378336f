//! The program behind `cargo xtask simulate`.

#![expect(clippy::print_stdout, reason = "the findings are its data")]

use std::{collections::BTreeMap, env, process::ExitCode, sync::Mutex, time::Instant};

use netsplit_base::threads::lock;
use netsplit_history::in_order;
use netsplit_simulator::{Case, simulate, simulate_all};

/// How many seeds are shown for each kind of contradiction.
const EXAMPLES: usize = 3;
/// How many more are named.
const FURTHER_SEEDS: usize = 30;

fn main() -> ExitCode {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let number = arguments.get(1).and_then(|it| it.parse().ok()).filter(|_| arguments.len() == 2);
    let is_true = match (arguments.first().map(String::as_str), number) {
        (Some("--seeds"), Some(count)) => many(count),
        (Some("--seed"), Some(seed)) => one(seed, false),
        (Some("--events"), Some(seed)) => one(seed, true),
        _ => {
            eprintln!("usage: netsplit-simulator --seeds COUNT | --seed SEED | --events SEED");
            return ExitCode::from(2);
        }
    };
    if is_true { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn one(seed: u64, with_events: bool) -> bool {
    let run = simulate(Case::draw(seed));
    let zero = netsplit_history::zero(&run.events).filter(|_| with_events);
    for (zero, event) in
        zero.iter().flat_map(|zero| in_order(&run.events).into_iter().map(move |it| (zero, it)))
    {
        let ([_, words], node) = (event.observation.in_words(), event.node.as_deref().unwrap_or("-"));
        println!("{:+8.2} s  {node:2} {}: {words}", zero.seconds(event.boot_ns), event.kind());
    }
    print!("{run}");
    run.contradictions.is_empty()
}

fn many(count: u64) -> bool {
    let began = Instant::now();
    let (found, verdicts) =
        (Mutex::new(BTreeMap::<_, BTreeMap<_, _>>::new()), Mutex::new(BTreeMap::<_, u64>::new()));
    simulate_all(0..count, |seed, run| {
        let kind = if run.truth.is_disturbed() { "disturbed" } else { "undisturbed" };
        *lock(&verdicts).entry((kind, format!("{:?}", run.result.verdict))).or_default() += 1;
        for one in run.contradictions {
            lock(&found).entry(one.subject.clone()).or_default().entry(seed).or_insert(one);
        }
    });
    let found = lock(&found);
    for (subject, seeds) in &*found {
        println!("{subject}: {} seeds", seeds.len());
        for (seed, one) in seeds.iter().take(EXAMPLES) {
            println!("  --seed {seed}: {one}");
        }
        let others: Vec<String> =
            seeds.keys().skip(EXAMPLES).take(FURTHER_SEEDS).map(u64::to_string).collect();
        if !others.is_empty() {
            println!("  also {}", others.join(" "));
        }
    }
    for ((kind, verdict), runs) in &*lock(&verdicts) {
        println!("{runs:>7} {kind} {verdict}");
    }
    let contradictions: usize = found.values().map(BTreeMap::len).sum();
    println!("{count} seeds in {:.0} s, {contradictions} contradictions", began.elapsed().as_secs_f64());
    found.is_empty()
}
