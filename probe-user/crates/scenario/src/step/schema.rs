//! The JSON schema of a `[[step]]`: the key that names the action decides which other keys are allowed.

use serde_json::{Value, json};

use super::{RESERVED, Step, until};
use crate::{ActionStep, Logged, NodeCondition, When};
use netsplit_spec::{
    policy,
    schema::{Key, TableKind, also, expression, flag, has, says, some_text, table_of_kinds, text},
};

impl Step {
    /// Returns the schema of the tables that [`Self::read`] reads.
    pub(crate) fn schema() -> Value {
        let mut name =
            some_text("The name of the step, for `revert` and for expectations that count from it.");
        name["not"] = json!({"enum": RESERVED});
        let common = [Key::optional("as", name), When::key()];
        let mut schema = table_of_kinds(
            "One step: a cut, a revert, a wait, or an action on the cluster.",
            &common,
            &kinds(),
        );
        let cut = json!({"anyOf": [has("apply"), has("rule"), has("topology")]});
        let mut keys = vec![cut, has("wait"), has("until"), has("revert")];
        keys.extend(ActionStep::keys().map(has));
        also(&mut schema, json!({"oneOf": keys}));
        let listed = json!({"anyOf": [has("state"), has("role")]});
        also(&mut schema, json!({"if": says("until", &["listed"]), "then": listed}));
        schema
    }
}

fn kinds() -> Vec<TableKind> {
    [wait(), revert()].into_iter().chain(apply()).chain(until()).chain(ActionStep::kinds()).collect()
}

/// Returns the keys that some step has.
pub(super) fn keys() -> Vec<&'static str> {
    kinds().iter().flat_map(|kind| &kind.keys).map(Key::name).chain(["as", When::key().name()]).collect()
}

fn wait() -> TableKind {
    let keys = vec![Key::required("wait", expression("How long netsplit waits."))];
    TableKind { when: has("wait"), keys }
}

fn revert() -> TableKind {
    let about = "The cuts that netsplit reverts: `true` for all cuts, or the name of one cut.";
    let which = json!({"anyOf": [{"const": true}, {"type": "string"}], "description": about});
    TableKind { when: has("revert"), keys: vec![Key::required("revert", which)] }
}

fn apply() -> [TableKind; 2] {
    let keys = |source: Vec<Key>| {
        let mut keys = source;
        keys.extend([
            Key::optional(
                "for",
                expression(
                    "The time limit of the cut. The default is the longest time until its revert, plus 30 s.",
                ),
            ),
            Key::optional(
                "must_hit",
                flag("Whether the run is invalid if a rule of the cut hits no real traffic. The default is `true`."),
            ),
        ]);
        keys
    };
    let file = text("The path of the policy file, relative to the scenario's folder.");
    let inline = vec![
        Key::optional("rule", policy::schema::rules()),
        Key::optional("topology", policy::schema::topologies()),
    ];
    [
        TableKind { when: has("apply"), keys: keys(vec![Key::required("apply", file)]) },
        TableKind { when: json!({"anyOf": [has("rule"), has("topology")]}), keys: keys(inline) },
    ]
}

fn until() -> Vec<TableKind> {
    let words: Vec<_> = until::WORDS.iter().map(|(word, _)| *word).collect();
    let plain = TableKind { when: says("until", &words), keys: until_keys(Vec::new()) };
    let log = TableKind { when: says("until", &["log"]), keys: until_keys(Logged::keys("contains")) };
    let conditions = NodeCondition::words()
        .map(|(word, keys)| TableKind { when: says("until", &[word]), keys: until_keys(keys) });
    [plain, log].into_iter().chain(conditions).collect()
}

fn until_keys(own: Vec<Key>) -> Vec<Key> {
    let plain = until::WORDS.iter().map(|(word, _)| *word).chain(["log"]);
    let words: Vec<_> = plain.chain(NodeCondition::words().map(|(word, _)| word)).collect();
    let mut keys = own;
    keys.extend([
        Key::required(
            "until",
            json!({"enum": words, "description": "The condition that netsplit waits for."}),
        ),
        Key::required("within", expression("The longest time that netsplit waits for the condition.")),
        Key::optional(
            "required",
            flag("Whether the scenario ends if the condition is not true in time. The default is `false`."),
        ),
    ]);
    keys
}
