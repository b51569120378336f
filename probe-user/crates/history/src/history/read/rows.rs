//! Compares the rows that the stores had after a run with the clients' writes. **Invariant: lost writes are computed only here.**

use std::collections::{BTreeMap, BTreeSet};

use super::read_client;
use crate::{ClientHistory, Coverage, by_group, in_order};
use netsplit_protocol::events::{Change, Event, OfKind, Rows, RowsFound, RowsKept, RowsTwice, RunMethod};
use netsplit_spec::clients::APP;

/// The last reading of each store, by the store's name.
#[derive(Default)]
pub(super) struct Stores<'e> {
    kept: BTreeMap<&'e str, (&'e Event, &'e Rows)>,
    twice: BTreeMap<&'e str, &'e RowsTwice>,
    /// The comparison for `app`, if its agent has made it.
    by_the_agent: Option<(&'e Event, &'e RowsFound)>,
}

impl<'e> Stores<'e> {
    pub(super) fn read(ordered: &[&'e Event]) -> Self {
        let agent_compares_rows = RunMethod::of(ordered).agent_compares_rows;
        let mut stores = Self::default();
        for event in ordered {
            if let Some(RowsKept { database, rows }) = event.after() {
                stores.kept.insert(database, (event, rows));
            } else if let Some(twice) = event.after::<RowsTwice>() {
                stores.twice.insert(&twice.database, twice);
            } else if agent_compares_rows && let Some(found) = event.after() {
                stores.by_the_agent = Some((event, found));
            }
        }
        stores
    }

    pub(super) fn kept(&self) -> BTreeMap<String, Rows> {
        self.kept.iter().map(|(store, (_, rows))| (store.to_string(), Rows::clone(rows))).collect()
    }

    pub(super) fn twice(&self) -> BTreeMap<String, Rows> {
        self.twice.iter().map(|(store, twice)| (store.to_string(), twice.rows.clone())).collect()
    }

    /// Notes in each client what became of its rows.
    pub(super) fn compare(&self, clients: &mut [ClientHistory]) {
        for client in clients {
            client.rows = match self.by_the_agent {
                Some((event, found)) if client.name == APP => Some((event.boot_ns, found.clone())),
                _ => self.rows_of(client).map(|(event, found)| (event.boot_ns, found)),
            };
        }
    }

    /// Returns what became of a client's rows, and the event with the rows of its store. `None` if that store was not read.
    fn rows_of(&self, client: &ClientHistory) -> Option<(&'e Event, RowsFound)> {
        let (name, store) = (&client.name, client.store.as_deref()?);
        let (event, kept) = self.kept.get(store)?;
        let acknowledged: BTreeSet<u64> = client.acknowledged().map(|write| write.id).collect();
        let mut rows = RowsFound {
            found: kept.of_client(name).count() as u64,
            lost: acknowledged.iter().copied().filter(|id| !kept.has(name, *id)).collect(),
            duplicated: Vec::new(),
            unacknowledged: kept.of_client(name).filter(|id| !acknowledged.contains(id)).collect(),
        };
        if let Some(twice) = self.twice.get(store) {
            rows.found += twice.surplus.get(name).unwrap_or(&0);
            rows.duplicated.extend(twice.rows.of_client(name));
        }
        Some((event, rows))
    }
}

/// Returns the events `rows-found` that follow from a whole record: one for each group whose rows were read back.
pub fn rows_found_events(events: &[Event]) -> Vec<Event> {
    let mut all = Vec::new();
    for (index, group) in by_group(events).iter().enumerate() {
        let ordered = in_order(&group.events);
        let app = read_client(APP, &ordered, &Coverage::default());
        let Some((reading, after)) = Stores::read(&ordered).rows_of(&app) else { continue };
        let observation = RowsFound::observation(Change { before: None, after });
        let event = Event { observation, line: None, ..reading.clone() };
        all.push(match group.name {
            Some(name) if index > 0 => event.in_group(name),
            _ => event,
        });
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_protocol::events::{GapCause, Source};
    use netsplit_stories::Story;

    #[test]
    fn a_write_that_went_with_a_connection_is_not_called_unacknowledged() {
        let story = Story::healthy().with_clients().writing(0.0, 5.0).kept(9.0, |_, _| true);
        let with_gap = story.clone().gap(2.0, Some(3.0), GapCause::Connection, &crate::app());
        let counts = [story, with_gap].map(|story| crate::course(&story.events).writes_unacknowledged);
        assert_eq!(counts, [Some(0), None]);
    }

    #[test]
    fn rows_are_compared_with_the_acknowledgements() {
        let (good, bad) = ("acknowledged", "unknown");
        for (outcomes, ids, lost, duplicated, unacknowledged) in [
            (vec![], vec![], vec![], vec![], vec![]),
            (vec![good; 3], vec![3, 1, 2], vec![], vec![], vec![]),
            (vec![good; 3], vec![1], vec![2, 3], vec![], vec![]),
            (vec![good, bad, good], vec![1, 2, 3], vec![], vec![], vec![2]),
            (vec![good; 2], vec![2, 1, 2, 4, 4, 4], vec![], vec![2, 4], vec![4]),
        ] {
            let story =
                outcomes.iter().fold(Story::default().with_clients(), |story, it| story.write(1.0, 0.1, it));
            let twice = RowsTwice::among("postgres", ids.iter().map(|id| (APP, *id)));
            let rows = ids.iter().map(|id| (APP, [*id; 2])).chain([("patient", [1, 9])]).collect();
            let kept = RowsKept { database: "postgres".to_owned(), rows };
            let story = story.tell(5.0, "pg2", Source::Client, twice).tell(5.0, "pg2", Source::Client, kept);
            let [event] = &rows_found_events(&story.events)[..] else { panic!("one event") };
            let expected = RowsFound { found: ids.len() as u64, lost, duplicated, unacknowledged };
            assert_eq!((event.node.as_deref(), event.after()), (Some("pg2"), Some(&expected)), "{ids:?}");
        }
        assert_eq!(rows_found_events(&Story::default().with_clients().events), []);
    }
}
