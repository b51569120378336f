//! Starts a cut at a moment, and has the kernel note when it has started.

use std::{
    io, mem,
    os::fd::{AsFd, AsRawFd, FromRawFd, OwnedFd},
};

use aya::programs::ProgramFd;
use aya_obj::generated::{
    PERF_EVENT_IOC_REFRESH, PERF_EVENT_IOC_SET_BPF, PERF_FLAG_FD_CLOEXEC, perf_event_attr, perf_sw_ids,
    perf_type_id,
};
use probe_ebpf::abi::{NO_START, Sightings};

use super::{Datapath, DatapathError, Lock, banks, object};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::cut::InForce;

/// How often the kernel checks which bank packets use.
const PERIOD_NS: u64 = 20_000;

/// A datapath that starts to use its staged bank by itself.
#[derive(Debug)]
pub(super) struct Armed {
    staged: u32,
    /// Packets surely used the old bank then.
    since: BootInstant,
    /// `None` if the kernel refuses to create a timer.
    timer: Option<Timer>,
}

impl Datapath {
    /// Makes packets use the staged bank from this moment on, here and in all other joined datapaths.
    pub(super) fn arm(&self, lock: &Lock, at: BootInstant) -> Result<Armed, DatapathError> {
        lock.check()?;
        object::ensure(&self.pins, &[object::BANK_SEEN])?;
        let mut seen = banks::array::<Sightings>(&self.pins, banks::SEEN)?;
        for bank in 0..2 {
            seen.set(bank, &Sightings::default(), 0).map_err(banks::written(banks::SEEN))?;
        }
        let timer = Timer::new(&object::program_fd(&self.pins, object::BANK_SEEN)?).inspect_err(|error| {
            tracing::debug!(%error, "the start of a cut is not measured exactly");
        });
        let staged = 1 - banks::visible(&self.pins)?;
        let since = BootInstant::now();
        // A moment that has passed would start the cut at once. The caller notices it, and abandons the cut.
        if since < at {
            banks::set_start(&self.pins, at.ns)?;
        }
        Ok(Armed { staged, since, timer: timer.ok() })
    }

    /// Makes packets use the old bank again, here and in all other joined datapaths, whether the moment has come or not.
    pub(super) fn disarm(&self) -> Result<(), DatapathError> {
        banks::set_start(&self.pins, NO_START)
    }

    /// Returns between which two moments packets began to use the staged bank. Call it after the commit.
    pub(super) fn started(&self, armed: &Armed) -> Result<InForce, DatapathError> {
        let committed = BootInstant::now();
        let seen = banks::array::<Sightings>(&self.pins, banks::SEEN)?;
        let of = |bank| seen.get(&bank, 0).map_err(banks::read(banks::SEEN));
        let (old, new) = (of(1 - armed.staged)?.last_ns, of(armed.staged)?.first_ns);
        Ok(InForce {
            after: if old > 0 { BootInstant { ns: old } } else { armed.since },
            before: if new > 0 { BootInstant { ns: new } } else { committed },
        })
    }
}

impl Armed {
    /// Makes the kernel check this many times, from now on, which bank packets use.
    pub(super) fn look(&self, times: u16) {
        if let Some(Err(error)) = self.timer.as_ref().map(|timer| timer.fire(times)) {
            tracing::debug!(%error, "the start of a cut is not measured exactly");
        }
    }
}

/// A timer whose interrupts run a program. Other processes can delay this process, but not the interrupts.
#[derive(Debug)]
struct Timer(OwnedFd);

impl Timer {
    fn new(program: &ProgramFd) -> io::Result<Self> {
        // SAFETY: the type consists of integers, and zero is a value of each.
        let mut about: perf_event_attr = unsafe { mem::zeroed() };
        about.type_ = perf_type_id::PERF_TYPE_SOFTWARE as u32;
        about.config = perf_sw_ids::PERF_COUNT_SW_CPU_CLOCK as u64;
        about.size = u32::try_from(size_of_val(&about)).map_err(io::Error::other)?;
        about.__bindgen_anon_1.sample_period = PERIOD_NS;
        about.set_disabled(1);
        // SAFETY: the attributes are of the size given, and live until the calls return. No other code has the new file.
        let event = unsafe {
            let every_process = -1;
            let processor = libc::sched_getcpu().max(0);
            let no_group = -1;
            let event = libc::syscall(
                libc::SYS_perf_event_open,
                &raw const about,
                every_process,
                processor,
                no_group,
                PERF_FLAG_FD_CLOEXEC,
            );
            let event = libc::c_int::try_from(event).map_err(io::Error::other)?;
            if event < 0 {
                return Err(io::Error::last_os_error());
            }
            OwnedFd::from_raw_fd(event)
        };
        let timer = Self(event);
        timer.ask(PERF_EVENT_IOC_SET_BPF, program.as_fd().as_raw_fd())?;
        Ok(timer)
    }

    fn fire(&self, times: u16) -> io::Result<()> {
        self.ask(PERF_EVENT_IOC_REFRESH, times.into())
    }

    fn ask(&self, request: u32, number: libc::c_int) -> io::Result<()> {
        // SAFETY: both requests take a number.
        let result = unsafe { libc::ioctl(self.0.as_raw_fd(), request.into(), number) };
        if result == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
    }
}
