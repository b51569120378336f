//! Finds the field that a key of `--vary` names, and sets its value.

use netsplit_spec::policy::iptables_as_toml;
use toml_edit::{ArrayOfTables, DocumentMut, Item, Table, TableLike, Value};

use super::{
    VariantError,
    system::{LAB, SETTINGS},
};

/// Returns the lab's setting that a key names. With `set.` before it, any word is a setting.
pub(super) fn setting_of(key: &str) -> Option<&str> {
    // Alone, this word is a slip for `etcd_members`.
    if key == "etcd" {
        return None;
    }
    let first = key.split('.').next().unwrap_or_default();
    key.strip_prefix("set.").or(SETTINGS.contains(&first).then_some(key))
}

/// The fields that a key names.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum FieldPath {
    /// A field of the scenario's file.
    Scenario(Vec<Segment>),
    /// Fields of each policy that the scenario applies, in files or in its own steps.
    Cuts(Vec<Vec<Segment>>),
}

/// One step on the way to a field.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Segment {
    Key(String),
    /// An entry of a list, by its index.
    Entry(usize),
    All,
}

impl FieldPath {
    /// Reads a key: a lab setting, a field of every rule and topology, or a path.
    pub(super) fn of(key: &str) -> Result<Self, VariantError> {
        let segments: Vec<&str> = key.split('.').collect();
        let word = |word: &str| Segment::Key(word.to_owned());
        match segments.as_slice() {
            [only] if LAB.contains(only) => Ok(Self::Scenario(vec![word("lab"), word(only)])),
            [only] => {
                let every = |part: &str| vec![word(part), Segment::All, word(only)];
                Ok(Self::Cuts(vec![every("rule"), every("topology")]))
            }
            ["rule" | "topology", ..] => Ok(Self::Cuts(vec![path(key, &segments)?])),
            _ => path(key, &segments).map(Self::Scenario),
        }
    }
}

/// Reads a path of words and numbers. A number selects an entry of a list (`step.2.wait`); without one, the path means all
/// entries (`rule.action`).
fn path(key: &str, segments: &[&str]) -> Result<Vec<Segment>, VariantError> {
    const LISTS: [&str; 5] = ["step", "rule", "topology", "expect", "deviation"];
    let mut path = Vec::new();
    let mut words = segments.iter().peekable();
    while let Some(&word) = words.next() {
        path.push(Segment::Key(word.to_owned()));
        if !LISTS.contains(&word) {
            continue;
        }
        let number = words.peek().and_then(|next| next.parse::<usize>().ok());
        path.push(match number {
            Some(0) => {
                let help = "the first one is 1, as in step.1.wait";
                return Err(VariantError::nowhere(key, "there is no entry 0", help));
            }
            Some(number) => {
                words.next();
                Segment::Entry(number - 1)
            }
            None => Segment::All,
        });
    }
    Ok(path)
}

/// Sets the value at every place that the path matches, and returns their number. Creates the last table if it is missing.
pub(super) fn put(table: &mut dyn TableLike, path: &[Segment], value: &Value) -> usize {
    match path {
        [Segment::Key(key)] => {
            // Only `reject` has a kind.
            if key == "action" && value.as_str().is_some_and(|action| !action.eq_ignore_ascii_case("reject"))
            {
                table.remove("reject_with");
            }
            // Only TCP can be reset.
            let says =
                |value: Option<&str>, word| value.is_some_and(|value| value.eq_ignore_ascii_case(word));
            if key == "action"
                && says(value.as_str(), "reset")
                && says(table.get("protocol").and_then(Item::as_str), "any")
            {
                table.remove("protocol");
            }
            table.insert(key, Item::Value(value.clone()));
            1
        }
        [Segment::Key(key), rest @ ..] => {
            if !table.contains_key(key) && matches!(rest, [Segment::Key(_)]) {
                table.insert(key, Item::Table(Table::new()));
            }
            table.get_mut(key).map_or(0, |item| within(item, rest, value))
        }
        _ => 0,
    }
}

fn within(item: &mut Item, path: &[Segment], value: &Value) -> usize {
    let (entry, rest) = match path {
        [Segment::Entry(entry), rest @ ..] => (Some(*entry), rest),
        [Segment::All, rest @ ..] => (None, rest),
        _ => return item.as_table_like_mut().map_or(0, |table| put(table, path, value)),
    };
    let wanted = |index: &usize| entry.is_none_or(|entry| entry == *index);
    if let Some(tables) = item.as_array_of_tables_mut() {
        let chosen = tables.iter_mut().enumerate().filter(|(index, _)| wanted(index));
        return chosen.map(|(_, table)| put(table, rest, value)).sum();
    }
    let values = item.as_array_mut().map(|array| array.iter_mut().enumerate()).into_iter().flatten();
    let chosen = values.filter(|(index, _)| wanted(index));
    chosen.filter_map(|(_, one)| one.as_inline_table_mut().map(|table| put(table, rest, value))).sum()
}

/// Replaces the lines of iptables in a policy or a scenario by the rules that they mean, if the path leads to a key that only those have.
pub(super) fn spell_out(file: &mut Table, path: &[Segment]) {
    let is_key = |segment: &Segment, keys: &[&str]| matches!(segment, Segment::Key(key) if keys.contains(&key.as_str()));
    let is_beside_lines =
        path.last().is_some_and(|last| is_key(last, &["node", "iptables", "close_sockets", "must_hit"]));
    if is_beside_lines || !path.iter().any(|segment| is_key(segment, &["rule"])) {
        return;
    }
    if let Some(rules) = file.get_mut("rule")
        && let Ok(tables) = rules.clone().into_array_of_tables()
        && tables.iter().any(|table| table.contains_key("iptables"))
    {
        let plain =
            tables.iter().flat_map(|table| rules_of_lines(table).unwrap_or_else(|| vec![table.clone()]));
        // New tables have no place in the text, so they stay in this order.
        let unplaced = plain.map(|table| table.into_iter().collect::<Table>());
        *rules = Item::ArrayOfTables(unplaced.collect::<ArrayOfTables>());
    }
    let steps = file.get_mut("step").and_then(Item::as_array_of_tables_mut);
    steps.into_iter().flat_map(ArrayOfTables::iter_mut).for_each(|step| spell_out(step, path));
}

/// Returns the rules that a table's lines of iptables mean, if it has such lines.
fn rules_of_lines(table: &Table) -> Option<Vec<Table>> {
    let lines = table.get("iptables")?;
    let lines = match lines.as_array() {
        Some(lines) => lines.iter().filter_map(Value::as_str).collect(),
        None => vec![lines.as_str()?],
    };
    let close_sockets = table.get("close_sockets").and_then(Item::as_bool).unwrap_or_default();
    let policy: DocumentMut = iptables_as_toml(&lines, close_sockets)?.parse().ok()?;
    let mut rules: Vec<Table> = policy.get("rule")?.as_array_of_tables()?.iter().cloned().collect();
    for rule in &mut rules {
        rule.insert("node", table.get("node")?.clone());
        if let Some(must_hit) = table.get("must_hit") {
            rule.insert("must_hit", must_hit.clone());
        }
    }
    Some(rules)
}

/// Reads a TOML value; anything else is text without quotes.
pub(super) fn value_of(level: &str) -> Value {
    level.parse().unwrap_or_else(|_| Value::from(level))
}
