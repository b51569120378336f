//! Groups the verbs in the help, and decides which options the help and the man page of a verb show.

use std::fmt::Write as _;

use clap::{Arg, Command, CommandFactory};

use super::{Cli, pods};

/// The verbs that can start an agent in a pod. `tune` and `lab up` do so for `--like`, and `explain` does to ask for roles.
const VERBS_WITH_PODS: [&str; 14] = [
    "run", "paths", "map", "compare", "hunt", "tune", "apply", "status", "revert", "watch", "explain",
    "discover", "doctor", "lab up",
];

/// The headings of the help, each with its verbs.
const GROUPS: [(&str, &[&str]); 5] = [
    ("Test a cluster", &["run", "paths", "map", "compare", "hunt", "tune"]),
    ("Cut by hand", &["apply", "status", "revert"]),
    ("Test your own programs", &["sandbox", "node", "client"]),
    ("Look", &["watch", "report", "explain", "check"]),
    ("Set up", &["discover", "doctor", "lab", "examples", "schema", "man", "completions"]),
];

/// Returns the definition of the command line.
///
/// Every verb accepts the options for pods, because a script may pass them to all its calls. Only the verbs that use them show them.
pub(super) fn command() -> Command {
    let netsplit = Cli::command();
    let is_for_pods = |option: &&Arg| option.get_help_heading() == Some(pods::HEADING);
    let options: Vec<Arg> = netsplit.get_arguments().filter(is_for_pods).cloned().collect();
    let template = grouped_help(&netsplit);
    let netsplit = netsplit.mut_args(|option| {
        if is_for_pods(&&option) { option.hide_short_help(true).hide_long_help(true) } else { option }
    });
    netsplit.help_template(template).mut_subcommands(|verb| with_pod_options(verb, "", &options))
}

/// Returns the template of `netsplit --help`. clap itself has only one heading for all verbs.
fn grouped_help(netsplit: &Command) -> String {
    let (header, literal) = (netsplit.get_styles().get_header(), netsplit.get_styles().get_literal());
    let mut template = "{about-with-newline}\n{usage-heading} {usage}\n".to_owned();
    for (heading, verbs) in GROUPS {
        let _ = writeln!(template, "\n{header}{heading}:{header:#}");
        for verb in verbs.iter().filter_map(|name| netsplit.find_subcommand(name)) {
            let (name, about) = (verb.get_name(), verb.get_about().cloned().unwrap_or_default());
            let _ = writeln!(template, "  {literal}{name:11}{literal:#}  {about}");
        }
    }
    format!("{template}\n{header}Options:{header:#}\n{{options}}{{after-help}}")
}

/// Gives a verb, and each verb below it, its own copy of the options. clap then takes that copy instead of the parent's.
fn with_pod_options(verb: Command, prefix: &str, options: &[Arg]) -> Command {
    let name = format!("{prefix}{}", verb.get_name());
    let uses_pods = VERBS_WITH_PODS.contains(&name.as_str());
    let copies = options.iter().map(|option| option.clone().hide(!uses_pods));
    verb.args(copies).mut_subcommands(|below| with_pod_options(below, &format!("{name} "), options))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::typed;

    fn parse(line: &str) -> Result<Cli, clap::Error> {
        typed::parse(line.split_whitespace().map(Into::into))
    }

    fn help_of(verb: &str) -> String {
        let help = parse(&format!("netsplit {verb} --help")).unwrap_err();
        assert_eq!(help.kind(), clap::error::ErrorKind::DisplayHelp, "{help}");
        help.to_string()
    }

    /// Lists the full names of all verbs below a command, such as `lab up`.
    fn verbs(command: &Command) -> Vec<String> {
        let mut names = Vec::new();
        for verb in command.get_subcommands() {
            let name = verb.get_name();
            names.push(name.to_owned());
            names.extend(verbs(verb).iter().map(|below| format!("{name} {below}")));
        }
        names
    }

    #[test]
    fn each_verb_has_one_short_line_in_a_group() {
        let (netsplit, help) = (command(), help_of(""));
        for verb in netsplit.get_subcommands().filter(|verb| !verb.is_hide_set()).map(Command::get_name) {
            let lines: Vec<_> =
                help.lines().filter(|line| line.starts_with(&format!("  {verb}  "))).collect();
            assert!(matches!(lines[..], [line] if line.len() <= 80), "{verb}: {lines:?}");
        }
    }

    #[test]
    fn only_verbs_that_use_pods_show_their_options() {
        let mut showing = verbs(&command());
        showing.retain(|verb| help_of(verb).contains("Pods:"));
        assert_eq!(showing, VERBS_WITH_PODS);
        for option in ["--image", "--capabilities", "--host-network"] {
            assert!(help_of("run").contains(option), "{option}");
            assert!(!help_of("client").contains(option), "{option}");
        }
    }

    #[test]
    fn every_verb_accepts_the_options_for_pods() {
        let options = "--image busybox --capabilities EBPF --host-network";
        for verb in verbs(&command()) {
            help_of(&format!("{verb} {options}"));
        }
        for line in [
            format!("netsplit client {options} --to db1:5432 -- true"),
            format!("netsplit {options} status"),
            format!("netsplit status {options}"),
            format!("netsplit lab {options} up"),
            format!("netsplit lab list {options}"),
        ] {
            assert_eq!(
                format!("{:?}", parse(&line).unwrap().pods),
                r#"PodArgs { image: Some("busybox"), capabilities: Some(Ebpf), host_network: true }"#,
                "{line}"
            );
        }
    }

    #[test]
    fn names_of_products_have_no_backticks() {
        for verb in verbs(&command()) {
            let help = help_of(&verb);
            for name in ["HAProxy", "PostgreSQL", "ZooKeeper", "PyPI", "ICMPv6", "OpenMetrics"] {
                assert!(!help.contains(&format!("`{name}`")), "{verb}: {name}");
            }
        }
    }
}
