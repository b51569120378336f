//! Prepares the guests, runs them side by side, and reports the results.

use std::{panic::resume_unwind, path::Path, thread, time::Instant};

use clap::ValueEnum;

use super::{
    binaries, guest,
    image::{Image, Kernel},
    initramfs,
};
use crate::{failure::Failure, needs::Group, setup};

/// Run the kernel tests on other kernels, under emulation. A test that a guest does not report is a failure.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// The kernel to test.
    #[arg(long, value_enum, default_value = "all")]
    kernel: Which,
    /// Download the kernels from Debian's archive again.
    #[arg(long)]
    fresh: bool,
}

impl Args {
    /// Returns the arguments for every kernel, as `cargo xtask test` needs them.
    pub(crate) const fn all() -> Self {
        Self { kernel: Which::All, fresh: false }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Which {
    #[value(name = "6.1")]
    Oldest,
    #[value(name = "6.12")]
    Backports,
    All,
}

/// The kernel of Debian 12, which is the oldest that netsplit supports. It has no TCX, which came with 6.6.
const OLDEST: Kernel = Kernel { name: "6.1", package: "linux-image-cloud-amd64", lacks: &["tcx"] };

/// The newer kernel that Debian 12 also offers. It is the kernel of Debian 13.
const BACKPORTS: Kernel = Kernel { name: "6.12", package: "linux-image-6.12-cloud-amd64", lacks: &[] };

pub(crate) fn run(args: &Args) -> Result<(), Failure> {
    setup::ensure(&[Group::Guests])?;
    let kernels: &[Kernel] = match args.kernel {
        Which::Oldest => &[OLDEST],
        Which::Backports => &[BACKPORTS],
        Which::All => &[OLDEST, BACKPORTS],
    };
    let binaries = binaries::build()?;
    let mut guests = Vec::new();
    for kernel in kernels {
        eprintln!("\n── Linux {}", kernel.name);
        let image = Image::of(kernel, args.fresh)?;
        let archive = initramfs::make(kernel, &image, &binaries)?;
        guests.push((kernel, image, archive));
    }
    // All guests run to their end, even if one fails, because the others may fail, too.
    let outcomes: Vec<_> = thread::scope(|scope| {
        let running: Vec<_> = guests
            .iter()
            .map(|(kernel, image, archive)| scope.spawn(move || (kernel.name, boot(kernel, image, archive))))
            .collect();
        running.into_iter().map(thread::ScopedJoinHandle::join).collect()
    });
    let mut failed = Vec::new();
    for outcome in outcomes {
        match outcome {
            Ok((_, Ok(()))) => {}
            Ok((name, Err(Failure::Failed(_)))) => failed.push(name),
            Ok((_, Err(other))) => return Err(other),
            Err(panic) => resume_unwind(panic),
        }
    }
    if failed.is_empty() {
        return Ok(());
    }
    Err(Failure::Failed(format!("the tests failed on Linux {}", failed.join(" and "))))
}

/// Runs one guest, and prints its result at once.
fn boot(kernel: &Kernel, image: &Image, archive: &Path) -> Result<(), Failure> {
    let began = Instant::now();
    let outcome = guest::boot(kernel, image, archive);
    let took = began.elapsed().as_secs();
    match &outcome {
        Ok(()) => eprintln!("Linux {}: all tests passed after {took} s", kernel.name),
        Err(why) => eprintln!("Linux {}: FAILED after {took} s: {why}", kernel.name),
    }
    outcome
}
