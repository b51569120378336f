//! The listing of a public interface: its files, and what counts as a break.
//!
//! Each crate has a file. It has the name of each item, and below it, indented, the item's facts:
//!
//! ```text
//! netsplit_core::Example
//!     struct
//!     exhaustive {size}
//!     field size: u8
//!     impl Clone | Send
//!     use netsplit_model::Example
//! ```

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::Path,
};

use crate::failure::Failure;

/// The start of the fact that names a trait's members without a default. Unlike other lists, this one may shrink.
pub(super) const REQUIRES: &str = "requires ";

/// The start of the facts that share a line, and what stands between them.
const IMPL: &str = "impl ";
const BETWEEN: &str = " | ";

const INDENT: &str = "    ";
const HEADER: &str =
    "# The released interface. `cargo xtask api --add` adds to it. CONTRIBUTING.md has the rules.\n";

/// The lines of each item, by the item's name.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Listing(BTreeMap<String, Vec<String>>);

impl Listing {
    pub(super) fn from_facts(facts: &BTreeMap<String, BTreeSet<String>>) -> Self {
        Self(facts.iter().map(|(name, facts)| (name.clone(), lines_of(facts))).collect())
    }

    pub(super) fn read(folder: &Path) -> Result<Self, Failure> {
        let cannot = || Failure::io(format!("cannot read the listing in {}", folder.display()));
        let mut listing = Self::default();
        for file in fs::read_dir(folder).map_err(cannot())? {
            let file = file.map_err(cannot())?.path();
            if file.extension().is_some_and(|extension| extension == "txt") {
                listing.parse(&fs::read_to_string(file).map_err(cannot())?);
            }
        }
        if listing.0.is_empty() {
            return Err(Failure::Failed(format!("{} lists nothing: restore its files", folder.display())));
        }
        Ok(listing)
    }

    fn parse(&mut self, text: &str) {
        let mut name = "";
        for line in text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
            let fact = line.strip_prefix(INDENT);
            if fact.is_none() {
                name = line;
            }
            self.0.entry(name.to_owned()).or_default().extend(fact.map(str::to_owned));
        }
    }

    pub(super) fn write(&self, folder: &Path) -> Result<(), Failure> {
        let mut files = BTreeMap::new();
        for (name, lines) in &self.0 {
            let text = files.entry(crate_of(name)).or_insert_with(|| HEADER.to_owned());
            text.extend([name, "\n"]);
            text.extend(lines.iter().flat_map(|line| [INDENT, line, "\n"]));
        }
        files.into_iter().try_for_each(|(name, text)| {
            let file = folder.join(name).with_extension("txt");
            fs::write(&file, text).map_err(Failure::io(format!("cannot write {}", file.display())))
        })
    }

    pub(super) fn names(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }

    /// Returns the items that these crates define or re-export, without their aliases in other crates.
    pub(super) fn of_crates(&self, crates: &[String]) -> Result<Self, Failure> {
        if let Some(unknown) = crates.iter().find(|name| !self.0.contains_key(*name)) {
            return Err(Failure::Failed(format!("the release has no crate `{unknown}`")));
        }
        let is_wanted = |path: &str| crates.iter().any(|name| name == crate_of(path));
        let mut part = self.clone();
        part.0.retain(|name, lines| {
            lines.retain(|line| line.strip_prefix("use ").is_none_or(is_wanted));
            is_wanted(name) || lines.iter().any(|line| line.starts_with("use "))
        });
        Ok(part)
    }

    /// Adds the new facts of the items that one crate defines or re-exports. Returns the number of new lines.
    pub(super) fn add_crate(&mut self, current: &Self, name: &str) -> Result<usize, Failure> {
        let offered = current.of_crates(&[name.to_owned()])?;
        Ok(self.add(&offered))
    }

    /// Adds the facts that only `current` has, in lines of their own. Returns the number of those lines.
    fn add(&mut self, current: &Self) -> usize {
        let mut added = 0;
        for (name, now) in &current.0 {
            let lines = self.0.entry(name.clone()).or_default();
            let new = lines_of(&(&facts_of(now) - &facts_of(lines)));
            added += new.len();
            lines.extend(new);
        }
        added
    }

    /// Describes each item of which `current` lacks a fact. Those that are gone come first, because they change others.
    pub(super) fn breaks(&self, current: &Self) -> Vec<String> {
        let (mut gone, mut changed) = (Vec::new(), Vec::new());
        for (name, lines) in &self.0 {
            let Some(now) = current.0.get(name) else {
                gone.push(format!("{name} is gone"));
                continue;
            };
            let (before, now) = (facts_of(lines), facts_of(now));
            let lost: Vec<_> = before.iter().filter(|fact| !holds(fact, &now)).collect();
            if !lost.is_empty() {
                let mut text = name.clone();
                text.extend(lost.into_iter().flat_map(|fact| ["\n    no longer: ", fact]));
                let new = now.difference(&before).filter(|fact| !fact.starts_with("use "));
                text.extend(new.flat_map(|fact| ["\n    new:       ", fact]));
                changed.push(text);
            }
        }
        [gone, changed].concat()
    }
}

fn holds(fact: &str, now: &BTreeSet<String>) -> bool {
    match required(fact) {
        Some(before) => now.iter().filter_map(|fact| required(fact)).any(|now| now.is_subset(&before)),
        None => now.contains(fact),
    }
}

fn required(fact: &str) -> Option<BTreeSet<&str>> {
    Some(fact.strip_prefix(REQUIRES)?.trim_matches(['{', '}']).split_terminator(", ").collect())
}

fn lines_of(facts: &BTreeSet<String>) -> Vec<String> {
    let mut lines: Vec<_> = facts.iter().filter(|fact| !fact.starts_with(IMPL)).cloned().collect();
    let traits: Vec<_> = facts.iter().filter_map(|fact| fact.strip_prefix(IMPL)).collect();
    if !traits.is_empty() {
        lines.push(IMPL.to_owned() + &traits.join(BETWEEN));
    }
    lines.sort_by_key(|line| match line.split([' ', '<', ':']).next() {
        Some("struct" | "enum" | "trait") => 0,
        Some("exhaustive" | "field" | "variant" | "requires") => 1,
        Some("impl") => 3,
        Some("use") => 4,
        _ => 2,
    });
    lines
}

fn facts_of(lines: &[String]) -> BTreeSet<String> {
    let facts = lines.iter().flat_map(|line| match line.strip_prefix(IMPL) {
        Some(traits) => traits.split(BETWEEN).map(|name| IMPL.to_owned() + name).collect(),
        None => vec![line.clone()],
    });
    facts.collect()
}

fn crate_of(path: &str) -> &str {
    path.split_once("::").map_or(path, |(name, _)| name)
}
