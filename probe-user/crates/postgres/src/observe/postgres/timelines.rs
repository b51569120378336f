//! Reads what shows whether a standby has its primary's history. Two promotions can make two timelines with the same number.

use std::{fs, time::Duration};

use super::session::PostgresSession;
use netsplit_host::path_on;
use netsplit_protocol::events::{TimelineEnd, TimelineHistory, WalPosition};
use netsplit_spec::cluster::Node;

const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);

/// An expression that is true if a standby has replayed more WAL than its source has. Each login may evaluate it.
///
/// The source names the end of its WAL in `latest_end_lsn`. If the login may not see that, the end of the received WAL stands for it.
/// The replay is read first, because both positions move. A standby that has just connected is ahead until it has received its last WAL file
/// again.
///
/// A switch to the next WAL file moves the replay to the end of a file before the rest of that has arrived. So a position at a whole
/// megabyte, the smallest size of a file, does not count. A standby that is really ahead cannot begin to stream from the end of a file.
pub(crate) const IS_AHEAD_OF_SOURCE: &str = "(
    SELECT (replayed - '0/0'::pg_lsn) % 1048576 <> 0
       AND replayed > (SELECT greatest(latest_end_lsn, pg_last_wal_receive_lsn()) FROM pg_stat_wal_receiver
                        WHERE coalesce(status, 'streaming') = 'streaming')
      FROM pg_last_wal_replay_lsn() AS replayed)";

const MAY_READ: &str =
    "SELECT has_function_privilege('pg_catalog.pg_read_file(text, bigint, bigint, boolean)', 'EXECUTE')";

/// Returns the history of a server's timeline. Returns `None` for timeline 1, which has no file, and if neither this process nor the
/// session may read the file. No statement fails for lack of a right, so the server logs no error.
pub(crate) async fn history_of(
    timeline: u32,
    node: &Node,
    session: &PostgresSession,
) -> Option<TimelineHistory> {
    if timeline <= 1 {
        return None;
    }
    let file = format!("pg_wal/{timeline:08X}.history");
    let text = match from_data_dir(node, &file) {
        Some(text) => text,
        None => from_server(session, &file).await?,
    };
    parse(timeline, &text)
}

fn from_data_dir(node: &Node, file: &str) -> Option<String> {
    let path = path_on(&node.transport, &node.data_dir.as_ref()?.join(file)).ok()?;
    Some(String::from_utf8_lossy(&fs::read(path).ok()?).into_owned())
}

async fn from_server(session: &PostgresSession, file: &str) -> Option<String> {
    if session.first_column(ANSWER_TIMEOUT, MAY_READ).await.ok()? != ["t"] {
        return None;
    }
    let read = format!("SELECT pg_catalog.pg_read_file('{file}', 0, 1000000, true)");
    session.first_column(ANSWER_TIMEOUT, &read).await.ok()?.pop()
}

/// Parses a history file. Each line has an ancestor, the position at which that ended, and a reason, which is left out.
fn parse(timeline: u32, text: &str) -> Option<TimelineHistory> {
    let mut ancestors = Vec::new();
    for line in text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let mut words = line.split_whitespace();
        let ancestor = words.next()?.parse().ok()?;
        let at = WalPosition(words.next()?.to_owned());
        at.bytes()?;
        ancestors.push(TimelineEnd { timeline: ancestor, at });
    }
    if ancestors.is_empty() {
        return None;
    }
    Some(TimelineHistory { timeline, ancestors })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_history_file_is_read_whole_or_not_at_all() {
        let text =
            "1\t0/3000148\tno recovery target specified\n\n# by hand\n3\t1/A0\tat restore point \"x y\"\n";
        let end = |timeline, at: &str| TimelineEnd { timeline, at: WalPosition(at.to_owned()) };
        let ancestors = vec![end(1, "0/3000148"), end(3, "1/A0")];
        assert_eq!(parse(4, text), Some(TimelineHistory { timeline: 4, ancestors }));
        for broken in ["", "1\n", "1\tnowhere\treason\n", "one\t0/1\treason\n"] {
            assert_eq!(parse(2, broken), None, "{broken:?}");
        }
    }
}
