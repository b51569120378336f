use super::{
    super::record::{NftCutRecord, sample},
    super::removal::{clear_cut, remove, replace_journal},
    *,
};
use netsplit_spec::policy::{Action, Direction, PlannedRule, PortRange, Protocol};

const NOW: BootInstant = BootInstant { ns: 1_500_000_000 };

fn first() -> NftCutRecord {
    let peers = ["10.99.0.2/32", "fd99::/64"].map(|peer| peer.parse().unwrap()).to_vec();
    sample(
        "c3f9a1",
        0,
        vec![
            PlannedRule { peers, action: Action::Reset, ..PlannedRule::sample() },
            PlannedRule { direction: Direction::Both, protocol: Protocol::Udp, ..PlannedRule::sample() },
        ],
    )
}

fn second() -> NftCutRecord {
    let ports = vec![PortRange { first: 8008, last: 8008 }];
    sample("0ddba1", 1, vec![PlannedRule { ports, loopback: false, ..PlannedRule::sample() }])
}

/// Returns what nft lists after the script, with the chains that the script adds.
fn after(known: &Known, record: &NftCutRecord) -> Known {
    let script = apply(known, record, None, NOW).unwrap();
    let mut after = known.clone();
    after.records.push(record.clone());
    let mut family = "inet".to_owned();
    for line in script.lines() {
        let words: Vec<_> = line.split_whitespace().collect();
        match words.as_slice() {
            ["table", of, ..] => family = (*of).to_owned(),
            ["add", "chain", of, _, name, ..] => {
                after.chains.insert(((*of).to_owned(), (*name).to_owned()));
            }
            ["chain", name, ..] => {
                after.chains.insert((family.clone(), (*name).to_owned()));
            }
            ["add", "set", of, _, name, ..] => {
                after.sets.insert(((*of).to_owned(), (*name).to_owned()));
            }
            ["counter", name, "{", ..] => {
                after.counters.insert((family.clone(), (*name).to_owned()));
            }
            _ => {}
        }
    }
    after
}

/// Returns commands of nft's JSON in nft's own language, up to the names of their objects.
fn lines(commands: &[nftables::schema::NfCmd<'_>]) -> String {
    let line = |command| {
        let command = serde_json::to_value(command).unwrap();
        let (verb, object) = command.as_object().unwrap().iter().next().unwrap();
        let (kind, object) = object.as_object().unwrap().iter().next().unwrap();
        let names: Vec<_> =
            ["family", "table", "name"].iter().filter_map(|key| object[key].as_str()).collect();
        format!("{verb} {kind} {}\n", names.join(" "))
    };
    commands.iter().map(line).collect()
}

#[test]
fn the_ruleset_of_a_policy() {
    let script = apply(&Known::default(), &first(), None, NOW).unwrap();
    // The journal is in Base64. Other tests check its content.
    let shown: Vec<_> = script
        .lines()
        .map(|line| if line.contains(" comment \"eyJ") { "add element … the journal …" } else { line })
        .collect();
    insta::assert_snapshot!(shown.join("\n"));
}

#[test]
fn a_second_cut_leaves_the_firsts_leases_counters_and_chains_alone() {
    let known = after(&Known::default(), &first());
    let script = apply(&known, &second(), None, NOW).unwrap();
    let touched: Vec<_> = script.lines().filter(|line| line.contains("c3f9a1")).collect();
    let calls = [("inet", "in"), ("inet", "out"), ("netdev", "egress")].map(|(family, hook)| {
        ["", "_later"].map(|kind| {
            format!(
                "add rule {family} netsplit judge_{hook}{kind} meta protocol @lease_c3f9a1 meta protocol . meta protocol != \
                 @reloaded_c3f9a1 jump cut_c3f9a1_{hook}{kind} comment \"c3f9a1\""
            )
        })
    });
    assert_eq!(touched, calls.concat());
    let [earlier, later] =
        ["jump cut_c3f9a1_in", "jump cut_0ddba1_in"].map(|jump| script.find(jump).unwrap());
    assert!(earlier < later, "the earlier cut decides");
}

#[test]
fn the_next_cut_removes_one_that_has_expired() {
    let known = after(&Known::default(), &first());
    let script = apply(&known, &second(), None, BootInstant { ns: 61_500_000_000 }).unwrap();
    for gone in [
        "delete chain inet netsplit cut_c3f9a1_in",
        "delete chain netdev netsplit cut_c3f9a1_egress",
        "delete set inet netsplit lease_c3f9a1",
        "delete set inet netsplit journal_c3f9a1",
        "delete counter netdev netsplit hits_c3f9a1_1",
        "flush chain netdev netsplit judge_egress",
    ] {
        assert!(script.contains(gone), "{gone}: {script}");
    }
    assert!(!script.contains("jump cut_c3f9a1"), "{script}");
}

#[test]
fn existing_hooks_are_used_and_not_created_again() {
    let known = after(&Known::default(), &first());
    let script = apply(&known, &second(), None, NOW).unwrap();
    // If `revert --all` has removed the hook meanwhile, nft refuses the script.
    assert!(
        script.contains(
            "flush chain inet netsplit arriving_7\nadd rule inet netsplit arriving_7 goto parse_in"
        )
    );
    assert!(!script.contains("type filter hook"), "{script}");
}

#[test]
fn a_lease_that_came_into_force_late_ends_on_time() {
    let late = BootInstant { ns: 60_500_000_000 };
    assert_eq!(
        renew_lease(&second(), late),
        "flush set inet netsplit lease_0ddba1\n\
         add element inet netsplit lease_0ddba1 { ip timeout 1000ms, ip6 timeout 1000ms }\n"
    );
}

#[test]
fn the_last_cut_takes_the_tables_with_it() {
    let both = after(&after(&Known::default(), &first()), &second());
    let one = lines(&remove(&both, &first().cut.id, NOW));
    assert!(
        one.contains("delete chain inet netsplit cut_c3f9a1_in") && !one.contains("delete table"),
        "{one}"
    );
    let alone = after(&Known::default(), &first());
    assert_eq!(
        lines(&remove(&alone, &first().cut.id, NOW)),
        "add table inet netsplit\ndelete table inet netsplit\nadd table netdev netsplit\ndelete table netdev netsplit\n"
    );
}

#[test]
fn the_end_of_a_cut_leaves_shared_parts_unchanged() {
    let both = after(&after(&Known::default(), &first()), &second());
    let script = lines(&clear_cut(&both, &first().cut.id));
    for there in ["flush chain inet netsplit cut_c3f9a1_in\n", "delete set inet netsplit journal_c3f9a1\n"] {
        assert!(script.contains(there), "{there}: {script}");
    }
    assert!(script.lines().all(|line| line.contains("c3f9a1")), "{script}");
}

#[test]
fn only_the_journal_is_written_again() {
    assert_eq!(
        lines(&replace_journal(&first()).unwrap()),
        "flush set inet netsplit journal_c3f9a1\nadd element inet netsplit journal_c3f9a1\n"
    );
}

#[test]
fn old_kernels_get_the_hooks_of_the_ip_layer_and_one_table() {
    let old = |record| NftCutRecord { layout: Layout { prerouting: true, postrouting: true }, ..record };
    let script = apply(&Known::default(), &old(first()), None, NOW).unwrap();
    for line in [
        "add chain inet netsplit arriving { type filter hook prerouting priority -500; policy accept; }",
        "add rule inet netsplit arriving goto parse_in",
        "add chain inet netsplit leaving { type filter hook postrouting priority 900; policy accept; }",
        "add rule inet netsplit leaving goto parse_egress",
    ] {
        assert!(script.lines().any(|it| it.starts_with(line)), "{line}: {script}");
    }
    let both = after(&after(&Known::default(), &old(first())), &old(second()));
    let removal = lines(&remove(&both, &first().cut.id, NOW));
    assert!(removal.contains("delete chain inet netsplit cut_c3f9a1_egress\n"), "{removal}");
    assert!(!(script + &removal).contains("netdev"));
}

/// nft 1.0.6 crashes on such a set of nft 1.1.3.
#[test]
fn no_set_has_a_plain_type() {
    let script = apply(&Known::default(), &first(), None, NOW).unwrap() + &process::make_sets(0, "hits", &[]);
    let sets: Vec<_> = script.lines().filter(|line| line.starts_with("add set")).collect();
    assert!(sets.len() > 8, "{script}");
    assert!(sets.iter().all(|set| set.contains("{ typeof ") || set.contains(" . ")), "{sets:#?}");
}
