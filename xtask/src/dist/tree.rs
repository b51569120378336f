//! Lays out the files of a package as they are installed. The archive contains the same files.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use super::{
    notices,
    target::{Target, VERSION},
};
use crate::{command, failure::Failure};

pub(super) const SUMMARY: &str = "cuts a cluster's network on purpose, and reports what the cluster does";

pub(super) const DESCRIPTION: &str = "\
netsplit cuts the network between the nodes of a cluster, by eBPF or nftables,
and always removes the cut afterwards. It reports how long clients could not
write, how many acknowledged writes were lost, and whether two primaries were
writable.";

/// A folder with `netsplit` and `netsplit-agent`.
pub(super) struct Programs {
    pub target: Target,
    pub folder: PathBuf,
}

/// Writes the files of a package to `tree`: `usr` is installed, and `DEBIAN` describes the package. `local` is
/// a folder with programs for this machine. They print the man pages and completions.
///
/// Every package contains the agents for all architectures, because the hosts of a cluster may differ.
pub(super) fn lay_out(
    tree: &Path,
    programs: &Programs,
    local: &Path,
    built: &[Programs],
) -> Result<(), Failure> {
    let (usr, target) = (tree.join("usr"), programs.target);
    copy(&programs.folder.join("netsplit"), &usr.join("bin/netsplit"))?;
    for other in built {
        // Controllers expect the agent for the host's own architecture under the plain name. Agents with longer
        // names are removed by `revert --all --on`.
        let suffix =
            if other.target == target { String::new() } else { format!("-{}", other.target.machine()) };
        let agent = format!("lib/netsplit/netsplit-agent{suffix}");
        copy(&other.folder.join("netsplit-agent"), &usr.join(agent))?;
    }
    copy(&crate::root().join("policies"), &usr.join("share/netsplit/policies"))?;
    for document in documents()? {
        copy(&crate::root().join(&document), &usr.join("share/doc/netsplit").join(document))?;
    }
    let link = usr.join("share/doc/netsplit/policies");
    std::os::unix::fs::symlink("../../netsplit/policies", &link)
        .map_err(Failure::io(format!("cannot make {}", link.display())))?;

    let netsplit = || Command::new(local.join("netsplit"));
    let man = usr.join("share/man/man1");
    command::run(netsplit().arg("man").arg("--out").arg(&man))?;
    command::run(Command::new("gzip").args(["-9", "--no-name", "--recursive"]).arg(&man))?;
    for (shell, file) in [
        ("bash", "bash-completion/completions/netsplit"),
        ("fish", "fish/vendor_completions.d/netsplit.fish"),
        ("zsh", "zsh/vendor-completions/_netsplit"),
    ] {
        write(&usr.join("share").join(file), &command::output_of(netsplit().args(["completions", shell]))?)?;
    }
    write(&usr.join("share/doc/netsplit/copyright"), &notices::of(target)?)?;
    write(&tree.join("DEBIAN/control"), &control(target))?;
    // Set the modes, so that they do not depend on this shell's umask.
    command::run(Command::new("chmod").args(["-R", "u=rwX,go=rX"]).arg(tree))
}

/// Returns the manual's folder, and the licences and pages at the top of the checkout. They keep their places relative to
/// each other, so the links between them work.
fn documents() -> Result<Vec<String>, Failure> {
    let entries = fs::read_dir(crate::root()).map_err(Failure::io("cannot read the checkout"))?;
    let names = entries.flatten().filter_map(|entry| entry.file_name().into_string().ok());
    let is_page = |name: &str| Path::new(name).extension().is_some_and(|extension| extension == "md");
    Ok(names.filter(|name| name == "docs" || name.starts_with("LICENSE-") || is_page(name)).collect())
}

/// The programs are static, so the package depends on nothing.
pub(super) fn control(target: Target) -> String {
    format!(
        "\
Package: netsplit
Version: {VERSION}
Architecture: {}
Maintainer: The netsplit developers
Section: net
Priority: optional
Recommends: openssh-client
Suggests: nftables
Description: {SUMMARY}
 {}
",
        target.debian(),
        DESCRIPTION.replace('\n', "\n ")
    )
}

/// Copies a file or a folder.
fn copy(from: &Path, to: &Path) -> Result<(), Failure> {
    make_parent(to)?;
    command::run(Command::new("cp").arg("-RT").arg(from).arg(to))
}

/// Writes a file, and makes its folder.
pub(super) fn write(path: &Path, text: &str) -> Result<(), Failure> {
    make_parent(path)?;
    fs::write(path, text).map_err(Failure::io(format!("cannot write {}", path.display())))
}

fn make_parent(path: &Path) -> Result<(), Failure> {
    let folder = path.parent().unwrap_or(path);
    fs::create_dir_all(folder).map_err(Failure::io(format!("cannot make {}", folder.display())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_package_has_every_document_that_the_readme_links_to() {
        let documents = documents().unwrap();
        let readme = fs::read_to_string(crate::root().join("README.md")).unwrap();
        let targets = readme.split("](").skip(1).filter_map(|rest| rest.split([')', '#', '/']).next());
        let files: Vec<_> =
            targets.filter(|top| !top.ends_with(':') && crate::root().join(top).is_file()).collect();
        assert!(files.contains(&"CHANGELOG.md") && documents.iter().any(|name| name == "docs"));
        for file in files {
            assert!(documents.iter().any(|name| name == file), "{file} is not in {documents:?}");
        }
    }
}
