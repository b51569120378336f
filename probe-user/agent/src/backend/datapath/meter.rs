//! Reads the counters of a cut, with examples of the packets that it hit.

use std::{collections::HashMap, fmt};

use super::{
    CutList, CutRecord, Datapath, DatapathError, DatapathLog, HitReader, Lock, remove_root_if_empty,
};
use crate::backend::{CounterValues, CutError, Meter};
use netsplit_model::{causes::in_a_line, cut::CutId};

/// The counters of one node of a cut. The node's programs report hits until it is stopped.
pub(super) struct HitMeter {
    datapath: Datapath,
    record: CutRecord,
    hits: HitReader,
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
            datapath.set_recording(&lock, true)?;
            let (hits, log) = (datapath.hits()?, datapath.log()?);
            meters.push(Box::new(Self { datapath, record, hits, log }));
        }
        // The lock has created the folder again if the last cut was reverted just before.
        remove_root_if_empty(&lock);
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
            .map(|counter| Ok((counter, self.datapath.counter(counter)?)))
            .collect::<Result<_, DatapathError>>()?;
        // After the counters, so that a packet that was counted has its example.
        let mut examples = HashMap::new();
        self.hits.drain(|hit| {
            examples.entry(hit.counter).or_insert(*hit);
        });
        Ok(CounterValues { sums, examples })
    }

    /// Stops the reports of hits, because no process reads them any more.
    fn stop(&mut self) {
        let stopped = Lock::exclusive().and_then(|lock| {
            let stopped = self.datapath.set_recording(&lock, false);
            remove_root_if_empty(&lock);
            stopped
        });
        if let Err(error) = stopped {
            tracing::debug!(%error, "the datapath still reports hits; this costs little and does no harm");
        }
    }
}

impl fmt::Debug for HitMeter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("HitMeter").field("cut", &self.record.id).finish_non_exhaustive()
    }
}
