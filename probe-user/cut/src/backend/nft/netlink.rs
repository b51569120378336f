//! Asks the kernel which tables there are, and polls counters (`linux/netfilter/nf_tables.h`). To start `nft` for that takes ten
//! times as long.

use std::collections::HashMap;

use rtnetlink::{
    packet_core::{
        DecodeError, NLM_F_DUMP, NetlinkDeserializable, NetlinkHeader, NetlinkSerializable, NlasIterator,
    },
    sys::protocols::NETLINK_NETFILTER,
};

use super::{NftError, script::TABLE};
use crate::backend::CounterSum;
use netsplit_host::netlink::ask_of;

/// `NFNL_SUBSYS_NFTABLES`, and the requests `NFT_MSG_GET…`.
const SUBSYSTEM: u16 = 10 << 8;
const TABLES: u16 = 1;
const OBJECTS: u16 = 19;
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

impl NetlinkSerializable for Message {
    fn message_type(&self) -> u16 {
        SUBSYSTEM | self.kind
    }

    fn buffer_len(&self) -> usize {
        HEADER + self.attributes.len()
    }

    fn serialize(&self, buffer: &mut [u8]) {
        buffer.copy_from_slice(&[&[self.family, 0, 0, 0], &self.attributes[..]].concat());
    }
}

impl NetlinkDeserializable for Message {
    type Error = DecodeError;

    fn deserialize(header: &NetlinkHeader, payload: &[u8]) -> Result<Self, DecodeError> {
        let (family, attributes) =
            (payload.first().copied().unwrap_or_default(), payload.get(HEADER..).unwrap_or_default());
        Ok(Self { kind: header.message_type, family, attributes: attributes.to_vec() })
    }
}

/// Returns the values of the attributes with this number.
fn each(attributes: &[u8], number: u16) -> impl Iterator<Item = &[u8]> {
    let all = NlasIterator::new(attributes).map_while(Result::ok).filter(move |it| it.kind() == number);
    all.filter_map(|it| {
        let length = usize::from(it.length());
        it.into_inner().get(4..length)
    })
}

/// Returns the value of the attribute at the end of a path through nested ones.
fn at<'a>(attributes: &'a [u8], path: &[u16]) -> Option<&'a [u8]> {
    path.iter().try_fold(attributes, |nested, number| each(nested, *number).next())
}

fn text(value: &[u8]) -> String {
    String::from_utf8_lossy(value).trim_end_matches('\0').to_owned()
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
        .filter(|it| it != TABLE)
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
        let sum = sums.entry(at(&object, &[2]).map(text).unwrap_or_default()).or_default();
        sum.bytes += count(1);
        sum.packets += count(2);
    }
    Ok(sums)
}
