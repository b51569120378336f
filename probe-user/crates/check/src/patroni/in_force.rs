//! Replaces the inventory's settings by those that are in force.

use netsplit_protocol::events::Configured;
use netsplit_spec::cluster::{HaproxyChecks, Inventory, Timings};

/// Returns the inventory by which a run is judged, and how it differs from the written one.
pub fn in_force(written: &Inventory, configured: &Configured) -> (Inventory, Vec<String>) {
    let (dynamic, named) = (configured.typed(), written.setup());
    let version = named.version.as_deref();
    let (was, is) = (written.timings.as_used_by(version), Timings::in_force(&dynamic, version));
    let now = named.clone().configured(&dynamic);
    let start = |seconds: Option<u64>| seconds.unwrap_or(300);
    let numbers = [
        ("ttl", was.ttl, is.ttl),
        ("loop_wait", was.loop_wait, is.loop_wait),
        ("retry_timeout", was.retry_timeout, is.retry_timeout),
        ("primary_start_timeout", start(named.primary_start_timeout), start(now.primary_start_timeout)),
    ];
    let modes = [
        ("failsafe_mode", named.failsafe.or(now.failsafe), now.failsafe),
        ("synchronous_mode", named.synchronous.or(now.synchronous), now.synchronous),
        ("synchronous_mode_strict", named.synchronous_strict, now.synchronous_strict),
    ];
    let numbers = numbers.map(|(key, was, is)| (key, [was, is].map(|it| it.to_string())));
    let modes = modes.map(|(key, was, is)| (key, [was, is].map(|it| it.unwrap_or_default().to_string())));
    let differing = numbers.into_iter().chain(modes).filter(|(_, [was, is])| was != is);
    let differences: Vec<_> =
        differing.map(|(key, [was, is])| format!("`{key}` is {is}, not {was}")).collect();
    let mut inventory = written.clone();
    if !differences.is_empty() || written.timings != is {
        (inventory.timings, inventory.patroni) = (is, inventory.patroni.configured(&dynamic));
        if let Some(lab) = &mut inventory.lab {
            lab.set.extend(HaproxyChecks::keep(&lab.set, written.timings, is));
        }
    }
    (inventory, differences)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_timings_are_those_with_which_patroni_works() {
        let written = Inventory::new("main", Timings::DEFAULT, Vec::new());
        let with =
            |ttl: &str| in_force(&written, &Configured::new([("ttl".to_owned(), ttl.to_owned())].into()));
        assert_eq!(with("30"), (written.clone(), Vec::new()));
        let (inventory, differences) = with("15");
        assert_eq!(inventory.timings, Timings { ttl: 20, loop_wait: 1, retry_timeout: 9 });
        assert_eq!(differences[0], "`ttl` is 20, not 30");
    }
}
