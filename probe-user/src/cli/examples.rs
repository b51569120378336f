//! `netsplit examples`.

use std::{
    ffi::OsString,
    fs,
    io::{self, Write},
    path::{Path, PathBuf},
};

use miette::{IntoDiagnostic, WrapErr};

use super::{ExitCode, output::say};
use netsplit_base::{private::Owner, shell};

/// The folder in which the manual and the help texts expect the examples.
pub(super) const FOLDER: &str = "policies";

/// The files of the source's `policies`: the path of each below that folder, and its content. `build.rs` lists them.
const SHIPPED: &[(&str, &[u8])] = include!(concat!(env!("OUT_DIR"), "/examples.rs"));

/// The policy of the demo.
pub(super) const DEMO: &str = "cuts/primary-8008-drop.toml";

/// Write the shipped policies and scenarios into a folder.
///
/// The manual and the examples of the other verbs expect them in `policies`. A file that is there already and differs from the
/// example is kept, and named. Other files in the folder are left alone.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:
  netsplit examples policies
  netsplit examples policies --force")]
pub(super) struct Args {
    /// The folder; creates it if it does not exist.
    #[arg(value_name = "DIR", default_value = FOLDER)]
    folder: PathBuf,
    /// Also replace files that differ from the examples. A numbered copy such as `FILE.~1~` keeps your version.
    #[arg(long)]
    force: bool,
}

/// What is at the place of an example.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Found {
    Nothing,
    Same,
    Different,
}

pub(super) fn run(args: &Args) -> miette::Result<ExitCode> {
    let files = write(&args.folder, args.force)?;
    let those = |wanted| files.iter().filter(move |(_, found)| *found == wanted);
    let done = if args.force { "replaced" } else { "kept" };
    for (path, _) in those(Found::Different) {
        say(&format!("{done} {}, which differed from the example", path.display()));
    }
    let [new, same, different] =
        [Found::Nothing, Found::Same, Found::Different].map(|one| those(one).count());
    say(&format!("{}: {new} written, {same} up to date, {different} {done}", args.folder.display()));
    if different > 0 && !args.force {
        say("`--force` replaces what was kept");
    }
    let demo = shell::word(args.folder.join(DEMO));
    say(&format!("next, as root: netsplit lab setup && netsplit run {demo} --lab fast"));
    Ok(ExitCode::Success)
}

/// Returns the shipped systems: the name and the text of each.
pub(super) fn systems() -> impl Iterator<Item = (&'static str, &'static str)> {
    SHIPPED.iter().filter_map(|(path, content)| {
        Some((path.strip_prefix("systems/")?.strip_suffix(".toml")?, str::from_utf8(content).ok()?))
    })
}

/// Writes the examples that a folder lacks.
pub(super) fn complete(folder: &Path) -> miette::Result<()> {
    write(folder, false).map(drop)
}

/// Writes the examples, and returns what was at the place of each. Looks at all places before it writes anything.
fn write(folder: &Path, replace: bool) -> miette::Result<Vec<(PathBuf, Found)>> {
    let failed = |path: &Path| format!("cannot write the example {}", path.display());
    let mut files = Vec::new();
    for (name, content) in SHIPPED {
        let path = folder.join(name);
        let found = look(&path, content).into_diagnostic().wrap_err_with(|| failed(&path))?;
        files.push((path, found));
    }
    for ((path, found), (_, content)) in files.iter().zip(SHIPPED) {
        let written = match found {
            Found::Nothing => create(path, content),
            Found::Different if replace => replace_file(path, content),
            Found::Different | Found::Same => Ok(()),
        };
        written.into_diagnostic().wrap_err_with(|| failed(path))?;
    }
    Ok(files)
}

fn look(path: &Path, content: &[u8]) -> io::Result<Found> {
    match fs::symlink_metadata(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Found::Nothing),
        Err(error) => Err(error),
        Ok(there) if there.is_dir() => Err(io::ErrorKind::IsADirectory.into()),
        Ok(_) if path.is_file() && fs::read(path)? == content => Ok(Found::Same),
        Ok(_) => Ok(Found::Different),
    }
}

/// Keeps a copy of the user's version. If the file is a link, its target stays as it is.
fn replace_file(path: &Path, content: &[u8]) -> io::Result<()> {
    if !path.is_symlink() {
        Owner::caller().keep_copy(path)?;
    }
    fs::remove_file(path)?;
    create(path, content)
}

fn create(path: &Path, content: &[u8]) -> io::Result<()> {
    fs::create_dir_all(path.parent().unwrap_or(path))?;
    // The next call would take a half-written file for one that the user has changed.
    fs::File::create_new(path)?.write_all(content).inspect_err(|_| drop(fs::remove_file(path)))
}

/// Says how to get the examples, if one of a command's arguments names an example that is not there.
pub fn say_where_examples_are(arguments: impl IntoIterator<Item = OsString>) {
    let is_absent_example = |path: &PathBuf| {
        let below = path.strip_prefix(".").unwrap_or(path).strip_prefix(FOLDER);
        below.is_ok_and(|below| SHIPPED.iter().any(|(name, _)| Path::new(name).starts_with(below)))
            && !path.exists()
    };
    if let Some(path) = arguments.into_iter().map(PathBuf::from).find(is_absent_example) {
        say(&format!("{} comes with netsplit: `netsplit examples {FOLDER}` writes it", path.display()));
    }
}
