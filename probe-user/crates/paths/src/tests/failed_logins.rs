//! No call adds a failed login to that of an earlier one.

use super::{
    logins::{behind_proxy, pooled},
    *,
};
use crate::as_first_try;
use netsplit_protocol::paths::FailedLogin;

impl World {
    /// Returns the needs whose attempts send a login of the application, or of its pooler.
    fn logins_sent(&self) -> Vec<Need> {
        let cluster = self.known();
        let mut all = needs(&cluster);
        if self.completes_logins {
            all.extend(whole_logins(&cluster, &all, &|need| self.outcomes_of(&cluster, need)));
        }
        all.retain(|need| need.client_login().is_some());
        all
    }

    fn login_ends(&self) -> String {
        let mut ends: Vec<_> =
            self.logins_sent().iter().map(|need| format!("{}>{}", need.from, need.to)).collect();
        ends.sort();
        ends.join(" ")
    }

    fn note(&mut self, need: &Need) {
        let key = need.attempt.clone().unwrap().note.unwrap();
        self.on(&need.from).failed_logins.push(FailedLogin {
            key,
            words: "no".to_owned(),
            file: "/note".into(),
        });
    }

    fn sent(&self, from: &str, to: &str) -> Need {
        self.logins_sent().into_iter().rfind(|need| need.from == from && need.to == to).unwrap()
    }
}

#[test]
fn a_failed_login_is_repeated_only_after_a_change_of_its_server() {
    let mut world = behind_proxy(5432);
    world.postgres_on("db2").hba_hash = Some("first".to_owned());
    world.note(&world.sent("ha", "db2"));
    assert_eq!(
        (world.login_ends().as_str(), world.findings()),
        ("ha>db1 ha>db3", vec!["ha db2:5432 unknown".to_owned()])
    );
    assert!(world.first().fix.unwrap().ends_with("remove /note on ha"));
    world.postgres_on("db3").hba_hash = Some("other".to_owned());
    for (hash, is_tried) in [(Some("first"), false), (None, false), (Some("second"), true)] {
        world.postgres_on("db2").hba_hash = hash.map(str::to_owned);
        assert_eq!(world.login_ends().contains("ha>db2"), is_tried, "{hash:?}");
    }
    world.postgres_on("db2").hba_hash = None;
    world.postgres_on("db2").role_versions.insert("app".to_owned(), "7".to_owned());
    assert_eq!(world.findings(), [""; 0]);
}

#[test]
fn no_whole_login_makes_a_pooler_repeat_its_own() {
    let mut world = pooled();
    world.note(&world.sent("db1", "db1"));
    let world = world.with_login().meets(&["db2 db2:5432"], &Outcome::LoginFailed("no".to_owned()));
    assert_eq!(world.login_ends(), "db2>db2 db3>db3 ha>db3");
    assert_eq!(world.findings().len(), 5, "{:?}", world.findings());
}

#[test]
fn a_password_that_no_server_has_accepted_is_tried_nowhere_again() {
    let mut world = pooled().with_login();
    let at_standby = world.sent("ha", "db2");
    world.note(&at_standby);
    assert_eq!(world.login_ends(), "db1>db1 db2>db2 db3>db3 ha>db1 ha>db3 ssh:app>ha");
    world.note(&as_first_try(&world.known(), &at_standby));
    assert_eq!(world.login_ends(), "db1>db1 db2>db2 db3>db3");
    world.inventory.client.as_mut().unwrap().connect += " password=new";
    assert_eq!(world.findings(), [""; 0]);
}

#[test]
fn a_method_that_counts_a_client_that_leaves_is_not_begun() {
    for (method, with_login) in [("gss", "ha db2:5432 unknown"), ("pam", "")] {
        let mut world = behind_proxy(5432);
        world.inventory.client.as_mut().unwrap().connect += " password=x";
        method.clone_into(&mut world.postgres_on("db2").lines[0].auth_method);
        assert_eq!(
            (world.login_ends().as_str(), world.findings().concat().as_str()),
            ("ha>db1 ha>db3", "ha db2:5432 unknown")
        );
        assert_eq!(world.with_login().findings().concat(), with_login, "{method}");
    }
}

#[test]
fn a_line_for_gss_that_may_not_apply_keeps_no_login_from_being_tried() {
    let changes: [fn(&mut HbaLine); 2] =
        [|line| "hostgssenc".clone_into(&mut line.kind), |line| line.user_name = vec!["/@corp$".to_owned()]];
    for change in changes {
        let mut world = behind_proxy(5432);
        let lines = &mut world.postgres_on("db2").lines;
        lines.insert(0, HbaLine { auth_method: "gss".to_owned(), ..lines[0].clone() });
        change(&mut lines[0]);
        assert_eq!(world.findings(), [""; 0]);
    }
}

#[test]
fn a_line_that_may_not_apply_hides_no_pam() {
    let mut world = behind_proxy(5432);
    let lines = &mut world.postgres_on("db2").lines;
    lines.insert(0, HbaLine { user_name: vec!["/^admin".to_owned()], ..lines[0].clone() });
    "pam".clone_into(&mut lines[1].auth_method);
    assert_eq!(world.login_ends(), "ha>db1 ha>db3");
}

#[test]
fn a_line_for_the_other_kind_of_connection_hides_no_pam() {
    for (sslmode, kind, method) in [
        ("allow", "hostssl", "md5"),
        ("allow", "hostnossl", "reject"),
        ("prefer", "hostnossl", "md5"),
        ("prefer", "hostssl", "reject"),
    ] {
        let mut world = behind_proxy(5432);
        world.inventory.client.as_mut().unwrap().connect.extend([" sslmode=", sslmode]);
        let lines = &mut world.postgres_on("db2").lines;
        lines
            .insert(0, HbaLine { kind: kind.to_owned(), auth_method: method.to_owned(), ..lines[0].clone() });
        "pam".clone_into(&mut lines[1].auth_method);
        assert_eq!(world.login_ends(), "ha>db1 ha>db3", "{sslmode} with {kind} {method}");
    }
}

#[test]
fn a_server_that_comes_back_has_not_changed() {
    let mut world = pooled().with_login();
    let of_db3 = world.on("db3").postgres.replace(Err("down".to_owned()));
    world.note(&as_first_try(&world.known(), &world.sent("ha", "db1")));
    world.on("db3").postgres = of_db3;
    assert_eq!(world.login_ends(), "db1>db1 db2>db2 db3>db3");
}

#[test]
fn a_failed_login_is_unknown_if_libpq_would_try_another_method_next() {
    let mut world = behind_proxy(5432).meets(&["ha db2:5432"], &Outcome::LoginFailed("no".to_owned()));
    assert_eq!(world.findings(), ["ha db2:5432 denied"]);
    let lines = &mut world.postgres_on("db2").lines;
    lines.insert(
        0,
        HbaLine { kind: "hostssl".to_owned(), auth_method: "cert".to_owned(), ..lines[0].clone() },
    );
    assert_eq!(world.findings(), ["ha db2:5432 unknown"]);
}
