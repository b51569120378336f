//! The file of an application, and the passwords in commands.

#![cfg(test)]

use netsplit_spec::{
    application::{Application, leaves_in_background},
    secrets::Secrets,
};

fn read(file: &str, text: &str) -> Application {
    Application::parse(file, file.into(), text).unwrap()
}

fn secrets_of(script: &str) -> Secrets {
    let mut secrets = Secrets::default();
    secrets.add_application(&read("shop.toml", &format!("load = {}", toml::Value::from(script))));
    secrets
}

#[test]
fn every_file_and_url_gives_a_name() {
    for (file, name) in [
        ("a/shop.TOML", "shop"),
        ("app.toml", "application"),
        ("reader.toml", "app-reader"),
        ("my shop (2).toml", "my-shop-2"),
    ] {
        assert_eq!(read(file, "load = 'x'").name, name);
    }
    let url = "http://me:pw@shop.example:8080/health";
    let probed = Application::load(url).unwrap();
    assert_eq!((&*probed.name, &*probed.argument()), ("shop.example-8080", url));
}

#[test]
fn each_mistake_has_a_place_and_a_fix() {
    for (text, count) in [
        ("", 1),
        ("start = 'x'", 1),
        ("url = 'http://a'\nprobe = 'x'", 1),
        ("url = 'localhost:8080'", 1),
        ("url = 'http://a:99999/'", 1),
        ("url = 'http://$HOST/'", 1),
        ("name = 'app'\nfrom = '@x'\nload = ' '\ntimeout = '0s'\nwithin = 5\nstrat = 'x'", 6),
    ] {
        let rejected = Application::parse("a", "a".into(), text).unwrap_err();
        assert_eq!(rejected.problems().len(), count, "{text}");
        assert!(rejected.problems().iter().all(|one| one.offset().is_some() && one.fix().is_some()));
    }
}

#[test]
fn the_kept_file_can_be_read_again() {
    let shop = read(
        "shop.toml",
        "from = 'pg1'\nstart = '''a \"b\"\r\nc'''\nurl = 'http://[::1]/'\ntimeout = '1500ms'",
    );
    assert_eq!(read("shop.toml", &shop.masked_file(&Secrets::default())), shop);
}

#[test]
fn passwords_in_commands_are_masked_however_they_look() {
    let mut leaks = Vec::new();
    for script in [
        "PGPASSWORD=*** pgbench > log 2>&1 &",
        "export API_TOKEN='***'; x",
        "# don't\nSECRET_KEY=\"***\" x",
        "sh -c 'PGPASSWORD=*** psql'",
        "PGPASSWORD=${OWN:-***} psql",
        "psql 'host=a password=*** port=1'",
        "psql -c \"alter role a password '***'\"",
        "x --password *** y",
        "x --token *** y",
        "x --password=*** y",
        "java -Ddb.password=*** y",
        "DATABASE_URL=postgres://me:***@a:1,b:2/db x",
        "x me:***@host",
        "curl 'http://a/?user=b&password=***&c=d'",
        "curl http://a/?password=***",
        "curl -u me:*** a",
        "curl -fsSu 'me:***' a",
        "curl -H 'Authorization: Bearer ***' a",
        "curl -H 'X-Api-Key: ***' a",
        "curl -d '{\"password\": \"***\"}' a",
        "/usr/bin/mysql -uroot -p*** db",
        "redis-cli -p 6379 -a *** ping",
    ] {
        for password in ["example-pw-77", "swordfish", "q", "shop", "p%40ss"] {
            let written = script.replace("***", password);
            if secrets_of(&written).in_text(&written) != script {
                leaks.push(written);
            }
        }
    }
    assert_eq!(leaks, [""; 0]);
    for written in ["'a b&c'", r"a\ b1", r"'it'\''s'", "'$ecret1'"] {
        let script = format!("PGPASSWORD={written} x");
        assert_eq!(secrets_of(&script).in_text(&script).replace('\'', ""), "PGPASSWORD=*** x");
    }
    assert_eq!(secrets_of("PGPASSWORD='p@s-s/1' x").in_text("p%40s-s%2F1 p%40s%2Ds%2F1"), "*** ***");
}

#[test]
fn variables_and_other_options_are_no_passwords() {
    for script in [
        "PGPASSWORD=$PW A_TOKEN=\"${B}\" SECRET=$(cat f) TOKEN=`cat f` x",
        "psql \"password='$PGPASSWORD'\" postgres://$PGUSER:$PGPASSWORD@a",
        "sh -c 'mysql -p$pw; curl -u a:$pw -H \"Authorization: Bearer $T\"'",
        "PGPASSFILE=/a TOKEN_FILE=/b psql -p5432 -a db --no-password db",
        "mysql -p db; docker run -u 1:1 x; curl http://a:80/b?c=d@e",
    ] {
        assert!(secrets_of(script).is_empty(), "{script}");
    }
}

#[test]
fn steps_keep_no_password() {
    for step in [
        r#"run = ["sh", "-c", "PGPASSWORD=*** pgbench -p 5000 shop > pgbench.log 2>&1 &"]"#,
        r#"run = ["redis-cli", "-a", "***"]"#,
        r#"run = ["curl", "-u", "me:***"]"#,
        r#"run = ["curl","-u","me:***"]"#,
        r#"exec = "PGPASSWORD=\"***\" psql""#,
        "undo = 'mysql -p***'",
    ] {
        for password in ["example-pw-77", "swordfish"] {
            let (mut secrets, text) = (Secrets::default(), step.replace("***", password));
            secrets.add_scenario(&text);
            assert_eq!(secrets.in_text(&text), step);
        }
    }
}

#[test]
fn only_a_single_ampersand_leaves_a_command_behind() {
    for (script, leaves) in [
        ("a > log 2>&1 &", true),
        ("(a &); b", true),
        ("a && b 2>&1", false),
        ("curl 'a?b&c'", false),
        ("a & b & wait", false),
    ] {
        assert_eq!(leaves_in_background(&["sh", "-c", script].map(str::to_owned)), leaves, "{script}");
    }
}
