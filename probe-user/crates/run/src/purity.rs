//! Tests that judging cannot reach the world: no file, clock, thread, process, socket or agent.
//!
//! All source of the crates that judge is pure, except [`EDGES`]. So a new file is pure until someone adds it to that list.

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
};

use proc_macro2::{TokenStream, TokenTree};

const CRATES: [&str; 4] = ["history", "scenario", "check", "run"];

/// The files and folders that run scenarios, or read and write files.
const EDGES: &[&str] = &[
    "scenario/src/prepared.rs",
    "scenario/src/read.rs",
    "run/src/crew",
    "run/src/folder.rs",
    "run/src/journal.rs",
    "run/src/rebuild.rs",
    "run/src/recorder.rs",
    "run/src/runner",
    "run/src/against/side.rs",
    "run/src/compare/journal.rs",
    "run/src/compare/runner.rs",
    "run/src/compare/variant.rs",
    "run/src/hunt/journal.rs",
    "run/src/hunt/runner.rs",
    "run/src/map/aim.rs",
    "run/src/map/journal.rs",
    "run/src/map/runner.rs",
    "run/src/map/survey.rs",
    "run/src/migration/revisions.rs",
    "run/src/suite/file.rs",
    "run/src/suite/journal.rs",
    "run/src/suite/load.rs",
    "run/src/suite/runner.rs",
];

/// What reaches the world. A path counts if it has these segments in a row.
const WORLD: &[&str] = &[
    "std::env",
    "std::fs",
    "std::io",
    "std::os",
    "std::process",
    "std::thread",
    "mpsc",
    "TcpStream",
    "UdpSocket",
    "ToSocketAddrs",
    // Methods of `Path` that ask the file system.
    "canonicalize",
    "try_exists",
    "exists",
    "is_dir",
    "is_file",
    "read_dir",
    // Clocks.
    "Instant",
    "SystemTime",
    "BootInstant::now",
    "Timestamp::now",
    "ZonedDateTime::now",
    "Event::now",
    "clock::sleep",
    "clock::wait_for",
    "clock::wait_until",
    // What the crates below them offer of the world.
    "agent::Agent",
    "EventSink",
    "at_once",
    "programs::find",
    "load",
    // The edges of this crate.
    "crate::crew",
    "crate::journal",
    "crate::recorder",
    "crate::runner",
    "rebuild",
];

/// Adds each path in the tokens. `std::{fs, io::Read}` gives `std::fs` and `std::io::Read`. Comments and texts give nothing.
fn add_paths(tokens: TokenStream, prefix: &str, paths: &mut BTreeSet<String>) {
    let mut path = prefix.to_owned();
    for token in tokens {
        match token {
            TokenTree::Punct(mark) if mark.as_char() == ':' => path.push(':'),
            TokenTree::Ident(name) => {
                if !path.ends_with("::") {
                    path.clear();
                }
                path += &name.to_string();
                paths.insert(path.clone());
            }
            TokenTree::Group(group) => {
                add_paths(group.stream(), if path.ends_with("::") { &path } else { "" }, paths);
                prefix.clone_into(&mut path);
            }
            TokenTree::Punct(_) | TokenTree::Literal(_) => prefix.clone_into(&mut path),
        }
    }
}

/// Returns what a file uses of the world. Its tests, and the lines that only declare or re-export something, do not count.
fn world_in(source: &str) -> Vec<&'static str> {
    let product = source.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
    let is_declaration = |line: &str| {
        line.ends_with(';')
            && (line.starts_with("mod ") || line.starts_with("pub mod ") || line.starts_with("pub use "))
    };
    let code: Vec<&str> = product.lines().filter(|line| !is_declaration(line)).collect();
    let mut paths = BTreeSet::new();
    add_paths(code.join("\n").parse().expect("Rust"), "", &mut paths);
    let is_used =
        |name: &&str| paths.iter().any(|path| format!("::{path}::").contains(&format!("::{name}::")));
    WORLD.iter().copied().filter(is_used).collect()
}

/// Adds the source files in a folder, at any depth, without tests and their made-up records.
fn add_sources(folder: &Path, files: &mut Vec<PathBuf>) {
    for entry in fs::read_dir(folder).expect("a folder") {
        let path = entry.expect("a file").path();
        let stem = path.file_stem().unwrap_or_default().to_string_lossy();
        if ["made_up", "purity"].contains(&&*stem) || stem.starts_with("tests") {
            continue;
        }
        if path.is_dir() {
            add_sources(&path, files);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            files.push(path);
        }
    }
}

#[test]
fn only_the_edges_reach_the_world() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the folder of the crates");
    let mut files = Vec::new();
    for name in CRATES {
        add_sources(&root.join(name).join("src"), &mut files);
    }
    let mut needless: BTreeSet<&str> = EDGES.iter().copied().collect();
    let mut impure = Vec::new();
    for file in &files {
        let used = world_in(&fs::read_to_string(file).expect("a source file"));
        if used.is_empty() {
            continue;
        }
        let name = file.strip_prefix(root).expect("a file of the crates");
        match EDGES.iter().find(|edge| name.starts_with(edge)) {
            Some(edge) => drop(needless.remove(edge)),
            None => impure.push(format!("{} uses {}", name.display(), used.join(", "))),
        }
    }
    assert!(impure.is_empty(), "let an edge do this, and pass its result in:\n{}", impure.join("\n"));
    assert!(needless.is_empty(), "these are pure, so remove them from EDGES: {needless:?}");
}

#[test]
fn each_spelling_of_a_path_is_found() {
    for (source, used) in [
        ("use std::{collections::BTreeMap, fs::{self, File}};", &["std::fs"][..]),
        ("use crate::{system::judged, runner::Cluster};", &["crate::runner"]),
        ("fn f() { let _ = format!(\"{:?}\", BootInstant::now()); }", &["BootInstant::now"]),
        ("fn f(path: &Path) -> bool { path.is_file() }", &["is_file"]),
        ("/// std::fs\nfn f(now: BootInstant) -> &str { \"std::thread\" }", &[]),
        ("use std::{fmt, net::IpAddr}; use super::{fs, process};", &[]),
    ] {
        assert_eq!(world_in(source), used, "{source}");
    }
}
