//! How older hunts and maps have stored their harms.

use std::collections::BTreeSet;

use serde::{Deserialize, Deserializer};

use crate::{hunt::WorstHarm, map::CutHarm};

/// A story that only stored hunts have. They group and order their finds by their stories, so they keep this text.
const LOST_ELSEWHERE: &str = "Acknowledged writes are gone, but only those of clients that do not count";

/// Returns the story of a find in today's words.
pub fn story_for_people(harm: &WorstHarm) -> &str {
    if harm.story == LOST_ELSEWHERE {
        "Clients other than the applications lost acknowledged writes"
    } else {
        &harm.story
    }
}

/// Reads the harms of a map's run, and sorts them. An older map has them in another order.
pub(crate) fn worst_first<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<CutHarm>, D::Error> {
    Ok(BTreeSet::deserialize(deserializer)?.into_iter().collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_history::Harm;

    #[test]
    fn the_harms_of_a_stored_map_get_today_s_order() {
        let stored = worst_first(serde_json::json!(["split-brain", "no-recovery"])).unwrap();
        assert_eq!(stored, [Harm::NoRecovery, Harm::SplitBrain].map(CutHarm::new));
    }
}
