//! Calls `bpf(2)` directly, to load programs that only return a verdict, and to measure how long one run of a program takes.
//!
//! aya 0.14 has neither `BPF_PROG_TEST_RUN` nor programs without an object file.

use std::{
    io,
    mem::size_of,
    os::fd::{AsFd, AsRawFd, BorrowedFd, FromRawFd, OwnedFd},
};

/// The part of `union bpf_attr` (`linux/bpf.h`) that the commands here use.
#[repr(C, align(8))]
struct Attributes([u8; 128]);

impl Attributes {
    fn new() -> Self {
        Self([0; 128])
    }

    fn with<const N: usize>(mut self, at: usize, value: [u8; N]) -> Self {
        self.0[at..at + N].copy_from_slice(&value);
        self
    }

    fn word(self, at: usize, value: u32) -> Self {
        self.with(at, value.to_ne_bytes())
    }

    fn pointer<T>(self, at: usize, value: *const T) -> Self {
        self.with(at, (value as u64).to_ne_bytes())
    }

    fn read(&self, at: usize) -> u32 {
        let mut word = [0; 4];
        word.copy_from_slice(&self.0[at..at + 4]);
        u32::from_ne_bytes(word)
    }

    fn call(&mut self, command: libc::c_int) -> io::Result<libc::c_int> {
        // SAFETY: attributes that were not set are zero. Each caller makes sure that the data behind every pointer outlives the
        // call.
        let result = unsafe { libc::syscall(libc::SYS_bpf, command, self.0.as_mut_ptr(), size_of::<Self>()) };
        match libc::c_int::try_from(result) {
            Ok(result) if result >= 0 => Ok(result),
            _ => Err(io::Error::last_os_error()),
        }
    }

    fn call_for_fd(&mut self, command: libc::c_int) -> io::Result<OwnedFd> {
        let fd = self.call(command)?;
        // SAFETY: the kernel has just created this descriptor, and nothing else uses it.
        Ok(unsafe { OwnedFd::from_raw_fd(fd) })
    }
}

const BPF_PROG_LOAD: libc::c_int = 5;
const BPF_PROG_TEST_RUN: libc::c_int = 10;
const BPF_PROG_GET_FD_BY_ID: libc::c_int = 13;

/// `enum bpf_prog_type`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// `BPF_PROG_TYPE_SCHED_CLS`
    Tc = 3,
    /// `BPF_PROG_TYPE_XDP`
    Xdp = 6,
}

/// The name and the verdicts of each kind (`linux/bpf.h`, `linux/pkt_cls.h`).
impl Kind {
    pub(crate) fn name(self) -> &'static str {
        if self == Self::Xdp { "xdp" } else { "tc" }
    }

    /// `XDP_PASS` or `TC_ACT_UNSPEC`.
    pub(crate) fn passes(self) -> u32 {
        if self == Self::Xdp { 2 } else { u32::MAX }
    }

    /// `XDP_DROP` or `TC_ACT_SHOT`.
    pub(crate) fn drops(self) -> u32 {
        if self == Self::Xdp { 1 } else { 2 }
    }

    /// `XDP_TX` or `TC_ACT_REDIRECT`.
    pub(crate) fn answers(self) -> u32 {
        if self == Self::Xdp { 3 } else { 7 }
    }
}

/// Loads a program that only returns a verdict. No program costs less.
pub(crate) fn load(kind: Kind, verdict: u32) -> io::Result<OwnedFd> {
    // Two of `struct bpf_insn`: `r0 = verdict`, then `exit`.
    let [a, b, c, d] = verdict.to_ne_bytes();
    let instructions = [[0xb7, 0, 0, 0, a, b, c, d], [0x95, 0, 0, 0, 0, 0, 0, 0]];
    Attributes::new()
        .word(0, kind as u32)
        .word(4, 2)
        .pointer(8, instructions.as_ptr())
        .pointer(16, c"Dual MIT/GPL".as_ptr())
        .call_for_fd(BPF_PROG_LOAD)
}

/// Returns a program by the id that the kernel gave it.
pub(crate) fn program_by_id(id: u32) -> io::Result<OwnedFd> {
    Attributes::new().word(0, id).call_for_fd(BPF_PROG_GET_FD_BY_ID)
}

/// The result of a program, and how long one run took.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Ran {
    /// The program's return code.
    pub(crate) verdict: u32,
    /// The nanoseconds of one run, on average over the repeats. The kernel measures them, so they do not include the system
    /// call.
    pub(crate) ns: u32,
}

/// Runs a program on a frame that arrives on `lo`, `repeat` times in a row.
pub(crate) fn test_run(program: &impl AsFd, frame: &[u8], repeat: u32) -> io::Result<Ran> {
    let mut out = [0_u8; 2048];
    let length = u32::try_from(frame.len()).map_err(io::Error::other)?;
    let mut attributes = Attributes::new()
        .word(0, raw(program.as_fd()))
        .word(8, length)
        .word(12, 2048)
        .pointer(16, frame.as_ptr())
        .pointer(24, out.as_mut_ptr())
        .word(32, repeat);
    attributes.call(BPF_PROG_TEST_RUN)?;
    Ok(Ran { verdict: attributes.read(4), ns: attributes.read(36) })
}

/// Sends `count` copies of a frame through an interface of this namespace. The kernel makes no `skb` for them, as for frames
/// that a driver receives and passes on (`BPF_F_TEST_XDP_LIVE_FRAMES`). `program` must return `XDP_TX`. Returns the nanoseconds
/// for one frame, on average, without the time that the call needs before and after.
pub(crate) fn send_frames(program: &impl AsFd, ifindex: u32, frame: &[u8], count: u32) -> io::Result<u32> {
    const LIVE_FRAMES: u32 = 1 << 1;
    const BATCH: u32 = 64;
    let length = u32::try_from(frame.len()).map_err(io::Error::other)?;
    // `struct xdp_md`: data, data_end, data_meta, ingress_ifindex, rx_queue_index, egress_ifindex.
    let context = [0, length, 0, ifindex, 0, 0];
    let mut attributes = Attributes::new()
        .word(0, raw(program.as_fd()))
        .word(8, length)
        .pointer(16, frame.as_ptr())
        .word(32, count)
        .word(40, 24)
        .pointer(48, context.as_ptr())
        .word(64, LIVE_FRAMES)
        .word(72, BATCH);
    attributes.call(BPF_PROG_TEST_RUN)?;
    Ok(attributes.read(36))
}

fn raw(fd: BorrowedFd<'_>) -> u32 {
    fd.as_raw_fd().cast_unsigned()
}
