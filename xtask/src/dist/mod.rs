//! `cargo xtask dist`: makes the packages for servers without Rust.

mod archive;
mod bill;
mod check;
mod notices;
mod target;
mod tree;

use std::{env, fs, path::Path};

use crate::{command, failure::Failure, manifest::digest, needs::Group, setup};
use target::Target;

/// Make archives and Debian packages with everything that netsplit needs on a server, in `target/dist`.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Only for this architecture.
    #[arg(long, value_enum)]
    target: Option<Target>,
    /// Also install the packages in a bare Debian 12, as the README says, run `netsplit doctor` there, and cut
    /// a host of `netsplit lab hosts` with the packed programs. Needs root.
    #[arg(long)]
    check: bool,
}

pub(crate) fn run(args: &Args) -> Result<(), Failure> {
    setup::ensure(&[Group::Dist])?;
    let made_at = made_at()?;
    let own = Target::own()?;
    let mut built = Vec::new();
    for target in args.target.map_or(Target::ALL.to_vec(), |target| vec![target]) {
        match target.build() {
            Ok(()) => built.push(target),
            Err(Failure::HostCannot(why)) if args.target.is_none() => eprintln!("{why}"),
            Err(other) => return Err(other),
        }
    }
    if !built.contains(&own) {
        // The man pages and completions are printed by a program that runs on this machine.
        own.build()?;
    }

    let out = crate::root().join("target/dist");
    let failed = || Failure::io(format!("cannot make {}", out.display()));
    // Remove old packages, so that the checksums cover only this version.
    let _ = fs::remove_dir_all(&out);
    fs::create_dir_all(&out).map_err(failed())?;
    for target in &built {
        let tree = tempfile::tempdir_in(crate::root().join("target")).map_err(failed())?;
        tree::lay_out(tree.path(), *target, own, &built)?;
        archive::tar(*target, tree.path(), &out, &made_at)?;
        archive::deb(*target, tree.path(), &out, &made_at)?;
        bill::write(*target, &out, &made_at)?;
    }
    let sums = sums(&out).map_err(Failure::io("cannot read what was made"))?;
    fs::write(out.join("SHA256SUMS"), &sums).map_err(failed())?;
    eprint!("{}:\n{sums}", out.display());
    if args.check {
        check::install(&out)?;
        check::cut_a_host(&out)?;
    }
    Ok(())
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
