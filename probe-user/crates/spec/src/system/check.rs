//! The values that no `[system]` may have.

use super::{DeclaredKind, RunNumber, System};
use crate::{
    cluster::Server,
    document::{list_of, nearest},
    policy::Port,
};
use netsplit_base::visible::is_hidden;

/// What is wrong, the fix, and the text in the file that shows the place.
pub(crate) type Report<'r> = &'r dyn Fn(String, &str, &str);

impl System {
    /// Returns the commands that only `kind = "commands"` has, with their keys.
    pub(crate) fn commands(&self) -> [(&'static str, Option<&String>); 7] {
        let Self { role, write, driver, read, lookup, prepare, clean, .. } = self;
        [
            ("role", role),
            ("write", write),
            ("driver", driver),
            ("read", read),
            ("lookup", lookup),
            ("prepare", prepare),
            ("clean", clean),
        ]
        .map(|(key, command)| (key, command.as_ref()))
    }

    pub(crate) fn check(&self, report: Report<'_>) {
        self.check_commands(report);
        self.check_shape(report);
        self.check_names(report);
        for (key, command) in [("fenced", &self.fenced), ("links", &self.links), ("warnings", &self.warnings)]
        {
            if command.as_ref().is_some_and(|command| command.trim().is_empty()) {
                report(
                    format!("`{key}` is empty"),
                    "write a command, or leave the key out",
                    &format!("\n{key}"),
                );
            }
        }
        if self.fenced.is_some() && !self.fencing {
            report("`fenced` needs `fencing`".to_owned(), "add `fencing = true`", "\nfenced");
        }
        if let Some(nodes) = self.nodes.filter(|nodes| !(3..=9).contains(nodes)) {
            report(format!("a lab cannot have {nodes} nodes"), "write a number from 3 to 9", "nodes");
        }
        for (name, _) in self.ports.iter().filter(|(_, port)| **port == 0) {
            report(format!("the port `{name}` cannot be 0"), "ports go from 1 to 65535", name.as_str());
        }
        let order = self.in_order();
        for (name, spec) in self.server.iter().filter(|(name, _)| !order.contains(name)) {
            let after = spec.after.map_or_default(String::from);
            let message =
                format!("the server `{name}` never starts, because `{after}` does not start before it");
            report(
                message,
                "name another server of [system.server] in `after`, or leave `after` out",
                &after,
            );
        }
    }

    fn check_commands(&self, report: Report<'_>) {
        for (key, command) in self.commands().into_iter().filter_map(|(key, command)| Some((key, command?))) {
            let place = format!("\n{key}");
            if self.kind == DeclaredKind::Postgres {
                let help = if key == "role" {
                    "netsplit asks PostgreSQL by SQL: leave the command out; name a node without data in `witnesses`, and describe shards or peers by `role_query`"
                } else {
                    "netsplit asks PostgreSQL by SQL: leave the command out, or write kind = \"commands\""
                };
                report(format!("kind = \"postgres\" has no `{key}`"), help, &place);
            } else if command.trim().is_empty() {
                report(format!("`{key}` is empty"), "write a command, or leave the key out", &place);
            } else if !self.writes() && key != "role" {
                report(
                    format!("`{key}` does nothing without `write`"),
                    "add `write` or `driver`, or leave this key out",
                    &place,
                );
            }
        }
    }

    fn check_shape(&self, report: Report<'_>) {
        let of_write = [("write", &self.write), ("lookup", &self.lookup)];
        for (key, _) in of_write.iter().filter(|(_, command)| command.is_some() && self.driver.is_some()) {
            let help = "a driver finds the leader and writes by itself: leave one of the two out";
            report(format!("[system] has both `driver` and `{key}`"), help, &format!("\n{key}"));
        }
        if !self.groups.is_empty() && self.role.is_none() {
            let help = "add a `role` that answers for `$NETSPLIT_GROUP`; with kind = \"postgres\", add a `role_query` that answers for `:'group'`";
            report("`groups` needs `role`".to_owned(), help, "groups");
        }
        if self.groups.len() > RunNumber::MOST_GROUPS {
            let message = format!("a run can watch {} groups", RunNumber::MOST_GROUPS);
            report(message, "name those that the scenarios cut", "groups");
        }
        for (place, group) in self.groups.iter().enumerate() {
            if self.groups[..place].contains(group) {
                report(format!("the group `{group}` is named twice"), "name it once", "groups");
            }
        }
        if !self.witnesses.is_empty() && self.kind == DeclaredKind::Commands {
            let help = "let `role` or `role_query` answer `none` on these nodes";
            report("a system that says its own roles has no `witnesses`".to_owned(), help, "witnesses");
        }
        if self.role_query.is_some() {
            let help = "write kind = \"postgres\", or ask in `role`";
            report("kind = \"commands\" has no `role_query`".to_owned(), help, "role_query");
        }
    }

    /// Reports the witnesses that are not among these nodes, and a cluster that has no others.
    pub(crate) fn check_witnesses(&self, nodes: &[&str], report: Report<'_>) {
        for name in self.witnesses.iter().filter(|name| !nodes.contains(&name.as_str())) {
            let help = format!("write {}", list_of(nodes.iter().copied(), "or"));
            report(format!("the witness `{name}` is not a node"), &help, "witnesses");
        }
        if !nodes.is_empty() && nodes.iter().all(|node| self.witnesses.iter().any(|it| it == node)) {
            report("every node is a witness".to_owned(), "leave those with data out", "witnesses");
        }
    }

    fn check_names(&self, report: Report<'_>) {
        for name in self.env.keys() {
            if !is_variable_name(name) {
                let help =
                    "use letters, digits and `_`; netsplit sets the variables that begin with NETSPLIT_";
                report(format!("`{name}` cannot be a variable's name"), help, name);
            }
        }
        if let Some(name) = &self.name
            && (name.is_empty() || name.chars().any(is_hidden))
        {
            report(format!("`{name}` cannot be a name"), "write it without control characters", name);
        }
        let units = self.server.values().filter_map(|spec| spec.unit.as_ref());
        for word in self.packages.iter().chain(&self.user).chain(units) {
            if !is_plain_argument(word) {
                report(
                    format!("`{word}` is not the name of a package, a user or a unit"),
                    "write one name",
                    word,
                );
            }
        }
        for name in self.server.keys() {
            check_spelling(name.as_str(), &Server::WORDS.map(|(word, _)| word), report);
        }
        for name in self.ports.keys() {
            check_spelling(name.as_str(), &Port::WORDS.map(|(word, _)| word), report);
        }
    }
}

/// Returns whether `env` may set a variable with this name.
fn is_variable_name(name: &str) -> bool {
    name.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_')
        && name.starts_with(|first: char| !first.is_ascii_digit())
        && !name.starts_with("NETSPLIT_")
}

/// Returns whether a program can get this word as an argument. It would take a leading `-` for an option.
fn is_plain_argument(word: &str) -> bool {
    word.chars().all(|letter| letter.is_ascii_alphanumeric() || "+-._@:\\".contains(letter))
        && word.starts_with(|first: char| first.is_ascii_alphanumeric() || first == '_')
}

/// Reports a name that differs only a little from a built-in one. Scenarios and rules would refuse it as a typing error.
fn check_spelling(name: &str, built_in: &[&str], report: Report<'_>) {
    if let Some(near) = nearest(name, built_in.iter().copied())
        && near != name
    {
        let help = format!("call it `{near}`, or choose a name that differs more");
        report(format!("`{name}` looks like a typing error for `{near}`"), &help, name);
    }
}
