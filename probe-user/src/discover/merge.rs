//! Makes the text that replaces an inventory. Each key that netsplit has not discovered stays, and so does each comment of the user.

use miette::{IntoDiagnostic, WrapErr};
use toml_edit::{ArrayOfTables, Decor, DocumentMut, Item, Key, Table, Value};

use super::{
    Discovery,
    comments::{OwnComments, mark, raw, with_missing_comments},
    inventory::{is_plain, is_same_cluster},
};
use netsplit_spec::{cluster::Inventory, document::time_span};

/// The keys that netsplit leaves out if it has seen that they do not apply, with the names of their tables.
const SEEN_ABSENT: [(&str, &str); 9] = [
    ("", "lab"),
    ("node", "rest_address"),
    ("patroni", "https"),
    ("patroni", "log_level"),
    ("patroni", "nofailover"),
    ("patroni", "noloadbalance"),
    ("patroni", "nostream"),
    ("patroni", "primary_start_timeout"),
    ("patroni", "standby_cluster"),
];

/// The keys that say what a table is about. If one has a new value, the table's other old keys are about something else.
const SUBJECTS: [(&str, &str); 4] =
    [("haproxy", "primary"), ("patroni", "store"), ("system", "kind"), ("system", "name")];

/// The inventory that `--force` replaces.
pub(crate) struct OldInventory {
    pub text: String,
    pub inventory: Inventory,
}

/// The text of the new inventory, and what has become of the old one.
#[derive(Debug, Default)]
pub(crate) struct Merged {
    pub text: String,
    /// The old keys that netsplit has not discovered.
    pub kept: Vec<String>,
    /// The old keys that have another value now, or none.
    pub changed: Vec<String>,
    /// Whether the old inventory is about another cluster.
    pub is_unrelated: bool,
}

impl Discovery {
    /// Returns the text of the file, with all that stays of the `old` one.
    pub(crate) fn merged(&self, old: Option<&OldInventory>) -> miette::Result<Merged> {
        let Some(cluster) = &self.cluster else { return Ok(Merged::default()) };
        let mut merged = match old {
            Some(old) if is_same_cluster(&old.inventory, cluster) => merge(old, &self.inventory, cluster)?,
            _ => Merged { text: self.inventory.clone(), is_unrelated: old.is_some(), ..Merged::default() },
        };
        merged.text += &mark(&self.inventory, cluster);
        Ok(merged)
    }
}

fn merge(old: &OldInventory, new_text: &str, cluster: &Inventory) -> miette::Result<Merged> {
    let mut before: DocumentMut =
        old.text.parse().map_err(|_| miette::miette!("the old inventory is no TOML"))?;
    OwnComments::find(&old.text, &old.inventory, new_text).remove_from(&mut before);
    let mut after: DocumentMut = new_text.parse().into_diagnostic()?;
    let mut merger = Merger { has_looked: !is_plain(cluster), ..Merger::default() };
    merger.table("", "", &before, &mut after);
    let text = with_missing_comments(after.to_string(), &before.to_string());
    Inventory::parse(&text, "the new inventory").wrap_err(
        "`--force` cannot keep all keys of the old inventory: delete this key there, or write another file with `--out`",
    )?;
    Ok(Merged { text, kept: merger.kept, changed: merger.changed, is_unrelated: false })
}

#[derive(Default)]
struct Merger {
    /// Whether netsplit has looked at the servers, and not only at the addresses.
    has_looked: bool,
    kept: Vec<String>,
    changed: Vec<String>,
}

impl Merger {
    /// `name` is the table's own key, and `path` is what messages write before its keys.
    fn table(&mut self, name: &str, path: &str, old: &Table, new: &mut Table) {
        if !new.is_implicit() {
            add_comments(old.decor(), new.decor_mut());
        }
        let is_changed = |key: &str| match (old.get(key), new.get(key)) {
            (Some(Item::Value(old)), Some(Item::Value(new))) => !is_same(old, new),
            _ => false,
        };
        let has_other_subject = SUBJECTS.iter().any(|&(table, key)| table == name && is_changed(key));
        for (key, item) in old.iter().filter_map(|(key, _)| old.get_key_value(key)) {
            let place = format!("{path}{}", key.get());
            let inner_name = name_in(new, key.get());
            if let Some((mut new_key, new_item)) = new.get_key_value_mut(inner_name) {
                if new_item.is_value() {
                    add_comments(key.leaf_decor(), new_key.leaf_decor_mut());
                }
                self.item(inner_name, place, item, new_item);
            } else if has_other_subject || (self.has_looked && SEEN_ABSENT.contains(&(name, key.get()))) {
                self.changed.push(place);
            } else {
                keep(key, item, new);
                self.kept.push(place);
            }
        }
    }

    fn item(&mut self, name: &str, place: String, old: &Item, new: &mut Item) {
        match new {
            Item::Table(new) => {
                let old = old.clone().into_table().unwrap_or_default();
                self.table(name, &format!("{place}."), &old, new);
            }
            Item::ArrayOfTables(new) => self.list(name, &place, tables(old), new),
            Item::Value(new) => match old.clone().into_value() {
                Ok(value) if old.is_value() && is_same(&value, new) => *new = value,
                Ok(value) if is_same(&value, new) => {}
                Ok(value) => {
                    new.decor_mut().set_suffix(raw(value.decor().suffix()));
                    self.changed.push(place);
                }
                Err(_) => {}
            },
            Item::None => {}
        }
    }

    /// Merges a list of machines or clients. The search has decided which nodes there are.
    fn list(&mut self, name: &str, path: &str, old: Vec<Table>, new: &mut ArrayOfTables) {
        for mut entry in old {
            let text = |table: &Table, key: &str| table.get(key).and_then(Item::as_str).map(str::to_owned);
            let place = format!("{path}.{}", text(&entry, "name").unwrap_or_default());
            let with_same = |key: &str| {
                let wanted = text(&entry, key)?;
                new.iter().position(|table| text(table, key).as_ref() == Some(&wanted))
            };
            let index = with_same("name").or_else(|| with_same("transport"));
            if let Some(same) = index.and_then(|index| new.get_mut(index)) {
                self.table(name, &format!("{place}."), &entry, same);
            } else if name == "node" {
                self.changed.push(place);
            } else {
                detach(&mut entry);
                new.push(entry);
                self.kept.push(place);
            }
        }
    }
}

/// Returns the name that a table has for a key. `etcd` and `store` are the same.
fn name_in<'k>(table: &Table, key: &'k str) -> &'k str {
    match key {
        "etcd" if table.contains_key("store") => "store",
        "store" if table.contains_key("etcd") => "etcd",
        _ => key,
    }
}

/// Returns the tables of a list, in each way to write one.
fn tables(list: &Item) -> Vec<Table> {
    match list.clone().into_array_of_tables() {
        Ok(all) => all.into_iter().collect(),
        Err(single) => single.into_table().into_iter().collect(),
    }
}

fn keep(key: &Key, item: &Item, table: &mut Table) {
    let mut item = item.clone();
    detach_below(&mut item);
    table.insert_formatted(key, item);
}

/// Forgets where a table stood in the old file. Otherwise, the table of one node could land below another node.
fn detach(table: &mut Table) {
    table.set_position(None);
    if !table.is_dotted() {
        let above = format!("\n{}", raw(table.decor().prefix()));
        table.decor_mut().set_prefix(above);
    }
    for (_, item) in table.iter_mut() {
        detach_below(item);
    }
}

fn detach_below(item: &mut Item) {
    match item {
        Item::Table(table) => detach(table),
        Item::ArrayOfTables(all) => all.iter_mut().for_each(detach),
        Item::Value(_) | Item::None => {}
    }
}

/// Puts the old comments above a key or a heading, and those behind a heading, beside the new ones.
fn add_comments(old: &Decor, new: &mut Decor) {
    if !raw(old.prefix()).is_empty() {
        new.set_prefix(format!("{}{}", raw(new.prefix()), raw(old.prefix())));
    }
    if raw(old.suffix()).contains('#') {
        new.set_suffix(raw(old.suffix()));
    }
}

fn is_same(one: &Value, other: &Value) -> bool {
    // netsplit writes "90s" as "1m 30s".
    let span = |value: &Value| time_span(value.as_str()?).ok();
    if let (Some(one), Some(other)) = (span(one), span(other)) {
        return one == other;
    }
    let meaning = |value: &Value| format!("value = {value}").parse::<toml::Table>().ok();
    meaning(one) == meaning(other)
}

#[cfg(test)]
mod tests {
    use super::*;

    const FOUND: &str = r#"
scope = "main"
timings = { ttl = 30, loop_wait = 10, retry_timeout = 10 }
etcd.endpoints = ["http://10.0.0.9:2379"]
node = [
  { name = "pg1", transport = "ssh:db1", address = "10.0.0.1" },
  { name = "pg2", transport = "ssh:db2", address = "10.0.0.2" },
]
"#;

    const EDITED: &str = r#"
# Ask the DBAs before a run.
scope = "main" # the shop
tls = { cacert = "/etc/ca.pem" }

[timings]
# Lowered in March.
ttl = 20 # for the tills
loop_wait = 10
retry_timeout = 10

[[node]]
name = "pg2"
transport = "ssh:db2"
address = "10.0.0.2"
patroni_log = "/var/log/patroni.log"

# The old rack.
[[node]]
name = "pg3"
transport = "ssh:db3"
address = "10.0.0.3" # by the window

[patroni]
watchdog = true
nofailover = ["pg2"] # until April

# From the vault.
[postgres]
user = "shop"
password = "Zq7-tr0ub4dor"
database = "shop"

[store]
endpoints = ["http://10.0.0.9:2379"]
login = { user = "root", password = "Kx4-tr0ub4dor" }

[[store.on]]
name = "etcd1"
transport = "ssh:dcs"
address = "10.0.0.9"
# The end.
"#;

    fn merged(found: &str, note: &str, old: Option<&str>) -> Merged {
        let cluster = Inventory::parse(found, "found.toml").unwrap();
        let inventory = cluster.written(note, &[("pg1".to_owned(), format!("{note}, of pg1"))]).unwrap();
        let found =
            Discovery { inventory, cluster: Some(cluster), summary: String::new(), unknown: Vec::new() };
        let old = old.map(|text| OldInventory {
            text: text.to_owned(),
            inventory: Inventory::parse(text, "old.toml").unwrap(),
        });
        found.merged(old.as_ref()).unwrap()
    }

    #[test]
    fn all_that_was_not_discovered_stays() {
        let Merged { text, kept, changed, .. } = merged(FOUND, "A search", Some(EDITED));
        assert_eq!(
            kept,
            ["tls", "node.pg2.patroni_log", "patroni.watchdog", "postgres", "store.login", "store.on"]
        );
        assert_eq!(changed, ["timings.ttl", "node.pg3", "patroni.nofailover"]);
        let [old, new] = [EDITED, &text].map(|text| Inventory::parse(text, "x.toml").unwrap());
        assert_eq!((&new.tls, &new.postgres, &new.etcd), (&old.tls, &old.postgres, &old.etcd));
        assert_eq!((new.names(), new.node("pg2")), (vec!["pg1", "pg2"], old.node("pg2")));
        assert_eq!(
            (new.timings.ttl, new.patroni.watchdog, new.patroni.nofailover.len()),
            (30, Some(true), 0)
        );
        for (_, comment) in EDITED.lines().filter_map(|line| line.split_once('#')) {
            assert_eq!(text.matches(comment).count(), 1, "{comment}: {text}");
        }
        assert_eq!(merged(FOUND, "A search", Some(&text)).text, text);
    }

    #[test]
    fn the_notes_of_an_earlier_search_go() {
        let first = merged(FOUND, "Not found out", None).text;
        assert_eq!(merged(FOUND, "Found", Some(&first)).text, merged(FOUND, "Found", None).text);
    }

    #[test]
    fn a_search_for_plain_hosts_removes_no_key() {
        let plain = "node = [{ name = 'pg2', transport = 'ssh:db2', address = '10.0.0.2' }]";
        let new = Inventory::parse(&merged(plain, "", Some(EDITED)).text, "x.toml").unwrap();
        let mut old = Inventory::parse(EDITED, "x.toml").unwrap();
        old.nodes.truncate(1);
        assert_eq!(new, old);
    }

    #[test]
    fn a_time_keeps_its_spelling() {
        let found = format!("accept.outage = '90s'{FOUND}");
        let Merged { text, changed, .. } = merged(&found, "", Some(&found));
        assert!(changed.is_empty() && text.contains("outage = '90s'"), "{changed:?} {text}");
    }

    #[test]
    fn another_cluster_gets_no_password() {
        let other = merged(&FOUND.replace("main", "test"), "", Some(EDITED));
        assert!(other.is_unrelated && !other.text.contains("tr0ub4dor"), "{other:?}");
    }
}
