//! Decides which lines the log has.

use tracing::Level;
use tracing_subscriber::filter::Targets;

/// Returns the filter that the operator has written, such as `warn,netsplit_cut=debug`. Without a valid one, `--verbose` decides.
pub fn log_filter(written: &str, verbose: u8) -> Targets {
    // To `Targets`, an empty directive would mean "log everything".
    let directives: Vec<_> = written.split(',').map(str::trim).filter(|it| !it.is_empty()).collect();
    if !directives.is_empty()
        && let Ok(filter) = directives.join(",").parse()
    {
        return filter;
    }
    let (own, others) = match verbose {
        0 => (Level::WARN, Level::WARN),
        1 => (Level::INFO, Level::WARN),
        _ => (Level::TRACE, Level::INFO),
    };
    Targets::new()
        .with_default(others)
        .with_target("netsplit", own)
        .with_target("netlink_packet_route", Level::ERROR)
        .with_target("aya::kernel_features", Level::ERROR)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_written_filter_replaces_that_of_verbose() {
        for (written, verbose, target, level, expected) in [
            ("", 0, "netsplit_cut::cut", Level::WARN, true),
            ("", 0, "netsplit_cut::cut", Level::INFO, false),
            ("", 1, "netsplit_cut::cut", Level::INFO, true),
            ("", 1, "aya", Level::INFO, false),
            ("", 2, "netlink_packet_route::link", Level::WARN, false),
            ("netsplit_cut=debug", 0, "netsplit_cut::cut", Level::DEBUG, true),
            ("netsplit_cut=debug,", 2, "netsplit_run", Level::ERROR, false),
            ("warn, aya=DEBUG", 0, "aya::bpf", Level::DEBUG, true),
            ("netsplit=loud", 1, "netsplit_run", Level::INFO, true),
        ] {
            let found = log_filter(written, verbose).would_enable(target, &level);
            assert_eq!(found, expected, "{written:?} {verbose} {target} {level}");
        }
    }
}
