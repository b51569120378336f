//! The small pictures of a suite's runs.

use maud::{Markup, html};

use super::run::Run;
use crate::document::Text;
use netsplit_judge::record::Metrics;

const WIDTH: f64 = 240.0;

/// A phase of a run. Each kind of phase has its own strip.
struct Phase {
    class: &'static str,
    words: &'static str,
    from_s: f64,
    to_s: f64,
    /// The number of its strip from the top; there are three.
    strip: u8,
}

/// Returns the phases of a run. Leaves out phases without a known end; the run's own page has the details.
fn phases(metrics: &Metrics) -> Vec<Phase> {
    let phase = |class, words, from: Option<f64>, to: Option<f64>, strip| {
        let (from_s, to_s) = from.zip(to)?;
        (to_s > from_s).then_some(Phase { class, words, from_s: from_s.max(0.0), to_s, strip })
    };
    let windows = metrics.two_writable_primaries.iter().flatten();
    let windows =
        windows.map(|one| phase("alarm", "two nodes writable", Some(one.from_s), Some(one.to_s), 2));
    [
        phase("bad", "no writes", metrics.writes_stopped_s, metrics.writes_back_s, 0),
        phase("odd", "no leader", metrics.leader_lost_s, metrics.new_leader_s, 1),
    ]
    .into_iter()
    .chain(windows)
    .flatten()
    .collect()
}

/// Draws each valid run that has a phase. All pictures have the same scale.
pub(super) fn drawing(runs: &[Run<'_>]) -> Option<Markup> {
    let mut pictures = Vec::new();
    for run in runs.iter().filter(|run| !run.is_invalid()) {
        let phases = run.record.metrics.as_ref().map(phases).unwrap_or_default();
        if !phases.is_empty() {
            pictures.push((
                Text::from(run.record.directory.as_ref().unwrap_or(&run.row.id)).link(run.link()),
                phases,
            ));
        }
    }
    let ends = pictures.iter().flat_map(|(_, phases)| phases).map(|phase| phase.to_s);
    let scale_s = ends.reduce(f64::max)?.max(1.0);
    Some(html! {
        p.quiet {
            "The pictures begin at each run's first packet hit, or action, and are " (format!("{scale_s:.0}")) " s wide: "
            "the upper strip is when clients could not write, the middle one when no node led, the lower one when two nodes were writable."
        }
        dl.small-pictures { @for (name, phases) in &pictures { dt { (name) } dd { (picture(phases, scale_s)) } } }
    })
}

/// The whole width stands for `scale_s`. The text beside the picture says the same.
fn picture(phases: &[Phase], scale_s: f64) -> Markup {
    let x = |at_s: f64| at_s / scale_s * WIDTH;
    let words: Vec<_> =
        phases.iter().map(|phase| format!("{} {:.1} s", phase.words, phase.to_s - phase.from_s)).collect();
    html! {
        svg.small viewBox={ "0 0 " (WIDTH) " 18" } preserveAspectRatio="none" aria-hidden="true" {
            rect.bed width=(WIDTH) height="18" {}
            @for phase in phases {
                g class={ "span " (phase.class) } {
                    rect x=(format!("{:.1}", x(phase.from_s))) y=(f64::from(phase.strip) * 6.0)
                        width=(format!("{:.1}", x(phase.to_s - phase.from_s).max(1.0))) height="6" {}
                }
            }
        }
        (words.join(", "))
    }
}
