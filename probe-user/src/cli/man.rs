//! `netsplit man`.

use std::{
    fs,
    io::{self, Write},
    path::{Path, PathBuf},
};

use clap::Command;
use clap_mangen::{
    Man,
    roff::{Roff, roman},
};
use miette::{IntoDiagnostic, WrapErr};

use super::{ExitCode, output::print};

/// Print the man page, or write those of all verbs into a folder.
///
/// They come from netsplit's own definition of its command line.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:
  netsplit man | man -l -
  netsplit man --out /usr/local/share/man/man1")]
pub(super) struct Args {
    /// Write netsplit.1, netsplit-apply.1 and so on into this folder; creates it if it does not exist
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
}

pub(super) fn run(args: &Args, netsplit: Command) -> miette::Result<ExitCode> {
    let pages = pages(netsplit).into_diagnostic()?;
    match &args.out {
        Some(folder) => save(folder, &pages)?,
        None => print(&String::from_utf8_lossy(&pages[0].text))?,
    }
    Ok(ExitCode::Success)
}

struct Page {
    /// The file's name, such as `netsplit-lab-up.1`.
    file: String,
    text: Vec<u8>,
}

fn save(folder: &Path, pages: &[Page]) -> miette::Result<()> {
    let failed = |path: &Path| format!("cannot write {}", path.display());
    fs::create_dir_all(folder).into_diagnostic().wrap_err_with(|| failed(folder))?;
    for page in pages {
        let path = folder.join(&page.file);
        fs::write(&path, &page.text).into_diagnostic().wrap_err_with(|| failed(&path))?;
    }
    Ok(())
}

/// Returns the page of netsplit itself, then those of all visible verbs.
fn pages(netsplit: Command) -> io::Result<Vec<Page>> {
    let mut all = Vec::new();
    let mut netsplit = netsplit.disable_help_subcommand(true);
    netsplit.build();
    collect(&netsplit, &mut all)?;
    Ok(all)
}

fn collect(command: &Command, all: &mut Vec<Page>) -> io::Result<()> {
    let source = concat!("netsplit ", env!("CARGO_PKG_VERSION"));
    let man = Man::new(command.clone()).manual("netsplit").source(source);
    all.push(Page { file: man.get_filename(), text: page(command, &man)? });
    command.get_subcommands().filter(|verb| !verb.is_hide_set()).try_for_each(|verb| collect(verb, all))
}

/// Writes the same as `Man::render`, but with the examples in their own section.
fn page(command: &Command, man: &Man) -> io::Result<Vec<u8>> {
    let mut text = Vec::new();
    man.render_title(&mut text)?;
    man.render_name_section(&mut text)?;
    man.render_synopsis_section(&mut text)?;
    man.render_description_section(&mut text)?;
    man.render_options_section(&mut text)?;
    if command.get_subcommands().any(|verb| !verb.is_hide_set()) {
        man.render_subcommands_section(&mut text)?;
    }
    let (examples, notes) = parted(command);
    verbatim("EXAMPLES", &examples.join("\n"), &mut text)?;
    verbatim("NOTES", &notes, &mut text)?;
    man.render_version_section(&mut text)?;
    Ok(text)
}

/// Writes a section with unchanged line breaks, or nothing if there is no text.
fn verbatim(heading: &str, lines: &str, text: &mut impl Write) -> io::Result<()> {
    if lines.is_empty() {
        return Ok(());
    }
    let mut roff = Roff::default();
    roff.control("SH", [heading]).control("nf", []);
    for line in lines.lines() {
        roff.text([roman(line)]);
    }
    roff.control("fi", []);
    roff.to_writer(text)
}

const HEADING: &str = "Examples:\n";

/// Splits the text after a command's help into its examples, one for each line, and the rest.
fn parted(command: &Command) -> (Vec<String>, String) {
    let text = command.get_after_help().map_or_default(ToString::to_string);
    let Some(rest) = text.strip_prefix(HEADING) else { return (Vec::new(), text) };
    let (examples, notes) = rest.split_once("\n\n").unwrap_or((rest, ""));
    (examples.lines().map(|line| line.trim().to_owned()).collect(), notes.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::{Cli, help};
    use clap::Parser;

    #[test]
    fn every_verb_has_a_page_with_the_usual_sections() {
        let pages = pages(help::command()).unwrap();
        let files: Vec<_> = pages.iter().map(|page| page.file.as_str()).collect();
        for file in
            ["netsplit.1", "netsplit-apply.1", "netsplit-lab.1", "netsplit-lab-up.1", "netsplit-man.1"]
        {
            assert!(files.contains(&file), "{file} is missing: {files:?}");
        }
        assert!(!files.contains(&"netsplit-hold.1"), "users do not type it");
        for page in &pages {
            let text = String::from_utf8(page.text.clone()).unwrap();
            for section in ["NAME", "SYNOPSIS", "DESCRIPTION", "OPTIONS", "EXAMPLES"] {
                assert!(text.contains(&format!("\n.SH {section}\n")), "{}: no {section}\n{text}", page.file);
            }
        }
    }

    #[test]
    fn a_page_reads_well() {
        let pages = pages(help::command()).unwrap();
        let page = pages.into_iter().find(|page| page.file == "netsplit-revert.1").unwrap();
        insta::assert_snapshot!(String::from_utf8(page.text).unwrap());
    }

    /// Lists a command and all visible commands below it, each with its full name.
    fn all(command: &Command, name: &str, found: &mut Vec<(String, Command)>) {
        found.push((name.to_owned(), command.clone()));
        for verb in command.get_subcommands().filter(|verb| !verb.is_hide_set() && verb.get_name() != "help")
        {
            all(verb, &format!("{name} {}", verb.get_name()), found);
        }
    }

    fn commands() -> Vec<(String, Command)> {
        let mut found = Vec::new();
        all(&help::command(), "netsplit", &mut found);
        found
    }

    #[test]
    fn every_verb_has_examples_that_are_its_own() {
        for (name, command) in commands() {
            let (examples, _) = parted(&command);
            assert!(!examples.is_empty(), "`{name} --help` has no examples");
            for example in examples {
                assert!(example.starts_with(&name), "an example of `{name}` is of something else: {example}");
            }
        }
    }

    #[test]
    fn every_example_is_understood() {
        for (name, command) in commands() {
            for example in parted(&command).0 {
                let words =
                    shlex::split(&example).unwrap_or_else(|| panic!("{name}: a shell cannot read {example}"));
                // The shell handles redirections and pipes, so netsplit does not parse them.
                let words = words.into_iter().take_while(|word| !matches!(word.as_str(), "|" | ">" | "<"));
                if let Err(error) = Cli::try_parse_from(words) {
                    panic!("{name}: {example}\n{error}");
                }
            }
        }
    }

    #[test]
    fn every_verb_says_what_it_does_in_a_line() {
        for (name, command) in commands() {
            let about = command.get_about().map_or_default(ToString::to_string);
            assert!(!about.is_empty() && !about.contains('\n'), "{name}: {about:?}");
            assert!(about.chars().count() <= 120, "{name}: a line is shorter: {about}");
        }
    }

    #[test]
    fn notes_are_separated_from_examples() {
        let command = Command::new("a").after_help("Examples:\n  a b\n  a c\n\nMore.");
        assert_eq!(parted(&command), (vec!["a b".to_owned(), "a c".to_owned()], "More.".to_owned()));
        let command = Command::new("a").after_help("Nothing to see.");
        assert_eq!(parted(&command), (Vec::new(), "Nothing to see.".to_owned()));
    }
}
