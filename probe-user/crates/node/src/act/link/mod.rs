//! Takes a node's link down, and brings it up again.
//!
//! **Invariant: a link that netsplit took down comes up again.** The kernel has no lease for that, so there are three ways. The agent
//! brings it up at the end of the run. A process of its own, the keeper, does so when the agent dies or the time is over. If both were
//! killed, `revert --all` finds the link's note.

mod keeper;
mod network;
mod saved;
#[cfg(all(test, feature = "kernel-tests"))]
mod tests;

use std::{io, net::SocketAddr, time::Duration};

pub use keeper::keep_link;
pub(crate) use saved::SavedLink;

use crate::act::{
    context::ActionContext,
    error::ActError,
    notes::{Note, NotedChange, notes_folder, orphans, place_of},
    said,
    undo::Undone,
};
use keeper::Keeper;
use netsplit_base::threads::lock;
use netsplit_cut::cut::own_connections;
use netsplit_host::{address_now, within};
use netsplit_protocol::{
    agent::{ActionOutcome, LinkChange, LinkRequest},
    events::{EndedBy, LastingFault},
};
use netsplit_spec::{
    cluster::{Node, Protected},
    document::list_of,
};
use network::{Link, Network};

/// A link that this agent took down.
pub(crate) struct DownLink {
    saved: SavedLink,
    note: Note,
    keeper: Keeper,
}

impl DownLink {
    /// Brings the link up, unless its keeper has done so.
    pub(crate) fn end(self) -> Undone {
        let undone = self.saved.recover(true);
        self.keeper.release();
        self.note.close(undone.is_ok());
        undone
    }
}

pub(crate) fn change(request: &LinkRequest, context: &ActionContext<'_>) -> Result<ActionOutcome, ActError> {
    let node = context.named()?;
    let interface = request.interface.as_deref();
    if request.change == LinkChange::Up {
        return up(node, interface, context);
    }
    let ssh = [request.ssh.clone(), own_connections()].concat();
    let saved = within(&node.transport, || {
        let network = Network::read().map_err(|error| failed(node, &error))?;
        let link = choose(&network, node, interface, &ssh)?;
        refuse_protected(&network, link, node, &request.protect)?;
        if !link.is_up {
            let why = format!("the link {} on {} is down already", link.name, node.name);
            return Err(ActError::Impossible(why));
        }
        SavedLink::of(&network, link, node, context.cluster.virtual_address)
            .map_err(|error| failed(node, &error))
    })??;
    match request.change {
        LinkChange::Down(lease) => down(saved, lease, node, context),
        _ => Ok(said(format!("{saved} can go down"))),
    }
}

fn failed(node: &Node, error: &io::Error) -> ActError {
    let fix = if error.kind() == io::ErrorKind::PermissionDenied { "; run netsplit as root" } else { "" };
    ActError::Impossible(format!("netsplit cannot take a link down on {}: {error}{fix}", node.name))
}

/// Returns the link that a step means. Refuses one that an SSH connection needs.
fn choose<'n>(
    network: &'n Network,
    node: &Node,
    interface: Option<&str>,
    ssh: &[(SocketAddr, SocketAddr)],
) -> Result<&'n Link, ActError> {
    let name = &node.name;
    let link = match interface {
        Some(interface) => network.links.iter().find(|link| link.name == interface),
        None => network.link_with(address_now(node.address)),
    };
    let Some(link) = link.filter(|link| link.name != "lo") else {
        let others = network.links.iter().map(|link| link.name.as_str()).filter(|name| *name != "lo");
        let missing = match (link, interface) {
            (Some(_), _) => format!("`lo` on {name} is not a link to other hosts"),
            (None, Some(interface)) => format!("{name} has no interface `{interface}`"),
            (None, None) => format!("no interface of {name} has the address {}", address_now(node.address)),
        };
        return Err(ActError::Impossible(format!(
            "{missing}: write `interface` with {}",
            list_of(others, "or")
        )));
    };
    let lost = network.depending_on(link);
    let needs_it = |own: SocketAddr, other: SocketAddr| {
        let (own, other) = (own.ip().to_canonical(), other.ip().to_canonical());
        network.link_with(own).is_some_and(|home| {
            // If no route is known, the link may be the one that is needed.
            lost.contains(&home.index) || network::way_to(other, own).is_none_or(|way| lost.contains(&way))
        })
    };
    match ssh.iter().find(|(client, server)| needs_it(*server, *client) || needs_it(*client, *server)) {
        None => Ok(link),
        Some((client, server)) => Err(ActError::Impossible(format!(
            "the link {} on {name} stays up, because netsplit's SSH connection from {} to {server} uses it: name another \
             `interface`, reach the host over another network, or cut the node off with kind = \"isolate\" and protocol = \"any\"",
            link.name,
            client.ip()
        ))),
    }
}

fn refuse_protected(
    network: &Network,
    link: &Link,
    node: &Node,
    protect: &[Protected],
) -> Result<(), ActError> {
    let lost = network.depending_on(link);
    match protect.iter().find(|address| network.needs_one_of(&lost, address)) {
        None => Ok(()),
        Some(address) => Err(ActError::Impossible(format!(
            "the link {} on {} stays up, because the protected address {address} needs it: name another `interface`, or add \
             `--cut-protected`",
            link.name, node.name
        ))),
    }
}

fn down(
    saved: SavedLink,
    lease: Duration,
    node: &Node,
    context: &ActionContext<'_>,
) -> Result<ActionOutcome, ActError> {
    let failed = |error: io::Error| failed(node, &error);
    // The link may have been down before, until its time was over.
    for earlier in take(node, Some(&saved.interface), context) {
        earlier.end().map_err(|left| ActError::Impossible(left.what))?;
    }
    let written = Note::write(notes_folder(), &NotedChange::Link { link: Box::new(saved.clone()) });
    let record =
        written.map_err(failed)?.ok_or_else(|| ActError::Impossible(format!("another run uses {saved}")))?;
    let keeper = within(&node.transport, || Keeper::start(&saved, lease))?.map_err(failed)?;
    let words = format!("{saved} is down, for at most {:.0} s", lease.as_secs_f64().ceil());
    let (fault, link) = (LastingFault::Link(saved.interface.clone()), saved.clone());
    context.until_end.lasting.watch(&node.name, fault, Some(lease), move || {
        (!within(&link.place, || link.is_down()).ok()?.ok()?).then_some(EndedBy::Other)
    });
    lock(&context.until_end.links).push(DownLink { saved, note: record, keeper });
    Ok(said(words))
}

/// Removes the node's links that this agent took down from its list.
fn take(node: &Node, interface: Option<&str>, context: &ActionContext<'_>) -> Vec<DownLink> {
    lock(&context.until_end.links).extract_if(.., |link| is_meant(&link.saved, node, interface)).collect()
}

fn is_meant(saved: &SavedLink, node: &Node, interface: Option<&str>) -> bool {
    saved.place == place_of(&node.transport) && interface.is_none_or(|name| name == saved.interface)
}

/// Brings up what this agent took down, or one that was killed.
fn up(node: &Node, interface: Option<&str>, context: &ActionContext<'_>) -> Result<ActionOutcome, ActError> {
    let mut all: Vec<Undone> = take(node, interface, context).into_iter().map(DownLink::end).collect();
    for (record, change) in orphans(notes_folder()).into_iter().flatten() {
        match change {
            NotedChange::Link { link } if is_meant(&link, node, interface) => {
                let undone = link.recover(true);
                record.close(undone.is_ok());
                all.push(undone);
            }
            _ => record.close(false),
        }
    }
    let done: Result<Vec<_>, _> = all.into_iter().filter_map(Result::transpose).collect();
    let done = done.map_err(|left| ActError::Impossible(left.what))?;
    if done.is_empty() {
        return Ok(said(format!("netsplit keeps no such link of {} down", node.name)));
    }
    Ok(said(done.join("; ")))
}
