//! `suite.toml`: the title, sections and order of a folder's scenarios.

use std::{
    io,
    path::{Path, PathBuf},
};

use schemars::JsonSchema;

use super::natural;
use netsplit_spec::{
    accept::Accept,
    document::{self, Problem, Rejected, Reported, Table, Value, nearest, not_a_file_name, toml_stem},
};

pub const SUITE_FILE: &str = "suite.toml";

/// A suite: the scenarios of a folder, in sections, and the order in which they run.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema)]
#[schemars(deny_unknown_fields)]
pub struct SuiteFile {
    /// What the suite tests, in one line.
    pub title: String,
    /// A longer explanation of the suite.
    pub description: Option<String>,
    /// The written procedure that the suite tests.
    pub source: Option<String>,
    /// The limits of what is acceptable, for scenarios that do not set their own limits.
    #[schemars(default)]
    pub accept: Accept,
    /// The sections of the suite. A suite has at least one.
    #[schemars(rename = "section", length(min = 1))]
    pub sections: Vec<SectionFile>,
}

/// A `[[section]]` table: a section of the suite.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema)]
#[schemars(deny_unknown_fields)]
pub struct SectionFile {
    /// The heading of the section.
    pub title: String,
    /// The names of the scenario files without `.toml`, in the order in which they run. A section has at least one.
    #[schemars(length(min = 1))]
    pub scenarios: Vec<String>,
}

/// Lists the scenario files in a folder, without `.toml`, in natural order (`row-2` before `row-10`).
pub(crate) fn scenario_names(folder: &Path) -> io::Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in std::fs::read_dir(folder)? {
        let path = entry?.path();
        let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        if !name.starts_with('.') && !path.is_dir() && toml_stem(&name).is_some() && !is_application(&path) {
            names.extend(toml_stem(&name).map(str::to_owned));
        }
    }
    names.sort();
    if let Some([name, _]) = names.windows(2).find(|pair| pair[0] == pair[1]) {
        let why = format!("two files are called {name}.toml, in upper and lower case; rename one of them");
        return Err(io::Error::other(why));
    }
    names.retain(|name| Some(name.as_str()) != toml_stem(SUITE_FILE));
    names.sort_by(|one, other| natural::compare(one, other));
    Ok(names)
}

fn is_application(path: &Path) -> bool {
    document::load(path)
        .is_ok_and(|text| document::FileKind::of(&text) == Some(document::FileKind::Application))
}

/// Returns whether the file is a `suite.toml`, with its ending in any case.
pub(super) fn is_suite_file(path: &Path) -> bool {
    path.file_name().is_some_and(|name| toml_stem(&name.to_string_lossy()) == toml_stem(SUITE_FILE))
}

/// Returns the path of a file in the folder, whose ending `.toml` may be in another case.
pub(super) fn in_any_case(folder: &Path, name: &str) -> PathBuf {
    let usual = folder.join(name);
    if usual.exists() {
        return usual;
    }
    let mut entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
    let found = entries.find(|entry| toml_stem(&entry.file_name().to_string_lossy()) == toml_stem(name));
    found.map_or(usual, |entry| entry.path())
}

impl SuiteFile {
    /// Reads a suite file. `name` is the text's name in messages. `folder` has the names of the scenarios in the same folder, if
    /// they are known: each must be in one section.
    pub fn parse(name: &str, text: &str, folder: Option<&[String]>) -> Result<Self, Rejected> {
        document::read(name, text, |file| suite(file.named("a suite"), folder))
            .map_err(|problems| document::FileKind::Suite.explain(name, text, problems))
    }
}

fn suite(file: Table<'_>, folder: Option<&[String]>) -> Result<SuiteFile, Reported> {
    let title = file.required("title", "say in one line what the suite tests").and_then(|value| value.text());
    let text = |key| file.optional(key).map(|value| value.text()).transpose();
    let (description, source) = (text("description"), text("source"));
    let accept = file.optional("accept").map_or(Ok(Accept::default()), |value| Accept::read(&value));
    let sections = sections(&file, folder);
    file.finish();
    Ok(SuiteFile {
        title: title?.to_owned(),
        description: description?.map(|text| text.trim().to_owned()),
        source: source?.map(|text| text.trim().to_owned()),
        accept: accept?,
        sections: sections?,
    })
}

fn sections(file: &Table<'_>, folder: Option<&[String]>) -> Result<Vec<SectionFile>, Reported> {
    let value = file.required("section", "begin each section with [[section]] on its own line")?;
    let tables = value.tables("a section")?;
    let Some(last) = tables.last().map(Table::span) else {
        return Err(value.refuse(
            "a suite without sections",
            "nothing runs",
            "write at least one [[section]]",
        ));
    };
    let mut names = Names { folder, seen: Vec::new() };
    let read: Vec<_> = tables.into_iter().map(|table| section(table, &mut names)).collect();
    let sections = read.into_iter().collect::<Result<Vec<_>, _>>()?;
    let seen: Vec<&str> = names.seen.iter().map(|(name, _)| *name).collect();
    let forgotten = folder.unwrap_or_default().iter().filter(|name| !seen.contains(&name.as_str()));
    let reported = forgotten.map(|name| {
        file.problems().report(
            Problem::new(format!("no section has the scenario `{name}`"))
                .at(last, "nor does the last one")
                .help(format!("name it in a section, or move {name}.toml to another folder")),
        )
    });
    reported.last().map_or(Ok(sections), Err)
}

fn section<'d>(table: Table<'d>, names: &mut Names<'d, '_>) -> Result<SectionFile, Reported> {
    let title = table.required("title", "give the section a heading").and_then(|value| value.text());
    let help = "name the scenarios' files without .toml, as in scenarios = [\"log-1\"]";
    let scenarios = table.required("scenarios", help).and_then(|value| {
        let entries = value.list()?;
        if entries.is_empty() {
            return Err(value.refuse("a section without scenarios", "nothing runs", help));
        }
        let read: Vec<_> = entries.iter().map(|entry| names.take(entry)).collect();
        read.into_iter().collect()
    });
    table.finish();
    Ok(SectionFile { title: title?.to_owned(), scenarios: scenarios? })
}

/// The scenario names in the sections so far, each with its position.
struct Names<'d, 'f> {
    folder: Option<&'f [String]>,
    seen: Vec<(&'d str, Value<'d>)>,
}

impl<'d> Names<'d, '_> {
    fn take(&mut self, value: &Value<'d>) -> Result<String, Reported> {
        let name = value.name(not_a_file_name)?;
        if let Some((_, first)) = self.seen.iter().find(|(seen, _)| *seen == name) {
            return Err(value.problems().report(
                Problem::new(format!("`{name}` is named twice"))
                    .at(value.span(), "the second time")
                    .at(first.span(), "the first time")
                    .help("leave one of them out; `--repeat` runs a suite several times"),
            ));
        }
        self.seen.push((name, *value));
        let Some(folder) = self.folder else { return Ok(name.to_owned()) };
        if folder.iter().any(|known| known == name) {
            return Ok(name.to_owned());
        }
        let bare = toml_stem(name).unwrap_or(name);
        let meant = folder.iter().find(|known| *known == bare).map(String::as_str);
        let help = match meant.or_else(|| nearest(name, folder.iter().map(String::as_str))) {
            Some(meant) => format!("did you mean `{meant}`?"),
            None => format!("write {name}.toml in this folder, or leave the name out"),
        };
        Err(value.refuse(format!("there is no scenario `{name}` in the folder"), "no such file", help))
    }
}
