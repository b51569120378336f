//! The limits of `[accept]`, each with its default.

use std::time::Duration;

use super::{Accept, Any, CountLimit, TimeLimit};

/// A key of `[accept]` that is a limit.
#[derive(Clone, Copy, Debug)]
pub struct Limit {
    pub key: &'static str,
    /// Its name in reports.
    pub name: &'static str,
    /// The value if no table sets one.
    pub default: f64,
    pub(super) subject: Subject,
    field: Field,
}

/// What a limit is about.
#[derive(Clone, Copy, Debug)]
pub(super) enum Subject {
    /// It needs clients that write.
    Writes,
    Cluster,
    Recovery,
}

/// The functions that read and change a limit's field.
#[derive(Clone, Copy, Debug)]
enum Field {
    Time(fn(&Accept) -> Option<TimeLimit>, fn(&mut Accept, TimeLimit)),
    Count(fn(&Accept) -> Option<CountLimit>, fn(&mut Accept, CountLimit)),
}

/// The value of a limit that accepts everything.
pub const ANY: f64 = f64::INFINITY;

macro_rules! limits {
    ($($limit:ident: $field:ident($key:ident), $name:literal, $default:expr, $subject:ident;)*) => {
        impl Limit {
            $(pub const $limit: Self = Self {
                key: stringify!($key),
                name: $name,
                default: $default,
                subject: Subject::$subject,
                field: Field::$field(|table| table.$key, |table, most| table.$key = Some(most)),
            };)*
            pub const ALL: &[Self] = &[$(Self::$limit),*];
        }

        /// Returns each limit of `inner`, or that of `outer` if `is_of_outer` says so. A field without a row does not compile.
        pub(super) fn merged(inner: &Accept, outer: &Accept, is_of_outer: impl Fn(Limit) -> bool) -> Accept {
            Accept {
                $($key: if is_of_outer(Limit::$limit) { outer.$key } else { inner.$key },)*
                stranded_optional: inner.stranded_optional.or(outer.stranded_optional),
                abort: inner.abort.or(outer.abort),
                because: None,
            }
        }
    };
}

limits! {
    OUTAGE: Time(outage), "outage (RTO)", ANY, Writes;
    LOST_WRITES: Count(lost_writes), "lost writes (RPO)", 0.0, Writes;
    SPLIT_BRAIN: Time(split_brain), "split brain", 0.0, Cluster;
    // Without a limit, `Accept::lost_writes_anywhere` takes that of `lost_writes`.
    LOST_WRITES_ANYWHERE: Count(lost_writes_anywhere), "lost writes of all clients", 0.0, Writes;
    STALE_READS: Time(stale_reads), "age of reads", ANY, Writes;
    // Without a limit, `Accept::recovery` says how long a run waits.
    RECOVERY: Time(recovery), "recovery", ANY, Recovery;
    LATENCY: Time(latency), "latency", ANY, Writes;
    OUTAGES: Count(outages), "number of outages", ANY, Writes;
    TOTAL_OUTAGE: Time(total_outage), "sum of outages", ANY, Writes;
    STORED_TWICE: Count(stored_twice), "writes stored twice", 0.0, Writes;
    DIVERGED: Count(diverged), "writes on only some nodes", 0.0, Writes;
    FAILED_BUT_STORED: Count(failed_but_stored), "failed writes stored", ANY, Writes;
    LOST_SLOTS: Count(lost_slots), "lost logical slots", 0.0, Cluster;
    STRANDED: Time(stranded), "a partial outage", ANY, Writes;
    UNREPLICATED: Time(unreplicated), "writes without a standby", ANY, Writes;
    READ_OUTAGE: Time(read_outage), "outage of reads", ANY, Writes;
}

impl Limit {
    pub fn is_a_time(self) -> bool {
        matches!(self.field, Field::Time(..))
    }

    /// Returns the seconds or the number that a table sets, which can be [`ANY`].
    pub fn set_in(self, table: &Accept) -> Option<f64> {
        let most = match self.field {
            Field::Time(read, _) => read(table)?.seconds(),
            Field::Count(read, _) => read(table)?.number(),
        };
        Some(most.unwrap_or(ANY))
    }

    /// Returns the largest acceptable value under a table; `None` for any.
    pub fn in_force(self, table: &Accept) -> Option<f64> {
        Some(self.set_in(table).unwrap_or(self.default)).filter(|most| most.is_finite())
    }

    /// Sets the seconds or the number in a table, which can be [`ANY`].
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a count is a whole number")]
    pub fn set(self, table: &mut Accept, most: f64) {
        match self.field {
            Field::Time(_, write) => {
                write(table, Duration::try_from_secs_f64(most).map_or(TimeLimit::Any, TimeLimit::AtMost));
            }
            Field::Count(_, write) if most.is_infinite() => write(table, CountLimit::Any(Any::Any)),
            Field::Count(_, write) => write(table, CountLimit::AtMost(most as u64)),
        }
    }
}
