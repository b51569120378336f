//! The page of the verbs and their options, with the texts of `--help`.

use clap::{Arg, Command, CommandFactory};

use super::markdown::{Page, anchor};
use crate::cli::Cli;

pub(super) fn page() -> Page {
    let mut netsplit = Cli::command().disable_help_subcommand(true);
    netsplit.build();
    let mut verbs = Vec::new();
    collect(&netsplit, &mut verbs);

    let mut page = Page::new("commands", "Commands", "[Tutorial](../tutorial.md)");
    let overview = verbs.iter().map(|verb| {
        let about = verb.get_about().map_or_default(ToString::to_string);
        [format!("[{}](#{})", heading(verb), anchor(&heading(verb))), about]
    });
    page.table(["Command", "Does"], overview.collect());
    page.heading(2, "Options of every command");
    page.table(
        ["Option", "Meaning"],
        netsplit.get_arguments().filter(|arg| arg.is_global_set()).map(row).collect(),
    );
    page.heading(2, "First steps and exit codes");
    page.verbatim(&netsplit.get_after_help().expect("examples").to_string());
    for verb in verbs {
        section(&mut page, verb);
    }
    page
}

/// Lists the verbs that users type, each before its own verbs.
fn collect<'c>(command: &'c Command, verbs: &mut Vec<&'c Command>) {
    for verb in command.get_subcommands().filter(|verb| !verb.is_hide_set() && verb.get_name() != "help") {
        verbs.push(verb);
        collect(verb, verbs);
    }
}

fn heading(verb: &Command) -> String {
    format!("`{}`", verb.get_bin_name().expect("the name of a built command"))
}

fn section(page: &mut Page, verb: &Command) {
    page.heading(2, &heading(verb));
    page.paragraph(verb.get_long_about().or(verb.get_about()).map_or_default(ToString::to_string));
    let examples = verb.get_after_help().map_or_default(ToString::to_string);
    page.verbatim(&format!("{}\n\n{examples}", verb.clone().render_usage()));
    let is_everywhere =
        |arg: &Arg| arg.is_global_set() || ["help", "version"].contains(&arg.get_id().as_str());
    let mut own: Vec<_> =
        verb.get_arguments().filter(|arg| !arg.is_hide_set() && !is_everywhere(arg)).collect();
    own.sort_by_key(|arg| (arg.get_help_heading(), !arg.is_positional()));
    for group in own.chunk_by(|one, next| one.get_help_heading() == next.get_help_heading()) {
        let head = group[0].get_help_heading().unwrap_or("Option");
        page.table([head, "Meaning"], group.iter().copied().map(row).collect());
    }
}

fn row(arg: &Arg) -> [String; 2] {
    let help = arg.get_long_help().or(arg.get_help()).map_or_default(ToString::to_string);
    let mut lines = vec![format!("{}.", help.trim_end_matches('.'))];
    if arg.get_action().takes_values() {
        let words = arg.get_possible_values().into_iter().filter(|word| !word.is_hide_set());
        lines.extend(words.map(|word| match word.get_help() {
            Some(help) => format!("`{}`: {help}", word.get_name()),
            None => format!("`{}`", word.get_name()),
        }));
        lines.extend(arg.get_default_values().iter().map(|value| format!("Default: `{}`", value.display())));
    }
    lines.extend(arg.get_visible_aliases().into_iter().flatten().map(|alias| format!("Also: `--{alias}`")));
    let short = arg.get_short().map_or_default(|letter| format!("`-{letter}`, "));
    [format!("{short}`{arg}`"), lines.join("<br>")]
}
