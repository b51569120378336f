//! Tests the screen of systems that Patroni does not manage.

use super::{ClusterState, PLAIN, Target, boot, cut, go_on, now, screen};
use crate::tests::systems::{
    COMMANDS, POSTGRES, assert_names_no_product, assert_without, inventory, two_leaders,
};

#[test]
fn two_leaders_and_a_node_that_is_down() {
    let mut seen = ClusterState::new(&inventory(COMMANDS), true, boot(-10.0));
    go_on(&mut seen, &two_leaders(), -10.0, 13.2);
    let text = screen(&seen, PLAIN, (80, 24), 13.2);
    assert_names_no_product(&text);
    insta::assert_snapshot!(text);
    for width in 30..120 {
        assert!(screen(&seen, PLAIN, (width, 24), 13.2).contains("node role"), "{width}");
    }
}

#[test]
fn with_only_nodes_the_cuts_are_shown_and_nothing_is_called_healthy() {
    let mut seen = ClusterState::new(&inventory(""), false, boot(-10.0));
    let cut = super::CutStatus { target: Target::Netns("n1".to_owned()), ..cut(7, 1.0) };
    seen.take_cuts(&now(1.0), &Target::Local, Ok(vec![cut]));
    seen.changed(boot(2.0));
    insta::assert_snapshot!(screen(&seen, PLAIN, (80, 18), 2.0));
}

#[test]
fn postgres_keeps_its_own_columns() {
    let seen = ClusterState::new(&inventory(POSTGRES), false, boot(-10.0));
    let text = screen(&seen, PLAIN, (120, 24), 0.0);
    let headings = text.lines().find(|line| line.contains("node role")).unwrap();
    assert_eq!(
        headings.split_whitespace().collect::<Vec<_>>().join(" "),
        "node role TL lag PostgreSQL PG port postgres why"
    );
    assert_without(&text, &["patroni", "haproxy", "etcd", "rest api", "key"]);
}
