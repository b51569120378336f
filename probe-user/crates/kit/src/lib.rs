//! Cut the network in a Rust test, and see what your code does.
//!
//! A [`Policy`] says which packets are hit, and what happens to them. [`Policy::apply`] puts it in force in the kernel, and returns a
//! [`Cut`]. The cut ends when that value is dropped.
//!
//! ```no_run
//! use std::{io::ErrorKind, net::{TcpListener, TcpStream}, time::Duration};
//! use netsplit_kit::Policy;
//!
//! let server = TcpListener::bind("127.0.0.1:0")?;
//! let address = server.local_addr()?;
//! let rule = format!("rule = [{{ node = 'local', ports = [{}], loopback = true, action = 'drop' }}]", address.port());
//!
//! let cut = Policy::parse(&rule)?.apply()?;
//! let error = TcpStream::connect_timeout(&address, Duration::from_secs(1)).unwrap_err();
//! assert_eq!(error.kind(), ErrorKind::TimedOut);
//! assert!(cut.revert()? > 0, "the client never met the cut");
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! To partition several programs on 127.0.0.1, without root, use a [`Sandbox`].
//!
//! # What a policy needs
//!
//! - **Linux, and root.** Without root, install `nft`, and give the test a network of its own:
//!   `unshare -rn sh -c 'ip link set lo up && cargo test'`.
//! - **A port of its own.** A cut hits every program in its network namespace, also the tests that run beside yours.
//! - **For `delay` and `throttle`, the program `netsplit`** of the same commit, which holds the packets back. The library looks for it in
//!   `PATH`, unless `NETSPLIT_PROGRAM` names it. These two actions need real root.
//!
//! # Stored runs
//!
//! With the feature `runs`, `Run::open` reads a directory that `netsplit run` has written, and gives its verdict and its figures.

#![warn(missing_docs)]

mod cut;
mod error;
mod policy;
#[cfg(feature = "runs")]
mod run;
mod sandbox;

pub use cut::Cut;
pub use error::Error;
pub use policy::Policy;
#[cfg(feature = "runs")]
pub use run::{Figure, Run};
pub use sandbox::Sandbox;
