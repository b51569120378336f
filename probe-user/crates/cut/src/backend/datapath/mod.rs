//! One datapath for each network namespace: the programs and maps that all its cuts share.
//!
//! Everything is in the kernel, pinned below `/sys/fs/bpf/netsplit/<namespace>`: programs, maps, links, and the journal
//! of cuts in a map of its own. So the list of cuts lasts exactly as long as their rules, changes at the same instant,
//! and needs no file that could be lost or left behind.
//!
//! **Invariant.** A single write changes the rules for packets: `banks::commit`. If netsplit is killed before it,
//! the old ruleset stays in force; if it is killed afterwards, the new one does.

mod attach;
mod banks;
mod bpffs;
mod clsact;
mod connections;
mod enforcer;
mod error;
mod folder;
mod hold;
mod identity;
mod integrity;
mod journal;
mod link;
mod meter;
mod object;
mod pins;
mod prepare;
mod rehearsal;
mod start;
mod status;
mod sweep;
mod test_run;
mod traffic;

use probe_ebpf::abi::NO_START;

use netsplit_base::{clock::BootInstant, errors::in_a_line};
use netsplit_host::{within, within_file};
use netsplit_spec::cluster::Target;

pub(crate) use bpffs::mount_private_bpffs;
pub(crate) use enforcer::Ebpf;
pub use error::DatapathError;
pub(crate) use hold::is_device;
pub use hold::{Device, HoldError, serve};
pub use journal::{AttachMode, Attached, Clsact, CutList, CutRecord, Installation, RuleRecord};
pub use object::{DatapathLog, OBJECT, program_names};
use pins::Lock;
pub use pins::Pins;
pub(crate) use sweep::sweep;
pub use test_run::{Loaded, TestRunOutput};

#[derive(Clone, Debug)]
pub struct Datapath {
    pins: Pins,
}

impl Datapath {
    /// Returns whether the programs stay loaded for the next cut. In a sandbox they do, because its pins end with it.
    fn stays_without_cuts() -> bool {
        netsplit_host::isolation::is_isolated()
    }

    /// Returns the datapath of the calling thread's network namespace, with the cuts in force. If there are none, it
    /// loads a new datapath.
    fn open_or_load(lock: &Lock) -> Result<(Self, CutList), DatapathError> {
        lock.check()?;
        let pins = Pins::to_be_changed(lock)?;
        if pins.is_complete() {
            banks::check_version(&pins)?;
            let mut journal = banks::read_journal(&pins)?;
            journal.forget_expired(BootInstant::now());
            if !journal.cuts.is_empty() || Self::stays_without_cuts() {
                return Ok((Self { pins }, journal));
            }
        }
        // The old datapath is not needed: a killed controller left it incomplete or without a cut, or its leases have
        // ended. Its programs may also block the hooks that the next cut needs.
        attach::remove_all(&pins)?;
        // `revert --all` may remove the folder even while it is being created.
        object::create(lock, &pins).map_err(|error| lock.check().err().unwrap_or(error))?;
        Ok((Self { pins }, CutList::default()))
    }

    /// Returns the datapath of the calling thread's network namespace, if there is one.
    pub fn of_this_namespace() -> Result<Option<Self>, DatapathError> {
        let pins = Pins::of_this_namespace()?.filter(Pins::is_complete);
        Ok(pins.map(|pins| Self { pins }))
    }

    /// Returns whether all its parts exist.
    pub(crate) fn is_whole(&self) -> bool {
        self.pins.is_complete()
    }

    /// Returns every datapath of this host, including those whose namespace no longer exists.
    pub fn all() -> Result<Vec<Self>, DatapathError> {
        Ok(Pins::all()?.into_iter().map(|pins| Self { pins }).collect())
    }

    /// Removes what killed controllers have left: cuts that have not started yet, and datapaths that are incomplete or hold
    /// no cut, even if their namespace no longer exists. This process holds the lock, so no other one is applying a cut.
    /// On the machine itself, it also removes what containers have left that no longer run.
    fn clear_remains(lock: &Lock) -> Result<(), DatapathError> {
        for pins in lock.all_pins()? {
            if let Err(error) = banks::disarm(&pins) {
                tracing::debug!(%error, "a datapath is incomplete, or another netsplit's");
            }
            let datapath = Self { pins };
            let holds_no_cut = || datapath.journal().is_ok_and(|journal| journal.cuts.is_empty());
            if datapath.is_whole() && (Self::stays_without_cuts() || !holds_no_cut()) {
                continue;
            }
            if let Err(error) = datapath.remove() {
                tracing::debug!(
                    error = in_a_line(&error),
                    "the datapath of a killed controller could not be removed"
                );
            }
        }
        for folder in lock.ended_hosts() {
            attach::clear_folder(&folder);
        }
        Ok(())
    }

    /// Returns the id of our XDP program, to distinguish it from others, or `None` if no cut has needed it yet.
    pub(crate) fn xdp_program_id(&self) -> Result<Option<u32>, DatapathError> {
        object::program_id(&self.pins, object::XDP)
    }

    pub fn pins(&self) -> &Pins {
        &self.pins
    }

    /// Returns the cuts in force.
    pub fn journal(&self) -> Result<CutList, DatapathError> {
        banks::read_journal(&self.pins)
    }

    pub fn installation(&self) -> Result<Installation, DatapathError> {
        banks::read_installation(&self.pins)
    }

    /// Records the target's name.
    pub fn name(&self, target: &Target) -> Result<Installation, DatapathError> {
        let mut installed = self.installation()?;
        if installed.target.as_ref() != Some(target) {
            installed.target = Some(target.clone());
            banks::write_installation(&self.pins, &installed)?;
        }
        Ok(installed)
    }

    /// Runs code in the datapath's namespace. Returns `None` if that no longer exists.
    fn inside<T: Send>(&self, target: Option<&Target>, work: impl Fn() -> T + Sync) -> Option<T> {
        // The target's name nearly always still refers to this namespace.
        let if_here = || self.pins.are_of_this_namespace().then(&work);
        let done = if_here().or_else(|| within(target?, if_here).ok()?);
        done.or_else(|| within_file(&self.pins.home()?, &work).ok())
    }

    /// Starts a process that holds the packets of these orders, for the calling thread's network namespace.
    fn hold(&self, orders: Vec<hold::DelayOrder>) -> Result<hold::Holder, DatapathError> {
        object::ensure(&self.pins, &[hold::RETURN])?;
        let counters: Vec<_> = orders.iter().map(|order| order.counter).collect();
        hold::clear(&self.pins, &counters)?;
        Ok(hold::Holder::start(orders)?)
    }

    /// Stops sending packets of the rules with these counters to the holder. The holder sends on at once what it holds.
    fn stop_holding(&self, counters: &[u32]) -> Result<hold::Ending, DatapathError> {
        // Most cuts have no holder.
        if counters.is_empty() {
            return Ok(hold::Ending::new());
        }
        hold::take(&self.pins, |counter| counters.contains(&counter))
    }

    /// Makes all datapaths that the lock covers independent of each other, so that some of them can [join](banks::join).
    ///
    /// If a controller is killed while it commits several datapaths, the datapaths remain joined. Then either all of them use their old
    /// banks, or all use their new ones.
    fn separate_all(lock: &Lock) -> Result<(), DatapathError> {
        lock.check()?;
        let all: Vec<_> = lock.all_pins()?.into_iter().filter(Pins::is_complete).collect();
        let left = |pins: &Pins| {
            banks::leave(pins).unwrap_or_else(|error| {
                tracing::debug!(%error, "another netsplit's datapath cannot be read");
                false
            })
        };
        if all.iter().filter(|pins| left(pins)).count() > 0 {
            // A program that saw a datapath joined may still check whether the commit has happened.
            banks::wait_for_readers();
        }
        let ours = all.iter().filter(|pins| banks::check_version(pins).is_ok());
        ours.into_iter().try_for_each(|pins| banks::set_start(pins, NO_START))
    }

    /// Returns the programs' log, if they were loaded with `NETSPLIT_DATAPATH_LOG` set. Each flush sends it to the
    /// `log` crate.
    pub fn log(&self) -> Result<Option<DatapathLog>, DatapathError> {
        DatapathLog::open(&self.pins)
    }

    /// Detaches all programs and removes every pin. Nothing is left.
    pub fn remove(self) -> Result<(), DatapathError> {
        attach::remove_all(&self.pins)
    }
}
