use super::parse;
use crate::policy::{narrow::Narrowing, tests::policy, *};
use netsplit_fakes::drawn;

/// Returns a valid rule with these lines in it.
fn with(lines: &str) -> String {
    let given = |key: &str| lines.lines().any(|line| line.starts_with(key));
    let node = if given("node") { "" } else { "node = \"@leader\"\n" };
    let action = if given("action") { "" } else { "action = \"drop\"\n" };
    format!("[[rule]]\n{node}{action}{lines}\n")
}

fn rejected(name: &str, text: &str) -> String {
    match parse(name, text) {
        Ok(policy) => panic!("{name} should be rejected: {policy:?}\n{text}"),
        Err(rejected) => drawn(&rejected),
    }
}

#[test]
fn omitted_keys_have_defaults() {
    let policy = parse("cuts/small.toml", &with("")).expect("a good policy");
    let terms = Terms {
        origin: 0,
        direction: Direction::In,
        protocol: Protocol::Tcp,
        ports: vec![],
        peer_ports: vec![],
        peers: vec![],
        flows: Flows::All,
        narrowing: Narrowing::default(),
        action: Action::Drop,
        delay: None,
        addresses: Vec::new(),
        except: Exceptions::default(),
        reject_with: None,
        spared_interfaces: SparedInterfaces::default(),
        surroundings: RuleSurroundings::default(),
        close_sockets: false,
        loopback: false,
        interfaces: vec![],
    };
    let rules = vec![Rule::new(Role::Leader, terms)];
    assert_eq!(policy, Policy { description: "small".into(), rules, topologies: vec![] });
}

#[test]
fn every_key_of_a_rule_is_read() {
    let text = r#"
        description = "all of it"
        [[rule]]
        node       = "pg1"
        direction  = "both"
        protocol   = "any"
        ports      = [5432, "6000-6010", "8008"]
        peer_ports = ["1024-65535"]
        peers      = ["@replica", "@any-replica", "@other-replica", "@sync", "@any", "pg1", "10.0.0.0/8", "fd00::1"]
        flows      = "all"
        action     = "reject"
        close_sockets = true
        loopback   = true
        interfaces = ["eth0", "lo"]
    "#;
    let ports = |first, last| Port::Range(PortRange { first, last });
    let node = |role| Peer::Node(role);
    let terms = Terms {
        origin: 0,
        direction: Direction::Both,
        protocol: Protocol::Any,
        ports: vec![ports(5432, 5432), ports(6000, 6010), ports(8008, 8008)],
        peer_ports: vec![ports(1024, 65535)],
        peers: vec![
            node(Role::Replica),
            node(Role::AnyReplica),
            node(Role::OtherReplica),
            node(Role::Sync),
            node(Role::Any),
            node(Role::Name("pg1".into())),
            Peer::Prefix("10.0.0.0/8".parse().expect("a prefix")),
            Peer::Prefix("fd00::1/128".parse().expect("a prefix")),
        ],
        flows: Flows::All,
        narrowing: Narrowing::default(),
        action: Action::Reject,
        delay: None,
        addresses: Vec::new(),
        except: Exceptions::default(),
        reject_with: None,
        spared_interfaces: SparedInterfaces::default(),
        surroundings: RuleSurroundings::default(),
        close_sockets: true,
        loopback: true,
        interfaces: vec!["eth0".into(), "lo".into()],
    };
    let rules = vec![Rule::new(Role::Name("pg1".into()), terms)];
    assert_eq!(
        parse("x", text).expect("a good policy"),
        Policy { description: "all of it".into(), rules, topologies: vec![] }
    );
}

#[test]
fn good_rules_are_not_refused() {
    for lines in [
        "peers = [\"*\"]",
        "protocol = \"udp\"\naction = \"reject\"",
        "protocol = \"any\"\nports = [53]",
        "flows = \"new\"\naction = \"reset\"",
        "interfaces = [\"lo\"]\nloopback = true",
        "close_sockets = true\nflows = \"established\"\naction = \"reset\"",
        "close_sockets = true\nprotocol = \"any\"",
        "close_sockets = false\nprotocol = \"udp\"\nprobability = 0.5",
        "peers = [\"@leader\"]\nloopback = true",
        "peers = [\"10.0.0.0/8\"]\nloopback = true",
        "peers = [\"127.0.0.1\"]\nloopback = true",
        "peers = [\"0.0.0.0/0\"]",
        "peers = [\"::/0\", \"db-1.example_x\"]",
        "interfaces = [\"fifteen-letters\"]",
        "node = \"*\"\npeers = [\"@leader\"]",
    ] {
        policy(&with(lines));
    }
}

#[test]
fn mistakes_in_the_file_are_reported_with_a_fix() {
    let files = [
        ("not TOML", "description = oops\n[[rule]\nnode = \"@leader\"\n".to_owned()),
        ("an empty file", String::new()),
        ("no rules", "description = \"none\"\nrule = []\n".to_owned()),
        ("an empty rule", "[[rule]]\n".to_owned()),
        ("a misspelt heading", with("").replace("[[rule]]", "[[rules]]")),
        ("unknown fields", with("prots = [5432]\ntimeout = \"10s\"")),
        ("missing fields", "[[rule]]\nports = [5432]\n".to_owned()),
        ("wrong types", with("ports = true\npeers = 1\nloopback = \"yes\"\ndirection = 1")),
        (
            "unknown words",
            with("direction = \"inn\"\nprotocol = \"icmp\"\naction = \"Dorp\"\nflows = \"some\""),
        ),
    ];
    insta::assert_snapshot!(files.map(|(name, text)| rejected(name, &text)).join("\n"));
}

#[test]
fn deep_nesting_is_refused_without_a_crash() {
    for text in ["rule = ".to_owned() + &"[".repeat(100_000), "a.".repeat(100_000) + "b = 1"] {
        let rejected = parse("deep.toml", &text).expect_err("no policy");
        assert!(!rejected.problems().is_empty());
    }
}

#[test]
fn mistakes_in_words_are_reported_with_a_fix() {
    let lines = [
        "ports = []\npeers = []",
        "ports = [0, 65536, -1, \"0-10\"]",
        "ports = [\"5440-5432\", \"5432:5440\", \"postgresql\", \"\", \"-\", 5432.5]",
        "peers = [\"10.0.0.1/8\", \"10.0.0.0/33\", \"10.0.0.0/255.0.0.0\", \"10.0.0\", \"10.0.0.1:5432\"]",
        "peers = [\"fd00::1/64\", \"fd00:::1\", \"fe80::1%eth0\", \"::ffff:10.0.0.1\", \"0.0.0.0\", \"::\"]",
        "peers = [\"@leadr\", \"@primry\", \"@nobody\", \"local\", \"\", \"pg 1\"]",
        "node = \"@replicas\"",
        "node = [\"@standy\", \"local\"]",
        "node = \"10.0.0.1\"",
        "node = \"pg1,pg2\"",
        "interfaces = [\"\", \"a-name-too-long-\", \"eth0:1\", \"eth 0\"]",
    ];
    let messages = lines.map(|lines| rejected("words.toml", &with(lines)));
    insta::assert_snapshot!(messages.join("\n"));
}

#[test]
fn contradictions_are_reported_with_a_fix() {
    let lines = [
        "protocol = \"udp\"\naction = \"reset\"",
        "protocol = \"any\"\naction = \"reset\"\nflows = \"new\"",
        "loopback = true\ninterfaces = [\"eth0\"]",
        "interfaces = [\"eth0\", \"lo\"]",
        "loopback = true\npeers = [\"@replica\", \"@sync\"]",
        "peers = [\"@leader\", \"127.0.0.1\", \"::1\"]",
        "peers = [\"*\", \"10.0.0.0/8\"]",
        "peers = [\"pg2\", \"10.0.0.0/8\", \"pg2\", \"10.1.0.0/16\"]",
        "ports = [5432, \"5400-5500\", 8008]\ninterfaces = [\"eth0\", \"eth0\"]",
        "close_sockets = true\nprotocol = \"udp\"",
        "close_sockets = true\nflows = \"new\"",
        "close_sockets = true\nprobability = 0.5\nlonger_than = 1400",
        "close_sockets = true\naction = \"corrupt\"",
        // one part that cannot be read does not hide the others
        "ports = [0]\nprotocol = \"udp\"\naction = \"reset\"",
    ];
    let messages = lines.map(|lines| rejected("rules.toml", &with(lines)));
    insta::assert_snapshot!(messages.join("\n"));
}

#[test]
fn a_rule_behind_one_that_covers_it_is_reported() {
    let covered = [
        ("", ""),
        ("ports = [\"5000-6000\"]", "ports = [5432]"),
        ("peers = [\"10.0.0.0/8\"]", "peers = [\"10.1.2.3\", \"10.2.0.0/16\"]"),
        ("protocol = \"any\"", "protocol = \"udp\"\nports = [53]\naction = \"reject\""),
        ("direction = \"both\"\nloopback = true", "direction = \"out\"\nflows = \"new\"\naction = \"reset\""),
        ("node = \"*\"", "node = \"@sync\"\ninterfaces = [\"eth0\"]"),
        ("node = \"@replica\"\npeers = [\"@replica\"]", "node = \"@sync\"\npeers = [\"@any-replica\"]"),
    ];
    for (earlier, later) in covered {
        let text = with(earlier) + &with(later);
        let messages = rejected("covered.toml", &text);
        assert!(messages.contains("can never match"), "{messages}");
    }
    let needed = [
        ("ports = [5432]", ""),
        ("ports = [5432]", "ports = [\"5432-5433\"]"),
        ("peers = [\"10.0.0.0/8\"]", ""),
        ("", "loopback = true"),
        ("flows = \"new\"\naction = \"reset\"", ""),
        ("node = \"*\"", "node = \"local\""),
        ("node = \"@sync\"", "node = \"@replica\""),
        ("interfaces = [\"eth0\"]", "interfaces = [\"eth1\"]"),
        ("interfaces = [\"eth0\"]", ""),
        ("direction = \"in\"", "direction = \"both\""),
        ("protocol = \"any\"\nports = [53]", "protocol = \"any\""),
    ];
    for (earlier, later) in needed {
        policy(&(with(earlier) + &with(later)));
    }
    insta::assert_snapshot!(rejected("two.toml", &(with("") + &with("ports = [5432]"))));
}
