//! Reads the packets that the programs report.

use std::{fmt, mem::size_of, ptr};

use aya::maps::{Map, MapData, RingBuf};
use probe_ebpf::abi::Hit;

use super::{DatapathError, Pins};

/// A reader of hits. Use only one at a time: it removes each hit that it reads.
pub struct HitReader {
    ring: RingBuf<MapData>,
}

impl HitReader {
    pub(super) fn open(pins: &Pins) -> Result<Self, DatapathError> {
        const MAP: &str = "HITS";
        let failed = |source| DatapathError::Map { map: MAP, verb: "opened", source };
        let data = MapData::from_pin(pins.path(MAP)).map_err(failed)?;
        Ok(Self { ring: RingBuf::try_from(Map::RingBuf(data)).map_err(failed)? })
    }

    /// Passes every waiting hit to `take`, oldest first.
    pub fn drain(&mut self, mut take: impl FnMut(&Hit)) {
        while let Some(item) = self.ring.next() {
            if item.len() >= size_of::<Hit>() {
                // SAFETY: the kernel wrote a `Hit`, made of integers alone, and its size was checked.
                let hit = unsafe { ptr::read_unaligned(item.as_ptr().cast::<Hit>()) };
                take(&hit);
            }
        }
    }
}

impl fmt::Debug for HitReader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("HitReader").finish_non_exhaustive()
    }
}
