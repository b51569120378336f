//! Watches etcd for the leader key, the members' keys, and `patronictl list`, which is computed from them.
//!
//! The observer uses etcd's v3 JSON gateway over HTTP, from outside the cluster. The usual client crates need `protoc`
//! when they are built, and building netsplit requires nothing but Rust.
//!
//! First, a range read returns the state and its revision. From the next revision on, a watch reports every change,
//! including deletes by an expired lease. If a watch ends, the next one continues where it stopped, at another endpoint
//! if necessary, so no transition is missed. If etcd has compacted those revisions, the state is read again and only
//! the difference is reported. An event's time is its arrival. That is milliseconds after the change, or, if etcd could
//! not be reached, when it could be reached again. Every second a small linearizable read, within 1 s, proves that the
//! endpoint still belongs to a quorum: [`EtcdState`](netsplit_protocol::events::EtcdState).
//!
//! The inventory may name only some members. So the observer asks etcd once for the others, and uses them, too. While no member
//! answers, `patroni::answers` asks Patroni.
//!
//! For a live view, `lease` also reads the leader key's remaining lifetime every second
//! ([`LeaderLease`](netsplit_protocol::events::LeaderLease)). `term` reports each election in etcd, and `members` the state of each member.
//!
//! Patroni uses the same gateway. The observer shows etcd the certificate and the login that this host's Patroni has.

mod answers;

mod gateway;
mod keys;
mod lease;
mod list;
mod members;
mod term;
mod watch;

pub(crate) use answers::EtcdMember;
pub(crate) use gateway::{Gateway, gateways};
pub(crate) use keys::KeySpace;
pub(in crate::observe) use lease::Lease;
pub(in crate::observe) use members::Members;
pub(in crate::observe) use term::Terms;
pub(in crate::observe) use watch::Keys;
