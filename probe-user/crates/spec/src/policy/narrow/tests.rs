use super::*;
use crate::document;

fn read(text: &str) -> Result<Narrowing, document::Rejected> {
    document::read("narrow.toml", text, |table| {
        let narrowing = Narrowing::read(&table);
        table.finish();
        narrowing
    })
}

const ALL: &str = r#"
process = { unit = "patroni", others = true }
only_open = true
idle = "5s"
share = "25%"
longer_than = 1400
shorter_than = 9000
nth = { every = 3, packet = 1 }
tcp_flags = ["fin", "!syn"]
flap = { period = "2s", duty = 0.25 }
from_packet = 10
from_byte = 65536
above_rate = { rate = "1.5Mbit", burst = "16kB" }
probability = 0.3
seed = 7
forwarded = false
pull_cable = false
"#;

#[test]
fn every_kind_is_read_shown_and_compiled() {
    let all = read(ALL).unwrap_or_else(|rejected| panic!("{}", netsplit_fakes::drawn(&rejected)));
    assert_eq!(all.given(), Narrowing::KEYS);
    insta::assert_snapshot!(all.to_string());
    let json = serde_json::to_string(&all).unwrap_or_default();
    insta::assert_snapshot!(json);
    assert_eq!(serde_json::from_str::<Narrowing>(&json).ok().as_ref(), Some(&all));
    insta::assert_debug_snapshot!(all.sieve());
}

#[test]
fn bytes_can_have_a_unit() {
    for (typed, meant) in [
        ("from_byte = '10KB'", "from_byte = 10000"),
        ("from_byte = '1 MiB'", "from_byte = 1048576"),
        ("longer_than = '1.4kB'", "longer_than = 1400"),
        ("shorter_than = '100B'", "shorter_than = 100"),
        ("above_rate = '10KB'", "above_rate = '80kbit'"),
        ("above_rate = '1 MB/s'", "above_rate = '8Mbit'"),
    ] {
        assert_eq!(read(typed).unwrap(), read(meant).unwrap());
    }
    for unclear in
        ["above_rate = '1Mb'", "above_rate = '1Mb/s'", "above_rate = '1mbps'", "longer_than = '1MB'"]
    {
        assert!(read(unclear).is_err(), "{unclear}");
    }
}

#[test]
fn nothing_narrows_by_default() {
    let open = read("").unwrap_or_else(|rejected| panic!("{}", netsplit_fakes::drawn(&rejected)));
    assert!(open.is_open() && open.to_string().is_empty());
    assert_eq!(open.sieve(), Sieve::OPEN);
    assert_eq!(read("only_open = false").unwrap(), open);
    assert_eq!(serde_json::to_string(&open).unwrap_or_default(), "{}");
}

#[test]
fn chance_gets_a_seed_of_its_own_only_where_it_has_none() {
    let mut narrowing = read("probability = 0.5").unwrap_or_default();
    narrowing.settle_seed(false, || 9);
    assert_eq!(narrowing.seed, Some(Seed(9)));
    narrowing.settle_seed(false, || 10);
    assert_eq!(narrowing.seed, Some(Seed(9)));
    let mut without = read("longer_than = 9").unwrap_or_default();
    without.settle_seed(false, || 9);
    assert_eq!(without.seed, None);
}

#[test]
fn mistakes_are_reported_with_a_fix() {
    let mut messages = String::new();
    for text in [
        "probability = 0",
        "probability = 1.5",
        "probability = \"a third\"",
        "longer_than = 0",
        "tcp_flags = []",
        "tcp_flags = [\"sin\"]",
        "tcp_flags = [\"syn\", \"!syn\"]",
        "flap = {}",
        "flap = { period = \"0s\" }",
        "flap = { period = \"2s\", duty = 1 }",
        "flap = { period = \"2s\", on = \"2s\" }",
        "flap = { period = \"2s\", on = \"1s\", duty = 0.5 }",
        "from_packet = 1",
        "from_byte = -4",
        "above_rate = { rate = \"fast\" }",
        "above_rate = { burst = \"16kB\" }",
        "seed = -1",
        "idle = \"1ms\"",
        "share = 25",
    ] {
        match read(text) {
            Ok(narrowing) => panic!("{text} is taken for {narrowing:?}"),
            Err(rejected) => messages += &netsplit_fakes::drawn(&rejected),
        }
    }
    insta::assert_snapshot!(messages);
}
