//! A program that a user could have written against earlier releases. It is not shipped.
//!
//! If a change stops it from compiling, that change breaks the first promise of `docs/compatibility.md`. Mend the crate, and leave
//! this program as it is.

#![allow(clippy::print_stdout, reason = "the program's results are its output")]

mod enforcer;
#[cfg(test)]
mod tests;

use std::{env, error::Error, fs, path::Path, process::ExitCode, time::Duration};

use netsplit_agent::{
    backend::Enforcer,
    cut::{Guard, apply},
};
use netsplit_judge::verdict::rebuild;
use netsplit_model::{
    causes::in_a_line,
    cluster::HaproxyConfig,
    cut::{BackendChoice, CutRequest, TcFlavour},
    policy::{Policy, Roles, Targets, resolve},
};

type Outcome = Result<(), Box<dyn Error>>;

fn main() -> ExitCode {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let outcome = match *arguments.iter().map(String::as_str).collect::<Vec<_>>() {
        ["cut", policy, target] => cut(Path::new(policy), target),
        ["judge", run] => judge(Path::new(run)),
        ["backends", config] => backends(Path::new(config)),
        ["lock"] => lock(),
        _ => Err("write `cut POLICY TARGET`, `judge DIR`, `backends FILE` or `lock`".into()),
    };
    if let Err(error) = outcome {
        eprintln!("{}", in_a_line(error.as_ref()));
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}

/// Puts a policy in force on a target, and reverts it at once.
fn cut(policy: &Path, target: &str) -> Outcome {
    let targets = Targets { cluster: None, local: target.parse()? };
    let plan = resolve(&Policy::load(policy)?, &targets, &Roles::default())?;
    for node in &plan.nodes {
        println!("rules for {}: {}", node.target, node.rules.len());
    }
    let request = CutRequest {
        id: None,
        plan,
        lease: Duration::from_secs(10),
        choice: BackendChoice::Auto,
        flavour: TcFlavour::Auto,
        cut_own_session: false,
        protect: Vec::new(),
        edges: Vec::new(),
    };
    let reverted = Guard::new(apply(&request)?).revert()?;
    println!("nodes that were cut: {}", reverted.len());
    Ok(())
}

fn judge(run: &Path) -> Outcome {
    let (result, _events) = rebuild(run)?;
    println!("{:?}", result.verdict);
    Ok(())
}

fn backends(config: &Path) -> Outcome {
    for section in HaproxyConfig::parse(&fs::read_to_string(config)?).sections {
        let backends: Vec<String> = section.backends;
        println!("{}: {backends:?}", section.name);
    }
    Ok(())
}

fn lock() -> Outcome {
    let enforcer: &dyn Enforcer = &enforcer::Idle;
    println!("namespaces with cuts: {}", enforcer.lock(&[])?.namespaces()?.len());
    Ok(())
}
