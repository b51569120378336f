use proptest::prelude::*;

use super::*;
use crate::document::read;
use netsplit_fakes::drawn;

#[test]
fn only_keys_and_harmless_values_are_shown() {
    for (text, shown) in [
        (
            "[postgres]\nuser = 'shop'\npassword = \"a b\" # old: c",
            "[postgres]\nuser = 'shop'\npassword = \"***\" # ***",
        ),
        (
            "login = { user = 'a', pasword = 'b', port = 1 }",
            "login = { user = 'a', pasword = '***', port = 1 }",
        ),
        ("password = \"a\nports = [1,\n 2]", "password = \"***\nports = [1,\n 2]"),
        ("password = 123456\npassword \"a\"", "password = ***\n***"),
        ("exec = '''\nname = 'a'\n\nb'''\nnode = 'c'", "exec = '''\n***\n\n***'''\nnode = 'c'"),
        ("run = [\n'a',\n'b=c']\nnode = 'c'", "run = [\n'***',\n'***']\nnode = 'c'"),
        (
            "[system.env]\nname = 'a'\n[[node]]\nname = 'b'",
            "[system.env]\nname = '***'\n[[node]]\nname = 'b'",
        ),
        (
            "env = { name = 'a' }\nenv.user = 'b'\nuser = 'c'",
            "env = { name = '***' }\nenv.user = '***'\nuser = 'c'",
        ),
        ("role = 'leadr'\nrole = 'cli -a b'", "role = 'leadr'\nrole = '***'"),
        ("from = 'ssh:me@db1'\nfrom = 'http://me:a@db1'", "from = 'ssh:me@db1'\nfrom = '***'"),
    ] {
        assert_eq!(Excerpt::of_toml(text).shown(), shown);
    }
}

#[test]
fn a_sentence_loses_what_it_repeats_of_a_value() {
    let values = ["postgres://me:pa/ss@db?sslmode=requiree", "12"];
    for (sentence, shown) in [
        ("`port` cannot be `pa`", "`port` cannot be `***`"),
        ("`sslmode` is wrong: write `require`", "`sslmode` is wrong: write `require`"),
        ("write \"12\", of 12 kinds", "write \"***\", of 12 kinds"),
        ("`postgres://me:p…` is long", "`***` is long"),
        ("postgres://me:pa/ss@db?sslmode=requiree is wrong", "*** is wrong"),
    ] {
        assert_eq!(without_values(sentence, &values), shown);
    }
}

/// Returns all that an error has about a text in which every field is unknown.
fn error_about(text: &str) -> String {
    let rejected = read("x.toml", text, |file| {
        file.finish();
        Ok(())
    });
    rejected.err().map_or_default(|rejected| format!("{}\n{rejected:?}", drawn(&rejected)))
}

#[test]
fn no_single_slip_shows_a_secret() {
    let text = "[postgres]\nuser = \"shop\"\npassword = \"Zq7x\"\nport = 1\nlogin = { user = 'a', password = 'Zq7x', port = 1 }\n\
        title = \"\"\"a\"\"\"\nexec = '''\nPW=Zq7x a\n'''\nrun = [\"a\", \"Zq7x\"]\nurl = 'http://a:Zq7x@b'\n# Zq7x\n[env]\nname = 'Zq7x'\n";
    let heading = text.find("[env]").unwrap();
    // Without its heading, the variable is a harmless key.
    for at in 0..heading {
        for typed in ["", "\"", "'", "\n", " ", "=", "#", "[", "{", ",", "\\", "“"] {
            let slip = format!("{}{typed}{}", &text[..at], &text[at + 1..]);
            let slip = slip.replace("name = 'Zq7x'", if at + 1 < heading { "name = 'Zq7x'" } else { "" });
            let error = error_about(&slip);
            assert!(!error.contains("Zq7x"), "{slip}\n{error}");
        }
    }
}

proptest! {
    #[test]
    fn each_place_stays_inside_the_text(text in "(name|env|é|[\\[\\]{}\"'#=:, \r\n\\\\]){0,30}", start in 0_usize..60, length in 0_usize..60) {
        let excerpt = Excerpt::of_toml(&text);
        let (start, end) = (text.floor_char_boundary(start), text.floor_char_boundary(start + length));
        let (shown, place) = (excerpt.shown(), excerpt.place_in_shown((start..end).into()));
        prop_assert!(shown.get(place.offset()..place.offset() + place.len()).is_some());
        prop_assert_eq!(shown.matches('\n').count(), text.matches('\n').count());
    }
}
