//! Numbers in the formats of Prometheus: `OpenMetrics` text (<https://prometheus.io/docs/specs/om/open_metrics_spec/>), and the
//! older text format of Prometheus itself (<https://prometheus.io/docs/instrumenting/exposition_formats/>) for push gateways and
//! textfile collectors.
//!
//! Names begin with `netsplit_` and end with their unit, seconds or bytes; counters end with `_total`. Events that did not happen
//! or could not be seen produce no sample.

use std::fmt;

use prometheus_client::{
    collector::Collector,
    encoding::{DescriptorEncoder, prometheus_text, text},
    metrics::{MetricType, exemplar::Exemplar},
    registry::{Registry, Unit},
};

/// The names and values of a sample's labels.
pub(crate) type Labels = Vec<(&'static str, String)>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Dialect {
    /// `OpenMetrics` 1.0, with units and an end marker.
    OpenMetrics,
    /// Prometheus 0.0.4.
    Prometheus,
}

/// Numbers, family by family, in the order in which they were added.
#[derive(Debug, Default)]
pub struct Exposition {
    families: Vec<Family>,
}

/// The samples with one name.
#[derive(Debug)]
struct Family {
    name: &'static str,
    help: &'static str,
    unit: Option<Unit>,
    samples: Vec<(Labels, Value)>,
}

#[derive(Debug)]
enum Value {
    Gauge(f64),
    Counter(u64),
    Info,
}

impl Exposition {
    /// Adds a number that can rise and fall. `name` is without prefix and unit.
    pub(crate) fn gauge(
        &mut self,
        name: &'static str,
        unit: Option<Unit>,
        help: &'static str,
        samples: impl IntoIterator<Item = (Labels, f64)>,
    ) {
        let samples = samples.into_iter().map(|(labels, value)| (labels, Value::Gauge(value))).collect();
        self.families.push(Family { name, help, unit, samples });
    }

    /// Adds a number that only rises. `name` is without prefix, unit and `_total`.
    pub(crate) fn counter(
        &mut self,
        name: &'static str,
        unit: Option<Unit>,
        help: &'static str,
        samples: impl IntoIterator<Item = (Labels, u64)>,
    ) {
        let samples = samples.into_iter().map(|(labels, value)| (labels, Value::Counter(value))).collect();
        self.families.push(Family { name, help, unit, samples });
    }

    /// Adds facts that are not numbers, as labels. `name` is without prefix and `_info`.
    pub(crate) fn info(
        &mut self,
        name: &'static str,
        help: &'static str,
        samples: impl IntoIterator<Item = Labels>,
    ) {
        let samples = samples.into_iter().map(|labels| (labels, Value::Info)).collect();
        self.families.push(Family { name, help, unit: None, samples });
    }

    /// Returns the text. Fails if a label or a value cannot be encoded, which does not happen with our data.
    pub fn text(self, dialect: Dialect) -> Result<String, fmt::Error> {
        let mut registry = Registry::with_prefix("netsplit");
        registry.register_collector(Box::new(self));
        let mut written = String::new();
        match dialect {
            Dialect::OpenMetrics => text::encode(&mut written, &registry)?,
            Dialect::Prometheus => prometheus_text::encode(&mut written, &registry)?,
        }
        Ok(written)
    }
}

impl Collector for Exposition {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        for Family { name, help, unit, samples } in &self.families {
            let kind = match samples.first() {
                None => continue,
                Some((_, Value::Gauge(_))) => MetricType::Gauge,
                Some((_, Value::Counter(_))) => MetricType::Counter,
                Some((_, Value::Info)) => MetricType::Info,
            };
            let mut family = encoder.encode_descriptor(name, help, unit.as_ref(), kind)?;
            let exemplar: Option<&Exemplar<Labels, u64>> = None;
            for (labels, value) in samples {
                match value {
                    Value::Gauge(value) => family.encode_family(labels)?.encode_gauge(value)?,
                    Value::Counter(value) => family.encode_family(labels)?.encode_counter(value, exemplar)?,
                    Value::Info => family.encode_info(labels)?,
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
pub(crate) mod tests;
