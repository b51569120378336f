//! Finds a login for clients if PostgreSQL refuses netsplit's own. Operators give the superuser no password.

use base64::{Engine, engine::general_purpose::STANDARD};
use serde_json::Value;

use super::{DiscoveredCluster, PodSearch, secrets::secrets_of};
use crate::discover::Notify;
use netsplit_base::errors::in_a_line;
use netsplit_fleet::kubernetes::{Kubectl, PodObject};
use netsplit_protocol::agent::FoundInPod;
use netsplit_spec::{cluster::Client, libpq::Settings};

const LOGIN: &str = "[postgres]\nuser = \"postgres\"\npassword = \"PASSWORD\"\ndatabase = \"postgres\"";

impl PodSearch {
    pub(in crate::discover) fn describe_login(&self, found: &mut DiscoveredCluster, notify: Notify<'_>) {
        let refusal = self.nodes().find_map(|(pod, seen)| Some((pod, seen.pod.no_login.as_ref()?)));
        let Some(((pod, why), cluster)) =
            refusal.zip(found.cluster.as_mut().filter(|it| it.postgres.is_none()))
        else {
            return;
        };
        let name = &pod.metadata.name;
        if !why.starts_with(FoundInPod::OVER_TCP) {
            let unknown = format!(
                "a login for PostgreSQL, because {name} refuses netsplit's own {why}. Fill in [postgres] in the inventory"
            );
            found.notes.push(("[postgres]".to_owned(), format!("Not found out: {unknown}:\n{LOGIN}")));
            return found.unknown.push(unknown);
        }
        // An earlier inventory may have the operator's own line, or one that leaves the client out.
        let route = cluster.written_to();
        if route.is_empty() || Settings::parse(&route).is_ok_and(|it| it.get("user").is_some()) {
            return;
        }
        let from = cluster.client.take().and_then(|it| it.from);
        let connect = match login_of(pod) {
            Ok((secret, login)) => {
                notify(&format!(
                    "took the applications' login from the Secret {secret}: the inventory has its password, and records do not"
                ));
                let reads = cluster.kubernetes.iter_mut().filter_map(|it| it.reads.as_mut());
                reads.filter(|it| !it.contains("user=")).for_each(|it| *it += &login);
                found.has_password = true;
                route + &login
            }
            Err(reason) => {
                found.unknown.push(format!(
                    "a login for clients: {name} refuses netsplit's own {why}, and {reason}. So runs have no client: the outage and lost writes \
                     are unknown. Write connect = \"{route} user=USER password=PASSWORD dbname=DATABASE\" in [client]"
                ));
                String::new()
            }
        };
        cluster.client = Some(Client { connect, from });
    }
}

/// Returns the name of the operator's Secret for applications, and its login as the end of a connection string.
fn login_of(pod: &PodObject) -> Result<(String, String), String> {
    let kubectl = Kubectl { namespace: Some(pod.metadata.namespace.clone()) };
    let object =
        |kind: &str, name: &str| kubectl.get::<Value>(&[kind, name]).ok().flatten().unwrap_or_default();
    let mut refusals = Vec::new();
    for (name, database) in secrets_of(&object("pod", &pod.metadata.name), object) {
        match kubectl.get::<Value>(&["secret", &name]).map(|secret| login_in(&secret?, database)) {
            Ok(Some(login)) => return Ok((name, login)),
            Ok(None) => refusals.push(format!("there is no Secret {name} with a login")),
            Err(why) => refusals.push(format!("the Secret {name} cannot be read ({})", in_a_line(&why))),
        }
    }
    Err(refusals
        .into_iter()
        .next()
        .unwrap_or_else(|| "no operator that netsplit knows has made the pod".to_owned()))
}

fn login_in(secret: &Value, database: Option<String>) -> Option<String> {
    let field = |name: &str| String::from_utf8(STANDARD.decode(secret["data"][name].as_str()?).ok()?).ok();
    let setting =
        |key: &str, value: &str| format!(" {key}='{}'", value.replace('\\', "\\\\").replace('\'', "\\'"));
    let user = setting("user", &field("user").or_else(|| field("username"))?);
    let database = field("dbname").or(database).map(|name| setting("dbname", &name));
    Some(user + &setting("password", &field("password")?) + &database.unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_stays_one_value() {
        let password = r"a' host=elsewhere \";
        let secret = serde_json::json!({"data": {"username": STANDARD.encode("app"), "password": STANDARD.encode(password)}});
        let settings = Settings::parse(&format!("host=rw{}", login_in(&secret, None).unwrap())).unwrap();
        assert_eq!(
            ["host", "user", "password"].map(|key| settings.get(key)),
            ["rw", "app", password].map(Some)
        );
    }
}
