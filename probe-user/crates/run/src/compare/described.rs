//! The factors of a system that the table `[system]` describes: the variables of its `env`.

use super::{Factor, VariantError};
use netsplit_spec::{cluster::Inventory, document::list_of};

/// Refuses a factor that sets a variable, if it cannot do that on this cluster.
pub(super) fn check(factor: &Factor, cluster: &Inventory) -> Result<(), VariantError> {
    let key = &factor.key;
    let Some(name) = key.strip_prefix("set.") else {
        if cluster.system.as_ref().is_some_and(|system| system.env.contains_key(key)) {
            return Err(VariantError::nowhere(
                key,
                "it is a variable of the system",
                &format!("write `set.{key}`"),
            ));
        }
        return Ok(());
    };
    let Some(mut system) = cluster.system.clone().filter(|_| cluster.lab.is_some()) else {
        return Err(VariantError::nowhere(
            key,
            "only a lab can have other variables",
            "`--system FILE` makes a lab for each value",
        ));
    };
    system.apply_setting(name).map_err(|error| VariantError::nowhere(key, &error.why, &error.fix))
}

/// Says what can be varied on this cluster.
pub(super) fn factors(cluster: &Inventory) -> String {
    let variables = cluster.system.iter().flat_map(|system| system.env.keys());
    let variables: Vec<_> = variables.map(|name| format!("set.{name}")).collect();
    let keys = ["action", "ports", "backend"].into_iter().chain(variables.iter().map(String::as_str));
    format!("vary {}, or a path such as step.2.wait", list_of(keys, "or"))
}
