//! Finds the logins that the lines of `pg_hba.conf` are certain to refuse. Only the server can say that it admits one.

use std::{fmt, net::IpAddr};

use ipnet::IpNet;
use serde::{Deserialize, Serialize};

/// A line of `pg_hba.conf`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HbaLine {
    #[serde(rename = "type")]
    pub kind: String,
    pub database: Vec<String>,
    /// For `paths`, the server has replaced each group by its members.
    pub user_name: Vec<String>,
    /// `None` for the Unix socket.
    pub address: Option<String>,
    pub netmask: Option<IpAddr>,
    pub auth_method: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct HbaLogin {
    pub user: String,
    /// `None` for a replication connection.
    pub database: Option<String>,
}

/// Whether a line is about a login. Names of hosts, groups, patterns and encryption leave that open.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Fit {
    No,
    Perhaps,
    Yes,
}

impl HbaLogin {
    /// Returns whether PostgreSQL is certain to refuse it. The first line that fits decides. `from` is `None` for the Unix socket.
    pub fn is_refused(&self, lines: &[HbaLine], from: Option<IpAddr>) -> bool {
        self.method(lines, from).is_none()
    }

    /// Returns the method of each line that may be the first to fit.
    pub fn possible_methods<'l>(&self, lines: &'l [HbaLine], from: Option<IpAddr>) -> Vec<&'l str> {
        let mut methods = Vec::new();
        for line in lines {
            let fit = line.fit(self, from);
            if fit != Fit::No {
                methods.push(line.auth_method.as_str());
            }
            if fit == Fit::Yes {
                break;
            }
        }
        methods
    }

    /// Returns the method of the first line that may admit it.
    pub fn method<'l>(&self, lines: &'l [HbaLine], from: Option<IpAddr>) -> Option<&'l str> {
        for line in lines {
            match (line.fit(self, from), line.auth_method.as_str()) {
                (Fit::No, _) | (Fit::Perhaps, "reject") => {}
                (Fit::Yes, "reject") => return None,
                (_, method) => return Some(method),
            }
        }
        None
    }
}

impl fmt::Display for HbaLogin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.database {
            None => write!(f, "`{}` for replication", self.user),
            Some(database) => write!(f, "`{}` to `{database}`", self.user),
        }
    }
}

impl HbaLine {
    /// Returns whether only the server can say which users, databases and addresses the line is about.
    pub fn has_patterns(&self) -> bool {
        let names_host =
            self.netmask.is_none() && self.address.as_ref().is_some_and(|address| address != "all");
        names_host
            || self
                .user_name
                .iter()
                .chain(&self.database)
                .any(|word| word.starts_with(['/', '+']) || ["samerole", "samegroup"].contains(&&**word))
    }

    fn fit(&self, login: &HbaLogin, from: Option<IpAddr>) -> Fit {
        let database = |word: &String| match (word.as_str(), &login.database) {
            (word, None) => certain(word == "replication"),
            ("replication", _) => Fit::No,
            ("sameuser", Some(name)) => certain(*name == login.user),
            (word, _) if ["samerole", "samegroup"].contains(&word) || word.starts_with('/') => Fit::Perhaps,
            (word, Some(name)) => certain(word == "all" || word == name),
        };
        let user = |word: &String| {
            if word.starts_with(['+', '/']) {
                Fit::Perhaps
            } else {
                certain(word == "all" || *word == login.user)
            }
        };
        let address = self.fit_of_address(from);
        let kind = if ["host", "local"].contains(&&*self.kind) { Fit::Yes } else { Fit::Perhaps };
        let lists = [self.database.iter().map(database).max(), self.user_name.iter().map(user).max()];
        lists.into_iter().map(|fit| fit.unwrap_or(Fit::No)).fold(address.min(kind), Fit::min)
    }

    fn fit_of_address(&self, from: Option<IpAddr>) -> Fit {
        let network = |named: &str| IpNet::with_netmask(named.parse().ok()?, self.netmask?).ok();
        match (self.address.as_deref(), from) {
            (None, None) | (Some("all"), Some(_)) => Fit::Yes,
            (Some(named), Some(from)) => {
                network(named).map_or(Fit::Perhaps, |it| certain(it.contains(&from)))
            }
            _ => Fit::No,
        }
    }
}

fn certain(fits: bool) -> Fit {
    if fits { Fit::Yes } else { Fit::No }
}
