//! The table of a run's clients: where each ran, by which route, its outage, and what it lost.

use crate::{
    Tone,
    document::{Block, Column, Table, Text},
    text::grouped,
};
use netsplit_base::clock::in_seconds;
use netsplit_check::verdict::RunResult;
use netsplit_history::{ClientResult, Speed, Speeds};
use netsplit_spec::clients::{APP, Does, NEW_CONNECTIONS, PATIENT, READER, client_in_words};

const NOTHING: &str = "–";
const UNKNOWN: &str = "unknown";

pub(super) fn blocks(result: &RunResult) -> Vec<Block> {
    let [outage, lost] = ["Outage", "Lost writes"].map(Column::numbers);
    let columns =
        ["Client".into(), "Ran on".into(), "Route".into(), outage, lost, "Reads".into(), "Counts".into()];
    let mut table = Table::new("Clients", columns);
    for client in &result.clients {
        let route = client.route.as_deref().unwrap_or(UNKNOWN);
        let [place, outage, reads, counts] =
            [host(client), outage_of(client), reads(client), counts(client)].map(Text::from);
        table.add([name(client), place, route.into(), outage, lost_writes(client), reads, counts]);
    }
    let mut blocks = vec![Block::Table(table)];
    for sentence in cut_off(result) {
        blocks.push(Block::Paragraph(Text::from(sentence).tone(Tone::Change)));
    }
    let speeds = speeds(result);
    if !speeds.rows.is_empty() {
        blocks.extend([Block::heading(SPEED), Block::Table(speeds)]);
    }
    blocks
}

/// Explains only netsplit's own clients. Users know those that they have named themselves.
fn name(client: &ClientResult) -> Text {
    let kind = client.name.split(':').next().unwrap_or_default();
    if client.beside || [APP, NEW_CONNECTIONS, PATIENT, READER].contains(&kind) {
        return Text::lines([Text::from(&client.name), Text::from(client_in_words(&client.name)).small()]);
    }
    Text::from(&client.name)
}

fn host(client: &ClientResult) -> String {
    match (&client.machine, &client.from) {
        (Some(machine), Some(from)) if from.is_host() => {
            format!("{machine}, a machine of the cluster ({from})")
        }
        (Some(machine), _) => machine.clone(),
        (None, Some(from)) => from.to_string(),
        (None, None) => UNKNOWN.to_owned(),
    }
}

fn outage_of(client: &ClientResult) -> String {
    match client.outage {
        Some(seconds) if client.outage_at_least => format!("at least {}", in_seconds(seconds)),
        Some(seconds) => in_seconds(seconds),
        None => NOTHING.to_owned(),
    }
}

fn lost_writes(client: &ClientResult) -> Text {
    match (client.lost_writes, client.acknowledged) {
        (Some(0), Some(all)) => format!("0 of {all}").into(),
        (Some(lost), Some(all)) => Text::from(format!("{lost} of {all}")).tone(Tone::Bad),
        (None, Some(all)) => format!("{UNKNOWN}, of {all}").into(),
        (_, None) => NOTHING.into(),
    }
}

fn reads(client: &ClientResult) -> String {
    let mut parts = Vec::new();
    match client.stalest_read {
        Some(seconds) => parts.push(format!("up to {} old", in_seconds(seconds))),
        None if client.does == Does::Read => parts.push(UNKNOWN.to_owned()),
        None => {}
    }
    if let Some(gone @ 1..) = client.seen_then_lost {
        parts.push(format!("{gone} seen, then lost"));
    }
    if parts.is_empty() { NOTHING.to_owned() } else { parts.join("; ") }
}

fn counts(client: &ClientResult) -> String {
    match &client.counts_with {
        Some(key) => format!("with {key}"),
        None if client.counts => "yes".to_owned(),
        None => "no".to_owned(),
    }
}

const SPEEDS: [&str; 4] = ["Client", "Before the fault", "Under the fault", "After the fault"];
const SPEED: &str = "Operations a second, and their latency: median / 99th percentile";

/// Returns a row for each client whose speed is known.
fn speeds(result: &RunResult) -> Table {
    let mut table = Table::new("The speed of the clients", SPEEDS);
    // A recording does not know the time of its faults.
    if result.recording.is_some() {
        return table;
    }
    for client in result.clients.iter().filter(|client| client.speed != Speeds::default()) {
        let Speeds { before, under, after, .. } = client.speed;
        table.add([client.name.clone(), speed(before), speed(under), speed(after)]);
    }
    table
}

fn speed(speed: Option<Speed>) -> String {
    let Some(speed) = speed else { return NOTHING.to_owned() };
    match speed.median_ms.zip(speed.p99_ms) {
        Some((median, p99)) => format!("{:.1}, {median} / {p99} ms", speed.per_second),
        None => "0".to_owned(),
    }
}

/// Returns a sentence for each primary that stayed writable while a cut kept clients from it.
fn cut_off(result: &RunResult) -> Vec<String> {
    let each = result.clients.iter().filter_map(|client| {
        let cut_off = client.cut_off.as_ref()?;
        Some((&cut_off.node, (client.name.as_str(), cut_off.seconds)))
    });
    let sentence = |(node, clients): (&String, Vec<(&str, f64)>)| {
        let names: Vec<_> = clients.iter().map(|(name, _)| *name).collect();
        let seconds = in_seconds(clients.iter().map(|(_, seconds)| *seconds).fold(0.0, f64::max));
        format!(
            "The cut separated {} from {node}, which went on acknowledging writes for {seconds} of that outage.",
            names.join(", ")
        )
    };
    grouped(each).into_iter().map(sentence).collect()
}
