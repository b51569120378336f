//! The checks of `netsplit doctor` that only a cluster under Patroni has.

pub(super) mod configured;
pub(super) mod log;
pub(super) mod rest;
pub(crate) mod rewind;
pub(crate) mod settings;
pub(super) mod streaming;
pub(super) mod survey;
