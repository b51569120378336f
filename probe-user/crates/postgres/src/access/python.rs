//! Finds the versions of the Python packages that make Patroni's requests.

use std::{
    fs,
    path::{Path, PathBuf},
};

use netsplit_host::{arguments, path_on};
use netsplit_spec::cluster::Target;

/// Returns a text that begins with the version of a package. `patroni` is its process, which names the Python of a virtual environment.
pub(super) fn version_of(package: &str, place: &Target, patroni: Option<u32>) -> Option<String> {
    let python = patroni.and_then(|pid| arguments(pid).into_iter().next()).map(PathBuf::from);
    let own = python.as_deref().and_then(|python| python.ancestors().nth(2));
    let own = own.filter(|prefix| prefix.is_absolute() && *prefix != Path::new("/usr"));
    let mut prefixes = own.into_iter().chain(["/usr/local", "/usr"].map(Path::new));
    prefixes.find_map(|prefix| version_below(package, &path_on(place, prefix).ok()?))
}

fn version_below(package: &str, prefix: &Path) -> Option<String> {
    let libraries = prefix.join("lib");
    for python in rests_of_names(&libraries, "python3") {
        for packages in ["site-packages", "dist-packages"] {
            let folder = libraries.join(format!("python3{python}")).join(packages);
            if let Some(version) = rests_of_names(&folder, &format!("{package}-")).pop() {
                return Some(version);
            }
        }
    }
    None
}

/// Returns what follows `beginning` in the names of a folder's entries.
fn rests_of_names(folder: &Path, beginning: &str) -> Vec<String> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    entries
        .filter_map(|entry| Some(entry.file_name().to_str()?.strip_prefix(beginning)?.to_owned()))
        .collect()
}

#[test]
fn the_version_is_in_the_name_of_a_folder() {
    for (folder, version) in [
        ("lib/python3/dist-packages/urllib3-1.26.12.egg-info", Some("1.26.12.egg-info")),
        ("lib/python3.13/site-packages/urllib3-2.3.0.dist-info", Some("2.3.0.dist-info")),
        ("lib/python2.7/site-packages/urllib3-1.10.2.dist-info", None),
    ] {
        let prefix = tempfile::tempdir().unwrap();
        fs::create_dir_all(prefix.path().join(folder)).unwrap();
        assert_eq!(version_below("urllib3", prefix.path()).as_deref(), version);
    }
}
