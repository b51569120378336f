//! The JSON schema of the keys that several expectations have, and of the keys that go together.

use serde_json::{Value, json};

use crate::NodeCondition;
use netsplit_spec::schema::{Key, expression, flag, has, says, text};

pub(super) fn window(required: bool) -> Vec<Key> {
    let within = expression(
        "The latest time at which the condition may become true, counted from the moment in `after`.",
    );
    vec![
        if required { Key::required("within", within) } else { Key::optional("within", within) },
        Key::optional(
            "not_before",
            expression("The earliest time for the condition, counted from the moment in `after`."),
        ),
        after(),
    ]
}

pub(super) fn after() -> Key {
    let about = "The moment from which times count: `hit` (the default), `revert`, or a step's `as`. `hit` \
                 is the first packet that a cut hits, or the first action.";
    Key::optional("after", text(about))
}

/// Returns the keys for the time of a condition: at one moment, or throughout.
pub(super) fn time() -> Vec<Key> {
    let mut keys = window(false);
    keys.extend([
        Key::optional(
            "throughout",
            flag("Whether the condition must be true all the time, and not only at one moment."),
        ),
        Key::optional(
            "for",
            expression("How long the condition must stay true, counted from the moment in `after`."),
        ),
        Key::optional(
            "until",
            text("The condition must stay true until `end` (of the run), `revert`, or a step's `as`."),
        ),
    ]);
    keys
}

/// Returns the rules for which keys go together.
pub(super) fn conditions() -> [Value; 6] {
    let lacks = |key: &str| json!({"not": {"required": [key]}});
    let conditions: Vec<_> = NodeCondition::words().map(|(word, _)| word).collect();
    let throughout = json!({"required": ["throughout"], "properties": {"throughout": {"const": true}}});
    // For a process, the condition is that it stays the same, unless the table says otherwise.
    let stays = json!({"allOf": [
        says("that", &["process"]), lacks("state"), lacks("within"), lacks("throughout"),
    ]});
    let whole = json!({"anyOf": [throughout, stays]});
    [
        json!({
            "if": {"allOf": [says("that", &conditions), whole]},
            "then": {"properties": {"within": false}, "not": {"required": ["for", "until"]}},
            "else": {"if": says("that", &conditions), "then": {
                "required": ["within"], "properties": {"for": false, "until": false},
            }},
        }),
        json!({
            "if": says("that", &["log", "tracebacks", "writes-stop"]),
            "then": {"dependentRequired": {"not_before": ["within"], "after": ["within"]}},
        }),
        json!({"if": says("that", &["writes-stop"]), "then": {"anyOf": [has("within"), has("at_most")]}}),
        json!({"if": says("that", &["two-writable-primaries", "acknowledged-writes-lost", "lag", "stale-reads"]), "then": {"anyOf": [has("at_least"), has("at_most")]}}),
        json!({"if": says("that", &["log"]), "then": {"oneOf": [has("contains"), has("lacks")]}}),
        json!({"if": says("that", &["listed"]), "then": {"anyOf": [has("state"), has("role")]}}),
    ]
}
