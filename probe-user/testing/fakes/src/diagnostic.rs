//! Errors in files, as people see them.

/// Draws a diagnostic as people see it, without colour, 100 columns wide.
pub fn drawn(diagnostic: &dyn miette::Diagnostic) -> String {
    let handler = miette::GraphicalReportHandler::new_themed(miette::GraphicalTheme::unicode_nocolor())
        .with_width(100)
        .with_links(false);
    let mut drawing = String::new();
    // Writing to a String cannot fail.
    let _ = handler.render_report(&mut drawing, diagnostic);
    drawing.lines().map(str::trim_end).collect::<Vec<_>>().join("\n")
}
