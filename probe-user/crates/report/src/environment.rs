//! The environment of a run, and the problems of its observers.

use std::time::Duration;

use maud::html;

use crate::{
    document::{Block, Table, Text},
    system,
    text::{grouped, version_number},
};
use netsplit_check::verdict::RunResult;
use netsplit_protocol::events::{Environment, HostSeen};

pub(crate) fn blocks_of_run(result: &RunResult) -> Vec<Block> {
    let mut blocks = vec![match &result.environment {
        Some(environment) => table_of_facts(&facts_of_run(environment)),
        None => Block::paragraph("The record does not say."),
    }];
    if !result.troubles.is_empty() {
        blocks.push(Block::heading("Problems of the observers"));
        blocks
            .push(Block::Paragraph(Text::from("During these times they may have missed something.").small()));
        blocks.push(Block::list(&result.troubles));
    }
    blocks
}

/// Returns the kernel of a host, how far its clock was ahead of the controller's, and the way to it.
fn host_in_words(HostSeen { kernel, clock, through }: &HostSeen) -> String {
    let ms = |us| Duration::from_micros(us).as_secs_f64() * 1000.0;
    let (ahead, error) = (ms(clock.ahead_us.unsigned_abs()), ms(clock.error_us));
    let sign = if clock.ahead_us < 0 { '-' } else { '+' };
    let way = through.as_ref().map_or_default(|jump_host| format!(", reached through {jump_host}"));
    format!("Linux {kernel}, clock {sign}{ahead:.3} ms (± {error:.3} ms){way}")
}

/// Returns the facts of a cluster that are the same in each run, as rows of a name and a value.
pub(crate) fn facts_of(environment: &Environment) -> Vec<(String, String)> {
    let row = |name: &str, value: String| (name.to_owned(), value);
    let cluster = format!("{}: {}", environment.cluster, environment.nodes.join(", "));
    let mut rows = vec![row("cluster", cluster), row("kernel", environment.kernel.clone())];
    rows.extend(environment.versions.clone());
    rows.extend(system::facts(environment).into_iter().map(|(name, value)| row(name, value)));
    rows
}

/// Returns the facts of a cluster, and those of its hosts in this run.
pub(crate) fn facts_of_run(environment: &Environment) -> Vec<(String, String)> {
    let mut rows = facts_of(environment);
    rows.extend(environment.hosts.iter().map(|(host, seen)| (host.clone(), host_in_words(seen))));
    rows.extend(environment.lab.iter().map(|lab| ("name of the lab".to_owned(), lab.name.clone())));
    rows
}

pub(crate) fn table_of_facts(facts: &[(String, String)]) -> Block {
    Block::Table(Table::of_facts("What it ran on", facts))
}

/// Returns what was tested and by which versions, with lines for a signature. Only paper shows it.
pub(crate) fn signature(environments: &[Environment]) -> Block {
    let versions = |on: &Environment| {
        let each =
            on.versions.iter().map(|(program, version)| format!("{program} {}", version_number(version)));
        each.collect::<Vec<_>>().join(", ")
    };
    let tested = grouped(environments.iter().map(|on| ((&on.cluster, versions(on)), ())));
    Block::drawing(html! {
        div.signature {
            @for ((cluster, versions), _) in tested { p { "Tested: the cluster " code { (cluster) } " (" (versions) ")." } }
            p.lines { @for line in ["Date", "Name", "Signature"] { span { (line) } } }
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_protocol::events::ClockOffset;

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
