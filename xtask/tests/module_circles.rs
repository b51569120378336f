//! Checks that no top-level module of a crate uses a module that uses it. It reads the source as rustfmt writes it.
#![cfg(test)]

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::Path,
};

/// The modules that each module uses.
type Uses = BTreeMap<String, BTreeSet<String>>;

#[test]
fn the_modules_of_report_form_no_circle() {
    assert_no_circle("report");
}

#[test]
fn the_modules_of_history_form_no_circle() {
    assert_no_circle("history");
}

fn assert_no_circle(folder: &str) {
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("../probe-user/crates").join(folder).join("src");
    let owners = owners(&code(&source.join("lib.rs")));
    let mut uses = Uses::new();
    for module in owners.values().collect::<BTreeSet<_>>() {
        let mut names = names_from_root(&source.join(module), 1);
        names.extend(names_from_root(&source.join(format!("{module}.rs")), 1));
        let others = names.iter().filter_map(|name| owners.get(name)).filter(|owner| *owner != module);
        uses.insert(module.clone(), others.cloned().collect());
    }
    assert!(uses.values().any(|others| !others.is_empty()), "no imports were found in {folder}");
    for module in uses.keys() {
        follow(&uses, &[], module);
    }
}

fn follow(uses: &Uses, way: &[&str], module: &str) {
    assert!(!way.contains(&module), "a circle: {} -> {module}; lib.rs has the order", way.join(" -> "));
    for next in &uses[module] {
        follow(uses, &[way, &[module]].concat(), next);
    }
}

/// Returns a file without its comments and the tests at its end.
fn code(file: &Path) -> String {
    let text = fs::read_to_string(file).unwrap();
    let lines = text.lines().take_while(|line| !line.ends_with("mod tests {"));
    lines.filter(|line| !line.trim_start().starts_with("//")).collect::<Vec<_>>().join("\n")
}

/// Returns the module behind each name that `lib.rs` declares or exports.
fn owners(lib: &str) -> BTreeMap<String, String> {
    let modules: Vec<_> = lib.split("mod ").skip(1).map(first_word).collect();
    let mut owners = BTreeMap::new();
    for path in lib.split("use ").skip(1).flat_map(branches) {
        let module = first_word(path);
        if modules.contains(&module) {
            owners.extend(words(path).map(|name| (name.to_owned(), module.to_owned())));
        }
    }
    owners.extend(modules.into_iter().map(|module| (module.to_owned(), module.to_owned())));
    owners
}

/// Returns the names that a file or a folder takes from the crate's root, which is `depth` levels above it.
fn names_from_root(path: &Path, depth: usize) -> Vec<String> {
    let mut names = Vec::new();
    if path.ends_with("tests") || path.ends_with("tests.rs") {
        return names;
    }
    if path.is_dir() {
        for entry in fs::read_dir(path).unwrap() {
            let inner = entry.unwrap().path();
            names.extend(names_from_root(&inner, if inner.ends_with("mod.rs") { depth } else { depth + 1 }));
        }
    } else if path.is_file() && path.extension().is_some_and(|extension| extension == "rs") {
        let text = code(path).replace(&"super::".repeat(depth), "crate::");
        names.extend(text.split("crate::").skip(1).flat_map(branches).map(first_word).map(str::to_owned));
    }
    names
}

/// Splits `{a, b::{c, d}};` into `a` and `b::{c, d}`. A path without outer braces is its only branch.
fn branches(text: &str) -> Vec<&str> {
    let statement = text.split(';').next().unwrap_or_default();
    let Some(group) = statement.strip_prefix('{') else { return vec![statement] };
    let mut depth = 0;
    let is_outer_comma = |letter| {
        depth += i32::from(letter == '{') - i32::from(letter == '}');
        letter == ',' && depth == 0
    };
    group.split(is_outer_comma).collect()
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|letter: char| !letter.is_alphanumeric() && letter != '_').filter(|word| !word.is_empty())
}

fn first_word(text: &str) -> &str {
    words(text).next().unwrap_or_default()
}
