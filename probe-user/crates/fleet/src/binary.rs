//! The agent's program for another host.

use std::{
    collections::BTreeMap,
    env, fs,
    io::Read,
    path::PathBuf,
    sync::{Arc, Mutex, OnceLock},
};

use flate2::{Compression, bufread::GzEncoder};
use sha2::{Digest, Sha512};

use netsplit_base::threads::lock;
use netsplit_protocol::agent::{RefusalReason, Refused};

const NAME: &str = "netsplit-agent";

/// The program, and the name under which hosts keep it.
pub(crate) struct Binary {
    /// The version, the architecture and a part of the hash, such as `netsplit-agent-0.1.0-x86_64-0f3a…`.
    pub(crate) name: String,
    pub(crate) content: Vec<u8>,
    /// The file on this machine.
    pub(crate) file: PathBuf,
    packed: OnceLock<Vec<u8>>,
}

impl Binary {
    /// Returns the program as gzip packs it. It is packed once, also for many hosts.
    pub(crate) fn packed(&self) -> &[u8] {
        self.packed.get_or_init(|| gzip(&self.content))
    }

    /// Returns the program for an architecture. It is read once, also if many hosts need it.
    pub(crate) fn of(machine: &str) -> Result<Arc<Self>, Refused> {
        static READ: Mutex<BTreeMap<String, Arc<Binary>>> = Mutex::new(BTreeMap::new());
        let mut read = lock(&READ);
        if let Some(binary) = read.get(machine) {
            return Ok(Arc::clone(binary));
        }
        let binary = Arc::new(Self::read(machine)?);
        read.insert(machine.to_owned(), Arc::clone(&binary));
        Ok(binary)
    }

    /// Reads the program for an architecture, as `uname -m` names it. It lies beside `netsplit`, or where the package puts it, or is
    /// named by `NETSPLIT_AGENT`.
    fn read(machine: &str) -> Result<Self, Refused> {
        let own = env::current_exe().ok();
        let beside = own.as_ref().and_then(|own| own.parent()).map(PathBuf::from);
        let folders: Vec<_> =
            beside.iter().flat_map(|folder| [folder.clone(), folder.join("../lib/netsplit")]).collect();
        let names = [format!("{NAME}-{machine}"), NAME.to_owned()];
        let files = folders.iter().flat_map(|folder| names.iter().map(|name| folder.join(name)));
        for file in env::var_os("NETSPLIT_AGENT").map(PathBuf::from).into_iter().chain(files) {
            let Ok(content) = fs::read(&file) else { continue };
            if machine_of(&content) == Some(machine) {
                // Without instructions for SHA, this one is the faster.
                let hash = Sha512::digest(&content);
                let hash = hash.first_chunk().map_or(0, |first| u64::from_be_bytes(*first));
                let version = env!("CARGO_PKG_VERSION");
                let name = format!("{NAME}-{version}-{machine}-{hash:016x}");
                return Ok(Self { name, content, file, packed: OnceLock::new() });
            }
        }
        let folders: Vec<_> = folders.iter().map(|folder| folder.display().to_string()).collect();
        Err(Refused::of(
            RefusalReason::Host,
            format!(
                "there is no `{NAME}` for {machine} in {}; netsplit's packages have one for x86_64 and aarch64, \
                 `cargo build` and `cargo install` make one for this machine, and `NETSPLIT_AGENT` names one elsewhere",
                folders.join(" or ")
            ),
        ))
    }
}

pub(crate) fn gzip(content: &[u8]) -> Vec<u8> {
    let mut packed = Vec::new();
    GzEncoder::new(content, Compression::default()).read_to_end(&mut packed).expect("memory can be read");
    packed
}

/// Returns the architecture of an ELF file (`elf(5)`, `e_machine`), as `uname -m` names it.
pub(crate) fn machine_of(content: &[u8]) -> Option<&'static str> {
    let header = content.first_chunk::<20>()?;
    match (header.first_chunk::<4>()?, u16::from_le_bytes([header[18], header[19]])) {
        (b"\x7fELF", 62) => Some("x86_64"),
        (b"\x7fELF", 183) => Some("aarch64"),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_architecture_of_a_program_is_read_from_its_header() {
        let own = fs::read(env::current_exe().unwrap()).unwrap();
        assert_eq!(machine_of(&own), Some(env::consts::ARCH));
        assert_eq!(machine_of(b"#!/bin/sh\n and some more text"), None);
        assert_eq!(machine_of(b""), None);
    }
}
