//! A policy's TOML.

use std::{convert::Infallible, path::Path};

use super::{lines, rule, shadow, term::located, topology, word, word::At};
use crate::{
    document::{self, LoadError, Problem, Rejected, Reported, Span, Table, Value},
    policy::{Policy, Role, Rule, Topology, terms::Draft},
};

/// Reads a policy. `name` is the text's name in messages, usually its path. It is also the description of a policy that has none.
pub fn parse(name: &str, text: &str) -> Result<Policy, Rejected> {
    document::read(name, text, |file| policy(name, file.named("a policy")))
        .map_err(|problems| document::FileKind::Policy.explain(name, text, problems))
}

impl Policy {
    pub fn load(path: &Path) -> Result<Self, LoadError> {
        Ok(parse(&path.display().to_string(), &document::load(path)?)?)
    }
}

/// Rejects a valid policy because one of its parts failed later: the cluster has no leader, or a backend cannot enforce the part.
/// `origin` counts parts as [`Policy::part`] does. `problem` gets the part's name and place.
pub fn reject_part(
    name: &str,
    text: &str,
    origin: usize,
    problem: impl FnOnce(&str, Span) -> Problem,
) -> Rejected {
    let Err(rejected) = document::read(name, text, |file| {
        let (part, span) = place_of(&file, origin);
        Err::<Infallible, _>(file.problems().report(problem(&part, span)))
    });
    rejected
}

/// Returns the name and the place of a part of a valid policy.
pub fn part(name: &str, text: &str, origin: usize) -> Result<(String, Span), Rejected> {
    document::read(name, text, |file| Ok(place_of(&file, origin)))
}

fn place_of(file: &Table<'_>, origin: usize) -> (String, Span) {
    let tables = |key, what| file.optional(key).and_then(|part| part.tables(what).ok()).unwrap_or_default();
    let (rules, topologies) = (tables("rule", "a rule"), tables("topology", "a topology"));
    let (part, table) = match origin.checked_sub(rules.len()) {
        Some(topology) => (format!("topology {}", topology + 1), topologies.get(topology)),
        None => (format!("rule {}", origin + 1), rules.get(origin)),
    };
    (part, table.map_or_else(|| file.span(), Table::span))
}

fn policy(name: &str, file: Table<'_>) -> Result<Policy, Reported> {
    let stem = || Path::new(name).file_stem().unwrap_or_default().to_string_lossy().into_owned();
    let description =
        file.optional("description").map_or_else(|| Ok(stem()), |v| v.text().map(str::to_owned));
    let parts = read_parts(&file);
    file.finish();
    let (rules, topologies) = parts?;
    Ok(Policy { description: description?, rules, topologies })
}

/// Reads the `[[rule]]` and `[[topology]]` tables of a policy, or of another file that contains one.
pub fn read_parts(file: &Table<'_>) -> Result<(Vec<Rule>, Vec<Topology>), Reported> {
    let rules = match file.optional("rule") {
        Some(value) => rules(&value),
        None if file.has("topology") => Ok(Vec::new()),
        None => file.required("rule", "begin each rule with [[rule]] on its own line").map(|_| Vec::new()),
    };
    let before = rules.as_ref().map_or(0, |rules| Rule::tables(rules));
    let topologies =
        file.optional("topology").map_or(Ok(Vec::new()), |value| topology::topologies(&value, before));
    Ok((rules?, topologies?))
}

fn rules(value: &Value<'_>) -> Result<Vec<Rule>, Reported> {
    let tables = value.tables("a rule")?;
    if tables.is_empty() {
        return Err(value.refuse("a policy without rules", "cuts nothing", "write at least one [[rule]]"));
    }
    let problems = value.problems();
    let rules: Vec<_> = (0..).zip(tables).map(|(origin, table)| one_rule(origin, table)).collect();
    let readable: Vec<_> = rules.iter().flatten().flatten().cloned().collect();
    shadow::check(&readable, problems);
    Ok(rules
        .into_iter()
        .collect::<Result<Vec<_>, _>>()?
        .into_iter()
        .flatten()
        .map(|(_, rule)| rule)
        .collect())
}

fn one_rule(origin: usize, table: Table<'_>) -> Result<Vec<(Span, Rule)>, Reported> {
    let (span, problems) = (table.span(), table.problems());
    if table.is_empty() {
        return Err(problems.report(
            Problem::new("an empty rule")
                .at(span, "says neither where nor what")
                .help("write at least node = \"…\" and action = \"…\""),
        ));
    }
    let node = table
        .required("node", "say where the rule is enforced, as in node = \"@leader\" or node = \"local\"")
        .and_then(|value| {
            let node = Role::read_several(&value, |entry| located(entry, word::node(entry.text()?)));
            Ok(At { value: node?, span: value.span() })
        });
    if let Some(value) = table.optional(lines::KEY) {
        return lines::rules(origin, node, &value, table);
    }
    let draft = Draft::read(node, &table);
    let all_addresses = rule::all_addresses(&table);
    let may_be_idle = rule::may_be_idle(&table);
    table.finish();
    rule::check(&draft, problems);
    let mut rule = draft.rule(origin)?;
    rule.may_be_idle = may_be_idle?;
    rule::set_all_addresses(&mut rule, all_addresses?);
    Ok(vec![(span, rule)])
}
