//! The paths of netsplit's folders on a bpffs.

use std::path::{Path, PathBuf};

use crate::backend::HostId;

pub(super) const PLACE: &str = "/sys/fs/bpf";

/// The name of the machine's own folder. The folders of other hosts have this name followed by a number.
const NAME: &str = "netsplit";

pub(super) fn name_of(host: HostId) -> String {
    if [HostId::MACHINE, HostId::UNKNOWN].contains(&host) {
        NAME.to_owned()
    } else {
        format!("{NAME}-{}", host.0)
    }
}

/// Returns the host whose folder has this name.
pub(super) fn host_with(name: &str) -> Option<HostId> {
    match name.strip_prefix(NAME)? {
        "" => Some(HostId::MACHINE),
        number => number.strip_prefix('-')?.parse().ok().map(HostId),
    }
}

/// Returns the path of this host's folder as operators know it.
pub(super) fn root() -> PathBuf {
    Path::new(PLACE).join(name_of(HostId::own()))
}

pub(super) const OPEN_FILES: &str = "/proc/self/fd";

/// Returns a path below an open folder as operators know it.
pub(super) fn in_words(path: &Path) -> PathBuf {
    match path.strip_prefix(OPEN_FILES) {
        Ok(below) => root().join(below.iter().skip(1).collect::<PathBuf>()),
        Err(_) => path.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_name_the_folder_on_bpffs() {
        let root = root();
        assert!(root.starts_with("/sys/fs/bpf"), "{root:?}");
        assert_eq!(in_words(Path::new("/proc/self/fd/7/ns-1/HITS")), root.join("ns-1/HITS"));
        assert_eq!(in_words(&root), root);
    }

    #[test]
    fn a_folder_is_named_after_its_host() {
        assert_eq!(name_of(HostId::MACHINE), "netsplit");
        for host in [HostId::MACHINE, HostId(4_026_532_201)] {
            assert_eq!(host_with(&name_of(host)), Some(host));
        }
        for foreign in ["cilium", "netsplit2", "netsplit-", "netsplit-x"] {
            assert_eq!(host_with(foreign), None, "{foreign}");
        }
    }
}
