//! Gives the tests their share of the processors beside the servers that they start.
//!
//! With `sched_autogroup_enabled`, the kernel first shares the processors among sessions. Each server of a lab has a session of its own, and
//! so has each process of PostgreSQL. But all tests have one session, together with each netsplit and each `patronictl` that they run. On a
//! busy machine, all of these would get as much time as one process of PostgreSQL.

use std::fs;

const FILE: &str = "/proc/self/autogroup";

/// This nice value has the weight of five sessions, one for each test that runs at a time.
const NICE: i8 = -7;

/// The session of this process has a higher priority until this value is dropped.
pub(crate) struct Raised {
    before: i8,
}

impl Raised {
    /// Returns `None` if the kernel does not share the processors by sessions, or refuses.
    pub(crate) fn now() -> Option<Self> {
        let before = nice_in(&fs::read_to_string(FILE).ok()?)?;
        fs::write(FILE, NICE.min(before).to_string()).ok()?;
        Some(Self { before })
    }
}

impl Drop for Raised {
    fn drop(&mut self) {
        if let Err(error) = fs::write(FILE, self.before.to_string()) {
            eprintln!("the shell keeps a higher priority: {FILE}: {error}");
        }
    }
}

fn nice_in(autogroup: &str) -> Option<i8> {
    autogroup.split_once(" nice ")?.1.trim().parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_nice_value_of_a_session_is_read() {
        assert_eq!(nice_in("/autogroup-37 nice -3\n"), Some(-3));
        assert_eq!(nice_in(""), None, "the first session has no group");
    }
}
