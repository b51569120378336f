//! The table `[[expect]]`: for each word in `that`, how its fields are read, and their JSON schema.

use serde_json::{Value, json};

use super::{
    Amount, Benign, Check, Expectation, ExpectedFencing, TimeOrigin, Timing, Window,
    keys::{after, conditions, time, window},
    origin::Named,
    patroni::log::{BENIGN, OTHER},
};
use crate::{
    Expression, Logged, NodeCondition, When,
    node_condition::{ConditionSpec, node, node_or_every, words},
};
use netsplit_spec::{
    document::{self, Problem, Reported, Table, not_a_name},
    policy::{Namer, Role},
    schema::{Key, TableKind, also, expression, flag, integer, one_of, says, some_text, table_of_kinds},
};

/// Reads the fields that only this expectation has.
type Reader = fn(&Table<'_>, Named<'_>) -> Result<Check, Reported>;

/// Returns the keys that the [`Reader`] reads. The argument is the schema's condition for the tables of this expectation.
type Kinds = fn(Value) -> Vec<TableKind>;

/// Every expectation except the conditions on a node: the word in `that`, its reader and its keys.
const EXPECTATIONS: [(&str, Reader, Kinds); 18] = [
    ("leader-lost", |table, steps| Ok(Check::LeaderLost(Window::read(table, steps)?)), in_window),
    ("new-leader", |table, steps| Ok(Check::NewLeader(Window::read(table, steps)?)), in_window),
    (
        "leader-unchanged",
        |table, steps| {
            let length = table.optional("for").map(Expression::read).transpose();
            let after = TimeOrigin::after(table, steps);
            Ok(Check::LeaderUnchanged { after: after?, length: length? })
        },
        |when| {
            let about = "How long the same node must hold the leader key, counted from the moment in `after`. \
                 The default is until the end of the run.";
            kind(when, vec![Key::optional("for", expression(about)), after()])
        },
    ),
    (
        "leader-is",
        |table, _| Ok(Check::LeaderIs(node(table)?)),
        |when| {
            let about = "The node that must hold the leader key at the end of the run.";
            kind(when, vec![Key::required("node", Role::schema(about, Namer::Expectation))])
        },
    ),
    (
        "fenced",
        |table, steps| {
            let (window, fencing) = (Window::read(table, steps), ExpectedFencing::read(table));
            Ok(Check::Fenced(fencing?, window?))
        },
        |when| {
            let node = "The nodes of which one must be fenced. The default is every node.";
            let most = "How many nodes may be fenced in the whole run. With 0, none has to be, and `within` says how long to watch.";
            let own = [
                Key::optional("node", Role::schema(node, Namer::Step)),
                Key::optional(
                    "on_two_nodes",
                    Role::schema(
                        "The same, if the cluster has two nodes. Neither has a majority then. The default is `node`.",
                        Namer::Step,
                    ),
                ),
                Key::optional("at_most", integer(most, &(0..=i64::from(u16::MAX)))),
            ];
            kind(when, own.into_iter().chain(window(true)).collect())
        },
    ),
    ("member-back", |table, steps| Ok(Check::MemberBack(Window::read(table, steps)?)), in_window),
    ("writes-stop", writes_stop, |when| {
        let bound = expression("The longest outage of writes that is allowed.");
        kind(when, window(false).into_iter().chain([Key::optional("at_most", bound)]).collect())
    }),
    (
        "writes-continue",
        |table, _| {
            let unless_address_moves =
                table.optional(UNLESS_ADDRESS_MOVES).map(Expression::read).transpose()?;
            Ok(Check::WritesContinue { unless_address_moves })
        },
        |when| {
            let about = "How long writes may stop if a fault hits the holder of a virtual address, and another machine takes that over.";
            kind(when, vec![Key::optional(UNLESS_ADDRESS_MOVES, expression(about))])
        },
    ),
    ("writes-back", |table, steps| Ok(Check::WritesBack(Window::read(table, steps)?)), in_window),
    ("no-acknowledged-write-lost", |_, _| Ok(Check::WritesLost { at_least: 0, at_most: Some(0) }), no_keys),
    ("acknowledged-writes-lost", writes_lost, |when| {
        let bound = |about| integer(about, &(0..=i64::MAX));
        let keys = vec![
            Key::optional("at_least", bound("The smallest number of acknowledged writes that must be lost.")),
            Key::optional("at_most", bound("The largest number of acknowledged writes that may be lost.")),
        ];
        kind(when, keys)
    }),
    ("two-writable-primaries", two_writable, |when| {
        let least = "The shortest total time for which two nodes must be writable at the same time.";
        let most = "The longest total time for which two nodes may be writable at the same time.";
        let keys =
            vec![Key::optional("at_least", expression(least)), Key::optional("at_most", expression(most))];
        kind(when, keys)
    }),
    ("lag", lag, |when| {
        let node = "The nodes to check. The default is `@replica`.";
        let bound = |about: &str| {
            let size = json!({"type": "string", "pattern": "^ *[0-9]+ *[kMG]?B *$"});
            let about = format!("{about}: a time span, or a size such as `1MB`.");
            json!({"anyOf": [expression("A time span."), size], "description": about})
        };
        let keys = vec![
            Key::optional("node", Role::schema(node, Namer::Expectation)),
            Key::optional("at_least", bound("How far one of the nodes must fall behind the leader")),
            Key::optional("at_most", bound("How far each of the nodes may fall behind the leader")),
        ];
        kind(when, keys)
    }),
    ("stale-reads", stale_reads, |when| {
        let keys = vec![
            Key::optional("at_least", expression("How stale one read of the client must be.")),
            Key::optional("at_most", expression("How stale each read of the client may be.")),
        ];
        kind(when, keys)
    }),
    ("timeline-grows", |_, _| Ok(Check::Timeline { grows: true }), no_keys),
    ("timeline-unchanged", |_, _| Ok(Check::Timeline { grows: false }), no_keys),
    ("log", log, |when| {
        let contains = json!({"allOf": [when, {"required": ["contains"]}]});
        let lacks = json!({"allOf": [when, {"not": {"required": ["contains"]}}]});
        let keys = Logged::keys("contains").into_iter().chain(window(false)).collect();
        vec![TableKind { when: contains, keys }, TableKind { when: lacks, keys: Logged::keys("lacks") }]
    }),
    ("tracebacks", tracebacks, |when| {
        let benign = "What is expected of harmless tracebacks. They only show that a client closed its connection. \
             The default is `allowed`.";
        let other = "Whether the log may have other tracebacks. The default is `none`.";
        let keys = vec![
            Logged::node_key(),
            Key::optional("benign", one_of(benign, &BENIGN)),
            Key::optional("other", one_of(other, &OTHER)),
        ];
        let expected = json!({"allOf": [when, says("benign", &["expected"])]});
        let others = json!({"allOf": [when, {"not": says("benign", &["expected"])}]});
        // Only an expected event can have a time limit.
        let timed = keys.iter().cloned().chain(window(false)).collect();
        vec![TableKind { when: expected, keys: timed }, TableKind { when: others, keys }]
    }),
];

const UNLESS_ADDRESS_MOVES: &str = "unless_address_moves";

/// The expectations that are about one client.
const OF_A_CLIENT: [&str; 6] = [
    "writes-stop",
    "writes-continue",
    "writes-back",
    "no-acknowledged-write-lost",
    "acknowledged-writes-lost",
    "stale-reads",
];

/// What reads the fields of an expectation.
#[derive(Clone, Copy)]
enum Word {
    Own(Reader),
    Node(&'static ConditionSpec),
}

impl Expectation {
    /// Reads one table. `steps` are the steps that an expectation can count from.
    pub(crate) fn read(table: Table<'_>, steps: Named<'_>) -> Result<Self, Reported> {
        let that = table.required("that", "say what must be true, as in that = \"leader-lost\"")?;
        let own = EXPECTATIONS.map(|(word, read, _)| (word, Word::Own(read)));
        let word = that.keyword(&words(&own, Word::Node))?;
        let name = match table.optional("name") {
            Some(value) => value.name(not_a_name),
            None => that.text(),
        };
        let in_table = table.optional("table").map_or(Ok(true), |value| value.boolean());
        let abort = abort_if_true(&table);
        let when = When::read(&table);
        let client = if OF_A_CLIENT.contains(&that.text()?) { client(&table) } else { Ok(None) };
        let check = match word {
            Word::Own(read) => read(&table, steps),
            Word::Node(spec) => seen(spec, &table, steps),
        };
        table.finish();
        let (check, abort) = (check?, abort?);
        if let Some(value) = abort
            && !check.can_fail_early()
        {
            return Err(value.refuse(
                "this expectation cannot abort a run",
                "it is decided only at the end",
                "leave `abort` out",
            ));
        }
        Ok(Self {
            name: name?.to_owned(),
            when: when?,
            in_table: in_table?,
            client: client?,
            check,
            abort: abort.is_some(),
        })
    }

    /// Returns the schema of the tables that [`Self::read`] reads.
    pub(crate) fn schema() -> Value {
        let own = EXPECTATIONS.iter().map(|(word, ..)| *word);
        let words: Vec<_> = own.chain(NodeCondition::words().map(|(word, _)| word)).collect();
        let common = [
            Key::required("that", json!({"enum": words, "description": "The condition that must be true."})),
            Key::optional(
                "name",
                some_text(
                    "The stable name of the expectation in `result.json`. The default is the word in `that`.",
                ),
            ),
            Key::optional(
                "table",
                flag("Whether the suite's table shows this expectation. The default is `true`."),
            ),
            Key::optional(
                "abort",
                flag("Whether the run ends its faults as soon as this can no longer be met."),
            ),
            When::key(),
        ];
        let client = "The client that the condition is about, such as `new-connections`, `beside-@leader`, or `*` for all that write. The default is `app`, \
            and `reader` for reads.";
        let own = EXPECTATIONS.iter().flat_map(|(word, _, kinds)| {
            kinds(says("that", &[word])).into_iter().map(move |mut kind| {
                kind.keys
                    .extend(OF_A_CLIENT.contains(word).then(|| Key::optional("client", some_text(client))));
                kind
            })
        });
        let mut kinds: Vec<_> = own.collect();
        kinds.extend(NodeCondition::words().map(|(text, own)| {
            let keys = own.into_iter().chain(time()).collect();
            TableKind { when: says("that", &[text]), keys }
        }));
        let mut schema = table_of_kinds("A condition that the record of the run must meet.", &common, &kinds);
        for condition in conditions() {
            also(&mut schema, condition);
        }
        schema
    }
}

/// Returns the value of `abort` if it is true, so that a problem can point at it.
fn abort_if_true<'d>(table: &Table<'d>) -> Result<Option<document::Value<'d>>, Reported> {
    let Some(value) = table.optional("abort") else { return Ok(None) };
    Ok(value.boolean()?.then_some(value))
}

fn client(table: &Table<'_>) -> Result<Option<String>, Reported> {
    let Some(value) = table.optional("client") else { return Ok(None) };
    Ok(Some(value.name(not_a_name)?.to_owned()))
}

fn kind(when: Value, keys: Vec<Key>) -> Vec<TableKind> {
    vec![TableKind { when, keys }]
}

fn in_window(when: Value) -> Vec<TableKind> {
    kind(when, window(true))
}

fn no_keys(when: Value) -> Vec<TableKind> {
    kind(when, Vec::new())
}

fn seen(spec: &ConditionSpec, table: &Table<'_>, steps: Named<'_>) -> Result<Check, Reported> {
    let condition = NodeCondition::read(spec, table);
    // For a process without `state`, the condition is that it stays the same.
    let stays = spec.word == "process" && !table.has("state");
    let timing = Timing::read(table, steps, stays);
    Ok(Check::Seen(condition?, timing?))
}

/// Reads an optional window, which is there if any of its fields is.
fn optional_window(table: &Table<'_>, steps: Named<'_>) -> Result<Option<Window>, Reported> {
    let there = ["within", "not_before", "after"].iter().any(|key| table.has(key));
    if there { Window::read(table, steps).map(Some) } else { Ok(None) }
}

fn writes_stop(table: &Table<'_>, steps: Named<'_>) -> Result<Check, Reported> {
    let at_most = table.optional("at_most").map(Expression::read).transpose();
    if table.has("at_most") {
        let window = optional_window(table, steps);
        return Ok(Check::WritesStop { window: window?, at_most: at_most? });
    }
    let help = "say by when, as in within = \"10s\", or for how long at most, as in at_most = \"10s\"";
    Ok(Check::WritesStop { window: Some(Window::read_or(table, steps, help)?), at_most: at_most? })
}

fn writes_lost(table: &Table<'_>, _: Named<'_>) -> Result<Check, Reported> {
    let bound = |key| table.optional(key).map(|value| value.integer(0..=i64::MAX)).transpose();
    let (at_least, at_most) = (bound("at_least"), bound("at_most"));
    let (at_least, at_most) = (at_least?, at_most?);
    bounded(table, "acknowledged-writes-lost", "at_least = 1, or at_most = 100")?;
    Ok(Check::WritesLost { at_least: at_least.unwrap_or_default(), at_most })
}

fn log(table: &Table<'_>, steps: Named<'_>) -> Result<Check, Reported> {
    match (table.has("contains"), table.has("lacks")) {
        (true, false) => {
            let logged = Logged::read(table, "contains");
            let window = optional_window(table, steps);
            Ok(Check::LogContains(logged?, window?))
        }
        (false, true) => Ok(Check::LogLacks(Logged::read(table, "lacks")?)),
        (both, _) => {
            let label = if both { "both are there" } else { "neither is there" };
            let asked = ["contains", "lacks", "node", "level", "within", "after", "not_before"];
            for key in asked {
                table.optional(key);
            }
            Err(table.problems().report(
                Problem::new("`log` needs `contains` or `lacks`")
                    .at(table.span(), label)
                    .help("write contains = \"promoted self to leader\", or lacks = \"Traceback\""),
            ))
        }
    }
}

fn tracebacks(table: &Table<'_>, steps: Named<'_>) -> Result<Check, Reported> {
    let node = node_or_every(table);
    let benign = table.optional("benign").map_or(Ok(Benign::Allowed), |value| value.keyword(&BENIGN));
    let others = table.optional("other").map_or(Ok(false), |value| value.keyword(&OTHER));
    // Only an expected event can have a time limit.
    let window = if benign == Ok(Benign::Expected) { optional_window(table, steps) } else { Ok(None) };
    Ok(Check::Tracebacks { node: node?, benign: benign?, others: others?, window: window? })
}

fn two_writable(table: &Table<'_>, _: Named<'_>) -> Result<Check, Reported> {
    let at_least = table.optional("at_least").map(Expression::read).transpose();
    let at_most = table.optional("at_most").map(Expression::read).transpose();
    let (at_least, at_most) = (at_least?, at_most?);
    bounded(table, "two-writable-primaries", "at_least = \"5s\", or at_most = \"0s\" for never")?;
    Ok(Check::TwoWritablePrimaries { at_least, at_most })
}

fn lag(table: &Table<'_>, _: Named<'_>) -> Result<Check, Reported> {
    let node = if table.has("node") { node(table) } else { node_or_every(table).map(|_| Role::Replica) };
    let [at_least, at_most] =
        ["at_least", "at_most"].map(|key| table.optional(key).map(Amount::read).transpose());
    let (node, at_least, at_most) = (node?, at_least?, at_most?);
    bounded(table, "lag", "at_most = \"5s\", or at_most = \"1MB\"")?;
    Ok(Check::Lag { node, at_least, at_most })
}

fn stale_reads(table: &Table<'_>, _: Named<'_>) -> Result<Check, Reported> {
    let [at_least, at_most] =
        ["at_least", "at_most"].map(|key| table.optional(key).map(Expression::read).transpose());
    let (at_least, at_most) = (at_least?, at_most?);
    bounded(table, "stale-reads", "at_most = \"5s\"")?;
    Ok(Check::StaleReads { at_least, at_most })
}

/// Refuses a table that has neither `at_least` nor `at_most`.
fn bounded(table: &Table<'_>, that: &str, example: &str) -> Result<(), Reported> {
    if table.has("at_least") || table.has("at_most") {
        return Ok(());
    }
    let problem = Problem::new(format!("`{that}` needs a bound"));
    let problem = problem.at(table.span(), "neither `at_least` nor `at_most`");
    Err(table.problems().report(problem.help(format!("write {example}"))))
}
