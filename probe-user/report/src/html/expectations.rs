//! The expectations and observations, each with a link to the moment that decided.

use maud::{Markup, html};

use super::{RunData, line_link, pin};
use crate::{page::table, timeline::signed, verdict::expectation_sign};
use netsplit_judge::scenario::ExpectationVerdict;

pub(super) fn section(run: &RunData<'_>) -> Markup {
    let all = &run.result.expectations;
    if all.is_empty() {
        return html! { p { "There are no expectations." } };
    }
    let rows = html! {
        @for (index, one) in all.iter().enumerate() {
            @let (symbol, tone) = expectation_sign(one.verdict);
            @let word = match one.verdict {
                ExpectationVerdict::Pass => "met",
                ExpectationVerdict::Fail => "not met",
                ExpectationVerdict::Error => "not judged",
            };
            tr {
                th scope="row" { (one.name) }
                td class={ "nowrap " (tone.class()) } { span aria-hidden="true" { (symbol) " " } (word) }
                td { (one.expected) }
                td { (one.observed) }
                td.n { @if let Some(at_s) = one.at_s {
                    a href={ "#" (pin(index)) } data-pin=(pin(index)) aria-label={ "Show the moment in the picture: " (signed(at_s)) " s" } { (signed(at_s)) " s" }
                } @else { "–" } }
                td {
                    @if let Some(event) = one.at_s.and_then(|at_s| run.at(at_s)) {
                        (event.kind_in_words())
                        @if let Some(line) = event.line { ", " (line_link(line)) }
                    } @else { "–" }
                }
            }
        }
    };
    html! {
        p.quiet { "Point at a time under «Decided at» to mark it in the picture; click it to go there." }
        (table("Expectations", &["Expectation", "Verdict", "Expected", "Observed", ">Decided at", "By the event"], &rows))
    }
}
