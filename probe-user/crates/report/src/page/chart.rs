//! The picture: lanes over time, as SVG. The script adapts it to the screen's width and to the zoom. So each position on the time
//! axis is also stored in seconds (`data-f`, `data-t`).

use std::collections::BTreeSet;

use maud::{Html, ToHtml, html};

use super::plot::{Axis, HEIGHT as PLOT, plot};
use crate::{
    Tone,
    lanes::{Band, BandKind, Lane, Lanes, Mark, Plot, Span},
    timeline::signed,
};
use netsplit_protocol::events::State;

/// A picture of one run, or of several below each other.
pub(crate) struct Chart<'a> {
    /// Its anchor for links; unique in its page.
    pub(crate) id: &'a str,
    /// Its description for screen readers.
    pub(crate) label: &'a str,
    /// The meaning of second 0, for the note below the picture.
    pub(crate) zero: &'a str,
    pub(crate) panels: &'a [Panel],
}

/// All or some lanes of one run. Second 0 is at the same position in all panels.
#[derive(Clone, Debug, Default)]
pub(crate) struct Panel {
    /// Its title, if there are several panels.
    pub(crate) title: Option<String>,
    pub(crate) lanes: Lanes,
    /// The address of the page with its events; empty for the same page.
    pub(crate) events_in: String,
    /// Moments that links can lead to, such as those that decided expectations.
    pub(crate) pins: Vec<Pin>,
}

#[derive(Clone, Debug)]
pub(crate) struct Pin {
    /// Its anchor for links; unique in its page.
    pub(crate) id: String,
    pub(crate) at_s: f64,
    pub(crate) words: String,
}

const WIDTH: f64 = 1100.0;
const SMALL_WIDTH: f64 = 620.0;
const LEFT: f64 = 150.0;
const RIGHT: f64 = 1090.0;
/// Half of the widest label on the axis.
const HALF_A_LABEL: f64 = 24.0;
const AXIS: f64 = 26.0;
const TITLE: f64 = 26.0;
const GROUP: f64 = 22.0;
const SPAN: f64 = 18.0;
const GAP: f64 = 4.0;
/// The approximate width of a letter in a span; an alarm's text is bold and in capitals.
const LETTER: f64 = 6.4;
const BOLD: f64 = 7.2;
const SHOUTED: f64 = 9.2;

/// Returns the picture with its buttons, its key, and the area for details.
pub(crate) fn chart(chart: &Chart<'_>) -> Html {
    let panels = chart.panels;
    let from_s = panels.iter().map(|panel| panel.lanes.from_s).fold(f64::INFINITY, f64::min);
    let to_s = panels.iter().map(|panel| panel.lanes.to_s).fold(f64::NEG_INFINITY, f64::max);
    let empty = panels.iter().all(|panel| panel.lanes.rows.is_empty());
    if empty || !from_s.is_finite() {
        return html! { p { "Nothing was recorded that could be drawn." } };
    }
    // Leave some room on both sides, so that even a very short run has an axis.
    let margin = ((to_s - from_s) * 0.01).max(0.05);
    let axis = Axis { from_s: from_s - margin, to_s: to_s + margin, left: LEFT, right: RIGHT };
    let mut top = AXIS;
    let drawn: Vec<Html> = panels.iter().map(|one| panel(one, axis, &mut top)).collect();
    let height = top + 6.0;
    html! {
        figure.chart id=(chart.id) data-from=(axis.from_s) data-to=(axis.to_s) data-left=(LEFT) data-height=(height) {
            div.scroll role="region" aria-label=(chart.label) tabindex="0" {
                svg viewBox={ "0 0 " (WIDTH) " " (height) } width=(WIDTH) height=(height) role="group" aria-label=(chart.label) {
                    g.axis { (ticks(axis, height)) }
                    @for one in &drawn { (one) }
                    g.cursor aria-hidden="true" {
                        line y1=(AXIS) y2=(height) {}
                        text y="10" {}
                    }
                }
            }
            div.controls {
                div.tools role="toolbar" aria-label="Zoom and pan" {
                    button type="button" data-do="in" { "Zoom in" }
                    button type="button" data-do="out" { "Zoom out" }
                    button type="button" data-do="earlier" { "Earlier" }
                    button type="button" data-do="later" { "Later" }
                    button type="button" data-do="reset" { "Whole run" }
                    output.range {}
                }
                p.detail { "Point at a part of the picture, or go there with Tab and the arrow keys, to see here what it is, when it began and ended, and its event." }
            }
            figcaption {
                (key(panels))
                p { (chart.zero) " Keys in the picture: arrows go from one part to the next, " kbd { "+" } " and " kbd { "-" } " zoom, "
                    kbd { "Shift" } " and an arrow pan, " kbd { "0" } " shows the whole run, " kbd { "Enter" } " goes to the event. With a mouse: "
                    kbd { "Ctrl" } " and the wheel zoom, dragging pans." }
            }
        }
    }
}

/// Returns a few lanes without buttons, as a link to the section with all. `None` if there are none.
pub(crate) fn small_chart(lanes: &Lanes, section: &str) -> Option<Html> {
    lanes.rows.first()?;
    let axis = Axis { from_s: lanes.from_s, to_s: lanes.to_s + 0.05, left: LEFT, right: SMALL_WIDTH - 4.0 };
    let (panel, mut top, mut rows) = (Panel::default(), AXIS, Vec::new());
    for lane in &lanes.rows {
        rows.push(row(&panel, lane, None, axis, top));
        top += SPAN + 2.0 * GAP;
    }
    let label = "The faults, the writes and the leader over time; the timeline says the same";
    Some(html! {
        figure.main-lanes {
            svg viewBox={ "0 0 " (SMALL_WIDTH) " " (top) } role="img" aria-label=(label) {
                g.axis { (ticks(axis, top)) }
                @for one in &rows { (one) }
            }
            figcaption { "Red is harm. " a href={ "#" (section) } { "All lanes" } }
        }
    })
}

fn ticks(axis: Axis, height: f64) -> Html {
    html! {
        @for at_s in axis.ticks() {
            @let x = format!("{:.1}", axis.x(at_s));
            // The last label must not extend beyond the picture.
            @let last = axis.x(at_s) > axis.right - HALF_A_LABEL;
            line x1=(x) x2=(x) y1=(AXIS - 5.0) y2=(height) {}
            @if last { text x=(axis.right) y=(AXIS - 9.0) text-anchor="end" { (axis.label(at_s)) } }
            @else { text x=(x) y=(AXIS - 9.0) text-anchor="middle" { (axis.label(at_s)) } }
        }
    }
}

fn panel(panel: &Panel, axis: Axis, top: &mut f64) -> Html {
    let begin = *top;
    if panel.title.is_some() {
        *top += TITLE;
    }
    let mut group = None;
    let mut rows = Vec::new();
    for lane in &panel.lanes.rows {
        let heading = (group != Some(&lane.group)).then_some(lane.group.as_str());
        if heading.is_some() {
            *top += GROUP;
        }
        group = Some(&lane.group);
        rows.push(row(panel, lane, heading, axis, *top));
        *top += height_of(lane) + GAP;
    }
    *top += GAP;
    let (from, until) = (begin, *top - GAP);
    html! {
        g.panel {
            @for one in &panel.lanes.bands { (band(one, axis, from, until)) }
            @if let Some(title) = &panel.title { text.panel-title x="4" y=(begin + TITLE - 8.0) { (title) } }
            @for one in &rows { (one) }
            @for one in &panel.lanes.bands { (edges(one, axis, from, until)) }
            @for pin in &panel.pins {
                g.pin id=(pin.id) data-x=(format!("{:.3}", pin.at_s)) transform=(format!("translate({:.1} 0)", axis.x(pin.at_s))) {
                    line y1=(from) y2=(until) {}
                    text x="6" y=(AXIS + 12.0) { (pin.words) }
                }
            }
        }
    }
}

fn height_of(lane: &Lane) -> f64 {
    if matches!(lane.plot, Plot::None) { SPAN } else { SPAN + PLOT + 2.0 }
}

fn row(panel: &Panel, lane: &Lane, heading: Option<&str>, axis: Axis, top: f64) -> Html {
    let words = format!("{}, {}", lane.group, lane.name);
    html! {
        @if let Some(heading) = heading { text.group x="4" y=(top - 6.0) { (shortened(heading, 60)) } }
        g.lane role="list" aria-label=(words) {
            text.name x="12" y=(top + 13.0) { (shortened(&lane.name, 21)) }
            rect.bed x=(axis.left) y=(top) width=(axis.right - axis.left) height=(height_of(lane)) {}
            (plot(&lane.plot, axis, top + height_of(lane)))
            @for one in &lane.spans { (span(panel, &words, one, axis, top)) }
            @for one in &lane.marks { (mark(panel, &words, one, axis, top)) }
        }
    }
}

fn span(panel: &Panel, lane: &str, span: &Span, axis: Axis, top: f64) -> Html {
    let (left, right) = (axis.x(span.from_s), axis.x(span.to_s));
    let width = (right - left).max(2.0);
    let letter = match span.state {
        State::Alarm => SHOUTED,
        State::Cut => BOLD,
        _ => LETTER,
    };
    let detail = format!(
        "{lane}: {}, from {} s to {} s ({:.1} s)",
        span.words,
        signed(span.from_s),
        signed(span.to_s),
        (span.to_s - span.from_s).max(0.0)
    );
    html! {
        g role="listitem" {
            a class={ "part span " (span.state.class()) } href=[address(panel, span.line)]
                data-f=(format!("{:.3}", span.from_s)) data-t=(format!("{:.3}", span.to_s)) data-words=(span.words) data-letter=(letter) {
                title { (detail) }
                rect x=(format!("{left:.1}")) y=(top) width=(format!("{width:.1}")) height=(SPAN) {}
                text x=(format!("{:.1}", left + 8.0)) y=(top + 13.0) { (fitting(&span.words, width, letter)) }
            }
        }
    }
}

fn mark(panel: &Panel, lane: &str, mark: &Mark, axis: Axis, top: f64) -> Html {
    let (class, path) = match mark.tone {
        Tone::Bad => ("bad", "M-5 -4H5L0 5Z"),
        Tone::Good => ("good", "M-5 5H5L0 -4Z"),
        Tone::Change => ("change", "M0 -6L5 0L0 6L-5 0Z"),
        Tone::Alarm => ("alarm", "M-6 -6H6V6H-6Z"),
        Tone::Cut => ("cut", "M-5 -5L5 5M5 -5L-5 5"),
        Tone::Step => ("step", "M-3 -3H3V3H-3Z"),
    };
    html! {
        g role="listitem" {
            a class={ "part mark " (class) } href=[address(panel, mark.line)] data-x=(format!("{:.3}", mark.at_s))
                transform=(format!("translate({:.1} {})", axis.x(mark.at_s), top + SPAN)) data-y=(top + SPAN) {
                title { (lane) ": " (mark.words) ", at " (signed(mark.at_s)) " s" }
                path d=(path) {}
                @if mark.tone == Tone::Alarm { text y="4" text-anchor="middle" { "‼" } }
            }
        }
    }
}

fn address(panel: &Panel, line: Option<usize>) -> Option<String> {
    line.map(|line| format!("{}#event-{line}", panel.events_in))
}

fn band(band: &Band, axis: Axis, top: f64, bottom: f64) -> Html {
    let (left, right) = (axis.x(band.from_s), axis.x(band.to_s));
    html! {
        rect class={ "band " (band.kind.class()) } data-f=(format!("{:.3}", band.from_s)) data-t=(format!("{:.3}", band.to_s))
            x=(format!("{left:.1}")) y=(top) width=(format!("{:.1}", (right - left).max(1.0))) height=(bottom - top) {
            title { (band.words) ", from " (signed(band.from_s)) " s to " (signed(band.to_s)) " s" }
        }
    }
}

/// Draws the two ends of a band on top of everything.
fn edges(band: &Band, axis: Axis, top: f64, bottom: f64) -> Html {
    html! {
        @for at_s in [band.from_s, band.to_s] {
            g class={ "edge " (band.kind.class()) } data-x=(format!("{at_s:.3}")) transform=(format!("translate({:.1} 0)", axis.x(at_s))) {
                line y1=(top) y2=(bottom) {}
            }
        }
    }
}

/// Shortens a span's text to fit into it; empty if not enough would remain.
fn fitting(words: &str, width: f64, letter: f64) -> String {
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "a few hundred letters at most"
    )]
    let room = ((width - 12.0) / letter).max(0.0) as usize;
    if words.chars().count() <= room || room >= 5 { shortened(words, room) } else { String::new() }
}

/// Shortens a text to `most` characters.
pub(crate) fn shortened(words: &str, most: usize) -> String {
    if words.chars().count() <= most {
        return words.to_owned();
    }
    words.chars().take(most.saturating_sub(1)).chain(['…']).collect()
}

/// Explains the colours and patterns that the picture uses.
fn key(panels: &[Panel]) -> Html {
    let lanes: Vec<&Lane> = panels.iter().flat_map(|panel| &panel.lanes.rows).collect();
    let has_writes = lanes.iter().any(|lane| matches!(lane.plot, Plot::Writes(_)));
    let has_marks = lanes.iter().any(|lane| !lane.marks.is_empty());
    html! {
        ul.key aria-label="What the colours and patterns mean" {
            (key_of_states(panels, &lanes))
            @if has_writes {
                @for (class, meaning) in [("acknowledged", "writes acknowledged"), ("failed", "writes failed"), ("unknown", "writes with an unknown result")] {
                    (key_entry(&html! { path class={ "bar " (class) } d="M0 14V0H26V14Z" {} }, meaning))
                }
            }
            (key_of_band(panels, BandKind::Cut, "over all lanes: a cut was in force"))
            (key_of_band(panels, BandKind::Alarm, "over all lanes: two nodes were writable"))
            @if has_marks {
                @for (mark, meaning) in [(Tone::Bad, "worse"), (Tone::Good, "better"), (Tone::Change, "another state")] {
                    li { span aria-hidden="true" { (mark.symbol()) } " " (meaning) }
                }
            }
        }
    }
}

fn key_of_states(panels: &[Panel], lanes: &[&Lane]) -> Html {
    let spans = lanes.iter().flat_map(|lane| &lane.spans);
    let used: BTreeSet<&str> = spans.map(|span| span.state.class()).collect();
    let drawn = panels.iter().find(|panel| !panel.lanes.rows.is_empty());
    let system = drawn.map_or_default(|panel| panel.lanes.system);
    html! {
        @for state in State::ALL.iter().filter(|state| used.contains(state.class())) {
            (key_entry(&html! { g class={ "span " (state.class()) } { rect width="26" height="14" {} } }, state.meaning_on(system)))
        }
    }
}

fn key_of_band(panels: &[Panel], kind: BandKind, meaning: &str) -> Html {
    let is_used = panels.iter().flat_map(|panel| &panel.lanes.bands).any(|band| band.kind == kind);
    html! {
        @if is_used { (key_entry(&html! { rect class={ "band " (kind.class()) } width="26" height="14" {} }, meaning)) }
    }
}

fn key_entry(sample: &Html, meaning: impl ToHtml) -> Html {
    html! { li { svg width="26" height="14" aria-hidden="true" { (sample) } (meaning) } }
}

/// Defines the patterns of the spans, once for each page, so that colour is not the only difference.
pub(super) fn patterns() -> Html {
    html! {
        svg.patterns width="0" height="0" aria-hidden="true" focusable="false" {
            defs {
                pattern id="hatch-bad" width="7" height="7" patternUnits="userSpaceOnUse" patternTransform="rotate(45)" {
                    rect width="7" height="7" {} line y2="7" {}
                }
                pattern id="hatch-odd" width="6" height="6" patternUnits="userSpaceOnUse" {
                    rect width="6" height="6" {} circle cx="3" cy="3" r="1" {}
                }
                pattern id="hatch-alarm" width="10" height="10" patternUnits="userSpaceOnUse" patternTransform="rotate(-45)" {
                    rect width="10" height="10" {} line y2="10" {}
                }
            }
        }
    }
}
