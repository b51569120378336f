//! Computes the protocol's version from the source of this crate, which has the types of all messages.

use std::{
    fs,
    hash::{DefaultHasher, Hasher},
    io,
    path::Path,
};

fn main() -> io::Result<()> {
    let mut hasher = DefaultHasher::new();
    add(Path::new("src"), &mut hasher)?;
    println!("cargo::rustc-env=NETSPLIT_PROTOCOL={:x}", hasher.finish() >> 32);
    Ok(())
}

/// Adds the source files in a folder, except tests.
fn add(folder: &Path, hasher: &mut DefaultHasher) -> io::Result<()> {
    let paths: io::Result<Vec<_>> = fs::read_dir(folder)?.map(|entry| Ok(entry?.path())).collect();
    let mut paths = paths?;
    paths.sort();
    for path in paths {
        if path.is_dir() {
            add(&path, hasher)?;
        } else if path.extension().is_some_and(|extension| extension == "rs") && !path.ends_with("tests.rs") {
            println!("cargo::rerun-if-changed={}", path.display());
            hasher.write(&fs::read(&path)?);
        }
    }
    Ok(())
}
