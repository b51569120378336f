//! Estimates how long a crew's remaining jobs will take.

use std::{collections::HashMap, time::Duration};

use netsplit_scenario::{Scenario, Scope, StepKind};
use netsplit_spec::{accept::Accept, cluster::Inventory};

/// The assumed part of its timeout that a waiting step takes, before there are measurements. Timeouts are generous.
const PART: f64 = 0.1;

/// The jobs of a crew: the estimated time of each, and the actual time of those that are over.
///
/// A scenario that has already run is expected to take as long again. For the others there is a guess from their steps, corrected
/// by how good the guesses for finished jobs were.
#[derive(Clone, Debug, Default)]
pub struct Forecast {
    jobs: Vec<Estimate>,
    /// How many run side by side.
    labs: u32,
}

#[derive(Clone, Debug)]
struct Estimate {
    id: String,
    guess: Duration,
    taken: Option<Duration>,
}

impl Forecast {
    /// Makes a forecast for these jobs, each with a scenario's id and a guess of its time.
    pub fn new(jobs: Vec<(String, Duration)>, labs: u32) -> Self {
        let jobs = jobs.into_iter().map(|(id, guess)| Estimate { id, guess, taken: None }).collect();
        Self { jobs, labs }
    }

    /// Records how long a job took, healing included. Jobs count from 1.
    pub fn took(&mut self, job: usize, span: Duration) {
        if let Some(job) = job.checked_sub(1).and_then(|index| self.jobs.get_mut(index)) {
            job.taken = Some(span);
        }
    }

    /// Returns the remaining time. The first unfinished job has been running for `running`.
    pub fn left(&self, running: Duration) -> Duration {
        let mut measured: HashMap<&str, (Duration, u32)> = HashMap::new();
        for Estimate { id, taken, .. } in &self.jobs {
            if let Some(span) = taken {
                let known = measured.entry(id).or_default();
                *known = (known.0 + *span, known.1 + 1);
            }
        }
        let share = self.share();
        let rest = self.jobs.iter().filter(|job| job.taken.is_none());
        let mut left: Vec<_> = rest
            .map(|job| match measured.get(job.id.as_str()) {
                Some((sum, times)) => *sum / *times,
                None => job.guess.mul_f64(share),
            })
            .collect();
        if let Some(present) = left.first_mut() {
            *present = present.saturating_sub(running);
        }
        left.into_iter().sum::<Duration>() / self.labs.max(1)
    }

    /// Returns the ratio of measured to guessed times. The guess itself weighs as much as one measured job.
    fn share(&self) -> f64 {
        let all: f64 = self.jobs.iter().map(|job| job.guess.as_secs_f64()).sum();
        let (Ok(jobs), true) = (u32::try_from(self.jobs.len()), all > 0.0) else { return 1.0 };
        let one = all / f64::from(jobs.max(1));
        let over = || self.jobs.iter().filter(|job| job.taken.is_some());
        let guessed: f64 = over().map(|job| job.guess.as_secs_f64()).sum();
        let taken: f64 = over().filter_map(|job| job.taken).map(|span| span.as_secs_f64()).sum();
        (one + taken) / (one + guessed)
    }
}

/// Guesses how long a scenario's steps will take on this cluster: fixed waits in full, and a part of all other timeouts.
pub(super) fn guess(scenario: &Scenario, limits: &Accept, cluster: &Inventory) -> Duration {
    let mut sum = Duration::ZERO;
    let setup = cluster.setup();
    for step in scenario.steps.iter().filter(|step| step.is_for(&setup)) {
        // A cut cannot have lasted longer than all before it.
        let scope = Scope { cut: Some(sum), ..Scope::of(cluster) };
        let bound = step.longest(&scope, limits).unwrap_or_default();
        let certain = matches!(step.kind, StepKind::Wait(_));
        // A very long timeout, such as that of a reboot, says nothing about the usual time.
        let usual = bound.mul_f64(PART).min(cluster.detection());
        sum = sum.saturating_add(if certain { bound } else { usual });
    }
    sum
}

/// Returns a rounded time for people to read.
pub fn about(span: Duration) -> String {
    let seconds = span.as_secs();
    match seconds {
        0..=4 => "a moment".to_owned(),
        5..=89 => format!("about {} s", seconds.next_multiple_of(5)),
        90..=5400 => format!("about {} min", (seconds + 30) / 60),
        _ => format!("about {} h {} min", seconds / 3600, seconds % 3600 / 60),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_fakes::host::INVENTORY;

    fn seconds(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    #[test]
    fn measured_runs_correct_the_forecast_of_the_others() {
        let job = |id: &str, bound| (id.to_owned(), seconds(bound));
        let mut forecast = Forecast::new(vec![job("a", 60), job("b", 60), job("a", 60), job("b", 60)], 1);
        assert_eq!(forecast.left(Duration::ZERO), seconds(240));
        assert_eq!(forecast.left(seconds(20)), seconds(220));
        assert_eq!(forecast.left(seconds(500)), seconds(180), "a late job does not shorten the others");
        forecast.took(1, seconds(20));
        // a takes 20 again; b runs twice, at (60 + 20) / (60 + 60) of its guess.
        assert_eq!(forecast.left(Duration::ZERO), seconds(40 + 20 + 40));
        forecast.took(2, seconds(10));
        assert_eq!(forecast.left(Duration::ZERO), seconds(30));
        let two = Forecast { labs: 2, ..forecast.clone() };
        assert_eq!(two.left(Duration::ZERO), seconds(15), "side by side");
        forecast.took(4, seconds(20));
        assert_eq!(forecast.left(Duration::ZERO), seconds(20), "jobs may end in any order");
        forecast.took(3, seconds(20));
        assert_eq!(forecast.left(seconds(5)), Duration::ZERO);
        assert_eq!(Forecast::new(Vec::new(), 1).left(Duration::ZERO), Duration::ZERO);
        assert_eq!(Forecast::new(vec![job("x", 0)], 1).left(Duration::ZERO), Duration::ZERO);
    }

    #[test]
    fn a_guess_counts_every_step() {
        let text = "title = 'x'\nexpect = []\n[[step]]\nwait = '3s'\n[[step]]\n[[step.rule]]\nnode = '@leader'\n\
                    ports = [1]\naction = 'drop'\n[[step]]\nuntil = 'new-leader'\nwithin = '2 * ttl'\n\
                    [[step]]\nrevert = true\n[[step]]\nuntil = 'member-back'\nwithin = 'cut + 10s'\n";
        let scenario = Scenario::parse("s.toml", "s", text).expect("a good scenario");
        let cluster = Inventory::parse(INVENTORY, "inventory.toml").expect("a good inventory");
        // 3 s, a tenth of 40 s, and a tenth of 7 s + 10 s.
        assert_eq!(guess(&scenario, &Accept::default(), &cluster), Duration::from_millis(3000 + 4000 + 1700));
        let patient =
            Scenario::parse("s.toml", "s", &text.replace("cut + 10s", "15m")).expect("a good scenario");
        assert_eq!(guess(&patient, &Accept::default(), &cluster), seconds(3 + 4 + 20), "at most the ttl");
    }

    #[test]
    fn a_guess_for_a_described_system_follows_from_its_failover() {
        let text = "title = 'x'\nexpect = []\n[[step]]\nwait = '2 * failover'\n[[step]]\nuntil = 'healthy'\nwithin = '15m'";
        let scenario = Scenario::parse("s.toml", "s", text).expect("a good scenario");
        assert_eq!(
            guess(&scenario, &Accept::default(), &crate::made_up::system::cluster()),
            seconds(20 + 10)
        );
    }

    #[test]
    fn forecasts_are_rounded() {
        for (span, words) in [
            (2, "a moment"),
            (5, "about 5 s"),
            (51, "about 55 s"),
            (89, "about 90 s"),
            (95, "about 2 min"),
            (725, "about 12 min"),
            (5400, "about 90 min"),
            (7300, "about 2 h 1 min"),
        ] {
            assert_eq!(about(seconds(span)), words);
        }
    }
}
