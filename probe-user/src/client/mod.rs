//! A client under drop, reject and reset: runs a user's command once for each case, each time in a network of its own.
//!
//! `cases` chooses the faults, and `runs` starts a process for each. That process is `inside`: it relays the command's connections,
//! cuts them, and reports what it has [`job::Seen`]. `case` judges that, and `table`, `notes` and `advice` word it.
//! `docs/design/client.md` has the reasons.

mod advice;
pub(crate) mod baseline;
mod case;
pub(crate) mod cases;
mod failover;
mod input;
pub(crate) mod inside;
pub(crate) mod job;
mod notes;
mod repeat;
mod request;
pub(crate) mod result;
pub(crate) mod runs;
pub(crate) mod servers;
pub(crate) mod table;
mod tls;
mod turns;
mod untried;

use netsplit_node::observe::tcp::give_up;
