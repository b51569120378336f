//! The problems of a run's observers, and what became of the clients' tables.

use netsplit_protocol::events::{ClientReady, Event, TableRemoved};

/// Returns the problems in the order of the record. Then it names the tables of earlier runs that this one has removed, and its own tables
/// that it has not.
pub(super) fn in_words(ordered: &[&Event]) -> Vec<String> {
    let mut all: Vec<String> = ordered.iter().filter_map(|event| trouble(event)).collect();
    let made = made_tables(ordered);
    let removed = removed_tables(ordered);
    for Table { name, database } in removed.iter().filter(|table| !made.contains(table)) {
        all.push(format!(
            "a killed client had left the table {name} in the database `{database}`; this run has removed it"
        ));
    }
    for Table { name, database } in made.iter().filter(|table| !removed.contains(table)) {
        let words = TableRemoved::is_missing(name, database);
        // The client may have said so itself, with the cause.
        if !all.iter().any(|trouble| trouble.contains(&words)) {
            all.push(words);
        }
    }
    all
}

/// A client's table.
#[derive(PartialEq, Eq)]
struct Table<'e> {
    name: &'e str,
    database: &'e str,
}

fn made_tables<'e>(ordered: &[&'e Event]) -> Vec<Table<'e>> {
    let made = ordered.iter().filter_map(|event| event.after::<ClientReady>()).filter(|ready| ready.made);
    made.map(|ready| Table { name: &ready.table, database: &ready.database }).collect()
}

fn removed_tables<'e>(ordered: &[&'e Event]) -> Vec<Table<'e>> {
    let removed = ordered.iter().filter_map(|event| event.after::<TableRemoved>());
    removed.map(|removed| Table { name: &removed.table, database: &removed.database }).collect()
}

fn trouble(event: &Event) -> Option<String> {
    let said = event.trouble()?;
    Some(event.node.as_ref().map_or_else(|| said.clone(), |node| format!("{node}: {said}")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_protocol::events::{Source, Trouble};

    #[test]
    fn a_table_is_named_if_it_stays_or_if_an_earlier_run_had_left_it() {
        let ready = |database: &str, made| {
            let (client, database, table) = ("app".to_owned(), database.to_owned(), "t".to_owned());
            Event::now(
                None,
                Source::Client,
                None,
                ClientReady { client, database, table, made, cluster: None },
            )
        };
        let removed = |table: &str| {
            let removed = TableRemoved { database: "shop".to_owned(), table: table.to_owned() };
            Event::now(None, Source::Client, None, removed)
        };
        let stays = "the client's table t may still be in the database `shop`; the next run removes it, and so does \
            `DROP TABLE t`";
        let why = format!("{stays} (there is no leader)");
        let earlier =
            "a killed client had left the table old in the database `shop`; this run has removed it";
        for (what, events, expected) in [
            ("a whole run", vec![ready("shop", true), removed("t")], vec![]),
            ("a killed client", vec![ready("shop", true), ready("shop", false)], vec![stays]),
            ("a record that does not say who made the table", vec![ready("shop", false)], vec![]),
            ("the next run", vec![ready("shop", true), removed("old"), removed("t")], vec![earlier]),
            (
                "a client that says why",
                vec![ready("shop", true), Event::now(None, Source::Client, None, Trouble(why.clone()))],
                vec![&why],
            ),
        ] {
            assert_eq!(in_words(&events.iter().collect::<Vec<_>>()), expected, "{what}");
        }
    }
}
