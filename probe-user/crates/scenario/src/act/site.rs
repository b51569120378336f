//! The steps that promote and demote a site.

use super::{
    ClusterAction, StepContext,
    spec::{ActionSpec, NodeField},
};
use netsplit_protocol::{
    agent::{Operation, SiteRequest},
    events::StepEffect,
};
use netsplit_spec::{
    cluster::SiteChange,
    document::{Reported, Table},
    policy::{Namer, Role},
    schema::{Key, text},
};

#[derive(Debug)]
struct ChangeSite {
    change: SiteChange,
    site: Role,
}

pub(super) const PROMOTE: ActionSpec = ActionSpec {
    key: "promote",
    example: "promote = \"@other-site\"",
    node: NodeField::Absent,
    timeout: "2 * failover",
    read: |table| read(table, "promote", SiteChange::Promote),
    keys: || {
        let about = "The site that stops being a standby cluster, such as `@other-site`. The step waits until it takes writes.";
        vec![Key::required("promote", text(about))]
    },
};

pub(super) const DEMOTE: ActionSpec = ActionSpec {
    key: "demote",
    example: "demote = \"@first-site\"",
    node: NodeField::Absent,
    timeout: "2 * failover + 2m",
    read: |table| read(table, "demote", SiteChange::Demote),
    keys: || {
        let about = "The site that becomes a standby cluster of the other one, such as `@first-site`. The step waits until it takes no \
            writes. If the other site takes writes, it also waits until this one replays them.";
        vec![Key::required("demote", text(about))]
    },
};

fn read(
    table: &Table<'_>,
    key: &'static str,
    change: SiteChange,
) -> Result<Box<dyn ClusterAction>, Reported> {
    let help = "write \"@first-site\", \"@other-site\" or \"@site:NAME\"";
    let value = table.required(key, help)?;
    let word = value.text()?;
    match Role::known(word, Namer::Step).filter(Role::is_site) {
        Some(site) => Ok(Box::new(ChangeSite { change, site })),
        None => Err(value.refuse(format!("`{key}` cannot be `{word}`"), "no site", help)),
    }
}

impl ClusterAction for ChangeSite {
    fn in_words(&self, _: &str) -> String {
        match self.change {
            SiteChange::Promote => format!("promote {}", self.site),
            SiteChange::Demote => format!("demote {}", self.site),
        }
    }

    fn operation(&self, context: &StepContext<'_>) -> Result<Operation, String> {
        let (_, site) = context.paired_site(&self.site)?;
        Ok(Operation::ChangeSite(Box::new(SiteRequest {
            change: Some(self.change),
            first_section: context.inventory.standby_section(site),
            written: site.standby_cluster.clone().unwrap_or_default(),
        })))
    }

    fn rehearsal(&self) -> Option<Operation> {
        Some(Operation::ChangeSite(Box::default()))
    }

    fn changes_site(&self) -> Option<(SiteChange, &Role)> {
        Some((self.change, &self.site))
    }

    fn effect(&self, _: bool) -> StepEffect {
        match self.change {
            SiteChange::Promote => StepEffect::Promote,
            SiteChange::Demote => StepEffect::Demote,
        }
    }

    fn roles(&self) -> Vec<&Role> {
        vec![&self.site]
    }
}
