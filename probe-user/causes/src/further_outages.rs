//! The outages of a run beside the longest one. Each becomes a cause with its time, its length and its reason.

use crate::{
    Account, Advice, Cause, Explained, Run, Subject, lasted,
    missing::Obstacles,
    outages::{distinct_waits, has_gap},
    phases::Wait,
    roles::witness_at,
};
use netsplit_record::{Outage, recording};

const NAME: &str = "further-outage";

/// A link that flaps can make dozens of outages. Only this many get a reason, the longest first.
const MOST_EXPLAINED: usize = 8;

pub(crate) fn add_to(account: &mut Account, run: &Run<'_>, system: &dyn Explained) {
    let waits = further_waits(run);
    let (explained, others) = waits.split_at(waits.len().min(MOST_EXPLAINED));
    for &wait in explained {
        let outage = FurtherOutage::of(run, system, wait);
        let mut cause = outage.describe(run);
        // A cause that belongs to no phase of the longest outage can be about this one. One line says both.
        if let Some(place) = account.causes.iter().position(|known| outage.repeats(known)) {
            cause.name = account.causes.remove(place).name;
        }
        account.causes.push(cause.advising(outage.new_advice(account)));
    }
    account.causes.extend(describe_the_rest(run, others));
}

/// Returns the outages of 2 s or more, except for the one that has the run's phases. A recording lists its outages itself.
fn further_waits<'r>(run: &Run<'r>) -> Vec<Wait<'r>> {
    let Some(longest) = run.wait else { return Vec::new() };
    if recording(&run.evidence.events).is_some() {
        return Vec::new();
    }
    let stops = run.history.stops_of_the_cluster();
    let mut waits = distinct_waits(run, lies_within);
    waits.retain(|wait| stops.contains(&wait.outage) && !lies_within(longest.outage, wait.outage));
    waits
}

/// Returns whether more than half of an outage lies within a longer one. One client's next outage can begin just before another's ends.
fn lies_within(longer: Outage, shorter: Outage) -> bool {
    let (from, to) = (longer.begin.max(shorter.begin), longer.seen_until.min(shorter.seen_until));
    from < to && 2 * to.since(from) > shorter.length()
}

/// An outage that is not the longest.
struct FurtherOutage<'r> {
    wait: Wait<'r>,
    /// The account that the run would have if this outage were its longest, with only the causes of its phases.
    account: Account,
}

impl<'r> FurtherOutage<'r> {
    fn of(run: &Run<'r>, system: &dyn Explained, wait: Wait<'r>) -> Self {
        let run = run.about(wait);
        let mut account = Account::of_the_outage(&run, system, &Obstacles::of(&run));
        account.causes.retain(|cause| cause.about == Subject::Outage && cause.part.is_some());
        Self { wait, account }
    }

    fn repeats(&self, known: &Cause) -> bool {
        known.part.is_none()
            && self
                .account
                .causes
                .iter()
                .any(|cause| cause.name == known.name && cause.events == known.events)
    }

    /// Returns its first advice that the run's account does not have yet.
    fn new_advice(&self, known: &Account) -> Option<Advice> {
        let of_phases = known.phases.iter().flat_map(|phase| &phase.changes);
        let given: Vec<_> = of_phases.chain(known.causes.iter().flat_map(|cause| &cause.change)).collect();
        let mut all = self.account.phases.iter().flat_map(|phase| &phase.changes);
        all.find(|advice| given.iter().all(|other| other.setting != advice.setting)).cloned()
    }

    /// Returns the words of the first phase, of the longest one, and of those with a cause.
    fn reasons(&self) -> Vec<&str> {
        let phases = &self.account.phases;
        let longest_s = phases.iter().map(|phase| phase.to_s - phase.from_s).fold(0.0, f64::max);
        let mut reasons = Vec::new();
        for (place, phase) in phases.iter().enumerate() {
            let has_a_cause = self.account.causes.iter().any(|cause| cause.part == Some(place));
            let matters = place == 0 || has_a_cause || phase.to_s - phase.from_s >= longest_s;
            if matters && !reasons.contains(&phase.because.as_str()) {
                reasons.push(&phase.because);
            }
        }
        reasons
    }

    fn describe(&self, run: &Run<'_>) -> Cause {
        let outage = self.wait.outage;
        let bound = if outage.end.is_none() || has_gap(self.wait) { "at least " } else { "" };
        let what = format!(
            "Writes also stopped at {:+.1} s, for {bound}{}.",
            run.zero.seconds(outage.begin),
            lasted(outage.begin, outage.seen_until)
        );
        let mut events = vec![witness_at(run, outage.begin, "the outage begins")];
        events.extend(self.account.causes.iter().flat_map(|cause| cause.events.clone()));
        Cause::new(NAME, Subject::Outage, what, self.reasons().join(" "), events)
    }
}

/// Returns one cause for all outages that get no reason. `waits` has the longest first.
fn describe_the_rest(run: &Run<'_>, waits: &[Wait<'_>]) -> Option<Cause> {
    let longest = waits.first()?.outage;
    let last = waits.iter().map(|wait| wait.outage.begin).max()?;
    let what = format!(
        "The run had {} more of these outages, of up to {}.",
        waits.len(),
        lasted(longest.begin, longest.seen_until)
    );
    let because = "netsplit explains only the longer ones.".to_owned();
    Some(Cause::new(
        NAME,
        Subject::Outage,
        what,
        because,
        vec![witness_at(run, last, "the last of them begins")],
    ))
}
