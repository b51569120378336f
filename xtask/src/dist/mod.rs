//! `cargo xtask dist`: makes the packages for servers without Rust.

mod archive;
mod bill;
mod check;
mod notices;
mod rpm;
mod target;
#[cfg(test)]
#[cfg(feature = "package-tests")]
mod tests_of_formats;
mod tree;

use std::{
    env, fs,
    path::{Path, PathBuf},
};

use crate::{command, failure::Failure, manifest::digest, needs::Group, setup};
use target::Target;
use tree::Programs;

/// Make archives, Debian packages and RPMs with everything that netsplit needs on a server, in `target/dist`.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Only for this architecture.
    #[arg(long, value_enum)]
    target: Option<Target>,
    /// Pack `netsplit` and `netsplit-agent` from this folder, such as target/debug, and build nothing. They must run on
    /// this machine. No bill of materials is written for them.
    #[arg(long, value_name = "DIR", conflicts_with = "target")]
    programs: Option<PathBuf>,
    /// Also install the RPM by `rpm`, follow the manual in a bare Debian 12 from the package to the demo's report, and
    /// cut a host of `netsplit lab hosts` with the packed programs. Needs root.
    #[arg(long)]
    check: bool,
}

pub(crate) fn run(args: &Args) -> Result<(), Failure> {
    let own = Target::own()?;
    if args.check {
        check::is_possible(args.target.unwrap_or(own))?;
    }
    setup::ensure(&[Group::Dist])?;
    let made_at = made_at()?;
    let (built, local) = match &args.programs {
        Some(folder) => (vec![Programs { target: own, folder: folder.clone() }], folder.clone()),
        None => (build(args.target, own)?, own.programs()),
    };

    let out = crate::root().join("target/dist");
    let failed = || Failure::io(format!("cannot make {}", out.display()));
    // Remove old packages, so that the checksums cover only this version.
    let _ = fs::remove_dir_all(&out);
    fs::create_dir_all(&out).map_err(failed())?;
    for programs in &built {
        let tree = tempfile::tempdir_in(crate::root().join("target")).map_err(failed())?;
        tree::lay_out(tree.path(), programs, &local, &built)?;
        for pack in [archive::tar, archive::deb, rpm::pack] {
            pack(programs.target, tree.path(), &out, &made_at)?;
        }
        if args.programs.is_none() {
            bill::write(programs.target, &out, &made_at)?;
        }
    }
    let sums = sums(&out).map_err(Failure::io("cannot read what was made"))?;
    fs::write(out.join("SHA256SUMS"), &sums).map_err(failed())?;
    eprint!("{}:\n{sums}", out.display());
    if args.check {
        check::install_rpm(&out)?;
        check::install(&out)?;
        check::cut_a_host(&out)?;
    }
    Ok(())
}

/// Builds the programs for one architecture, or for all that this machine can build for.
fn build(only: Option<Target>, own: Target) -> Result<Vec<Programs>, Failure> {
    setup::ensure(&[Group::Bill])?;
    let mut built = Vec::new();
    for target in only.map_or(Target::ALL.to_vec(), |target| vec![target]) {
        match target.build() {
            Ok(()) => built.push(Programs { target, folder: target.programs() }),
            Err(Failure::HostCannot(why)) if only.is_none() => eprintln!("{why}"),
            Err(other) => return Err(other),
        }
    }
    if built.iter().all(|programs| programs.target != own) {
        // The man pages and completions are printed by a program that runs on this machine.
        own.build()?;
    }
    Ok(built)
}

/// Returns the time that all files in the packages get, in seconds since 1970. It is the time of the commit,
/// so the same commit gives the same bytes.
fn made_at() -> Result<String, Failure> {
    let committed = || command::output(command::from_root("git").args(["log", "-1", "--format=%ct"]));
    env::var("SOURCE_DATE_EPOCH").ok().or_else(committed).ok_or_else(|| {
        Failure::HostCannot(
            "this is not a git checkout, so set SOURCE_DATE_EPOCH to the time of the release".into(),
        )
    })
}

/// Returns the checksums of a folder's files, as `sha256sum --check` reads them.
fn sums(folder: &Path) -> std::io::Result<String> {
    let mut files = fs::read_dir(folder)?.collect::<Result<Vec<_>, _>>()?;
    files.sort_by_key(fs::DirEntry::file_name);
    let line = |file: &fs::DirEntry| {
        Ok(format!("{}  {}\n", digest(&fs::read(file.path())?), file.file_name().display()))
    };
    files.iter().map(line).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn packages_and_the_bench_optimise_every_crate() {
        let manifest: toml::Table = include_str!("../../../Cargo.toml").parse().unwrap();
        let profiles = &manifest["profile"];
        for (name, inherited) in profiles["release"]["package"].as_table().unwrap() {
            let settings = profiles["shipped"]["package"].get(name).unwrap_or(inherited);
            assert_eq!(settings["opt-level"].as_integer(), Some(3), "{name}");
        }
        assert_eq!(profiles["bench"]["inherits"].as_str(), Some("shipped"));
    }

    #[test]
    fn sha256sum_reads_the_checksums() {
        let folder = tempfile::tempdir().unwrap();
        for name in ["b.deb", "a.tar.gz"] {
            fs::write(folder.path().join(name), name).unwrap();
        }
        let sums = sums(folder.path()).unwrap();
        assert!(sums.lines().map(|line| &line[64..]).eq(["  a.tar.gz", "  b.deb"]), "{sums}");
        fs::write(folder.path().join("SHA256SUMS"), sums).unwrap();
        let mut check = std::process::Command::new("sha256sum");
        check.args(["--check", "--status", "SHA256SUMS"]).current_dir(folder.path());
        assert!(check.status().unwrap().success());
    }
}
