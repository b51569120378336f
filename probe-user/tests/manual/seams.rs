//! Tests that the figures, the verdict, the runner, suites, comparisons, hunts and the frame of reports name no product.

use std::{
    fs,
    path::{Path, PathBuf},
};

const NEUTRAL: [&str; 8] = [
    "record/src/figures",
    "judge/src/verdict",
    "judge/src/runner",
    "judge/src/suite",
    "judge/src/compare",
    "judge/src/crew",
    "judge/src/hunt",
    "report/src",
];

const PRODUCTS: [&str; 7] = ["patroni", "postgres", "haproxy", "etcd", "pgbouncer", "dcs", "leader key"];

/// Returns the sources below a folder, without tests.
fn sources(folder: &Path) -> Vec<PathBuf> {
    let is_for_tests = |path: &PathBuf| {
        let name = path.file_name().unwrap().to_string_lossy();
        ["test", "made_up", "story", "fakes", "corpus"].iter().any(|word| name.starts_with(word))
    };
    let entries =
        fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).filter(|path| !is_for_tests(path));
    let all = entries.flat_map(|path| if path.is_dir() { sources(&path) } else { vec![path] });
    all.filter(|path| path.extension().is_some_and(|extension| extension == "rs")).collect()
}

/// Returns the lines of code that have one of these words. A comment may use a product as an example, and `mod` only lists a folder.
fn naming(file: &Path, words: &[&str]) -> Vec<String> {
    let text = fs::read_to_string(file).unwrap();
    let lines = (1..).zip(text.lines().map(str::trim)).take_while(|(_, line)| !line.ends_with("mod tests {"));
    let is_code = |line: &str| !line.starts_with("//") && !line.split(' ').any(|word| word == "mod");
    let named = lines
        .filter(|(_, line)| is_code(line) && words.iter().any(|word| line.to_lowercase().contains(word)));
    named.map(|(number, line)| format!("{}:{number}: {line}", file.display())).collect()
}

#[test]
fn only_a_products_own_folders_and_the_seams_name_it() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let files: Vec<_> = NEUTRAL.iter().flat_map(|folder| sources(&root.join(folder))).collect();
    let is_neutral = |file: &&PathBuf| {
        let path = file.strip_prefix(root).unwrap().to_string_lossy();
        !path.contains("patroni") && !path.contains("postgres") && !path.ends_with("/system.rs")
    };
    assert!(files.iter().filter(is_neutral).count() > 80, "the folders have moved");
    let found: Vec<_> = files.iter().filter(is_neutral).flat_map(|file| naming(file, &PRODUCTS)).collect();
    assert!(found.is_empty(), "move these behind `system.rs`:\n{}", found.join("\n"));
}

#[test]
fn no_code_knows_the_systems_that_files_describe() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let files = [
        "src",
        "text",
        "core",
        "model",
        "host",
        "cut",
        "observe",
        "act",
        "tls",
        "postgres",
        "agent",
        "fleet",
        "lab",
        "record",
        "scenario",
        "causes",
        "patroni",
        "judge",
        "report",
        "../xtask/src",
    ]
    .map(|folder| sources(&root.join(folder)));
    let found: Vec<_> = files
        .iter()
        .flatten()
        .flat_map(|file| naming(file, &["redis-cli", "redis-server", "repmgrd", "26379"]))
        .collect();
    assert!(found.is_empty(), "{}", found.join("\n"));
}
