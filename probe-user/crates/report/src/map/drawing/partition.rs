//! The small drawing of one cut.

use maud::{Html, html};

use super::{
    geometry::{Area, LABEL, Point, frame, number, on_ring, whole, width_of},
    in_ring_order, machines,
};
use crate::{map::grade::Grade, page::shortened};
use netsplit_run::map::{CutResult, End, Flow, Layout, Shape};

/// Draws each machine, and the links or the flow that a cut stops. The grade gives the colour.
pub(in crate::map) fn partition(layout: &Layout, cut: &CutResult, grade: Grade) -> Html {
    html! { div class={ "sketch " (grade.class()) } { (Sketch::of(layout, cut).draw()) } }
}

struct Sketch<'s> {
    layout: &'s Layout,
    cut: &'s CutResult,
    flow: Option<Flow>,
    /// The machines and the ends of the flow, in their order around the ring.
    ends: Vec<End>,
}

impl<'s> Sketch<'s> {
    fn of(layout: &'s Layout, cut: &'s CutResult) -> Self {
        let flow = if let Shape::Flow(flow, _) = cut.shape { Some(flow) } else { None };
        let ends_of_flow = flow.iter().flat_map(|flow| [flow.from, flow.to]);
        let ends = in_ring_order(layout, machines(layout).chain(ends_of_flow));
        Self { layout, cut, flow, ends }
    }

    fn draw(&self) -> Html {
        let severed = self.severed();
        let areas: Vec<_> = self.ends.iter().map(|end| self.area(*end)).collect();
        let (frame, width) = frame(&areas, 6.0);
        html! {
            svg viewBox=(frame) width=(whole(0.85 * width)) role="img" aria-label=(self.cut.title) {
                @for (one, other) in self.layout.links().into_iter().map(ends_of_link) {
                    @if !severed.contains(&(one, other)) && !severed.contains(&(other, one)) { (self.line("whole", one, other)) }
                }
                @for (one, other) in &severed { (self.line("severed", *one, *other)) }
                @for (one, other) in &severed {
                    @let middle = self.centre(*one).towards(self.centre(*other), 0.5);
                    text.scissors x=(whole(middle.x)) y=(whole(middle.y + 6.0)) { "✂" }
                }
                @if let Some(flow) = self.flow && flow.is_on_lo() {
                    @let Point { x, y } = self.centre(flow.to);
                    text.scissors x=(whole(x)) y=(whole(y + if y > 1.0 { -16.0 } else { 29.0 })) { "✂ lo" }
                }
                @for (end, area) in self.ends.iter().zip(areas) {
                    @let is_hit = self.flow.is_some_and(|flow| flow.to == *end);
                    (area.rect(if is_hit { "box hit" } else { "box" }, 6))
                    text.names x=(whole(area.centre.x)) y=(whole(area.centre.y + 4.0)) { (self.name(*end)) }
                }
            }
        }
    }

    /// Returns the pairs of ends between which the cut stops packets.
    fn severed(&self) -> Vec<(End, End)> {
        let mut pairs: Vec<_> = self.cut.shape.links(self.layout).into_iter().map(ends_of_link).collect();
        let Some(flow) = self.flow else { return pairs };
        for &end in &self.ends {
            if end != flow.to && (flow.from == End::Everyone || end == flow.from) {
                pairs.push((end, flow.to));
            }
        }
        pairs
    }

    fn centre(&self, end: End) -> Point {
        let radius = (number(self.ends.len()) * 12.5).max(62.0);
        let index = self.ends.iter().position(|other| *other == end).unwrap_or_default();
        on_ring(index, self.ends.len(), (radius * 1.3, radius))
    }

    fn area(&self, end: End) -> Area {
        Area { centre: self.centre(end), width: width_of(&self.name(end)) * 0.85, height: LABEL }
    }

    fn name(&self, end: End) -> String {
        let End::Machine(index) = end else { return self.layout.end_in_words(end) };
        let machine = &self.layout.0[index];
        let label = self.layout.label_among(index, &self.cut.shape.links(self.layout));
        // There is no room for tags. The large drawing has them beside the machine's name.
        let role = label.split(" (").next().unwrap_or_default();
        match &machine.site {
            Some(site) => format!("{role} {site}"),
            None if role != label => format!("{role} {}", shortened(&machine.name, 8)),
            None => label,
        }
    }

    fn line(&self, class: &str, one: End, other: End) -> Html {
        html! { polyline class=(class) points={ (self.centre(one).text()) " " (self.centre(other).text()) } {} }
    }
}

fn ends_of_link((one, other): (usize, usize)) -> (End, End) {
    (End::Machine(one), End::Machine(other))
}
