//! The cuts that netsplit makes for the measurements.

use std::time::Duration;

use clap::ValueEnum;
use netsplit_protocol::cut::{BackendChoice, CutRequest};
use netsplit_spec::{
    cluster::Target,
    policy::{PlannedRule, Protocol},
};

use crate::harness;

/// Requests a cut that does not end during a measurement. A round of the other contenders can take minutes.
pub(crate) fn for_an_hour(choice: BackendChoice, target: Target, rules: Vec<PlannedRule>) -> CutRequest {
    CutRequest { choice, lease: Duration::from_hours(1), ..harness::request(target, rules) }
}

/// Returns a rule that drops the datagrams that arrive at a port over a cable.
pub(crate) fn drop_udp(port: u16) -> PlannedRule {
    PlannedRule { protocol: Protocol::Udp, ports: harness::port(port), loopback: false, ..harness::rule() }
}

/// Returns the name of a backend on the command line.
pub(crate) fn backend_name(choice: BackendChoice) -> String {
    choice.to_possible_value().map_or(String::new(), |value| value.get_name().to_owned())
}
