//! The kernels that netsplit supports, and the features that each version adds. They are defined only here:
//! `netsplit doctor` prints them, and the tests on older kernels check them.

use std::fmt;

use schemars::JsonSchema;
use serde::{Serialize, Serializer};

/// A kernel's version, without the patch level.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Release(pub u16, pub u16);

impl Release {
    /// Parses the release from the output of `uname -r`, such as `6.1.0-56-cloud-amd64`.
    pub fn of(uname: &str) -> Option<Self> {
        let mut numbers = uname.split(|c: char| !c.is_ascii_digit()).map(str::parse);
        Some(Self(numbers.next()?.ok()?, numbers.next()?.ok()?))
    }

    /// Returns the release of the running kernel.
    pub fn running() -> Option<Self> {
        Self::of(&rustix::system::uname().release().to_string_lossy())
    }
}

impl fmt::Display for Release {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.0, self.1)
    }
}

impl Serialize for Release {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

/// The oldest kernel that netsplit supports.
pub const OLDEST: Release = Release(5, 10);

/// A kernel release that added features for netsplit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize)]
pub struct Milestone {
    /// The first kernel release with these features, such as `6.6`.
    #[schemars(with = "String")]
    pub since: Release,
    /// The features that this kernel release added.
    pub brings: &'static str,
    /// What netsplit cannot do on older kernels, or what it does there instead.
    pub below: &'static str,
    /// The checks of `netsplit doctor` that need these features.
    pub shown_by: &'static [&'static str],
}

/// From the newest to the oldest.
pub const MILESTONES: [Milestone; 5] = [
    Milestone {
        since: Release(6, 6),
        brings: "TCX: TC programs attached by links",
        below: "netsplit uses a clsact qdisc instead, and leaves it there if another program added a filter",
        shown_by: &["TCX"],
    },
    Milestone {
        since: Release(5, 18),
        brings: "bpf_xdp_get_buff_len, bpf_xdp_store_bytes",
        below: "XDP can drop, but not answer: use `--backend tc`, or `auto`",
        shown_by: &["answer by XDP"],
    },
    Milestone {
        since: Release(5, 17),
        brings: "a silent drop at netfilter's egress hook",
        below: "nft drops departures at the postrouting hook, so a local sender of UDP gets EPERM",
        shown_by: &[],
    },
    Milestone {
        since: Release(5, 12),
        brings: "atomic operations of eBPF that return a value",
        below: "XDP enforces no extra conditions, and TC none that count packets; `auto` uses nft for `probability` and `nth`",
        shown_by: &["conditions by TC"],
    },
    Milestone {
        since: OLDEST,
        brings: "all that netsplit needs to drop, reject and reset",
        below: "not supported",
        shown_by: &["drop by XDP", "drop by TC", "answer by TC", "drop by nft", "answer by nft"],
    },
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn releases_are_parsed_from_the_output_of_uname() {
        for (uname, release) in [
            ("6.1.0-56-cloud-amd64", Some(Release(6, 1))),
            ("6.12.117+deb12-cloud-amd64", Some(Release(6, 12))),
            ("6.18-rc1", Some(Release(6, 18))),
            ("six", None),
        ] {
            assert_eq!(Release::of(uname), release, "{uname}");
        }
        assert!(Release(6, 6) < Release(6, 12) && Release(5, 8) < OLDEST);
    }

    #[test]
    fn the_manual_names_the_oldest_kernel() {
        let page = include_str!("../../../../../docs/reference/details/kernels.md");
        assert!(page.contains(&format!("netsplit needs **Linux {OLDEST}** or later")));
    }

    #[test]
    fn milestones_come_from_the_newest_to_the_oldest() {
        assert!(MILESTONES.is_sorted_by(|newer, older| newer.since > older.since));
    }
}
