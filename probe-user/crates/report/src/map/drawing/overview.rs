//! The drawing of all machines with their flows.

use maud::{Html, html};

use super::{
    geometry::{Area, LABEL, Point, frame, number, on_ring, whole, width_of},
    in_ring_order, machines,
};
use crate::{
    map::{cell, grade::Grade, summary::FlowRow},
    page::shortened,
};
use netsplit_run::map::{End, Layout};

/// The height of a box without its labels, in pixels.
const HEAD: f64 = 52.0;

/// A curve is drawn as this many straight parts.
const STEPS: u8 = 60;

/// Draws the machines with their flows, and the key of the signs.
pub(in crate::map) fn overview(layout: &Layout, flows: &[FlowRow<'_>]) -> Html {
    html! {
        figure.overview {
            div.wide role="region" aria-label="The machines and their flows" tabindex="0" { (picture(layout, flows)) }
            figcaption {
                ul.key { @for grade in Grade::EACH { li { span class={ "grade " (grade.class()) } { (grade.sign()) } (grade.meaning()) } } }
                p { "An arrow points to the port. Each flow has the worst result of the actions that were tried. The next failover is tried by drop." }
            }
        }
    }
}

fn picture(layout: &Layout, flows: &[FlowRow<'_>]) -> Html {
    let groups = groups(layout, flows);
    let mut taken: Vec<_> = groups.iter().map(|group| group.area).collect();
    let (mut arrows, mut pills) = (Vec::new(), Vec::new());
    let routes = routes(layout, flows, &groups);
    for (index, route) in routes.iter().enumerate() {
        let [one, other] = route.pair();
        let line = (groups[one].area.centre, groups[other].area.centre);
        let points = curve(groups[route.from].area, groups[route.to].area, line, offset(&routes, index));
        let text = label(route.row, "");
        let Some(area) = room_for_label(&text, &points, &taken) else { continue };
        taken.push(area);
        arrows.push(arrow(&points, route.row.grade().class()));
        pills.push(pill(route.row, &text, area));
    }
    let (frame, width) = frame(&taken, 16.0);
    html! {
        svg viewBox=(frame) width=(whole(width)) role="group" aria-label="The machines and their flows" {
            // The worst flows are drawn last, above the others.
            @for arrow in arrows.iter().rev() { (arrow) }
            @for group in &groups { (group.draw()) }
            @for pill in pills.iter().rev() { (pill) }
        }
    }
}

/// The box of interchangeable machines, of the clients, or of a server outside the inventory.
struct Group<'g> {
    end: End,
    title: String,
    names: String,
    count: usize,
    /// The flows that no arrow shows, each with its label.
    inner_flows: Vec<(&'g FlowRow<'g>, String)>,
    area: Area,
}

impl<'g> Group<'g> {
    fn new(layout: &Layout, flows: &'g [FlowRow<'g>], end: End, centre: Point) -> Self {
        let members = (0..layout.0.len()).filter(|index| group_of(layout, End::Machine(*index)) == end);
        let names: Vec<_> = members.map(|index| layout.0[index].name.as_str()).collect();
        let count = names.len();
        let names = shortened(&names.join(", "), 34);
        let role = layout.end_in_words(end);
        let title = if count > 1 { format!("{count} × {role}") } else { role };
        let inner_flows = inner_flows(layout, flows, end);
        let mut width = (width_of(&title) * 1.25).max(width_of(&names)).max(150.0);
        for (_, label) in &inner_flows {
            width = width.max(width_of(label) + 20.0);
        }
        let height = HEAD + number(inner_flows.len()) * (LABEL + 4.0) + 4.0;
        Self { end, title, names, count, inner_flows, area: Area { centre, width, height } }
    }

    fn draw(&self) -> Html {
        let Self { title, names, count, inner_flows, area, .. } = self;
        html! {
            @for behind in (1..(*count).min(3)).rev() {
                @let shift = 5.0 * number(behind);
                (Area { centre: Point { x: area.centre.x + shift, y: area.centre.y - shift }, ..*area }.rect("box", 8))
            }
            (area.rect("box", 8))
            text.role x=(whole(area.centre.x)) y=(whole(area.top() + if names.is_empty() { 34.0 } else { 24.0 })) { (title) }
            text.names x=(whole(area.centre.x)) y=(whole(area.top() + 42.0)) { (names) }
            @for (index, (row, text)) in inner_flows.iter().enumerate() {
                @let y = area.top() + HEAD + LABEL / 2.0 + number(index) * (LABEL + 4.0);
                (pill(row, text, Area { centre: Point { y, ..area.centre }, width: area.width - 20.0, height: LABEL }))
            }
        }
    }
}

fn group_of(layout: &Layout, end: End) -> End {
    if let End::Machine(index) = end { End::Machine(layout.class(index)) } else { end }
}

fn groups<'g>(layout: &Layout, flows: &'g [FlowRow<'g>]) -> Vec<Group<'g>> {
    let ends_of_flows = flows.iter().flat_map(|row| [row.flow.from, row.flow.to]);
    let ends = in_ring_order(layout, machines(layout).chain(ends_of_flows).map(|end| group_of(layout, end)));
    let count = number(ends.len());
    let radii = ((count * 75.0).max(390.0), (count * 52.0).max(200.0));
    let mut groups = Vec::new();
    for (index, end) in ends.iter().enumerate() {
        groups.push(Group::new(layout, flows, *end, on_ring(index, ends.len(), radii)));
    }
    groups
}

/// Returns the flows to a group that come from everyone, or from the group itself.
fn inner_flows<'g>(layout: &Layout, flows: &'g [FlowRow<'g>], group: End) -> Vec<(&'g FlowRow<'g>, String)> {
    let mut inner = Vec::new();
    for row in flows.iter().filter(|row| group_of(layout, row.flow.to) == group) {
        let source = match row.flow.from {
            End::Everyone => "everyone → ",
            _ if row.flow.is_on_lo() => "itself → ",
            from if group_of(layout, from) == group => "each other → ",
            _ => continue,
        };
        inner.push((row, label(row, source)));
    }
    inner.sort_by_key(|(row, _)| (row.flow.port, row.flow.from));
    inner
}

/// A flow from one group to another, by their indices.
struct Route<'r> {
    row: &'r FlowRow<'r>,
    from: usize,
    to: usize,
}

impl Route<'_> {
    /// Returns its two groups in the same order for both directions.
    fn pair(&self) -> [usize; 2] {
        [self.from.min(self.to), self.from.max(self.to)]
    }
}

fn routes<'r>(layout: &Layout, flows: &'r [FlowRow<'r>], groups: &[Group<'_>]) -> Vec<Route<'r>> {
    let index_of = |end| groups.iter().position(|group| group.end == group_of(layout, end));
    let mut routes = Vec::new();
    for row in flows {
        if let (Some(from), Some(to)) = (index_of(row.flow.from), index_of(row.flow.to))
            && from != to
        {
            routes.push(Route { row, from, to });
        }
    }
    routes
}

/// Returns how far a route is from the middle of those between the same groups: -1, 0 and 1 for three of them.
fn offset(routes: &[Route<'_>], index: usize) -> f64 {
    let is_parallel = |route: &&Route<'_>| route.pair() == routes[index].pair();
    let earlier = routes[..index].iter().filter(is_parallel).count();
    let all = routes.iter().filter(is_parallel).count();
    number(earlier) - (number(all) - 1.0) / 2.0
}

/// Returns the free area that is nearest to the middle of an arrow.
fn room_for_label(text: &str, arrow: &[Point], taken: &[Area]) -> Option<Area> {
    let mut candidates = Vec::new();
    for (step, centre) in arrow.iter().enumerate() {
        let area = Area { centre: *centre, width: width_of(text), height: LABEL };
        let covered: f64 = taken.iter().map(|other| other.overlap(area, 6.0)).sum();
        candidates.push((covered + number(step.abs_diff(arrow.len() / 2)), area));
    }
    let (_, cheapest) = candidates.into_iter().min_by(|(one, _), (other, _)| one.total_cmp(other))?;
    Some(cheapest)
}

fn label(row: &FlowRow<'_>, from: &str) -> String {
    let (sign, port) = (row.grade().sign(), row.flow.port_in_words());
    match cell::headline(&row.cuts) {
        "" => format!("{sign} {from}{port}"),
        harm => format!("{sign} {from}{port}: {harm}"),
    }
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
fn arrow(points: &[Point], class: &str) -> Html {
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
fn pill(row: &FlowRow<'_>, text: &str, area: Area) -> Html {
    html! {
        a class={ "pill " (row.grade().class()) } href={ "#" (row.cuts[0].id) } aria-label=(row.title()) {
            title { (row.title()) }
            (area.rect("", 11))
            text x=(whole(area.left() + 9.0)) y=(whole(area.centre.y + 4.5)) { (text) }
        }
    }
}
