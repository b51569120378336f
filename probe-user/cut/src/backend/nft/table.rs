//! Reads and changes netsplit's tables in the calling thread's network namespace with nft.

use std::{
    collections::HashMap,
    fs::File,
    io::{self, Seek, Write},
    os::unix::process::CommandExt,
    path::Path,
    process::Command,
};

use nftables::{
    expr::{Expression, NamedExpression},
    schema::{Chain, Set},
};
use rtnetlink::{
    packet_core::{
        DecodeError, NLM_F_DUMP, NetlinkDeserializable, NetlinkHeader, NetlinkSerializable, NlasIterator,
        parse_string,
    },
    sys::protocols::NETLINK_NETFILTER,
};
use rustix::{
    fs::{MemfdFlags, memfd_create},
    process::{Signal, geteuid, set_parent_process_death_signal},
    thread::{
        CapabilitySet, CapabilitySets, capabilities, configure_capability_in_ambient_set, set_capabilities,
    },
};
use serde::{Deserialize, de::DeserializeOwned};
use serde_json::Value;

use super::{
    NftError,
    record::NftCutRecord,
    script::{JOURNAL, Known, TABLE},
};
use crate::backend::CounterSum;
use netsplit_host::{netlink::ask_of, within_file};
use netsplit_model::causes::in_a_line;

/// Runs code in the network namespace of a file. Returns `None` if the namespace no longer exists.
pub(super) fn inside<T: Send>(
    file: &Path,
    work: impl FnOnce() -> Result<T, NftError> + Send,
) -> Result<Option<T>, NftError> {
    match within_file(file, work) {
        Ok(done) => done.map(Some),
        Err(error) => {
            tracing::debug!(?file, %error, "the namespace was removed at this moment");
            Ok(None)
        }
    }
}

/// Runs a transaction, as a whole or not at all.
pub(super) fn run(script: &str) -> Result<(), NftError> {
    nft("change its rules", &["-f", "-"], script).map(drop)
}

/// Lets the kernel check a transaction without applying it.
pub(super) fn check(script: &str) -> Result<(), NftError> {
    nft("take these rules", &["-c", "-f", "-"], script).map(drop)
}

/// Runs `nft` and returns its output. The crate's own helpers lose the error messages.
fn nft(doing: &'static str, arguments: &[&str], input: &str) -> Result<String, NftError> {
    tracing::trace!(input, "nft {arguments:?}");
    let mut nft = Command::new("nft");
    nft.args(arguments).stdin(whole(input).map_err(NftError::Run)?);
    if !geteuid().is_root() {
        // nft gets a capability that this user lacks, so it must not be the user's own program.
        nft.env("PATH", "/usr/sbin:/usr/bin:/sbin:/bin");
    }
    // SAFETY: between fork and exec these make system calls, and allocate nothing.
    unsafe { nft.pre_exec(end_with_this_thread).pre_exec(pass_on_net_admin) };
    let output = nft.output().map_err(|error| match error.kind() {
        io::ErrorKind::NotFound => NftError::NotThere(error),
        _ => NftError::Run(error),
    })?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    let complaint = String::from_utf8_lossy(&output.stderr);
    // After the first line, nft draws an arrow below the command.
    let no_reason = || format!("it gave no reason ({})", output.status);
    let said = complaint.lines().next().map_or_else(no_reason, |line| line.trim().to_owned());
    tracing::debug!(%complaint, input, "nft refused");
    Err(NftError::Refused { doing, said })
}

/// Returns a file with the whole input. With a pipe, nft would run half a script if netsplit was killed while it wrote.
fn whole(input: &str) -> io::Result<File> {
    let mut file = File::from(memfd_create("netsplit", MemfdFlags::CLOEXEC)?);
    file.write_all(input.as_bytes())?;
    file.rewind()?;
    Ok(file)
}

/// Ends nft when netsplit is killed: the lock is free then, and other processes rely on what they read.
fn end_with_this_thread() -> io::Result<()> {
    Ok(set_parent_process_death_signal(Some(Signal::KILL))?)
}

/// Lets nft change rules if netsplit is not root but has the capability from its file. Such capabilities are not
/// inherited otherwise (capabilities(7)).
fn pass_on_net_admin() -> io::Result<()> {
    let needed = CapabilitySet::NET_ADMIN;
    let own = capabilities(None)?;
    if !geteuid().is_root() && own.permitted.contains(needed) {
        set_capabilities(None, CapabilitySets { inheritable: own.inheritable | needed, ..own })?;
        configure_capability_in_ambient_set(needed, true)?;
    }
    Ok(())
}

/// Returns netsplit's own objects from one of nft's lists.
fn list(what: &str) -> Result<Vec<(String, Value)>, NftError> {
    #[derive(Deserialize)]
    struct List {
        nftables: Vec<serde_json::Map<String, Value>>,
    }
    let text = nft("list its rules", &["-j", "list", what], "")?;
    let list: List = serde_json::from_str(&text).map_err(NftError::List)?;
    Ok(list
        .nftables
        .into_iter()
        .flatten()
        .filter(|(_, object)| object["table"] == TABLE || object["name"] == TABLE)
        .collect())
}

/// Returns netsplit's objects of one kind. Others are not parsed, because the crate may not know all their fields.
fn objects<T: DeserializeOwned>(what: &str, kind: &str) -> Result<Vec<T>, NftError> {
    list(what)?
        .into_iter()
        .filter(|(key, _)| key == kind)
        .map(|(_, object)| serde_json::from_value(object).map_err(NftError::List))
        .collect()
}

pub(super) fn read() -> Result<Known, NftError> {
    let named = |chain: Chain<'_>| {
        // The crate serializes families with nft's names.
        let family = serde_json::to_value(chain.family).ok()?.as_str()?.to_owned();
        Some((family, chain.name.into_owned()))
    };
    let chains = objects("chains", "chain")?.into_iter().filter_map(named).collect();
    let mut known = Known { chains, ..Known::default() };
    if known.chains.is_empty() {
        return Ok(known);
    }
    for (kind, set) in list("sets")? {
        let journal = set["name"].as_str().is_some_and(|name| name.starts_with(JOURNAL));
        if kind != "set" || !journal {
            continue;
        }
        let set: Set<'_> = serde_json::from_value(set).map_err(NftError::List)?;
        match NftCutRecord::read(pieces(&set)) {
            Ok(record) => known.records.push(record),
            Err(error) => {
                tracing::warn!(
                    set = %set.name,
                    error = in_a_line(&error),
                    "the journal of a cut cannot be read; `netsplit revert --all` ends every cut and clears it"
                );
                known.unreadable += 1;
            }
        }
    }
    known.records.sort_by_key(|record| record.place);
    Ok(known)
}

fn pieces(set: &Set<'_>) -> Vec<(u32, String)> {
    let piece = |element: &Expression<'_>| {
        let Expression::Named(NamedExpression::Elem(element)) = element else { return None };
        let Expression::Number(place) = *element.val else { return None };
        Some((place, element.comment.as_ref()?.to_string()))
    };
    set.elem.iter().flat_map(|elements| elements.iter()).filter_map(piece).collect()
}

/// Returns the counters of a namespace by name. Adds up the counters of both tables.
pub(super) fn counters() -> Result<HashMap<String, CounterSum>, NftError> {
    /// The crate's own type counts only up to 2^32.
    #[derive(Deserialize)]
    struct Counter {
        name: String,
        packets: u64,
        bytes: u64,
    }
    let mut sums: HashMap<String, CounterSum> = HashMap::new();
    for Counter { name, packets, bytes } in objects("counters", "counter")? {
        let sum = sums.entry(name).or_default();
        sum.packets += packets;
        sum.bytes += bytes;
    }
    Ok(sums)
}

/// `NFNL_SUBSYS_NFTABLES` and `NFT_MSG_GETTABLE` (`linux/netfilter/nfnetlink.h`, `nf_tables.h`).
const GET_TABLE: u16 = 10 << 8 | 1;

/// The length of `struct nfgenmsg`.
const HEADER: usize = 4;

/// `NFTA_TABLE_NAME`
const NAME: u16 = 1;

/// The families that netsplit has tables in, by number and by nft's name (`enum` in `linux/netfilter.h`).
const FAMILIES: [(u8, &str); 2] = [(1, "inet"), (5, "netdev")];

/// A table. Without a family and a name, it is the request for all tables.
#[derive(Debug, Default)]
struct Table {
    family: u8,
    name: String,
}

impl NetlinkSerializable for Table {
    fn message_type(&self) -> u16 {
        GET_TABLE
    }

    fn buffer_len(&self) -> usize {
        HEADER
    }

    fn serialize(&self, buffer: &mut [u8]) {
        buffer.fill(0);
    }
}

impl NetlinkDeserializable for Table {
    type Error = DecodeError;

    fn deserialize(_: &NetlinkHeader, payload: &[u8]) -> Result<Self, DecodeError> {
        let mut table = Self { family: payload.first().copied().unwrap_or_default(), ..Self::default() };
        for attribute in NlasIterator::new(payload.get(HEADER..).unwrap_or_default()) {
            let attribute = attribute?;
            if attribute.kind() == NAME {
                table.name = parse_string(attribute.value())?;
            }
        }
        Ok(table)
    }
}

/// Returns the families in which the calling thread's network namespace has a table of netsplit's, by nft's names.
pub(super) fn families() -> Result<Vec<String>, NftError> {
    let tables = ask_of(NETLINK_NETFILTER, Table::default(), NLM_F_DUMP).map_err(NftError::Tables)?;
    let ours = tables.iter().filter(|table| table.name == TABLE);
    let named = |table: &Table| FAMILIES.iter().find(|(number, _)| *number == table.family);
    Ok(ours.filter_map(named).map(|(_, name)| (*name).to_owned()).collect())
}
