//! Says why a command cannot be tested, from its run without a fault.

use super::{
    job::{Job, Lack, Seen},
    table::span,
};

pub(crate) struct Unfit {
    pub(crate) problem: String,
    pub(crate) help: String,
}

pub(crate) fn check(job: &Job, baseline: &Seen) -> Option<Unfit> {
    let (to, took) = (&job.to.name, span(baseline.took.as_secs_f64()));
    let (problem, help) = match (baseline.exit_code, baseline.connections, job.is_service) {
        (Some(code @ 1..), 0, _) => (
            format!("the command fails without a fault, with exit code {code}, and never connected to {to}"),
            "give `--to` the host and port that it uses, and make it work without netsplit, and without a terminal",
        ),
        (Some(code @ 1..), ..) => (
            format!("the command fails without a fault, with exit code {code}"),
            "make it work without netsplit, and without a terminal; netsplit can delay an answer by 40 ms",
        ),
        (None, 0, true) => (
            format!("the command never connected to {to} in {took}"),
            "check `--to`, or give it more time with `--after`",
        ),
        (_, 0, _) => (
            format!("the command never connected to {to}"),
            "give `--to` the host and port that it uses; netsplit cuts TCP, and no Unix socket",
        ),
        (None, _, false) => (
            format!("the command still ran after {took} without a fault"),
            "for a service that never ends, add `--after 5s`; for a slow command, raise `--within`",
        ),
        (Some(_), _, true) => (
            format!("the command ended after {took}, before the fault would begin"),
            "leave out `--after`, or shorten it",
        ),
        (Some(_), _, false) | (None, _, true) => return None,
    };
    let words =
        baseline.last_words.as_ref().map_or_else(String::new, |words| format!("\nits last words: {words}"));
    let mut causes = baseline.wanted.hints();
    causes.extend(baseline.lacks.iter().map(hint));
    causes.push(if causes.is_empty() {
        help.to_owned()
    } else {
        format!("If that is not the cause, {help}.")
    });
    Some(Unfit { problem: problem + &words, help: causes.join("\n") })
}

fn hint(lack: &Lack) -> String {
    match lack {
        Lack::Owners => "Without root, the command runs in a user namespace. There, root's files belong to the user `nobody`, which ssh refuses, \
            and setuid does not work. Put `sudo` before netsplit; your program still runs as you."
            .to_owned(),
        Lack::NameServer { address, error } => {
            format!("netsplit cannot relay the name server {address}: {error}. Give the command addresses instead of names.")
        }
    }
}
