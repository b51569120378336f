//! The settings in Patroni's environment variables, as far as netsplit uses them. Patroni has a variable only for some settings, and
//! ignores all others.

use std::{collections::BTreeMap, ffi::OsString};

use serde_json::{Value, json};

use netsplit_spec::cluster::merge;

const LOGIN: &str = "username password";

const LOGIN_WITH_TLS: &str = "username password sslmode sslcert sslkey sslpassword sslrootcert sslcrl sslcrldir gssencmode channel_binding sslnegotiation";

/// The keys of each store's section.
const OF_A_STORE: &str = "host hosts port use_proxies protocol srv srv_suffix url proxy cacert cert key namespace labels use_endpoints";

/// The keys whose variable is a flag.
const FLAGS: [&str; 3] = ["insecure", "use_proxies", "bypass_api_service"];

/// For each section: its path, the beginning of its variables after `PATRONI_`, and its keys.
const SECTIONS: [(&str, &str, &str); 19] = [
    ("", "", "name namespace scope"),
    (
        "restapi.",
        "RESTAPI_",
        "listen connect_address certfile keyfile keyfile_password cafile verify_client allowlist",
    ),
    ("restapi.authentication.", "RESTAPI_", LOGIN),
    ("ctl.", "CTL_", "insecure cacert certfile keyfile keyfile_password"),
    ("ctl.authentication.", "CTL_", LOGIN),
    ("postgresql.", "POSTGRESQL_", "listen connect_address proxy_address config_dir data_dir pgpass bin_dir"),
    ("postgresql.authentication.superuser.", "SUPERUSER_", LOGIN_WITH_TLS),
    ("postgresql.authentication.replication.", "REPLICATION_", LOGIN_WITH_TLS),
    ("postgresql.authentication.rewind.", "REWIND_", LOGIN_WITH_TLS),
    ("log.", "LOG_", "type level format dateformat dir"),
    ("citus.", "CITUS_", "group database"),
    ("raft.", "RAFT_", "data_dir self_addr partner_addrs bind_addr"),
    ("consul.", "CONSUL_", OF_A_STORE),
    ("etcd.", "ETCD_", OF_A_STORE),
    ("etcd3.", "ETCD3_", OF_A_STORE),
    ("exhibitor.", "EXHIBITOR_", OF_A_STORE),
    ("kubernetes.", "KUBERNETES_", OF_A_STORE),
    (
        "kubernetes.",
        "KUBERNETES_",
        "role_label leader_label_value standby_leader_label_value bypass_api_service",
    ),
    ("zookeeper.", "ZOOKEEPER_", OF_A_STORE),
];

/// Returns the settings of these variables, in the form of the configuration file.
pub(super) fn settings_in(variables: &[(OsString, OsString)]) -> Value {
    let texts = variables
        .iter()
        .filter_map(|(name, value)| Some((name.to_str()?.strip_prefix("PATRONI_")?, value.to_str()?)));
    let texts: BTreeMap<&str, &str> = texts.filter(|(_, text)| !text.is_empty()).collect();
    let add = |all: &mut Value, (section, start, keys): (&str, &str, &str)| {
        for key in keys.split(' ') {
            let text = texts.get(format!("{start}{}", key.to_uppercase()).as_str());
            if let Some(value) = text.and_then(|text| typed(key, text)) {
                merge(all, nested(&format!("{section}{key}"), value));
            }
        }
    };
    let mut all = json!({});
    // The former name of `PATRONI_LOG_LEVEL`.
    add(&mut all, ("log.", "LOG", "level"));
    for section in SECTIONS {
        add(&mut all, section);
    }
    // Patroni reads the login for etcd only beside another variable of etcd.
    if all.get("etcd3").is_some() {
        add(&mut all, ("etcd3.", "ETCD3_", LOGIN));
    }
    all
}

/// Returns the value of a key. Patroni ignores a text that is not of the key's type.
fn typed(key: &str, text: &str) -> Option<Value> {
    match (key, text.to_lowercase().as_str()) {
        ("port" | "group", number) => number.trim().parse::<u32>().ok().map(Value::from),
        (_, "on" | "true" | "yes" | "1") if FLAGS.contains(&key) => Some(true.into()),
        (_, "off" | "false" | "no" | "0") if FLAGS.contains(&key) => Some(false.into()),
        _ if FLAGS.contains(&key) => None,
        ("allowlist" | "hosts" | "partner_addrs", list) if list.trim_start().starts_with('-') => {
            serde_saphyr::from_str(text).ok()
        }
        _ => Some(text.into()),
    }
}

/// Returns a configuration that has only this key, such as `log.level`.
pub(super) fn nested(key: &str, value: Value) -> Value {
    key.rsplit('.').fold(value, |value, part| json!({ part: value }))
}
