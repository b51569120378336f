//! Sends transactions by netlink (`linux/netfilter/nf_tables.h`), where the program `nft` cannot do the work.

use std::io;

use libc::NETLINK_NETFILTER;
use nftables::{
    schema::{FlushObject, NfCmd, NfListObject},
    types::NfFamily,
};
use rtnetlink::{
    packet_core::{NLM_F_CREATE, NLM_F_REQUEST},
    sys::{Socket, SocketAddr},
};

use super::{
    NftError,
    netlink::{SUBSYSTEM, attribute, family_number, name, nested, number},
    script::TABLE,
};

/// `NFNL_MSG_BATCH_BEGIN` and `NFNL_MSG_BATCH_END`.
const BEGIN: u16 = 16;
const END: u16 = 17;

/// The length of `struct nlmsghdr`.
const HEADER: usize = 16;

/// `enum nf_tables_msg_types`.
#[derive(Clone, Copy)]
pub(super) enum Verb {
    AddTable = 0,
    DeleteTable = 2,
    AddChain = 3,
    DeleteChain = 5,
    AddRule = 6,
    DeleteRules = 8,
    DeleteSet = 11,
    AddElements = 12,
    DeleteElements = 14,
    DeleteObject = 20,
}

/// One message of a transaction.
pub(super) struct Change(Vec<u8>);

impl Change {
    /// `attributes` are those after the table's name.
    pub(super) fn new(verb: Verb, family: &str, table: &str, attributes: &[Vec<u8>]) -> Self {
        let payload = [vec![family_number(family), 0, 0, 0], name(1, table), attributes.concat()].concat();
        Self(message(SUBSYSTEM | verb as u16, &payload))
    }

    pub(super) fn add_element(family: &str, set: &str, key: &[u8]) -> Self {
        let element = nested(1, &[nested(1, &[attribute(1, key)])]);
        Self::new(Verb::AddElements, family, TABLE, &[name(2, set), nested(3, &[element])])
    }

    /// Translates a command that removes a cut. Returns `None` for others.
    pub(super) fn of_removal(command: &NfCmd<'_>) -> Option<Self> {
        const COUNTER: u32 = 1;
        let (verb, family, attributes) = match command {
            NfCmd::Add(NfListObject::Table(it)) => (Verb::AddTable, it.family, Vec::new()),
            NfCmd::Delete(NfListObject::Table(it)) => (Verb::DeleteTable, it.family, Vec::new()),
            NfCmd::Delete(NfListObject::Chain(it)) => (Verb::DeleteChain, it.family, vec![name(3, &it.name)]),
            NfCmd::Delete(NfListObject::Set(it)) => (Verb::DeleteSet, it.family, vec![name(2, &it.name)]),
            NfCmd::Delete(NfListObject::Counter(it)) => {
                (Verb::DeleteObject, it.family, vec![name(2, &it.name), number(3, COUNTER)])
            }
            NfCmd::Delete(NfListObject::Rule(it)) => {
                let handle = attribute(3, &u64::from(it.handle?).to_be_bytes());
                (Verb::DeleteRules, it.family, vec![name(2, &it.chain), handle])
            }
            NfCmd::Flush(FlushObject::Chain(it)) => (Verb::DeleteRules, it.family, vec![name(2, &it.name)]),
            _ => return None,
        };
        Some(Self::new(verb, if family == NfFamily::NetDev { "netdev" } else { "inet" }, TABLE, &attributes))
    }
}

fn message(kind: u16, payload: &[u8]) -> Vec<u8> {
    let length = u32::try_from(HEADER + payload.len()).unwrap_or(u32::MAX);
    let flags = NLM_F_REQUEST | NLM_F_CREATE;
    [&length.to_ne_bytes()[..], &kind.to_ne_bytes(), &flags.to_ne_bytes(), &[0; 8], payload].concat()
}

/// Makes all changes in the calling thread's network namespace, or none.
pub(super) fn commit(changes: &[Change]) -> Result<(), NftError> {
    Transactions::open()?.commit(changes)
}

/// A socket for the transactions of one network namespace. If one has deleted something, closing the socket takes milliseconds.
#[derive(Debug)]
pub(super) struct Transactions(Socket);

impl Transactions {
    /// Opens it in the calling thread's network namespace.
    pub(super) fn open() -> Result<Self, NftError> {
        let socket = Socket::new(NETLINK_NETFILTER).map_err(refused)?;
        socket.set_nonblocking(true).map_err(refused)?;
        Ok(Self(socket))
    }

    /// Makes all changes, or none.
    pub(super) fn commit(&self, changes: &[Change]) -> Result<(), NftError> {
        let subsystem = u32::from(SUBSYSTEM >> 8).to_be_bytes();
        let mut bytes = message(BEGIN, &subsystem);
        for change in changes {
            bytes.extend_from_slice(&change.0);
        }
        bytes.extend(message(END, &subsystem));
        self.send(&bytes).map_err(refused)
    }

    /// Removes all IPv4 entries of connection tracking.
    pub(super) fn forget_connections(&self) -> Result<(), NftError> {
        /// `NFNL_SUBSYS_CTNETLINK` and `IPCTNL_MSG_CT_DELETE`.
        const DELETE_CONNECTIONS: u16 = (1 << 8) | 2;
        self.send(&message(DELETE_CONNECTIONS, &[2, 0, 0, 0])).map_err(refused)
    }

    /// The kernel does the work within the call that sends it, and answers only with errors. Returns the first.
    fn send(&self, bytes: &[u8]) -> io::Result<()> {
        self.0.send_to(bytes, &SocketAddr::new(0, 0), 0)?;
        let mut outcome = Ok(());
        loop {
            let answer = match self.0.recv_from_full() {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return outcome,
                received => received?.0,
            };
            let code = answer.get(HEADER..).and_then(<[u8]>::first_chunk).map(|it| -i32::from_ne_bytes(*it));
            outcome = outcome.and(Err(io::Error::from_raw_os_error(code.unwrap_or(libc::EPROTO))));
        }
    }
}

#[expect(clippy::needless_pass_by_value, reason = "for `map_err`")]
fn refused(error: io::Error) -> NftError {
    NftError::Refused { doing: "change its rules", said: error.to_string() }
}
