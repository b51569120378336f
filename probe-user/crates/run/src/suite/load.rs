//! Loads a suite from folders and files.

use std::{
    io,
    path::{Path, PathBuf},
};

use super::{
    LeftOut, SUITE_FILE, SectionFile, SuiteFile,
    file::{in_any_case, is_suite_file},
    scenario_names,
};
use crate::rebuild::name;
use netsplit_scenario::{PreparedScenario, Scenario, UnusablePolicy};
use netsplit_spec::{
    cluster::Inventory,
    document::{self, LoadError, list_of, nearest},
    secrets::KNOWN,
};

/// Scenarios in the order in which they run, with the content of every file that they name.
#[derive(Clone, Debug)]
pub struct Suite {
    /// Its stable name: the name of the folder.
    pub id: String,
    /// The subject of the test.
    pub title: String,
    pub description: Option<String>,
    /// The written procedure that it comes from.
    pub source: Option<String>,
    /// Its sections; none is empty.
    pub sections: Vec<Section>,
    /// The scenarios that were read, but will not run.
    pub left_out: Vec<LeftOut>,
}

#[derive(Clone, Debug)]
pub struct Section {
    pub title: Option<String>,
    pub scenarios: Vec<PreparedScenario>,
}

#[derive(Debug, thiserror::Error, miette::Diagnostic)]
pub enum SuiteError {
    #[error(transparent)]
    #[diagnostic(transparent)]
    Load(#[from] LoadError),
    #[error(transparent)]
    #[diagnostic(transparent)]
    Named(#[from] UnusablePolicy),
    #[error("{} cannot be read", path.display())]
    Folder { path: PathBuf, source: io::Error },
    #[error("{} has no scenarios", path.display())]
    #[diagnostic(help("scenarios are files that end in .toml"))]
    Empty { path: PathBuf },
    /// Two scenarios have the same name, so their run directories would, too.
    #[error("two scenarios are called `{id}`")]
    #[diagnostic(help("give one of the files another name, or its own `id`"))]
    Twice { id: String },
}

impl Suite {
    /// Reads folders and files, and every file that they name. Changes nothing.
    pub fn load(paths: &[PathBuf]) -> Result<Self, SuiteError> {
        Self::load_with(paths, |_, _| Ok(None))
    }

    /// Does the same. `stands_for` gets the text of each file among the paths, and can return that of a scenario to take its place.
    pub fn load_with<E: From<SuiteError>>(
        paths: &[PathBuf],
        stands_for: impl Fn(&Path, &str) -> Result<Option<String>, E>,
    ) -> Result<Self, E> {
        let suite = match paths {
            [folder] if folder.is_dir() => Self::folder(folder)?,
            [file] if is_suite_file(file) => Self::folder(folder_of(file))?,
            paths => Self::of_several(paths, stands_for)?,
        };
        let mut ids: Vec<&str> = suite.scenarios().map(|prepared| prepared.scenario().id.as_str()).collect();
        ids.sort_unstable();
        match ids.windows(2).find(|pair| pair[0] == pair[1]) {
            Some(pair) => Err(SuiteError::Twice { id: pair[0].to_owned() }.into()),
            None => Ok(suite),
        }
    }

    /// Returns every scenario, in order.
    pub fn scenarios(&self) -> impl Iterator<Item = &PreparedScenario> {
        self.sections.iter().flat_map(|section| &section.scenarios)
    }

    fn folder(folder: &Path) -> Result<Self, SuiteError> {
        let id = name(folder);
        let unreadable = |source| SuiteError::Folder { path: folder.to_owned(), source };
        let names = scenario_names(folder).map_err(unreadable)?;
        if names.is_empty() {
            return Err(SuiteError::Empty { path: folder.to_owned() });
        }
        let path = in_any_case(folder, SUITE_FILE);
        if !path.exists() {
            let title = folder.display().to_string();
            let scenarios = read(folder, &names)?;
            let sections = vec![Section { title: None, scenarios }];
            return Ok(Self { id, title, description: None, source: None, sections, left_out: Vec::new() });
        }
        let text = document::load(&path)?;
        let file =
            SuiteFile::parse(&path.display().to_string(), &text, Some(&names)).map_err(LoadError::from)?;
        let section = |SectionFile { title, scenarios }| {
            let scenarios = read(folder, &scenarios)?;
            let scenarios = scenarios.into_iter().map(|one| one.accepting(&file.accept)).collect();
            Ok(Section { title: Some(title), scenarios })
        };
        let sections = file.sections.iter().cloned().map(section).collect::<Result<_, SuiteError>>()?;
        let SuiteFile { title, description, source, .. } = file;
        Ok(Self { id, title, description, source, sections, left_out: Vec::new() })
    }

    /// Reads several paths: each folder with its own sections, and each file by itself.
    fn of_several<E: From<SuiteError>>(
        paths: &[PathBuf],
        stands_for: impl Fn(&Path, &str) -> Result<Option<String>, E>,
    ) -> Result<Self, E> {
        let mut sections: Vec<Section> = Vec::new();
        for path in paths {
            if path.is_dir() {
                sections.extend(Self::folder(path)?.sections);
                continue;
            }
            let text = document::load(path).map_err(SuiteError::from)?;
            let prepared = prepare(path, &text, stands_for(path, &text)?.as_deref())?;
            match sections.last_mut() {
                Some(Section { title: None, scenarios }) => scenarios.push(prepared),
                _ => sections.push(Section { title: None, scenarios: vec![prepared] }),
            }
        }
        let named: Vec<_> = paths.iter().map(|path| path.display().to_string()).collect();
        let title = named.join(", ");
        Ok(Self {
            id: "suite".to_owned(),
            title,
            description: None,
            source: None,
            sections,
            left_out: Vec::new(),
        })
    }
}

fn read(folder: &Path, names: &[String]) -> Result<Vec<PreparedScenario>, SuiteError> {
    let files = names.iter().map(|name| in_any_case(folder, &format!("{name}.toml")));
    files.map(|file| prepare(&file, &document::load(&file)?, None)).collect()
}

fn prepare(file: &Path, text: &str, replacement: Option<&str>) -> Result<PreparedScenario, SuiteError> {
    // A mistake is shown with the lines around it.
    KNOWN.learn(|secrets| secrets.add_scenario(text));
    let mut scenario = Scenario::of_file(file, replacement.unwrap_or(text))?;
    let made_from = scenario.file.take_if(|_| replacement.is_some());
    Ok(PreparedScenario::new(scenario, folder_of(file))?.made_of(made_from))
}

fn folder_of(file: &Path) -> &Path {
    match file.parent() {
        Some(folder) if folder != Path::new("") => folder,
        _ => Path::new("."),
    }
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error, miette::Diagnostic)]
#[error("no scenario here is called `{written}`")]
pub struct UnknownScenario {
    pub written: String,
    #[help]
    pub help: String,
}

impl Suite {
    /// Leaves out the scenarios that need another cluster than this one, and returns for each what it needs.
    pub fn fitting(&mut self, cluster: &Inventory) -> Vec<String> {
        self.without(|prepared| prepared.unmet(cluster))
    }

    /// Does the same for the needs that `unmet` names.
    pub fn without(&mut self, unmet: impl Fn(&PreparedScenario) -> Vec<String>) -> Vec<String> {
        let before = self.left_out.len();
        self.leave_out(|prepared| {
            let unmet = unmet(prepared);
            (!unmet.is_empty()).then(|| format!("for another cluster: {}", unmet.join("; ")))
        });
        self.left_out[before..].iter().map(|one| format!("`{}` is {}", one.id, one.reason)).collect()
    }

    /// Keeps only the scenarios whose ids match one of the patterns, in the suite's order; all if there is no pattern. `*` in a
    /// pattern stands for any text. Every pattern must match something.
    pub fn only(mut self, patterns: &[String]) -> Result<Self, UnknownScenario> {
        if patterns.is_empty() {
            return Ok(self);
        }
        let ids: Vec<&str> = self.scenarios().map(|prepared| prepared.scenario().id.as_str()).collect();
        if let Some(written) = patterns.iter().find(|pattern| !ids.iter().any(|id| fits(pattern, id))) {
            let help = match nearest(written, ids.iter().copied()) {
                Some(meant) => format!("did you mean `{meant}`? `--list` prints all of them"),
                None if ids.len() <= 8 => format!("there are {}", list_of(ids, "and")),
                None => "`--list` prints the ids; `*` stands for any text, as in 'standby-*'".to_owned(),
            };
            return Err(UnknownScenario { written: written.clone(), help });
        }
        self.leave_out(|prepared| {
            let is_wanted = patterns.iter().any(|pattern| fits(pattern, &prepared.scenario().id));
            (!is_wanted).then(|| LeftOut::UNSELECTED.to_owned())
        });
        Ok(self)
    }

    /// Leaves out the scenarios for which there is a reason.
    pub fn leave_out(&mut self, reason: impl Fn(&PreparedScenario) -> Option<String>) {
        for section in &mut self.sections {
            section.scenarios.retain(|prepared| {
                let Some(reason) = reason(prepared) else { return true };
                let Scenario { id, title, row, .. } = prepared.scenario().clone();
                self.left_out.push(LeftOut { id, title, row, reason });
                false
            });
        }
        self.sections.retain(|section| !section.scenarios.is_empty());
    }
}

/// Returns whether a text matches a pattern in which `*` stands for any text.
fn fits(pattern: &str, text: &str) -> bool {
    match pattern.split_once('*') {
        None => pattern == text,
        Some((head, rest)) => text.strip_prefix(head).is_some_and(|text| {
            text.char_indices().map(|(at, _)| at).chain([text.len()]).any(|at| fits(rest, &text[at..]))
        }),
    }
}

#[cfg(test)]
mod tests {
    use super::fits;

    #[test]
    fn a_star_is_any_text() {
        for (pattern, text, expected) in [
            ("log-1", "log-1", true),
            ("log-1", "log-10", false),
            ("*", "", true),
            ("standby-*", "standby-isolation-1B", true),
            ("*-1", "standby-isolation-1B", false),
            ("*1*", "standby-isolation-1B", true),
            ("s*-*-4", "standby-process-4", true),
            ("é*", "éa", true),
            ("", "a", false),
        ] {
            assert_eq!(fits(pattern, text), expected, "{pattern} {text}");
        }
    }
}
