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
use netsplit_fakes::drawn;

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
            "-A INPUT -p tcp -j DROP",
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
        ("-A INPUT -m iprange --src-range 10.0.0.9-10.0.0.1 -j DROP", "not a range"),
        ("-A INPUT -m iprange --src-range 10.0.0.1-fd00::1 -j DROP", "not a range"),
        ("ip6tables -A INPUT -m iprange --dst-range 10.0.0.1-10.0.0.9 -j DROP", "IPv4 and IPv6"),
        ("-A INPUT -m iprange -j DROP", "`-m iprange` lacks"),
        ("-A OUTPUT -m owner -j DROP", "`-m owner` lacks"),
        ("-A INPUT -m tcp -j DROP", "`-m tcp` lacks"),
    ] {
        let rejected = parse("x", &file(&[line])).expect_err(line);
        let [problem] = rejected.problems() else { panic!("{}", drawn(&rejected)) };
        assert!(problem.message().contains(named) && problem.fix().is_some(), "{}", drawn(&rejected));
    }
}

#[test]
fn a_range_of_addresses_is_a_list_of_prefixes() {
    for (line, expected) in [
        (
            "-A INPUT -m iprange --src-range 192.0.2.10-192.0.2.16",
            "in any protocol from 192.0.2.10/31,192.0.2.12/30,192.0.2.16:",
        ),
        ("-A INPUT -m iprange --src-range 192.0.2.10", "in any protocol from 192.0.2.10:"),
        ("-A OUTPUT -m iprange --dst-range fd00::1-fd00::3", "out any protocol to fd00::1,fd00::2/127:"),
        (
            "-A INPUT -m iprange --dst-range 10.0.0.2-10.0.0.3",
            "in any protocol from 0.0.0.0/0, own address 10.0.0.2/31:",
        ),
        (
            "-A INPUT -m iprange ! --src-range 10.0.0.2-10.0.0.3",
            "in any protocol from all of IPv4 but 10.0.0.2/31:",
        ),
    ] {
        let line = format!("{line} -j DROP");
        let rules = in_words(&planned(&file(&[&line])));
        assert!(rules.starts_with(expected) && rules.lines().count() == 1, "{line}: {rules}");
        assert_reads_back(&[&line]);
    }
}

#[test]
fn lines_are_refused_if_they_would_cut_what_iptables_spares() {
    const ANSWERS: &str = "-A INPUT -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT";
    let cases: &[(&[&str], Option<&str>)] = &[
        (&["-A INPUT -p udp --dport 7000 -m conntrack --ctstate NEW -j DROP"], Some("open UDP flows")),
        (&["-A INPUT -m state --state NEW -j REJECT"], Some("open UDP flows")),
        (&["-A INPUT -p udp -m state ! --state ESTABLISHED -j DROP"], Some("open UDP flows")),
        (&["-A INPUT -m state --state NEW,ESTABLISHED -j DROP"], Some("errors of ICMP")),
        (&[ANSWERS, "-P INPUT DROP"], Some("open UDP flows")),
        (&[ANSWERS, "-A INPUT -p udp -j ACCEPT", "-P INPUT DROP"], Some("errors of ICMP")),
        (
            &["-A INPUT -m state --state RELATED -j ACCEPT", "-A INPUT -p icmp -j DROP"],
            Some("errors of ICMP"),
        ),
        (&["-A INPUT -m state --state UNTRACKED -j ACCEPT", "-A INPUT -p tcp -j DROP"], Some("UNTRACKED")),
        (&["-A INPUT -p tcp -m length --length 1400:1500 -j DROP"], Some("large packets")),
        (&["-A INPUT -m length ! --length 2000: -j DROP"], Some("large packets")),
        (&["-A INPUT -p udp -m length --length :100 -j DROP"], Some("large packets")),
        (&["-A INPUT -p udp --dport 53 -m length --length :100 -j DROP"], None),
        (&["-A INPUT -m length --length 2000: -j ACCEPT", "-P INPUT DROP"], Some("large packets")),
        (&["-A INPUT -m cgroup --path a -j DROP"], Some("only in OUTPUT")),
        (&["-A INPUT -p tcp -m state --state NEW -j DROP"], None),
        (&["-A INPUT -p udp -m state --state NEW,ESTABLISHED -j DROP"], None),
        (&[ANSWERS, "-A INPUT -p tcp -j DROP"], None),
        (&[ANSWERS, "-A OUTPUT -j DROP"], None),
        (&[ANSWERS, "-I INPUT -p udp -j DROP"], None),
        (&[ANSWERS, "-A INPUT ! -p tcp -j ACCEPT", "-P INPUT DROP"], None),
        (
            &[
                "-A INPUT -p udp --dport 53 -m state --state ESTABLISHED -j ACCEPT",
                "-A INPUT -p udp --dport 9 -j DROP",
            ],
            None,
        ),
        (&["-A INPUT -m length --length 1400: -j DROP"], None),
        (&["-A INPUT -m length --length :1400 -j ACCEPT", "-P INPUT DROP"], None),
    ];
    for (lines, refusal) in cases {
        match (parse("x", &file(lines)), refusal) {
            (Ok(_), None) => {}
            (Err(rejected), Some(words)) if rejected.problems()[0].message().contains(words) => {}
            (met, _) => panic!("{lines:?}: {met:?}"),
        }
    }
}

#[test]
fn a_line_for_a_cgroup_spares_the_answer_to_a_syn() {
    let printed = iptables_as_toml(&["-A OUTPUT -m cgroup --path a -j DROP"], false).expect("a good line");
    assert!(printed.contains("except = [{ tcp_flags = [\"syn\", \"ack\"] }]"), "{printed}");
}

#[test]
fn saved_rules_cut_only_the_family_of_their_program() {
    let dump =
        |program: &str| format!("# Generated by {program} v1.8.9\n*filter\n:INPUT DROP [0:0]\nCOMMIT\n");
    for (program, everyone) in [("iptables-save", "0.0.0.0/0"), ("ip6tables-nft-save", "::/0")] {
        let rules = in_words(&planned(&file(&[&dump(program)])));
        assert_eq!(rules, format!("in any protocol from {everyone}: drop, also on lo, not if forwarded"));
    }
}

#[test]
fn a_line_after_a_dump_cuts_both_families() {
    let dump = "# Generated by iptables-save v1.8.9\n*filter\nCOMMIT\n# Completed on Sun Jan 10 2027\n";
    let line = "-A INPUT -p tcp --dport 5432 -j DROP";
    assert_eq!(in_words(&planned(&file(&[dump, line]))), in_words(&planned(&file(&[line]))));
}

#[test]
fn no_refusal_advises_to_leave_a_condition_out() {
    for condition in [
        "-m mac --mac-source 02:00:00:00:00:01",
        "-f",
        "-p icmp --icmp-type 8",
        "-p vrrp",
        "-d db1",
        "-p udp -m state --state ESTABLISHED",
        "-m statistic --mode nth ! --every 3",
    ] {
        let rejected = parse("x", &file(&[&format!("-A INPUT {condition} -j DROP")])).expect_err(condition);
        let fix = rejected.problems()[0].fix().expect("a fix");
        assert!(!fix.contains("leave") && !fix.contains("or all"), "{condition}: {fix}");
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
        ("-p tcp -m state --state NEW", |p| p.carries == Carries::TcpNew),
    ],
    &[
        ("", |_| true),
        ("-4", |p| p.peer.is_ipv4()),
        ("-m iprange --src-range 10.0.0.3-192.0.2.1", |p| {
            p.peer.is_ipv4() && p.peer != IpAddr::from([10, 0, 0, 2])
        }),
        ("-s 10/8 -m iprange --src-range 10.0.0.3-192.0.2.1", |p| p.peer == IpAddr::from([10, 0, 0, 3])),
        ("-m iprange ! --src-range 10.0.0.1-10.0.0.3", |p| p.peer == IpAddr::from([192, 0, 2, 1])),
        ("-s 10.0.0.0/8", |p| p.peer.is_ipv4() && p.peer != IpAddr::from([192, 0, 2, 1])),
        ("! -s 10.0.0.2", |p| p.peer.is_ipv4() && p.peer != IpAddr::from([10, 0, 0, 2])),
    ],
    &[
        ("", |_| true),
        ("", |_| true),
        ("! -d 10.0.0.1", |p| p.own == IpAddr::from([10, 0, 0, 9])),
        ("-m iprange --dst-range 10.0.0.2-10.0.0.9", |p| p.own == IpAddr::from([10, 0, 0, 9])),
    ],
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
