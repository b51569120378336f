//! `cargo xtask api`: compares the public interface with the listing of what was released.
//!
//! `rustdoc` describes the crates, `names` follows their re-exports, `facts` and `syntax` turn each item into lines, and
//! `listing` stores and compares those.
//!
//! All that is listed stays, but the listing grows only by what `netsplit-kit` offers. The other crates have to make items public
//! for each other, and a promise for each of those would freeze their design.

mod facts;
mod listing;
mod names;
mod rustdoc;
mod syntax;
#[cfg(test)]
mod tests;

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
};

use self::{
    listing::Listing,
    rustdoc::{Build, Crate},
};
use crate::{command, failure::Failure, git};

/// The only crate that offers new items to programs.
const KIT: &str = "netsplit_kit";

/// Compare the public interface of the shipped crates with a release, and fail if a program could stop compiling.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// A commit, of which every public item counts, listed or not. If omitted, the listing in `xtask/api`
    #[arg(long, value_name = "REV")]
    against: Option<String>,
    /// Only this crate, such as `netsplit-core`, with all that it re-exports. Can be repeated
    #[arg(long, short, value_name = "NAME")]
    package: Vec<String>,
    /// If there is no break, add what is new in `netsplit-kit` to the listing. No line is removed or changed
    #[arg(long, conflicts_with_all = ["against", "package"])]
    add: bool,
}

pub(crate) fn run(args: &Args) -> Result<(), Failure> {
    // cargo would mistake the crates of one checkout for those of the other, so each has its own target folder.
    let folder = crate::root().join("target/api");
    let mut released = match &args.against {
        Some(revision) => {
            let source = folder.join("source");
            git::export(&git::commit(revision, "--against")?, &source)?;
            facts::list(&describe(&source, Build::Into(&folder.join("before")))?, &Listing::default())
        }
        None => Listing::read(&listing_folder())?,
    };
    let libraries: Vec<_> = args.package.iter().map(|package| library_of(package)).collect();
    let promised = if libraries.is_empty() { released.clone() } else { released.of_crates(&libraries)? };
    let current = facts::list(&describe(crate::root(), Build::Into(&folder.join("after")))?, &released);
    compare(&promised, &current)?;
    if args.add {
        let added = released.add_crate(&current, KIT)?;
        released.write(&listing_folder())?;
        eprintln!("added {added} lines to xtask/api");
    }
    Ok(())
}

/// Compares the checkout with the listing. It compiles nothing if the tests are built already, with the same compiler.
pub(crate) fn check() -> Result<(), Failure> {
    let mut released = Listing::read(&listing_folder())?;
    let current = facts::list(&describe(crate::root(), Build::OfTests(&command::ALL_TESTS))?, &released);
    compare(&released, &current)?;
    let new = released.add_crate(&current, KIT)?;
    if new > 0 {
        eprintln!("the listing lacks {new} new lines of netsplit-kit: run `cargo xtask api --add`");
    }
    Ok(())
}

fn listing_folder() -> PathBuf {
    crate::root().join("xtask/api")
}

fn compare(released: &Listing, current: &Listing) -> Result<(), Failure> {
    let breaks = released.breaks(current);
    if breaks.is_empty() {
        eprintln!("found no break in {} public items", released.names().count());
        return Ok(());
    }
    Err(Failure::Failed(format!(
        "a program that uses these items can stop compiling: restore what was released\n\n{}",
        breaks.join("\n")
    )))
}

/// Describes the crates of a checkout that are part of the command or of the library.
fn describe(checkout: &Path, build: Build) -> Result<Vec<Crate>, Failure> {
    let mut cargo = command::cargo();
    cargo.args(["tree", "--locked", "--package", "probe-user", "--edges", "normal", "--prefix", "none"]);
    // An earlier commit may not have the library.
    if checkout.join("probe-user/kit").exists() {
        cargo.args(["--package", "netsplit-kit"]);
    }
    let packages = own_crates(&command::output_of(cargo.current_dir(checkout))?);
    rustdoc::describe(checkout, &packages, build)
}

/// Returns the workspace's crates from what `cargo tree` prints. Leaves out `probe-ebpf`, whose types change with `ABI_VERSION`.
fn own_crates(tree: &str) -> Vec<String> {
    let names = tree.lines().filter(|line| line.contains(" (/")).filter_map(|line| line.split(' ').next());
    let names: BTreeSet<_> = names.filter(|name| *name != "probe-ebpf").collect();
    names.into_iter().map(str::to_owned).collect()
}

/// Returns the name by which a program imports a package.
fn library_of(package: &str) -> String {
    if package == "probe-user" { "netsplit" } else { package }.replace('-', "_")
}
