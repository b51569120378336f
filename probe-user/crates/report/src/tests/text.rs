//! Tests that the users' text stays text in Markdown and in spreadsheets.

use std::collections::BTreeSet;

use serde::{Serialize, de::DeserializeOwned};
use serde_json::Value;

const LIVE: &str = "<img src=x>[a](b)";

/// Puts HTML and a link into each kind of text in a result, one after the other. Checks that the Markdown shows them as text.
pub(crate) fn assert_stays_text<R: Serialize + DeserializeOwned>(
    result: &R,
    markdown: impl Fn(&R) -> String,
) {
    let result = serde_json::to_value(result).expect("plain data");
    let mut places = BTreeSet::new();
    each_text(&mut result.clone(), "", &mut |place, _| _ = places.insert(place.to_owned()));
    let mut shown = 0;
    for wanted in places {
        let mut changed = result.clone();
        each_text(&mut changed, "", &mut |place, text| {
            text.push_str(if place == wanted { LIVE } else { "" });
        });
        // Keywords and times cannot have such text.
        let Ok(changed) = serde_json::from_value(changed) else { continue };
        let page = markdown(&changed);
        shown += usize::from(page.contains("img src=x"));
        for line in page.lines().filter(|line| !line.starts_with("    ")) {
            let prose: String = line.replace("\\`", "").split('`').step_by(2).collect();
            assert!(!prose.contains("<img") && !prose.contains("[a](b)"), "{wanted}: {line}");
        }
    }
    assert!(shown > 3, "the page shows only {shown} kinds of text");
}

/// Calls `visit` for each text. All elements of a list have the same place.
fn each_text(value: &mut Value, place: &str, visit: &mut dyn FnMut(&str, &mut String)) {
    match value {
        Value::String(text) => visit(place, text),
        Value::Array(all) => all.iter_mut().for_each(|one| each_text(one, place, visit)),
        Value::Object(all) => {
            all.iter_mut().for_each(|(key, one)| each_text(one, &format!("{place}/{key}"), visit));
        }
        _ => {}
    }
}

#[test]
fn a_runs_markdown_has_no_live_text() {
    assert_stays_text(&super::judged(&super::Story::failover().with_clients()), super::markdown);
}
