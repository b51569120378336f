//! Tests what a reader sees of a report without scrolling.

use crate::{browser::Reader, records};

/// A script that returns the parts of the summary, with its lanes, that do not fit into the window.
const BELOW: &str = "[...document.querySelectorAll('h1, .verdict, header .tiles, header .phases, header .notes dd, .main-lanes')] \
    .filter((part) => part.getBoundingClientRect().bottom > innerHeight).map((part) => part.textContent.slice(0, 60))";

/// A script that returns the text of the summary. The first sentence and the heading of a timeline name a harm by its figure, and a time
/// can equal one.
const WITHOUT_HEADINGS: &str = "[...document.querySelectorAll('.verdict, header h2, header dt')] \
    .reduce((text, heading) => text.replace(heading.innerText, ''), document.querySelector('header').innerText)";

#[test]
fn the_summary_and_a_few_lanes_fit_on_the_first_screen() {
    let reader = Reader::start();
    reader.width(1280);
    for (name, made) in
        [("demo", records::demo()), ("failover", records::failover()), ("failed", records::failed())]
    {
        reader.open(&made.page(), "");
        reader.settle();
        assert_eq!(reader.ask::<[u32; 2]>("[innerWidth, innerHeight]"), [1280, 800]);
        assert_eq!(reader.ask::<Vec<String>>(BELOW), [""; 0], "{name}");
        assert!(reader.ask::<usize>("document.querySelectorAll('.phases span').length") > 1, "{name}");
        let lanes: Vec<String> =
            reader.ask("[...document.querySelectorAll('header .lane')].map((it) => it.ariaLabel)");
        assert!(lanes.len() <= 9, "{name}: {lanes:?}");
        for lane in ["What was done, Cut", "Clients, Writes", "Cluster, Leader key (DCS)"] {
            assert!(lanes.iter().any(|own| own == lane), "{name}: {lanes:?}");
        }
        assert!(!reader.ask::<bool>("document.querySelector('main .lane').checkVisibility()"), "{name}");
    }
}

#[test]
fn the_first_screen_says_each_figure_once_in_plain_words() {
    let made = records::demo();
    let reader = Reader::of(&made.page());
    let lanes = "[...document.querySelectorAll('header .lane text')].map((it) => it.textContent).join(' | ')";
    let screen = reader.ask::<String>(WITHOUT_HEADINGS) + &reader.ask::<String>(lanes);
    let figures: Vec<String> =
        reader.ask("[...document.querySelectorAll('header .tiles .value')].map((it) => it.textContent)");
    assert_eq!(figures.len(), 4, "lost writes have two numbers: {figures:?}");
    for figure in figures.iter().filter(|figure| figure.len() > 2) {
        assert_eq!(screen.matches(figure.as_str()).count(), 1, "{figure}: {screen}");
    }
    for name in ["patient", "beside-", "new-connections"] {
        assert!(!screen.contains(name), "{name}: {screen}");
    }
    assert_eq!(
        reader.ask::<usize>("document.querySelectorAll('header .good').length"),
        0,
        "harm is never green"
    );
    assert_eq!(reader.ask::<String>("document.querySelector('h1 span').className"), "change", "{screen}");
    assert_eq!(reader.style("h1 span", "color"), reader.style(".tiles .change", "color"));
}

#[test]
fn one_click_shows_all_new_lines_by_phase_and_machine() {
    let made = records::demo();
    let reader = Reader::of(&made.page());
    assert!(!reader.ask::<bool>("document.querySelector('#lines table').checkVisibility()"));
    reader.click(".phases > a");
    reader.until("[...document.querySelectorAll('#lines table')].every((it) => it.checkVisibility())");
    assert!(reader.text("#lines h3").starts_with("From "), "{}", reader.text("#lines h3"));
    let machines: Vec<String> =
        reader.ask("[...document.querySelectorAll('#lines tbody th')].map((it) => it.textContent)");
    for node in ["pg1", "pg2", "pg3"] {
        assert!(machines.iter().any(|machine| machine == node), "{machines:?}");
    }
    assert!(reader.text("#lines").contains("Lock owner"));
}
