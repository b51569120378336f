//! What the words mean that choose the kind of a table: an expectation, the condition of a wait, or a topology.
//!
//! The readers have only the words. Editors show these texts with the key, and the reference has a section for each.

use serde_json::Value;

/// The tables of several kinds: the name of each definition, and the key whose word chooses the kind.
const CHOICES: [(&str, &str); 3] = [("expectation", "that"), ("step", "until"), ("topology", "kind")];

/// The conditions that a step can wait for, and that an expectation can name.
const CONDITIONS: &[(&str, &str)] = &[
    ("leader-lost", "The leader key is lost, or moves to another node."),
    ("new-leader", "Another node than `@leader` leads."),
    (
        "fenced",
        "The cluster fences one of these nodes, and netsplit sees its host go down. It needs `fencing = true` in `[system]`.",
    ),
    (
        "member-back",
        "The nodes that were cut or acted upon serve again after the last revert or action: by their member key, REST \
         API, HAProxy and `ready`, and a standby streams. The standbys have replayed what the leader had then, and reads are answered.",
    ),
    ("server", "HAProxy reports this status of the node."),
    ("rest", "The node's Patroni answers `GET /patroni` like this."),
    (
        "port",
        "A new connection to PostgreSQL's port meets this. A RST in answer to its SYN is `refused`. A server that is \
         starting up `says-no`.",
    ),
    ("member-key", "The DCS has the member's key, or lacks it."),
    ("listed", "`patronictl list` shows the node like this. One of `state` and `role` is enough."),
    ("replication", "The node streams from the leader or not, as the leader's PostgreSQL reports."),
    ("inside", "The node's PostgreSQL, asked over its Unix socket, would accept a write or not."),
    ("process", "The server's process from the start of the fault still runs, or another one does, or none."),
    ("role", "The node says this of itself."),
    (
        "command",
        "The script ends like this on the node, and the last 4 kB of its output contain `prints`. If it hangs or its \
         program is missing, the result is unknown.",
    ),
];

const EXPECTATIONS: &[(&str, &str)] = &[
    ("leader-unchanged", "The node that leads at the moment in `after` leads without a break."),
    ("leader-is", "This node leads at the end of the run."),
    (
        "writes-stop",
        "Writes are no longer acknowledged. It needs `within`, `at_most` or both. Without `within`, writes may also never \
         stop. It is unknown if the run ends in an outage that is still within `at_most`.",
    ),
    ("writes-continue", "No time without an acknowledged write lasts 2 s or more."),
    (
        "writes-back",
        "The first write after the outage is acknowledged. Without `not_before`, writes that never stop meet it, too.",
    ),
    ("no-acknowledged-write-lost", "Every acknowledged write is found after the run."),
    (
        "acknowledged-writes-lost",
        "At least, or at most, this many acknowledged writes are not found after the run.",
    ),
    (
        "two-writable-primaries",
        "Two nodes are writable for this long in all. `at_most = \"0s\"` means never.",
    ),
    (
        "lag",
        "The largest lag of these nodes after the start of the fault is within the bounds. A size is the leader's WAL that a node has \
         not received. A time span is the age of the oldest such WAL.",
    ),
    (
        "stale-reads",
        "The stalest read of the client after the start of the fault is within the bounds. It is unknown if no read was answered for longer than `at_most`.",
    ),
    ("timeline-grows", "A primary begins a new WAL timeline."),
    ("timeline-unchanged", "No primary begins a new WAL timeline."),
    (
        "log",
        "Patroni on one of the nodes logs a line with the text of `contains` after the start of the fault, or none logs one with that \
         of `lacks`. Only `contains` can have a time limit.",
    ),
    (
        "tracebacks",
        "Patroni's log has such tracebacks, or lacks them. Only `benign = \"expected\"` can have a time limit.",
    ),
];

const WAITS: &[(&str, &str)] = &[
    (
        "leader-renewed",
        "Patroni logs that it has renewed the leader key, after this step began. So the next step begins at a known moment of Patroni's loop, up to half a second late. It needs the log level `INFO`. With `log.deduplicate_heartbeat_logs`, netsplit sees the rounds in `pg_stat_activity`, and waits for the end of one in which the leader logs nothing. That takes up to twice `loop_wait`.",
    ),
    (
        "limits-decided",
        "Each outage and split brain has ended, or one has outlasted its limit in `[accept]`: `outage`, `total_outage`, `stranded` or `split_brain`. Put it before the step that ends a fault. It waits at most 5 s longer than the longest of these limits, and not at all without one.",
    ),
    ("has-leader", "A node leads at this moment, so that `@leader` means one."),
    ("writes-stopped", "The client `app` has had no acknowledgement for 2 s."),
    ("writing", "The client `app` can write at this moment."),
    (
        "writes-back",
        "The client `app` writes again after an outage. Writes to a node do not count while another node holds the leader \
         key. Without HAProxy, or through a pooler, writes may never stop. Under Patroni, the step then waits \
         `ttl + loop_wait + 2s` for an outage, or 10 s if there is a new leader, or a healthy cluster without a cut. Through HAProxy, it waits \
         the longer time on such a cluster, and else all of `within`. Writes that never stopped then count as back.",
    ),
    (
        "healthy",
        "The cluster is healthy. Under Patroni: one node holds the leader key and is the only writable one, every node takes part, each standby \
         streams on the leader's WAL timeline, and a new write of `app` is acknowledged. Without Patroni: one node leads, \
         the others follow, `ready` succeeds, and `app` writes. Standbys of PostgreSQL have also replayed what the leader had after the last \
         cut, revert or action, and reads are answered.",
    ),
    ("log", "Patroni on one of the nodes logs a line with this text after the start of the fault."),
];

const TOPOLOGIES: &[(&str, &str)] = &[
    ("split", "Cuts groups from each other. Every node is in one group."),
    (
        "isolate",
        "Cuts one node from the other nodes, or from the members in `from`. Other hosts still reach it.",
    ),
    (
        "majority",
        "Cuts a minority from all others. With `keep`, the minority is as large as possible, and chosen by name.",
    ),
    ("bridge", "Cuts two groups from each other. One node reaches both."),
    ("ring", "Cuts each node from all but its two neighbours."),
    ("one-way", "Stops the packets from one side to the other."),
    ("edge", "Cuts a single pair."),
];

/// Returns what a word means as the value of this key.
pub(super) fn meaning(key: &str, word: &str) -> Option<&'static str> {
    let lists: &[&[(&str, &'static str)]] = match key {
        "that" => &[EXPECTATIONS, CONDITIONS],
        "until" => &[WAITS, CONDITIONS],
        "kind" => &[TOPOLOGIES],
        _ => &[],
    };
    lists.iter().copied().flatten().find(|(known, _)| *known == word).map(|(_, meaning)| *meaning)
}

/// Returns the schema with a list of these meanings in the description of each such key.
pub(super) fn with_meanings(mut schema: Value) -> Value {
    for (table, key) in CHOICES {
        let Some(choice) = schema.pointer_mut(&format!("/$defs/{table}/properties/{key}")) else { continue };
        let words = choice["enum"].as_array().into_iter().flatten().filter_map(Value::as_str);
        let list: Vec<_> =
            words.filter_map(|word| Some(format!("- `{word}`: {}", meaning(key, word)?))).collect();
        let about = choice["description"].as_str().unwrap_or_default();
        choice["description"] = format!("{about}\n\n{}", list.join("\n")).into();
    }
    schema
}
