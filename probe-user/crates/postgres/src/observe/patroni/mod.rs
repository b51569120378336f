//! The observers of Patroni: its REST API, its log, and its keys in etcd.

mod answers;
pub(crate) mod etcd;
pub(crate) mod log;
pub(crate) mod rest;
pub(crate) mod roles;
pub(crate) mod rounds;
