//! Finds and installs the servers that labs run, for `netsplit lab setup` and for `cargo xtask`.
//!
//! This is an inner part of netsplit. To cut from your own tests, begin with the crate `netsplit-kit`.
//!
//! [`Needs`] lists what this machine lacks. An [`Installer`] installs that: packages by apt, and everything else into folders of
//! netsplit's own. On a system without apt, it names the packages, and the operator installs them.

mod apt;
mod error;
mod extra_postgres;
pub mod find;
mod image;
mod install;
mod needs;
pub mod patroni;
mod postgres;
pub mod priority;
pub mod program;
mod servers;
mod services;
mod system;
mod venv;

pub use error::SetupError;
pub use image::PACEMAKER_IMAGE;
pub use image::{IMAGE, close_images};
pub use install::Installer;
pub use needs::Needs;
pub use postgres::with_postgres_version;
pub use system::System;
