//! A page of the reference, as Markdown.

use serde_json::Value;

use super::COMMAND;

/// Names that comments have in backticks only because a lint asks for that.
const PRODUCTS: [&str; 5] = ["HAProxy", "ZooKeeper", "PyPI", "ICMPv6", "OpenMetrics"];

pub(super) struct Page {
    /// The name of its file.
    pub(super) file: String,
    blocks: Vec<String>,
    headings: Vec<String>,
}

impl Page {
    /// Begins a page. `guide` is a link to the part of the manual that explains its subject.
    pub(super) fn new(name: &str, title: &str, guide: &str) -> Self {
        let blocks = vec![
            format!("<!-- Generated. Change the source, and run `{COMMAND}`. -->"),
            format!("# {title}"),
            format!("Explained in: {guide} · [All pages](../README.md)"),
        ];
        Self { file: format!("{name}.md"), blocks, headings: Vec::new() }
    }

    pub(super) fn heading(&mut self, level: usize, text: &str) {
        let anchor = anchor(text);
        assert!(!self.headings.contains(&anchor), "{}: two headings are at #{anchor}", self.file);
        self.headings.push(anchor);
        self.blocks.push(format!("{} {text}", "#".repeat(level)));
    }

    pub(super) fn paragraph(&mut self, text: impl Into<String>) {
        self.blocks.extend(Some(text.into()).filter(|text| !text.is_empty()));
    }

    pub(super) fn verbatim(&mut self, text: &str) {
        self.blocks.push(format!("```text\n{}\n```", text.trim_end()));
    }

    /// Adds a table, unless it has no rows.
    pub(super) fn table<const N: usize>(&mut self, head: [&str; N], rows: Vec<[String; N]>) {
        if rows.is_empty() {
            return;
        }
        let cell = |text: String| text.replace('|', "\\|").replace("\n\n", "<br>").replace('\n', " ");
        let mut lines = vec![format!("| {} |", head.join(" | ")), format!("|{}", "---|".repeat(N))];
        lines.extend(rows.into_iter().map(|row| format!("| {} |", row.map(cell).join(" | "))));
        self.blocks.push(lines.join("\n"));
    }

    /// Returns the name of the file, and its text.
    pub(super) fn finish(self) -> (String, String) {
        let text = self.blocks.join("\n\n") + "\n";
        (self.file, PRODUCTS.iter().fold(text, |text, name| text.replace(&format!("`{name}`"), name)))
    }
}

/// Returns a heading as GitHub names it in links.
pub(super) fn anchor(heading: &str) -> String {
    let kept = heading.chars().filter(|sign| sign.is_alphanumeric() || " -_".contains(*sign));
    kept.collect::<String>().to_lowercase().replace(' ', "-")
}

/// Returns the description of a schema.
pub(super) fn sentence(schema: &Value) -> String {
    schema["description"].as_str().unwrap_or_default().to_owned()
}

/// Returns the texts of a list in a schema.
pub(super) fn texts(list: &Value) -> Vec<&str> {
    list.as_array().into_iter().flatten().filter_map(Value::as_str).collect()
}
