//! Reads `--topology KIND NODES…`. It writes the keys that a file would have, and gives them to the reader of files.

use super::super::topology;
use crate::{
    document::{self, Problem, Problems, Rejected, list_of},
    policy::{Shape, ShapeKind},
};

pub(super) fn as_typed(words: &[String]) -> String {
    format!("--topology {}", words.join(" "))
}

/// Returns `None` if the option is not given.
pub(super) fn read(words: &[String]) -> Result<Option<Shape>, Rejected> {
    let Some((kind, sides)) = words.split_first() else { return Ok(None) };
    let (line, problems) = (as_typed(words), Problems::default());
    let keys = kind_and_keys(kind, sides)
        .map_err(|problem| problems.report(problem.at((0, line.len()).into(), "here")));
    let (kind, keys) = problems.conclude_words("the command line", &line, keys)?;
    document::read("--topology", &keys, |table| {
        let shape = topology::shape(&table, kind);
        table.finish();
        shape.map(Some)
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
