//! Tests that need root, network namespaces and eBPF: cuts with real traffic, and what they leave behind.

#![allow(clippy::unwrap_used, reason = "a test ends where its surroundings fail it")]

#[path = "../harness/documentation/mod.rs"]
mod documentation;
#[path = "../harness/mod.rs"]
mod harness;

mod background;
mod bpf;
mod command;
mod own_host;

mod bench;
mod by_hand;
mod client;
mod containers;
mod cut;
mod datapath;
mod datapath_log;
mod doctor;
mod explain;
mod kit;
mod left_behind;
mod link;
mod manual;
mod revert_all;
mod sandbox;
mod secrets;
mod verifier;
