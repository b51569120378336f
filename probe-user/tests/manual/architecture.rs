//! Tests that the way of one run in `ARCHITECTURE.md` names functions that exist.

use std::fs;

use crate::documentation::page;

#[test]
fn each_function_of_the_run_is_in_its_file() {
    let text = fs::read_to_string(page::checkout().join("ARCHITECTURE.md")).unwrap();
    let section = text.split("\n## ").find(|section| section.starts_with("One run")).unwrap();
    // A link such as [`Attempt::go`](probe-user/crates/run/src/runner/attempt.rs).
    let links: Vec<&str> = section.split(" | [").skip(1).collect();
    assert!(!links.is_empty());
    for link in links {
        let (functions, rest) = link.split_once("](").unwrap();
        let (file, _) = rest.split_once(')').unwrap();
        let source = fs::read_to_string(page::checkout().join(file)).unwrap();
        for function in functions.split(", ") {
            let name = function.trim_matches('`').rsplit("::").next().unwrap();
            assert!(source.contains(&format!("fn {name}(")), "{file} has no {function}");
        }
    }
}
