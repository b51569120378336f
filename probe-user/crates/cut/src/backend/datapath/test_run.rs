//! Runs a loaded program on a test frame with `BPF_PROG_TEST_RUN` (bpf(2)). Nothing is sent.

use std::{
    io,
    mem::size_of,
    os::fd::{AsFd, AsRawFd},
};

use aya::programs::ProgramFd;

use super::{Datapath, DatapathError, object};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TestRunOutput {
    /// `enum xdp_action` of `linux/bpf.h`, or a TC action of `linux/pkt_cls.h`.
    pub verdict: u32,
    /// The frame as the program left it.
    pub frame: Vec<u8>,
}

/// The part of `union bpf_attr` that `BPF_PROG_TEST_RUN` uses.
#[repr(C)]
#[derive(Default)]
struct TestRun {
    prog_fd: u32,
    retval: u32,
    data_size_in: u32,
    data_size_out: u32,
    data_in: u64,
    data_out: u64,
    repeat: u32,
    duration: u32,
    ctx_size_in: u32,
    ctx_size_out: u32,
    ctx_in: u64,
    ctx_out: u64,
    flags: u32,
    cpu: u32,
    batch_size: u32,
    reserved: u32,
}

const BPF_PROG_TEST_RUN: libc::c_int = 10;

/// The size of the buffer for a frame and what a program adds to it. The kernel accepts at most a page.
const ROOM: usize = 4096;

/// A program of a datapath that can be run on test frames.
#[derive(Debug)]
pub struct Loaded {
    name: &'static str,
    fd: ProgramFd,
}

impl Datapath {
    /// Returns one of its [programs](super::program_names), to run it on test frames.
    pub fn program(&self, name: &'static str) -> Result<Loaded, DatapathError> {
        Ok(Loaded { name, fd: object::program_fd(&self.pins, name)? })
    }
}

impl Loaded {
    /// Runs the program on a frame, as if an interface of the calling thread's namespace had received it. Without an
    /// index, that is `lo`.
    pub fn ask(&self, frame: &[u8], ifindex: Option<u32>) -> Result<TestRunOutput, DatapathError> {
        let failed = |source| DatapathError::TestRun { program: self.name, source };
        let length = u32::try_from(frame.len()).map_err(|error| failed(io::Error::other(error)))?;
        let context = ifindex.map_or_default(|ifindex| context(self.name, length, ifindex));
        let mut out = vec![0_u8; ROOM];
        let mut attributes = TestRun {
            prog_fd: self.fd.as_fd().as_raw_fd().cast_unsigned(),
            data_in: frame.as_ptr() as u64,
            data_size_in: length,
            data_out: out.as_mut_ptr() as u64,
            data_size_out: u32::try_from(out.len()).unwrap_or(0),
            repeat: 1,
            ..TestRun::default()
        };
        if !context.is_empty() {
            attributes.ctx_in = context.as_ptr() as u64;
            attributes.ctx_size_in = u32::try_from(context.len()).unwrap_or(0);
        }
        // SAFETY: the attributes are of the size given, and every pointer in them outlives the call.
        let result = unsafe {
            libc::syscall(libc::SYS_bpf, BPF_PROG_TEST_RUN, &raw mut attributes, size_of::<TestRun>())
        };
        if result != 0 {
            return Err(failed(io::Error::last_os_error()));
        }
        out.truncate(attributes.data_size_out as usize);
        Ok(TestRunOutput { verdict: attributes.retval, frame: out })
    }
}

/// Builds the program's context, which names the interface: a `struct xdp_md` or a `struct __sk_buff`.
fn context(program: &str, length: u32, ifindex: u32) -> Vec<u8> {
    let is_xdp = program == object::XDP;
    let mut context = vec![0; if is_xdp { 24 } else { 192 }];
    let mut put =
        |offset: usize, value: u32| context[offset..offset + 4].copy_from_slice(&value.to_ne_bytes());
    if is_xdp {
        // `data_end` and `ingress_ifindex`.
        put(4, length);
        put(12, ifindex);
    } else {
        // `ifindex`.
        put(40, ifindex);
    }
    context
}
