//! A model of Patroni's failover. It only proposes settings; runs decide.

use serde::{Deserialize, Serialize};

use super::election::Election;
use netsplit_spec::cluster::{HaproxyChecks, Inventory, Timings, lab_setting};

const PROMOTION_S: f64 = 2.0;

/// A client that tries all nodes waits this long for the silent one.
const SILENT_HOST_S: f64 = 2.0;

/// The standbys first ask the old primary, and wait this long for it.
pub(crate) const OLD_PRIMARY_S: f64 = 2.0;

/// The part of `retry_timeout` for which Patroni surely keeps trying to reach etcd.
const RETRIED: f64 = 0.6;

pub const COMMIT: &str = "postgresql.parameters.synchronous_commit";

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Goal {
    pub outage_s: f64,
    pub survive_s: f64,
    pub no_lost_writes: bool,
}

/// The settings that the model knows.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Candidate {
    pub timings: Timings,
    /// `None` if clients do not use `HAProxy`.
    pub checks: Option<HaproxyChecks>,
    pub synchronous_mode: bool,
    /// Whether `synchronous_commit` lets a commit wait for a standby.
    pub commits_wait: bool,
    /// The part of the worst outage that none of these settings changes.
    pub fixed_s: f64,
    /// `None` if the primary's machine cannot lead etcd. Its delay is a part of `fixed_s`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub election: Option<Election>,
}

/// What runs have added to the goal.
#[derive(Clone, Copy, Debug)]
pub struct Bounds {
    /// The limit for [`Candidate::likely_s`].
    pub likely_s: f64,
    /// The shortest `retry_timeout`.
    pub retry_timeout: u64,
    /// The least for [`Candidate::spare`].
    pub spare: u64,
}

impl Bounds {
    pub const NONE: Self = Self { likely_s: f64::INFINITY, retry_timeout: 0, spare: 0 };

    /// Adds that these settings missed the outage by so many seconds.
    #[must_use]
    pub(crate) fn faster_than(self, settings: &Candidate, by_s: f64) -> Self {
        Self { likely_s: self.likely_s.min(settings.likely_s() - by_s), ..self }
    }

    /// Adds that these settings did not survive the interruption.
    #[must_use]
    pub(crate) fn calmer_than(self, settings: &Candidate) -> Self {
        Self { retry_timeout: self.retry_timeout.max(settings.timings.retry_timeout + 2), ..self }
    }

    /// Adds that the old primary was demoted too late with these settings.
    #[must_use]
    pub(crate) fn safer_than(self, settings: &Candidate) -> Self {
        Self { spare: self.spare.max(settings.spare() + 3), ..self }
    }

    pub(crate) fn allow(self, settings: &Candidate) -> bool {
        settings.likely_s() <= self.likely_s
            && settings.timings.retry_timeout >= self.retry_timeout
            && settings.spare() >= self.spare
    }
}

pub fn real(seconds: u64) -> f64 {
    u32::try_from(seconds).map_or(f64::INFINITY, f64::from)
}

/// Returns whether this value of `synchronous_commit` is known to wait for a standby.
pub fn commit_waits(value: &str) -> bool {
    ["on", "true", "yes", "1", "remote_write", "remote_apply"].iter().any(|it| it.eq_ignore_ascii_case(value))
}

impl Candidate {
    pub fn of(lab: &Inventory) -> Self {
        let (set, setup) = (lab.lab.as_ref().map_or(&[][..], |it| &it.set), lab.setup());
        let value = |key| lab_setting::value(set, key);
        let election = Election::of(lab);
        Self {
            timings: lab.timings.as_used_by(setup.version.as_deref()),
            checks: matches!(value(lab_setting::ROUTE), None | Some("haproxy"))
                .then(|| HaproxyChecks::of_lab(lab.timings, set)),
            synchronous_mode: setup.synchronous == Some(true),
            commits_wait: value(COMMIT).is_none_or(commit_waits),
            fixed_s: fixed_s(election),
            election,
        }
    }

    /// Returns the same settings on a cluster whose etcd has this election.
    #[must_use]
    pub fn with_election(&self, election: Election) -> Self {
        Self { fixed_s: fixed_s(Some(election)), election: Some(election), ..*self }
    }

    /// Returns the longest outage after the loss of the primary's host.
    pub fn worst_s(&self) -> f64 {
        self.outage_s(self.timings.loop_wait)
    }

    /// Returns the same if a standby notices at once that the key has expired. It usually does, because it watches the key.
    pub fn likely_s(&self) -> f64 {
        self.outage_s(0)
    }

    fn outage_s(&self, to_notice: u64) -> f64 {
        let promoted = real(self.timings.ttl + to_notice) + self.fixed_s;
        let Some(checks) = self.checks else { return promoted + SILENT_HOST_S };
        let seconds = |ms: u32| f64::from(if ms == 0 { checks.inter } else { ms }) / 1000.0;
        let (inter, fast) = (seconds(checks.inter), seconds(checks.fastinter));
        let up = seconds(checks.downinter) + f64::from(checks.rise - 1) * fast;
        // Clients are sent to the old primary until it is DOWN, and each check of it waits for a timeout.
        let timeout =
            if checks.timeout_check == 0 { inter } else { inter.min(seconds(checks.timeout_connect)) };
        let down = inter + f64::from(checks.fall) * timeout + f64::from(checks.fall - 1) * fast;
        (promoted + up).max(down)
    }

    /// Returns the longest interruption that causes no demotion.
    pub fn survives_s(&self) -> f64 {
        self.survives_with(self.timings.retry_timeout)
    }

    fn survives_with(&self, retry_timeout: u64) -> f64 {
        let retried_s = (real(retry_timeout) * RETRIED).floor();
        self.election.map_or(retried_s, |election| election.survived_s(retried_s))
    }

    fn retry_timeout_for(&self, survive_s: f64) -> u64 {
        (Timings::FAST.retry_timeout..u64::MAX)
            .find(|it| self.survives_with(*it) >= survive_s)
            .unwrap_or_default()
    }

    /// Returns the seconds of `ttl` that are left after two requests to etcd have failed.
    fn spare(&self) -> u64 {
        self.timings.ttl.saturating_sub(2 * self.timings.retry_timeout)
    }

    /// Returns whether the key can expire before an isolated primary gives up. A failed request can take longer than `retry_timeout`.
    pub fn is_tight(&self) -> bool {
        self.spare() < self.timings.retry_timeout
    }

    pub fn keeps_writes(&self) -> bool {
        self.synchronous_mode && self.commits_wait
    }

    pub fn fits(&self, goal: &Goal) -> bool {
        self.worst_s() <= goal.outage_s
            && self.survives_s() >= goal.survive_s
            && (self.keeps_writes() || !goal.no_lost_writes)
    }

    /// Returns the three timings as settings.
    pub fn timing_settings(&self) -> [String; 3] {
        let Timings { ttl, loop_wait, retry_timeout } = self.timings;
        [format!("ttl={ttl}"), format!("loop_wait={loop_wait}"), format!("retry_timeout={retry_timeout}")]
    }

    /// Returns the changed settings that keep writes.
    pub fn replication_changes(&self, today: &Self) -> Vec<String> {
        let mode =
            (self.synchronous_mode != today.synchronous_mode).then(|| "synchronous_mode=true".to_owned());
        mode.into_iter()
            .chain((self.commits_wait != today.commits_wait).then(|| format!("{COMMIT}=on")))
            .collect()
    }

    /// Returns all that differs from today, as `--set` takes it.
    pub fn changes(&self, today: &Self) -> Vec<String> {
        let timings = self.timing_settings().into_iter().filter(|it| !today.timing_settings().contains(it));
        let checks = self.checks.zip(today.checks).into_iter().flat_map(|(new, old)| new.changes_from(&old));
        timings.chain(self.replication_changes(today)).chain(checks).collect()
    }

    /// Returns the size of the change: the number of keys, and then the sum of their relative changes, which stays below 1.
    pub fn distance(&self, today: &Self) -> f64 {
        let values = |it: &Self| {
            let (timings, checks) = (it.timings, it.checks.unwrap_or_default());
            let of_proxy = [checks.inter, checks.downinter, checks.fall, checks.rise].map(u64::from);
            [timings.ttl, timings.loop_wait, timings.retry_timeout].into_iter().chain(of_proxy)
        };
        let changed = values(self).zip(values(today)).filter(|(new, old)| new != old);
        changed.map(|(new, old)| 1.0 + real(new.abs_diff(old)) / real(new.max(old)) / 10.0).sum()
    }

    /// Returns the smallest change of these settings that meets the goal by the model, and is within the bounds.
    pub fn smallest_change(&self, goal: &Goal, bounds: Bounds) -> Option<Self> {
        let retry = self.retry_timeout_for(goal.survive_s).max(bounds.retry_timeout);
        let base = if goal.no_lost_writes {
            Self { synchronous_mode: true, commits_wait: true, ..*self }
        } else {
            *self
        };
        let with = |checks, loop_wait: u64| {
            let spare = loop_wait.max(bounds.spare);
            let shortest = (spare + 2 * retry).max(Timings::FAST.ttl);
            let candidates = (shortest..=shortest.max(self.timings.ttl)).map(|ttl| {
                let retry_timeout = self.timings.retry_timeout.clamp(retry, (ttl - spare) / 2);
                Self { timings: Timings { ttl, loop_wait, retry_timeout }, checks, ..base }
            });
            candidates.take_while(|it| it.fits(goal) && bounds.allow(it)).last()
        };
        let all = self
            .faster_checks()
            .into_iter()
            .flat_map(|checks| (1..=self.timings.loop_wait).filter_map(move |wait| with(checks, wait)));
        all.chain(Some(base).filter(|it| it.fits(goal) && bounds.allow(it)))
            .min_by(|one, other| one.distance(self).total_cmp(&other.distance(self)))
    }

    /// Returns the shortest worst case of all settings that survive such an interruption.
    pub fn least_outage_s(&self, survive_s: f64) -> f64 {
        let retry_timeout = self.retry_timeout_for(survive_s);
        let timings =
            Timings { ttl: (1 + 2 * retry_timeout).max(Timings::FAST.ttl), loop_wait: 1, retry_timeout };
        self.faster_checks()
            .into_iter()
            .map(|checks| Self { timings, checks, ..*self }.worst_s())
            .fold(f64::INFINITY, f64::min)
    }

    /// Returns today's checks, and some that find a new primary sooner. `downinter` and `rise` do so without marking a healthy one DOWN any
    /// sooner, so `inter` and `fall` never go below `HAProxy`'s own defaults.
    fn faster_checks(&self) -> Vec<Option<HaproxyChecks>> {
        let Some(today) = self.checks else { return vec![None] };
        let changes: [fn(&mut HaproxyChecks); 5] = [
            |it| it.rise = 1,
            |it| it.downinter = 1000,
            |it| it.downinter = 500,
            |it| it.inter = it.inter.min(HaproxyChecks::default().inter),
            |it| it.fall = it.fall.min(HaproxyChecks::default().fall),
        ];
        let mut all = vec![today];
        for change in changes {
            let mut more = all.clone();
            more.iter_mut().for_each(change);
            all.extend(more);
        }
        all.into_iter().map(Some).collect()
    }
}

fn fixed_s(election: Option<Election>) -> f64 {
    PROMOTION_S + election.map_or(0.0, Election::delay_s) + OLD_PRIMARY_S
}
