//! The programs that netsplit brings into an ephemeral container. A pod's image may have another C library or none, so a program comes with
//! the libraries and the loader that it has on this machine.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    process::Command,
    sync::{Arc, Mutex},
};

use sha2::{Digest, Sha256};
use which::which_all;

use crate::binary::{Binary, machine_of};
use netsplit_base::threads::lock;
use netsplit_protocol::agent::Refused;

/// A program with all that it needs, as the files of one folder.
pub(super) struct Bundle {
    /// The folder's name. It has a hash of the files.
    pub(super) folder: String,
    /// The files by their paths in the folder. The last one has the program's name, and starts it.
    pub(super) files: Vec<(String, Vec<u8>)>,
}

impl Bundle {
    /// Returns the agent for an architecture.
    pub(super) fn agent(machine: &str) -> Result<Arc<Self>, Refused> {
        let Binary { file, content, .. } = &*Binary::of(machine)?;
        Ok(Self::of("netsplit-agent", file, content))
    }

    /// Returns this machine's `nft`, if it has one for this architecture. The `PATH` of an ordinary user lacks its folder.
    pub(super) fn nft(machine: &str) -> Option<Arc<Self>> {
        let in_path = which_all("nft").into_iter().flatten();
        in_path.chain(["/usr/sbin/nft", "/sbin/nft"].map(PathBuf::from)).find_map(|file| {
            let content = fs::read(&file).ok().filter(|content| machine_of(content) == Some(machine))?;
            Some(Self::of("nft", &file, &content))
        })
    }

    /// Returns the bundle of a program. It is made once, also if many pods need it.
    fn of(name: &str, file: &Path, content: &[u8]) -> Arc<Self> {
        static MADE: Mutex<BTreeMap<PathBuf, Arc<Bundle>>> = Mutex::new(BTreeMap::new());
        let make = || Arc::new(Self::make(name, content, &libraries(file)));
        Arc::clone(lock(&MADE).entry(file.to_owned()).or_insert_with(make))
    }

    fn make(name: &str, content: &[u8], libraries: &[(Option<String>, PathBuf)]) -> Self {
        // Processes are recognised by the beginning of their program's name.
        let (loader, program) = (format!("lib/{name}-loader"), format!("lib/{name}"));
        let read = |(called, path): &(Option<String>, PathBuf)| {
            Some((
                called.as_ref().map_or(loader.clone(), |called| format!("lib/{called}")),
                fs::read(path).ok()?,
            ))
        };
        let mut files: Vec<_> = libraries.iter().filter_map(read).collect();
        if files.is_empty() {
            files.push((name.to_owned(), content.to_vec()));
        } else {
            let script = format!(
                "#!/bin/sh\nd=${{0%/*}}\nexec \"$d/{loader}\" --library-path \"$d/lib\" \"$d/{program}\" \"$@\"\n"
            );
            files.extend([(program, content.to_vec()), (name.to_owned(), script.into_bytes())]);
        }
        let hash =
            files.iter().fold(Sha256::new(), |hash, (_, content)| hash.chain_update(content)).finalize();
        let hash = hash.first_chunk().map_or(0, |first| u64::from_be_bytes(*first));
        Self { folder: format!("{name}-{hash:016x}"), files }
    }
}

/// Returns the shared libraries of a program, each with the name by which it is asked for. The loader has no such name. A static program has
/// none.
fn libraries(program: &Path) -> Vec<(Option<String>, PathBuf)> {
    let listed = Command::new("ldd").arg(program).output().map_or_default(|ended| ended.stdout);
    libraries_in(&String::from_utf8_lossy(&listed))
}

/// Reads the output of `ldd(1)`.
fn libraries_in(list: &str) -> Vec<(Option<String>, PathBuf)> {
    let library = |line: &str| {
        let (entry, _address) = line.trim().rsplit_once(" (0x")?;
        let (name, path) = entry.split_once(" => ").unwrap_or((entry, entry));
        path.starts_with('/')
            .then(|| (Some(name.to_owned()).filter(|name| !name.starts_with('/')), path.into()))
    };
    list.lines().filter_map(library).collect()
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn the_loader_is_the_library_that_is_named_by_its_path() {
        let list = "\tlinux-vdso.so.1 (0x7f)\n\tlibc.so.6 => /lib/a b/libc.so.6 (0x7f)\n\t/lib64/ld.so.2 => /usr/lib64/ld.so.2 (0x7f)\n";
        let expected = [
            (Some("libc.so.6".to_owned()), "/lib/a b/libc.so.6".into()),
            (None, "/usr/lib64/ld.so.2".into()),
        ];
        assert_eq!(libraries_in(list), expected);
        assert_eq!(libraries_in("\tstatically linked\n"), []);
    }

    #[test]
    fn a_program_runs_with_the_libraries_of_its_bundle() {
        let (folder, cat) = (tempfile::tempdir().unwrap(), Path::new("/bin/cat"));
        let bundle = Bundle::make("cat", &fs::read(cat).unwrap(), &libraries(cat));
        fs::create_dir(folder.path().join("lib")).unwrap();
        for (name, content) in &bundle.files {
            let path = folder.path().join(name);
            fs::write(&path, content).unwrap();
            fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
        }
        let maps =
            Command::new(folder.path().join("cat")).arg("/proc/self/maps").env_clear().output().unwrap();
        let maps = String::from_utf8(maps.stdout).unwrap();
        let files: Vec<_> = maps.lines().filter_map(|line| line.find('/').map(|at| &line[at..])).collect();
        assert!(
            !files.is_empty() && files.iter().all(|file| Path::new(file).starts_with(folder.path())),
            "{maps}"
        );
    }
}
