//! Divides the lost writes by the clients that lost them.

use std::collections::BTreeSet;

use super::others;
use crate::document::Tile;
use netsplit_check::{
    causes::Loss,
    verdict::{RunResult, figures::InWords},
};
use netsplit_history::ClientResult;
use netsplit_spec::{clients::client_in_words, document::in_a_row};

const HOW_TO_COUNT: &str = "`lost_writes_anywhere` in [accept] limits them";

/// Says which clients have lost the writes of a run's RPO, unless those are only the applications. Returns a further tile for what the RPO
/// leaves out.
pub(super) fn by_clients(tile: &mut Tile, row: &InWords<'_>, result: &RunResult) -> Option<Tile> {
    let shares = shares(result);
    let mut notes = Vec::new();
    if others::lost_writes(&result.figures) > 0 {
        // The tile has the number of a single share.
        let whose = if let [_, only] = &shares[..] { only.whose.clone() } else { in_words(&shares[1..]) };
        notes.extend([whose, HOW_TO_COUNT.to_owned()]);
    } else if shares.len() > 1 {
        tile.add_note(in_words(&shares));
    }
    notes.extend(vanished_rows_in_words(result));
    notes.retain(|note| !note.is_empty());
    if notes.is_empty() {
        return None;
    }
    tile.add_others(row, others::of_losses(&result.figures, notes.join("; ")))
}

/// The lost writes of one kind of client.
struct Share {
    number: String,
    whose: String,
}

fn in_words(shares: &[Share]) -> String {
    shares.iter().map(|Share { number, whose }| format!("{number} {whose}")).collect::<Vec<_>>().join(", ")
}

/// Returns the number of the applications, and that of each other kind of client that lost writes.
fn shares(result: &RunResult) -> Vec<Share> {
    let (beside, on_routes): (Vec<_>, Vec<_>) = result.clients.iter().partition(|client| client.beside);
    let (counted, uncounted): (Vec<_>, Vec<_>) = on_routes.into_iter().partition(|client| client.counts);
    // A probe does not show what an application has lost.
    let applications = if result.figures.applications.is_empty() {
        "from applications"
    } else {
        "from test clients that connect as applications do"
    };
    let mut shares = vec![Share { number: number(result, counted), whose: applications.to_owned() }];
    let names: Vec<_> = losers(&uncounted).map(|client| client_in_words(&client.name)).collect();
    if !names.is_empty() {
        let whose = format!("from {}", in_a_row(names, "and"));
        shares.push(Share { number: number(result, uncounted), whose });
    }
    let nodes: BTreeSet<_> = losers(&beside).filter_map(|client| client.machine.as_deref()).collect();
    if let Some(first) = nodes.first() {
        let old = if nodes.len() == 1 && is_old_primary(first, result) { ", the old primary" } else { "" };
        let whose = format!("from a client on {} itself{old}", in_a_row(nodes, "and"));
        shares.push(Share { number: number(result, beside), whose });
    }
    shares
}

fn losers<'r>(clients: &[&'r ClientResult]) -> impl Iterator<Item = &'r ClientResult> {
    clients.iter().copied().filter(|client| client.lost_writes > Some(0))
}

/// Returns `None` if the rows of none of these clients were read back.
fn sum<'r>(clients: impl IntoIterator<Item = &'r ClientResult>) -> Option<u64> {
    clients.into_iter().filter_map(|client| client.lost_writes).reduce(u64::saturating_add)
}

fn number<'r>(result: &RunResult, clients: impl IntoIterator<Item = &'r ClientResult>) -> String {
    match sum(clients) {
        None => "unknown".to_owned(),
        Some(lost) if result.figures.lost_writes.at_least => format!("≥ {lost}"),
        Some(lost) => lost.to_string(),
    }
}

/// Returns whether a node has led, and another one took over without its writes.
fn is_old_primary(node: &str, result: &RunResult) -> bool {
    let is_replaced =
        |loss: &Loss| loss.node.as_deref() == Some(node) && loss.led_without.iter().any(|next| next != node);
    // A standby that is promoted by hand has never led.
    let has_led = result.recording.is_none()
        || result
            .transitions
            .iter()
            .any(|change| change.what.ends_a_leadership() && change.from.as_deref() == Some(node));
    has_led && result.losses.iter().any(is_replaced)
}

fn vanished_rows_in_words(result: &RunResult) -> Option<String> {
    if others::vanished_rows(&result.figures) == 0 {
        return None;
    }
    if sum(&result.clients) == Some(0) && !result.figures.lost_writes.at_least {
        return Some("clients had read rows that were never acknowledged, and that are gone".to_owned());
    }
    Some("clients had read rows that are gone".to_owned())
}
