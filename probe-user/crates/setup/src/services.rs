//! Disables the services that new packages have enabled.
//!
//! Debian's packages enable a service by links below `/etc`, whether or not systemd is installed. A link counts as a package's if it
//! leads to one of its files. So an operator's own unit stays enabled, even if it has the same name.

use std::{
    collections::BTreeSet,
    fs, io,
    path::{Path, PathBuf},
    process::Command,
};

use crate::{SetupError, find, program};

/// Disables and stops all services, sockets and timers of these packages.
pub(crate) fn switch_off(packages: &[&str]) -> Result<(), SetupError> {
    // dpkg fails if a package is not installed, as after an interruption. It still lists the files of the others.
    let listed = Command::new("dpkg-query").arg("--listfiles").args(packages).output();
    let listed = listed.map_err(SetupError::io("cannot run dpkg-query".to_owned()))?;
    let units = disable(Path::new("/etc"), &String::from_utf8_lossy(&listed.stdout))?;
    let may_run = !units.is_empty() && Path::new("/run/systemd/system").is_dir();
    if let Some(systemctl) = find::program("systemctl").filter(|_| may_run) {
        program::run_quietly(Command::new(&systemctl).arg("daemon-reload"), &|| false)?;
        // An operator's own `policy-rc.d` may have allowed them to start.
        program::run_quietly(Command::new(&systemctl).arg("stop").args(units), &|| false)?;
    }
    Ok(())
}

/// Disables what links to one of the `files`, which has a path on each line. Returns the system's units that would have started at boot.
fn disable(etc: &Path, files: &str) -> Result<BTreeSet<String>, SetupError> {
    let files = regular_files(files);
    let system_links = links_to(&files, &etc.join("systemd/system"));
    let user_links = links_to(&files, &etc.join("systemd/user"));
    for link in system_links.iter().chain(&user_links) {
        fs::remove_file(link).map_err(cannot_disable(link))?;
    }
    for level in 2..=5 {
        for link in links_to(&files, &etc.join(format!("rc{level}.d"))) {
            disable_init_script(&link)?;
        }
    }
    Ok(system_links.iter().filter_map(|link| unit_started_by(link)).collect())
}

/// Returns the real paths of the regular files in a list that has a path on each line.
fn regular_files(list: &str) -> BTreeSet<PathBuf> {
    // `/lib` is usually a link to `/usr/lib`. A package's own links may lead to files of other packages, or to `/dev/null`.
    let files = list.lines().map(Path::new).filter(|file| !file.is_symlink() && file.is_file());
    files.filter_map(|file| file.canonicalize().ok()).collect()
}

/// Returns the links below a folder that lead to one of these files.
fn links_to(files: &BTreeSet<PathBuf>, folder: &Path) -> Vec<PathBuf> {
    let mut links = links_below(folder);
    links.retain(|link| link.canonicalize().is_ok_and(|target| files.contains(&target)));
    links
}

/// Renames a link such as `S01db` to `K01db`, as `update-rc.d NAME disable` does. An upgrade would make a removed link again.
fn disable_init_script(link: &Path) -> Result<(), SetupError> {
    if let Some(script) = file_name(link).strip_prefix('S') {
        fs::rename(link, link.with_file_name(format!("K{script}"))).map_err(cannot_disable(link))?;
    }
    Ok(())
}

/// Returns the unit that a link starts at boot.
fn unit_started_by(link: &Path) -> Option<String> {
    let unit = file_name(link);
    // The links outside of folders such as `timers.target.wants` are aliases. A template cannot run.
    let is_alias = link.parent().and_then(Path::extension).is_none();
    let is_template = unit.contains("@.");
    if is_alias || is_template { None } else { Some(unit) }
}

fn file_name(link: &Path) -> String {
    link.file_name().unwrap_or_default().to_string_lossy().into_owned()
}

fn cannot_disable(link: &Path) -> impl FnOnce(io::Error) -> SetupError {
    SetupError::io(format!("cannot disable {}", link.display()))
}

fn links_below(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path());
    entries.flat_map(|path| if path.is_symlink() { vec![path] } else { links_below(&path) }).collect()
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    #[test]
    fn all_units_of_new_packages_are_disabled_and_the_operators_stay() {
        let root = tempfile::tempdir().unwrap();
        let at = |path: &str| root.path().join(path);
        fs::create_dir_all(at("usr/lib")).unwrap();
        symlink("usr/lib", at("lib")).unwrap();
        let new = [
            ("etc/systemd/system/multi-user.target.wants/db.service", "usr/lib/db.service"),
            ("etc/systemd/system/sockets.target.wants/db.socket", "lib/db.socket"),
            ("etc/systemd/system/timers.target.wants/dump@main.timer", "lib/dump@.timer"),
            ("etc/systemd/system/db@.service.wants/dump@.timer", "lib/dump@.timer"),
            ("etc/systemd/system/alias.service", "lib/db.service"),
            ("etc/systemd/user/sockets.target.wants/user.socket", "lib/user.socket"),
            ("etc/rc2.d/S01db", "etc/init.d/db"),
        ];
        let kept = [
            ("etc/systemd/system/multi-user.target.wants/ssh.service", "lib/ssh.service"),
            ("etc/systemd/system/own.target.wants/db.service", "etc/systemd/system/db.service"),
            ("etc/rc2.d/S01ssh", "etc/init.d/ssh"),
        ];
        for (link, file) in new.iter().chain(&kept) {
            for path in [link, file] {
                fs::create_dir_all(at(path).parent().unwrap()).unwrap();
            }
            fs::write(at(file), "").unwrap();
            symlink(at(file), at(link)).unwrap();
        }
        symlink("ssh.service", at("lib/shipped-link.service")).unwrap();
        let files = new[1..].iter().map(|(_, file)| *file).chain(["lib/shipped-link.service"]);
        let files: Vec<_> = files.map(|file| at(file).display().to_string()).collect();

        let units = disable(&at("etc"), &files.join("\n")).unwrap();

        assert_eq!(Vec::from_iter(units), ["db.service", "db.socket", "dump@main.timer"]);
        let left = kept.iter().map(|(link, _)| at(link)).chain([at("etc/rc2.d/K01db")]);
        assert_eq!(BTreeSet::from_iter(links_below(&at("etc"))), left.collect());
    }
}
