//! Tests how actions are read from scenario files.

use crate::{
    ActionStep, StepContext, StepKind,
    tests::{in_lines, parsed},
};
use netsplit_fakes::host::INVENTORY;
use netsplit_protocol::agent::Operation;
use netsplit_spec::{cluster::Inventory, policy::Roles};

fn with_step(step: &str) -> String {
    format!("title = \"x\"\nexpect = []\n[[step]]\n{step}\n")
}

fn action(step: &str) -> ActionStep {
    let StepKind::Act(act) = parsed(&with_step(step)).steps.remove(0).kind else { panic!("{step}") };
    act
}

#[test]
fn actions_in_the_words_of_the_timeline() {
    let steps = [
        "kill = 'postgres'\nsignal = 'KILL'\nnode = '@leader'",
        "kill = 'patroni'\nnode = 'pg2'",
        "pause = 'postgres'\nnode = '@any-replica'",
        "resume = 'patroni'\nnode = '@old-leader'\ntimeout = '5s'",
        "stop = 'postgres'\nnode = '@leader'",
        "stop = 'patroni'\nnode = '@leader'\ntimeout = '2 * loop_wait'",
        "start = 'patroni'\nnode = '@old-leader'",
        "switchover = true",
        "switchover = '@any-replica'\nleader = 'pg1'\nstatus = 412",
        "reboot = true\nnode = '@leader'",
        "power_failure = true\nnode = 'pg3'\nafter = '1500ms'",
        "reboot = true\npower = 'off'\nnode = 'pg3'",
        "run = ['true', 'x']",
        "run = ['true']\nnode = '@leader'",
        "kill = 'haproxy'\nsignal = 'KILL'",
        "stop = 'etcd'",
        "stop = 'etcd'\nnode = '@other-replica'",
        "pause = 'haproxy'\nnode = 'ha'",
        "start = 'haproxy'",
        "switchover = '@new-leader'\nvia = 'patronictl'",
        "switchover = 'pg9'\nvia = 'patronictl'\nexit = 1\nbody = 'does not exist'",
        "failover = '@other-replica'",
        "failover = true\nstatus = 400\nbody = 'specific candidate'",
        "restart = true\nnode = '@new-leader'\nvia = 'patronictl'",
        "reinitialise = true\nnode = '@any-replica'\nforce = true\nstatus = 503",
        "reinitialise = true\nnode = '@any-replica'\nvia = 'patronictl'",
        "maintenance = true",
        "maintenance = false\nvia = 'patronictl'",
        "reinitialize = true\nnode = '@Standby'",
        "kill = 'postgres'\nnode = ['@PRIMARY', 'pg3']",
        "stop = 'patroni'\nnode = '*'",
        "pause = 'postmaster'\nnode = '@sync'",
        "link = 'down'\nnode = '@master'\nfor = 'ttl'",
        "link = 'up'\nnode = ['pg1']\ninterface = 'eth1'",
    ];
    let lines = steps.map(|text| {
        let act = action(text);
        format!("{} (within {})", act.in_words(), act.timeout)
    });
    insta::assert_snapshot!(lines.join("\n"));
}

#[test]
fn the_words_of_a_script_have_all_of_it_and_its_undo() {
    let act = action("exec = '''\ncd /\n  touch x'''\nundo = 'rm /x'\nnode = '@leader'");
    assert_eq!(act.in_words(), "exec `cd …` on @leader, with the undo `rm …`");
    assert!(in_lines(&with_step("exec = 'true'\nundo = ' '\nnode = 'pg1'")).contains("nothing to run"));
}

#[test]
fn requests_name_their_members_and_need_no_questions() {
    let inventory = &Inventory::parse(INVENTORY, "x.toml").expect("a good inventory");
    let roles = &Roles::led_by(Some("pg2"));
    for (text, expected) in [
        (
            "switchover = true",
            r#"pg2 pg1: POST /switchover {"leader":"pg2"}; switchover main --force --leader pg2"#,
        ),
        ("failover = true", r#"pg2 pg1: POST /failover {"candidate":null}; failover main --force"#),
        (
            "failover = 'pg1'",
            r#"pg2 pg1: POST /failover {"candidate":"pg1"}; failover main --force --candidate pg1"#,
        ),
        ("restart = true\nnode = 'pg1'", "pg1: POST /restart {}; restart main pg1 --force"),
        (
            "reinitialise = true\nnode = 'pg1'",
            r#"pg1: POST /reinitialize {"force":false}; reinit main pg1 --force"#,
        ),
        ("maintenance = false", r#"pg2 pg1: PATCH /config {"pause":null}; resume main --wait"#),
    ] {
        let act = action(text);
        let context =
            StepContext { node: act.node.as_ref().map(|_| "pg1"), ..StepContext::new(inventory, roles) };
        let Ok(Operation::Patroni(it)) = act.action.operation(&context) else { panic!("{text}") };
        let (members, arguments) = (it.members.join(" "), it.arguments.join(" "));
        assert_eq!(format!("{members}: {} {} {}; {arguments}", it.method, it.path, it.body), expected);
    }
}

#[test]
fn mistakes_in_actions_are_reported_with_a_fix() {
    let steps = [
        "kill = 'postgress'\nnode = '@leader'",
        "kill = 'postgres'",
        "kill = 'postgres'\nnode = '@leader'\nsignal = 'STOP'",
        "kill = 'postgres'\nnode = ['@replicas', 'local']",
        "kill = 'postgres'\nnode = []",
        "switchover = '@replica'",
        "link = 'up'\nnode = 'pg1'\nfor = '5s'",
        "kill = 'postgres'\npause = 'postgres'\nnode = 'pg1'",
        "switchover = false",
        "switchover = true\nnode = 'pg1'",
        "switchover = true\nstatus = 42",
        "stop = 'patroni'\nnode = 'pg1'\nsignal = 'KILL'",
        "reboot = true\nafter = 'soon'",
        "power_failure = false\nnode = 'pg1'",
        "stop = 'my server'\nnode = 'pg1'",
        "stop = 'patroni'",
        "start = 'haproxi'",
        "failover = false",
        "restart = true",
        "restart = true\nnode = 'pg1'\nvia = 'ssh'",
        "reinitialise = true\nnode = 'pg1'\nvia = 'patronictl'\nforce = false",
        "maintenance = 'on'\nexit = 1",
    ];
    let lines = steps.map(|text| format!("{}\n{}", text.replace('\n', "; "), in_lines(&with_step(text))));
    insta::assert_snapshot!(lines.join(""));
}
