//! Patroni's lab: PostgreSQL nodes under Patroni, etcd and `HAProxy`.

pub(crate) mod config;
mod create;
mod daemon;
mod dnsmasq;
mod etcd;
mod haproxy;
mod heal;
mod heal_pair;
mod health;
mod inventory;
mod keepalived;
mod leaders;
mod machines;
mod pair;
mod pgbouncer;
pub(crate) mod servers;
mod settings;
mod shape;
pub(crate) mod watchdog;

pub(crate) use create::create;
pub use haproxy::ProxyServer;
pub(crate) use health::LabView;
pub(crate) use inventory::{inventory, of_cluster};
pub use machines::Pids;
pub(crate) use machines::kill_managers;
pub(crate) use pair::with_cluster;
pub use settings::{Setting, Settings};
pub(crate) use shape::Shape;
