//! `netsplit revert`.

use std::{collections::BTreeSet, iter};

use super::{ExitCode, exit::outcome, output::say};
use crate::{
    agents::{ask_hosts, cuts_on, joined},
    words::listed,
};
use netsplit_base::{errors::in_a_line, shell};
use netsplit_protocol::{
    agent::{Agent, CutNodes, OtherHosts, PutBack, RefusalReason, Refused, Removed, Request, TO_THE_END},
    cut::{CutId, CutStatus},
};
use netsplit_spec::{cluster::Target, document::counted};

/// End cuts, and remove only what netsplit created.
///
/// An ID is what `apply` printed, and what `status` lists. `--all` always works: it needs no file and no id, and finds everything
/// of netsplit's in the kernel, in every network namespace. Containers on one machine share a kernel: `--all` ends only the cuts
/// that this host made. If a run was killed, is frozen or has lost its network, it also ends the run's agents, starts the servers
/// that the run had stopped, and ends the maintenance mode that the run had begun.
#[derive(Debug, clap::Args)]
#[group(skip)]
#[command(after_help = "Examples:
  netsplit revert c3f9a1
  netsplit revert --all
  netsplit revert --all --on ssh:db1,ssh:db2,ssh:db3
  netsplit revert --all --cluster inventory.toml")]
pub(super) struct Args {
    /// The cuts to end, by their ids
    #[arg(value_name = "ID", required_unless_present = "all", conflicts_with = "all")]
    cuts: Vec<CutId>,
    /// End every cut, and remove every program, link, qdisc, pin and map that netsplit made, also incomplete ones
    #[arg(long)]
    all: bool,
    /// With `--all`: also end the cuts that this machine or its other containers have made. For remote hosts, use --cluster
    #[arg(long, requires = "all")]
    every_host: bool,
    /// The hosts: `local`, `ssh:[USER@]HOST[:PORT]` or `pod:[NAMESPACE/]NAME`. With --all, the copy of netsplit's agent is removed there, too. With
    /// `netns:NAME` or `container:NAME`, cuts end only there, and stay in force on their other nodes
    #[arg(long, value_name = "TARGET", value_delimiter = ',', default_value = "local")]
    on: Vec<Target>,
    #[command(flatten)]
    cluster: super::cluster::HostArgs,
}

/// What was ended on one host.
#[derive(Debug)]
struct Ended {
    cuts: BTreeSet<CutId>,
    /// Whether rules were removed that belonged to unknown cuts.
    unlisted: bool,
    /// The other hosts on its kernel that still have cuts.
    others: Result<OtherHosts, Refused>,
}

pub(super) fn run(args: &Args) -> miette::Result<ExitCode> {
    let on = args.cluster.or(&args.on)?;
    let (answers, mut failed) = ask_hosts(&on, |agent, places| revert(args, agent, places));
    let others = about_other_hosts(answers.iter().map(|(host, ended)| (host, &ended.others)));
    for message in &others {
        say(message);
    }
    let answers: Vec<Ended> = answers.into_iter().map(|(_, ended)| ended).collect();
    if args.all
        && let Some(words) = not_listed(&answers, !others.is_empty(), failed.is_empty())
    {
        say(&words);
    }
    let ended: BTreeSet<CutId> = answers.into_iter().flat_map(|ended| ended.cuts).collect();
    // A host that did not answer may have the others.
    if failed.is_empty() {
        let missing = args.cuts.iter().filter(|id| !ended.contains(*id));
        failed.extend(missing.map(|id| no_such_cut(id, &on)));
    }
    outcome(failed)
}

/// Says what the list of ended cuts does not show: that some cuts are unknown, or that there was none.
fn not_listed(answers: &[Ended], others: bool, all_answered: bool) -> Option<String> {
    if answers.iter().any(|ended| ended.unlisted) {
        let words = "netsplit removed rules that were in force, and cannot list their cuts, because it could not read them";
        return Some(words.to_owned());
    }
    let there = if all_answered { "" } else { " on the hosts that answered" };
    let none = !answers.is_empty() && answers.iter().all(|ended| ended.cuts.is_empty());
    let words = if others { "netsplit ended no cut" } else { "no cut was in force" };
    none.then(|| format!("{words}{there}"))
}

/// Ends cuts on one host. If places are given, ends cuts only there.
fn revert(args: &Args, agent: &dyn Agent, places: &[Target]) -> Result<Ended, Refused> {
    if args.all && places.is_empty() {
        return revert_all(args.every_host, agent);
    }
    if args.every_host {
        let why = "`--every-host` is about the whole machine: leave it out, or leave out `--on`";
        return Err(Refused::of(RefusalReason::Request, why.to_owned()));
    }
    // Reverting one cut also removes cuts whose lease has ended. One of those may be a later argument.
    let known = match (places, args.cuts.as_slice()) {
        ([], [_]) => Vec::new(),
        ([], _) => cuts_on(agent, places).unwrap_or_default(),
        _ => cuts_on(agent, places)?,
    };
    let ids: Vec<&CutId> = if places.is_empty() {
        args.cuts.iter().collect()
    } else {
        known.iter().map(|cut| &cut.id).filter(|id| args.all || args.cuts.contains(id)).collect()
    };
    let mut ended = BTreeSet::<CutId>::new();
    // One id that is wrong must not keep the others in force.
    let mut failed = Vec::new();
    for id in ids {
        // A cut of several nodes is listed for each.
        if ended.contains(id) {
            continue;
        }
        let nodes = if places.is_empty() {
            CutNodes::All
        } else {
            CutNodes::At(known.iter().filter(|cut| cut.id == *id).map(|cut| cut.target.clone()).collect())
        };
        match agent.call::<Vec<CutStatus>>(Request::Revert(id.clone(), nodes), TO_THE_END) {
            Ok(parts) => {
                tell(&parts);
                ended.insert(id.clone());
            }
            Err(error) if error.reason == RefusalReason::NoSuchCut || has_expired(id, &known) => {
                for cut in known.iter().filter(|cut| cut.id == *id) {
                    say(&format!(
                        "{id} on {}: had already ended, {} hit",
                        cut.node,
                        counted(packets(cut), "packet")
                    ));
                    ended.insert(id.clone());
                }
            }
            Err(error) => failed.push(error),
        }
    }
    let mut others = Ok(OtherHosts::default());
    // The list of cuts lacks a place that cannot be read.
    let is_listed_everywhere = |id: &CutId| known.iter().filter(|cut| cut.id == *id).count() >= places.len();
    if args.all || !args.cuts.iter().all(is_listed_everywhere) {
        others = agent.call(Request::OtherHosts(places.to_vec()), TO_THE_END);
    }
    if others.as_ref().is_ok_and(|seen| seen.has_unreadable_cuts) {
        let why = format!(
            "cuts that netsplit cannot read may still be in force on {}; as root, `netsplit revert --all` ends all cuts of this machine",
            listed(places, ",")
        );
        failed.push(Refused::of(RefusalReason::Host, why));
    }
    if !args.all {
        // Only `--all` speaks of the cuts of other hosts.
        failed.extend(others.err());
        others = Ok(OtherHosts::default());
    }
    joined(failed).map_or(Ok(Ended { cuts: ended, unlisted: false, others }), Err)
}

fn has_expired(id: &CutId, known: &[CutStatus]) -> bool {
    known.iter().any(|part| part.id == *id && part.expired)
}

/// Removes everything from one host, and undoes there what the actions of abandoned runs have left behind. If one fails, still does the other.
fn revert_all(every_host: bool, agent: &dyn Agent) -> Result<Ended, Refused> {
    let mut failed = Vec::new();
    let removed = agent.call(Request::RevertAll { every_host }, TO_THE_END);
    let removed: Removed = removed.unwrap_or_else(|refused| {
        failed.push(refused);
        Removed::default()
    });
    tell(&removed.ended);
    match agent.call(Request::LeftBehind { undo: true }, TO_THE_END) {
        Ok(PutBack { done, failed: left, .. }) => {
            for done in &done {
                say(done);
            }
            failed.extend(left.iter().map(|left| Refused::of(RefusalReason::Host, left.to_string())));
        }
        // The first error says why, for example that the connection has ended.
        Err(_) if !failed.is_empty() => {}
        Err(refused) => failed.push(refused),
    }
    let cuts = removed.ended.into_iter().map(|cut| cut.id).collect();
    let others = Ok(removed.other_hosts);
    joined(failed).map_or(Ok(Ended { cuts, unlisted: removed.unlisted, others }), Err)
}

/// Returns a message for each host on whose kernel hosts that were not asked, such as containers, have cuts or may have some. `answers` are
/// those of all hosts that were asked.
pub(super) fn about_other_hosts<'h>(
    answers: impl Iterator<Item = (&'h Target, &'h Result<OtherHosts, Refused>)> + Clone,
) -> Vec<String> {
    let mut known: BTreeSet<_> = answers.clone().flat_map(|(_, seen)| seen).map(|seen| &seen.own).collect();
    let mut messages = Vec::new();
    for (host, seen) in answers {
        match seen {
            Ok(seen) => {
                let before = known.len();
                known.extend(&seen.others);
                if known.len() > before {
                    let command = revert_command("--all", iter::once(host));
                    messages.push(format!(
                        "{host}: other hosts on its kernel, such as containers, have cuts that this command neither lists \
                         nor ends; `{command} --every-host` ends all cuts on the kernel"
                    ));
                }
            }
            Err(error) => messages.push(format!(
                "{host}: it is unknown whether other hosts on its kernel have cuts: {}",
                in_a_line(error)
            )),
        }
    }
    messages
}

fn no_such_cut(id: &CutId, on: &[Target]) -> Refused {
    let on = listed(on, ",");
    let said = if on == "local" {
        format!("no cut {id} is in force; `netsplit status` lists the cuts")
    } else {
        format!(
            "no cut {id} is in force on {on}; `netsplit status --on {}` lists the cuts there",
            shell::word(&on)
        )
    };
    Refused::of(RefusalReason::NoSuchCut, said)
}

/// Returns the command that ends cuts on the hosts of these targets.
pub(super) fn revert_command<'t>(cuts: &str, targets: impl Iterator<Item = &'t Target>) -> String {
    format!("netsplit {}", shell::line(revert_words(cuts, targets)))
}

/// Returns the arguments of that command.
pub(super) fn revert_words<'t>(cuts: &str, targets: impl Iterator<Item = &'t Target>) -> Vec<String> {
    let hosts: BTreeSet<Target> = targets.map(Target::host).collect();
    let mut words = vec!["revert".to_owned()];
    words.extend(cuts.split(' ').map(str::to_owned));
    if !hosts.iter().all(Target::is_here) {
        words.extend(["--on".to_owned(), listed(hosts, ",")]);
    }
    words
}

fn tell(ended: &[CutStatus]) {
    for cut in ended {
        let packets = packets(cut);
        let after = if cut.expired { " after its time limit had ended it" } else { "" };
        say(&format!("{} on {}: reverted{after}, {} hit", cut.id, cut.node, counted(packets, "packet")));
    }
}

pub(super) fn packets(cut: &CutStatus) -> u64 {
    cut.rules.iter().map(|rule| rule.packets).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_cut_was_in_force_only_if_nothing_was_removed() {
        let ended = |(cuts, unlisted): &(usize, bool)| Ended {
            cuts: ["c3f9a1", "c0ffee"][..*cuts].iter().map(|id| id.parse().unwrap()).collect(),
            unlisted: *unlisted,
            others: Ok(OtherHosts::default()),
        };
        for (answers, others, all_answered, words) in [
            (&[(0, false)][..], false, true, Some("no cut was in force")),
            (&[(0, false)], false, false, Some("no cut was in force on the hosts that answered")),
            (&[(0, false), (0, false)], true, true, Some("netsplit ended no cut")),
            (&[(0, false), (2, false)], true, true, None),
            (&[(0, false), (0, true)], false, true, Some("cannot list their cuts")),
            (&[(1, true)], false, false, Some("cannot list their cuts")),
            (&[], false, false, None),
        ] {
            let message = not_listed(&answers.iter().map(ended).collect::<Vec<_>>(), others, all_answered);
            let fits = match (&message, words) {
                (Some(message), Some(words)) => message.contains(words),
                (message, words) => message.is_none() && words.is_none(),
            };
            assert!(fits, "{answers:?}: {message:?}");
        }
    }

    #[test]
    fn each_host_that_was_not_asked_and_has_cuts_is_reported_once() {
        let sees = |own: &str, others: &[&str]| {
            let others = others.iter().map(|&other| other.to_owned()).collect();
            Ok(OtherHosts { own: own.to_owned(), others, has_unreadable_cuts: false })
        };
        let fails = || Err(Refused::of(RefusalReason::Host, "out of memory".to_owned()));
        let db1 = "ssh:db1: other hosts on its kernel, such as containers, have cuts that this command neither lists nor \
            ends; `netsplit revert --all --on ssh:db1 --every-host` ends all cuts on the kernel";
        let unknown = "ssh:db2: it is unknown whether other hosts on its kernel have cuts: out of memory";
        for (answers, expected) in [
            ([sees("a/1", &["a/2"]), sees("a/2", &["a/1"])], &[][..]),
            ([sees("a/1", &["a/2", "a/3"]), sees("a/2", &["a/1", "a/3"])], &[db1]),
            // The same number on another kernel is another host.
            ([sees("a/1", &["a/2"]), sees("b/2", &[])], &[db1]),
            ([sees("a/1", &[]), fails()], &[unknown]),
        ] {
            let hosts = ["ssh:db1", "ssh:db2"].map(|host| host.parse::<Target>().unwrap());
            assert_eq!(about_other_hosts(hosts.iter().zip(&answers)), expected);
        }
    }
}
