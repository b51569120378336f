//! Filters of a clsact qdisc, for kernels before 6.6.
//!
//! These filters belong to the interface and have no pin. netsplit finds them by the id of the program that they run.
//! So it also finds filters that a killed controller had no time to record.
//!
//! A qdisc does not store who created it. So the installation records it, and our filters on a qdisc that netsplit
//! created have a special handle. If the pins are gone, that handle shows that the qdisc must be removed, too. The
//! creator is unknown only if netsplit was killed before it added the first filter, and the pins are lost as well. Such
//! a qdisc is empty and does nothing. It is left alone, because it may have been there before.

use aya::programs::{
    SchedClassifier, TcAttachType,
    tc::{NlOptions, SchedClassifierLink, TcAttach, TcError, TcHandle, qdisc_add_clsact},
};
use rtnetlink::{
    packet_core::{NLM_F_ACK, NLM_F_DUMP},
    packet_route::{
        RouteNetlinkMessage,
        tc::{TcAttribute, TcFilterBpfOption, TcHandle as Parent, TcMessage, TcOption},
    },
};

use super::{Clsact, DatapathError, Installation, Pins, banks, object};
use crate::backend::{Interface, InterfaceError, interfaces};
use netsplit_host::{netlink::ask, within_file};

/// The handle of our filters on a qdisc that netsplit created. On other qdiscs the kernel chooses one.
const ON_OUR_QDISC: u32 = 0x6e73_706c;

/// A filter at one of the two hooks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Filter {
    direction: TcAttachType,
    priority: u16,
    handle: u32,
    program: Option<u32>,
    is_in_first_chain: bool,
}

/// Attaches `program`, whose pin is `name`, as a filter, unless it already is one.
pub(super) fn attach(
    pins: &Pins,
    installed: &mut Installation,
    interface: &Interface,
    direction: TcAttachType,
    program: &mut SchedClassifier,
    name: &'static str,
) -> Result<(), DatapathError> {
    ensure_qdisc(pins, installed, interface)?;
    let ours = object::program_id(pins, name)?;
    if ours.is_some() && filters(interface.index)?.iter().any(|filter| filter.program == ours) {
        return Ok(());
    }
    let made = installed.clsact.iter().any(|known| known.ifindex == interface.index && known.made_qdisc);
    // Without a priority, the kernel puts our filter first. After a foreign filter that returns "accept", ours would
    // not run.
    let handle = if made { ON_OUR_QDISC.into() } else { TcHandle::AUTO_ASSIGN };
    let options =
        TcAttach::Netlink { parent: direction.into(), options: NlOptions { handle, ..NlOptions::default() } };
    let id = program.attach(interface.index, options).map_err(|source| DatapathError::Attach {
        program: name,
        interface: interface.name.clone(),
        source: Box::new(source),
    })?;
    if let Ok(link) = program.take_link(id) {
        // Dropping the link would detach the filter.
        std::mem::forget(link);
    }
    Ok(())
}

/// Returns the program of each filter at a hook, in the order in which packets meet them. Other kinds of filters have none.
pub(super) fn order(ifindex: u32, direction: TcAttachType) -> Result<Vec<Option<u32>>, DatapathError> {
    // An entry without a handle is only the heading of a priority.
    let is_met =
        |filter: &Filter| filter.direction == direction && filter.is_in_first_chain && filter.handle != 0;
    Ok(filters(ifindex)?.into_iter().filter(is_met).map(|filter| filter.program).collect())
}

/// Creates the qdisc if it does not exist. It is recorded first, so that it is never left behind.
fn ensure_qdisc(
    pins: &Pins,
    installed: &mut Installation,
    interface: &Interface,
) -> Result<(), DatapathError> {
    let present = qdiscs()?.contains(&interface.index);
    if !installed.clsact.iter().any(|known| known.ifindex == interface.index) {
        // The qdisc may have been created for another datapath of ours, whose pins are lost. The last one removes it.
        let made_qdisc =
            !present || filters(interface.index)?.iter().any(|filter| filter.handle == ON_OUR_QDISC);
        installed.clsact.push(Clsact {
            interface: interface.name.clone(),
            ifindex: interface.index,
            made_qdisc,
        });
        banks::write_installation(pins, installed)?;
    }
    if present {
        return Ok(());
    }
    match qdisc_add_clsact(interface.index) {
        Ok(()) => Ok(()),
        // Another program has created it at this moment.
        Err(TcError::NetlinkError(error)) if error.raw_os_error() == Some(libc::EEXIST) => Ok(()),
        Err(error) => Err(failed(&interface.name, "created")(Box::new(error))),
    }
}

/// Removes every filter that runs a program of this datapath, then the qdiscs that netsplit created, unless other
/// filters use them. Needs the programs' pins.
pub(super) fn detach_all(pins: &Pins, installed: &Installation) -> Result<(), DatapathError> {
    if installed.clsact.is_empty() {
        return Ok(());
    }
    let ours: Vec<_> =
        object::program_names().into_iter().filter_map(|name| object::program_id(pins, name).ok()?).collect();
    let Some(file) = pins.home() else {
        // The kernel has deleted the interfaces with their namespace, and the filters with them.
        tracing::debug!("the namespace is gone");
        return Ok(());
    };
    let detach = |clsact: &Clsact| detach_from(clsact.ifindex, &ours, clsact.made_qdisc).map(drop);
    within_file(&file, || installed.clsact.iter().try_for_each(detach)).unwrap_or_else(|error| {
        tracing::debug!(%error, "the namespace was removed at this moment");
        Ok(())
    })
}

/// Removes the filters that run one of these programs from an interface of the calling thread's namespace. Also removes
/// the qdisc if netsplit created it and no other filter uses it. Returns the number of filters.
fn detach_from(ifindex: u32, programs: &[u32], made_qdisc: bool) -> Result<usize, DatapathError> {
    let mut met = filters(ifindex)?;
    met.retain(|filter| filter.program.is_some_and(|program| programs.contains(&program)));
    let Some(interface) = interfaces(None)?.into_iter().find(|interface| interface.index == ifindex) else {
        return Ok(0);
    };
    for Filter { direction, priority, handle, .. } in &met {
        // Dropping the link detaches the filter.
        let handle = TcHandle::from(*handle);
        drop(SchedClassifierLink::attached(ifindex, (*direction).into(), *priority, handle, None));
    }
    let made_qdisc = made_qdisc || met.iter().any(|filter| filter.handle == ON_OUR_QDISC);
    if made_qdisc && qdiscs()?.contains(&ifindex) && filters(ifindex)?.is_empty() {
        remove_qdisc(&interface)?;
    }
    Ok(met.len())
}

/// Does the same on every interface of the calling thread's namespace, without the installation's records.
pub(super) fn sweep(programs: &[u32]) -> Result<usize, DatapathError> {
    qdiscs()?.into_iter().try_fold(0, |met, ifindex| Ok(met + detach_from(ifindex, programs, false)?))
}

fn remove_qdisc(interface: &Interface) -> Result<(), DatapathError> {
    let qdisc = RouteNetlinkMessage::DelQdisc(on(interface.index, Parent::CLSACT));
    ask(qdisc, NLM_F_ACK).map(drop).map_err(|error| failed(&interface.name, "removed")(Box::new(error)))
}

fn failed(
    interface: &str,
    verb: &'static str,
) -> impl FnOnce(Box<dyn std::error::Error + Send + Sync>) -> DatapathError {
    move |source| DatapathError::Clsact { interface: interface.to_owned(), verb, source }
}

/// Builds a message about one parent on an interface.
fn on(ifindex: u32, parent: Parent) -> TcMessage {
    let mut message = TcMessage::default();
    // The kernel stores interface numbers as `int`.
    message.header.index = i32::try_from(ifindex).unwrap_or(i32::MAX);
    message.header.parent = parent;
    message
}

fn qdiscs() -> Result<Vec<u32>, InterfaceError> {
    let question = RouteNetlinkMessage::GetQdisc(TcMessage::default());
    let answers = ask(question, NLM_F_DUMP).map_err(InterfaceError::List)?;
    let is_clsact = |it: &TcAttribute| matches!(it, TcAttribute::Kind(kind) if kind == "clsact");
    let found = answers.iter().filter_map(|answer| match answer {
        RouteNetlinkMessage::NewQdisc(qdisc) if qdisc.attributes.iter().any(is_clsact) => {
            u32::try_from(qdisc.header.index).ok()
        }
        _ => None,
    });
    Ok(found.collect())
}

/// Returns the filters of both hooks. An interface that does not exist has none.
fn filters(ifindex: u32) -> Result<Vec<Filter>, InterfaceError> {
    let mut found = Vec::new();
    for (direction, minor) in
        [(TcAttachType::Ingress, Parent::MIN_INGRESS), (TcAttachType::Egress, Parent::MIN_EGRESS)]
    {
        let parent = Parent::new(Parent::CLSACT.major, minor);
        let question = RouteNetlinkMessage::GetFilter(on(ifindex, parent));
        let answers = ask(question, NLM_F_DUMP).map_err(InterfaceError::List)?;
        found.extend(answers.iter().filter_map(|answer| match answer {
            RouteNetlinkMessage::NewFilter(message) => Some(filter(direction, message)),
            _ => None,
        }));
    }
    Ok(found)
}

fn filter(direction: TcAttachType, message: &TcMessage) -> Filter {
    let program = message.attributes.iter().find_map(|attribute| match attribute {
        TcAttribute::Options(options) => options.iter().find_map(program),
        _ => None,
    });
    Filter {
        direction,
        // The upper half of `tcm_info` is the priority, the lower half the protocol (rtnetlink(7)).
        priority: (message.header.info >> 16) as u16,
        handle: message.header.handle.into(),
        program,
        is_in_first_chain: !message.attributes.iter().any(|it| matches!(it, TcAttribute::Chain(1..))),
    }
}

/// Returns the id of the program, if this option of a filter has it.
fn program(option: &TcOption) -> Option<u32> {
    if let TcOption::Bpf(TcFilterBpfOption::ProgId(id)) = option { Some(*id) } else { None }
}
