//! Repairs the lab of two clusters, whatever state a drill has left.

use std::{
    fs, slice,
    time::{Duration, Instant},
};

use super::{
    Shape, config,
    heal::{behind, lacking_wal},
    health::Probe,
    pair::problem_of_roles,
};
use crate::{Lab, LabError, LabView, create::BEAT, layout::Machine, processes};
use netsplit_spec::cluster::Healed;

/// A standby site that has not caught up after this time, and three rounds of Patroni, is rebuilt. It can have another history.
const TO_CATCH_UP: Duration = Duration::from_secs(17);

/// The sites whose data the repair has removed so far.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Removed {
    None,
    Second,
    Both,
}

impl Removed {
    fn in_words(self) -> Option<&'static str> {
        match self {
            Self::None => None,
            Self::Second => Some("rebuilt site b from a base backup of site a"),
            Self::Both => Some("made both sites new and empty, because site a did not become healthy"),
        }
    }
}

/// The probes of both sites, and one of all their nodes.
struct Probes {
    first: Probe,
    second: Probe,
    all: Probe,
}

/// What one look at both sites has shown.
struct PairState {
    problems: Vec<String>,
    /// Whether the first site is a standby cluster, or the second one is none.
    has_changed_roles: bool,
    /// Whether the first site has a primary, and no problem of its own.
    first_works: bool,
}

impl Lab {
    /// Waits until the first site is the primary, and the second one replays it. The first site keeps its data, unless it stays unhealthy.
    pub(super) async fn heal_pair(
        &self,
        [first, second]: [&Shape; 2],
        (began, patience): (Instant, Duration),
        mut repaired: Vec<String>,
        stop: &(dyn Fn() -> bool + Sync),
    ) -> Result<Healed, LabError> {
        let probes =
            Probes { first: Probe::new(first), second: Probe::new(second), all: Probe::new(&self.shape()) };
        let timings = self.options().timings;
        let to_catch_up = TO_CATCH_UP + Duration::from_secs(3 * timings.loop_wait);
        // The first site can have to wait for the end of an old leader key, too.
        let to_start = to_catch_up + Duration::from_secs(timings.ttl);
        let (mut removed, mut written, mut first_has_worked) = (Removed::None, None, Instant::now());
        loop {
            if stop() {
                return Err(LabError::NotHealed);
            }
            let views = [probes.first.cluster().await, probes.second.cluster().await];
            for (view, probe) in views.iter().zip([&probes.first, &probes.second]) {
                if view.as_ref().is_some_and(|view| view.paused) && probe.remove_setting("pause").await {
                    repaired.push("ended maintenance mode".to_owned());
                }
            }
            let PairState { mut problems, has_changed_roles, first_works } =
                self.state_of_pair(&probes, views, &mut written).await;
            if problems.is_empty() && !has_changed_roles {
                if self.settle(removed, [&probes.first, &probes.second]).await {
                    repaired.extend(removed.in_words().map(str::to_owned));
                    return Ok(Healed { took: began.elapsed(), repaired });
                }
                problems.push("Patroni does not take its timings".to_owned());
            }

            if first_works {
                first_has_worked = Instant::now();
            }
            let is_late = began.elapsed() > to_catch_up;
            if removed == Removed::None
                && (has_changed_roles || is_late)
                && probes.first.remove_setting("standby_cluster").await
            {
                self.remove_data(second)?;
                (removed, written, first_has_worked) = (Removed::Second, None, Instant::now());
            } else if removed != Removed::Both && first_has_worked.elapsed() > to_start {
                self.remove_data(first)?;
                self.remove_data(second)?;
                (removed, written) = (Removed::Both, None);
            } else if removed != Removed::None {
                // The second site takes its base backup from the first one.
                self.start_missing(if first_works { &probes.all } else { &probes.first }, &mut Vec::new())
                    .await?;
            }
            if began.elapsed() > patience {
                let name = self.layout().name().clone();
                return Err(LabError::Unhealthy { name, waited_s: patience.as_secs(), problems });
            }
            tokio::time::sleep(BEAT).await;
        }
    }

    /// Judges the views of both sites. `written` keeps the position that all nodes have to reach.
    async fn state_of_pair(
        &self,
        probes: &Probes,
        [primary, standby]: [Option<LabView>; 2],
        written: &mut Option<(Machine, u64)>,
    ) -> PairState {
        let mut problems = self.problems(&probes.first, primary.as_ref(), standby.as_ref()).await;
        let views = [primary, standby].map(Option::unwrap_or_default);
        problems.extend(views[1].problems(&probes.second.nodes, false));
        problems.extend(problem_of_roles(&views));
        if problems.is_empty() {
            let behind = behind(&probes.all, &views[0], written).await;
            problems = behind.map_or_else(|why| vec![why], |hosts| lacking_wal(&hosts));
        }
        PairState {
            problems,
            has_changed_roles: probes.first.is_standby_cluster().await == Some(true)
                || probes.second.is_standby_cluster().await == Some(false),
            first_works: views[0].has_primary() && views[0].problems(&probes.first.nodes, false).is_empty(),
        }
    }

    /// Kills the servers of a site, and removes the data of its PostgreSQL and etcd.
    fn remove_data(&self, site: &Shape) -> Result<(), LabError> {
        for place in site.nodes.iter().chain(&site.etcd).map(|host| self.layout().on(*host)) {
            processes::kill_all(slice::from_ref(&place.target))?;
            for folder in [place.data_dir(), place.home.join("etcd")].iter().filter(|folder| folder.exists())
            {
                fs::remove_dir_all(folder).map_err(LabError::file("remove", folder))?;
            }
        }
        Ok(())
    }

    /// Gives each new cluster its final timings. Returns whether all have taken them.
    async fn settle(&self, removed: Removed, [first, second]: [&Probe; 2]) -> bool {
        let new = match removed {
            Removed::None => vec![],
            Removed::Second => vec![second],
            Removed::Both => vec![first, second],
        };
        for site in new {
            if !site.configure(site.nodes[0], &config::settled(&self.options())).await {
                return false;
            }
        }
        true
    }
}
