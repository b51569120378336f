use std::net::IpAddr;

use probe_ebpf::abi::{Carries, Way};
use proptest::prelude::*;

use super::*;
use crate::{
    policy::{
        PlannedRule, parse,
        tests::{cluster, plan_of, policy},
    },
    tables::{PacketContext, PacketQuery, Tables},
};
use netsplit_text::causes::drawn;

fn file(lines: &[&str]) -> String {
    format!("[[rule]]\nnode = 'local'\niptables = {}", toml::Value::from(lines.to_vec()))
}

fn planned(text: &str) -> Vec<PlannedRule> {
    plan_of(&policy(text), None).expect("a plan").nodes.remove(0).rules
}

fn in_words(rules: &[PlannedRule]) -> String {
    rules.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n")
}

/// Checks that the printed policy has the same rules.
fn assert_reads_back(lines: &[&str]) {
    let printed = iptables_as_toml(lines, false).expect("good lines");
    assert_eq!(Some(policy(&printed).rules), rules(lines, false).ok(), "{printed}");
}

#[test]
fn every_spelling_means_the_same() {
    let expected = "in tcp 5432 from 10.0.0.0/8: drop, also on lo, not if forwarded";
    for line in [
        "-A INPUT -s 10.0.0.0/8 -p tcp --dport 5432 -j DROP",
        "$ sudo /usr/sbin/iptables -w 5 -t filter -I INPUT 1 -s 10.1.2.3/8 -p TCP --dport postgresql -j DROP # why",
        "iptables --append INPUT --source 10.0.0.0/255.0.0.0 --protocol 6 --destination-port=5432 --jump DROP",
        "[7:420] -A INPUT -s 10/8 -p tcp -m tcp --dport 5432:5432 -m comment --comment \"-j ACCEPT # no\" -j DROP",
        "iptables -A INPUT -s 10.0.0.0/9,10.128.0.0/9 -ptcp \\\n -m multiport --dports 5432,5432 -j DROP",
        "*filter\n:INPUT ACCEPT [0:0]\n:FORWARD ACCEPT [0:0]\n# why\n-A INPUT -s 10.0.0.0/8 -p tcp --dport postgres -j DROP\nCOMMIT",
    ] {
        assert_eq!(in_words(&planned(&file(&[line]))), expected, "{line}");
        assert_reads_back(&[line]);
    }
}

#[test]
fn a_line_can_have_several_commands() {
    let (first, second) = ("iptables -A INPUT -s 10.0.0.2 -j DROP", "iptables -A OUTPUT -d 10.0.0.2 -j DROP");
    let both = rules(&[first, second], false).ok();
    assert!(both.is_some());
    for line in [
        format!("{first}; {second}"),
        format!("{first};{second};"),
        format!("> sudo -n {first}; \\ \r\n  sudo -u root -- {second}\r\n"),
        format!("{first} &&\n{second}"),
        format!("# it's a comment \\\n{first} \\\n && {second}"),
        format!("sudo sh -c '{first}; {second}'"),
        format!("$ sudo /bin/bash -c \"{first} && \\\n{second}\""),
        format!("sudo {first} && sudo {second} # and; {first}"),
        format!("{first} -m comment --comment \"a; \\\" && b\" ; {second} -m comment --comment 'c;\\'"),
    ] {
        assert_eq!(rules(&[&line], false).ok(), both, "{line}");
    }
}

#[test]
fn other_operators_of_the_shell_are_refused_by_name() {
    for operator in ["||", "|", "&"] {
        let text = file(&[&format!("iptables -A INPUT -j DROP {operator} iptables -A OUTPUT -j DROP")]);
        let refused = drawn(&parse("p.toml", &text).expect_err(operator));
        assert!(refused.contains(&format!("cannot read the shell's `{operator}`")), "{refused}");
    }
}

#[test]
fn a_line_leaves_forwarded_packets_to_later_rules_and_can_close_sockets() {
    let printed = iptables_as_toml(&["-A INPUT -p tcp -j DROP"], true).expect("a good line");
    assert!(printed.contains("forwarded = false\n") && planned(&printed)[0].close_sockets, "{printed}");
    for (more, is_good) in [
        ("", true),
        ("forwarded = true", true),
        ("forwarded = false", false),
        ("except = { ports = [22], forwarded = false }", false),
    ] {
        let text = format!("{printed}[[rule]]\nnode = 'local'\naction = 'reset'\n{more}");
        assert_eq!(parse("p.toml", &text).is_ok(), is_good, "{more}");
    }
}

#[test]
fn lines_become_plain_rules() {
    let cases: &[&[&str]] = &[
        &["-A OUTPUT -p tcp --dport 2379 -j DROP"],
        &[
            "iptables -P INPUT DROP",
            "iptables -A INPUT -p tcp --dport ssh -j ACCEPT",
            "iptables -A INPUT -i lo -j ACCEPT",
        ],
        &[
            "-A INPUT -p tcp -j DROP",
            "-I INPUT -s 10.0.0.7 -j ACCEPT",
            "-I INPUT 2 -p tcp --syn -j REJECT --reject-with tcp-reset",
        ],
        &["-A INPUT ! -s 10.0.0.7 -d 10.0.0.9 ! -i eth1 -j REJECT --reject-with icmp-admin-prohibited"],
        &[
            "-A INPUT -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT",
            "-A INPUT -m state --state INVALID -j DROP",
            "-P INPUT DROP",
        ],
        &[
            "ip6tables -A OUTPUT -p udp -m multiport ! --ports :1023 -m statistic --mode nth --every 3 -j DROP",
        ],
        &["-A INPUT -p tcp ! --tcp-flags SYN,FIN FIN -m statistic --mode random --probability 0.25 -j DROP"],
        &["-A INPUT -p icmp -m length ! --length 100:200 -j DROP"],
    ];
    let described = cases.iter().map(|lines| {
        assert_reads_back(lines);
        format!("{}\n=>\n{}\n", lines.join("\n"), in_words(&planned(&file(lines))))
    });
    insta::assert_snapshot!(described.collect::<Vec<_>>().join("\n"));
}

#[test]
fn anything_else_is_refused_by_its_name() {
    for (line, named) in [
        ("-A FORWARD -j DROP", "`FORWARD`"),
        ("iptables -t nat -A OUTPUT -j DROP", "`nat`"),
        ("iptables --flush", "`--flush`"),
        ("-D INPUT -j DROP", "`-D`"),
        ("-A INPUT -j LOG --log-prefix x", "`LOG`"),
        ("-A OUTPUT -m owner --gid-owner postgres -j DROP", "`--gid-owner`"),
        ("-A OUTPUT -m owner --uid-owner 1-9 -j DROP", "`--uid-owner 1-9`"),
        ("-A OUTPUT -m owner --uid-owner postgres -j ACCEPT", "with ACCEPT"),
        ("-A INPUT -m owner --uid-owner postgres -j DROP", "only in OUTPUT"),
        ("-A OUTPUT -m cgroup --path a/../.. -j DROP", "`--path a/../..`"),
        ("-A INPUT -p icmp --icmp-type 8 -j DROP", "`--icmp-type`"),
        ("-A INPUT -p vrrp -j DROP", "`vrrp`"),
        ("-A INPUT -i eth+ -j DROP", "`eth+`"),
        ("-A INPUT -o eth0 -j DROP", "`-o`"),
        ("-A INPUT --dport 22 -j DROP", "`--dport`"),
        ("-A INPUT -p tcp -dport 22 -j DROP", "`-dport`"),
        ("-A INPUT -p tcp \u{2013}dport 22 -j DROP", "U+2013"),
        ("-A INPUT -p tcp --dport 70000 -j DROP", "`70000`"),
        ("-A INPUT -p tcp --dport -j DROP", "`--dport` lacks"),
        ("ip6tables -A INPUT -s 10.0.0.1 -j DROP", "IPv4 and IPv6"),
        ("-A INPUT -j REJECT --reject-with tcp-reset", "only TCP"),
        ("-A INPUT -j REJECT --reject-with rudeness", "`rudeness`"),
        ("-A INPUT -j DROP && sleep 9", "`sleep`"),
        ("-A INPUT -j DROP || true", "`||`"),
        ("-A INPUT -p tcp", "no target"),
        ("-P INPUT REJECT", "`-P`"),
        ("-A INPUT -j ACCEPT", "stop no packet"),
    ] {
        let rejected = parse("x", &file(&[line])).expect_err(line);
        let [problem] = rejected.problems() else { panic!("{}", drawn(&rejected)) };
        assert!(problem.message().contains(named) && problem.fix().is_some(), "{}", drawn(&rejected));
    }
}

#[test]
fn lines_and_exceptions_name_the_clusters_ports_and_nodes() {
    let mut cluster = cluster(3);
    cluster.nodes[0].postgres_port = 5433;
    let words =
        |text: &str| in_words(&plan_of(&policy(text), Some(&cluster)).expect("a plan").nodes[0].rules);
    let lines =
        "[[rule]]\nnode = '@leader'\niptables = '-A INPUT -p tcp --dport postgres -s pg2,10.88.0.13 -j DROP'";
    assert_eq!(words(lines), "in tcp 5433 from 10.88.0.12/31: drop, also on lo, not if forwarded");
    let but =
        "[[rule]]\nnode = 'pg1'\naction = 'drop'\nexcept = [{ ports = [22] }, { peers = ['@replica'] }]";
    assert_eq!(words(but), "in tcp 1-21,23-65535 from everyone but 10.88.0.12/31: drop");
    let nothing = "[[rule]]\nnode = 'pg1'\naction = 'drop'\nports = [22]\nexcept = { protocol = 'tcp' }";
    assert!(drawn(&parse("x", nothing).expect_err("no packet")).contains("can never match"));
}

#[derive(Clone, Copy, Debug)]
struct Sent {
    carries: Carries,
    peer: IpAddr,
    own: IpAddr,
    ports: (u16, u16),
    interface: &'static str,
}

/// Options, each with the packets that it matches.
type Condition = (&'static str, fn(&Sent) -> bool);

fn is_tcp(packet: &Sent) -> bool {
    matches!(packet.carries, Carries::TcpNew | Carries::TcpEstablished)
}

const CONDITIONS: [&[Condition]; 4] = [
    &[
        ("", |_| true),
        ("-p icmp", |p| p.carries == Carries::Icmp && p.peer.is_ipv4()),
        ("! -p udp", |p| p.carries != Carries::Udp),
        ("-p udp --dport 22:80", |p| p.carries == Carries::Udp && p.ports.0 <= 80),
        ("-p tcp ! --dport 22", |p| is_tcp(p) && p.ports.0 != 22),
        ("-p tcp ! --syn", |p| p.carries == Carries::TcpEstablished),
        ("-p tcp -m multiport --ports 80", |p| is_tcp(p) && (p.ports.0 == 80 || p.ports.1 == 80)),
        ("-m state --state NEW", |p| p.carries != Carries::TcpEstablished),
    ],
    &[
        ("", |_| true),
        ("-4", |p| p.peer.is_ipv4()),
        ("-s 10.0.0.0/8", |p| p.peer.is_ipv4() && p.peer != IpAddr::from([192, 0, 2, 1])),
        ("! -s 10.0.0.2", |p| p.peer.is_ipv4() && p.peer != IpAddr::from([10, 0, 0, 2])),
    ],
    &[("", |_| true), ("", |_| true), ("! -d 10.0.0.1", |p| p.own == IpAddr::from([10, 0, 0, 9]))],
    &[
        ("", |_| true),
        ("", |_| true),
        ("-i eth0", |p| p.interface == "eth0"),
        ("! -i lo", |p| p.interface != "lo"),
    ],
];

fn packets() -> Vec<Sent> {
    let ends = [
        ("10.0.0.2", "10.0.0.1"),
        ("10.0.0.3", "10.0.0.9"),
        ("192.0.2.1", "10.0.0.1"),
        ("fd00::2", "fd00::1"),
    ];
    let mut all = Vec::new();
    for carries in [Carries::TcpNew, Carries::TcpEstablished, Carries::Udp, Carries::Icmp, Carries::Other] {
        for (peer, own) in ends.map(|(peer, own)| (peer.parse().unwrap(), own.parse().unwrap())) {
            for ports in [(22, 40_000), (80, 40_000), (5432, 80), (5432, 40_000)] {
                all.extend(["lo", "eth0", "eth1"].map(|interface| Sent {
                    carries,
                    peer,
                    own,
                    ports,
                    interface,
                }));
            }
        }
    }
    all
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 48, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn the_first_line_that_matches_decides(
        chain in prop::collection::vec((CONDITIONS.map(prop::sample::select), prop::sample::select(&["ACCEPT", "DROP"][..])), 0..4),
    ) {
        let mut lines = vec!["-A INPUT -p udp --dport 9 -j DROP".to_owned(), "-A INPUT -j REJECT".to_owned()];
        for (conditions, target) in chain.iter().rev() {
            lines.push(format!("-I INPUT 2 {} -j {target}", conditions.map(|(text, _)| text).join(" ")));
        }
        let lines: Vec<_> = lines.iter().map(String::as_str).collect();
        assert_reads_back(&lines);
        let all = planned(&file(&lines));
        for interface in ["lo", "eth0", "eth1"] {
            let here: Vec<_> = all.iter().filter(|rule| rule.is_on(Some(interface))).cloned().collect();
            let tables = Tables::in_force(&here).unwrap();
            for packet in packets().iter().filter(|packet| packet.interface == interface) {
                let first = chain.iter().find(|(conditions, _)| conditions.iter().all(|(_, matches)| matches(packet)));
                let expected = first.map_or("REJECT", |(_, target)| target);
                let context = PacketContext { way: Way::Ingress, peer: packet.peer, own: Some(packet.own), loopback: interface == "lo", narrowed_hit: true };
                let ports = (is_tcp(packet) || packet.carries == Carries::Udp).then_some(packet.ports);
                let rank = tables.answer(&PacketQuery { context, carries: packet.carries, ports });
                let met = rank.map_or_else(|| "ACCEPT".to_owned(), |rank| here[rank].action.to_string().to_uppercase());
                prop_assert_eq!(met, expected, "{:?} under {:?}", packet, lines);
            }
        }
    }
}
