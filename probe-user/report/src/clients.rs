//! The table of a run's clients: where each ran, by which route, its outage, and what it lost.

use maud::{Markup, html};

use crate::{
    Paint, Tone,
    page::table,
    table::{columns, plain, row},
    text::grouped,
};
use netsplit_judge::{
    record::{ClientResult, Speed, Speeds},
    verdict::RunResult,
};
use netsplit_model::{
    clients::{APP, Does, NEW_CONNECTIONS, PATIENT, READER, client_in_words},
    clock::in_seconds,
};

const HEADER: [&str; 7] = ["Client", "Ran on", "Route", "Outage", "Lost writes", "Reads", "Counts"];

/// The width of the table on a terminal.
const WIDTH: u16 = 140;

const NOTHING: &str = "–";
const UNKNOWN: &str = "unknown";

fn cells(client: &ClientResult) -> [String; 7] {
    let place = match (&client.machine, &client.from) {
        (Some(machine), Some(from)) if from.is_host() => {
            format!("{machine}, a machine of the cluster ({from})")
        }
        (Some(machine), _) => machine.clone(),
        (None, Some(from)) => from.to_string(),
        (None, None) => UNKNOWN.to_owned(),
    };
    let outage = match client.outage {
        Some(seconds) if client.outage_at_least => format!("at least {}", in_seconds(seconds)),
        Some(seconds) => in_seconds(seconds),
        None => NOTHING.to_owned(),
    };
    let lost = match (client.lost_writes, client.acknowledged) {
        (Some(lost), Some(of)) => format!("{lost} of {of}"),
        (None, Some(of)) => format!("{UNKNOWN}, of {of}"),
        (_, None) => NOTHING.to_owned(),
    };
    let stale = client.stalest_read.map(|seconds| format!("up to {} old", in_seconds(seconds)));
    let stale = stale.or_else(|| (client.does == Does::Read).then(|| UNKNOWN.to_owned()));
    let gone = client.seen_then_lost.filter(|gone| *gone > 0).map(|gone| format!("{gone} seen, then lost"));
    let reads = stale.into_iter().chain(gone).reduce(|stale, gone| format!("{stale}; {gone}"));
    let counts = match &client.counts_with {
        Some(key) => format!("with {key}"),
        None => if client.counts { "yes" } else { "no" }.to_owned(),
    };
    let route = client.route.clone().unwrap_or_else(|| UNKNOWN.to_owned());
    [client.name.clone(), place, route, outage, lost, reads.unwrap_or_else(|| NOTHING.to_owned()), counts]
}

const SPEEDS: [&str; 4] = ["Client", "Before the fault", "Under the fault", "After the fault"];
const SPEED: &str = "Operations a second, and their latency: median / 99th percentile";

/// Returns a row for each client whose speed is known.
fn speeds(result: &RunResult) -> Vec<[String; 4]> {
    // A recording does not know the time of its faults.
    if result.recording.is_some() {
        return Vec::new();
    }
    let cell = |speed: Option<Speed>| match speed.map(|it| (it.per_second, it.median_ms.zip(it.p99_ms))) {
        Some((rate, Some((median, p99)))) => format!("{rate:.1}, {median} / {p99} ms"),
        Some((_, None)) => "0".to_owned(),
        None => NOTHING.to_owned(),
    };
    let known = result.clients.iter().filter(|client| client.speed != Speeds::default());
    known
        .map(|it| [it.name.clone(), cell(it.speed.before), cell(it.speed.under), cell(it.speed.after)])
        .collect()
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

/// Returns the lines for a terminal. The first one begins with a line break.
pub(super) fn in_terminal(result: &RunResult, paint: Paint) -> Vec<String> {
    if result.clients.is_empty() {
        return Vec::new();
    }
    let rows = [HEADER.map(str::to_owned)].into_iter().chain(result.clients.iter().map(cells));
    let mut lines = vec![format!("\n{}", paint.bold("Clients"))];
    lines.extend(columns(rows, WIDTH).lines().map(|line| format!("  {line}")));
    lines.extend(cut_off(result).iter().map(|sentence| format!("  {}", paint.tone(sentence, Tone::Change))));
    let speeds = speeds(result);
    if !speeds.is_empty() {
        lines.push(format!("\n{}", paint.bold(SPEED)));
        let rows = [SPEEDS.map(str::to_owned)].into_iter().chain(speeds);
        lines.extend(columns(rows, WIDTH).lines().map(|line| format!("  {line}")));
    }
    lines
}

/// Returns paragraphs of Markdown, each with its line break.
pub(super) fn in_markdown(result: &RunResult) -> Vec<String> {
    if result.clients.is_empty() {
        return Vec::new();
    }
    let mut lines = vec![format!("## Clients\n\n{}\n|---|---|---|---:|---:|---|---|", row(&HEADER))];
    lines.extend(result.clients.iter().map(|client| row(&cells(client).each_ref().map(String::as_str))));
    lines.push(String::new());
    lines.extend(cut_off(result).iter().map(|sentence| format!("{}\n", plain(sentence))));
    let rows: Vec<_> =
        speeds(result).iter().map(|speed| row(&speed.each_ref().map(String::as_str))).collect();
    if !rows.is_empty() {
        lines.push(format!("{SPEED}:\n\n{}\n|---|---:|---:|---:|\n{}\n", row(&SPEEDS), rows.join("\n")));
    }
    lines
}

/// Returns the part of a page.
pub(super) fn in_html(result: &RunResult) -> Markup {
    // Users know the clients that they have named themselves.
    let own = |client: &ClientResult| {
        let name = client.name.split(':').next().unwrap_or_default();
        let is_usual = client.beside || [APP, NEW_CONNECTIONS, PATIENT, READER].contains(&name);
        is_usual.then(|| client_in_words(&client.name))
    };
    let rows = html! {
        @for client in &result.clients {
            @let [name, place, route, outage, lost, reads, counts] = cells(client);
            tr {
                th scope="row" { (name) @if let Some(is) = own(client) { br; small.quiet { (is) } } }
                td { (place) }
                td { (route) }
                td.n { (outage) }
                td.n.bad[client.lost_writes > Some(0)] { (lost) }
                td { (reads) }
                td { (counts) }
            }
        }
    };
    let header = HEADER.map(|name| {
        if ["Outage", "Lost writes"].contains(&name) { format!(">{name}") } else { name.to_owned() }
    });
    let speeds = speeds(result);
    let of_speeds = html! {
        @for [name, parts @ ..] in &speeds { tr { th.nowrap scope="row" { (name) } @for part in parts { td { (part) } } } }
    };
    html! {
        (table("Clients", &header.each_ref().map(String::as_str), &rows))
        @for sentence in cut_off(result) { p.change { (sentence) } }
        @if !speeds.is_empty() { h3 { (SPEED) } (table("The speed of the clients", &SPEEDS, &of_speeds)) }
    }
}
