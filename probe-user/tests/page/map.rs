//! Tests the page of a map: its drawing can be read, also without colour, and leads to the runs.

use crate::{browser::Reader, records};

/// A script that returns the labels that are wider than their frames, or that cover each other.
const COVERED: &str = "(() => { const faults = [], pills = [...document.querySelectorAll('.pill')]; \
    const box = (pill, part) => pill.querySelector(part).getBoundingClientRect(); \
    for (const [place, pill] of pills.entries()) { \
        const own = box(pill, 'rect'); \
        if (box(pill, 'text').right > own.right) faults.push(`${pill.textContent} is too wide`); \
        for (const other of pills.slice(0, place).map((it) => box(it, 'rect'))) { \
            if (own.left < other.right && other.left < own.right && own.top < other.bottom && other.top < own.bottom) \
                faults.push(`${pill.textContent} covers a label`); } } \
    return faults; })()";

#[test]
fn the_drawing_has_a_readable_label_for_each_flow() {
    for nodes in [3, 7] {
        let made = records::map(nodes);
        let reader = Reader::of(&made.page());
        reader.width(1250);
        let count =
            |selector| reader.ask::<usize>(&format!("document.querySelectorAll('{selector}').length"));
        assert_eq!(count(".pill"), count("#flows tbody tr"), "{nodes} nodes");
        assert_eq!(reader.ask::<Vec<String>>(COVERED), [""; 0], "{nodes} nodes");
        assert!(reader.text(".overview svg").contains(&format!("{} × standby", nodes - 1)));
        let height: f64 =
            reader.ask("document.querySelector('.overview svg').getBoundingClientRect().height");
        assert!(height < 700.0, "the drawing of {nodes} nodes is {height} pixels high");
    }
}

#[test]
fn harm_has_a_sign_and_words_and_leads_to_its_run() {
    let made = records::map(3);
    let reader = Reader::of(&made.page());
    assert_eq!(reader.text(".pill.damage text"), "✖ itself → 5432: lost writes");
    assert_ne!(
        reader.style(".arrow.outage polyline", "strokeDasharray"),
        reader.style(".arrow.survived polyline", "strokeDasharray")
    );
    reader.click(".pill.damage");
    let row = reader.text("tr:target");
    for words in ["leader → leader:5432 (lo)", "the actions differ", "TWO PRIMARIES", "no harm now"] {
        assert!(row.contains(words), "{words}: {row}");
    }
    let findings = reader.text("header .notes");
    assert!(findings.contains("leader ✂ ") && findings.contains("synchronous_mode=true"), "{findings}");
    let bottom: f64 =
        reader.ask("document.querySelector('header .notes').getBoundingClientRect().bottom + scrollY");
    assert!(bottom < 720.0, "the findings end at {bottom}");
    let links: Vec<String> =
        reader.ask("[...document.querySelectorAll('#now a')].map((link) => link.getAttribute('href'))");
    assert!(
        links[0].ends_with("/report.html") && made.page().with_file_name(&links[1]).is_file(),
        "{links:?}"
    );
}
