//! The files of a cluster.

use netsplit_spec::cluster::HaproxyConfig;

/// Reads the text of `haproxy.cfg`, without `HAProxy`'s variables and without looking up names.
pub fn haproxy_config(text: &str) -> HaproxyConfig {
    HaproxyConfig::parse(text, None, &|_| None)
}
