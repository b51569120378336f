//! Reads the scenario that a hunt or a map has made for one of its runs.

use netsplit_base::errors::in_a_line;
use netsplit_scenario::{PreparedScenario, Scenario, draft::ScenarioDraft};

/// Reads the scenario of a run. Its steps have their own rules, so this reads no policy file.
pub(crate) fn prepare(draft: &ScenarioDraft, id: &str) -> Result<PreparedScenario, String> {
    let scenario = Scenario::parse(id, id, &draft.text()).map_err(|error| format!("{error:?}"))?;
    PreparedScenario::reading(scenario, |_| unreachable!("a search names no policy file"))
        .map_err(|error| in_a_line(&error))
}
