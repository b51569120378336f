//! A cut's name.

use std::{fmt, str::FromStr};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The id of a cut, such as `c3f9a1`. `netsplit revert` takes it as an argument.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, JsonSchema, Serialize, Deserialize)]
#[serde(transparent)]
pub struct CutId(String);

impl CutId {
    /// Returns a new name. 24 random bits are enough for the few cuts of a machine.
    pub fn random() -> Self {
        Self(format!("{:06x}", fastrand::u32(..1 << 24)))
    }
}

impl fmt::Display for CutId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

impl FromStr for CutId {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let good = text.len() == 6 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
        if good {
            Ok(Self(text.to_ascii_lowercase()))
        } else {
            Err("a cut's id is six hexadecimal digits; `netsplit status` shows them".to_owned())
        }
    }
}
