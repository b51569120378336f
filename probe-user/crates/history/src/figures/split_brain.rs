//! How long two nodes were writable, held an address, or were marked as the primary.

use super::{Figure, basis::OverlapBasis};
use crate::{History, MarkedTwice, PrimaryMark, TwoPrimaries, Zero, milliseconds};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{StepEffect, Watched};

pub(super) fn split_brain((history, zero): (&History, Zero)) -> Figure {
    let roles = &history.roles;
    let windows: Vec<_> = roles.two_writable.iter().collect();
    let unseen = (!roles.unseen.is_empty()).then_some(OverlapBasis::MembersUnseen { reasons: &roles.unseen });
    let seen = overlap(&windows, unseen, OverlapBasis::StillWritable, history, zero);
    match (seen, &roles.writable_in_a_copy) {
        (Err(bound), _) => bound,
        (Ok(_), Some(node)) if windows.is_empty() => {
            Figure::unmeasured(OverlapBasis::WritableInStandbyCluster { node })
        }
        (Ok(seconds), _) if roles.by_clients => {
            Figure::exactly(seconds, OverlapBasis::RolesAndClients { members: roles.members })
        }
        (Ok(seconds), _) => Figure::exactly(seconds, OverlapBasis::WatchedInside { members: roles.members }),
    }
}

pub(super) fn two_holders((history, zero): (&History, Zero)) -> Option<Figure> {
    let roles = &history.roles;
    roles.two_holders.as_ref()?;
    let reachable = history.two_reachable_holders();
    let windows: Vec<_> = reachable.iter().map(|(_, window)| window).collect();
    let machines = &roles.unseen_holders;
    let unseen = (!machines.is_empty()).then_some(OverlapBasis::AddressesUnseen { machines });
    let seen = overlap(&windows, unseen, OverlapBasis::StillHeld, history, zero);
    Some(seen.map_or_else(|bound| bound, |seconds| Figure::exactly(seconds, OverlapBasis::AddressesWatched)))
}

pub(super) fn two_pods(
    marked: &MarkedTwice,
    mark: PrimaryMark,
    (history, zero): (&History, Zero),
) -> Option<Figure> {
    let windows: Vec<_> = marked.windows().collect();
    let has_gap = history
        .kubernetes_gaps
        .iter()
        .any(|gap| (gap.of == Watched::Service) == (mark == PrimaryMark::Service));
    let unseen = has_gap.then_some(OverlapBasis::ApiServerUnseen);
    let seen = overlap(&windows, unseen, OverlapBasis::StillMarked, history, zero);
    let exactly = |seconds| Figure::exactly(seconds, OverlapBasis::ApiServerWatched);
    marked.was_seen.then(|| seen.map_or_else(|bound| bound, exactly))
}

/// Returns the sum of these times in seconds, or the figure if that is only a lower bound or unknown. `open` is the reason if one of the
/// times has no end.
fn overlap(
    windows: &[&TwoPrimaries],
    unseen: Option<OverlapBasis<'_>>,
    open: OverlapBasis<'_>,
    history: &History,
    zero: Zero,
) -> Result<f64, Figure> {
    let lengths = windows.iter().map(|window| zero.seconds(window.seen_until) - zero.seconds(window.begin));
    let seconds = milliseconds(lengths.fold(0.0, |sum, length| sum + length));
    if let Some(why) = unseen {
        return Err(if seconds > 0.0 { Figure::at_least(seconds, why) } else { Figure::unmeasured(why) });
    }
    if windows.iter().any(|window| window.end.is_none()) {
        return Err(Figure::at_least(seconds, open));
    }
    let lasts =
        |at: &BootInstant| windows.iter().any(|window| window.begin < *at && *at <= window.seen_until);
    let mut demotions = history.layout.actions.iter().filter(|action| action.effect == StepEffect::Demote);
    if let Some(step) = demotions.rfind(|action| action.is_answered && lasts(&action.began)) {
        return Err(Figure::at_least(seconds, OverlapBasis::UntilStep { step: &step.what }));
    }
    if history.reverts.iter().any(lasts) {
        return Err(Figure::at_least(seconds, OverlapBasis::UntilRevert));
    }
    if history.clean_up.iter().any(lasts) {
        return Err(Figure::at_least(seconds, OverlapBasis::UntilCleanUp));
    }
    Ok(seconds)
}
