//! The copies of the scenario, the inventory and the applications that a run's directory keeps, and the secrets that stay out of it.

use std::{path::Path, sync::Arc};

use super::{
    RunError,
    logs::{Logs, OutputFilter, Searched},
};
use crate::{folder::ResultKind, rebuild::INVENTORY, recorder::Recorder};
use netsplit_base::private::Owner;
use netsplit_scenario::{SCENARIO, Scenario};
use netsplit_spec::{
    application::Application,
    cluster::Inventory,
    secrets::{KNOWN, Secrets},
};

/// Makes the directory of a run. Returns its recorder, and the scenario as the directory keeps it. The record is judged by that one, because
/// both have the same masks.
pub(super) fn begin(
    directory: &Path,
    scenario: &Scenario,
    inventory: &Inventory,
    applications: &[Application],
    logs: Logs,
) -> Result<(Recorder, Scenario), RunError> {
    ResultKind::Run.refuse_taken(directory)?;
    let mut secrets = Secrets::clone(&KNOWN.now());
    secrets.add_inventory(inventory);
    secrets.add_scenario(&scenario.text);
    for application in applications {
        secrets.add_application(application);
    }
    // The run's progress and the journal of its suite have them, too.
    KNOWN.learn(|known| known.extend(&secrets));
    let kept = masked(scenario, &secrets);
    let secrets = Arc::new(secrets);
    let filter = OutputFilter::new(logs, Searched::by(scenario), Arc::clone(&secrets), inventory);
    let recorder = Recorder::masking(directory, Arc::clone(&secrets))?.behind(|sink| filter.before(sink));
    let keep = |name: &str, text: &str| {
        let path = directory.join(name);
        Owner::caller().write(&path, text).map_err(|source| RunError::Keep { path, source })
    };
    keep(SCENARIO, &kept.text)?;
    for application in applications {
        keep(&format!("app-{}.toml", application.name), &application.masked_file(&secrets))?;
    }
    inventory.clone().without_passwords().save(&directory.join(INVENTORY))?;
    Ok((recorder, kept))
}

fn masked(scenario: &Scenario, secrets: &Secrets) -> Scenario {
    let parse = |text: &str| Scenario::parse(SCENARIO, &scenario.id, text).ok();
    let text = secrets.in_file(&scenario.text, |text| parse(text).is_some());
    let masked = (text != scenario.text).then(|| parse(&text)).flatten();
    let Scenario { id, file, accept, .. } = scenario.clone();
    masked.map_or_else(|| scenario.clone(), |masked| Scenario { id, accept, file, ..masked })
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn a_run_keeps_each_application_without_its_passwords() {
        let folder = tempfile::tempdir().unwrap();
        let scenario = Scenario::parse("s", "s", "title = 't'\nexpect = []\nstep.wait = '1s'").unwrap();
        let inventory = Inventory::parse(netsplit_fakes::host::INVENTORY, "x.toml").unwrap();
        let shop = Application::parse("a", "shop.toml".into(), "load = 'mysql -pkept-pw-2'").unwrap();
        begin(folder.path(), &scenario, &inventory, &[shop], Logs::Known).unwrap();
        let kept = fs::read_to_string(folder.path().join("app-shop.toml")).unwrap();
        assert!(kept.contains("load = \"mysql -p***\""), "{kept}");
    }
}
