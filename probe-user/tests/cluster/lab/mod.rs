//! Tests labs with real clusters: they are started, inspected, damaged, repaired, and removed without a trace.

mod half;
mod heal;
mod life;
mod system;
mod twin_timeline;
mod two;
mod versions;

use std::{fs, os::unix::fs::MetadataExt, path::Path};

/// Asserts that other users cannot list a lab's folder, and have no rights to any of its entries.
fn assert_private(folder: &Path) {
    let about = fs::metadata(folder).unwrap();
    assert_eq!(about.mode() & 0o066, 0, "{}", folder.display());
    let entries: Vec<_> = fs::read_dir(folder).unwrap().flatten().collect();
    assert!(!entries.is_empty());
    for entry in entries {
        assert_eq!(entry.metadata().unwrap().mode() & 0o077, 0, "{}", entry.path().display());
    }
}
