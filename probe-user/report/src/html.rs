// TEMPORARY: this goes when no result writes a format itself.
use maud::{Markup, html};
use netsplit_model::events::Environment;
pub(crate) fn facts(_: &Environment) -> Markup {
    html! {}
}
pub(crate) fn signature(_: &[Environment]) -> Markup {
    html! {}
}
pub(crate) fn table_of_facts(_: &[(String, String)]) -> Markup {
    html! {}
}
