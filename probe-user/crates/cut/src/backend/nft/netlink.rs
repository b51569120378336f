//! Asks the kernel about its tables (`linux/netfilter/nf_tables.h`). To start `nft` for that takes ten times as long, its JSON lacks
//! some facts, and it crashes on the sets of a newer nft.

use std::{
    collections::{BTreeSet, HashMap},
    io,
};

use libc::NETLINK_NETFILTER;
use rtnetlink::packet_core::{
    DecodeError, EmitWriter, Emitable, EncodeError, NLA_F_NESTED, NLM_F_DUMP, NetlinkDeserializable,
    NetlinkHeader, NetlinkMessagePayload, NlasIterator,
};

use super::{NftError, sandbox, script::TABLE};
use crate::backend::CounterSum;
use netsplit_host::netlink::ask_of;

/// `NFNL_SUBSYS_NFTABLES`, and the requests `NFT_MSG_GET…`.
pub(super) const SUBSYSTEM: u16 = 10 << 8;
const TABLES: u16 = 1;
const CHAINS: u16 = 4;
const RULES: u16 = 7;
pub(super) const SETS: u16 = 10;
const ELEMENTS: u16 = 13;
pub(super) const OBJECTS: u16 = 19;
const FLOWTABLES: u16 = 23;

/// The length of `struct nfgenmsg`.
const HEADER: usize = 4;

/// The families that netsplit has tables in, by number and by nft's name (`enum` in `linux/netfilter.h`).
const FAMILIES: [(u8, &str); 2] = [(1, "inet"), (5, "netdev")];

/// A request or an object. The first attribute of each is the name of its table.
struct Message {
    kind: u16,
    family: u8,
    attributes: Vec<u8>,
}

impl NetlinkMessagePayload for Message {
    fn message_type(&self) -> u16 {
        SUBSYSTEM | self.kind
    }
}

impl Emitable for Message {
    fn emit_value(&self, out: &mut EmitWriter<'_>) -> Result<(), EncodeError> {
        out.append(&[&[self.family, 0, 0, 0], &self.attributes[..]].concat());
        Ok(())
    }
}

impl NetlinkDeserializable for Message {
    fn deserialize(header: &NetlinkHeader, payload: &[u8]) -> Result<Self, DecodeError> {
        let (family, attributes) =
            (payload.first().copied().unwrap_or_default(), payload.get(HEADER..).unwrap_or_default());
        Ok(Self { kind: header.message_type, family, attributes: attributes.to_vec() })
    }
}

/// Returns the values of the attributes with this number.
fn each(attributes: &[u8], number: u16) -> impl Iterator<Item = &[u8]> {
    let all = NlasIterator::new(attributes).into_iter().flatten();
    all.filter(move |it| it.kind_bare() == number).map(|it| it.value())
}

/// Returns the value of the attribute at the end of a path through nested ones.
fn at<'a>(attributes: &'a [u8], path: &[u16]) -> Option<&'a [u8]> {
    path.iter().try_fold(attributes, |nested, number| each(nested, *number).next())
}

fn text(value: &[u8]) -> String {
    String::from_utf8_lossy(value).trim_end_matches('\0').to_owned()
}

/// Returns the comment in nft's own data of a rule or an element: entries of a type, a length and a value.
fn comment(data: &[u8]) -> Option<String> {
    let ([kind, length], rest) = data.split_first_chunk()?;
    let (value, rest) = rest.split_at_checked(usize::from(*length))?;
    if *kind == 0 { Some(text(value)) } else { comment(rest) }
}

pub(super) fn attribute(kind: u16, value: &[u8]) -> Vec<u8> {
    let length = u16::try_from(4 + value.len()).unwrap_or(u16::MAX);
    let mut bytes = [&length.to_ne_bytes(), &kind.to_ne_bytes(), value].concat();
    bytes.resize(bytes.len().next_multiple_of(4), 0);
    bytes
}

pub(super) fn name(kind: u16, name: &str) -> Vec<u8> {
    attribute(kind, format!("{name}\0").as_bytes())
}

pub(super) fn number(kind: u16, value: u32) -> Vec<u8> {
    attribute(kind, &value.to_be_bytes())
}

pub(super) fn nested(kind: u16, attributes: &[Vec<u8>]) -> Vec<u8> {
    attribute(kind | NLA_F_NESTED, &attributes.concat())
}

pub(super) fn family_number(family: &str) -> u8 {
    FAMILIES.iter().find(|(_, name)| *name == family).map_or(0, |(number, _)| *number)
}

/// Returns the objects of a kind in netsplit's table of one family. `more` has further attributes of the request.
fn of_table(kind: u16, family: &str, more: &[u8]) -> Result<Vec<Vec<u8>>, NftError> {
    of_named_table(kind, family, TABLE, more)
}

fn of_named_table(kind: u16, family: &str, table: &str, more: &[u8]) -> Result<Vec<Vec<u8>>, NftError> {
    let attributes = [&name(1, table), more].concat();
    let answers = match ask_of(
        NETLINK_NETFILTER,
        Message { kind, family: family_number(family), attributes },
        NLM_F_DUMP,
    ) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
        other => other.map_err(NftError::Tables)?,
    };
    Ok(answers.into_iter().map(|it| it.attributes).filter(|it| text_at(it, &[1]) == table).collect())
}

fn text_at(attributes: &[u8], path: &[u16]) -> String {
    at(attributes, path).map_or_default(text)
}

fn all(kind: u16) -> Result<Vec<Message>, NftError> {
    ask_of(NETLINK_NETFILTER, Message { kind, family: 0, attributes: Vec::new() }, NLM_F_DUMP)
        .map_err(NftError::Tables)
}

/// Returns netsplit's objects of a kind, each with nft's name of its family.
fn ours(kind: u16) -> Result<Vec<(&'static str, Vec<u8>)>, NftError> {
    let own = all(kind)?
        .into_iter()
        .filter(|it| at(&it.attributes, &[1]).is_some_and(|table| text(table) == TABLE));
    Ok(own
        .filter_map(|it| Some((FAMILIES.iter().find(|(number, _)| *number == it.family)?.1, it.attributes)))
        .collect())
}

/// Returns the families in which the calling thread's network namespace has a table of netsplit's, by nft's names.
pub(super) fn families() -> Result<Vec<String>, NftError> {
    Ok(ours(TABLES)?.into_iter().map(|(family, _)| family.to_owned()).collect())
}

/// Returns the names of the tables of other programs.
pub(super) fn foreign_tables() -> Result<Vec<String>, NftError> {
    Ok(all(TABLES)?
        .iter()
        .filter_map(|it| at(&it.attributes, &[1]).map(text))
        .filter(|it| it != TABLE && it != sandbox::TABLE)
        .collect())
}

/// Returns whether there is a flowtable. Its packets pass no hook of the IP layer.
pub(super) fn has_flowtable() -> bool {
    all(FLOWTABLES).is_ok_and(|all| !all.is_empty())
}

/// Returns the counters of a namespace by name. Adds up the counters of both tables.
pub(super) fn counters() -> Result<HashMap<String, CounterSum>, NftError> {
    let mut sums: HashMap<String, CounterSum> = HashMap::new();
    for (_, object) in ours(OBJECTS)? {
        // `NFTA_OBJ_DATA` has `NFTA_COUNTER_BYTES` and `NFTA_COUNTER_PACKETS`.
        let count = |number| {
            at(&object, &[4, number]).and_then(<[u8]>::first_chunk).map_or(0, |it| u64::from_be_bytes(*it))
        };
        let sum = sums.entry(at(&object, &[2]).map_or_default(text)).or_default();
        sum.bytes += count(1);
        sum.packets += count(2);
    }
    Ok(sums)
}

/// Returns the families in which netsplit's table is switched off (`NFT_TABLE_F_DORMANT`).
pub(super) fn dormant_families() -> Result<Vec<&'static str>, NftError> {
    let is_dormant =
        |table: &[u8]| at(table, &[2]).and_then(<[u8]>::last).is_some_and(|flags| flags & 1 != 0);
    Ok(ours(TABLES)?.into_iter().filter(|(_, table)| is_dormant(table)).map(|(family, _)| family).collect())
}

/// Returns the family and the name of each table with a chain for NAT.
pub(super) fn nat_tables() -> Result<BTreeSet<(&'static str, String)>, NftError> {
    let family = |number: u8| match i32::from(number) {
        libc::NFPROTO_IPV4 => "ip",
        libc::NFPROTO_IPV6 => "ip6",
        _ => "inet",
    };
    let chains = match all(CHAINS) {
        // A kernel without nfnetlink gives the first error, and one without nf_tables the second.
        Err(NftError::Tables(error))
            if matches!(error.raw_os_error(), Some(libc::EPROTONOSUPPORT | libc::EINVAL)) =>
        {
            Vec::new()
        }
        chains => chains?,
    };
    let chains = chains.into_iter().filter(|chain| text_at(&chain.attributes, &[7]) == "nat");
    Ok(chains.map(|chain| (family(chain.family), text_at(&chain.attributes, &[1]))).collect())
}

/// Returns the family and the name of each of netsplit's [`SETS`] or [`OBJECTS`].
pub(super) fn names(kind: u16) -> Result<BTreeSet<(String, String)>, NftError> {
    Ok(ours(kind)?.iter().map(|(family, object)| ((*family).to_owned(), text_at(object, &[2]))).collect())
}

pub(super) struct KernelChain {
    pub(super) family: &'static str,
    pub(super) name: String,
    /// The interface whose hook it has.
    pub(super) device: Option<String>,
    pub(super) rules: Vec<KernelRule>,
}

pub(super) struct KernelRule {
    pub(super) handle: Option<u32>,
    pub(super) comment: Option<String>,
}

/// Returns netsplit's chains.
pub(super) fn chains() -> Result<Vec<KernelChain>, NftError> {
    let mut chains = Vec::new();
    for (_, family) in FAMILIES {
        let mut rules = HashMap::<String, Vec<KernelRule>>::new();
        for rule in of_table(RULES, family, &[])? {
            let handle = at(&rule, &[3]).and_then(<[u8]>::last_chunk).map(|it| u32::from_be_bytes(*it));
            let comment = at(&rule, &[7]).and_then(comment);
            rules.entry(text_at(&rule, &[2])).or_default().push(KernelRule { handle, comment });
        }
        for chain in of_table(CHAINS, family, &[])? {
            let name = text_at(&chain, &[3]);
            let rules = rules.remove(&name).unwrap_or_default();
            chains.push(KernelChain { family, name, device: at(&chain, &[4, 4, 1]).map(text), rules });
        }
    }
    Ok(chains)
}

pub(super) struct KernelElement {
    pub(super) key: Vec<u8>,
    /// The packets of its counter. 0 if it has none.
    pub(super) packets: u64,
    pub(super) bytes: u64,
    pub(super) comment: Option<String>,
}

/// Returns the elements of one of netsplit's sets, or none if there is no such set.
pub(super) fn elements(family: &str, set: &str) -> Result<Vec<KernelElement>, NftError> {
    elements_in(family, TABLE, set)
}

/// Does the same for a set of any table.
pub(super) fn elements_in(family: &str, table: &str, set: &str) -> Result<Vec<KernelElement>, NftError> {
    // `NFTA_SET_ELEM_EXPR` has `NFTA_EXPR_DATA`, and that has `NFTA_COUNTER_BYTES` and `NFTA_COUNTER_PACKETS`.
    let count = |attributes: &[u8], number| {
        at(attributes, &[7, 2, number]).and_then(<[u8]>::first_chunk).map_or(0, |it| u64::from_be_bytes(*it))
    };
    let element = |attributes: &[u8]| KernelElement {
        key: at(attributes, &[1, 1]).unwrap_or_default().to_vec(),
        bytes: count(attributes, 1),
        packets: count(attributes, 2),
        comment: at(attributes, &[6]).and_then(comment),
    };
    let answers = of_named_table(ELEMENTS, family, table, &name(2, set))?;
    Ok(answers
        .iter()
        .flat_map(|answer| each(answer, 3))
        .flat_map(|list| each(list, 1))
        .map(element)
        .collect())
}

/// Returns whether a table of the family `inet` has a rule.
pub(super) fn has_rule(table: &str) -> bool {
    let request = Message { kind: RULES, family: family_number("inet"), attributes: name(1, table) };
    ask_of(NETLINK_NETFILTER, request, NLM_F_DUMP).is_ok_and(|rules| !rules.is_empty())
}
