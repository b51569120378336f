//! What the drawing of one fault shows. Pure.

use std::collections::BTreeSet;

use crate::{Tone, text::grouped};
use netsplit_base::clock::{BootInstant, in_seconds};
use netsplit_history::{ActionDone, History, Layout, Outage, Place, WRITE_PAUSE, Zero};
use netsplit_protocol::events::{CutLink, StepEffect};
use netsplit_spec::{
    cluster::{Host, HostRuns},
    document::in_a_row,
};

/// The most pairs of machines that a line names.
const MOST_PAIRS: usize = 4;

/// A time in which the same faults were in force.
pub(super) struct Scene {
    pub(super) title: String,
    pub(super) groups: Vec<Group>,
    pub(super) ties: Vec<Tie>,
    /// The cut links and the leaders in words.
    pub(super) lines: Vec<String>,
}

/// A site, a node without one, or all other hosts.
pub(super) struct Group {
    pub(super) title: String,
    /// A row for each machine, and one for each place with what it met.
    pub(super) rows: Vec<(String, Tone)>,
    /// Whether all its machines have lost their power or their link.
    pub(super) is_off: bool,
}

/// The cut links between two groups, by their places in the scene.
pub(super) struct Tie {
    pub(super) ends: [usize; 2],
    /// Whether packets are stopped, and not just delayed or thinned out.
    pub(super) stops: bool,
    /// Whether only packets from the first group to the second are hit.
    pub(super) is_one_way: bool,
}

/// Returns the first scenes of a run, and the number of the others.
pub(super) fn scenes(history: &History, zero: Zero, most: usize) -> (Vec<Scene>, usize) {
    let layout = &history.layout;
    let has_sites = layout.hosts.iter().any(|host| host.site.is_some());
    let actions: Vec<_> =
        layout.actions.iter().filter(|action| has_sites && !action.machines.is_empty()).collect();
    let mut changes = layout.changes();
    changes.extend(actions.iter().map(|action| action.began));
    changes.extend(history.fault.map(|(_, end)| end));

    let places = history.places();
    let (mut scenes, mut more) = (Vec::new(), 0);
    for (&from, &to) in changes.iter().zip(changes.iter().skip(1)) {
        let action = actions
            .iter()
            .copied()
            .rfind(|action| action.began <= from && from < action.began + WRITE_PAUSE / 2);
        if to.since(from) < WRITE_PAUSE / 2 || action.is_none() && layout.links_at(from).is_empty() {
            continue;
        }
        if scenes.len() < most {
            scenes.push(Moment { layout, places: &places, from, to, action }.scene(zero));
        } else {
            more += 1;
        }
    }
    (scenes, more)
}

struct Moment<'h> {
    layout: &'h Layout,
    places: &'h [Place<'h>],
    from: BootInstant,
    to: BootInstant,
    /// The step that began it.
    action: Option<&'h ActionDone>,
}

fn title_of(host: &Host) -> String {
    match (host.site, host.runs) {
        (Some(site), _) => format!("site {site}"),
        (None, HostRuns::Node) => host.name.clone(),
        (None, _) => "other hosts".to_owned(),
    }
}

impl Moment<'_> {
    fn scene(&self, zero: Zero) -> Scene {
        let groups = grouped(self.layout.hosts.iter().map(|host| (title_of(host), host)));
        let links = self.layout.links_at(self.from);
        let (mut ties, mut words) = (Vec::new(), Vec::new());
        words.extend(self.action.map(|action| format!("{}: {}", action.what, action.machines.join(", "))));
        for (first, (one, some)) in groups.iter().enumerate() {
            for (second, (other, others)) in groups.iter().enumerate().skip(first) {
                let (there, back) = (between(&links, some, others), between(&links, others, some));
                let all: Vec<_> = there.iter().chain(&back).copied().collect();
                let Some(worst) = all.iter().min_by_key(|link| (!link.action.stops(), link.partly)) else {
                    continue;
                };
                let is_one_way = there.is_empty() || back.is_empty();
                let (ends, from, to) = if there.is_empty() {
                    ([second, first], other, one)
                } else {
                    ([first, second], one, other)
                };
                let way = match (first == second, is_one_way) {
                    (true, _) => format!("Within {one}"),
                    (_, true) => format!("From {from} to {to}"),
                    _ => format!("Between {one} and {other}"),
                };
                let some_packets = if worst.partly { " of some packets" } else { "" };
                let traffic = worst.traffic.as_ref().map_or_default(|traffic| format!(" on {traffic}"));
                words.push(format!(
                    "{way}: {}{some_packets}{traffic}{}",
                    worst.action,
                    only(&all, some, others)
                ));
                ties.extend((first != second).then_some(Tie {
                    ends,
                    stops: worst.action.stops() && !worst.partly,
                    is_one_way,
                }));
            }
        }
        let leaders = self.leaders();
        let led = leaders.iter().map(|node| node.unwrap_or("no node")).collect::<Vec<_>>().join(", then ");
        words.extend((!led.is_empty()).then(|| format!("Who led: {led}")));
        let groups = groups.into_iter().map(|(title, hosts)| Group {
            rows: self.rows(&hosts, &leaders),
            is_off: self.are_off(&hosts),
            title,
        });
        let [from, to] = [self.from, self.to].map(|at| in_seconds(zero.seconds(at).max(0.0)));
        Scene { title: format!("From {from} to {to}"), groups: groups.collect(), ties, lines: words }
    }

    fn are_off(&self, hosts: &[&Host]) -> bool {
        let Some(action) = self.action else { return false };
        let mut machines = hosts.iter().filter(|host| host.runs != HostRuns::Clients).peekable();
        let takes_off = matches!(action.effect, StepEffect::Machines { are_off: true, .. });
        takes_off && machines.peek().is_some() && machines.all(|host| action.machines.contains(&host.name))
    }

    /// Returns who led at the beginning, and after each change.
    fn leaders(&self) -> Vec<Option<&str>> {
        let all = &self.layout.leaders;
        let first = all.partition_point(|(at, _)| *at <= self.from).saturating_sub(1);
        all[first..].iter().take_while(|(at, _)| *at < self.to).map(|(_, node)| node.as_deref()).collect()
    }

    fn rows(&self, hosts: &[&Host], leaders: &[Option<&str>]) -> Vec<(String, Tone)> {
        let machine = |host: &&Host| {
            let name = Some(host.name.as_str());
            let (what, tone) = match host.runs {
                HostRuns::Node if leaders.last() == Some(&name) => ("★ leads", Tone::Cut),
                HostRuns::Node if leaders.contains(&name) => ("☆ led", Tone::Cut),
                HostRuns::Node => ("node", Tone::Step),
                HostRuns::Etcd => ("store", Tone::Step),
                HostRuns::Haproxy => ("HAProxy", Tone::Step),
                HostRuns::Clients => ("clients", Tone::Step),
            };
            let is_acted_on = self.action.is_some_and(|action| action.machines.contains(&host.name));
            let whose = if title_of(host) == host.name { String::new() } else { format!("{}: ", host.name) };
            (format!("{whose}{what}{}", if is_acted_on { " ⚡" } else { "" }), tone)
        };
        let here = self.places.iter().filter(|place| hosts.contains(&place.host));
        let is_alone = here.clone().count() == 1;
        let met = here.map(|place| {
            let (words, tone) = self.met(place);
            let whose = if place.is_site {
                "site"
            } else if place.is_beside() {
                &place.host.name
            } else {
                "app"
            };
            (if is_alone { words } else { format!("{whose}: {words}") }, tone)
        });
        hosts.iter().map(machine).chain(met).collect()
    }

    /// Says whether a place could write in this time.
    fn met(&self, place: &Place<'_>) -> (String, Tone) {
        let stops = self.stops(place);
        let lengths = stops.iter().map(|stop| stop.seen_until.min(self.to).since(stop.begin.max(self.from)));
        if let Some(longest) = lengths.max() {
            let longest = in_seconds(longest.as_secs_f64());
            if stops.iter().any(|stop| self.to < stop.seen_until + WRITE_PAUSE / 2) {
                return (format!("✕ no writes for {longest}"), Tone::Bad);
            }
            return (format!("✓ writes after {longest}"), Tone::Change);
        }
        if self.was_seen_writing(place) {
            return ("✓ writes".to_owned(), Tone::Good);
        }
        ("? writes not seen".to_owned(), Tone::Change)
    }

    /// Returns the outages of a place's clients that reach into this time.
    fn stops(&self, place: &Place<'_>) -> Vec<Outage> {
        let stops = place.clients.iter().flat_map(|client| client.stops());
        stops.filter(|stop| stop.begin < self.to && self.from < stop.seen_until).collect()
    }

    fn was_seen_writing(&self, place: &Place<'_>) -> bool {
        let mut writes = place.clients.iter().flat_map(|client| client.acknowledged());
        let mut gaps = place.clients.iter().flat_map(|client| &client.gaps);
        writes.any(|write| self.from < write.end && write.end < self.to)
            && !gaps.any(|gap| gap.is_long() && gap.overlaps(self.from, self.to))
    }
}

fn between<'l>(links: &[&'l CutLink], from: &[&Host], to: &[&Host]) -> Vec<&'l CutLink> {
    let has = |hosts: &[&Host], name: &str| hosts.iter().any(|host| host.name == name);
    links.iter().copied().filter(|link| has(from, &link.from) && has(to, &link.to)).collect()
}

/// Names the pairs of hosts that these links join, unless they join all machines of two groups.
fn only(links: &[&CutLink], some: &[&Host], others: &[&Host]) -> String {
    let pairs: BTreeSet<_> =
        links.iter().map(|it| ((&it.from).min(&it.to), (&it.from).max(&it.to))).collect();
    let machines = |hosts: &[&Host]| {
        hosts.iter().filter(|it| it.runs != HostRuns::Clients).map(|it| it.name.clone()).collect::<Vec<_>>()
    };
    let (some, others) = (machines(some), machines(others));
    let mut all =
        some.iter().flat_map(|one| others.iter().map(move |other| (one.min(other), one.max(other))));
    if all.all(|pair| pairs.contains(&pair)) {
        return String::new();
    }
    let named = pairs.iter().take(MOST_PAIRS).map(|(one, other)| format!("{one}–{other}"));
    let more = (pairs.len() > MOST_PAIRS).then(|| format!("{} more", pairs.len() - MOST_PAIRS));
    format!(", only {}", in_a_row(named.chain(more), "and"))
}
