//! The JSON schema of policy files. It uses the same lists of words as the parser.
//!
//! The schema checks keys, types, bounds and words. Only the parser checks that the parts of a rule do not contradict each other,
//! that an address has no bits behind its prefix, and that a rule can match at all.

use serde_json::{Value, json};

use super::{ALL_ADDRESSES, MUST_HIT, except, lines, topology::ENDS};
use crate::{
    policy::{Namer, Role, ShapeKind, Terms},
    schema::{
        Key, TableKind, also, flag, has, node, one_of, one_or_more, party, says, some_of, table,
        table_of_kinds, text,
    },
};

pub fn policy() -> Value {
    let mut schema = table(
        "A policy. It says which nodes are cut from which peers, how, and for which packets.",
        &[
            Key::optional(
                "description",
                text(
                    "A description of the cut for people. The default is the file's name without extension.",
                ),
            ),
            Key::optional("rule", rules()),
            Key::optional("topology", topologies()),
        ],
    );
    schema["anyOf"] = json!([{"required": ["rule"]}, {"required": ["topology"]}]);
    schema["$defs"] = definitions();
    schema
}

/// Returns the definitions that [`rules`] and [`topologies`] refer to.
pub fn definitions() -> Value {
    json!({"rule": rule(), "topology": topology(), "exception": except::schema()})
}

/// Returns the schema of the `[[rule]]` tables of a policy, or of another file that contains one.
pub fn rules() -> Value {
    let reference = json!({"$ref": "#/$defs/rule"});
    some_of("The rules of the cut. If two rules match a packet, the earlier rule decides.", &reference)
}

/// Returns the schema of the `[[topology]]` tables.
pub fn topologies() -> Value {
    json!({
        "type": "array", "items": {"$ref": "#/$defs/topology"},
        "description": "Cuts of a certain shape, such as a split. netsplit makes rules from them. These come after all other rules.",
    })
}

fn rule() -> Value {
    let words: Vec<_> = Role::spellings(Namer::Policy).chain(["local", "*"]).collect();
    let about = "The node on which netsplit enforces the rule: its name in the inventory, a role, `*` for every node, or \
                 `local` for the target that the command names. A list names several nodes.";
    let mut keys = vec![Key::required("node", one_or_more(about, &node(about, &words)))];
    let line = text("A line of iptables or ip6tables, such as `-A INPUT -p tcp --dport 5432 -j DROP`.");
    keys.push(Key::optional(
        lines::KEY,
        one_or_more("The rule as lines of iptables, instead of the other keys.", &line),
    ));
    keys.extend(Terms::keys());
    keys.extend([all_addresses(), must_hit()]);
    let mut schema = table("One rule: which packets of a node it matches, and what happens to them.", &keys);
    schema["required"] = json!(["node"]);
    let beside_lines =
        json!({"propertyNames": {"enum": ["node", lines::KEY, "close_sockets", ALL_ADDRESSES, MUST_HIT]}});
    also(&mut schema, json!({"if": has(lines::KEY), "then": beside_lines, "else": has("action")}));
    schema
}

/// Describes a `[[topology]]`. Its shape decides which keys it has.
fn topology() -> Value {
    let mut common = vec![Key::required(
        "kind",
        one_of(
            "The shape of the cut. It decides which members no longer receive packets from which others.",
            ShapeKind::WORDS,
        ),
    )];
    common.extend(Terms::keys().into_iter().filter(|key| !ENDS.contains(&key.name())));
    common.extend([all_addresses(), must_hit()]);
    let kinds = ShapeKind::WORDS
        .iter()
        .map(|(word, kind)| TableKind { when: says("kind", &[word]), keys: keys(*kind) });
    let mut schema = table_of_kinds(
        "A cut of a certain shape. `ports` are the ports of the member that no longer receives packets.",
        &common,
        &kinds.collect::<Vec<_>>(),
    );
    let either = json!({"anyOf": [{"required": ["minority"]}, {"required": ["keep"]}]});
    also(&mut schema, json!({"if": says("kind", &["majority"]), "then": either}));
    schema
}

fn keys(kind: ShapeKind) -> Vec<Key> {
    match kind {
        ShapeKind::Split => vec![Key::required("groups", groups(2, None))],
        ShapeKind::Isolate => vec![
            Key::required("node", one_node("The node that is cut off.")),
            Key::optional(
                "from",
                members("The members that the node is cut from. The default is every other node."),
            ),
        ],
        ShapeKind::Majority => vec![
            Key::optional("minority", members("The members that are cut off from all others.")),
            Key::optional("keep", members("The members that must be on the majority's side.")),
        ],
        ShapeKind::Bridge => vec![
            Key::required("node", one_node("The node that still reaches both groups.")),
            Key::required("groups", groups(2, Some(2))),
        ],
        ShapeKind::Ring => {
            vec![Key::optional(
                "nodes",
                members("The members in ring order. The default is all nodes in the inventory's order."),
            )]
        }
        ShapeKind::OneWay => vec![
            Key::required("from", members("The members whose packets no longer arrive at `to`.")),
            Key::required("to", members("The members that no longer receive packets from `from`.")),
        ],
        ShapeKind::Edge => {
            let mut ends = json!({"type": "array", "items": member(), "minItems": 2, "maxItems": 2});
            ends["description"] = json!("The two members that are cut from each other.");
            vec![Key::required("between", ends)]
        }
    }
}

fn one_node(description: &str) -> Value {
    let mut schema = node(description, &Role::spellings(Namer::Policy).collect::<Vec<_>>());
    schema["not"] = json!({"const": "local"});
    schema
}

fn member() -> Value {
    party(&Role::spellings(Namer::Policy).chain(["*"]).collect::<Vec<_>>())
}

fn members(description: &str) -> Value {
    one_or_more(description, &member())
}

fn groups(least: usize, most: Option<usize>) -> Value {
    let mut schema = json!({
        "type": "array", "minItems": least, "items": one_or_more("The members of one group.", &member()),
        "description": "The groups that are cut from each other.",
    });
    if let Some(most) = most {
        schema["maxItems"] = json!(most);
    }
    schema
}

fn all_addresses() -> Key {
    let about = "Whether the cut covers all addresses that its machines have when it begins, such as those of IPv6 and of a second interface. \
                 With `false`, it covers only those in the inventory. The default is `true` in a topology, and `false` in a rule.";
    Key::optional(ALL_ADDRESSES, flag(about))
}

fn must_hit() -> Key {
    let about =
        "Whether a run is invalid if this rule or topology hits no real traffic. The default is `true`.";
    Key::optional(MUST_HIT, flag(about))
}
