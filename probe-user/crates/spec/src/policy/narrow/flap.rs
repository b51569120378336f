//! `flap = { period = "2s", duty = 0.5 }`: on and off by the kernel's own clock.

use probe_ebpf::narrow::Sieve;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Narrow;
use crate::{
    document::{Reported, Table, Value, time_span},
    policy::span::{nanoseconds, written},
    schema::{Key, between, span, table},
};

/// The periods of a rule that is on in the first part of each period, and off in the rest. The first period begins when the
/// rule comes into force.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct Flap {
    /// The length of a period in nanoseconds.
    pub period_ns: u64,
    /// How long the rule is on in each period, in nanoseconds. It is more than 0 and less than `period_ns`.
    pub on_ns: u64,
}

/// Reads how long the rule is on, either as a share of the period or as a time span.
fn on(table: &Table<'_>) -> Result<On, Reported> {
    match (table.optional("duty"), table.optional("on")) {
        (Some(duty), Some(_)) => Err(duty.refuse(
            "`flap` has both `duty` and `on`",
            "a share of the period",
            "keep one of the two",
        )),
        (None, Some(on)) => nanoseconds(&on).map(On::Span),
        (duty, None) => {
            let duty = duty.map_or(Ok(0.5), |duty| {
                let share = duty.share()?;
                let help = "write the share of a period in which the rule is on, such as 0.5";
                if share > 0.0 && share < 1.0 {
                    Ok(share)
                } else {
                    Err(duty.refuse("`duty` must be between 0 and 1", "always on or always off", help))
                }
            });
            duty.map(On::Share)
        }
    }
}

enum On {
    Share(f64),
    Span(u64),
}

impl Narrow for Flap {
    const KEY: &'static str = "flap";

    fn read(value: &Value<'_>) -> Result<Self, Reported> {
        if !value.is_table() {
            let period = value.as_text().filter(|text| time_span(text).is_ok_and(|span| !span.is_zero()));
            let help = format!("write {{ period = \"{}\", duty = 0.5 }}", period.unwrap_or("2s"));
            return Err(value.refuse(
                "`flap` must be a table",
                "says neither the period nor the time on",
                help,
            ));
        }
        let table = value.table("`flap`")?;
        let period = table
            .required("period", "say how long one cycle of on and off takes: period = \"2s\"")
            .and_then(|value| nanoseconds(&value));
        let on = on(&table);
        table.finish();
        let (period_ns, on) = (period?, on?);
        let on_ns = match on {
            On::Span(ns) => ns,
            #[expect(
                clippy::cast_possible_truncation,
                clippy::cast_sign_loss,
                clippy::cast_precision_loss,
                reason = "a share of the period, to about a nanosecond"
            )]
            On::Share(share) => (period_ns as f64 * share).round() as u64,
        };
        if on_ns == 0 || on_ns >= period_ns {
            let help = "let the rule be on for a part of the period, as in { period = \"2s\", duty = 0.5 }";
            return Err(value.refuse(
                "`flap` is always on or always off",
                "must be shorter than the period",
                help,
            ));
        }
        Ok(Self { period_ns, on_ns })
    }

    fn schema() -> serde_json::Value {
        let keys = [
            Key::required("period", span("The length of a period: the time on and the time off together.")),
            Key::optional(
                "duty",
                between("The share of each period in which the rule is on. The default is 0.5.", 0, 1),
            ),
            Key::optional("on", span("How long the rule is on in each period. It replaces `duty`.")),
        ];
        let mut schema = table(
            "The periods of a rule that is on in the first part of each period, and off in the rest. The kernel's \
             clock measures them.",
            &keys,
        );
        schema["not"] = serde_json::json!({"required": ["duty", "on"]});
        schema
    }

    fn phrase(&self) -> String {
        format!("on for {} of every {}", written(self.on_ns), written(self.period_ns))
    }

    fn fill(&self, sieve: &mut Sieve) {
        sieve.flap.period_ns = self.period_ns;
        sieve.flap.on_ns = self.on_ns;
    }
}
