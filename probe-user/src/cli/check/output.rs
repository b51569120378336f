//! Prints the results as text or as JSON.

use miette::Diagnostic;
use schemars::JsonSchema;
use serde::Serialize;

use super::file::Good;
use crate::cli::{
    ExitCode,
    output::{print, print_json, say, say_error},
};
use netsplit_base::errors::in_a_line;
use netsplit_run::suite::SuiteError;
use netsplit_scenario::UnusablePolicy;
use netsplit_spec::document::{LoadError, TextPosition};

const SCHEMA: &str = "netsplit/check/1";

/// How the result is printed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum Format {
    /// A line for each good file, an explanation for each bad one
    Text,
    /// One versioned object
    Json,
}

/// The output: good files at once and errors at the end, where the operator sees them. With JSON, everything comes at the end.
pub(super) struct Output {
    format: Format,
    result: FileResults,
    mistakes: Vec<SuiteError>,
}

/// The results for all files that netsplit checked.
#[derive(JsonSchema, Serialize)]
pub(crate) struct FileResults {
    /// The version of this format.
    schema: &'static str,
    /// The number of files without mistakes.
    good: usize,
    /// The number of files with mistakes.
    bad: usize,
    /// The result for each file.
    files: Vec<FileResult>,
}

/// The result for one file.
#[derive(JsonSchema, Serialize)]
struct FileResult {
    /// The path of the file, as it was given or found. `stdin` for the standard input.
    file: String,
    /// Whether the file has no mistakes.
    ok: bool,
    #[serde(flatten)]
    good: Option<Good>,
    /// The mistakes that netsplit found in the file. The list is empty if there are none.
    problems: Vec<Mistake>,
}

/// A mistake in a file.
#[derive(JsonSchema, Serialize)]
struct Mistake {
    /// The mistake, in one sentence.
    message: String,
    #[serde(flatten)]
    position: Option<TextPosition>,
    /// A short remark about the text at the place of the mistake.
    label: Option<String>,
    /// How to correct the mistake.
    help: Option<String>,
}

impl Output {
    pub(super) fn new(format: Format) -> Self {
        let result = FileResults { schema: SCHEMA, good: 0, bad: 0, files: Vec::new() };
        Self { format, result, mistakes: Vec::new() }
    }

    /// Adds the result for one file.
    pub(super) fn tell(&mut self, file: String, checked: Result<Good, SuiteError>) -> miette::Result<()> {
        let result = match checked {
            Ok(good) => {
                self.result.good += 1;
                if self.format == Format::Text {
                    print(&format!("ok  {file}  {good}\n"))?;
                }
                FileResult { file, ok: true, good: Some(good), problems: Vec::new() }
            }
            Err(error) => {
                self.result.bad += 1;
                let problems = mistakes_of(&file, &error);
                self.mistakes.push(error);
                FileResult { file, ok: false, good: None, problems }
            }
        };
        self.result.files.push(result);
        Ok(())
    }

    /// Prints the errors and a summary.
    pub(super) fn finish(self) -> miette::Result<ExitCode> {
        match self.format {
            Format::Json => print_json(&self.result)?,
            Format::Text => self.mistakes.iter().for_each(|mistake| say_error(mistake)),
        }
        let (good, bad) = (self.result.good, self.result.bad);
        say(&format!("{good} good, {bad} bad"));
        Ok(if bad == 0 { ExitCode::Success } else { ExitCode::Usage })
    }
}

/// Returns each problem of a text. If the problem is in a file that `file` names, it says so.
fn mistakes_of(file: &str, error: &SuiteError) -> Vec<Mistake> {
    let (SuiteError::Load(LoadError::Rejected(rejected))
    | SuiteError::Named(UnusablePolicy { source: LoadError::Rejected(rejected), .. })) = error
    else {
        let help = error.help().map(|help| help.to_string());
        return vec![Mistake { message: in_a_line(error), position: None, label: None, help }];
    };
    let own = rejected.name() == file;
    let problems = rejected.problems().iter();
    problems
        .map(|problem| Mistake {
            message: if own {
                problem.message().to_owned()
            } else {
                format!("{}: {}", rejected.name(), problem.message())
            },
            position: problem.position().filter(|_| own),
            label: problem.label().map(str::to_owned),
            help: problem.fix().map(str::to_owned),
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::{check::file::check, schema::tests::assert_fits};

    #[test]
    fn the_json_fits_its_schema() {
        let mut output = Output::new(Format::Json);
        let rule = "[[rule]]\nnode = 'pg1'\naction = 'drop'\n";
        let topology = "[[topology]]\nkind = 'isolate'\nnode = 'pg1'\naction = 'drop'\n";
        for text in [rule, topology, "[[rule]]\nnode = 7\n", "[["] {
            output.tell("x.toml".to_owned(), check("x.toml", None, text)).expect("nothing is printed yet");
        }
        assert_eq!((output.result.good, output.result.bad), (2, 2));
        assert_fits("check", &output.result);
    }
}
