//! Finds the interfaces and cgroups that came and went between two readings of a cut.
//!
//! The kernel keeps no trace of them. So the process that applies a cut subscribes to the changes of interfaces. The kernel queues
//! them, and each reading in this process judges every state since the one before.

use std::{collections::BTreeSet, io, path::PathBuf, sync::Mutex};

use libc::NETLINK_ROUTE;
use rtnetlink::{
    packet_core::{NetlinkMessage, NetlinkPayload},
    packet_route::{
        AddressFamily, RouteNetlinkMessage,
        link::{LinkAttribute, LinkMessage},
    },
    sys::{Socket, SocketAddr},
};
use rustix::net::sockopt::set_socket_recv_buffer_size_force;

use super::{
    cgroups::{self, CgroupWatch},
    datapath::CutRecord,
    interface::link_messages,
    links::Links,
};
use netsplit_base::{clock::BootInstant, threads::lock};
use netsplit_host::{namespace_file, namespace_id, within_file};
use netsplit_protocol::{
    agent::NamespaceId,
    cut::{CutId, CutStatus, HookStatus, Lapse},
};
use netsplit_spec::cluster::Target;

/// The room for queued changes. It holds several thousand.
const QUEUE_BYTES: usize = 8 << 20;

static HISTORIES: Mutex<Vec<History>> = Mutex::new(Vec::new());

/// The interfaces of one node since its cut began.
struct History {
    cut: CutId,
    deadline: BootInstant,
    file: PathBuf,
    namespace: Option<NamespaceId>,
    changes: Socket,
    /// The interfaces after the last change that was read.
    links: Vec<LinkMessage>,
    /// The index and the name of each interface that was up at first.
    at_start: BTreeSet<(u32, String)>,
    missed: Vec<HookStatus>,
    has_lost_changes: bool,
    cgroups: Vec<CgroupWatch>,
}

/// Begins the history of a node's cut.
pub(crate) fn begin(part: &CutStatus) -> io::Result<()> {
    let file = namespace_file(&part.target).map_err(io::Error::other)?;
    let history = within_file(&file, || History::new(part, file.clone()))??;
    lock(&HISTORIES).push(history);
    Ok(())
}

/// Ends the histories of a cut.
pub(crate) fn end(cut: &CutId) {
    lock(&HISTORIES).retain(|history| history.cut != *cut);
}

/// Ends the histories of expired cuts and of deleted namespaces. A subscription would keep its namespace alive.
pub(crate) fn end_stale() {
    let is_there = |history: &History| {
        history.file == Target::Local.namespace_path() || namespace_id(&history.file) == history.namespace
    };
    lock(&HISTORIES).retain(|history| history.deadline > BootInstant::now() && is_there(history));
}

/// Returns the hooks of a cut in the calling thread's namespace, and marks those at which it was missing earlier. `hooks_among`
/// returns them for one state of the interfaces.
pub(super) fn hooks_since_start(
    cut: &CutRecord,
    present: &Links,
    hooks_among: impl Fn(&Links) -> Vec<HookStatus>,
) -> Vec<HookStatus> {
    let mut hooks = hooks_among(present);
    if let Some(lapse) = cut.rules.iter().filter_map(|record| cgroups::lapse_of(&record.rule)).min()
        && BootInstant::now() < cut.deadline
    {
        mark_all(&mut hooks, lapse);
    }
    let here = namespace_id(&Target::Local.namespace_path());
    let mut histories = lock(&HISTORIES);
    let Some(history) = histories.iter_mut().find(|it| it.cut == cut.id && it.namespace == here) else {
        return hooks;
    };
    if let Err(error) = history.catch_up(&hooks_among) {
        tracing::debug!(%error, "some changes of interfaces are unknown");
        history.has_lost_changes = true;
    }
    mark_interrupted(&mut hooks, &history.missed);
    if history.has_lost_changes {
        mark_all(&mut hooks, Lapse::Unread);
    }
    if history.cgroups.iter_mut().any(CgroupWatch::was_created_again) {
        mark_all(&mut hooks, Lapse::Restarted);
    }
    hooks
}

pub(crate) fn mark_all(hooks: &mut [HookStatus], lapse: Lapse) {
    for hook in hooks {
        hook.add_lapse(lapse);
    }
}

/// Marks the hooks at which a cut was missing earlier, and adds those whose interface is gone.
pub(super) fn mark_interrupted(hooks: &mut Vec<HookStatus>, missed: &[HookStatus]) {
    for earlier in missed {
        match hooks.iter_mut().find(|it| it.interface == earlier.interface && it.hook == earlier.hook) {
            Some(hook) => hook.add_lapse(Lapse::Interrupted),
            None => hooks.push(HookStatus { mode: Lapse::Interrupted.word().to_owned(), ..earlier.clone() }),
        }
    }
}

impl History {
    fn new(part: &CutStatus, file: PathBuf) -> io::Result<Self> {
        let changes = Socket::new(NETLINK_ROUTE)?;
        changes.bind(&SocketAddr::new(0, libc::RTMGRP_LINK.cast_unsigned()))?;
        changes.set_nonblocking(true)?;
        // In a user namespace, the queue keeps its usual size.
        let _ = set_socket_recv_buffer_size_force(&changes, QUEUE_BYTES);
        let links = link_messages().map_err(io::Error::other)?;
        let cgroups: io::Result<Vec<_>> =
            part.rules.iter().filter_map(|it| CgroupWatch::of(&it.rule).transpose()).collect();
        Ok(Self {
            cut: part.id.clone(),
            deadline: part.deadline,
            file,
            namespace: namespace_id(&Target::Local.namespace_path()),
            changes,
            at_start: those_up(&Links::of(&links).map_err(io::Error::other)?),
            links,
            missed: Vec::new(),
            has_lost_changes: cgroups.is_err(),
            cgroups: cgroups.unwrap_or_default(),
        })
    }

    /// Judges the state after each queued change.
    fn catch_up(&mut self, hooks_among: &impl Fn(&Links) -> Vec<HookStatus>) -> io::Result<()> {
        loop {
            let datagram = match self.changes.recv_from_full() {
                Ok((datagram, _)) => datagram,
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Ok(()),
                Err(error) => return Err(error),
            };
            self.follow(NetlinkMessage::deserialize(&datagram).map_err(io::Error::other)?.payload);
            let links = Links::of(&self.links).map_err(io::Error::other)?;
            let up = those_up(&links);
            let new: Vec<_> = up.difference(&self.at_start).collect();
            if new.is_empty() {
                continue;
            }
            // A renamed interface can also be listed by its first name.
            let is_new = |name: &String| {
                new.iter().any(|(index, now)| now == name || self.at_start.contains(&(*index, name.clone())))
            };
            for hook in hooks_among(&links) {
                if hook.detached && is_new(&hook.interface) && !self.missed.contains(&hook) {
                    self.missed.push(hook);
                }
            }
        }
    }

    fn follow(&mut self, change: NetlinkPayload<RouteNetlinkMessage>) {
        let (link, exists) = match change {
            NetlinkPayload::InnerMessage(RouteNetlinkMessage::NewLink(link)) => (link, true),
            NetlinkPayload::InnerMessage(RouteNetlinkMessage::DelLink(link)) => (link, false),
            _ => return,
        };
        // Bridges and wireless drivers send their own news as such messages.
        let is_whole = link.attributes.iter().any(|it| matches!(it, LinkAttribute::Mtu(_)));
        if link.header.interface_family != AddressFamily::Unspec || !is_whole {
            return;
        }
        self.links.retain(|known| known.header.index != link.header.index);
        if exists {
            self.links.push(link);
        }
    }
}

fn those_up(links: &Links) -> BTreeSet<(u32, String)> {
    links.iter().filter(|link| link.is_up).map(|link| (link.index, link.name.clone())).collect()
}
