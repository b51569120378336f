//! A run's numbers for Prometheus.

use jiff::Timestamp;
use prometheus_client::registry::Unit;

use super::junit::set_apart;
use crate::{
    prometheus::{Exposition, Labels},
    system,
};
use netsplit_check::verdict::{RuleResult, RunResult, RunVerdict};
use netsplit_history::{ClientResult, Course};
use netsplit_history::{FigureKind, Figures};
use netsplit_scenario::{ExpectationVerdict, Judgement};
use netsplit_spec::proof::{Edge, EdgeVerdict};

/// Returns the numbers of one run.
pub fn exposition(result: &RunResult) -> Exposition {
    let mut out = Exposition::default();
    let labels = vec![("scenario", result.scenario.clone()), ("run", result.id.clone())];
    tell(&mut out, &[(labels, result)]);
    out
}

/// Runs, each with the labels that identify it.
pub(super) type Runs<'a> = [(Labels, &'a RunResult)];

/// Adds every number of the runs, family by family.
pub(super) fn tell(out: &mut Exposition, runs: &Runs<'_>) {
    about(out, runs);
    seconds(out, runs);
    clients(out, runs);
    each_client(out, runs);
    each_place(out, runs);
    writes(out, runs);
    cuts(out, runs);
}

/// Adds what each client met.
#[expect(clippy::cast_precision_loss, reason = "counts of a run's writes are small")]
fn each_client(out: &mut Exposition, runs: &Runs<'_>) {
    let mut gauge = |name, unit, help, number: fn(&ClientResult) -> Option<f64>| {
        let clients =
            runs.iter().flat_map(|(labels, run)| run.clients.iter().map(move |client| (labels, client)));
        let samples = clients.filter_map(|(labels, client)| {
            let more = [("client", client.name.clone()), ("counts", client.counts.to_string())];
            Some((with(labels, more), number(client)?))
        });
        out.gauge(name, unit, help, samples);
    };
    let help = "A client's longest time without an acknowledged write.";
    gauge("run_client_outage", Some(Unit::Seconds), help, |client| client.outage);
    let help = "A client's acknowledged writes that were lost.";
    gauge("run_client_lost_writes", None, help, |client| client.lost_writes.map(|lost| lost as f64));
    let help = "The age of a client's stalest read.";
    gauge("run_client_stalest_read", Some(Unit::Seconds), help, |client| client.stalest_read);
}

fn each_place(out: &mut Exposition, runs: &Runs<'_>) {
    let places =
        runs.iter().flat_map(|(labels, run)| run.figures.places.iter().map(move |place| (labels, place)));
    let samples = places
        .filter(|(_, place)| place.stranded > 0.0)
        .map(|(labels, place)| (with(labels, [("place", place.name.clone())]), place.stranded));
    out.gauge(
        "run_place_stranded",
        Some(Unit::Seconds),
        "How long the clients in one location could not write while others could.",
        samples,
    );
}

fn about(out: &mut Exposition, runs: &Runs<'_>) {
    out.info(
        "run",
        "The scenario of the run, and its cluster.",
        runs.iter().map(|(labels, run)| {
            let on = run.environment.as_ref();
            let more = [
                ("title", run.title.clone()),
                ("cluster", on.map_or_default(|on| on.cluster.clone())),
                ("kernel", on.map_or_default(|on| on.kernel.clone())),
            ];
            with(labels, more).into_iter().chain(system::labels(on)).collect()
        }),
    );
    out.gauge(
        "run_verdict",
        None,
        "1 for the verdict of the run, and 0 for the others.",
        runs.iter().flat_map(|(labels, run)| {
            [
                ("pass", RunVerdict::Pass),
                ("unknown", RunVerdict::Unknown),
                ("not-acceptable", RunVerdict::NotAcceptable),
                ("fail", RunVerdict::Fail),
                ("invalid", RunVerdict::Invalid),
                ("error", RunVerdict::Error),
            ]
            .map(|(word, verdict)| {
                (with(labels, [("verdict", word.to_owned())]), f64::from(run.verdict == verdict))
            })
        }),
    );
    out.gauge(
        "run_started_timestamp",
        Some(Unit::Seconds),
        "When the first event was recorded, since 1970.",
        runs.iter().filter_map(|(labels, run)| Some((labels.clone(), since_1970(run.started?)))),
    );
    out.gauge(
        "run_expectation_met",
        None,
        "1 if the expectation was met; 0 if it was not, or if that is unknown.",
        runs.iter().flat_map(|(labels, run)| {
            let names = set_apart(run.expectations.iter().map(|one| one.name.as_str()));
            let met = |(one, name): (&Judgement, String)| {
                (with(labels, [("expectation", name)]), f64::from(one.verdict == ExpectationVerdict::Pass))
            };
            run.expectations.iter().zip(names).map(met).collect::<Vec<_>>()
        }),
    );
}

/// A number of a run: its name, its help text, and the function that reads it.
type RunNumber = (&'static str, &'static str, fn(&Figures) -> Option<f64>);

const SECONDS: [RunNumber; 14] = [
    ("run_unreplicated", "The longest time for which an acknowledged write had reached no standby.", |of| {
        of.value(FigureKind::Unreplicated)
    }),
    ("run_read_outage", "The longest time in which a client got no answer to its reads.", |of| {
        of.value(FigureKind::ReadOutage)
    }),
    (
        "run_stranded",
        "The longest time in which the clients in one location could not write while others could.",
        |of| of.value(FigureKind::Stranded),
    ),
    ("run_detection", "From the start of the fault to the first reaction of the cluster.", |of| {
        of.course.detection_s
    }),
    ("run_leader_lost", "From the start of the fault until the leader no longer led.", |of| {
        of.course.leader_lost_s
    }),
    ("run_new_leader", "From the start of the fault until another node led.", |of| of.course.new_leader_s),
    ("run_writes_stopped", "From the start of the fault until no write was acknowledged any more.", |of| {
        of.course.writes_stopped_s
    }),
    ("run_writes_back", "From the start of the fault to the first acknowledged write after that.", |of| {
        of.course.writes_back_s
    }),
    ("run_member_back", "From the start of the fault until all nodes took part again.", |of| {
        of.course.member_back_s
    }),
    ("run_member_back_after_revert", "The same, from the last revert or action.", |of| {
        of.course.member_back_after_revert_s
    }),
    ("run_write_outage_longest", "The longest time without an acknowledged write.", |of| {
        of.course.write_outage_longest_s
    }),
    ("run_two_writable_primaries", "How long two nodes would have accepted writes.", |of| {
        of.course.two_writable_primaries_s
    }),
    ("run_streaming_lost", "From the start of the fault until a standby no longer streamed.", |of| {
        of.course.streaming_lost_s
    }),
    ("run_session_hung", "The longest time that an open session got neither an answer nor an end.", |of| {
        of.course.clients.session_hung_s
    }),
];

fn seconds(out: &mut Exposition, runs: &Runs<'_>) {
    let kind = runs.first().map_or_default(|(_, run)| system::kind_of(run));
    for (name, help, number) in SECONDS {
        let help = system::of(kind).help(name).unwrap_or(help);
        let samples = runs.iter().filter_map(|(labels, run)| Some((labels.clone(), number(&run.figures)?)));
        out.gauge(name, Some(Unit::Seconds), help, samples);
    }
}

/// Adds the failures that clients of the affected nodes saw.
fn clients(out: &mut Exposition, runs: &Runs<'_>) {
    let met = runs.iter().flat_map(|(labels, run)| {
        let met = system::failures(&run.figures.course).into_iter().flat_map(|(service, seconds)| {
            ["timeouts", "refusals", "resets"]
                .into_iter()
                .zip(seconds)
                .map(move |(met, seconds)| (service, met, seconds))
        });
        met.filter_map(move |(service, met, seconds)| {
            Some((with(labels, [("service", service.to_owned()), ("met", met.to_owned())]), seconds?))
        })
    });
    out.gauge("run_clients_met", Some(Unit::Seconds), "How long new connections and requests met that.", met);
    let ended = runs.iter();
    let ended =
        ended.filter_map(|(labels, run)| Some((labels.clone(), run.figures.course.clients.sessions_ended?)));
    out.counter(
        "run_sessions_ended",
        None,
        "Open sessions that ended without their client asking for it.",
        ended,
    );
}

/// Three numbers of a run, each with the value of its label.
type Counted = [(&'static str, Option<u64>); 3];

fn writes(out: &mut Exposition, runs: &Runs<'_>) {
    let samples = |label: &'static str, of: fn(&Course) -> Counted| {
        let counts = runs.iter().flat_map(move |(labels, run)| {
            let each = of(&run.figures.course).into_iter();
            each.filter_map(move |(word, number)| Some((with(labels, [(label, word.to_owned())]), number?)))
        });
        counts.collect::<Vec<_>>()
    };
    let ended = samples("outcome", |of| {
        [
            ("acknowledged", of.writes_acknowledged),
            ("failed", of.writes_failed),
            ("unknown", of.writes_unknown),
        ]
    });
    out.counter("run_writes", None, "The client's writes, by how they ended for the client.", ended);
    let differing = samples("amiss", |of| {
        [
            ("lost", of.writes_lost),
            ("duplicated", of.writes_duplicated),
            ("unacknowledged", of.writes_unacknowledged),
        ]
    });
    let help = "Rows that differ from what the client was told, read back after the run.";
    out.counter("run_rows_amiss", None, help, differing);
}

fn cuts(out: &mut Exposition, runs: &Runs<'_>) {
    let of_rule = |labels: &Labels, part: usize, cut: &RuleResult| {
        let more = [
            ("cut", cut.name.clone()),
            ("node", cut.node.clone()),
            ("part", (part + 1).to_string()),
            ("rule", cut.rule.clone()),
            ("backend", cut.backend.clone()),
        ];
        with(labels, more)
    };
    let rules = || {
        runs.iter().flat_map(|(labels, run)| {
            let records = run.cuts.iter().enumerate();
            records.map(move |(part, cut)| (of_rule(labels, part, cut), cut))
        })
    };
    let packets = rules().map(|(labels, cut)| (labels, cut.packets));
    out.counter("run_rule_packets", None, "Packets that a rule hit on a node.", packets);
    let bytes = rules().map(|(labels, cut)| (labels, cut.bytes));
    out.counter("run_rule", Some(Unit::Bytes), "Their bytes.", bytes);
    out.gauge(
        "run_edges",
        None,
        "Edges of the run's cuts, by the result of their probes.",
        runs.iter().flat_map(|(labels, run)| by_verdict(labels, &run.cuts.iter().flat_map(|cut| &cut.edges))),
    );
}

/// Counts the edges with each verdict.
pub(super) fn by_verdict<'e>(
    labels: &Labels,
    edges: &(impl Iterator<Item = &'e Edge> + Clone),
) -> Vec<(Labels, f64)> {
    let sample = |verdict: EdgeVerdict| {
        let found = edges.clone().filter(|edge| edge.verdict == verdict).count();
        (with(labels, [("verdict", verdict.to_string().to_lowercase())]), count(found))
    };
    EdgeVerdict::ALL.map(sample).into()
}

/// Returns the labels with `more` added.
pub(super) fn with<const N: usize>(labels: &Labels, more: [(&'static str, String); N]) -> Labels {
    labels.iter().cloned().chain(more).collect()
}

#[expect(clippy::cast_precision_loss, reason = "far fewer than 2^52")]
pub(super) fn count(number: usize) -> f64 {
    number as f64
}

#[expect(clippy::cast_precision_loss, reason = "milliseconds since 1970 are far fewer than 2^52")]
pub(super) fn since_1970(moment: Timestamp) -> f64 {
    moment.as_millisecond() as f64 / 1e3
}
