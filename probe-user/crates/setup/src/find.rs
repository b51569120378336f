//! Finds installed programs and users. A lab and its set-up both look here, so they agree on what is missing.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use which::{which, which_in};

use crate::extra_postgres;

/// The folders that are searched after `PATH`. `sudo` leaves some of them out.
const USUAL: &str = "/usr/bin:/usr/sbin:/usr/local/bin:/usr/local/sbin";

/// Where packages install PostgreSQL: a folder, and the text before the major version in the names of its entries.
const POSTGRES: [(&str, &str); 3] = [
    // Debian and Ubuntu.
    ("usr/lib/postgresql", ""),
    // The PostgreSQL project's packages for RHEL and Fedora.
    ("usr", "pgsql-"),
    // SUSE.
    ("usr/lib", "postgresql"),
];

/// Returns a program from `PATH`, or from where servers are usually installed.
pub fn program(name: &str) -> Option<PathBuf> {
    which(name).or_else(|_| which_in(name, Some(USUAL), "/")).ok()
}

/// Returns the folder with the programs of the newest PostgreSQL server from a package, or else of the one in `PATH`.
pub fn postgres_bin() -> Option<PathBuf> {
    // `initdb` may be a link, and the other programs lie beside its target.
    let in_path = || fs::canonicalize(program("initdb")?).ok()?.parent().map(Path::to_owned);
    newest_postgres(Path::new("/")).map(|(_, bin)| bin).or_else(in_path)
}

/// Returns the folder with the programs of this major version of PostgreSQL.
pub fn postgres_bin_of(major: u32) -> Option<PathBuf> {
    let places = POSTGRES.into_iter().chain([(extra_postgres::FOLDER, "")]);
    let mut installed = places.flat_map(|(folder, prefix)| postgres_in(&Path::new("/").join(folder), prefix));
    installed.find(|(own, _)| *own == major).map(|(_, bin)| bin)
}

/// Returns the major version of the newest server from a package, and the folder with its programs. A version that set-up has installed for
/// some labs does not count.
pub(crate) fn newest_postgres(root: &Path) -> Option<(u32, PathBuf)> {
    let installed = POSTGRES.iter().flat_map(|(folder, prefix)| postgres_in(&root.join(folder), prefix));
    let extra = root.join(extra_postgres::FOLDER);
    installed.filter(|(major, _)| !extra.join(major.to_string()).is_symlink()).max()
}

/// Returns the major version and the programs of each server in a folder. `prefix` stands before the version in the names of its entries.
fn postgres_in(folder: &Path, prefix: &str) -> Vec<(u32, PathBuf)> {
    let mut servers = Vec::new();
    for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
        let major = entry.file_name().to_string_lossy().strip_prefix(prefix).and_then(|it| it.parse().ok());
        let bin = entry.path().join("bin");
        // The package of the client has the same folder.
        if let Some(major) = major.filter(|_| bin.join("initdb").is_file()) {
            servers.push((major, bin));
        }
    }
    servers
}

/// Returns those of Debian's packages that are not installed, or `None` on a system without dpkg.
pub fn missing_packages(packages: &[String]) -> Option<Vec<String>> {
    let mut query = Command::new(program("dpkg-query")?);
    query.args(["--show", "--showformat", "${db:Status-Status} ${Package} ${Provides}\n"]);
    let packages: Vec<_> = packages.iter().map(|name| crate::with_postgres_version(name)).collect();
    Some(not_listed(&crate::program::output(&mut query)?, &packages))
}

/// Each line of `list` has a package's state, its name, and the names that it provides.
fn not_listed(list: &str, packages: &[String]) -> Vec<String> {
    let installed = list.lines().filter_map(|line| line.strip_prefix("installed "));
    let names: Vec<_> = installed.flat_map(|names| names.split([' ', ','])).collect();
    // A name can end with an architecture.
    let is_there = |package: &str| names.contains(&package.split(':').next().unwrap_or(package));
    packages.iter().filter(|package| !is_there(package)).cloned().collect()
}

pub(crate) fn has_user(name: &str) -> bool {
    Command::new("getent").args(["passwd", name]).output().is_ok_and(|output| output.status.success())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_package_is_there_if_it_is_installed_or_provided() {
        let list = "installed a \nconfig-files b \ninstalled c d (= 1), e\n";
        let asked = ["a:amd64", "b", "d", "e", "f"].map(str::to_owned);
        assert_eq!(not_listed(list, &asked), ["b", "f"]);
    }

    #[test]
    fn the_newest_server_is_found_where_each_system_installs_it() {
        let root = tempfile::tempdir().unwrap();
        let install = |bin: &str, program: &str| {
            fs::create_dir_all(root.path().join(bin)).unwrap();
            fs::write(root.path().join(bin).join(program), "").unwrap();
        };
        install("usr/pgsql-18/bin", "psql");
        assert_eq!(newest_postgres(root.path()), None, "a client is no server");
        for bin in
            ["usr/pgsql-9/bin", "usr/lib/postgresql/15/bin", "usr/pgsql-16/bin", "usr/lib/postgresql17/bin"]
        {
            install(bin, "initdb");
            assert_eq!(newest_postgres(root.path()).unwrap().1, root.path().join(bin));
        }
        let extra = root.path().join(extra_postgres::FOLDER);
        fs::create_dir_all(&extra).unwrap();
        std::os::unix::fs::symlink("/usr/lib/postgresql/19", extra.join("19")).unwrap();
        install("usr/lib/postgresql/19/bin", "initdb");
        assert_eq!(newest_postgres(root.path()).unwrap().0, 17, "an extra version is no default");
    }
}
