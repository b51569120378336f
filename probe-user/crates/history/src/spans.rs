//! Sets of times.

use std::time::Duration;

use netsplit_base::clock::BootInstant;

/// Times, each from one moment to another. They are in order, and do not touch.
#[derive(Clone, Debug, Default)]
pub(crate) struct Spans(Vec<(BootInstant, BootInstant)>);

impl FromIterator<(BootInstant, BootInstant)> for Spans {
    fn from_iter<T: IntoIterator<Item = (BootInstant, BootInstant)>>(spans: T) -> Self {
        let mut sorted: Vec<_> = spans.into_iter().filter(|(from, to)| from < to).collect();
        sorted.sort_unstable();
        let mut joined: Vec<(BootInstant, BootInstant)> = Vec::new();
        for (from, to) in sorted {
            match joined.last_mut() {
                Some((_, end)) if from <= *end => *end = to.max(*end),
                _ => joined.push((from, to)),
            }
        }
        Self(joined)
    }
}

impl Spans {
    pub(crate) fn iter(&self) -> impl Iterator<Item = (BootInstant, BootInstant)> {
        self.0.iter().copied()
    }

    pub(crate) fn length(&self) -> Duration {
        self.iter().map(|(from, to)| to.since(from)).sum()
    }

    /// Returns the parts between two moments.
    pub(crate) fn within(&self, begin: BootInstant, end: BootInstant) -> Self {
        let later = &self.0[self.0.partition_point(|(_, to)| *to <= begin)..];
        later
            .iter()
            .take_while(|(from, _)| *from < end)
            .map(|(from, to)| (begin.max(*from), end.min(*to)))
            .collect()
    }

    /// Returns the parts that the other times do not have.
    pub(crate) fn without(&self, other: &Self) -> Self {
        let mut parts = Vec::new();
        for (mut begin, end) in self.iter() {
            for (from, to) in other.within(begin, end).iter() {
                parts.push((begin, from));
                begin = to;
            }
            parts.push((begin, end));
        }
        parts.into_iter().collect()
    }
}
