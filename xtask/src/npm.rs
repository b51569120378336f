//! The checkers for JavaScript, and the types of the libraries that the examples use.

use std::{fs, path::PathBuf, process::Command};

use serde_json::Value;

use crate::command;

/// The oldest Node.js for the checkers and the examples.
const NODE: u32 = 26;

pub(crate) const WITHOUT_NODE: &str =
    "the checkers for JavaScript need Node.js 26 or later: put its `node` and `npm` into PATH";

const PACKAGES: [(&str, &str); 6] = [
    ("@eslint/js", "10.0.1"),
    ("@types/node", "26.6.13"),
    ("@types/pg", "8.23.1"),
    ("eslint", "10.17.0"),
    ("globals", "17.16.0"),
    ("typescript", "7.1.2"),
];

fn prefix() -> PathBuf {
    crate::root().join("target/tools-npm")
}

pub(crate) fn modules() -> PathBuf {
    prefix().join("node_modules")
}

pub(crate) fn has_node() -> bool {
    let version = command::output(Command::new("node").arg("--version")).unwrap_or_default();
    let major = version.trim_start_matches('v').split('.').next().and_then(|major| major.parse::<u32>().ok());
    major.is_some_and(|major| major >= NODE) && command::find("npm").is_some()
}

fn installed_version(name: &str) -> Option<String> {
    let package: Value = fs::read_to_string(modules().join(name).join("package.json")).ok()?.parse().ok()?;
    Some(package["version"].as_str()?.to_owned())
}

pub(crate) fn is_installed() -> bool {
    // npm writes its lock file last.
    prefix().join("package-lock.json").is_file()
        && PACKAGES.iter().all(|(name, version)| installed_version(name).as_deref() == Some(version))
}

/// Returns the arguments with which npm installs the packages.
pub(crate) fn arguments() -> Vec<String> {
    let prefix = prefix().display().to_string();
    let options = ["install", "--ignore-scripts", "--no-audit", "--no-fund", "--prefix", &prefix];
    let packages = PACKAGES.map(|(name, version)| format!("{name}@{version}"));
    options.into_iter().map(str::to_owned).chain(packages).collect()
}
