//! Asks the targets that the operator has named.

use std::net::IpAddr;

use miette::miette;

use super::{
    Context, WITHOUT_PATRONI,
    places::{candidates, names_at},
    search::DiscoveredCluster,
};
use crate::{
    agents::{GUESS, discover, refused},
    words::listed,
};
use netsplit_base::{errors::in_a_line, shell};
use netsplit_host::namespace_of;
use netsplit_protocol::agent::{
    Discovered, FoundPatroni, PatroniChoice, RefusalReason, Refused, Request, TO_THE_END,
};
use netsplit_spec::{
    cluster::{Inventory, Misplaced, Node, SshHost, Target},
    policy::{Found, Lookup},
};

/// The refusal of a target, if no other one has a Patroni.
#[derive(Debug, thiserror::Error, miette::Diagnostic)]
#[error(transparent)]
#[diagnostic(help("{}", WITHOUT_PATRONI))]
struct WithoutPatroni(Refused);

impl DiscoveredCluster {
    /// Asks each target. `wanted` is the operator's word for one of several Patronis. Without it, the cluster of the inventory that
    /// `--force` replaces is preferred. The first node decides for the other targets.
    ///
    /// Returns the targets that are machines of another store than etcd 3. Other services often share those, so netsplit guesses no way in.
    pub(super) fn ask_named(
        &mut self,
        targets: &[Target],
        wanted: Option<&str>,
        old: Option<&Inventory>,
        context: &Context<'_>,
    ) -> miette::Result<Vec<Node>> {
        let (mut passed_over, mut unknown) = (Vec::new(), Vec::new());
        for target in targets {
            context.notify(&format!("asking {target}"));
            let known = self.cluster.as_ref().map(Inventory::scope_and_group);
            let mut choice = PatroniChoice {
                required: wanted.map(|wanted| known.clone().unwrap_or_else(|| wanted.to_owned())),
                preferred: known.or(old.map(Inventory::scope_and_group)).into_iter().collect(),
            };
            let agent = context.hosts.known(target, None).map_err(refused)?;
            let mut seen = match discover(&*agent, target, &choice) {
                Err(refusal) if refusal.reason == RefusalReason::Request => {
                    unknown.push((target, refusal));
                    continue;
                }
                seen => seen.map_err(refused)?,
            };
            if let [first, others @ ..] = &choice.among(&seen.patronis)[..]
                && !others.is_empty()
                && others.iter().all(|other| is_same_cluster(first, other))
            {
                // Any member leads to the others.
                choice.preferred.push(first.name.clone());
                seen = discover(&*agent, target, &choice).map_err(refused)?;
            }
            match choice.among(&seen.patronis)[..] {
                [taken] if !seen.patronis.iter().all(|other| is_same_cluster(other, taken)) => {
                    let others = seen.patronis.iter().filter(|other| !is_same_cluster(other, taken));
                    context.notify(&format!(
                        "several Patronis run on {target}: took {taken}, not {}",
                        listed(others, " or ")
                    ));
                }
                [] => passed_over.extend(seen.patronis.iter().map(|other| format!("{other} on {target}"))),
                ref several @ [_, _, ..] if self.cluster.is_none() => return Err(undecided(target, several)),
                _ => {}
            }
            let (target, seen) = self.at_own_address(target, seen, &choice, context);
            if let Some(why) = self.why_not_a_member(&seen.cluster, seen.refusal.is_none()) {
                self.strangers.push(target);
                self.named_stranger.get_or_insert(why);
                continue;
            }
            if seen.cluster.nodes.is_empty() {
                self.others.push(target);
            }
            self.add(seen)?;
        }
        let mut of_store: Vec<_> =
            self.others.iter().filter_map(|target| self.store_machine(target, context)).collect();
        for (target, refusal) in unknown {
            if self.cluster.is_none() {
                // No option helps with a namespace or a container that is not there.
                let is_missing = target.is_here() && namespace_of(target).is_none();
                return Err(if is_missing { refused(refusal) } else { WithoutPatroni(refusal).into() });
            }
            of_store.push(self.store_machine(target, context).ok_or_else(|| refused(refusal))?);
        }
        match (&self.cluster, wanted) {
            (Some(_), _) => Ok(of_store),
            (None, Some(wanted)) if !passed_over.is_empty() => Err(miette!(
                help = format!("these run: {}", passed_over.join("; ")),
                "no Patroni is `{wanted}`"
            )),
            (None, _) => Err(miette!(
                help = format!("name one of the cluster's PostgreSQL nodes, too; {WITHOUT_PATRONI}"),
                "Patroni does not run on {}",
                listed(&self.others, ", ")
            )),
        }
    }

    /// Returns the target as a machine of a store that netsplit does not watch, if it has a member's address.
    fn store_machine(&self, target: &Target, context: &Context<'_>) -> Option<Node> {
        let cluster = self.cluster.as_ref().filter(|cluster| cluster.etcd_urls().is_empty())?;
        let agent = context.hosts.known(target, None).ok()?;
        // `Locate` objects to no target that it cannot enter.
        agent.call::<Vec<Found>>(Request::LookUp(target.clone(), Lookup::Addresses), TO_THE_END).ok()?;
        let members = (1..).zip(cluster.store_members_apart());
        members.map(|(number, address)| Node::new(&format!("store{number}"), target.clone(), address)).find(
            |machine| {
                matches!(
                    agent.call::<Option<Misplaced>>(Request::Locate(vec![machine.clone()]), TO_THE_END),
                    Ok(None)
                )
            },
        )
    }

    /// Returns a target that always leads to this machine, and what the machine says there. After a failover, a virtual address leads to
    /// another machine, so netsplit could not undo what it has done on this one.
    fn at_own_address(
        &mut self,
        target: &Target,
        mut seen: Discovered,
        choice: &PatroniChoice,
        context: &Context<'_>,
    ) -> (Target, Discovered) {
        let machine = seen.cluster.nodes.first().or(seen.haproxies.first().map(|haproxy| &haproxy.machine));
        let machine = machine.filter(|machine| !machine.address.is_loopback()).cloned();
        let (Some(entry), Some(machine), Target::Ssh(host)) = (seen.movable_entry, machine, target) else {
            return (target.clone(), seen);
        };
        let name = &machine.name;
        let is_virtual = seen.virtual_address == Some(entry);
        let what = if is_virtual {
            "a virtual address"
        } else {
            "an additional address, which may be a virtual one"
        };
        context.notify(&format!(
            "{target} leads to {name} by {entry}, {what}; looking for the machine's own address"
        ));
        let why = match enter_directly(&machine, &seen.names, choice, context) {
            Ok(found) => return found,
            Err(why) => why,
        };
        let own = Target::Ssh(SshHost { host: machine.address.to_string(), ..host.clone() });
        let (taken, fix) = if is_virtual {
            (own.clone(), format!("the inventory has {own}, so make that work"))
        } else {
            (
                target.clone(),
                format!(
                    "if {entry} can move to another machine, write {own} as its `transport`, and make that work"
                ),
            )
        };
        let unknown = format!("how to enter {name} at its own address ({why}): {fix}");
        self.notes.push((name.clone(), format!("Not found out: {unknown}")));
        self.unknown.push(unknown);
        let haproxies = seen.haproxies.iter_mut().map(|haproxy| &mut haproxy.machine);
        for machine in seen.cluster.nodes.first_mut().into_iter().chain(haproxies) {
            machine.transport = taken.clone();
        }
        (taken, seen)
    }
}

/// Two clusters may have the same scope, but then their members' names often repeat.
fn is_same_cluster(one: &FoundPatroni, other: &FoundPatroni) -> bool {
    one == other || one.scope_and_group() == other.scope_and_group() && one.name != other.name
}

/// Enters a machine by its names or its own address. Returns the reason if none of them leads there.
fn enter_directly(
    machine: &Node,
    names: &[(IpAddr, String)],
    choice: &PatroniChoice,
    context: &Context<'_>,
) -> Result<(Target, Discovered), String> {
    let (mut why, mut patience) = ("no target leads there".to_owned(), GUESS);
    for target in candidates(machine, machine, &[], || names_at(machine.address, names)) {
        context.notify(&format!("asking {target}, which may be {}", machine.name));
        match context
            .hosts
            .guessed(&target, &mut patience)
            .and_then(|agent| discover(&*agent, &target, choice))
        {
            Ok(seen) if seen.movable_entry.is_none() && seen.addresses.contains(&machine.address) => {
                return Ok((target, seen));
            }
            Ok(_) => {}
            Err(refused) => why = in_a_line(&refused),
        }
    }
    Err(why)
}

/// Lists the Patronis of a target, each with an option that takes it.
fn undecided(target: &Target, several: &[&FoundPatroni]) -> miette::Report {
    let option = |one: &&FoundPatroni| {
        let paths = one.config.iter().chain(&one.data_dir).map(|path| path.display().to_string());
        let mut words = [one.scope_and_group(), one.name.clone()].into_iter().chain(paths);
        let is_unique = |word: &String| several.iter().filter(|other| other.is_called(word)).count() == 1;
        format!("`--patroni {}`", shell::word(words.find(is_unique).unwrap_or_else(|| one.name.clone())))
    };
    let help = format!("choose one with {}", listed(several.iter().map(option), " or "));
    miette!(help = help, "several Patronis run on {target}: {}", listed(several, " and "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_of_several_patronis_has_a_word_that_takes_it() {
        let patroni = |scope: &str, citus_group, name: &str, file: &str| FoundPatroni {
            scope: scope.to_owned(),
            citus_group,
            name: name.to_owned(),
            config: Some(file.into()),
            data_dir: None,
        };
        let all = [
            patroni("shop", None, "node1", "/a.yml"),
            patroni("citus", Some(0), "node1", "/b.yml"),
            patroni("citus", Some(1), "node1", "/c.yml"),
            patroni("citus", Some(1), "node2", "/d.yml"),
        ];
        let error = undecided(&Target::Local, &PatroniChoice::default().among(&all));
        assert!(error.to_string().contains("`shop` (member node1, /a.yml) and `citus/0`"), "{error}");
        let help = error.help().expect("a fix").to_string();
        let words: Vec<_> = help.split('`').filter_map(|part| part.strip_prefix("--patroni ")).collect();
        assert_eq!(words, ["shop", "citus/0", "/c.yml", "node2"]);
        for (word, one) in words.into_iter().zip(&all) {
            let choice =
                PatroniChoice { required: Some(word.to_owned()), preferred: vec!["node1".to_owned()] };
            assert_eq!(choice.among(&all), [one]);
        }
    }
}
