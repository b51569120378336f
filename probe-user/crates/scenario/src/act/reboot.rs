//! `reboot`, `power_failure`, `power_off` and `power_on`: a node goes down and comes back. Only `reboot` stops its services first.

use super::{
    ClusterAction, StepContext,
    spec::{ActionSpec, NodeField, wanted},
};
use crate::{Expression, Scope};
use netsplit_protocol::{agent::Operation, events::StepEffect};
use netsplit_spec::{
    cluster::Inventory,
    document::{Reported, Table},
    schema::{Key, expression, one_of, only_true},
};

const REBOOT: &str = "reboot";
const POWER_FAILURE: &str = "power_failure";

/// The only word for `power`: the reboot is a power failure.
const OFF: [(&str, ()); 1] = [("off", ())];

pub(super) const CLEAN: ActionSpec = ActionSpec {
    key: REBOOT,
    example: "reboot = true",
    node: NodeField::Required,
    timeout: "60s",
    read: |table| {
        let power = table.optional("power").map(|value| value.keyword(&OFF));
        let reboot = read(table, REBOOT, power.is_none());
        power.transpose().and(reboot)
    },
    keys: || {
        let power = one_of("The node loses its power instead, as with `power_failure`.", &OFF);
        let mut keys = keys(REBOOT, "The node stops its services, shuts down, and starts again.");
        keys.push(Key::optional("power", power));
        keys
    },
};

pub(super) const POWER: ActionSpec = ActionSpec {
    key: POWER_FAILURE,
    example: "power_failure = true",
    node: NodeField::Required,
    timeout: "60s",
    read: |table| read(table, POWER_FAILURE, false),
    keys: || keys(POWER_FAILURE, "The node loses its power without a shutdown, and starts again."),
};

pub(super) const POWER_OFF: ActionSpec = ActionSpec {
    key: "power_off",
    example: "power_off = true",
    read: |table| wanted(table, "power_off").map(|()| Box::new(Switch(false)) as _),
    keys: || {
        vec![Key::required(
            "power_off",
            only_true(
                "A lab's machine or a container loses its power, until `power_on` or the end of the run.",
            ),
        )]
    },
    ..POWER
};

pub(super) const POWER_ON: ActionSpec = ActionSpec {
    key: "power_on",
    example: "power_on = true",
    read: |table| wanted(table, "power_on").map(|()| Box::new(Switch(true)) as _),
    keys: || {
        vec![Key::required("power_on", only_true("The machine gets its power back, and starts its servers."))]
    },
    ..POWER
};

/// Whether a machine has power afterwards.
#[derive(Debug)]
struct Switch(bool);

impl ClusterAction for Switch {
    fn is_for_any_host(&self) -> bool {
        true
    }

    fn in_words(&self, place: &str) -> String {
        format!("power {}{}", if self.0 { "on" } else { "off" }, place.replacen(" on ", " ", 1))
    }

    fn effect(&self, names_a_site: bool) -> StepEffect {
        StepEffect::Machines { are_off: !self.0, names_a_site }
    }

    fn operation(&self, _: &StepContext<'_>) -> Result<Operation, String> {
        Ok(Operation::Power(self.0))
    }

    fn not_in_pod(&self, _: &Inventory, _: &str) -> Option<String> {
        Some("a pod has no power to lose; `link = \"down\"` silences it until `link = \"up\"`".to_owned())
    }

    fn restores(&self) -> bool {
        self.0
    }
}

/// The default time that the machine is off.
const AFTER: &str = "5s";

#[derive(Debug)]
struct Reboot {
    /// Whether its services are stopped first, as systemd does.
    clean: bool,
    /// How long the machine is off.
    off: Expression,
}

fn read(table: &Table<'_>, key: &'static str, clean: bool) -> Result<Box<dyn ClusterAction>, Reported> {
    let wanted = wanted(table, key);
    let after = table.optional("after").map(Expression::read).transpose();
    wanted?;
    Ok(Box::new(Reboot { clean, off: after?.unwrap_or_else(|| Expression::built_in(AFTER)) }))
}

fn keys(key: &'static str, description: &str) -> Vec<Key> {
    let after = "How long a lab's machine or a container is off. The default is 5s. A host is off for as long as its \
         boot takes. The default `timeout` is longer by the time that is written here.";
    vec![Key::required(key, only_true(description)), Key::optional("after", expression(after))]
}

impl ClusterAction for Reboot {
    fn is_for_any_host(&self) -> bool {
        true
    }

    fn span(&self) -> Option<&Expression> {
        Some(&self.off)
    }

    fn lasts(&self) -> Option<&Expression> {
        Some(&self.off)
    }

    fn not_in_pod(&self, _: &Inventory, _: &str) -> Option<String> {
        let why = if self.clean {
            "a pod cannot be rebooted; `delete_pod = true` ends it cleanly"
        } else {
            "a pod has no power to lose; `link = \"down\"` silences it, and `delete_pod = true` with `grace = \"0s\"` removes it at once"
        };
        Some(why.to_owned())
    }

    fn in_words(&self, place: &str) -> String {
        let what = if self.clean { "reboot" } else { "power failure" };
        format!("{what}{place}, off for {}", self.off)
    }

    fn effect(&self, names_a_site: bool) -> StepEffect {
        StepEffect::Machines { are_off: true, names_a_site }
    }

    fn operation(&self, context: &StepContext<'_>) -> Result<Operation, String> {
        let scope = Scope::of(context.inventory);
        let off = self.off.evaluate(&scope).map_err(|error| error.to_string())?;
        Ok(Operation::Reboot { clean: self.clean, off })
    }
}
