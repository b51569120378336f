//! Tests files as people type them: other spellings keep the meaning, and every suggested fix is accepted when it is typed.

use std::{collections::BTreeSet, time::Duration};

use serde_json::json;
use toml::{Table, Value};

use netsplit_scenario::Expression;
use netsplit_spec::{
    document::{LARGEST_FILE, LONGEST_SPAN, MOST_TABLES, Patience},
    policy::{self, Delay},
};
use probe_ebpf::abi::{MAX_CLASSES, MAX_NARROWED, MAX_PEERS, MAX_RULES};

use super::{
    problems,
    samples::{Kind, small},
    validator,
};

/// A valid file, with `HERE` where a line is typed.
type Frame = (Kind, &'static str);

const RULE: Frame = (Kind::Policy, "[[rule]]\nnode = 'pg1'\naction = 'drop'\nHERE");
const DELAY: Frame = (Kind::Policy, "[[rule]]\nnode = 'pg1'\naction = 'delay'\nHERE");
const STEP: Frame = (Kind::Scenario, "title = 'x'\n[[expect]]\nthat = 'leader-unchanged'\n[[step]]\nHERE");
const ACCEPT: Frame =
    (Kind::Scenario, "title = 'x'\nexpect = []\n[[step]]\nwait = '1s'\n[accept]\nbecause = 'x'\nHERE");
const INVENTORY: Frame = (
    Kind::Inventory,
    "scope = 'x'\nHERE\ntimings = { ttl = 30, loop_wait = 10, retry_timeout = 10 }\n\
     [[node]]\nname = 'a'\ntransport = 'local'\naddress = '10.0.0.1'",
);

/// Words of Rust and of its libraries.
const FOREIGN: [&str; 12] = [
    "u16", "u32", "u64", "struct", "enum", "variant", "sequence", "invalid", "literal", "mantissa", "parse",
    "expected",
];

#[test]
fn other_spellings_mean_the_same_and_fit_the_schema() {
    let validator = validator("policy");
    for (typed, usual) in [
        (
            "action = 'DROP'\nprotocol = 'UDP'\ndirection = 'OUTPUT'",
            "action = 'drop'\nprotocol = 'udp'\ndirection = 'out'",
        ),
        (
            "action = ['drop']\nports = 5432\npeers = 'pg2'",
            "action = 'drop'\nports = [5432]\npeers = ['pg2']",
        ),
        (
            "action = 'drop'\nports = 'Postgres'\ntcp_flags = 'SYN'",
            "action = 'drop'\nports = ['postgres']\ntcp_flags = ['syn']",
        ),
        ("action = 'drop'\nabove_rate = '1 Mbit/s'", "action = 'drop'\nabove_rate = { rate = '1Mbit' }"),
        ("action = 'drop'\nprobability = '30%'\nseed = '7'", "action = 'drop'\nprobability = 0.3\nseed = 7"),
        (
            "action = 'delay'\ndelay = '2 Seconds'\nloopback = 'false'",
            "action = 'delay'\ndelay = '2s'\nloopback = false",
        ),
    ] {
        let typed = format!("[rule]\nnode = 'pg1'\n{typed}");
        let usual = policy::parse("x", &format!("[[rule]]\nnode = 'pg1'\n{usual}")).unwrap();
        assert_eq!(policy::parse("x", &typed).unwrap(), usual, "{typed}");
        assert_eq!(problems(&validator, &json!(typed.parse::<Table>().unwrap())), [""; 0], "{typed}");
    }
    let inventory =
        |line| netsplit_spec::cluster::Inventory::parse(&INVENTORY.1.replace("HERE", line), "x").unwrap();
    assert_eq!(
        inventory(
            "citus_group = '1'\nprotect = '10.0.0.9'\npatroni.store = 'ETCD3'\naccept.lost_writes = '0'"
        ),
        inventory("citus_group = 1\nprotect = ['10.0.0.9']\npatroni.store = 'etcd3'\naccept.lost_writes = 0"),
    );
}

/// Returns the lines that a person would type after reading the fix for this line.
fn suggested(line: &str, fix: &str) -> Vec<String> {
    if let Some(line) = fix.strip_prefix("write the line as: ") {
        return vec![line.to_owned()];
    }
    let key = line.split('=').next().unwrap().trim();
    let with = |value: &str| format!("{key} = {value}");
    if let Some(at) = fix.find(['[', '{']).filter(|&at| !fix[..at].contains(['"', '`'])) {
        return vec![with(&fix[at..])];
    }
    let between = |mark| fix.split(mark).skip(1).step_by(2);
    let texts = between('"').chain(between('`')).map(|text| with(&format!("'{text}'")));
    let outside = fix.split(['"', '`']).step_by(2).flat_map(|part| part.split([' ', ',']));
    let numbers = outside.filter(|word| word.parse::<f64>().is_ok() || ["true", "false"].contains(word));
    texts.chain(numbers.map(with)).collect()
}

#[test]
fn every_suggested_value_is_accepted_when_it_is_typed() {
    let of_rule = r#"
        ports = "5432,8008" · ports = [5432 8008] · ports = [5432 · ports = 5432,8008 · ports = [5432-5440] · ports = [05432]
        ports = "5432–5440" · ports = "5432:5440" · ports = "5440-5432" · ports = "postgresql" · ports = 70000 · ports = [1,,2]
        protocol = tcp · protocol: tcp · protocol = "tcp · protocol = “tcp” · protocol = "all" · protocol = 6 · protocol = "tcp";
        protocol = ["tcp", "udp"] · loopback = True · loopback = "yes" · loopback = 1 · peer ports = 1
        probability = 0,3 · probability = .3 · probability = 30% · probability = 30 · probability = "half"
        peers = [10.0.0.1] · peers = "10.0.0.1/8" · peers = "10.0.0.0/255.0.0.0" · peers = "::ffff:10.0.0.1" · peers = "pg2, pg3"
        peers = "@leadr" · peers = "0.0.0.0" · above_rate = 1000 · above_rate = "1Mbps" · above_rate = 1Mbit
        flap = "2s" · flap = 2 · flap = {period: 2s} · tcp_flags = "!sin" · longer_than = "big" · longer_than = 1e9 · interfaces = 1"#;
    let of_step = r#"
        wait = 30 · wait = "30" · wait = 30s · wait = 1.5 · wait = "tll" · wait = "99999999999999999999h" · wait = -1
        run = "echo hi" · run = "echo 'a b' | wc""#;
    let of_accept =
        r#"outage = 30 · outage = "soon" · lost_writes = "none" · lost_writes = -1 · split_brain = false"#;
    let of_inventory = r#"
        citus_group = -1 · citus_group = "one" · protect = "db1" · virtual_address = "vip" · virtual_address = 10.0.0.9
        patroni.store = "etcd4" · patroni.version = 4.1 · patroni.https = "yes" · patroni.store_ports = 99999
        accept.outage = 30 · accept.lost_writes = "none" · observer.transport = local"#;
    let mut refused = Vec::new();
    for ((kind, frame), lines) in [
        (RULE, of_rule),
        (DELAY, "delay = 100 · delay = 100ms · delay = '1h' · delay = 'long'"),
        (STEP, of_step),
        (ACCEPT, of_accept),
        (INVENTORY, of_inventory),
    ] {
        let read = |line: &str| kind.read_with_help(&frame.replace("HERE", line));
        for line in lines.split(['·', '\n']).map(str::trim).filter(|line| !line.is_empty()) {
            let said = read(line);
            let (message, fix) = said.first().unwrap_or_else(|| panic!("{line} is accepted"));
            assert!(
                !FOREIGN.iter().any(|word| format!("{message} {fix}").contains(word)),
                "{line}: {message}: {fix}"
            );
            let fixed = suggested(line, fix);
            assert!(!fixed.is_empty(), "{line}: {fix}");
            let failed = fixed.iter().map(|fixed| (fixed, read(fixed))).filter(|(_, said)| !said.is_empty());
            refused.extend(failed.map(|(fixed, said)| format!("{line} → {fixed}: {said:?}")));
        }
    }
    assert!(refused.is_empty(), "{}", refused.join("\n"));
}

/// Spoils every line of the sample files in the usual ways. If the message then has one fix, that fix must give a valid file.
#[test]
fn the_fix_for_a_slip_in_any_line_gives_a_valid_file() {
    let (mut seen, mut applied, mut refused) = (BTreeSet::new(), 0, Vec::new());
    for (kind, text) in small() {
        for line in text.lines().filter(|line| seen.insert((kind, (*line).to_owned()))) {
            let Some((key, value)) = line.split_once(" = ").filter(|_| line.parse::<Table>().is_ok()) else {
                continue;
            };
            let key = key.trim_end();
            let word = value.parse::<Value>().ok().and_then(|value| value.as_str().map(str::to_owned));
            let mut slips = vec![
                (format!("{key}x = {value}"), format!("{key}x")),
                (format!("{key}: {value}"), String::new()),
                (format!("{key}\u{a0}= {value}"), String::new()),
            ];
            if let Some(word) =
                word.filter(|word| word.chars().all(|c| c.is_ascii_alphabetic() || "@-".contains(c)))
            {
                slips.push((format!("{key} = {word}"), String::new()));
                slips.push((format!("{key} = “{word}”"), String::new()));
                slips.push((format!("{key} = \"{word}x\""), format!("{word}x")));
            }
            let with = |typed: &str| {
                text.lines().flat_map(|one| [if one == line { typed } else { one }, "\n"]).collect::<String>()
            };
            for (slip, wrong) in slips {
                let said = kind.read_with_help(&with(&slip));
                let fixed = said.iter().find_map(|(message, fix)| {
                    let meant = fix.strip_prefix("did you mean `").and_then(|rest| rest.strip_suffix("`?"));
                    let meant =
                        meant.filter(|_| !wrong.is_empty() && message.contains(&format!("`{wrong}`")));
                    let line = fix.strip_prefix("write the line as: ").map(str::to_owned);
                    line.or_else(|| meant.map(|meant| slip.replacen(&wrong, meant, 1)))
                });
                let Some(fixed) = fixed else { continue };
                applied += 1;
                let said = kind.read(&with(&fixed));
                refused.extend((!said.is_empty()).then(|| format!("{slip} → {fixed}: {said:?}")));
            }
        }
    }
    assert!(refused.is_empty(), "{}", refused.join("\n"));
    assert!(applied > 300, "{applied}");
}

#[test]
fn the_manual_has_the_limits_of_the_code() {
    let page = include_str!("../../../../../docs/reference/details/limits.md");
    let of = |span: Duration, unit: u64, name: &str| format!("{} {name}", span.as_secs() / unit);
    for (what, limit) in [
        ("Size of a file", format!("{} MiB", LARGEST_FILE >> 20)),
        ("Tables of one kind", MOST_TABLES.to_string()),
        ("Rules on a node", MAX_RULES.to_string()),
        ("Rules with extra conditions", MAX_NARROWED.to_string()),
        ("Nodes", MOST_TABLES.to_string()),
        ("Peers", (MAX_PEERS / 2).to_string()),
        ("Sets of ports", MAX_CLASSES.to_string()),
        ("Any time span", of(LONGEST_SPAN, 86_400, "days")),
        ("`delay`", of(Delay::LONGEST, 60, "minutes")),
        ("A client's `timeout`", of(Patience::LONGEST, 3600, "hours")),
        ("The text of a time such as `2 * ttl`", format!("{} bytes", Expression::LONGEST_TEXT)),
    ] {
        let row = page
            .lines()
            .find(|row| row.starts_with(&format!("| {what}")))
            .unwrap_or_else(|| panic!("{what}"));
        assert_eq!(row.split('|').nth(2).unwrap().trim().replace(',', ""), limit, "{what}");
    }
}
