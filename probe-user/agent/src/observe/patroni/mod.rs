//! The observers of Patroni: its REST API, its log, and its keys in etcd.

pub(super) mod etcd;
pub(super) mod log;
pub(super) mod rest;
pub(super) mod roles;
