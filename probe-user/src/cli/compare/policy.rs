//! The variants of a policy.

use super::Args;
use crate::{cli::run::PolicyFile, pool::like};
use netsplit_run::compare::{Factor, Variant, variants_of_text};
use netsplit_spec::{cluster::Inventory, policy::Protocol};

/// Returns what is varied, and the variants.
pub(super) fn plan(args: &Args, text: &str) -> miette::Result<(Vec<Factor>, Vec<Variant>)> {
    let file = PolicyFile::read(&args.scenario, text)?;
    let factors = if args.vary.is_empty() { vec![actions(&file)?] } else { args.vary.clone() };
    let lab = args.cluster.options("compare")?;
    let variants_on = |cluster: &Inventory| -> miette::Result<Vec<Variant>> {
        let scenario = args.policy.scenario(&file, cluster, lab.is_none())?;
        Ok(variants_of_text(&args.scenario, scenario, &factors)?)
    };
    let mut all = variants_on(&args.cluster.planned()?)?;
    // All cuts have the same length. If timings are varied, it must be enough for the slowest lab.
    let labs = all
        .iter()
        .filter_map(|variant| Some(like(lab.as_ref()?, &variant.prepared.scenario().lab).inventory()));
    if let Some(slowest) = labs.max_by_key(Inventory::failover) {
        all = variants_on(&slowest)?;
    }
    let file = std::path::absolute(&args.scenario).ok().and_then(|path| path.to_str().map(str::to_owned));
    for variant in &mut all {
        variant.prepared = variant.prepared.clone().made_of(file.clone());
    }
    Ok((factors, all))
}

/// Returns the ways to stop the policy's packets.
fn actions(file: &PolicyFile<'_>) -> miette::Result<Factor> {
    let of_topologies = file.policy.topologies.iter().map(|topology| &topology.terms);
    let all: Vec<_> = file.policy.rules.iter().map(|rule| &rule.terms).chain(of_topologies).collect();
    miette::ensure!(
        all.iter().all(|terms| terms.action.stops()),
        help = "say what to vary, as in `--vary delay=50ms,500ms` or `--vary synchronous_mode=false,true`",
        "the policy lets its packets through, so drop, reject and reset are no variants of it"
    );
    let mut levels = vec!["drop".to_owned(), "reject".to_owned()];
    if all.iter().all(|terms| matches!(terms.protocol, Protocol::Tcp | Protocol::Any)) {
        levels.push("reset".to_owned());
    }
    Ok(Factor { key: "action".to_owned(), levels })
}
