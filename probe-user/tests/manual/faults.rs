//! Every kind of fault has an example in the manual, which names the backends that can enforce it.

use std::collections::BTreeSet;

use netsplit_cut::backend::Capabilities;
use netsplit_protocol::cut::Backend;
use netsplit_spec::{
    cluster::Target,
    policy::{
        Action, Direction, Flows, PlannedRule, Policy, Roles, ShapeKind, Targets, narrow::Narrowing, parse,
        resolve,
    },
};

use crate::documentation::{
    block::Class,
    page::{self, Page},
};

/// The backends, with their names in the manual.
const BACKENDS: [(Backend, &str); 3] = [(Backend::Xdp, "XDP"), (Backend::Tc, "TC"), (Backend::Nft, "nft")];

fn pages() -> Vec<Page> {
    page::all().into_iter().filter(|page| page.name.starts_with("docs/faults/")).collect()
}

/// Returns the rows of the table of faults: the keys of a rule, and the backends for arrivals and for departures.
fn rows() -> Vec<(Policy, String, String)> {
    let page = std::fs::read_to_string(page::checkout().join("docs/faults/README.md")).unwrap();
    let (_, table) = page.split_once("| Arriving | Leaving |\n").unwrap();
    let rows = table.lines().skip(1).take_while(|line| line.starts_with('|')).map(|line| {
        let cells: Vec<_> = line.split('|').map(str::trim).collect();
        let keys: Vec<_> = cells[2].split('`').skip(1).step_by(2).collect();
        let action = if keys.iter().any(|key| key.starts_with("action")) { "" } else { "action = 'drop'" };
        let text = format!("[[rule]]\nnode = 'local'\n{action}\n{}\n", keys.join("\n"));
        let policy = parse("row.toml", &text).unwrap_or_else(|error| panic!("{line}: {error:?}"));
        (policy, cells[3].to_owned(), cells[4].to_owned())
    });
    rows.collect()
}

/// Returns the policies of the table of topologies.
fn topologies() -> Vec<Policy> {
    let page = std::fs::read_to_string(page::checkout().join("docs/faults/topologies.md")).unwrap();
    let rows = page.lines().filter(|line| line.contains("| `kind = ")).map(|line| {
        let keys: Vec<_> = line.split('|').nth(3).unwrap().split('`').skip(1).step_by(2).collect();
        let text = format!("[[topology]]\naction = 'drop'\n{}\n", keys.join("\n"));
        parse("row.toml", &text).unwrap_or_else(|error| panic!("{line}: {error:?}"))
    });
    rows.collect()
}

fn rules(policy: &Policy) -> Vec<PlannedRule> {
    let targets = Targets { cluster: None, local: Target::Local };
    let plan = resolve(policy, &targets, &Roles::default()).unwrap();
    plan.nodes.into_iter().flat_map(|node| node.rules).collect()
}

/// Returns the names of the backends that can enforce all these rules for packets of one direction.
fn able_backends(rules: &[PlannedRule], direction: Direction) -> String {
    let turned: Vec<_> = rules.iter().map(|rule| PlannedRule { direction, ..rule.clone() }).collect();
    let can = |backend: Backend| turned.iter().all(|rule| Capabilities::of(backend).check(rule).is_ok());
    let names: Vec<_> = BACKENDS.iter().filter(|(backend, _)| can(*backend)).map(|(_, name)| *name).collect();
    names.join(", ")
}

fn word_for<T: PartialEq>(words: &[(&str, T)], wanted: &T) -> Option<String> {
    words.iter().find(|(_, value)| value == wanted).map(|(word, _)| (*word).to_owned())
}

/// Returns the kinds of faults in a policy, as its file names them.
fn kinds(policy: &Policy) -> BTreeSet<String> {
    let mut kinds = BTreeSet::new();
    for rule in &policy.rules {
        kinds.extend(word_for(Action::WORDS, &rule.terms.action));
        kinds.extend(word_for(Flows::WORDS, &rule.terms.flows));
        kinds.extend(rule.terms.narrowing.given().into_iter().map(str::to_owned));
        if rule.terms.close_sockets {
            kinds.insert("close_sockets".to_owned());
        }
    }
    kinds.extend(policy.topologies.iter().map(|topology| topology.shape.kind().to_string()));
    kinds
}

#[test]
fn every_kind_has_an_example() {
    let mut shown = BTreeSet::new();
    for policy in rows().into_iter().map(|(policy, ..)| policy).chain(topologies()) {
        shown.extend(kinds(&policy));
    }
    let mut wanted: BTreeSet<String> = ["close_sockets".to_owned()].into();
    wanted.extend(Action::WORDS.iter().map(|(word, _)| (*word).to_owned()));
    wanted.extend(Flows::WORDS.iter().map(|(word, _)| (*word).to_owned()));
    wanted.extend(Narrowing::KEYS.iter().map(|key| (*key).to_owned()));
    wanted.extend(ShapeKind::WORDS.iter().map(|(word, _)| (*word).to_owned()));
    let missing: Vec<_> = wanted.difference(&shown).collect();
    assert!(missing.is_empty(), "no table in docs/faults has a row with: {missing:?}");
}

#[test]
fn every_page_shows_what_it_says() {
    let pages = pages();
    assert!(pages.len() >= 3, "{}", pages.len());
    for page in pages {
        assert!(page.has(Class::Root), "{}: nothing is run that shows it", page.name);
    }
}

#[test]
fn every_fault_names_the_backends_that_can_enforce_it() {
    let rows = rows();
    assert!(rows.len() >= 10, "the table has more faults than {}", rows.len());
    for (policy, arriving, leaving) in rows {
        let rules = rules(&policy);
        let able = [Direction::In, Direction::Out].map(|direction| able_backends(&rules, direction));
        assert_eq!([arriving, leaving], able, "{:?}", kinds(&policy));
    }
}
