//! Tests reports as people read them: from a file, in a real Chromium.

#![expect(clippy::unwrap_used, reason = "a test ends where it fails")]

mod browser;
mod colours;
mod comparison;
mod first_screen;
mod map;
mod records;

use browser::{CONTROL, MouseInput, Reader, SHIFT};
use records::Made;

/// Returns every kind of page, and the end of its heading.
fn all() -> Vec<(&'static str, Made, &'static str)> {
    vec![
        ("failover", records::failover(), "PASS, with a split brain"),
        ("failed", records::failed(), "FAIL"),
        ("broken", records::broken(), "ERROR"),
        ("empty", records::empty(), "ERROR"),
        ("invalid", records::invalid(), "INVALID"),
        ("idle", records::idle(), "PASS, with a split brain"),
        ("long", records::long(), "FAIL"),
        ("suite", records::suite(), "FAIL"),
        ("comparison", records::comparison(), "A comparison: moment"),
        ("hunt", records::hunt(), ""),
        ("map", records::map(3), "Patroni 4.1.5"),
        ("large map", records::map(7), "Patroni 4.1.5"),
    ]
}

/// A script that returns what is wrong with a page for every reader, as a list of sentences.
const FAULTS: &str = r#"(() => {
    const faults = [], all = (selector) => [...document.querySelectorAll(selector)];
    const ids = new Map();
    for (const one of all("[id]")) ids.set(one.id, (ids.get(one.id) ?? 0) + 1);
    for (const [id, times] of ids) if (times > 1) faults.push(`the id ${id} is there ${times} times`);
    for (const link of all("a[href^='#']")) {
        if (!ids.has(link.getAttribute("href").slice(1))) faults.push(`${link.outerHTML} leads nowhere`);
    }
    for (const one of all("[data-pin]")) if (!ids.has(one.dataset.pin)) faults.push(`${one.outerHTML} marks nothing`);
    let level = 0;
    for (const heading of all("h1, h2, h3, h4")) {
        const next = Number(heading.tagName[1]);
        if (next > level + 1) faults.push(`${heading.textContent} is an h${next} after an h${level}`);
        level = next;
    }
    if (all("h1").length !== 1) faults.push("not one h1");
    for (const landmark of ["body > header", "main", "footer"]) {
        if (all(landmark).length !== 1) faults.push(`not one ${landmark}`);
    }
    if (all("nav").length + Math.min(all("summary h2").length, 1) !== 1) faults.push("not one table of contents");
    if (!document.documentElement.lang) faults.push("no language");
    if (!document.title) faults.push("no title");
    const named = (id) => document.getElementById(id)?.textContent.trim();
    for (const section of all("section")) {
        if (!named(section.getAttribute("aria-labelledby"))) faults.push(`section ${section.id} has no name`);
    }
    for (const region of all("[role=region], [role=toolbar], [role=list], nav, svg[role]")) {
        if (!region.getAttribute("aria-label")) faults.push(`${region.outerHTML.slice(0, 80)} has no name`);
    }
    for (const head of all("th")) if (!head.scope) faults.push(`${head.outerHTML} has no scope`);
    for (const row of all("tbody tr:not(.folded)")) {
        const columns = row.closest("table").querySelectorAll("thead tr > *").length;
        if (columns && row.children.length !== columns) faults.push(`${row.textContent} has other columns than its table`);
    }
    for (const one of all("a[href], button")) {
        const name = one.getAttribute("aria-label") ?? one.textContent.trim();
        if (!name) faults.push(`${one.outerHTML} has no name`);
    }
    for (const svg of all("svg")) {
        if (!svg.getAttribute("aria-label") && svg.getAttribute("aria-hidden") !== "true") {
            faults.push(`${svg.outerHTML.slice(0, 80)} has neither a name nor is it hidden`);
        }
    }
    for (const one of all("[aria-hidden=true] a, [aria-hidden=true] [tabindex]")) faults.push(`${one.outerHTML} is hidden, and takes the focus`);
    for (const part of all("[data-f], [data-x], [data-t]")) {
        for (const at of [part.dataset.f, part.dataset.t, part.dataset.x]) {
            if (at !== undefined && !Number.isFinite(Number(at))) faults.push(`${part.outerHTML} is at no moment`);
        }
    }
    for (const one of all("svg [d], svg [x], svg [width], svg [transform]")) {
        if (/NaN|Infinity|undefined/.test(one.outerHTML)) faults.push(`${one.outerHTML.slice(0, 120)} is nowhere`);
    }
    return faults;
})()"#;

#[test]
fn every_page_is_complete_and_loads_nothing() {
    let reader = Reader::start();
    for (name, made, word) in all() {
        made.keep_as(name);
        reader.width(1250);
        reader.said();
        reader.open(&made.page(), "");
        let _: bool =
            reader.ask("(document.querySelectorAll('details').forEach((it) => { it.open = true; }), true)");
        let heading = reader.text("h1");
        assert!(heading.ends_with(word), "{name}: {heading}");
        assert_eq!(reader.ask::<Vec<String>>(FAULTS), [""; 0], "{name}");
        let said = reader.said();
        let loaded = [format!("request file://{}", made.page().display())];
        let said: Vec<_> = said.into_iter().filter(|one| one != "request about:blank").collect();
        assert_eq!(said, loaded, "{name}");
        for width in [1250, 400] {
            reader.width(width);
            let beyond: String = reader.ask(BEYOND);
            assert_eq!(beyond, "", "{name} is wider than {width} pixels");
        }
        let size = std::fs::metadata(made.page()).unwrap().len();
        assert!(size < 600_000, "{name} is {size} bytes long");
    }
}

/// A script that returns what makes a page wider than its window, if anything does.
const BEYOND: &str = "(() => { const page = document.documentElement; \
    if (page.scrollWidth <= page.clientWidth) return ''; \
    const wide = [...document.querySelectorAll('body *')].filter((one) => \
        one.getBoundingClientRect().right > page.clientWidth && !one.closest('.wide, .scroll, .skip')); \
    return wide.map((one) => one.outerHTML.slice(0, 100)).join('\\n') || `something, ${page.scrollWidth} pixels`; })()";

#[test]
fn the_picture_has_a_lane_for_everything_that_was_watched() {
    let made = records::failover();
    let reader = Reader::of(&made.page());
    reader.unfold(&["picture"]);
    let lanes = reader.lanes();
    let of_node = |node: &str| {
        ["Role in the DCS", "REST API", "PostgreSQL, outside", "PostgreSQL, inside", "HAProxy sends"]
            .map(|name| format!("{node}, {name}"))
    };
    let of_all = ["Clients, Accepts writes", "Clients, Writes", "Clients, Writes on a standby"]
        .into_iter()
        .chain(["What was done, Steps", "What was done, Cut of pg2"])
        .chain(["Cluster, Leader key (DCS)", "Cluster, HAProxy's primary"])
        .chain(["Cluster, etcd (DCS)"]);
    let expected: Vec<String> = of_all
        .map(str::to_owned)
        .chain(["pg1", "pg2", "pg3"].iter().flat_map(|node| of_node(node)))
        .collect();
    assert_eq!(lanes, expected);
    // An alarm is visible in words and by its colour.
    let alarm: String = reader.ask("document.querySelector('main .span.alarm').getAttribute('aria-label')");
    assert!(alarm.contains("TWO WRITABLE PRIMARIES: pg1 and pg2, from +22.2 s to +27.6 s"), "{alarm}");
    // The cut and the two primaries are shaded over all lanes, from the first to the last.
    let heights: Vec<f64> = reader.ask(
        "[...document.querySelectorAll('.scroll .band')].map((band) => band.getBoundingClientRect().height)",
    );
    let picture: f64 = reader.ask("document.querySelector('.scroll > svg').getBoundingClientRect().height");
    assert_eq!(heights.len(), 2);
    assert!(heights.iter().all(|height| *height > picture - 60.0), "{heights:?} of {picture}");
}

#[test]
fn pointing_and_the_keyboard_show_the_detail() {
    let made = records::failover();
    let reader = Reader::of(&made.page());
    reader.unfold(&["picture"]);
    reader.point("main [aria-label^='pg2, REST API: times out']");
    let detail = reader.text(".detail");
    for part in ["pg2, REST API: times out, from +1.1 s to +26.9 s", "of events.jsonl", "patroni rest (pg2)"]
    {
        assert!(detail.contains(part), "{part}: {detail}");
    }
    assert!(detail.contains("200 primary running → times out"), "{detail}");

    // The focus scrolls the page. A part that came below the mouse would then take the detail.
    let half: f64 = reader.ask("document.documentElement.clientWidth / 2");
    reader.mouse(".scroll > svg", "mouseMoved", MouseInput { by: 4.0 - half, ..MouseInput::default() });

    // The picture is a single stop for Tab. The arrow keys lead on from there.
    let _: bool = reader.ask("(document.querySelector('.scroll').focus(), true)");
    reader.press("Tab", 0);
    assert!(reader.text(".detail").contains("Clients, Accepts writes"));
    for _ in 0..3 {
        reader.press("ArrowDown", 0);
    }
    reader.press("Home", 0);
    let first = reader.text(".detail");
    let focus: String = reader.ask("document.activeElement.outerHTML.slice(0, 300)");
    assert!(first.contains("What was done, Steps: wait 2s"), "{first}, {focus}");
    reader.press("ArrowRight", 0);
    let second = reader.text(".detail");
    assert!(second.contains("What was done, Steps: apply"), "{second}");
    reader.press("ArrowDown", 0);
    let below = reader.text(".detail");
    assert!(below.contains("What was done, Cut of pg2: reject tcp to 5432, lo too"), "{below}");
    let stops: usize = reader.ask("document.querySelectorAll('.part[tabindex=\"0\"]').length");
    assert_eq!(stops, 1);
    let ring: String =
        reader.ask("getComputedStyle(document.activeElement.querySelector('path, rect')).strokeWidth");
    assert_eq!(ring, "3px", "the focus is seen");

    // Enter leads to the event itself.
    reader.press("Enter", 0);
    let kind = reader.text("tr:target [data-is=who]");
    assert_eq!(kind, "cut applied (pg2)");
    reader.until("document.querySelector('#events details').open");
}

const AXIS: &str =
    "[...document.querySelectorAll('main .axis text')].map((tick) => tick.textContent).join(' ')";

#[test]
fn zooming_and_panning_change_the_axis_and_the_whole_run_comes_back() {
    let made = records::failover();
    let reader = Reader::of(&made.page());
    reader.unfold(&["picture"]);
    let whole: String = reader.ask(AXIS);
    assert_eq!(whole, "0 s +5 s +10 s +15 s +20 s +25 s +30 s");
    let apart = "(() => { const [lost, elected] = document.querySelectorAll('.mark[aria-label^=\"Cluster, Leader key\"]'); \
                 return elected.getBoundingClientRect().left - lost.getBoundingClientRect().left; })()";
    let before: f64 = reader.ask(apart);
    let mut seen = vec![whole.clone()];
    let mut changed = |by: &str| {
        let axis: String = reader.ask(AXIS);
        assert_ne!(Some(&axis), seen.last(), "{by} changes nothing");
        seen.push(axis);
    };
    reader.click("[data-do=in]");
    changed("a button");
    let after: f64 = reader.ask(apart);
    assert!((after / before - 2.0).abs() < 0.1, "what is drawn follows the axis: {before} to {after}");
    reader.click("[data-do=later]");
    changed("panning");
    let away = MouseInput { wheel: -100.0, modifiers: CONTROL, ..MouseInput::default() };
    reader.mouse(".scroll > svg", "mouseWheel", away);
    changed("the wheel");
    let _: bool = reader.ask("(document.querySelector('.scroll').focus(), true)");
    reader.press("+", 0);
    changed("a key");
    reader.press("ArrowLeft", SHIFT);
    changed("a key and Shift");
    let held = MouseInput { held: true, ..MouseInput::default() };
    reader.mouse(".scroll > svg", "mousePressed", held);
    reader.mouse(".scroll > svg", "mouseMoved", MouseInput { by: 150.0, ..held });
    reader.mouse(".scroll > svg", "mouseReleased", MouseInput { by: 150.0, ..held });
    changed("dragging");
    // The wheel alone scrolls the page, not the picture.
    let zoomed: String = reader.ask(AXIS);
    let alone = MouseInput { wheel: 10.0, ..MouseInput::default() };
    reader.mouse(".scroll > svg", "mouseWheel", alone);
    assert_eq!(reader.ask::<String>(AXIS), zoomed);
    reader.press("0", 0);
    assert_eq!(reader.ask::<String>(AXIS), whole);
    reader.click("[data-do=in]");
    reader.click("[data-do=reset]");
    assert_eq!(reader.ask::<String>(AXIS), whole);
    // It is not possible to zoom out further than the whole run.
    reader.click("[data-do=out]");
    assert_eq!(reader.ask::<String>(AXIS), whole);
}

#[test]
fn an_expectation_marks_its_moment_in_the_picture() {
    let made = records::failed();
    let reader = Reader::of(&made.page());
    reader.unfold(&["picture", "expectations"]);
    let marked = "[...document.querySelectorAll('.pin')].filter((pin) => getComputedStyle(pin).display !== 'none') \
                  .map((pin) => pin.textContent).join()";
    assert_eq!(reader.ask::<String>(marked), "");
    let _: bool = reader.ask("(document.querySelector('[data-pin=decided-2]').focus(), true)");
    assert_eq!(reader.ask::<String>(marked), "new leader");
    reader.point("[data-pin=decided-1]");
    assert_eq!(reader.ask::<String>(marked), "leader lost");
    // A reader who follows the link sees the moment.
    reader.click("[data-pin=decided-1]");
    let in_sight = "(() => { const box = document.querySelector('.pin:target line').getBoundingClientRect(); \
                    return box.bottom > 0 && box.top < innerHeight; })()";
    assert!(reader.ask::<bool>(in_sight));
    // The event of the moment is in the table at the end of the page.
    let row = "(() => { const link = document.querySelector('#expectations a.figure'); \
               return document.querySelector(link.getAttribute('href')).textContent; })()";
    let row: String = reader.ask(row);
    assert!(row.contains("etcd leader-key"), "{row}");
}

#[test]
fn without_a_script_the_picture_and_the_tables_are_there() {
    let made = records::failover();
    let page = std::fs::read_to_string(made.page()).unwrap();
    let (before, rest) = page.split_once("<script>").unwrap();
    let (_, after) = rest.split_once("</script>").unwrap();
    std::fs::write(made.page(), format!("{before}{after}")).unwrap();
    let reader = Reader::of(&made.page());
    let shown = |selector| reader.style(selector, "display") != "none";
    assert!(shown(".scroll > svg"));
    assert!(!shown(".tools") && !shown(".detail"));
    let title = reader.text(".span.alarm title");
    assert!(title.contains("TWO WRITABLE PRIMARIES"), "{title}");
    assert!(!shown("#decided-1"));
    reader.open(&made.page(), "#decided-1");
    assert!(shown("#decided-1"), "a moment that was followed is shown");
}

#[test]
fn a_printed_page_shows_the_whole_run_in_light_colours() {
    let made = records::failover();
    let reader = Reader::of(&made.page());
    reader.unfold(&["picture"]);
    reader.click("[data-do=in]");
    assert_eq!(reader.style(".signature", "display"), "none", "a screen cannot be signed");
    reader.medium("print", "dark");
    assert_eq!(reader.style(".signature", "display"), "block");
    assert_eq!(reader.style("body", "backgroundColor"), "rgb(255, 255, 255)");
    for selector in [".tools", ".detail"] {
        assert_eq!(reader.style(selector, "display"), "none", "{selector}");
    }
    let hidden = "[...document.querySelectorAll('section:not(#lines) details table')].filter((it) => !it.checkVisibility()).length";
    assert_eq!(
        reader.ask::<usize>(hidden),
        0,
        "each folded section is printed, except for the lines of logs"
    );
    reader.width(1040);
    reader.medium("", "light");
    let pdf = reader.pdf("failover.pdf");
    assert!(pdf.starts_with(b"%PDF") && pdf.len() > 20_000, "{} bytes", pdf.len());
    // Printing has changed the picture to the whole run, and the picture still shows that.
    let axis: String = reader.ask(AXIS);
    assert!(axis.starts_with("0 s +5 s"), "{axis}");
}

#[test]
fn a_suite_leads_to_the_pages_of_its_runs() {
    let made = records::suite();
    let reader = Reader::of(&made.page());
    let links: Vec<String> =
        reader.ask("[...document.querySelectorAll('a[href$=\"report.html\"]')].map((link) => link.href)");
    assert!(links.len() >= 4, "{links:?}");
    for link in &links {
        let file = link.strip_prefix("file://").unwrap();
        assert!(std::path::Path::new(file).is_file(), "{link}");
    }
    assert!(
        reader.ask::<bool>("document.querySelector('header .tiles').getBoundingClientRect().bottom < 720")
    );
    assert!(!reader.ask::<bool>("document.querySelector('.rows details p').checkVisibility()"));
    reader.unfold(&["runs"]);
    reader.click("#runs tbody a");
    reader.until(
        "document.querySelector('h1')?.textContent === 'primary-isolation-7: PASS, with a split brain'",
    );
}
