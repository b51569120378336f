//! Hashes the source of a crate and of the workspace's crates below it. Build scripts use it, so that a controller can tell its own agent
//! from that of another checkout.
//!
//! This is an inner part of netsplit. To cut from your own tests, begin with the crate `netsplit-kit`.

#[cfg(test)]
mod tests;

use std::{
    collections::BTreeSet,
    fs,
    hash::{DefaultHasher, Hash, Hasher},
    io,
    path::{Path, PathBuf},
};

/// Gives the crate that is being built an environment variable with the hash of its source, in hexadecimal. `more` names further files.
#[expect(clippy::print_stdout, reason = "cargo reads the output of a build script")]
pub fn export_hash(variable: &str, more: &[&str]) -> io::Result<()> {
    let mut files = source_files(Path::new("."))?;
    files.extend(more.iter().map(PathBuf::from));
    for file in &files {
        println!("cargo::rerun-if-changed={}", file.display());
    }
    println!("cargo::rustc-env={variable}={:08x}", hash(&files)?);
    Ok(())
}

/// Returns the files of the crate in a folder, and of each crate that it uses by path. Tests are left out.
fn source_files(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut crates = BTreeSet::new();
    add_crates(folder, &mut crates)?;
    let mut files = Vec::new();
    for folder in crates {
        files.push(folder.join("Cargo.toml"));
        add_files(&folder.join("src"), &mut files)?;
    }
    files.sort();
    Ok(files)
}

fn add_crates(folder: &Path, crates: &mut BTreeSet<PathBuf>) -> io::Result<()> {
    if !crates.insert(folder.canonicalize()?) {
        return Ok(());
    }
    let manifest = fs::read_to_string(folder.join("Cargo.toml"))?;
    for path in path_dependencies(&manifest) {
        add_crates(&folder.join(path), crates)?;
    }
    Ok(())
}

/// Returns each `path` in the table `[dependencies]`. A test compares the result with what cargo says.
fn path_dependencies(manifest: &str) -> Vec<&str> {
    let from_table = manifest.lines().skip_while(|line| *line != "[dependencies]");
    let table = from_table.skip(1).take_while(|line| !line.starts_with('['));
    table.filter_map(|line| line.split_once("path = \"")?.1.split('"').next()).collect()
}

fn add_files(folder: &Path, files: &mut Vec<PathBuf>) -> io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        if !is_source(&entry.file_name().to_string_lossy()) {
            continue;
        }
        if entry.path().is_dir() {
            add_files(&entry.path(), files)?;
        } else {
            files.push(entry.path());
        }
    }
    Ok(())
}

/// Returns whether a file or a folder with this name can be part of the program.
fn is_source(name: &str) -> bool {
    let is_test = matches!(name, "tests.rs" | "tests" | "snapshots");
    let is_of_an_editor = name.starts_with('.') || name.ends_with('~');
    !is_test && !is_of_an_editor
}

/// Hashes only the content, so the result is the same wherever the checkout is.
fn hash(files: &[PathBuf]) -> io::Result<u32> {
    let mut hasher = DefaultHasher::new();
    for file in files {
        fs::read(file)?.hash(&mut hasher);
    }
    Ok((hasher.finish() >> 32) as u32)
}
