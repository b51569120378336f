//! Lines of iptables as rules.
//!
//! A line that drops or rejects becomes a rule. A line that accepts becomes an exception of the rules behind it, and a `!` becomes an
//! exception of its own line. A line is refused if its rule would stop packets that iptables spares.

mod line;
mod options;
mod print;
mod shell;
mod state;
#[cfg(test)]
mod tests;
mod values;

use super::{
    Direction, Exception, Flows, Peer, Policy, Protocol, Role, Rule, RuleSurroundings, SparedInterfaces,
    Terms,
    except::{Accepted, EVERY_INTERFACE},
    narrow::Forwarded,
    parse::{Wrong, without_covered},
};
use line::{Line, Place, Target};

/// How many exceptions all rules together may have. Each line that accepts is one for each later line that it overlaps.
const MOST_EXCEPTIONS: usize = 100_000;

fn too_entangled() -> Wrong {
    Wrong::new(
        format!("more than {MOST_EXCEPTIONS} pairs of an ACCEPT and a later DROP or REJECT overlap"),
        "the first of these lines",
        "join lines: one can have many addresses, as in `-s A,B`, and many ports, as in `-m multiport --dports A,B`",
    )
}

/// Returns the rules that these texts mean on the node `local`, or each mistake with the number of its text. A text can have several
/// lines.
pub(super) fn rules(texts: &[&str], close_sockets: bool) -> Result<Vec<Rule>, Vec<(usize, Wrong)>> {
    let lines = read_lines(texts)?;
    // The packets that iptables may have accepted because of their state, and netsplit has not.
    let mut maybe_accepted = Vec::new();
    let mut accepted = Accepted::among(lines.iter().flat_map(|line| &line.packets));
    let (mut rules, mut exceptions) = (Vec::new(), 0);
    for line in in_order(lines) {
        for packets in line.packets.iter().filter(|packets| !packets.is_nothing()) {
            if line.target == Target::Accept {
                accepted.add(packets);
                continue;
            }
            let mut packets = packets.clone();
            let before = accepted.overlapping(&packets);
            // These have the rule's direction.
            let before: Vec<_> =
                before.map(|earlier| Exception { direction: None, ..earlier.clone() }).collect();
            if before.contains(&Exception::default()) {
                continue;
            }
            exceptions += before.len();
            if exceptions > MOST_EXCEPTIONS {
                return Err(vec![(0, too_entangled())]);
            }
            packets.except.0.extend(before);
            let mut spared = line.spared_only_by_iptables.iter().chain(&maybe_accepted);
            if let Some(spared) = spared.find(|spared| packets.may_overlap(spared)) {
                return Err(vec![(line.text, state::would_cut(spared))]);
            }
            rules.push(rule(packets, line.target, close_sockets));
        }
        if line.target == Target::Accept {
            maybe_accepted.extend(line.spared_only_by_iptables);
        }
    }
    rules.retain(|rule| !rule.terms.matches_nothing());
    let mut rules = without_covered(rules);
    for (origin, rule) in rules.iter_mut().enumerate() {
        rule.terms.origin = origin;
    }
    Ok(rules)
}

/// Returns the lines that say something about packets, or each mistake with the number of its text.
fn read_lines(texts: &[&str]) -> Result<Vec<Line>, Vec<(usize, Wrong)>> {
    let (mut lines, mut mistakes) = (Vec::new(), Vec::new());
    // The lines that `iptables-save` prints name no program, but its first comment does.
    let mut saved_family = None;
    for (number, text) in texts.iter().enumerate() {
        let commands = shell::commands(text).unwrap_or_else(|wrong| {
            mistakes.push((number, wrong));
            Vec::new()
        });
        for command in commands {
            if let Some(comment) = command.strip_prefix('#') {
                if comment.trim_start().starts_with("Completed on") {
                    saved_family = None;
                }
                saved_family = line::family_of_dump(comment).or(saved_family);
                continue;
            }
            match line::read(&command, number, saved_family) {
                Ok(line) => lines.extend(line),
                Err(wrong) => mistakes.push((number, wrong)),
            }
        }
    }
    if mistakes.is_empty() { Ok(lines) } else { Err(mistakes) }
}

/// Returns a policy with the rules that these lines mean on the node `local`; `None` if they have a mistake.
pub fn iptables_as_toml(lines: &[&str], close_sockets: bool) -> Option<String> {
    let rules = rules(lines, close_sockets).ok()?;
    Some(Policy { rules, ..Policy::default() }.lines_as_toml())
}

/// Returns the lines in the order in which a packet meets them.
fn in_order(lines: Vec<Line>) -> Vec<Line> {
    let (mut chains, mut policies) = (Vec::<Line>::new(), Vec::new());
    for line in lines {
        match line.place {
            Place::End => chains.push(line),
            Place::At(number) => {
                let mut same = chains.iter().enumerate().filter(|(_, other)| other.is_in_the_chain_of(&line));
                let place = same.nth(number - 1).map_or(chains.len(), |(place, _)| place);
                chains.insert(place, line);
            }
            // A later policy replaces an earlier one.
            Place::Policy => policies.insert(0, line),
        }
    }
    chains.extend(policies);
    chains
}

fn rule(packets: Exception, target: Target, close_sockets: bool) -> Rule {
    let Exception {
        direction,
        protocol,
        ports,
        peer_ports,
        peers,
        addresses,
        mut interfaces,
        flows,
        mut narrowing,
        except,
    } = packets;
    narrowing.forwarded = Some(Forwarded::SPARED);
    let (protocol, flows) = (protocol.unwrap_or(Protocol::Any), flows.unwrap_or(Flows::All));
    // iptables sees `lo` as any other interface. `loopback` would also claim that one of the peers is the node itself.
    let is_any_address = |peer: &Peer| matches!(peer, Peer::Prefix(prefix) if prefix.prefix_len() == 0);
    let loopback =
        if interfaces.is_empty() { peers.iter().all(is_any_address) } else { interfaces == ["lo"] };
    if interfaces.is_empty() && !loopback {
        interfaces.push(EVERY_INTERFACE.to_owned());
    }
    let (action, reject_with) = target.action();
    let has_connections = matches!(protocol, Protocol::Tcp | Protocol::Any) && flows != Flows::New;
    let hits_every_match = narrowing.is_open();
    let terms = Terms {
        origin: 0,
        direction: direction.unwrap_or(Direction::Both),
        protocol,
        ports,
        peer_ports,
        peers,
        addresses,
        flows,
        close_sockets: close_sockets && has_connections && hits_every_match,
        narrowing,
        except,
        action,
        reject_with,
        delay: None,
        loopback,
        interfaces,
        spared_interfaces: SparedInterfaces::default(),
        surroundings: RuleSurroundings::default(),
    };
    Rule::new(Role::Local, terms)
}
