//! Packs a small tree in each format, and reads it back with the system's own tools.

use std::{fs, os::unix::fs::symlink, path::Path, process::Command};

use tempfile::TempDir;

use super::{
    archive, rpm,
    target::{Target, VERSION},
    tree,
};
use crate::command;

const MADE_AT: &str = "1700000000";

/// Returns a tree with one file of each kind. Its path has a space.
fn small_tree(target: Target) -> TempDir {
    let tree = TempDir::with_prefix("a tree").unwrap();
    for file in [
        "bin/netsplit",
        "lib/netsplit/netsplit-agent",
        "share/netsplit/policies/cuts/a.toml",
        "share/doc/netsplit/README.md",
        "share/man/man1/netsplit.1.gz",
        "share/bash-completion/completions/netsplit",
        "share/fish/vendor_completions.d/netsplit.fish",
        "share/zsh/vendor-completions/_netsplit",
    ] {
        tree::write(&tree.path().join("usr").join(file), &format!("#!/usr/bin/python3\n# {file}\n")).unwrap();
    }
    symlink("../../netsplit/policies", tree.path().join("usr/share/doc/netsplit/policies")).unwrap();
    tree::write(&tree.path().join("DEBIAN/control"), &tree::control(target)).unwrap();
    sh(tree.path(), "chmod -R u=rwX,go=rX . && chmod 755 usr/bin/* usr/lib/netsplit/*");
    tree
}

/// Runs a script in a folder, and returns its output. rpm keeps its database there.
fn sh(folder: &Path, script: &str) -> String {
    let mut sh = Command::new("sh");
    command::output_of(sh.current_dir(folder).env("HOME", folder).args(["-ec", script])).unwrap()
}

#[test]
fn rpm_reads_the_package_of_each_architecture() {
    for target in Target::ALL {
        let (tree, out) = (small_tree(target), TempDir::new().unwrap());
        rpm::pack(target, tree.path(), out.path(), MADE_AT).unwrap();
        let query = |options: &str| sh(out.path(), &format!("rpm --query --package *.rpm {options}"));
        assert!(sh(out.path(), "rpm --checksig *.rpm").ends_with("digests OK\n"));
        assert_eq!(
            query("--queryformat '%{NAME} %{ARCH} %{OS} %{BUILDTIME} %{LICENSE}'"),
            format!("netsplit {} linux {MADE_AT} MIT OR Apache-2.0", target.machine())
        );
        let requires = query("--requires");
        assert!(requires.lines().all(|line| line.starts_with("rpmlib(")), "{requires}");
        assert_eq!(
            query("--queryformat '[%{FILEMODES:perms} %{FILEUSERNAME} %{FILENAMES}\\n]'"),
            "\
-rwxr-xr-x root /usr/bin/netsplit
drwxr-xr-x root /usr/lib/netsplit
-rwxr-xr-x root /usr/lib/netsplit/netsplit-agent
-rw-r--r-- root /usr/share/bash-completion/completions/netsplit
drwxr-xr-x root /usr/share/doc/netsplit
-rw-r--r-- root /usr/share/doc/netsplit/README.md
lrwxrwxrwx root /usr/share/doc/netsplit/policies
-rw-r--r-- root /usr/share/fish/vendor_completions.d/netsplit.fish
-rw-r--r-- root /usr/share/man/man1/netsplit.1.gz
drwxr-xr-x root /usr/share/netsplit
drwxr-xr-x root /usr/share/netsplit/policies
drwxr-xr-x root /usr/share/netsplit/policies/cuts
-rw-r--r-- root /usr/share/netsplit/policies/cuts/a.toml
-rw-r--r-- root /usr/share/zsh/site-functions/_netsplit
"
        );
    }
}

#[test]
fn all_formats_have_the_same_files_and_the_same_bytes_each_time() {
    let target = Target::X86_64;
    let [first, second] = [(); 2].map(|()| {
        let (tree, out) = (small_tree(target), TempDir::new().unwrap());
        for pack in [archive::tar, archive::deb, rpm::pack] {
            pack(target, tree.path(), out.path(), MADE_AT).unwrap();
        }
        out
    });
    assert_eq!(super::sums(first.path()).unwrap(), super::sums(second.path()).unwrap());
    sh(
        first.path(),
        &format!(
            "tar -xzf *.tar.gz && dpkg-deb --extract *.deb deb && mkdir rpm && rpm2archive - < $(ls *.rpm) | tar -xzC rpm
            diff -r rpm/usr netsplit-{VERSION}-x86_64
            diff -r --exclude=zsh rpm/usr deb/usr"
        ),
    );
}

#[test]
fn a_file_that_the_rpm_would_lack_is_an_error() {
    let (tree, out) = (small_tree(Target::X86_64), TempDir::new().unwrap());
    fs::write(tree.path().join("usr/bin/another"), "").unwrap();
    let error = rpm::pack(Target::X86_64, tree.path(), out.path(), MADE_AT).unwrap_err().to_string();
    assert!(error.contains("/usr/bin/another"), "{error}");
}
