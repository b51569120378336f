//! The checkers for JavaScript, and the types of the libraries that the examples use.

use std::path::PathBuf;

/// All of them run on the Node.js 18 of Debian 12.
const PACKAGES: [(&str, &str); 6] = [
    ("@eslint/js", "9.39.5"),
    ("@types/node", "18.19.130"),
    ("@types/pg", "8.23.1"),
    ("eslint", "9.39.5"),
    ("globals", "16.5.0"),
    ("typescript", "5.9.3"),
];

fn prefix() -> PathBuf {
    crate::root().join("target/tools-npm")
}

pub(crate) fn modules() -> PathBuf {
    prefix().join("node_modules")
}

pub(crate) fn is_installed() -> bool {
    // npm writes its lock file last.
    prefix().join("package-lock.json").is_file()
        && PACKAGES.iter().all(|(name, _)| modules().join(name).is_dir())
}

/// Returns the arguments with which npm installs the packages.
pub(crate) fn arguments() -> Vec<String> {
    let prefix = prefix().display().to_string();
    let options = ["install", "--ignore-scripts", "--no-audit", "--no-fund", "--prefix", &prefix];
    let packages = PACKAGES.map(|(name, version)| format!("{name}@{version}"));
    options.into_iter().map(str::to_owned).chain(packages).collect()
}
