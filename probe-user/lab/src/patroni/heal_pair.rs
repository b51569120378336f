//! Repairs the lab of two clusters, whatever state a drill has left.

use std::{
    fs, slice,
    time::{Duration, Instant},
};

use serde_json::{Value, json};

use super::{
    Shape, config,
    heal::{behind, end_maintenance, lacking_wal},
    health::Probe,
    pair::problem_of_roles,
};
use crate::{Lab, LabError, create::BEAT, processes};
use netsplit_model::cluster::Healed;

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

impl Lab {
    /// Waits until the first site is the primary, and the second one replays it. The first site keeps its data, unless it stays unhealthy.
    pub(super) async fn heal_pair(
        &self,
        [first, second]: [&Shape; 2],
        (began, patience): (Instant, Duration),
        mut repaired: Vec<String>,
        stop: &(dyn Fn() -> bool + Sync),
    ) -> Result<Healed, LabError> {
        let (of_all, of_first, of_second) =
            (Probe::new(&self.shape()), Probe::new(first), Probe::new(second));
        let timings = self.options().timings;
        let to_catch_up = TO_CATCH_UP + Duration::from_secs(3 * timings.loop_wait);
        // The first site can have to wait for the end of an old leader key, too.
        let to_start = to_catch_up + Duration::from_secs(timings.ttl);
        let (mut removed, mut written, mut first_has_worked) = (Removed::None, None, Instant::now());
        loop {
            if stop() {
                return Err(LabError::NotHealed);
            }
            let (primary, standby) = (of_first.cluster().await, of_second.cluster().await);
            for (view, probe) in [(&primary, &of_first), (&standby, &of_second)] {
                if view.as_ref().is_some_and(|view| view.paused) && end_maintenance(probe).await {
                    repaired.push("ended maintenance mode".to_owned());
                }
            }
            let mut problems = self.problems(&of_first, primary.as_ref(), standby.as_ref()).await;
            let views = [primary, standby].map(Option::unwrap_or_default);
            problems.extend(views[1].problems(&second.nodes, false));
            problems.extend(problem_of_roles(&views));
            if problems.is_empty() {
                let behind = behind(&of_all, &views[0], &mut written).await;
                problems = behind.map_or_else(|why| vec![why], |hosts| lacking_wal(&hosts));
            }
            let has_changed_roles = of_first.is_standby_cluster().await == Some(true)
                || of_second.is_standby_cluster().await == Some(false);
            if problems.is_empty() && !has_changed_roles {
                if self.settle(removed, [&of_first, &of_second]).await {
                    repaired.extend(removed.in_words().map(str::to_owned));
                    return Ok(Healed { took: began.elapsed(), repaired });
                }
                problems.push("Patroni does not take its timings".to_owned());
            }

            let first_works = views[0].has_primary() && views[0].problems(&first.nodes, false).is_empty();
            if first_works {
                first_has_worked = Instant::now();
            }
            let is_late = began.elapsed() > to_catch_up;
            if removed == Removed::None && (has_changed_roles || is_late) && promote(&of_first).await {
                self.remove_data(second)?;
                (removed, written, first_has_worked) = (Removed::Second, None, Instant::now());
            } else if removed != Removed::Both && first_has_worked.elapsed() > to_start {
                self.remove_data(first)?;
                self.remove_data(second)?;
                (removed, written) = (Removed::Both, None);
            } else if removed != Removed::None {
                // The second site takes its base backup from the first one.
                self.start_missing(if first_works { &of_all } else { &of_first }, &mut Vec::new()).await?;
            }
            if began.elapsed() > patience {
                let name = self.layout().name().clone();
                return Err(LabError::Unhealthy { name, waited_s: patience.as_secs(), problems });
            }
            tokio::time::sleep(BEAT).await;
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

/// Ends a site's `standby_cluster`. Returns whether one of its nodes has taken the change.
async fn promote(site: &Probe) -> bool {
    for &node in &site.nodes {
        if site.configure(node, &json!({"standby_cluster": Value::Null})).await {
            return true;
        }
    }
    false
}
