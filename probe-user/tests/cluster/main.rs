//! Tests that need real clusters: PostgreSQL under Patroni, etcd and `HAProxy`, in network namespaces.

#![allow(clippy::unwrap_used, reason = "a test ends where its surroundings fail it")]

#[path = "../harness/documentation/mod.rs"]
mod documentation;
#[path = "../harness/mod.rs"]
mod harness;
#[path = "../harness/kubernetes/mod.rs"]
mod kubernetes;
#[path = "../harness/hosts/mod.rs"]
mod real_hosts;

mod actions;
mod application;
mod by_hand;
mod clients;
mod compare;
mod compose;
mod containers;
mod deployed;
mod drill;
mod fixture;
mod hosts;
mod hunt;
mod independent;
mod lab;
mod manual;
mod map;
mod observe;
mod one_host;
mod paths;
mod pods;
mod procedure;
mod scenario;
mod second_try;
mod shapes;
mod sites;
mod spoiled;
mod standbys;
mod store_behind_the_cut;
mod stores;
mod suite;
mod systems;
mod tune;
mod watch_lab;
