use super::*;
use crate::cluster::Inventory;
use netsplit_base::visible::in_short;

fn knowing(secret: &str) -> Secrets {
    let mut secrets = Secrets::default();
    secrets.add(secret);
    secrets
}

#[test]
fn the_look_of_a_secret_decides_where_it_is_masked() {
    for (secret, text, in_message, in_text) in [
        ("hunter2", "xhunter2y, hunter2", "x***y, ***", "x***y, ***"),
        ("swordfish", "no swordfish; swordfishes", "no ***; swordfishes", "no swordfish; swordfishes"),
        ("swordfish", "cli -a swordfish -pswordfish", "cli -a *** -p***", "cli -a *** -p***"),
        ("123456", "bad 123456 of 91234567", "bad *** of 91234567", "bad 123456 of 91234567"),
        (
            "postgres",
            "user=postgres password=postgres",
            "user=postgres password=***",
            "user=postgres password=***",
        ),
        (
            "postgres",
            "postgres://postgres:postgres@a",
            "postgres://postgres:***@a",
            "postgres://postgres:***@a",
        ),
        (
            "1",
            "10.0.0.1, exit code 1, DB_PWD='1'",
            "10.0.0.1, exit code 1, DB_PWD='***'",
            "10.0.0.1, exit code 1, DB_PWD='***'",
        ),
        (
            "1",
            r#"{"password": "1"} password=12"#,
            r#"{"password": "***"} password=12"#,
            r#"{"password": "***"} password=12"#,
        ),
        ("netsplit", "run `netsplit doctor`", "run `netsplit doctor`", "run `netsplit doctor`"),
        ("p@ss \"w/1", r#"p%40ss%20%22w%2F1 "p@ss \"w/1""#, r#"*** "***""#, r#"*** "***""#),
        ("line-1-of-key\nline-2-of-key", "bad: line-2-of-key", "bad: ***", "bad: ***"),
        ("größe-7", "–größe-7–", "–***–", "–***–"),
        ("", "nothing", "nothing", "nothing"),
    ] {
        let secrets = knowing(secret);
        assert_eq!([secrets.in_message(text), secrets.in_text(text)], [in_message, in_text], "{secret}");
        assert_eq!(secrets.in_message(in_message), in_message, "a second mask changes nothing");
    }
}

#[test]
fn secrets_that_overlap_leave_no_part() {
    let mut secrets = knowing("abc123def");
    secrets.add("123def456");
    secrets.add("abc123");
    assert_eq!(secrets.in_text("<abc123def456>"), "<***>");
}

#[test]
fn a_text_that_was_shortened_inside_a_secret_keeps_no_part() {
    let secrets = knowing("tr0ub4dor&3");
    assert_eq!(secrets.in_message(&in_short("denied: tr0ub4dor&3", 15)), "denied: ***…");
    let rest = " and more".repeat(200);
    assert_eq!(secrets.in_message(&format!("b4dor&3{rest}")), format!("***{rest}"));
}

#[test]
fn the_passwords_of_connection_strings_are_found() {
    for (connect, passwords) in [
        ("host=a password=pw-one1 user=b", &["pw-one1"][..]),
        (r"password = 'a b\'c=1' sslpassword=d\ e-f2", &["a b'c=1", r"a b\'c=1", "d e-f2"]),
        ("postgresql://app:p%40ss-1@a:1,b:2/shop?sslpassword=k%65y-22", &["p@ss-1", "p%40ss-1", "key-22"]),
        ("redis://:se@cret1@a", &["se@cret1"]),
        ("host=a password='not-closed1", &["not-closed1"]),
        ("host=a password=x://y:z@1", &["x://y:z@1"]),
    ] {
        let mut secrets = Secrets::default();
        secrets.add_connect(connect);
        for password in passwords {
            assert_eq!(secrets.in_message(password), MASK, "{connect}");
        }
    }
    let mut secrets = Secrets::default();
    for connect in ["host=a user=b passfile=/etc/pass", "postgresql://app@a:5432/shop", "http://a:7000/"] {
        secrets.add_connect(connect);
    }
    assert!(secrets.is_empty());
}

#[test]
fn an_inventory_gives_its_secrets_and_keeps_its_names() {
    let text = r#"
        [system]
        kind = "commands"
        failover = "10s"
        role = "cli -a of-env-1 role"
        env = { DB_PASSWORD = "of-env-1", URL = "redis://:of-url-2@a", NODE_KEY = "db-node-1", MODE = "fast-3" }
        [[node]]
        name = "db-node-1"
        address = "10.0.0.1"
        transport = "local"
    "#;
    let inventory = Inventory::parse(text, "x.toml").expect("a good inventory");
    let mut secrets = Secrets::default();
    secrets.add_inventory(&inventory);
    assert_eq!(secrets.in_message("of-env-1 of-url-2 db-node-1 fast-3"), "*** *** db-node-1 fast-3");
    let kept = inventory.without_passwords();
    let system = kept.system.as_ref().expect("a system");
    assert_eq!((system.role.as_deref(), &*system.env["URL"]), (Some("cli -a *** role"), "(not kept)"));
    assert_eq!(kept.names(), ["db-node-1"]);
}

#[test]
fn a_file_stays_valid() {
    let text = "that = 'writes-continue'\n# writes-continue\n";
    let is_valid = |text: &str| text.starts_with("that = 'writes-continue'");
    assert_eq!(knowing("writes-continue").in_file(text, is_valid), "that = 'writes-continue'\n# ***\n");
}

#[test]
fn a_secret_in_base64_is_masked_at_each_position() {
    use base64::{Engine, engine::general_purpose::STANDARD};
    for user in ["", "a:", "me:", "you:"] {
        let header = format!("Basic {}, sent", STANDARD.encode(format!("{user}hunter2")));
        assert_eq!(knowing("hunter2").in_text(&header), "Basic ***, sent");
        assert_eq!(knowing("hunter3-").in_text(&header), header);
    }
}

#[test]
fn a_variable_with_any_name_gives_its_secrets() {
    for (value, shown) in [
        ("-h db --password=hunter2", "-h db --password=***"),
        ("shop:hunter2@tcp(db:3306)/shop", "shop:***@tcp(db:3306)/shop"),
        ("Zq7-tr0ub4dor", "***"),
        ("7.2.4-alpine", "7.2.4-alpine"),
    ] {
        let mut secrets = Secrets::default();
        secrets.add_variable("OPTIONS", value);
        assert_eq!(secrets.in_text(value), shown);
    }
}

#[test]
fn the_arguments_and_variables_of_netsplit_give_their_secrets() {
    let arguments = ["--set", "DB_PW=of-set-1", "--set", "sync_key=of-none", "postgres://a:of-url-2@b"];
    let variables = [("PGPASSWORD", "of-env-3"), ("PWD", "/of-none"), ("DSN", "redis://:of-env-4@a")];
    let mut secrets = Secrets::default();
    secrets.add_invocation(
        &arguments.map(str::to_owned),
        variables.map(|(name, value)| (name.into(), value.into())),
    );
    assert_eq!(
        secrets.in_message("of-set-1 of-url-2 of-env-3 of-env-4 /of-none"),
        "*** *** *** *** /of-none"
    );
}

#[test]
fn a_line_of_a_log_loses_what_it_calls_a_secret() {
    for (line, shown) in [
        ("can't reach host=a password=hunter2 port=1", "can't reach host=a password=*** port=1"),
        ("GET https://me:hunter2@etcd/v3 failed", "GET https://me:***@etcd/v3 failed"),
        (
            "password authentication failed for user \"app\"",
            "password authentication failed for user \"app\"",
        ),
    ] {
        assert_eq!(Secrets::in_foreign_line(line), shown);
    }
}

#[test]
fn only_the_first_program_of_a_script_is_shown() {
    for (script, shown) in [
        ("./fence", "./fence"),
        ("# a b\nPIN=1 unlock 2\nrm 3", "unlock …"),
        ("PIN=1; unlock", "…"),
        ("\"$TOOL\" 1", "…"),
    ] {
        assert_eq!(outline(script), shown);
    }
    assert_eq!(outline_of_arguments(&["sh", "-c", "unlock 1"].map(str::to_owned)), "sh …");
}

#[test]
fn a_secret_is_masked_by_its_digest() {
    let digests = knowing("größe-7").digests();
    let line = "login with –größe-7–, not größe-8";
    assert_eq!(digests.found_in(line).in_text(line), "login with –***–, not größe-8");
    assert_eq!(knowing("swordfish").digests(), SecretDigests::default());
}
