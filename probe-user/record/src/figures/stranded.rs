//! Stranded places. A place is stranded while it cannot write, another place can, and its route was meant to go on serving.

use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Figure, basis::PlaceBasis, client::outage};
use crate::{ClientHistory, History, Outage, Place, WRITE_PAUSE, Zero, milliseconds, spans::Spans};
use netsplit_model::{
    clock::{BootInstant, in_seconds},
    document::in_a_row,
};

/// A client that waits for one attempt to time out is back this much later than that.
const NEXT_ATTEMPT: Duration = Duration::from_secs(1);

/// The same when the lead has moved. Two load balancers do not find the new leader at the same check.
const NEXT_CHECK: Duration = Duration::from_secs(3);

/// A client that makes no attempt for this long has a gap.
const SILENCE: Duration = Duration::from_secs(5);

/// A location of clients, and what it met.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
#[non_exhaustive]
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
}

/// Returns the figure, and what each place met. The figure is missing if there is only one place, and no limit.
pub(super) fn stranded(
    run: Option<(&History, Zero)>,
    limit: Option<f64>,
) -> (Option<Figure>, Vec<PlaceResult>) {
    let places = run.map(|(history, _)| history.places()).unwrap_or_default();
    let Some((history, zero)) = run.filter(|_| places.len() > 1) else {
        return (limit.map(|_| Figure::unmeasured(PlaceBasis::OnePlace).judge(limit)), Vec::new());
    };
    let excused: Vec<_> = places.iter().map(|place| excused(place, history)).collect();
    // A place behind the cut can go on writing to an old leader. That strands nobody.
    let writing: Vec<_> =
        places.iter().zip(&excused).map(|(place, own)| writing(place, history).without(own)).collect();
    let (mut results, mut open) = (Vec::new(), None);
    for (index, (place, excused)) in places.iter().zip(&excused).enumerate() {
        let others = writing.iter().enumerate().filter(|(other, _)| *other != index);
        let others: Spans = others.flat_map(|(_, spans)| spans.iter()).collect();
        let (mut stranded, mut cut_off) = (Duration::ZERO, Duration::ZERO);
        for (client, wait) in stops(place) {
            let alone = others.within(wait.begin.max(history.start(zero)), wait.seen_until);
            let harm = alone.without(excused).length();
            let usual = usual_delay(client, wait, history) + common_pause(&places, index, wait);
            if harm > usual {
                stranded = stranded.max(harm);
                open = open.or_else(|| why_open(wait, history));
            } else if alone.length() > usual {
                cut_off = cut_off.max(alone.length());
            }
            // The run ended before the place was back, even if it still had time for that.
            if wait.end.is_none() && !alone.length().is_zero() {
                open.get_or_insert(PlaceBasis::Unfinished);
            }
        }
        let outages: Vec<_> =
            place.clients.iter().filter_map(|it| Some(outage(it, history, zero)?.figure)).collect();
        results.push(PlaceResult {
            name: place.name.clone(),
            is_site: place.is_site,
            outage: outages.iter().filter_map(|figure| figure.value).reduce(f64::max),
            outage_at_least: outages.iter().any(|figure| figure.at_least),
            stranded: milliseconds(stranded.as_secs_f64()),
            cut_off: milliseconds(cut_off.as_secs_f64()),
        });
    }
    let longest = results.iter().map(|place| place.stranded).fold(0.0, f64::max);
    let unseen =
        places.iter().flat_map(|place| &place.clients).find_map(|client| unseen(client, history, zero));
    let figure = match (unseen.or_else(|| peer_without_writes(history)), open) {
        (Some(why), _) if longest == 0.0 => Figure::unmeasured(why),
        (Some(why), _) | (None, Some(why)) => Figure::at_least(longest, why),
        (None, None) => Figure::exactly(longest, PlaceBasis::ClientInEach { places: places.len() }),
    };
    (Some(figure.judge(limit)), results)
}

impl PlaceResult {
    /// Keeps the worse of what this place met in two groups.
    pub(super) fn add(&mut self, other: &Self) {
        self.outage = self.outage.into_iter().chain(other.outage).reduce(f64::max);
        self.outage_at_least |= other.outage_at_least;
        self.stranded = self.stranded.max(other.stranded);
        self.cut_off = self.cut_off.max(other.cut_off);
    }

    /// Says which places were stranded, and which were cut off. `None` if there is nothing to say.
    pub fn in_words(places: &[Self]) -> Option<String> {
        let those = |seconds: fn(&Self) -> f64| {
            let hit = places.iter().filter(move |place| seconds(place) > 0.0);
            hit.map(move |place| (&place.name, in_seconds(seconds(place)))).collect::<Vec<_>>()
        };
        let each = |all: &[(&String, String)]| {
            in_a_row(all.iter().map(|(name, time)| format!("{name} for {time}")), "and")
        };
        // The figure has the time of a single place.
        let stranded = match &those(|it| it.stranded)[..] {
            [] => None,
            [(name, _)] => Some(format!("clients at {name} could not write, while others could")),
            all => Some(format!("clients could not write at {}, while others could", each(all))),
        };
        let cut_off = Some(those(|it| it.cut_off)).filter(|all| !all.is_empty());
        let cut_off = cut_off.map(|all| {
            format!("not counted, because the fault isolated or stopped these clients, too: {}", each(&all))
        });
        stranded.into_iter().chain(cut_off).reduce(|one, other| format!("{one}; {other}"))
    }
}

/// Each peer is meant to take writes. One that took none before the fault is among no place's clients.
fn peer_without_writes(history: &History) -> Option<PlaceBasis<'_>> {
    let mut beside = history
        .peers
        .iter()
        .filter_map(|node| history.client(&format!("{}{node}", netsplit_model::clients::BESIDE)));
    let client = beside.find(|client| !history.is_meant_to_serve(client))?;
    Some(PlaceBasis::ClientUnseen { client: &client.name, why: "it could not write before the fault" })
}

/// Returns the outages of a place's clients.
fn stops<'h>(place: &Place<'h>) -> impl Iterator<Item = (&'h ClientHistory, Outage)> {
    let each = place
        .clients
        .iter()
        .flat_map(|client| client.waits().into_iter().map(move |(_, wait)| (*client, wait)));
    each.filter(|(_, wait)| wait.is_stop())
}

/// Returns the times between two acknowledgements of a client in a place, except its outages.
fn writing(place: &Place<'_>, history: &History) -> Spans {
    let each = place.clients.iter().flat_map(|client| {
        let ends = || client.acknowledged().map(|write| write.end);
        ends().zip(ends().skip(1))
    });
    each.filter(|(one, next)| next.since(*one) < WRITE_PAUSE + history.layout.extra_pause).collect()
}

/// Returns the times in which a place could not write because of the fault itself.
///
/// TCP finds a path again after as long as it was cut, and the place then has the time of a failover. An action ends with the outage that it
/// began.
fn excused(place: &Place<'_>, history: &History) -> Spans {
    let layout = &history.layout;
    let changes = Vec::from_iter(layout.changes());
    let cut_off = changes.windows(2).filter(|pair| layout.is_cut_off(place, &layout.links_at(pair[0])));
    let cut_off: Spans = cut_off.map(|pair| (pair[0], pair[1])).collect();
    let until_it_writes = |at: BootInstant| {
        let lasting = stops(place).filter(|(_, wait)| wait.begin < at + WRITE_PAUSE && at < wait.seen_until);
        lasting.map(|(_, wait)| wait.seen_until).max().unwrap_or(at)
    };
    let cuts = cut_off
        .iter()
        .map(|(from, to)| (from, until_it_writes(to).min(to + to.since(from) + layout.failover)));
    let actions = layout.actions.iter().filter(|action| action.hits(place, layout));
    // A server can take a while to stop, so the outage need not begin with the action.
    let actions = actions.map(|action| {
        let at = &action.began;
        let next = stops(place)
            .map(|(_, wait)| wait)
            .filter(|wait| *at < wait.seen_until && wait.begin < *at + layout.failover);
        (*at, next.map(|wait| wait.seen_until).min().unwrap_or(*at))
    });
    cuts.chain(actions).collect()
}

/// Returns how much later than other places a client can be back, although nothing is wrong with its place.
fn usual_delay(client: &ClientHistory, wait: Outage, history: &History) -> Duration {
    let timeout = client.plan.as_ref().and_then(|plan| plan.timeout.0).unwrap_or(WRITE_PAUSE);
    let has_moved =
        history.layout.leaders.iter().any(|(at, _)| wait.begin - WRITE_PAUSE < *at && *at < wait.seen_until);
    (timeout + if has_moved { NEXT_CHECK } else { NEXT_ATTEMPT }).max(WRITE_PAUSE)
        + history.layout.extra_pause
}

/// Returns the longest pause of all other places during a wait of the place at `own`, if that pause is too short to be an outage.
///
/// When etcd elects a leader, one place can wait 2.1 s, and the others 1.9 s. They have not written in that time.
fn common_pause(places: &[Place<'_>], own: usize, wait: Outage) -> Duration {
    let mut moments = vec![wait.begin, wait.seen_until];
    for (index, place) in places.iter().enumerate() {
        if index != own {
            let ends = place.clients.iter().flat_map(|client| client.acknowledged()).map(|write| write.end);
            moments.extend(ends.filter(|end| (wait.begin..wait.seen_until).contains(end)));
        }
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
fn went_down_with_its_node(client: &ClientHistory, at: BootInstant, history: &History) -> bool {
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
            && !went_down_with_its_node(client, last, history);
        last = last.max(to);
    }
    is_silent.then_some(PlaceBasis::ClientSilent { client: &client.name })
}
