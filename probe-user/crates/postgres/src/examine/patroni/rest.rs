//! Tries Patroni's REST API and its configuration store.

use std::time::Duration;

use serde_json::{Map, Value};

use super::{settings::settings, streaming::streaming};
use crate::{
    access::{Access, RestApi},
    examine::ANSWER_TIMEOUT,
    observe::{
        denial::Denial,
        patroni::{
            etcd::{KeySpace, gateways},
            roles::Roster,
        },
        reach::{get, get_within},
    },
};
use netsplit_base::errors::in_a_line;
use netsplit_node::observe::{ObserveError, timeout};
use netsplit_protocol::agent::{Ability, CheckResult};
use netsplit_spec::cluster::{Inventory, PatroniSetup, Store};

/// How long Patroni's REST API may take to answer. A run waits as long for a slow one.
const SLOW: Duration = Duration::from_secs(5);

/// The fix for a REST API that cannot be asked.
pub(crate) const NO_REST: &str = "start Patroni; if it runs, correct `address`, `rest_address`, `rest_port` and `https`, or name another \
     [observer]";

/// Tries the views over the network. No run can begin if one of them is missing.
pub(crate) async fn from_outside(
    cluster: &Inventory,
    access: &Access,
) -> Result<Vec<CheckResult>, ObserveError> {
    const WHAT: &str = CheckResult::REST;
    let mut findings = Vec::new();
    let (mut versions, mut current, mut answers) = (Vec::new(), None, Vec::new());
    for node in &cluster.nodes {
        let api = access.rest(node);
        let asked = format!("{} at {}", node.name, api.url("/patroni"));
        let (why, denial) = match timeout(SLOW, get(&api, "/patroni")).await {
            Ok(Ok((200, about))) => {
                findings.push(CheckResult::works(WHAT, format!("{asked} answers")));
                let about: Map<String, Value> = serde_json::from_slice(&about).unwrap_or_default();
                versions.extend(PatroniSetup::version_in(&about).map(str::to_owned));
                answers.push((node.name.as_str(), Some(about)));
                if current.is_none() {
                    current = answer(&api, "/config").await.zip(answer(&api, "/cluster").await);
                }
                continue;
            }
            Ok(Ok((status, _))) => (format!("status {status}"), None),
            Ok(Err(error)) => (in_a_line(&error), Denial::of(&error)),
            Err(_) => ("no answer in time".to_owned(), None),
        };
        answers.push((node.name.as_str(), None));
        let fix = fix(denial, NO_REST);
        findings.push(CheckResult::fails(WHAT, Ability::Missing, format!("{asked}: {why}"), fix));
    }
    findings.extend(streaming(&answers));
    findings.extend(settings(cluster, &versions, current.as_ref()));
    findings.push(store(cluster, access).await?);
    Ok(findings)
}

/// Returns what a Patroni answers, or `None` if it refuses or is silent.
pub(super) async fn answer(api: &RestApi, path: &str) -> Option<Map<String, Value>> {
    let (status, body) = get_within(ANSWER_TIMEOUT, api, path).await.ok()?;
    if status == 200 { serde_json::from_slice(&body).ok() } else { None }
}

/// Returns the fix for a server that cannot be asked.
fn fix(denial: Option<Denial>, otherwise: &str) -> &str {
    denial.map_or(otherwise, |denial| match denial {
        Denial::OwnCertificate => "the server refuses the certificate of the host that asks: correct it or [tls], or name another [observer]",
        Denial::ServersCertificate => {
            "correct the server's certificate, or the CA file of the host that asks: `cacert` in [tls], or else the one in \
             Patroni's configuration. If etcd has a login, its certificate must be for its endpoint or a name in `host_names` of [etcd]. \
             `insecure = true` in [tls] accepts every certificate"
        }
        Denial::NoLogin => "etcd asks for a login: add login = { user = \"…\", password = \"…\" } to [etcd], or leave out that table",
        Denial::NoPermission => "let the user of etcd read Patroni's keys, or name another `login` in [etcd]",
    })
}

/// Without a leader key, no run can begin.
async fn store(cluster: &Inventory, access: &Access) -> Result<CheckResult, ObserveError> {
    const WHAT: &str = CheckResult::LEADER_KEY;
    let key = KeySpace::new(cluster).leader();
    let roles = Roster::new(cluster, access)?.roles().await;
    let by_patroni = cluster.etcd_urls().is_empty();
    let mut denial = None;
    let by = if by_patroni {
        let why = match cluster.setup().store {
            None | Some(Store::Etcd3) => "the inventory has no [etcd]".to_owned(),
            Some(Store::Kubernetes) => "it does not read Patroni's objects in Kubernetes".to_owned(),
            Some(store) => format!("it cannot watch {store} itself"),
        };
        format!(
            "Patroni's REST API. When the leader or a member changes, netsplit knows the time only to about a second, \
             because {why}"
        )
    } else {
        // Each member is asked, because a cut may leave only one.
        let mut silent = Vec::new();
        for etcd in gateways(cluster, access)? {
            if let Err(why) = etcd.value(&key).await {
                denial = denial.or(why.1);
                silent.push(why.0);
            }
        }
        if silent.is_empty() { "etcd".to_owned() } else { format!("etcd, without {}", silent.join("; ")) }
    };
    Ok(match roles.map(|roles| roles.leader) {
        Ok(Some(leader)) => CheckResult::works(WHAT, format!("{leader} leads, seen by {by}")),
        Ok(None) if by_patroni => CheckResult::fails(
            WHAT,
            Ability::Missing,
            "no member leads".to_owned(),
            "let Patroni elect a leader",
        ),
        Ok(None) => {
            let seen = format!("there is no {key}");
            CheckResult::fails(
                WHAT,
                Ability::Missing,
                seen,
                "correct `scope` and `namespace`, or let Patroni elect a leader",
            )
        }
        Err(why) => {
            let no_etcd = "correct [etcd]; without that table, Patroni's REST API is asked";
            let fix = fix(denial, if by_patroni { NO_REST } else { no_etcd });
            CheckResult::fails(WHAT, Ability::Missing, why, fix)
        }
    })
}

#[cfg(test)]
mod tests {
    use std::io;

    use serde_json::json;

    use super::*;
    use crate::observe::fakes;
    use netsplit_spec::cluster::{Node, Target, Timings};

    #[test]
    fn a_wrong_certificate_is_named_in_the_fix() {
        let alert = rustls::Error::AlertReceived(rustls::AlertDescription::UnknownCA);
        let unknown = rustls::Error::InvalidCertificate(rustls::CertificateError::UnknownIssuer);
        for (why, expected) in [
            (io::Error::other(alert), "certificate of the host that asks"),
            (io::Error::other(io::Error::other(unknown)), "`cacert` in [tls]"),
            (io::ErrorKind::ConnectionRefused.into(), NO_REST),
        ] {
            assert!(fix(Denial::of(&why), NO_REST).contains(expected), "{why}");
        }
    }

    #[tokio::test]
    async fn a_silent_patroni_a_changed_setting_and_maintenance_mode_prevent_a_run() {
        let at = fakes::patroni(|request| {
            let answer = match request.trim_end() {
                "GET /patroni" => {
                    json!({"state": "running", "patroni": {"version": "4.1.5", "scope": "main"}})
                }
                "GET /config" => json!({"ttl": 60, "pause": true}),
                _ => json!({"members": [
                    {"name": "pg1", "role": "leader", "state": "running", "tags": {"noloadbalance": true}}
                ]}),
            };
            ("200 OK", answer.to_string())
        });
        // No server listens on port 1.
        let nodes = [("pg1", at.port()), ("pg2", 1)]
            .map(|(name, rest_port)| Node { rest_port, ..Node::new(name, Target::Local, at.ip()) });
        let patroni = PatroniSetup { version: Some("3.0.2".to_owned()), ..PatroniSetup::default() };
        let cluster = Inventory { patroni, ..Inventory::new("main", Timings::DEFAULT, nodes.into()) };
        let findings = from_outside(&cluster, &Access::default()).await.expect("a client for HTTP");
        let missing = findings.iter().filter(|finding| finding.verdict == Ability::Missing);
        let missing: Vec<_> =
            missing.map(|finding| (&*finding.what, finding.fix.as_deref().unwrap_or_default())).collect();
        let lines = "write into the inventory: `ttl = 60` in [timings]; `version = \"4.1.5\"` in [patroni]; \
            `noloadbalance = [\"pg1\"]` in [patroni]";
        assert_eq!(
            missing,
            [
                (CheckResult::REST, NO_REST),
                ("Patroni's settings", lines),
                (CheckResult::MAINTENANCE, "`patronictl resume main` ends it")
            ],
            "{findings:?}"
        );
    }
}
