//! The terms `except`, `addresses` and `reject_with`.

use ipnet::IpNet;
use serde_json::json;

use super::{
    address,
    term::{Entry, ReadValue, Term, located},
    word::{At, Wrong},
};
use crate::{
    document::{Reported, Table, Value, did_you_mean, list_of},
    policy::{
        Direction, Exception, Exceptions, Flows, Peer, Port, Protocol, RejectWith, SparedInterfaces, Terms,
        narrow::Narrowing,
    },
    schema::{self, Key},
};

/// The keys of a rule that an exception has, too.
const KEYS: [&str; 11] = [
    "direction",
    "protocol",
    "ports",
    "peer_ports",
    "peers",
    "addresses",
    "interfaces",
    "flows",
    "tcp_flags",
    "longer_than",
    "shorter_than",
];

/// The conditions that depend on more than the packet.
const NOT_KEYS: &[&str] = &[
    "process",
    "only_open",
    "idle",
    "share",
    "flap",
    "from_packet",
    "from_byte",
    "above_rate",
    "nth",
    "probability",
    "seed",
    "forwarded",
    "pull_cable",
];

impl Term for Exceptions {
    type Read = Self;

    fn read(table: &Table<'_>, key: &'static str) -> ReadValue<Self> {
        exceptions(table, key, true)
    }

    fn plain(read: Self) -> Self {
        read
    }

    fn keys(key: &'static str, about: &str) -> Vec<Key> {
        vec![Key::optional(key, schema::one_or_more(about, &json!({"$ref": "#/$defs/exception"})))]
    }
}

/// Returns the schema of an exception.
pub(super) fn schema() -> serde_json::Value {
    let about = "Packets that the rule leaves alone. A key that is left out matches every packet, whatever its default in a rule is.";
    let mut keys: Vec<_> = Terms::keys().into_iter().filter(|key| KEYS.contains(&key.name())).collect();
    let inner = schema::table("Packets that do not belong to the exception.", &keys);
    keys.push(Key::optional(
        "except",
        schema::one_or_more("The packets that do not belong to the exception.", &inner),
    ));
    schema::table(about, &keys)
}

/// Reads one table or a list of them. `nests` says whether these can have exceptions themselves.
fn exceptions(table: &Table<'_>, key: &'static str, nests: bool) -> ReadValue<Exceptions> {
    let Some(value) = table.optional(key) else {
        return Ok(At { value: Exceptions::default(), span: table.span() });
    };
    let help = "describe the packets, as in except = { ports = [22] } or except = { peers = [\"10.0.0.7\"] }";
    let entries = if value.is_table() || value.as_text().is_some() { vec![value] } else { value.list()? };
    if entries.is_empty() {
        return Err(value.refuse("`except` is empty", "excepts nothing", help));
    }
    let one = |entry: &Value<'_>| {
        if !entry.is_table() {
            return Err(entry.refuse("an exception must be a table", "does not say what this is", help));
        }
        let table = entry.table("an exception")?;
        if table.is_empty() {
            return Err(entry.refuse("an empty exception", "matches every packet", help));
        }
        let read = exception(table.without(NOT_KEYS), nests)?;
        if read.is_nothing() {
            let help =
                "only TCP and UDP have ports, and only TCP has `flows` and `tcp_flags`; leave a key out";
            return Err(entry.refuse(
                "an exception that no packet matches",
                "its keys contradict each other",
                help,
            ));
        }
        Ok(read)
    };
    let read: Vec<_> = entries.iter().map(one).collect();
    Ok(At { value: Exceptions(read.into_iter().collect::<Result<_, _>>()?), span: value.span() })
}

fn exception(table: Table<'_>, nests: bool) -> Result<Exception, Reported> {
    fn term<T: Term>(table: &Table<'_>, key: &'static str) -> Result<T, Reported> {
        T::read(table, key).map(|read| T::plain(read.value))
    }
    fn given<T: Term>(table: &Table<'_>, key: &'static str) -> Result<Option<T>, Reported> {
        term(table, key).map(|value| table.has(key).then_some(value))
    }
    // Read all keys before returning the first error, so that every problem is reported.
    let (direction, protocol) =
        (given::<Direction>(&table, "direction"), given::<Protocol>(&table, "protocol"));
    let (ports, peer_ports) = (term::<Vec<Port>>(&table, "ports"), term::<Vec<Port>>(&table, "peer_ports"));
    let (peers, addresses) = (term::<Vec<Peer>>(&table, "peers"), term::<Vec<IpNet>>(&table, "addresses"));
    let (interfaces, flows) = (term::<Vec<String>>(&table, "interfaces"), given::<Flows>(&table, "flows"));
    let narrowing = term::<Narrowing>(&table, "");
    let except = nests.then(|| exceptions(&table, "except", false)).transpose();
    table.finish();
    Ok(Exception {
        direction: direction?,
        protocol: protocol?,
        ports: ports?,
        peer_ports: peer_ports?,
        peers: peers?,
        addresses: addresses?,
        interfaces: interfaces?,
        flows: flows?,
        narrowing: narrowing?,
        except: except?.map_or_default(|read| read.value),
    })
}

/// Only a plan has these, so they have no key.
impl Term for SparedInterfaces {
    type Read = Self;

    fn read(table: &Table<'_>, _: &'static str) -> ReadValue<Self> {
        Ok(At { value: Self::default(), span: table.span() })
    }

    fn plain(read: Self) -> Self {
        read
    }

    fn keys(_: &'static str, _: &str) -> Vec<Key> {
        Vec::new()
    }
}

/// One of the node's own addresses.
impl Entry for IpNet {
    type Read = Self;

    fn read(value: &Value<'_>) -> Result<Self, Reported> {
        located(value, address::prefix(value.text()?))
    }

    fn schema() -> serde_json::Value {
        json!({"type": "string", "pattern": "^[0-9A-Fa-f]*[.:][0-9A-Fa-f.:/]*$"})
    }
}

impl Term for Option<RejectWith> {
    type Read = Self;

    fn read(table: &Table<'_>, key: &'static str) -> ReadValue<Self> {
        let Some(value) = table.optional(key) else { return Ok(At { value: None, span: table.span() }) };
        Ok(At { value: Some(located(&value, reject_with(value.text()?))?), span: value.span() })
    }

    fn plain(read: Self) -> Self {
        read
    }

    fn keys(key: &'static str, about: &str) -> Vec<Key> {
        vec![Key::optional(key, schema::one_of(about, &RejectWith::names().collect::<Vec<_>>()))]
    }
}

/// Reads the kind of a rejection, by netsplit's name or by that of iptables.
pub(in crate::policy) fn reject_with(text: &str) -> Result<RejectWith, Wrong> {
    let found = RejectWith::names().find(|(name, _)| name.eq_ignore_ascii_case(text));
    found.map(|(_, kind)| kind).ok_or_else(|| {
        let help = did_you_mean(text, RejectWith::names().map(|(name, _)| name)).unwrap_or_else(|| {
            format!("write {}", list_of(RejectWith::WORDS.iter().map(|(word, _)| *word), "or"))
        });
        Wrong::new(format!("packets cannot be rejected with `{text}`"), "unknown answer", help)
    })
}
