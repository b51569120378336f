//! Sorts the cuts of a map by what they do now, and at the next failover.

use super::{cell, grade::Grade, outcome::of_run};
use netsplit_run::{
    hunt::CutAction,
    map::{CutResult, LeaderLoss, MapResult, MapTrial},
};
use netsplit_spec::document::counted;

pub(super) const SAFE: &str = "Safe now and at a failover";
pub(super) const OPEN: &str = "Survived, but the next failover is unknown";

pub(super) const HIDDEN: &str = "hidden: the cluster's own status showed nothing before the leader failed.";
pub(super) const PATHS: &str = "`netsplit paths --cluster inventory.toml` finds such closed ports on your real cluster, without a fault.";

pub(super) struct Classes<'r> {
    hurt_now: usize,
    /// Each has its runs of the tier `failovers`. Hidden ones come first, and then the smallest.
    pub(super) latent: Vec<CutResult>,
    pub(super) safe: Vec<&'r CutResult>,
    /// The drops that are neither latent nor safe, as far as netsplit saw.
    pub(super) open: Vec<&'r CutResult>,
    /// The survived rejects and resets. The tier `failovers` does not try them.
    variants: usize,
    failed_over: usize,
}

impl<'r> Classes<'r> {
    pub(super) fn of(result: &'r MapResult) -> Self {
        let with = |grade| result.cuts.iter().filter(move |cut| Grade::of(cut) == grade);
        let mut latent: Vec<_> = with(Grade::Latent).filter_map(CutResult::at_next_failover).collect();
        latent.sort_by_key(|cut| {
            (!is_hidden(cut), cell::may_be_a_split_vote(cut), cut.links.len(), cut.harms().first().copied())
        });
        let (open, variants): (Vec<_>, Vec<_>) =
            with(Grade::Survived).partition(|cut| cut.action == CutAction::Drop);
        Self {
            hurt_now: result.cuts.iter().filter(|cut| !cut.harms().is_empty()).count(),
            latent,
            safe: with(Grade::Safe).collect(),
            open,
            variants: variants.len(),
            failed_over: with(Grade::Failover).count(),
        }
    }

    /// Returns the name of a grade's class with its size, such as `Hurts now: 6 cuts`. `None` if the class has no cuts.
    pub(super) fn headline(&self, grade: Grade) -> Option<String> {
        let (name, count) = match grade {
            Grade::Damage | Grade::Outage => ("Hurts now", self.hurt_now),
            Grade::Latent => ("Hurts at the next failover", self.latent.len()),
            Grade::Safe => (SAFE, self.safe.len()),
            Grade::Failover => ("Survived by a failover", self.failed_over),
            Grade::Survived => (OPEN, self.open.len() + self.variants),
            Grade::Unknown => return None,
        };
        if count == 0 {
            return None;
        }
        let hidden = self.latent.iter().filter(|cut| is_hidden(cut)).count();
        let part = match grade {
            Grade::Latent if hidden > 0 => format!(", {hidden} of them hidden"),
            Grade::Survived if self.variants > 0 => format!(", {} of them by reject or reset", self.variants),
            _ => String::new(),
        };
        Some(format!("{name}: {}{part}", counted(count, "cut")))
    }
}

pub(super) fn is_hidden(cut: &CutResult) -> bool {
    cut.next_failover.as_ref().is_some_and(|next| next.is_hidden)
}

/// Says what the loss of the leader does without a cut.
pub(super) fn usual_failover(result: &MapResult) -> Option<String> {
    let runs = &result.failovers_without_cut;
    let harms = |run: &&MapTrial| run.decided().map(|outcome| outcome.harm.len());
    let usual = runs.iter().filter(|run| run.recovered().is_some()).max_by_key(harms);
    let meaning = match usual {
        Some(run) if harms(&run) > Some(0) => " Under a cut, only harm beyond that counts.",
        Some(_) => "",
        None => " So netsplit cannot tell what a cut adds.",
    };
    let loss =
        if result.leader_loss == Some(LeaderLoss::Isolation) { "is isolated" } else { "loses its power" };
    let seen = of_run(usual.or_else(|| runs.iter().max_by_key(harms))?);
    let keys = result.limits_broken_by_failovers();
    let broken = if keys.is_empty() {
        String::new()
    } else {
        format!(" A failover alone can break {} of [accept].", netsplit_spec::document::list_of(keys, "and"))
    };
    Some(format!("When the leader {loss} without a cut: {seen}.{broken}{meaning}"))
}
