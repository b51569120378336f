//! The applications' route as libpq's variables and as a URL.

use std::collections::BTreeMap;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use crate::access::Access;
use netsplit_host::secrets::learn_password;
use netsplit_node::observe::application::Route;
use netsplit_spec::{
    cluster::{Inventory, Node},
    libpq::{Host, Settings},
};

/// All but the unreserved characters of RFC 3986.
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// The parameters that a URL has before its `?`, and the service, whose settings are spelled out.
const NOT_IN_QUERY: [&str; 6] = ["host", "port", "user", "password", "dbname", "service"];

/// libpq's variables. Most are the name of their parameter in capitals, without its `_`.
const VARIABLES: [&str; 28] = [
    "PGHOST",
    "PGHOSTADDR",
    "PGPORT",
    "PGUSER",
    "PGPASSWORD",
    "PGDATABASE",
    "PGSERVICE",
    "PGPASSFILE",
    "PGOPTIONS",
    "PGAPPNAME",
    "PGCONNECT_TIMEOUT",
    "PGTARGETSESSIONATTRS",
    "PGLOADBALANCEHOSTS",
    "PGCHANNELBINDING",
    "PGREQUIREAUTH",
    "PGREQUIREPEER",
    "PGGSSENCMODE",
    "PGSSLMODE",
    "PGSSLNEGOTIATION",
    "PGSSLCERT",
    "PGSSLKEY",
    "PGSSLCERTMODE",
    "PGSSLROOTCERT",
    "PGSSLCRL",
    "PGSSLCRLDIR",
    "PGSSLSNI",
    "PGSSLMINPROTOCOLVERSION",
    "PGSSLMAXPROTOCOLVERSION",
];

/// The variables that would override the route's hosts, or send them the password of another cluster.
const NOT_INHERITED: [&str; 4] = ["PGHOSTADDR", "PGSERVICE", "PGTARGETSESSIONATTRS", "PGPASSWORD"];

/// Returns the route and the login of the client `app`.
pub(crate) fn route(cluster: &Inventory, access: &Access) -> Result<Route, String> {
    let mut connect = cluster.written_to();
    if connect.is_empty() {
        connect = Inventory { client: None, ..cluster.clone() }.written_to();
    }
    let (destination, _) = access.client(&connect)?;
    let (hosts, logins): (Vec<_>, Vec<_>) = destination.each_host().into_iter().unzip();
    // A URL has one password. If the password file has different ones, the application has to read it itself.
    let has_one_password =
        logins.iter().all(|login| login.config.get_password() == logins[0].config.get_password());
    let password = logins.first().filter(|_| has_one_password).and_then(|login| login.config.get_password());
    let login = &destination.login;
    let mut settings = Settings::default();
    settings.add("host", &hosts.iter().map(name_of).collect::<Vec<_>>().join(","));
    settings.add("port", &ports(hosts.iter().map(|host| host.port), ","));
    if hosts.iter().any(|host| host.address.is_some()) {
        let address = |host: &Host| host.address.map_or_default(|address| address.to_string());
        settings.add("hostaddr", &hosts.iter().map(address).collect::<Vec<_>>().join(","));
    }
    settings.add("user", login.user().unwrap_or_default());
    settings.add("password", &String::from_utf8_lossy(password.unwrap_or_default()));
    settings.add("dbname", login.database().unwrap_or_default());
    // The application gets the conditions of a borrowed password, too.
    for (name, value) in destination.settings.iter().filter(|(name, _)| !NOT_IN_QUERY.contains(name)) {
        settings.add(name, value);
    }
    if let Some(password) = settings.get("password") {
        learn_password(&encoded(password));
    }

    let mut variables = BTreeMap::new();
    if access.own.is_lab {
        // A lab's servers have no TLS, which some drivers require by default.
        variables.insert("PGSSLMODE".to_owned(), "disable".to_owned());
    }
    for (name, value) in settings.iter() {
        if let Some(variable) = variable_of(name) {
            variables.insert(variable.to_owned(), value.to_owned());
        }
    }
    variables.insert("DATABASE_URL".to_owned(), url(&hosts, &settings));
    variables.insert("NETSPLIT_CONNECT".to_owned(), connect);
    let of_nodes = |port: fn(&Node) -> u16| ports(cluster.nodes.iter().map(port), " ");
    variables.insert("NETSPLIT_PORT_POSTGRES".to_owned(), of_nodes(|node| node.postgres_port));
    if crate::system::has_patroni(cluster) {
        variables.insert("NETSPLIT_PORT_REST".to_owned(), of_nodes(|node| node.rest_port));
    }
    Ok(Route { variables, not_inherited: NOT_INHERITED.into(), hosts })
}

fn name_of(host: &Host) -> String {
    match host.address {
        Some(address) if host.name.is_empty() => address.to_string(),
        _ => host.name.clone(),
    }
}

/// Returns one number if all are the same, because many programs read only one.
fn ports(all: impl Iterator<Item = u16>, separator: &str) -> String {
    let mut all: Vec<_> = all.map(|port| port.to_string()).collect();
    if all.iter().all(|port| *port == all[0]) {
        all.truncate(1);
    }
    all.join(separator)
}

pub(in crate::access) fn variable_of(parameter: &str) -> Option<&'static str> {
    let name = match parameter {
        "dbname" => "PGDATABASE".to_owned(),
        "application_name" => "PGAPPNAME".to_owned(),
        "connect_timeout" => "PGCONNECT_TIMEOUT".to_owned(),
        _ => format!("PG{}", parameter.replace('_', "").to_uppercase()),
    };
    VARIABLES.into_iter().find(|known| *known == name)
}

fn encoded(text: &str) -> String {
    utf8_percent_encode(text, RESERVED).to_string()
}

fn url(hosts: &[Host], settings: &Settings) -> String {
    let part = |name| settings.get(name).map(encoded);
    let login = match (part("user"), part("password")) {
        (Some(user), Some(password)) => format!("{user}:{password}@"),
        (Some(user), None) => format!("{user}@"),
        (None, _) => String::new(),
    };
    let with_port = |host: &Host| match name_of(host) {
        ipv6 if ipv6.contains(':') && !host.is_socket() => format!("[{ipv6}]:{}", host.port),
        name => format!("{}:{}", encoded(&name), host.port),
    };
    let hosts = hosts.iter().map(with_port).collect::<Vec<_>>().join(",");
    let url = format!("postgresql://{login}{hosts}/{}", part("dbname").unwrap_or_default());
    let others = settings.iter().filter(|(name, _)| !NOT_IN_QUERY.contains(name));
    let query: Vec<_> = others.map(|(name, value)| format!("{name}={}", encoded(value))).collect();
    if query.is_empty() { url } else { format!("{url}?{}", query.join("&")) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::access::OwnLogin;
    use netsplit_spec::cluster::{Target, Timings};

    fn variables(connect: &str) -> BTreeMap<String, String> {
        let node = |name, last| Node::new(name, Target::Local, [127, 0, 0, last].into());
        let mut cluster = Inventory::new("main", Timings::DEFAULT, vec![node("a", 1), node("b", 2)]);
        cluster.client = Some(toml::from_str(&format!("connect = '{connect}'")).unwrap());
        let access = Access { own: OwnLogin::named("shop", "p@ss/w:rd", "postgres"), ..Access::default() };
        route(&cluster, &access).unwrap().variables
    }

    #[test]
    fn without_a_route_an_application_gets_all_nodes() {
        let all = variables("");
        assert_eq!(
            [
                "PGHOST",
                "PGPORT",
                "PGUSER",
                "PGPASSWORD",
                "PGDATABASE",
                "PGTARGETSESSIONATTRS",
                "NETSPLIT_PORT_REST"
            ]
            .map(|name| &all[name]),
            ["127.0.0.1,127.0.0.2", "5432", "shop", "p@ss/w:rd", "postgres", "read-write", "8008"]
        );
        assert_eq!(
            all["DATABASE_URL"],
            "postgresql://shop:p%40ss%2Fw%3Ard@127.0.0.1:5432,127.0.0.2:5432/postgres?target_session_attrs=read-write"
        );
    }

    #[test]
    fn the_url_has_also_the_parameters_without_a_variable() {
        let url = "postgresql://u:of-route@[::1]:1,localhost:2/a%20b?connect_timeout=3&keepalives_idle=5&sslmode=disable";
        let all = variables(url);
        assert_eq!(
            ["DATABASE_URL", "PGHOST", "PGPORT", "PGDATABASE", "PGCONNECT_TIMEOUT", "PGSSLMODE"]
                .map(|name| &all[name]),
            [url, "::1,localhost", "1,2", "a b", "3", "disable"]
        );
    }
}
