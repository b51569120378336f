//! Brings the record of any release into today's form. **Invariant: no other code asks how old a record is.**
//!
//! The migration supplies the events and fields that a record lacks. What it cannot supply, because the run did not wait for it, stands in
//! one [`RunMethod`](super::RunMethod). A supplied event has no line.

mod method;
mod paths;
#[cfg(test)]
mod tests;
mod words;

use super::{Change, Environment, Event, Hosts, Observation, OfKind, Source};
use netsplit_spec::cluster::{HostRuns, lab_setting};

/// Migrates a record. It appends the supplied events, each with the time of a recorded one.
pub fn migrate(events: &mut Vec<Event>) {
    events.iter_mut().for_each(words::replace_trouble);
    add_paths(events);
    add_members_of_etcd(events);

    let mut ordered: Vec<&Event> = events.iter().collect();
    ordered.sort_by_key(|event| event.boot_ns);
    let mut supplied = Vec::new();
    supplied.extend(method::method(&ordered));
    supplied.extend(words::step_effects(&ordered));
    supplied.extend(words::failed_endpoints(&ordered));
    supplied.extend(words::name_look_ups(&ordered));
    events.extend(supplied);
}

/// Makes an event with the time of a recorded one.
fn beside<T: OfKind>(recorded: &Event, after: T) -> Event {
    let (wall, boot_ns, source) = (recorded.wall, recorded.boot_ns, Source::Scenario);
    Event {
        wall,
        boot_ns,
        node: None,
        source,
        observation: T::observation(Change { before: None, after }),
        line: None,
    }
}

fn has<T: OfKind>(ordered: &[&Event]) -> bool {
    ordered.iter().any(|event| event.kind() == T::KIND)
}

/// Adds the paths to each cut that has only its links.
fn add_paths(events: &mut [Event]) {
    let Some(Hosts { hosts }) = events.iter().find_map(Event::after).cloned() else { return };
    let kind = events.iter().find_map(Event::after).map_or_default(Environment::kind);
    for event in events {
        if let Observation::CutLinks(cut) = &mut event.observation
            && cut.after.paths.is_none()
        {
            cut.after.paths = Some(paths::of_links(&cut.after.links, &hosts, kind));
        }
    }
}

/// Marks the hosts with a member of etcd that only the settings of a lab name.
fn add_members_of_etcd(events: &mut [Event]) {
    let lab = events.iter().find_map(Event::after::<Environment>).and_then(|on| on.lab.as_ref());
    let Some(members) =
        lab.and_then(|lab| lab_setting::value(&lab.set, lab_setting::ETCD)).map(str::to_owned)
    else {
        return;
    };
    for event in events {
        let Observation::Hosts(all) = &mut event.observation else { continue };
        for host in &mut all.after.hosts {
            host.with_etcd |= host.runs != HostRuns::Etcd && members.split('+').any(|name| name == host.name);
        }
    }
}
