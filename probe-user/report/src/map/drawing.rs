//! The drawings of a map: all machines with their flows, and one cut.

use std::f64::consts::TAU;

use maud::{Markup, html};

use super::{cell, summary::FlowRow};
use netsplit_judge::map::{CutResult, End, Layout, MachineRole, Shape};

/// The width of a character, and the height of a label, in pixels.
const CHARACTER: f64 = 7.9;
const LABEL: f64 = 22.0;

/// The height of a box without its labels.
const HEAD: f64 = 52.0;

/// A curve is drawn as this many straight parts.
const STEPS: u8 = 60;

#[derive(Clone, Copy, Debug, Default)]
struct Point {
    x: f64,
    y: f64,
}

/// A rectangle by its centre.
#[derive(Clone, Copy, Debug, Default)]
struct Area {
    centre: Point,
    width: f64,
    height: f64,
}

impl Point {
    fn towards(self, other: Self, share: f64) -> Self {
        Self { x: self.x + (other.x - self.x) * share, y: self.y + (other.y - self.y) * share }
    }

    fn distance(self, other: Self) -> f64 {
        (other.x - self.x).hypot(other.y - self.y)
    }

    /// Returns this point moved sideways, at a right angle to the way from `from` to `to`.
    fn aside(self, (from, to): (Self, Self), by: f64) -> Self {
        let length = from.distance(to).max(f64::EPSILON);
        Self { x: self.x - (to.y - from.y) / length * by, y: self.y + (to.x - from.x) / length * by }
    }

    fn text(self) -> String {
        format!("{:.1},{:.1}", self.x, self.y)
    }
}

impl Area {
    fn left(self) -> f64 {
        self.centre.x - self.width / 2.0
    }

    fn top(self) -> f64 {
        self.centre.y - self.height / 2.0
    }

    /// Returns the area that both have, if each is larger by `margin`.
    fn overlap(self, other: Self, margin: f64) -> f64 {
        let across = f64::midpoint(self.width, other.width) + margin - (self.centre.x - other.centre.x).abs();
        let down = f64::midpoint(self.height, other.height) + margin - (self.centre.y - other.centre.y).abs();
        across.max(0.0) * down.max(0.0)
    }

    fn rect(self, class: &str, radius: u8) -> Markup {
        html! { rect class=(class) x=(whole(self.left())) y=(whole(self.top())) width=(whole(self.width)) height=(whole(self.height)) rx=(radius) {} }
    }
}

fn whole(number: f64) -> String {
    format!("{number:.0}")
}

fn number(count: usize) -> f64 {
    u16::try_from(count).map_or(f64::from(u16::MAX), f64::from)
}

fn width_of(text: &str) -> f64 {
    number(text.chars().count()) * CHARACTER + 21.0
}

/// Returns the place of one of `count` things on an ellipse. The first is on the left, and the others follow clockwise.
fn on_ring(index: usize, count: usize, (across, down): (f64, f64)) -> Point {
    // Three things stand on a level base.
    let first = if count == 3 { 5.0 / 12.0 } else { 0.5 };
    let angle = TAU * (first + number(index) / number(count));
    Point { x: across * angle.cos(), y: down * angle.sin() }
}

/// Returns the order around a ring: the leader, then the clients' way in, the other nodes, and what the nodes depend on.
fn order(layout: &Layout, end: End) -> (u8, End) {
    let rank = match end {
        End::Machine(place) => match layout.0[place].role {
            MachineRole::Leader => 0,
            MachineRole::Proxy => 2,
            MachineRole::Store => 4,
            _ => 3,
        },
        End::Client | End::Everyone => 1,
        End::Outside(_) => 5,
    };
    (rank, end)
}

/// Returns the `viewBox` around these areas, with its width.
fn frame(areas: &[Area], margin: f64) -> (String, f64) {
    let least = |of: fn(&Area) -> f64| areas.iter().map(of).fold(f64::INFINITY, f64::min) - margin;
    let (left, top) = (least(|it| it.left()), least(|it| it.top()));
    let (right, bottom) = (-least(|it| -it.left() - it.width), -least(|it| -it.top() - it.height));
    (format!("{left:.0} {top:.0} {:.0} {:.0}", right - left, bottom - top), right - left)
}

/// Interchangeable machines, the clients, or a server outside the inventory.
struct Group<'g> {
    end: End,
    title: String,
    names: String,
    count: usize,
    /// The flows that no arrow shows, each with its label.
    own: Vec<(&'g FlowRow<'g>, String)>,
    area: Area,
}

fn group_of(layout: &Layout, end: End) -> End {
    if let End::Machine(place) = end { End::Machine(layout.class(place)) } else { end }
}

fn label(row: &FlowRow<'_>, from: &str) -> String {
    let (sign, port) = (cell::worst(&row.cuts).sign(), row.flow.port_in_words());
    match cell::headline(&row.cuts) {
        "" => format!("{sign} {from}{port}"),
        harm => format!("{sign} {from}{port}: {harm}"),
    }
}

fn groups<'g>(layout: &Layout, flows: &'g [FlowRow<'g>]) -> Vec<Group<'g>> {
    let of_flows =
        flows.iter().flat_map(|row| [row.flow.from, row.flow.to]).filter(|end| *end != End::Everyone);
    let mut ends: Vec<_> =
        (0..layout.0.len()).map(End::Machine).chain(of_flows).map(|end| group_of(layout, end)).collect();
    ends.sort_by_key(|end| order(layout, *end));
    ends.dedup();
    let count = number(ends.len());
    let radii = ((count * 75.0).max(390.0), (count * 52.0).max(200.0));
    let group = |(index, end): (usize, &End)| {
        let members = (0..layout.0.len()).filter(|place| group_of(layout, End::Machine(*place)) == *end);
        let names: Vec<_> = members.map(|place| layout.0[place].name.as_str()).collect();
        let mut own = Vec::new();
        for row in flows.iter().filter(|row| group_of(layout, row.flow.to) == *end) {
            match row.flow.from {
                End::Everyone => own.push((row, label(row, "everyone → "))),
                _ if row.flow.is_on_lo() => own.push((row, label(row, "itself → "))),
                from if group_of(layout, from) == *end => own.push((row, label(row, "each other → "))),
                _ => {}
            }
        }
        own.sort_by_key(|(row, _)| (row.flow.port, row.flow.from));
        let title = match names.len() {
            0 | 1 => layout.end_in_words(*end),
            count => format!("{count} × {}", layout.end_in_words(*end)),
        };
        let (count, names) = (names.len(), crate::page::shortened(&names.join(", "), 34));
        let widths = own
            .iter()
            .map(|(_, label)| width_of(label) + 20.0)
            .chain([width_of(&title) * 1.25, width_of(&names)]);
        let area = Area {
            centre: on_ring(index, ends.len(), radii),
            width: widths.fold(150.0, f64::max),
            height: HEAD + number(own.len()) * (LABEL + 4.0) + 4.0,
        };
        Group { end: *end, title, names, count, own, area }
    };
    ends.iter().enumerate().map(group).collect()
}

/// Returns the points of a curve from the edge of one box to that of another. `offset` moves it sideways.
fn curve(from: Area, to: Area, line: (Point, Point), offset: f64) -> Vec<Point> {
    let [start, end] = [from, to].map(|area| area.centre.aside(line, offset * 12.0));
    let control = start.towards(end, 0.5).aside(line, offset * 56.0);
    let at = |step: u8| {
        let share = f64::from(step) / f64::from(STEPS);
        start.towards(control, share).towards(control.towards(end, share), share)
    };
    let is_outside = |centre: &Point| {
        let dot = Area { centre: *centre, ..Area::default() };
        from.overlap(dot, 2.0) + to.overlap(dot, 2.0) <= 0.0
    };
    (0..=STEPS).map(at).filter(is_outside).collect()
}

/// Returns a line with a head at its last point.
fn arrow(points: &[Point], class: &str) -> Markup {
    let [.., before, tip] = *points else { return html! {} };
    let base = tip.towards(before, 12.0 / tip.distance(before).max(f64::EPSILON));
    let head = [tip, base.aside((before, tip), 6.0), base.aside((before, tip), -6.0)];
    let shaft = points.iter().copied().filter(|point| point.distance(tip) > 12.0).chain([base]);
    html! {
        g class={ "arrow " (class) } {
            polyline points=(shaft.map(Point::text).collect::<Vec<_>>().join(" ")) {}
            polygon points=(head.map(Point::text).join(" ")) {}
        }
    }
}

/// Returns a label that links to the flow's row in the table.
fn pill(row: &FlowRow<'_>, text: &str, area: Area) -> Markup {
    html! {
        a class={ "pill " (cell::worst(&row.cuts).class()) } href={ "#" (row.cuts[0].id) } aria-label=(row.title()) {
            title { (row.title()) }
            (area.rect("", 11))
            text x=(whole(area.left() + 9.0)) y=(whole(area.centre.y + 4.5)) { (text) }
        }
    }
}

/// Draws the machines with their flows. Interchangeable machines share a box.
pub(super) fn overview(layout: &Layout, flows: &[FlowRow<'_>]) -> Markup {
    let groups = groups(layout, flows);
    let place = |end| groups.iter().position(|group| group.end == group_of(layout, end));
    let between = flows.iter().filter_map(|row| Some((row, place(row.flow.from)?, place(row.flow.to)?)));
    let between: Vec<_> = between.filter(|(_, from, to)| from != to).collect();
    let pair = |&(_, from, to): &(_, usize, usize)| (from.min(to), from.max(to));
    let (mut taken, mut arrows, mut pills) =
        (groups.iter().map(|it| it.area).collect::<Vec<_>>(), Vec::new(), Vec::new());
    for (index, own @ (row, from, to)) in between.iter().enumerate() {
        let beside = |others: &[_]| number(others.iter().filter(|other| pair(other) == pair(own)).count());
        let offset = beside(&between[..index]) - (beside(&between) - 1.0) / 2.0;
        let line = (groups[pair(own).0].area.centre, groups[pair(own).1].area.centre);
        let points = curve(groups[*from].area, groups[*to].area, line, offset);
        let text = label(row, "");
        let at = |centre: &Point| Area { centre: *centre, width: width_of(&text), height: LABEL };
        // A label takes the free place that is nearest to the middle of its arrow.
        let cost = |(step, centre): &(usize, &Point)| {
            let covered: f64 = taken.iter().map(|area| area.overlap(at(centre), 6.0)).sum();
            covered + number(step.abs_diff(points.len() / 2))
        };
        let best = points.iter().enumerate().min_by(|one, other| cost(one).total_cmp(&cost(other)));
        let Some(area) = best.map(|(_, centre)| at(centre)) else { continue };
        taken.push(area);
        arrows.push(arrow(&points, cell::worst(&row.cuts).class()));
        pills.push(pill(row, &text, area));
    }
    let (frame, width) = frame(&taken, 16.0);
    html! {
        svg viewBox=(frame) width=(whole(width)) role="group" aria-label="The machines and their flows" {
            // The worst flows are drawn last, above the others.
            @for arrow in arrows.iter().rev() { (arrow) }
            @for Group { title, names, count, own, area, .. } in &groups {
                @for behind in (1..(*count).min(3)).rev() {
                    @let shift = 5.0 * number(behind);
                    (Area { centre: Point { x: area.centre.x + shift, y: area.centre.y - shift }, ..*area }.rect("box", 8))
                }
                (area.rect("box", 8))
                text.role x=(whole(area.centre.x)) y=(whole(area.top() + if names.is_empty() { 34.0 } else { 24.0 })) { (title) }
                text.names x=(whole(area.centre.x)) y=(whole(area.top() + 42.0)) { (names) }
                @for (index, (row, text)) in own.iter().enumerate() {
                    @let y = area.top() + HEAD + LABEL / 2.0 + number(index) * (LABEL + 4.0);
                    (pill(row, text, Area { centre: Point { y, ..area.centre }, width: area.width - 20.0, height: LABEL }))
                }
            }
            @for pill in pills.iter().rev() { (pill) }
        }
    }
}

/// Draws each machine, and the links or the flow that a cut stops.
pub(super) fn partition(layout: &Layout, cut: &CutResult) -> Markup {
    let flow = if let Shape::Flow(flow, _) = cut.shape { Some(flow) } else { None };
    let mut ends: Vec<_> = (0..layout.0.len()).map(End::Machine).collect();
    ends.extend(flow.iter().flat_map(|flow| [flow.from, flow.to]).filter(|end| *end != End::Everyone));
    ends.sort_by_key(|end| order(layout, *end));
    ends.dedup();
    let radius = (number(ends.len()) * 12.5).max(62.0);
    let at = |end| {
        on_ring(
            ends.iter().position(|own| *own == end).unwrap_or_default(),
            ends.len(),
            (radius * 1.3, radius),
        )
    };
    let name = |end| match end {
        End::Machine(place) => {
            let machine = &layout.0[place];
            let among = layout.label_among(place, &cut.shape.links(layout));
            // There is no room for tags. The large drawing has them beside the machine's name.
            let short = among.split(" (").next().unwrap_or_default();
            match &machine.site {
                Some(site) => format!("{short} {site}"),
                None if short != among => format!("{short} {}", crate::page::shortened(&machine.name, 8)),
                None => among,
            }
        }
        other => layout.end_in_words(other),
    };
    let area = |end| Area { centre: at(end), width: width_of(&name(end)) * 0.85, height: LABEL };
    let mut cut_ends: Vec<_> =
        cut.shape.links(layout).into_iter().map(|(a, b)| (End::Machine(a), End::Machine(b))).collect();
    if let Some(flow) = flow {
        let is_source = |end: &&End| **end != flow.to && (flow.from == End::Everyone || **end == flow.from);
        cut_ends.extend(ends.iter().filter(is_source).map(|from| (*from, flow.to)));
    }
    let line = |class, one, other| html! { polyline class=(class) points={ (at(one).text()) " " (at(other).text()) } {} };
    let (frame, width) = frame(&ends.iter().map(|end| area(*end)).collect::<Vec<_>>(), 6.0);
    html! {
        svg viewBox=(frame) width=(whole(0.85 * width)) role="img" aria-label=(cut.title) {
            @for (one, other) in layout.links().into_iter().map(|(a, b)| (End::Machine(a), End::Machine(b))) {
                @if !cut_ends.contains(&(one, other)) && !cut_ends.contains(&(other, one)) { (line("whole", one, other)) }
            }
            @for (one, other) in &cut_ends { (line("severed", *one, *other)) }
            @for (one, other) in &cut_ends {
                @let middle = at(*one).towards(at(*other), 0.5);
                text.scissors x=(whole(middle.x)) y=(whole(middle.y + 6.0)) { "✂" }
            }
            @if let Some(flow) = flow && flow.is_on_lo() {
                text.scissors x=(whole(at(flow.to).x)) y=(whole(at(flow.to).y + if at(flow.to).y > 1.0 { -16.0 } else { 29.0 })) { "✂ lo" }
            }
            @for end in &ends {
                @let is_hit = flow.is_some_and(|flow| flow.to == *end);
                (area(*end).rect(if is_hit { "box hit" } else { "box" }, 6))
                text.names x=(whole(at(*end).x)) y=(whole(at(*end).y + 4.0)) { (name(*end)) }
            }
        }
    }
}
