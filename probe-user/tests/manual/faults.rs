//! Every kind of fault has a page that says what the kernel does, when, and which backends can enforce it.

use std::collections::BTreeSet;

use netsplit_agent::backend::Capabilities;
use netsplit_model::{
    cluster::Target,
    cut::Backend,
    policy::{
        Action, Direction, Flows, Narrowing, PlannedRule, Policy, Roles, ShapeKind, Targets, parse, resolve,
    },
};

use crate::documentation::{
    block::{BlockContent, Class},
    page::{self, Page},
};

/// The sections that every page about a fault must have.
const SECTIONS: &[&str] =
    &["## What the kernel does", "## What both ends see", "## Who can enforce it", "## Sources"];

/// The backends, with their names in the manual.
const BACKENDS: [(Backend, &str); 3] = [(Backend::Xdp, "XDP"), (Backend::Tc, "TC"), (Backend::Nft, "nft")];

fn pages() -> Vec<Page> {
    page::all().into_iter().filter(|page| page.name.starts_with("docs/faults/")).collect()
}

/// Returns the policies that a page shows.
fn policies(page: &Page) -> Vec<Policy> {
    let mut policies = Vec::new();
    for block in page.blocks() {
        if let BlockContent::File { name, text } = block.what
            && name != "inventory.toml"
        {
            policies.push(parse(&name, &text).unwrap_or_else(|error| panic!("{}: {error:?}", page.name)));
        }
    }
    policies
}

/// Returns the rules of a page's policies. Topologies are left out, because they have no fault of their own.
fn rules(page: &Page) -> Vec<PlannedRule> {
    let targets = Targets { cluster: None, local: Target::Local };
    let mut rules = Vec::new();
    for policy in policies(page).iter().filter(|policy| policy.topologies.is_empty()) {
        let plan = resolve(policy, &targets, &Roles::default());
        let plan = plan.unwrap_or_else(|error| panic!("{}: {error:?}", page.name));
        rules.extend(plan.nodes.into_iter().flat_map(|node| node.rules));
    }
    rules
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
fn every_kind_has_a_page_with_a_policy_of_it() {
    let mut shown = BTreeSet::new();
    for policy in pages().iter().flat_map(policies) {
        shown.extend(kinds(&policy));
    }
    let mut wanted: BTreeSet<String> = ["close_sockets".to_owned()].into();
    wanted.extend(Action::WORDS.iter().map(|(word, _)| (*word).to_owned()));
    wanted.extend(Flows::WORDS.iter().map(|(word, _)| (*word).to_owned()));
    wanted.extend(Narrowing::KEYS.iter().map(|key| (*key).to_owned()));
    wanted.extend(ShapeKind::WORDS.iter().map(|(word, _)| (*word).to_owned()));
    let missing: Vec<_> = wanted.difference(&shown).collect();
    assert!(missing.is_empty(), "no page in docs/faults has a policy with: {missing:?}");
}

#[test]
fn every_page_says_what_the_kernel_does_and_shows_it() {
    let pages = pages();
    assert!(pages.len() >= 10, "{}", pages.len());
    for page in pages {
        for section in SECTIONS {
            assert!(page.text.lines().any(|line| line == *section), "{}: no section `{section}`", page.name);
        }
        assert!(page.has(Class::Root), "{}: nothing is run that shows it", page.name);
    }
}

#[test]
fn every_page_names_the_backends_that_can_enforce_its_policies() {
    let mut checked = 0;
    for page in pages() {
        let rules = rules(&page);
        if rules.is_empty() {
            continue;
        }
        let arrive = able_backends(&rules, Direction::In);
        let leave = able_backends(&rules, Direction::Out);
        let list = format!("- Packets that arrive: {arrive}.\n- Packets that leave: {leave}.\n");
        let section = format!("## Who can enforce it\n\n{list}");
        assert!(page.text.contains(&section), "{}: the capabilities ask for\n{section}", page.name);
        checked += 1;
    }
    assert!(checked >= 10, "more pages than {checked} have rules");
}
