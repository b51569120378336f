//! Reads a `[[topology]]`: its shape and its members. Its other terms are read like those of a rule.

use super::{
    rule,
    term::{ReadList, ReadValue, located},
    word::{self, At, Wrong},
};
use crate::{
    document::{Problem, Problems, Reported, Table, Value, list_of},
    policy::{
        Action, Flows, Member, Peer, Protocol, RejectWith, Role, Shape, ShapeKind, Topology, terms::Draft,
    },
};

/// The terms that a topology cannot have, because its shape decides them for each edge.
pub(super) const ENDS: &[&str] = &["direction", "peers", "addresses"];

/// Reads a list of `[[topology]]` tables. `rules` is the number of rules before them.
pub(super) fn topologies(value: &Value<'_>, rules: usize) -> Result<Vec<Topology>, Reported> {
    let tables = (rules..).zip(value.tables("a topology")?);
    let read: Vec<_> = tables.map(|(origin, table)| one_topology(origin, table)).collect();
    read.into_iter().collect()
}

fn one_topology(origin: usize, table: Table<'_>) -> Result<Topology, Reported> {
    let problems = table.problems();
    let kinds = || list_of(ShapeKind::WORDS.iter().map(|(word, _)| *word), "or");
    let kind = table
        .required("kind", &format!("say which shape it has: {}", kinds()))
        .and_then(|value| value.keyword(ShapeKind::WORDS));
    // The kind decides which other fields there are.
    let kind = kind?;
    let table = table.named(called(kind)).without(ENDS);
    let shape = shape(&table, kind);
    let mut draft = Draft::read(Ok(At { value: Role::All, span: table.span() }), &table);
    if !table.has("protocol") {
        cover_every_protocol(&mut draft);
    }
    let all_addresses = rule::all_addresses(&table);
    let may_be_idle = rule::may_be_idle(&table);
    table.finish();
    rule::check(&draft, problems);
    let mut terms = draft.rule(origin)?.terms;
    if all_addresses?.unwrap_or(true) {
        terms.add_all_addresses();
    }
    Ok(Topology { terms, shape: shape?, may_be_idle: may_be_idle? })
}

/// Makes a topology that names no protocol cut all of them, unless another term means TCP.
pub(super) fn cover_every_protocol(draft: &mut Draft) {
    if !means_tcp(draft)
        && let Ok(protocol) = &mut draft.protocol
    {
        protocol.value = Protocol::Any;
    }
}

/// Returns whether a topology has ports, or a term that not every protocol can have.
fn means_tcp(draft: &Draft) -> bool {
    [&draft.ports, &draft.peer_ports].into_iter().flatten().any(|ports| !ports.value.is_empty())
        || draft.action.as_ref().is_ok_and(|action| matches!(action.value, Action::Reset | Action::Corrupt))
        || draft.reject_with.as_ref().is_ok_and(|kind| kind.value == Some(RejectWith::TcpReset))
        || draft.flows.as_ref().is_ok_and(|flows| flows.value != Flows::All)
        || draft.narrowing.as_ref().is_ok_and(|narrowing| narrowing.value.tcp_only().is_some())
}

fn called(kind: ShapeKind) -> &'static str {
    match kind {
        ShapeKind::Split => "a split",
        ShapeKind::Isolate => "an isolation",
        ShapeKind::Majority => "a majority",
        ShapeKind::Bridge => "a bridge",
        ShapeKind::Ring => "a ring",
        ShapeKind::OneWay => "a one-way cut",
        ShapeKind::Edge => "an edge",
    }
}

pub(super) fn shape(table: &Table<'_>, kind: ShapeKind) -> Result<Shape, Reported> {
    let problems = table.problems();
    match kind {
        ShapeKind::Split => {
            let groups = groups(table, 2..=usize::MAX, "groups = [[\"pg1\"], [\"pg2\", \"pg3\"]]")?;
            twice(groups.iter().flatten(), problems);
            Ok(Shape::Split { groups: groups.into_iter().map(plain).collect() })
        }
        ShapeKind::Isolate => {
            let (node, from) = (node(table, "is alone"), members(table, "from"));
            let (node, from) = (node?, from?);
            let itself = At { value: Member::from(node.value.clone()), span: node.span };
            twice([&itself].into_iter().chain(&from.value), problems);
            Ok(Shape::Isolate { node: node.value, from: plain(from.value) })
        }
        ShapeKind::Majority => {
            let (minority, keep) = (members(table, "minority"), members(table, "keep"));
            let (minority, keep) = (minority?.value, keep?.value);
            if minority.is_empty() && keep.is_empty() {
                return Err(problems.report(
                    Problem::new("a majority needs `minority` or `keep`")
                        .at(table.span(), "says neither who is cut off nor who is not")
                        .help("write minority = [\"@leader\"], or keep = [\"@leader\"] for the other side"),
                ));
            }
            twice(minority.iter().chain(&keep), problems);
            Ok(Shape::Majority { minority: plain(minority), keep: plain(keep) })
        }
        ShapeKind::Bridge => {
            let node = node(table, "hears both sides");
            let groups = groups(table, 2..=2, "groups = [[\"pg1\"], [\"pg2\"]]");
            let (node, groups) = (node?, groups?);
            let bridge = At { value: Member::from(node.value.clone()), span: node.span };
            twice([&bridge].into_iter().chain(groups.iter().flatten()), problems);
            Ok(Shape::Bridge { node: node.value, groups: groups.into_iter().map(plain).collect() })
        }
        ShapeKind::Ring => {
            let nodes = members(table, "nodes")?;
            twice(&nodes.value, problems);
            let few = matches!(nodes.value.len(), 1 | 2);
            if few && nodes.value.iter().all(|member| means_one(&member.value)) {
                return Err(problems.report(
                    Problem::new("a ring of fewer than three")
                        .at(nodes.span, "each node is a neighbour of all others")
                        .help("name three or more, or leave `nodes` out for all of the inventory's"),
                ));
            }
            Ok(Shape::Ring { nodes: plain(nodes.value) })
        }
        ShapeKind::OneWay => {
            let (from, to) = (side(table, "from", "is not heard"), side(table, "to", "does not hear"));
            let (from, to) = (from?, to?);
            twice(from.iter().chain(&to), problems);
            Ok(Shape::OneWay { from: plain(from), to: plain(to) })
        }
        ShapeKind::Edge => {
            let value = table.required("between", "name the two ends, as in between = [\"pg1\", \"pg2\"]")?;
            let ends = read_members(&value)?;
            twice(&ends, problems);
            match <[Member; 2]>::try_from(plain(ends)) {
                Ok(between) => Ok(Shape::Edge { between }),
                Err(ends) => Err(value.refuse(
                    "an edge has two ends",
                    format!("{} here", ends.len()),
                    "name two; write another [[topology]] for each further pair",
                )),
            }
        }
    }
}

/// Reads the `node` of a shape that has one.
fn node(table: &Table<'_>, does: &str) -> ReadValue<Role> {
    let value = table.required("node", &format!("say who {does}, as in node = \"@leader\""))?;
    let read = match value.text()? {
        "*" => {
            Err(Wrong::new("`*` is not one node", "all of them", "name one, or a role such as \"@leader\""))
        }
        "local" => Err(local()),
        text => word::node(text),
    };
    Ok(At { value: located(&value, read)?, span: value.span() })
}

/// Reads a field that names at least one member.
fn side(table: &Table<'_>, key: &'static str, does: &str) -> Result<Vec<At<Member>>, Reported> {
    let value = table.required(key, &format!("say who {does}, as in {key} = [\"@leader\"]"))?;
    read_members(&value)
}

/// Reads an optional field that names members.
fn members(table: &Table<'_>, key: &'static str) -> ReadList<Member> {
    match table.optional(key) {
        Some(value) => Ok(At { value: read_members(&value)?, span: value.span() }),
        None => Ok(At { value: Vec::new(), span: table.span() }),
    }
}

fn groups(
    table: &Table<'_>,
    count: std::ops::RangeInclusive<usize>,
    example: &str,
) -> Result<Vec<Vec<At<Member>>>, Reported> {
    let value = table.required("groups", &format!("say which nodes stay connected, as in {example}"))?;
    let entries = value.list()?;
    if !count.contains(&entries.len()) {
        let (wanted, help) = if count.end() == count.start() {
            ("two groups".to_owned(), "for more than two, write kind = \"split\"")
        } else {
            ("two groups or more".to_owned(), "to cut one node off from all others, write kind = \"isolate\"")
        };
        return Err(value.refuse(
            format!("`groups` must be {wanted}"),
            format!("{} here", entries.len()),
            help,
        ));
    }
    let groups: Vec<_> = entries.iter().map(read_members).collect();
    groups.into_iter().collect()
}

/// Reads a list of members, or a single one.
fn read_members(value: &Value<'_>) -> Result<Vec<At<Member>>, Reported> {
    if value.as_text().is_some() {
        return Ok(vec![member(value)?]);
    }
    let entries = value.list()?;
    if entries.is_empty() {
        return Err(value.refuse(
            format!("no node is in `{}`", value.key()),
            "empty",
            "name nodes, or roles such as \"@leader\"",
        ));
    }
    let entries: Vec<_> = entries.iter().map(member).collect();
    entries.into_iter().collect()
}

fn member(value: &Value<'_>) -> ReadValue<Member> {
    let text = value.text()?;
    let read = match text {
        "local" => Err(local()),
        _ if matches!(word::peer(text), Ok(Some(Peer::Node(role))) if role.is_only_a_peer()) => {
            Err(Wrong::new(
                format!("`{text}` cannot be a member of a topology"),
                "only a rule's peer",
                "write a [[rule]] with it in `peers`",
            ))
        }
        _ => word::peer(text).map(|who| match who {
            None => Member::Node(Role::All),
            Some(Peer::Node(role)) => Member::from(role),
            Some(Peer::Prefix(prefix)) => Member::Prefix(prefix),
        }),
    };
    Ok(At { value: located(value, read)?, span: value.span() })
}

fn local() -> Wrong {
    Wrong::new(
        "`local` cannot be used in a topology",
        "says where a rule is enforced, and names no node",
        "write the node's name in the inventory, or a role such as \"@leader\"",
    )
}

/// Returns whether the member always means one node or host, whatever the cluster's roles are.
fn means_one(member: &Member) -> bool {
    use Role::{Any, AnyReplica, Leader, Name, NthReplica, OtherReplica};
    matches!(
        member,
        Member::Node(Leader | AnyReplica | OtherReplica | NthReplica(_) | Any | Name(_)) | Member::Prefix(_)
    )
}

/// Reports every member that is named twice, in the same list or in two.
fn twice<'m>(members: impl IntoIterator<Item = &'m At<Member>>, problems: &Problems) {
    let mut seen: Vec<&At<Member>> = Vec::new();
    for member in members {
        match seen.iter().find(|earlier| earlier.value == member.value) {
            Some(earlier) => {
                problems.report(
                    Problem::new(format!("`{}` is named twice", member.value))
                        .at(member.span, "here again")
                        .at(earlier.span, "first here")
                        .help("a node can be in one place only: name it once"),
                );
            }
            None => seen.push(member),
        }
    }
}

fn plain(members: Vec<At<Member>>) -> Vec<Member> {
    members.into_iter().map(|member| member.value).collect()
}
