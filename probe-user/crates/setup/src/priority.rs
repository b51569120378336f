//! Gives a program its share of the processors beside the labs that it starts.
//!
//! With `sched_autogroup_enabled`, the kernel first shares the processors among sessions. Each server of a lab has a session of its own, and
//! so has each process of PostgreSQL. But netsplit has one session, together with the clients of all its labs, and so have all tests. On
//! a busy machine, all of these would get as much time as one server.

use std::fs;

const FILE: &str = "/proc/self/autogroup";

/// The session of this process has a higher priority until this value is dropped.
#[derive(Debug)]
pub struct Raised(());

impl Raised {
    /// Gives the session the weight of nine servers, for the clients of several labs.
    pub fn for_labs() -> Option<Self> {
        Self::to(-10)
    }

    /// Gives the session this nice value. Returns `None` if the kernel does not share the processors by sessions, or refuses.
    pub fn to(nice: i8) -> Option<Self> {
        let before = nice_in(&fs::read_to_string(FILE).ok()?)?;
        // Someone else has chosen the priority, and may put it back first.
        if before != 0 {
            return None;
        }
        fs::write(FILE, nice.to_string()).ok()?;
        Some(Self(()))
    }
}

impl Drop for Raised {
    fn drop(&mut self) {
        // A process that could raise the priority can lower it.
        let _ = fs::write(FILE, "0");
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
