use netsplit_spec::policy::{
    SparedInterfaces,
    narrow::{Forwarded, Narrowing},
};

use super::*;

const MAC: OwnAddress = OwnAddress::Mac([2; 6]);

/// A hypervisor: two cards in a bond, its VLAN in a bridge with a guest, and a macvlan on the bridge.
fn host() -> Links {
    let links = [
        ("lo", Kind::Other, None, None),
        ("eth0", Kind::Other, Some(4), None),
        ("eth1", Kind::Other, Some(4), None),
        ("bond0", Kind::Bond, None, None),
        ("bond0.7", Kind::Vlan, Some(6), Some(4)),
        ("br0", Kind::Switch, None, None),
        ("tap0", Kind::Other, Some(6), None),
        ("mv0", Kind::Branch(vec![MAC]), None, Some(6)),
        ("ifb0", Kind::Mirror, None, None),
    ];
    let link = |(index, (name, kind, master, lower)): (u32, (&str, _, _, _))| Link {
        index,
        name: name.to_owned(),
        is_up: true,
        kind,
        master,
        lower,
        ..Link::default()
    };
    Links((1..).zip(links).map(link).collect())
}

fn rule() -> PlannedRule {
    PlannedRule { loopback: false, ..PlannedRule::sample() }
}

fn names(indexes: impl IntoIterator<Item = u32>) -> String {
    let host = host();
    indexes
        .into_iter()
        .filter_map(|index| Some(host.get(Some(index))?.name.as_str()))
        .collect::<Vec<_>>()
        .join(" ")
}

#[test]
fn a_rule_is_bound_to_one_interface_of_each_stack() {
    let list = |names: &str| names.split(' ').map(str::to_owned).collect();
    let own = Narrowing::with(|it| it.forwarded = Some(Forwarded::SPARED));
    for (rule, once, expected) in [
        (rule(), true, "bond0 tap0 mv0"),
        (rule(), false, "eth0 eth1 bond0 bond0.7 br0 tap0 mv0"),
        (PlannedRule { interfaces: list("br0"), ..rule() }, true, "br0"),
        (PlannedRule { interfaces: list("br0 tap0"), ..rule() }, true, "br0"),
        (PlannedRule { interfaces: list("eth0"), ..rule() }, true, "eth0"),
        (
            PlannedRule { spared_interfaces: SparedInterfaces(list("bond0")), ..rule() },
            true,
            "bond0.7 tap0 mv0",
        ),
        (PlannedRule { narrowing: own, ..rule() }, false, "eth0 eth1 bond0 br0 mv0"),
    ] {
        assert_eq!(names(host().bound_to(&rule, once)), expected, "{rule}");
    }
}

#[test]
fn a_stack_is_divided_if_a_rule_is_about_only_its_lower_interface() {
    let one = |name: &str| vec![name.to_owned()];
    let host = host();
    for (rule, expected) in [
        (rule(), None),
        (PlannedRule { interfaces: one("mv0"), ..rule() }, None),
        (PlannedRule { interfaces: one("eth0"), ..rule() }, Some(("eth0", "bond0"))),
        (PlannedRule { interfaces: one("bond0"), ..rule() }, Some(("bond0", "bond0.7"))),
        (PlannedRule { spared_interfaces: SparedInterfaces(one("mv0")), ..rule() }, Some(("br0", "mv0"))),
    ] {
        let divided = host.divided_stack(&rule).map(|(lower, upper)| (&*lower.name, &*upper.name));
        assert_eq!(divided, expected, "{rule}");
    }
}

#[test]
fn a_plain_host_needs_no_list() {
    let mut plain = host();
    plain.0.truncate(3);
    assert_eq!(plain.bound_to(&rule(), true), [0; 0]);
}

#[test]
fn the_frames_of_a_macvlan_are_known_on_all_interfaces_below_it() {
    let branches = host().branches();
    assert!(branches.iter().all(|it| (it.upper, it.address) == (8, MAC)));
    assert_eq!(
        names(branches.iter().map(|it| it.lower).collect::<BTreeSet<_>>()),
        "eth0 eth1 bond0 bond0.7 br0 tap0"
    );
}

#[test]
fn an_interface_is_open_if_its_packets_meet_the_rule_nowhere() {
    for (enforced, open) in
        [("bond0 tap0 mv0", ""), ("eth0 eth1 tap0", "mv0"), ("eth0 br0 mv0", "bond0 tap0")]
    {
        let host = host();
        let found = host.open(&rule(), |link| enforced.split(' ').any(|name| name == link.name));
        assert_eq!(names(found.iter().map(|link| link.index)), open, "{enforced}");
    }
}
