//! Reads `HAProxy`'s statistics: the answer to `show stat`, or the statistics page as CSV (`HAProxy` management guide, 9.1).

use std::{io, net::SocketAddr};

use serde::Deserialize;

/// The columns that netsplit uses, of one frontend, backend, server or `bind`.
#[derive(Debug, Deserialize)]
pub struct StatRow {
    /// The name of the section.
    #[serde(rename = "# pxname")]
    pub proxy: String,
    /// The name of the server or of the `bind`, or `FRONTEND` or `BACKEND`.
    #[serde(rename = "svname")]
    pub server: String,
    /// Such as `UP`, `DOWN 1/2` or `no check`.
    pub status: String,
    /// The result of the last check, such as `L7OK`. It begins with `* ` while the next check runs.
    #[serde(default)]
    pub check_status: String,
    /// The HTTP status of the last check. While the next check runs, it can be 0 again.
    #[serde(default)]
    pub check_code: String,
    /// The result of the last check, in words.
    #[serde(default, rename = "last_chk")]
    pub check_text: String,
    /// 3 for a `bind`, which has a row with `option socket-stats`.
    #[serde(default, rename = "type")]
    kind: String,
    #[serde(default)]
    addr: String,
}

impl StatRow {
    pub fn is_server(&self) -> bool {
        !matches!(self.server.as_str(), "FRONTEND" | "BACKEND") && self.kind != "3"
    }

    pub fn is_check_running(&self) -> bool {
        self.check_status.starts_with('*')
    }

    /// Returns `check_status` without the mark of a running check.
    pub fn last_check_status(&self) -> &str {
        self.check_status.trim_start_matches("* ")
    }

    /// Returns `None` on a socket with `level user`, and on a page without `stats show-legends`.
    pub fn address(&self) -> Option<SocketAddr> {
        self.addr.parse().ok()
    }
}

/// Returns each row, or why it cannot be read. Finds the columns by their names in the first line, because newer versions append more.
pub fn rows(csv: &[u8]) -> impl Iterator<Item = io::Result<StatRow>> {
    let reader = csv::ReaderBuilder::new().flexible(true).from_reader(csv);
    reader.into_deserialize().map(|row| row.map_err(io::Error::from))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_are_found_by_their_names() {
        let csv = b"# pxname,svname,qcur,status,type,check_status,check_code,last_chk,addr,
rw,FRONTEND,,OPEN,0,,,,,
rw,sock-1,,OPEN,3,,,,10.0.0.9:5000,
rw,pg1,0,UP,2,L7OK,200,,10.0.0.1:5432,
rw,pg2,0,DOWN 1/2,2,* L7STS,503,\"busy, try later\",,
rw,BACKEND,0,UP,1,,,,,

";
        let mut servers: Vec<_> = rows(csv).map(Result::unwrap).collect();
        servers.retain(StatRow::is_server);
        let [up, down] = &servers[..] else { panic!("{servers:?}") };
        assert_eq!([&up.proxy, &up.server, &up.status, &up.check_code], ["rw", "pg1", "UP", "200"]);
        assert_eq!((up.is_check_running(), up.last_check_status()), (false, "L7OK"));
        assert_eq!((down.is_check_running(), down.last_check_status()), (true, "L7STS"));
        assert_eq!(down.check_text, "busy, try later");
        assert_eq!((up.address(), down.address()), (Some(([10, 0, 0, 1], 5432).into()), None));
    }

    #[test]
    fn a_bad_row_does_not_hide_the_others() {
        let readable = |csv: &str| rows(csv.as_bytes()).map(|row| row.is_ok()).collect::<Vec<_>>();
        assert_eq!(
            readable("# pxname,svname,status\nrw,pg1\nrw,pg2,UP\nrw,pg3,UP,more\n"),
            [false, true, true]
        );
        assert_eq!(readable("Unknown command.\nnot,csv\n"), [false]);
        assert_eq!(rows(b"").count(), 0);
    }
}
