//! Reads `--topology KIND NODES…`. It writes the keys that a file would have, and gives them to the reader of files.

use clap::{Arg, ArgAction, ArgMatches, Command};

use super::{super::topology, HEADING};
use crate::{
    document::{self, Problem, Problems, Rejected, list_of},
    policy::{Shape, ShapeKind},
};

const OPTION: &str = "topology";

const HELP: &str = "Partition the nodes of --cluster or of a sandbox: `edge a b`, `isolate a`, `split a b,c`, `one-way a b,c` (from a to these), \
    `bridge a b c` (only b reaches both sides), `ring`, or `majority a` (with a in it); repeat it for more. It cuts all addresses of the \
    nodes, and every protocol unless ports or another option mean TCP";

/// The words of each `--topology`. clap's derive would join them into one list.
#[derive(Debug)]
pub(super) struct TopologyOptions(Vec<Vec<String>>);

impl clap::Args for TopologyOptions {
    fn augment_args(command: Command) -> Command {
        let option = Arg::new(OPTION).long(OPTION).value_names(["KIND", "NODES"]).num_args(1..);
        let option = option.action(ArgAction::Append).help(HELP).help_heading(HEADING);
        command.arg(option.conflicts_with_all(["iptables", "peers", "addresses", "direction"]))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl clap::FromArgMatches for TopologyOptions {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let each = matches.get_occurrences::<String>(OPTION).into_iter().flatten();
        Ok(Self(each.map(|words| words.cloned().collect()).collect()))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

impl TopologyOptions {
    pub(super) fn is_given(&self) -> bool {
        !self.0.is_empty()
    }

    pub(super) fn as_typed(&self) -> String {
        self.0.iter().map(|words| as_typed(words)).collect::<Vec<_>>().join(" ")
    }

    pub(super) fn shapes(&self) -> Result<Vec<Shape>, Rejected> {
        self.0.iter().map(|words| read(words)).collect()
    }
}

fn as_typed(words: &[String]) -> String {
    format!("--topology {}", words.join(" "))
}

/// clap ensures that there is at least one word.
fn read(words: &[String]) -> Result<Shape, Rejected> {
    let (kind, sides) = (&words[0], &words[1..]);
    let (line, problems) = (as_typed(words), Problems::default());
    let keys = kind_and_keys(kind, sides)
        .map_err(|problem| problems.report(problem.at((0, line.len()).into(), "here")));
    let (kind, keys) = problems.conclude_words("the command line", &line, keys)?;
    document::read("--topology", &keys, |table| {
        let shape = topology::shape(&table, kind);
        table.finish();
        shape
    })
}

fn kind_and_keys(word: &str, sides: &[String]) -> Result<(ShapeKind, String), Problem> {
    let Some(&(_, kind)) = ShapeKind::WORDS.iter().find(|(known, _)| known.eq_ignore_ascii_case(word)) else {
        let kinds = list_of(ShapeKind::WORDS.iter().map(|(known, _)| *known), "or");
        return Err(Problem::new(format!("`{word}` is no kind of topology"))
            .help(format!("begin with {kinds}, as in `--topology edge a b`")));
    };
    let sides: Vec<Vec<&str>> =
        sides.iter().map(|side| side.split(',').filter(|member| !member.is_empty()).collect()).collect();
    match keys(kind, &sides) {
        Some(keys) => Ok((kind, keys)),
        None => Err(Problem::new(format!("these nodes do not fit `{kind}`")).help(usage(kind))),
    }
}

/// Returns `None` if the shape has another number of sides, or needs one node where a side has several.
fn keys(kind: ShapeKind, sides: &[Vec<&str>]) -> Option<String> {
    let all = sides.concat();
    Some(match (kind, sides) {
        (ShapeKind::Edge, _) if all.len() == 2 => format!("between = {all:?}"),
        (ShapeKind::Ring, []) => String::new(),
        (ShapeKind::Ring, _) => format!("nodes = {all:?}"),
        (ShapeKind::Split, [_, _, ..]) => format!("groups = {sides:?}"),
        (ShapeKind::OneWay, [from, to]) => format!("from = {from:?}\nto = {to:?}"),
        (ShapeKind::Majority, [keep]) => format!("keep = {keep:?}"),
        (ShapeKind::Isolate, [node]) => format!("node = {:?}", only(node)?),
        (ShapeKind::Isolate, [node, from]) => format!("node = {:?}\nfrom = {from:?}", only(node)?),
        (ShapeKind::Bridge, [left, node, right]) => {
            format!("node = {:?}\ngroups = {:?}", only(node)?, [left, right])
        }
        _ => return None,
    })
}

fn only<'s>(side: &[&'s str]) -> Option<&'s str> {
    match side {
        [only] => Some(only),
        _ => None,
    }
}

fn usage(kind: ShapeKind) -> &'static str {
    match kind {
        ShapeKind::Edge => "name its two ends, as in `--topology edge a b`",
        ShapeKind::Ring => "name the nodes in their order, or none for all",
        ShapeKind::Split => "name two groups or more, as in `--topology split a b,c`",
        ShapeKind::OneWay => "name the senders, and then the receivers, as in `--topology one-way a b,c`",
        ShapeKind::Majority => "name the nodes that stay in the majority, as in `--topology majority a,b`",
        ShapeKind::Isolate => {
            "name one node, as in `--topology isolate a`; with `isolate a b,c`, it loses only b and c"
        }
        ShapeKind::Bridge => {
            "name one side, the node that reaches both, and the other side, as in `--topology bridge a b c,d`"
        }
    }
}
