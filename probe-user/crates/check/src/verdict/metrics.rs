//! `metrics` in `result.json`. It repeats the [`Figures`] of a run for the readers of that file. netsplit itself reads only the figures.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use netsplit_history::{Course, FigureKind, Figures, Speed};

/// The measurements of a run. Times count from the event in `zero`. `null` means that something did not happen, or that netsplit could not
/// see it. Numbers about writes are those of the client `app`, except in `all_clients`.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct Metrics {
    #[serde(flatten)]
    pub course: Course,
    /// What all clients met together. Missing if the run had only the client `app`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub all_clients: Option<MetricsOfAllClients>,
    /// The longest time in which the clients in one location could not write while others could, in seconds. Missing if that is unknown, or if the run had
    /// only one location.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stranded_s: Option<f64>,
    /// The longest time for which an acknowledged write had reached no standby, in seconds. Missing if that is unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unreplicated_s: Option<f64>,
    /// The longest time in which a client got no answer to its reads, in seconds. Missing if that is unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub read_outage_s: Option<f64>,
    /// The latency and the rate of the client `app` under the fault. Missing if they are unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub under_the_fault: Option<Speed>,
    /// The WAL timeline of the primary at the start of the fault.
    pub timeline_before: Option<u32>,
    /// The highest WAL timeline of a primary at the end of the run.
    pub timeline_after: Option<u32>,
}

/// What all clients of a run met together. `null` means that netsplit could not see it.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
#[schemars(rename = "AllClients")]
pub struct MetricsOfAllClients {
    /// The longest outage of the clients that count, in seconds (RTO).
    pub outage_s: Option<f64>,
    /// The lost acknowledged writes of the clients that count (RPO).
    pub lost_writes: Option<f64>,
    /// The longest outage of any client, in seconds.
    pub outage_anywhere_s: Option<f64>,
    /// The lost acknowledged writes of all clients.
    pub lost_writes_anywhere: Option<u64>,
    /// The age of the stalest read, in seconds.
    pub stalest_read_s: Option<f64>,
}

impl Metrics {
    pub fn of(figures: &Figures) -> Self {
        let (timeline_before, timeline_after) = figures.course.timelines;
        Self {
            course: figures.course.clone(),
            all_clients: figures.all_clients.map(|all| MetricsOfAllClients {
                outage_s: figures.outage_of_the_cluster().value,
                lost_writes: figures.lost_writes.value,
                outage_anywhere_s: all.outage_s,
                lost_writes_anywhere: all.lost_writes,
                stalest_read_s: figures.value(FigureKind::StaleReads),
            }),
            stranded_s: figures.value(FigureKind::Stranded),
            unreplicated_s: figures.value(FigureKind::Unreplicated),
            read_outage_s: figures.value(FigureKind::ReadOutage),
            under_the_fault: figures.speed_of_app,
            timeline_before,
            timeline_after,
        }
    }
}
