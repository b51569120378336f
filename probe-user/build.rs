//! Lists the files of `policies`, so that the command can carry them.

use std::{
    env, fs, io,
    path::{Path, PathBuf},
};

const POLICIES: &str = "../policies";

fn main() -> io::Result<()> {
    println!("cargo::rerun-if-changed={POLICIES}");
    let mut names = Vec::new();
    list("", &mut names)?;
    names.sort();
    let row = |name: &String| {
        let file = format!("/{POLICIES}/{name}");
        format!("({name:?}, include_bytes!(concat!(env!(\"CARGO_MANIFEST_DIR\"), {file:?}))),\n")
    };
    let out = PathBuf::from(env::var_os("OUT_DIR").unwrap_or_default());
    fs::write(out.join("examples.rs"), format!("&[\n{}]", names.iter().map(row).collect::<String>()))
}

/// Adds the files below a folder, except hidden ones and an editor's backups. `folder` is empty, or ends with a slash.
fn list(folder: &str, names: &mut Vec<String>) -> io::Result<()> {
    for entry in fs::read_dir(Path::new(POLICIES).join(folder))? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if name.starts_with('.') || name.ends_with('~') {
            continue;
        }
        if entry.path().is_dir() {
            list(&format!("{folder}{name}/"), names)?;
        } else {
            names.push(format!("{folder}{name}"));
        }
    }
    Ok(())
}
