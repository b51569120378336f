//! The virtual addresses that a machine holds.

use std::{collections::BTreeSet, net::IpAddr};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Payload;

/// The virtual addresses of the cluster that a machine holds.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(transparent)]
pub struct HeldAddresses(pub BTreeSet<IpAddr>);

impl Payload for Option<HeldAddresses> {}
