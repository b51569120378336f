//! The section with a drawing of each fault: the machines by site, the cut links, who led, and which places could write.

mod drawing;
mod scene;

use maud::{Html, html};

use super::document::RunData;
use netsplit_history::History;

/// A scenario can repeat its faults all night.
const MOST_DRAWINGS: usize = 4;

/// Returns `None` if no fault hit a link between hosts, or a site.
pub(super) fn section(run: &RunData<'_>) -> Option<Html> {
    let zero = run.zero?;
    let history = History::of(run.ordered, zero);
    let (scenes, more) = scene::scenes(&history, zero, MOST_DRAWINGS);
    scenes.first()?;
    Some(html! {
        div.partitions {
            @for scene in &scenes {
                figure {
                    (drawing::drawing(scene))
                    figcaption {
                        b { (scene.title) }
                        ul { @for line in &scene.lines { li { (line) } } }
                    }
                }
            }
        }
        @if more > 0 { p.quiet { (more) " later faults have no drawing." } }
    })
}
