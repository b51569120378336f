//! Finds the kind of a file, and checks the file.

use std::{
    fmt, fs, io,
    path::{Path, PathBuf},
};

use schemars::JsonSchema;
use serde::Serialize;

use crate::cli::output::say;
use netsplit_run::suite::{Suite, SuiteError, SuiteFile};
use netsplit_scenario::{PreparedScenario, Scenario};
pub(super) use netsplit_spec::document::FileKind;
use netsplit_spec::{
    application::Application,
    cluster::Inventory,
    document::{self, LoadError, Problem, Rejected, Table, counted, nearest},
    policy,
    secrets::KNOWN,
    system::SystemFile,
};

/// Prints one line, such as `policy, 2 rules: its description`.
impl fmt::Display for Good {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (kind, part) = match self.kind {
            FileKind::Policy => ("policy", "rule"),
            FileKind::Scenario => ("scenario", "step"),
            FileKind::Inventory => ("inventory", "node"),
            FileKind::Suite => ("suite", "section"),
            FileKind::System => ("system", "server"),
            FileKind::Application => return write!(f, "application: {}", self.description),
        };
        write!(f, "{kind}")?;
        if self.size > 0 || self.topologies == 0 {
            write!(f, ", {}", counted(self.size, part))?;
        }
        match self.topologies {
            0 => {}
            1 => f.write_str(", 1 topology")?,
            several => write!(f, ", {several} topologies")?,
        }
        f.write_str(":")?;
        // A description may have line breaks.
        self.description.split_whitespace().try_for_each(|word| write!(f, " {word}"))
    }
}

/// The facts about a file without mistakes.
#[derive(Debug, JsonSchema, Serialize)]
pub(super) struct Good {
    /// The kind of the file.
    pub(super) kind: FileKind,
    /// The number of rules, steps, nodes, sections or servers in the file. For an application, the number of its commands and URLs.
    pub(super) size: usize,
    /// The number of topologies in the policy. Missing if there are none.
    #[serde(skip_serializing_if = "is_zero")]
    pub(super) topologies: usize,
    /// The description of the policy, the title of the scenario or suite, or the name of the cluster, the system or the application.
    pub(super) description: String,
}

/// Checks a text of any kind. Loads scenarios and suites from their `file` as `run` does, with all files that they name. On stdin
/// there is no folder to load them from.
pub(super) fn check(name: &str, file: Option<&Path>, text: &str) -> Result<Good, SuiteError> {
    // A warning can quote the scenario.
    KNOWN.learn(|secrets| secrets.add_scenario(text));
    let kind = document::read(name, text, |file| {
        FileKind::of(text).ok_or_else(|| file.problems().report(unknown(&file)))
    });
    let kind = kind.map_err(LoadError::from)?;
    if let (FileKind::Scenario | FileKind::Suite, Some(file)) = (kind, file) {
        let suite = Suite::load(&[file.to_owned()])?;
        // The scenarios of a suite are checked as files of their own.
        let scenario = suite.scenarios().next().filter(|_| kind == FileKind::Scenario);
        scenario
            .into_iter()
            .flat_map(PreparedScenario::notices)
            .for_each(|notice| say(&format!("{name}: {notice}")));
    }
    Ok(good(kind, name, text).map_err(LoadError::from)?)
}

fn good(kind: FileKind, name: &str, text: &str) -> Result<Good, Rejected> {
    Ok(match kind {
        FileKind::Policy => {
            let policy = policy::parse(name, text)?;
            policy.notices().for_each(|notice| say(&format!("{name}: {notice}")));
            let (size, topologies) = (policy.rules.len(), policy.topologies.len());
            Good { kind, size, topologies, description: policy.description }
        }
        FileKind::Scenario => {
            let scenario = Scenario::parse(name, "stdin", text)?;
            scenario.warnings().for_each(|warning| say(&format!("{name}: {warning}")));
            Good { kind, size: scenario.steps.len(), topologies: 0, description: scenario.title }
        }
        FileKind::Inventory => {
            let inventory = Inventory::parse(text, name)?;
            Good {
                kind,
                size: inventory.nodes.len(),
                topologies: 0,
                description: inventory.name().to_owned(),
            }
        }
        FileKind::System => {
            let system = SystemFile::parse_for_either(text, name)?.system;
            let of_file = || Path::new(name).file_stem().unwrap_or_default().to_string_lossy().into_owned();
            Good {
                kind,
                size: system.server.len(),
                topologies: 0,
                description: system.name.unwrap_or_else(of_file),
            }
        }
        FileKind::Application => {
            let application = Application::parse(name, name.into(), text)?;
            let size = application.commands().count();
            Good { kind, size, topologies: 0, description: application.name }
        }
        FileKind::Suite => {
            let suite = SuiteFile::parse(name, text, None)?;
            Good { kind, size: suite.sections.len(), topologies: 0, description: suite.title }
        }
    })
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde asks by reference")]
fn is_zero(count: &usize) -> bool {
    *count == 0
}

fn unknown(file: &Table<'_>) -> Problem {
    let tables = || FileKind::TABLES.iter().map(|(table, _)| *table);
    let misspelt = file.keys().find_map(|key| Some((key, nearest(key, tables())?)));
    let help = match misspelt {
        Some((key, "system")) => format!("did you mean [system] where it says `{key}`?"),
        Some((key, meant)) => format!("did you mean [[{meant}]] where it says `{key}`?"),
        None => "a policy has [[rule]] or [[topology]], a scenario [[step]], an inventory [[node]], a suite [[section]], a system [system], an application `url`, `probe` or `load`"
            .to_owned(),
    };
    Problem::new("neither a policy nor a scenario nor an inventory nor a suite")
        .at(file.span(), "nothing here says what kind of file this is")
        .help(help)
}

/// A text that `netsplit check` reads.
pub(super) struct InputFile {
    /// The text's name in messages.
    pub(super) name: String,
    /// The file; `None` for stdin.
    pub(super) file: Option<PathBuf>,
    pub(super) text: Result<String, LoadError>,
}

impl InputFile {
    fn read(file: PathBuf) -> Self {
        Self { name: file.display().to_string(), text: document::load(&file), file: Some(file) }
    }

    fn unreadable(path: &Path, source: io::Error) -> Self {
        let text = Err(LoadError::Unreadable { path: path.to_owned(), source });
        Self { name: path.display().to_string(), file: None, text }
    }
}

/// Returns the texts for a path: that of a file, those of every `.toml` file in a folder and its subfolders, sorted, or stdin for
/// `-`. Never returns an empty list: an unreadable file is an entry, too.
pub(super) fn texts(path: &Path) -> Vec<InputFile> {
    if path == Path::new("-") {
        let stdin = Path::new("stdin");
        return vec![match document::text_of(io::stdin().lock()) {
            Ok(text) => InputFile { name: stdin.display().to_string(), file: None, text: Ok(text) },
            Err(source) => InputFile::unreadable(stdin, source),
        }];
    }
    if !path.is_dir() {
        return vec![InputFile::read(path.to_owned())];
    }
    let mut found = Vec::new();
    walk(path, &mut found);
    if found.is_empty() {
        found.push(InputFile::unreadable(path, io::Error::other("there is no .toml file in it")));
    }
    found
}

fn walk(folder: &Path, found: &mut Vec<InputFile>) {
    let listed = fs::read_dir(folder).and_then(Iterator::collect::<Result<Vec<_>, _>>);
    let mut entries = match listed {
        Ok(entries) => entries,
        Err(source) => return found.push(InputFile::unreadable(folder, source)),
    };
    entries.sort_by_key(fs::DirEntry::path);
    for entry in entries {
        let path = entry.path();
        if entry.file_name().as_encoded_bytes().starts_with(b".") {
            continue;
        }
        // A link to a folder is not followed: it may lead back here.
        if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            walk(&path, found);
        } else if document::toml_stem(&entry.file_name().to_string_lossy()).is_some() && !path.is_dir() {
            found.push(InputFile::read(path));
        }
    }
}
