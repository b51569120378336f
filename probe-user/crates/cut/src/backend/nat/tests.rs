use super::{Nat, detour::detours};
use netsplit_spec::{
    cluster::Target,
    policy::{Roles, Targets, parse, resolve},
};

const NFT: &str = r#"table ip nat {
    chain pre {
        type nat hook prerouting priority -100; policy accept;
        tcp dport { 80, 90-95 } counter packets 0 bytes 0 redirect to :9000 comment "web to app"
        fib daddr type local jump DOCKER
    }
    chain out {
        type nat hook output priority -100; policy accept;
        ip daddr != 127.0.0.0/8 jump DOCKER
        ip daddr 10.96.0.5 tcp dport 443 jump SERVICE
    }
    chain post {
        type nat hook postrouting priority 100; policy accept;
        ip saddr 10.0.0.9 snat to 10.0.0.1
    }
    chain DOCKER {
        iifname != "docker0" tcp dport 15432 dnat to 172.17.0.2:5432
    }
    chain SERVICE {
        dnat ip to 10.244.0.7:8443
    }
}"#;

const IPTABLES: &str = r#"*nat
-A PREROUTING -p tcp -m multiport --dports 80,90:95 -m comment --comment "web to app" -j REDIRECT --to-ports 9000
-A PREROUTING -m addrtype --dst-type LOCAL -j DOCKER
-A OUTPUT ! -d 127.0.0.0/8 -j DOCKER
-A OUTPUT -d 10.96.0.5/32 -p tcp -m tcp --dport 443 -j SERVICE
-A POSTROUTING -s 10.0.0.9/32 -j SNAT --to-source 10.0.0.1
-A DOCKER ! -i docker0 -p tcp -m tcp --dport 15432 -j DNAT --to-destination 172.17.0.2:5432
-A SERVICE -j DNAT --to-destination 10.244.0.7:8443
COMMIT"#;

fn read(text: &str) -> Nat {
    let mut nat = Nat::default();
    nat.add(text);
    nat
}

#[test]
fn each_detour_names_the_rule_that_cuts_it() {
    for (keys, fix) in [
        ("ports = [22]", ""),
        ("ports = [80]", ""),
        ("ports = [15432]", ""),
        ("ports = [9000], protocol = 'udp'", ""),
        ("ports = [9000, '80-95']", ""),
        ("peers = ['10.0.0.2'], direction = 'both'", ""),
        ("ports = [9000]", "--direction in --ports 80,90-95"),
        ("ports = [5432]", "--direction in --ports 15432"),
        ("ports = [15432], loopback = true", "--direction out --peers 172.17.0.2 --peer-ports 5432"),
        ("peers = ['10.96.0.5'], direction = 'out'", "--direction out --peers 10.244.0.7 --peer-ports 8443"),
        ("addresses = ['10.0.0.9'], direction = 'out'", "--direction out --addresses 10.0.0.1"),
    ] {
        let policy =
            parse("cut.toml", &format!("rule = [{{ node = 'local', action = 'drop', {keys} }}]")).unwrap();
        let plan =
            resolve(&policy, &Targets { cluster: None, local: Target::Local }, &Roles::default()).unwrap();
        let rules = &plan.nodes[0].rules;
        for nat in [NFT, IPTABLES].map(read) {
            let found = detours(&nat, &rules[0], rules, &["10.0.0.1/32".parse().unwrap()]);
            let fixes: Vec<_> =
                found.iter().map(|it| it.to_string().split('`').nth(1).unwrap().to_owned()).collect();
            assert_eq!(fixes.join("; "), fix, "{keys}");
            assert!(!nat.is_incomplete);
        }
    }
}

#[test]
fn a_published_port_is_no_detour_around_a_rule_for_another_host() {
    let policy = "rule = [{ node = 'local', action = 'drop', direction = 'out', peers = ['10.0.0.2'], peer_ports = [15432] }]";
    let policy = parse("cut.toml", policy).unwrap();
    let plan = resolve(&policy, &Targets { cluster: None, local: Target::Local }, &Roles::default()).unwrap();
    let rules = &plan.nodes[0].rules;
    for (text, is_detour) in [
        (NFT.to_owned(), true),
        (NFT.replace("127.0.0.0/8 jump", "127.0.0.0/8 fib daddr type local jump"), false),
        (IPTABLES.replace("127.0.0.0/8 -j", "127.0.0.0/8 -m addrtype --dst-type LOCAL -j"), false),
    ] {
        let nat = read(&text);
        let found = detours(&nat, &rules[0], rules, &["10.0.0.1/32".parse().unwrap()]);
        assert_eq!(!found.is_empty(), is_detour, "{text}");
    }
}

#[test]
fn a_target_that_the_text_does_not_show_is_unknown() {
    for (shown, hidden) in [
        ("dnat to 172.17.0.2:5432", "xt target \"DNAT\""),
        ("dnat to 172.17.0.2:5432", "# xt_DNAT"),
        ("dnat to 172.17.0.2:5432", "dnat ip to tcp dport map @ports"),
        ("jump SERVICE", "ip daddr vmap @services"),
    ] {
        assert!(read(&NFT.replace(shown, hidden)).is_incomplete, "{hidden}");
    }
}
