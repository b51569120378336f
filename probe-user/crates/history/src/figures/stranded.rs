//! Stranded places. A place is stranded while it cannot write, another place can, and its route was meant to go on serving.

use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Figure, basis::PlaceBasis, waits::outage};
use crate::{ClientHistory, History, Layout, Outage, Place, WRITE_PAUSE, Zero, milliseconds, spans::Spans};
use netsplit_base::clock::{BootInstant, in_seconds};
use netsplit_spec::document::in_a_row;

/// A client that waits for one attempt to time out is back this much later than that.
const NEXT_ATTEMPT: Duration = Duration::from_secs(1);

/// The same when the lead has moved. Two load balancers do not find the new leader at the same check.
const NEXT_CHECK: Duration = Duration::from_secs(3);

/// A client that makes no attempt for this long has a gap.
const SILENCE: Duration = Duration::from_secs(5);

/// A location of clients, and what it met.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct PlaceResult {
    /// The location: `site NAME`, a node, or another host.
    pub name: String,
    /// Whether the location is a site.
    pub is_site: bool,
    /// Its longest time without an acknowledged write, in seconds. `null` if that is unknown.
    pub outage: Option<f64>,
    /// Whether `outage` is only a lower bound.
    pub outage_at_least: bool,
    /// The longest time in which it could not write while another location could, in seconds. The times of `cut_off` are not in it.
    pub stranded: f64,
    /// The same while the fault cut it off from all others, or was done to the location itself. That is no harm of the cluster.
    pub cut_off: f64,
    /// The longest such time that its client's timeout and next attempt can explain. It is not in `stranded`. Missing if there is none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub explained: Option<f64>,
}

/// Returns the figure, and what each place met. The figure is missing if there is only one place, and no limit.
pub(super) fn stranded(
    run: Option<(&History, Zero)>,
    limit: Option<f64>,
) -> (Option<Figure>, Vec<PlaceResult>) {
    let places = run.map_or_default(|(history, _)| history.places());
    let (history, zero) = match run {
        Some(run) if places.len() > 1 => run,
        _ if limit.is_some() => {
            return (Some(Figure::unmeasured(PlaceBasis::OnePlace).judge(limit)), Vec::new());
        }
        _ => return (None, Vec::new()),
    };
    let timelines: Vec<_> = places.iter().map(|place| Timeline::of(place, history)).collect();
    let (mut results, mut why_longer) = (Vec::new(), None);
    for timeline in &timelines {
        let stranding = timeline.stranding(&timelines, history, zero);
        why_longer = why_longer.or(stranding.why_longer);
        results.push(PlaceResult::of(timeline.place, &stranding, history, zero));
    }
    let longest = results.iter().map(|place| place.stranded).fold(0.0, f64::max);
    let figure = match (why_unseen(&places, history, zero), why_longer) {
        (Some(why), _) if longest == 0.0 => Figure::unmeasured(why),
        (Some(why), _) | (None, Some(why)) => Figure::at_least(longest, why),
        (None, None) => Figure::exactly(longest, PlaceBasis::ClientInEach { places: places.len() }),
    };
    (Some(figure.judge(limit)), results)
}

/// When one place wrote, and when the fault itself kept it from writing.
struct Timeline<'h> {
    place: &'h Place<'h>,
    /// The times in which it could not write because of the fault itself.
    excused: Spans,
    /// The times in which it wrote, without the excused ones: its writes to an isolated old leader do not show that the cluster works.
    writing: Spans,
}

/// The longest times in which one place could not write while another could.
#[derive(Default)]
struct Stranding {
    /// The longest one that the fault does not excuse.
    stranded: Duration,
    /// The longest one that the fault excuses.
    cut_off: Duration,
    /// The longest one that the client's own delay can explain.
    explained: Option<Duration>,
    /// The first reason why the place may have been stranded for longer.
    why_longer: Option<PlaceBasis<'static>>,
}

impl<'h> Timeline<'h> {
    fn of(place: &'h Place<'h>, history: &History) -> Self {
        let mut excused = excused_by_cuts(place, &history.layout);
        excused.extend(excused_by_actions(place, &history.layout));
        let excused: Spans = excused.into_iter().collect();
        Self { place, writing: writing(place, history).without(&excused), excused }
    }

    /// Compares each outage of this place with the times in which the other places wrote. `all` includes this place.
    fn stranding(&self, all: &[Self], history: &History, zero: Zero) -> Stranding {
        let others: Vec<_> = all.iter().filter(|other| other.place.name != self.place.name).collect();
        let others_writing: Spans = others.iter().flat_map(|other| other.writing.iter()).collect();
        let mut found = Stranding::default();
        for (client, wait) in stops(self.place) {
            let alone = others_writing.within(wait.begin.max(history.start(zero)), wait.seen_until);
            let harm = alone.without(&self.excused).length();
            let usual = usual_delay(client, wait, history) + common_pause(&others, wait);
            if harm > usual {
                found.stranded = found.stranded.max(harm);
                found.why_longer = found.why_longer.or(why_open(wait, history));
            } else if alone.length() > usual {
                found.cut_off = found.cut_off.max(alone.length());
            } else if harm >= WRITE_PAUSE {
                found.explained = found.explained.max(Some(harm));
            }
            // The run ended before the place was back, even if it still had time for that.
            if wait.end.is_none() && !alone.length().is_zero() {
                found.why_longer.get_or_insert(PlaceBasis::Unfinished);
            }
        }
        found
    }
}

impl PlaceResult {
    fn of(place: &Place<'_>, stranding: &Stranding, history: &History, zero: Zero) -> Self {
        let outages: Vec<_> =
            place.clients.iter().filter_map(|client| outage(client, history, zero)).collect();
        Self {
            name: place.name.clone(),
            is_site: place.is_site,
            outage: outages.iter().filter_map(|longest| longest.figure.value).reduce(f64::max),
            outage_at_least: outages.iter().any(|longest| longest.figure.at_least),
            stranded: milliseconds(stranding.stranded.as_secs_f64()),
            cut_off: milliseconds(stranding.cut_off.as_secs_f64()),
            explained: stranding.explained.map(|time| milliseconds(time.as_secs_f64())),
        }
    }

    /// Keeps the worse of what this place met in two groups.
    pub(super) fn add(&mut self, other: &Self) {
        self.outage = self.outage.into_iter().chain(other.outage).reduce(f64::max);
        self.outage_at_least |= other.outage_at_least;
        self.stranded = self.stranded.max(other.stranded);
        self.cut_off = self.cut_off.max(other.cut_off);
        self.explained = self.explained.into_iter().chain(other.explained).reduce(f64::max);
    }

    /// Says which places were stranded, and which were cut off. `None` if there is nothing to say.
    pub fn in_words(places: &[Self]) -> Option<String> {
        let mut sentences = Vec::new();
        let stranded: Vec<_> = places.iter().filter(|place| place.stranded > 0.0).collect();
        match stranded[..] {
            [] => {}
            // The figure has the time of a single place.
            [place] => {
                sentences.push(format!("clients at {} could not write, while others could", place.name));
            }
            _ => {
                let times = names_with_times(&stranded, |place| place.stranded);
                sentences.push(format!("clients could not write at {times}, while others could"));
            }
        }
        let cut_off: Vec<_> = places.iter().filter(|place| place.cut_off > 0.0).collect();
        if !cut_off.is_empty() {
            let times = names_with_times(&cut_off, |place| place.cut_off);
            sentences.push(format!(
                "not counted, because the fault isolated or stopped these clients, too: {times}"
            ));
        }
        if sentences.is_empty() { None } else { Some(sentences.join("; ")) }
    }
}

/// Lists places with a time of each, such as `n1 for 4.0 s and n2 for 6.5 s`.
fn names_with_times(places: &[&PlaceResult], seconds: fn(&PlaceResult) -> f64) -> String {
    in_a_row(places.iter().map(|place| format!("{} for {}", place.name, in_seconds(seconds(place)))), "and")
}

/// Returns why netsplit may have missed that a place was stranded.
fn why_unseen<'h>(places: &[Place<'h>], history: &'h History, zero: Zero) -> Option<PlaceBasis<'h>> {
    let mut clients = places.iter().flat_map(|place| &place.clients);
    clients.find_map(|client| unseen(client, history, zero)).or_else(|| peer_without_writes(history))
}

/// Each peer is meant to take writes. One that took none before the fault is among no place's clients.
fn peer_without_writes(history: &History) -> Option<PlaceBasis<'_>> {
    let mut beside = history
        .peers
        .iter()
        .filter_map(|node| history.client(&format!("{}{node}", netsplit_spec::clients::BESIDE)));
    let client = beside.find(|client| !history.is_meant_to_serve(client))?;
    Some(PlaceBasis::ClientUnseen { client: &client.name, why: "it could not write before the fault" })
}

/// Returns the outages of a place's clients.
fn stops<'h>(place: &Place<'h>) -> impl Iterator<Item = (&'h ClientHistory, Outage)> {
    place.clients.iter().flat_map(|client| client.stops().into_iter().map(move |stop| (*client, stop)))
}

/// Returns the times between two acknowledgements of a client in a place, except its outages.
fn writing(place: &Place<'_>, history: &History) -> Spans {
    let each = place.clients.iter().flat_map(|client| {
        let ends = || client.acknowledged().map(|write| write.end);
        ends().zip(ends().skip(1))
    });
    each.filter(|(one, next)| next.since(*one) < WRITE_PAUSE + history.layout.extra_pause).collect()
}

/// Returns the times in which cuts kept a place from all others, each with the time that the place then needed to write again.
///
/// TCP finds a path again after as long as it was cut, and the place then has the time of a failover. More than that is not excused.
fn excused_by_cuts(place: &Place<'_>, layout: &Layout) -> Vec<(BootInstant, BootInstant)> {
    let mut excused = Vec::new();
    for (from, to) in cut_off_times(place, layout).iter() {
        let lasting = stops(place).filter(|(_, wait)| wait.begin < to + WRITE_PAUSE && to < wait.seen_until);
        let writes_again = lasting.map(|(_, wait)| wait.seen_until).max().unwrap_or(to);
        let deadline = to + to.since(from) + layout.failover;
        excused.push((from, writes_again.min(deadline)));
    }
    excused
}

/// Returns the times in which cuts kept a place from all others.
fn cut_off_times(place: &Place<'_>, layout: &Layout) -> Spans {
    let changes = Vec::from_iter(layout.changes());
    let periods = changes.windows(2).map(|pair| (pair[0], pair[1]));
    periods.filter(|(from, _)| layout.is_cut_off(place, &layout.links_at(*from))).collect()
}

/// Returns the time from each action on the place itself to the end of the outage that it began.
fn excused_by_actions(place: &Place<'_>, layout: &Layout) -> Vec<(BootInstant, BootInstant)> {
    let mut excused = Vec::new();
    for action in layout.actions.iter().filter(|action| action.hits(place, layout)) {
        let began = action.began;
        // A server can take a while to stop, so the outage need not begin with the action.
        let caused =
            stops(place).filter(|(_, wait)| began < wait.seen_until && wait.begin < began + layout.failover);
        if let Some(end) = caused.map(|(_, wait)| wait.seen_until).min() {
            excused.push((began, end));
        }
    }
    excused
}

/// Returns how much later than other places a client can be back, although nothing is wrong with its place.
fn usual_delay(client: &ClientHistory, wait: Outage, history: &History) -> Duration {
    let timeout = client.plan.as_ref().and_then(|plan| plan.timeout.0).unwrap_or(WRITE_PAUSE);
    // The record begins with the first leader, which is no move.
    let moves = history.layout.leaders.iter().skip_while(|(_, leader)| leader.is_none()).skip(1);
    let has_moved = moves.map(|(at, _)| *at).any(|at| wait.begin - WRITE_PAUSE < at && at < wait.seen_until);
    (timeout + if has_moved { NEXT_CHECK } else { NEXT_ATTEMPT }).max(WRITE_PAUSE)
        + history.layout.extra_pause
}

/// Returns the longest pause of all other places during the wait of one place, if that pause is too short to be an outage.
///
/// When etcd elects a leader, one place can wait 2.1 s, and the others 1.9 s. They have not written in that time.
fn common_pause(others: &[&Timeline<'_>], wait: Outage) -> Duration {
    let mut moments = vec![wait.begin, wait.seen_until];
    for client in others.iter().flat_map(|other| &other.place.clients) {
        let ends = client.acknowledged().map(|write| write.end);
        moments.extend(ends.filter(|end| (wait.begin..wait.seen_until).contains(end)));
    }
    moments.sort_unstable();
    let pauses = moments.windows(2).map(|pair| pair[1].since(pair[0]));
    pauses.filter(|pause| (NEXT_ATTEMPT..WRITE_PAUSE).contains(pause)).max().unwrap_or_default()
}

/// Returns why a place may have been stranded for longer than this wait.
fn why_open(wait: Outage, history: &History) -> Option<PlaceBasis<'static>> {
    if wait.end.is_none() {
        Some(PlaceBasis::Unfinished)
    } else if history.reverts.iter().chain(&history.clean_up).any(|at| wait.lasts_at(*at)) {
        Some(PlaceBasis::AsLongAsFault)
    } else {
        None
    }
}

/// Returns whether an action hit the node of a client beside it at this moment. A driver ends in a power failure.
fn was_hit_with_its_node(client: &ClientHistory, at: BootInstant, history: &History) -> bool {
    let Some(node) = client.plan.as_ref().and_then(|plan| plan.machine.as_ref()) else { return false };
    let mut actions = history.layout.actions.iter().filter(|action| action.machines.contains(node));
    client.is_beside() && actions.any(|action| (at - SILENCE..=at).contains(&action.began))
}

/// Returns why netsplit may have missed an outage of a client.
fn unseen<'c>(client: &'c ClientHistory, history: &History, zero: Zero) -> Option<PlaceBasis<'c>> {
    if let Some(why) = &client.unseen {
        return Some(PlaceBasis::ClientUnseen { client: &client.name, why });
    }
    let end = history.fault.map_or(history.start(zero), |(_, end)| end);
    let (mut last, mut is_silent) = (history.start(zero), false);
    let attempts: Spans =
        client.writes.iter().map(|write| (write.begin, write.end + Duration::from_millis(1))).collect();
    for (from, to) in attempts.iter().chain([(end, end)]).filter(|(from, _)| *from <= end) {
        is_silent |= from.since(last) > SILENCE + history.layout.extra_pause
            && !was_hit_with_its_node(client, last, history);
        last = last.max(to);
    }
    is_silent.then_some(PlaceBasis::ClientSilent { client: &client.name })
}
