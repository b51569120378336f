//! The keys whose values an error may show. The value of any other key may be a secret, and so may that of a misspelled one.

/// The keys of names, numbers, addresses, paths, keywords and titles.
const HARMLESS: &str = "abort above_rate accept action address addresses after all_addresses answers apply as at_least at_most \
    because benign between burst cacert cert cgroup citus_group claim client close_sockets container contains count data_dir database \
    delay delete_pod demote description deviation dir direction diverged document does driver_dir duty etcd_members every except exit expect \
    failed_but_stored failover failover_on_crash failsafe file_dir flap flows for force forwarded from from_byte from_packet grace \
    groups haproxy host host_names https id idle image insecure instead interface interfaces iptables is jitter keep kill kind lacks \
    latency leader level link links local log_level logs longer_than loop_wait loopback lost_slots lost_writes lost_writes_anywhere \
    machines maintenance meets members_expire minority must_hit name namespace node nodes nofailover noloadbalance nostream not_before \
    nth observer on on_timeout on_two_nodes only_open other others outage outages packages packet patroni patroni_config patroni_log \
    pause peer_ports peers period pgbouncer pooled port ports postgres_port power power_failure power_off power_on primary primary_label \
    primary_slot_name primary_start_timeout probability probed process promote protect protocol proxies proxy pull_cable queue rate \
    read_outage reboot recovery reinitialise reinitialize reject_with reorder replica replica_service required rest_address rest_port \
    restart resume retry_timeout revert row rule scenarios scope section seed server servers service session share shorter_than shown_by \
    signal site socket_dir source split_brain stale_reads standby_cluster state stats_socket status stays_off step stop store \
    store_ports stored_twice stranded stranded_optional streaming switchover synchronous synchronous_strict table tags tcp_flags test \
    that throughout time timeout timings title to topology total_outage transport ttl unit unless_address_moves unreplicated until user \
    version via virtual_address wait warnings watchdog when within witnesses writable";

/// The keys that can also have a script or a login. A single word is neither.
const HARMLESS_AS_A_WORD: &str = "endpoints fencing program role start";

/// The table of variables. Its keys are the user's, so none is harmless.
pub(in crate::document) const VARIABLES: &str = "env";

pub(super) fn is_harmless(key: &str) -> bool {
    HARMLESS.split(' ').chain(HARMLESS_AS_A_WORD.split(' ')).any(|known| known == key)
}

/// Returns whether an error may show this value of a key.
pub(in crate::document) fn shows(key: &str, value: &str) -> bool {
    let needs_a_word = HARMLESS_AS_A_WORD.split(' ').any(|known| known == key);
    // After a missing quote, a value has the next field in it.
    // In a version such as `>=4`, no name stands before the sign.
    let has_a_field = value
        .match_indices('=')
        .any(|(at, _)| value[..at].trim_end().ends_with(|last: char| !"<>,".contains(last)));
    let has_a_login = value.replace("ssh:", "").rsplit_once('@').is_some_and(|(before, _)| {
        before.rsplit_once(':').is_some_and(|(_, password)| !password.trim().is_empty())
    });
    let is_a_script = needs_a_word && value.contains(char::is_whitespace);
    is_harmless(key) && !has_a_field && !has_a_login && !is_a_script
}
