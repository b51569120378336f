//! Reads the counters of a cut, with examples of the packets that it hit.

use std::{collections::HashMap, ptr};

use aya::maps::{Map, MapData, RingBuf};
use probe_ebpf::abi::Hit;

use super::{CutList, CutRecord, Datapath, DatapathError, DatapathLog, Lock, banks, traffic};
use crate::backend::{CounterValues, CutError, Meter};
use netsplit_base::errors::in_a_line;
use netsplit_protocol::{cut::CutId, traffic::RuleTraffic};

/// The counters of one node of a cut. The node's programs report hits until it is stopped.
pub(super) struct HitMeter {
    datapath: Datapath,
    record: CutRecord,
    /// Reading removes a hit, so a datapath must have only one meter at a time.
    hits: RingBuf<MapData>,
    log: Option<DatapathLog>,
}

impl HitMeter {
    /// Returns one meter for each node of the cut.
    pub(super) fn all_of(cut: &CutId) -> Result<Vec<Box<dyn Meter>>, CutError> {
        let lock = Lock::exclusive()?;
        let mut meters: Vec<Box<dyn Meter>> = Vec::new();
        // A killed controller may have left an incomplete datapath: it holds no cut.
        for datapath in Datapath::all()?.into_iter().filter(Datapath::is_whole) {
            let journal = datapath.journal().unwrap_or_else(|error| {
                tracing::warn!(error = in_a_line(&error), "a datapath cannot be read, and was left alone");
                CutList::default()
            });
            let Some(record) = journal.cuts.into_iter().find(|record| record.id == *cut) else { continue };
            banks::set_recording(&lock, &datapath.pins, true)?;
            let (hits, log) = (banks::open(&datapath.pins, "HITS", Map::RingBuf)?, datapath.log()?);
            meters.push(Box::new(Self { datapath, record, hits, log }));
        }
        Ok(meters)
    }
}

impl Meter for HitMeter {
    fn record(&self) -> &CutRecord {
        &self.record
    }

    fn read(&mut self) -> Result<CounterValues, CutError> {
        if let Some(log) = &mut self.log {
            log.flush();
        }
        let counters = self.record.rules.iter().map(|record| record.counter);
        let sums = counters
            .map(|counter| Ok((counter, banks::counter(&self.datapath.pins, counter)?)))
            .collect::<Result<_, DatapathError>>()?;
        // After the counters, so that a packet that was counted has its example.
        let mut examples = HashMap::new();
        while let Some(item) = self.hits.next() {
            if item.len() >= size_of::<Hit>() {
                // SAFETY: the kernel wrote a `Hit`, made of integers alone, and its size was checked.
                let hit = unsafe { ptr::read_unaligned(item.as_ptr().cast::<Hit>()) };
                examples.entry(hit.counter).or_insert(hit);
            }
        }
        Ok(CounterValues { sums, examples })
    }

    fn traffic(&self) -> Result<Vec<RuleTraffic>, CutError> {
        Ok(traffic::of_cut(&self.datapath.pins, &self.record)?)
    }

    /// Stops the reports of hits, because no process reads them any more.
    fn stop(&mut self) {
        let stopped =
            Lock::exclusive().and_then(|lock| banks::set_recording(&lock, &self.datapath.pins, false));
        if let Err(error) = stopped {
            tracing::debug!(%error, "the datapath still reports hits; this costs little and does no harm");
        }
    }
}
