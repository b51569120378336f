//! Packs the files as an RPM, for RHEL and the systems like it. Debian's `rpmbuild` can do that for every architecture.

use std::{fs, path::Path, process::Command};

use super::{
    target::{Target, VERSION},
    tree::{self, DESCRIPTION, SUMMARY},
};
use crate::{command, failure::Failure};

/// The macros that make the package the same, whichever machine builds it.
const MACROS: [&str; 9] = [
    "_buildhost netsplit",
    "use_source_date_epoch_as_buildtime 1",
    "clamp_mtime_to_source_date_epoch 1",
    // Every rpm reads xz. A system in FIPS mode needs SHA-256.
    "_binary_payload w6.xzdio",
    "_binary_filedigest_algorithm 8",
    // The files are packed as they are: rpm strips nothing, compresses no man page again, and adds no links for debuggers.
    "__os_install_post %{nil}",
    "debug_package %{nil}",
    "_build_id_links none",
    // A file that the list in `spec` lacks is an error.
    "_unpackaged_files_terminate_build 1",
];

/// Returns the version as rpm writes it. A tilde sorts a pre-release before its release.
fn version() -> String {
    VERSION.replace('-', "~")
}

pub(super) fn file_name(target: Target) -> String {
    format!("netsplit-{}-1.{}.rpm", version(), target.machine())
}

/// Packs `tree/usr` as an RPM.
pub(super) fn pack(target: Target, tree: &Path, out: &Path, made_at: &str) -> Result<(), Failure> {
    // rpmbuild's scripts cannot handle spaces in this path, and the checkout's path may have some.
    let top = tempfile::tempdir().map_err(Failure::io("cannot make a folder for rpmbuild"))?;
    tree::write(&top.path().join("netsplit.spec"), &spec())?;
    let mut rpmbuild = Command::new("rpmbuild");
    rpmbuild.args(["-bb", "--target", &format!("{}-linux", target.machine())]);
    rpmbuild.args(MACROS.map(|definition| format!("--define={definition}")));
    rpmbuild.args(["_topdir", "_dbpath"].map(|name| format!("--define={name} {}", top.path().display())));
    // The macros in the caller's home folder must not count.
    rpmbuild.env("HOME", top.path()).env("TREE", tree).env("SOURCE_DATE_EPOCH", made_at);
    command::run_quietly(rpmbuild.arg(top.path().join("netsplit.spec")))?;
    let name = file_name(target);
    let made = top.path().join("RPMS").join(target.machine()).join(&name);
    fs::copy(made, out.join(&name)).map(drop).map_err(Failure::io(format!("cannot copy {name}")))
}

/// The programs are static, so the package requires nothing. It owns only the folders that have netsplit's name.
fn spec() -> String {
    format!(
        "\
Name: netsplit
Version: {version}
Release: 1
Summary: {SUMMARY}
License: {license}
AutoReqProv: no
Recommends: openssh-clients
Suggests: nftables

%description
{DESCRIPTION}

%install
mkdir -p %{{buildroot}}
cp -a \"$TREE/usr\" %{{buildroot}}
mv %{{buildroot}}/usr/share/zsh/vendor-completions %{{buildroot}}/usr/share/zsh/site-functions

%files
%defattr(-,root,root,-)
/usr/bin/netsplit
/usr/lib/netsplit
/usr/share/netsplit
%doc /usr/share/doc/netsplit
%doc /usr/share/man/man1/*
/usr/share/bash-completion/completions/netsplit
/usr/share/fish/vendor_completions.d/netsplit.fish
/usr/share/zsh/site-functions/_netsplit
",
        version = version(),
        license = env!("CARGO_PKG_LICENSE"),
    )
}
