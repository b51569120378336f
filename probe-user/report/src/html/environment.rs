//! The environment of a run, and the problems of its observers.

use std::time::Duration;

use maud::{Markup, html};

use crate::page::table;
use netsplit_judge::verdict::RunResult;
use netsplit_model::{
    cluster::{LabFacts, Timings},
    events::{Environment, HostSeen},
};

pub(super) fn section(result: &RunResult) -> Markup {
    html! {
        @if let Some(environment) = &result.environment { (facts(environment)) }
        @else { p { "The record does not say." } }
        @if !result.troubles.is_empty() {
            h3 { "Problems of the observers" }
            p.quiet { "During these times they may have missed something." }
            ul { @for trouble in &result.troubles { li { (trouble) } } }
        }
    }
}

/// Returns the kernel of a host, how far its clock was ahead of the controller's, and the way to it.
pub(crate) fn host_in_words(HostSeen { kernel, clock, through }: &HostSeen) -> String {
    let ms = |us| Duration::from_micros(us).as_secs_f64() * 1000.0;
    let (ahead, error) = (ms(clock.ahead_us.unsigned_abs()), ms(clock.error_us));
    let sign = if clock.ahead_us < 0 { '-' } else { '+' };
    let way = through.as_ref().map(|jump_host| format!(", reached through {jump_host}")).unwrap_or_default();
    format!("Linux {kernel}, clock {sign}{ahead:.3} ms (± {error:.3} ms){way}")
}

pub(crate) fn timings_in_words(Timings { ttl, loop_wait, retry_timeout }: Timings) -> String {
    format!("ttl {ttl} s, loop_wait {loop_wait} s, retry_timeout {retry_timeout} s")
}

pub(crate) fn lab_in_words(lab: &LabFacts) -> String {
    format!("local connection by {}, {} etcd", lab.local, lab.etcd_members)
}

/// Returns the environment as a table.
pub(crate) fn facts(environment: &Environment) -> Markup {
    let row = |name: &str, value: &str| html! { tr { th scope="row" { (name) } td { (value) } } };
    let rows = html! {
        (row("kernel", &environment.kernel))
        @for (program, version) in &environment.versions { (row(program, version)) }
        (row("timings", &timings_in_words(environment.timings)))
        (row("cluster", &format!("{}: {}", environment.cluster, environment.nodes.join(", "))))
        @if !environment.store.is_empty() { (row("store", &environment.store)) }
        @for (host, seen) in &environment.hosts { (row(host, &host_in_words(seen))) }
        @if let Some(lab) = &environment.lab {
            (row("lab", &format!("{}: {}", lab.name, lab_in_words(lab))))
        }
    };
    table("What it ran on", &["", ""], &rows)
}

/// Returns what was tested and by which versions, with lines for a signature. Only paper shows it.
pub(crate) fn signature(environments: &[Environment]) -> Markup {
    let versions = |on: &Environment| {
        let each = on.versions.iter().map(|(program, version)| format!("{program} {version}"));
        each.collect::<Vec<_>>().join(", ")
    };
    html! {
        div.signature {
            @for on in environments { p { "Tested: the cluster " code { (on.cluster) } " (" (versions(on)) ")." } }
            p.lines { @for line in ["Date", "Name", "Signature"] { span { (line) } } }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_model::events::ClockOffset;

    #[test]
    fn a_host_is_described_by_its_kernel_its_clock_and_the_way_to_it() {
        for (ahead_us, error_us, through, words) in [
            (1500, 62, None, "Linux 6.1.0, clock +1.500 ms (± 0.062 ms)"),
            (-20, 7, Some("ssh:db1"), "Linux 6.1.0, clock -0.020 ms (± 0.007 ms), reached through ssh:db1"),
        ] {
            let (kernel, through) = ("6.1.0".to_owned(), through.map(str::to_owned));
            let seen = HostSeen { kernel, clock: ClockOffset { ahead_us, error_us }, through };
            assert_eq!(host_in_words(&seen), words);
        }
    }
}
