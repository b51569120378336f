use std::time::Duration;

use super::{Rejected, read};

#[derive(Debug, PartialEq)]
struct Step {
    name: String,
    wait: Duration,
    tries: u8,
    ratio: f64,
    loud: bool,
    mood: i8,
}

fn step(text: &str) -> Result<Step, Rejected> {
    read("step.toml", text, |file| {
        let name = file.required("name", "give it a name").and_then(|v| v.text().map(str::to_owned));
        let wait = file.optional("wait").map_or(Ok(Duration::ZERO), |v| v.duration());
        let tries = file.optional("tries").map_or(Ok(1), |v| v.integer(1..=9));
        let ratio = file.optional("ratio").map_or(Ok(1.0), |v| v.number());
        let loud = file.optional("loud").map_or(Ok(false), |v| v.boolean());
        let mood = file.optional("mood").map_or(Ok(0), |v| v.keyword(&[("glad", 1), ("sad", -1)]));
        file.finish();
        Ok(Step { name: name?, wait: wait?, tries: tries?, ratio: ratio?, loud: loud?, mood: mood? })
    })
}

#[test]
fn values_are_converted_to_their_types() {
    let text = r#"
        name = "a"
        wait = "1m 30s"
        tries = 0x_8
        ratio = 1_0.5
        loud = true
        mood = "sad"
    "#;
    let expected =
        Step { name: "a".into(), wait: Duration::from_secs(90), tries: 8, ratio: 10.5, loud: true, mood: -1 };
    assert_eq!(step(&text.replace("0x_8", "0x8")).expect("a good file"), expected);
}

#[test]
fn every_problem_is_reported_with_its_place_and_a_fix() {
    let text =
        "wait = \"-3s\"\ntries = 10\nratio = nan\nloud = \"yes\"\nmood = \"sat\"\nnmae = \"x\"\nother = 1\n";
    let rejected = step(text).expect_err("a bad file");
    let messages: Vec<_> = rejected
        .problems()
        .iter()
        .map(|problem| {
            let line = problem.position().map_or(0, |position| position.line);
            format!("{line}: {} ({})", problem.message(), problem.fix().unwrap_or("no fix"))
        })
        .collect();
    insta::assert_snapshot!(messages.join("\n"), @r#"
    1: the file needs `name` (give it a name)
    1: `wait` is not a time span (write a number with its unit, as in "10s", "1m 30s" or "500ms")
    2: `tries` is out of range (write a number from 1 to 9)
    3: `ratio` must be a number (write digits, with a point for a fraction, as in 0.5)
    4: `loud` must be true or false (write true or false)
    5: `mood` cannot be `***` (did you mean `sad`?)
    6: the file has no field `nmae` (did you mean `name`?)
    7: the file has no field `other` (the file has `name`, `wait`, `tries`, `ratio`, `loud` and `mood`)
    "#);
}

#[test]
fn every_mistake_in_the_toml_is_reported_and_nothing_else() {
    let rejected = step("name = \nwait = 1s\n[[\n").expect_err("not TOML");
    assert!(rejected.problems().len() > 1, "{rejected:?}");
    assert!(rejected.problems().iter().all(|problem| problem.message() == "this is not TOML"));
}

#[test]
fn spellings_with_one_meaning_are_accepted() {
    let plain = step("name = 'a'\nwait = '30s'\ntries = 8\nratio = 0.5\nloud = true\nmood = 'sad'").unwrap();
    for text in [
        "name = 'a'\nwait = '30 S'\ntries = '8'\nratio = '0.5'\nloud = 'True'\nmood = 'SAD'",
        "name = ['a']\nwait = ['30s']\ntries = [8.0]\nratio = [0.5]\nloud = [true]\nmood = ['sad']",
    ] {
        assert_eq!(step(text).unwrap(), plain, "{text}");
    }
}

#[test]
fn a_character_that_is_not_what_it_seems_is_named() {
    for (line, named) in [
        ("mood = “sad”", "U+201C is a typographic quote"),
        ("mood\u{a0}= 'sad'", "U+00A0 is a no-break space"),
        ("```toml\nmood = 1\n```", "a fence of Markdown"),
        ("mood = 'sad\u{200b}'", "U+200B is an invisible character"),
        ("mood = 's\u{430}d'", "U+0430 is a Greek or Cyrillic letter"),
        ("'mood\u{feff}' = 'sad'", "U+FEFF is an invisible character"),
        ("wait = '\u{2212}3s'", "U+2212 is a typographic dash"),
    ] {
        let rejected = step(&format!("name = 'a'\n{line}")).unwrap_err();
        assert!(rejected.problems()[0].label().unwrap().contains(named), "{rejected:?}");
    }
}

#[test]
fn too_many_tables_are_refused() {
    let count = |tables| {
        read("x.toml", &"[[a]]\n".repeat(tables), |file| Ok(file.required("a", "")?.tables("an a")?.len()))
    };
    assert_eq!(count(super::MOST_TABLES).unwrap(), super::MOST_TABLES);
    let rejected = count(super::MOST_TABLES + 1).unwrap_err();
    assert_eq!(rejected.problems()[0].message(), "there are more than 4096 tables [[a]]");
}
