//! Finds the secrets of an inventory, a system, a scenario and a connection string.

use percent_encoding::percent_decode_str;

use super::{Secrets, command::labels_a_secret};
use crate::{
    application::Application,
    cluster::Inventory,
    system::{ServerSpec, System, SystemFile},
};

/// The keys of a scenario with a text that it looks for.
const WANTED: [&str; 4] = ["prints", "contains", "lacks", "body"];

/// The keys of a scenario with a name that events repeat.
const NAMES: [&str; 3] = ["id", "name", "as"];

/// The keys of a scenario with a script, or with a program and its arguments.
const COMMANDS: [&str; 4] = ["run", "exec", "undo", "command"];

/// Returns whether the name of a variable suggests that its value is a secret.
pub(super) fn names_a_secret(name: &str) -> bool {
    let name = name.to_ascii_uppercase();
    ["PASS", "PWD", "SECRET", "TOKEN", "AUTH", "KEY", "CRED"].iter().any(|part| name.contains(part))
        || name.split('_').any(|word| ["PW", "PIN"].contains(&word))
}

/// Returns whether a value looks like a generated password, and unlike a name, a path, an address or a version.
fn looks_generated(value: &str) -> bool {
    let has_each_kind = value.contains(char::is_lowercase)
        && value.contains(char::is_uppercase)
        && value.contains(|c: char| c.is_ascii_digit());
    value.len() >= 8 && has_each_kind && !value.starts_with(['/', '-']) && !value.contains([' ', ':', ','])
}

impl Secrets {
    pub fn add_inventory(&mut self, inventory: &Inventory) {
        self.add_name(&inventory.scope);
        inventory.machines().iter().for_each(|machine| self.add_name(&machine.name));
        let clients = inventory.declared_clients();
        for client in &clients {
            self.add_name(&client.name);
        }
        if let Some(login) = &inventory.postgres {
            self.add_name(&login.user);
            self.add_name(&login.database);
            self.add(&login.password);
        }
        if let Some(login) = &inventory.etcd.login {
            self.add_name(&login.user);
            self.add(&login.password);
        }
        let addresses = (inventory.client.iter().map(|client| &client.connect))
            .chain(clients.iter().filter_map(|client| client.connect.as_ref()))
            .chain(inventory.kubernetes.iter().filter_map(|kubernetes| kubernetes.reads.as_ref()))
            .chain(inventory.haproxy.iter().filter_map(|haproxy| haproxy.stats_url.as_ref()))
            .chain(&inventory.etcd.endpoints);
        addresses.for_each(|address| self.add_connect(address));
        inventory.system.iter().for_each(|system| self.add_system(system));
        inventory
            .nodes
            .iter()
            .flat_map(|node| node.server.values())
            .for_each(|server| self.add_server(server));
        inventory.site_clusters().iter().for_each(|(_, site)| self.add_inventory(site));
    }

    pub(crate) fn add_system(&mut self, system: &System) {
        system.name.iter().chain(&system.user).for_each(|name| self.add_name(name));
        system
            .server
            .keys()
            .chain(system.ports.keys())
            .chain(&system.groups)
            .for_each(|name| self.add_name(&name.to_string()));
        system.env.iter().for_each(|(name, value)| self.add_variable(name, value));
        let System { ready, fenced, links, warnings, setup, .. } = system;
        let of_clients = system.commands().into_iter().filter_map(|(_, command)| command);
        for script in of_clients.chain([ready, fenced, links, warnings, setup].into_iter().flatten()) {
            self.add_script(script);
        }
        system.server.values().for_each(|server| self.add_server(server));
    }

    pub(crate) fn add_system_file(&mut self, file: &SystemFile) {
        self.add_system(&file.system);
        file.node.iter().flat_map(|nodes| nodes.server.values()).for_each(|server| self.add_server(server));
    }

    fn add_server(&mut self, server: &ServerSpec) {
        for script in server.init.iter().chain(&server.start) {
            self.add_script(script);
        }
    }

    pub fn add_application(&mut self, application: &Application) {
        self.add_name(&application.name);
        for (key, text) in application.commands() {
            if key == "url" {
                self.add_arguments([text]);
            } else {
                self.add_script(text);
            }
        }
    }

    /// Adds a variable's value if its name or its look suggests a secret, and the passwords in it if it is a connection string or has options.
    pub fn add_variable(&mut self, name: &str, value: &str) {
        if names_a_secret(name) {
            self.add(value);
            // Such as `AUTH = "user:password"`.
            if let Some((_, password)) = value.split_once(':').filter(|_| !value.contains("://")) {
                self.add(password);
            }
        }
        if looks_generated(value) && !name.starts_with("NETSPLIT_") {
            self.add(value);
        }
        self.add_connect(value);
        self.add_script(value);
    }

    /// Adds the secrets among the arguments and the variables of netsplit's own process. The user's commands inherit those variables.
    pub fn add_invocation(
        &mut self,
        arguments: &[String],
        variables: impl IntoIterator<Item = (String, String)>,
    ) {
        self.add_arguments(arguments.iter().map(String::as_str));
        for pair in arguments.windows(2).filter(|pair| pair[0] == "--set") {
            if let Some((name, value)) =
                pair[1].split_once('=').filter(|(name, _)| !name.contains(char::is_lowercase))
            {
                self.add_variable(name, value);
            }
        }
        for (name, value) in variables {
            if labels_a_secret(&name) {
                self.add(&value);
            } else if value.contains("://") {
                self.add_arguments([value.as_str()]);
            }
        }
    }

    /// Adds the passwords of a scenario's clients and commands, and notes which of its texts have to stay.
    pub fn add_scenario(&mut self, text: &str) {
        if let Ok(file) = text.parse() {
            self.add_from_scenario("", &toml::Value::Table(file));
        }
        // A comment can have an earlier command.
        for comment in text.lines().filter_map(|line| line.trim_start().strip_prefix('#')) {
            self.add_script(comment);
        }
    }

    fn add_from_scenario(&mut self, key: &str, value: &toml::Value) {
        match value {
            toml::Value::Table(table) => table.iter().for_each(|(key, it)| self.add_from_scenario(key, it)),
            toml::Value::Array(words) if COMMANDS.contains(&key) => {
                self.add_arguments(words.iter().filter_map(toml::Value::as_str));
            }
            toml::Value::String(script) if COMMANDS.contains(&key) => self.add_script(script),
            toml::Value::Array(all) => all.iter().for_each(|it| self.add_from_scenario(key, it)),
            toml::Value::String(text) if key == "connect" => self.add_connect(text),
            toml::Value::String(text) if NAMES.contains(&key) => self.add_name(text),
            _ if WANTED.contains(&key) => {
                self.wanted.insert(value.as_str().map_or_else(|| value.to_string(), str::to_owned));
            }
            _ => {}
        }
    }

    /// Adds the passwords of a URL, or of a connection string in either of libpq's forms: as they are written, and as they are meant. A
    /// text with mistakes has secrets, too, so nothing is refused.
    pub fn add_connect(&mut self, text: &str) {
        let mut add = |name: &str, written: &str, meant: &str| {
            if name.to_ascii_lowercase().ends_with("password") || name.ends_with("_secret") {
                self.add(written);
                self.add(meant);
            } else if ["user", "dbname"].contains(&name) {
                self.add_name(meant);
            }
        };
        if let Some((_, url)) = text.split_once("://").filter(|(scheme, _)| !scheme.contains('=')) {
            for (name, written) in settings_of_url(url) {
                add(name, written, &percent_decode_str(written).decode_utf8_lossy());
            }
            return;
        }
        let mut rest = text;
        while let Some((before, after)) = rest.split_once('=') {
            let (written, meant, behind) = first_value(after.trim_start());
            add(before.split_whitespace().next_back().unwrap_or_default(), written, &meant);
            rest = behind;
        }
    }
}

/// Returns the login and the settings of a URL without its scheme. Programs disagree on which `@` ends the login, so each one counts.
fn settings_of_url(url: &str) -> Vec<(&str, &str)> {
    let query = url.split_once('?').map_or("", |(_, query)| query);
    let logins = url.match_indices('@').map(|(at, _)| &url[..at]);
    let logins = logins.map(|login| login.split_once(':').unwrap_or((login, "")));
    let logins = logins.flat_map(|(user, password)| [("user", user), ("password", password)]);
    logins.chain(query.split('&').filter_map(|setting| setting.split_once('='))).collect()
}

/// Returns the value at the beginning of a text as it is written and without its escapes, and what follows it.
fn first_value(text: &str) -> (&str, String, &str) {
    let (text, is_quoted) = text.strip_prefix('\'').map_or((text, false), |text| (text, true));
    let (mut meant, mut characters) = (String::new(), text.char_indices());
    while let Some((at, c)) = characters.next() {
        match c {
            '\\' => meant.extend(characters.next().map(|(_, c)| c)),
            '\'' if is_quoted => return (&text[..at], meant, &text[at + 1..]),
            c if !is_quoted && c.is_whitespace() => return (&text[..at], meant, &text[at..]),
            c => meant.push(c),
        }
    }
    (text, meant, "")
}
