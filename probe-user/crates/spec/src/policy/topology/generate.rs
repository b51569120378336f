//! Turns a topology into rules: first which members cannot hear each other, then where that is enforced. Pure.

use std::collections::BTreeMap;

use super::{
    super::{
        Action, Direction, Exception, Flows, Protocol, RejectWith, Role, Roles, Rule, Targets, Terms,
        resolve::{Why, check_side},
    },
    Member, Shape, Topology,
    host::{MemberResolver, ResolvedMember},
    unheard::Unheard,
};

impl Topology {
    /// Returns the rules that enforce the topology, in the order of the nodes' names.
    ///
    /// Packets are cut where they arrive, because nft on an old kernel reports a drop to the sender. netsplit
    /// cannot filter on hosts outside the inventory, so it drops packets to them on the sending node. The sending node also
    /// refuses a packet itself if its own rule would stop the receiver's answer.
    pub(in crate::policy) fn rules(&self, targets: &Targets<'_>, roles: &Roles) -> Result<Vec<Rule>, Why> {
        let unheard = self.unheard(&MemberResolver { targets, roles })?;
        let shared = targets.cluster.filter(|cluster| cluster.has_shared_host());
        let senders_refuse = self.hits_answers() && !self.names_one_end();
        let mut arriving: Vec<Rule> = Vec::new();
        let mut leaving: BTreeMap<String, Vec<ResolvedMember>> = BTreeMap::new();
        for (hearer, silent) in unheard.iter() {
            if let Some(cluster) = shared {
                check_side(
                    cluster,
                    &silent.iter().filter_map(ResolvedMember::node_name).collect::<Vec<_>>(),
                )?;
            }
            let ResolvedMember::Node(node, _) = hearer else {
                for other in silent {
                    let ResolvedMember::Node(node, _) = other else {
                        // A site's client talks only to the cluster.
                        if [hearer, other].iter().any(|it| matches!(it, ResolvedMember::ClientOf(_))) {
                            continue;
                        }
                        let (one, other) = (hearer.to_string(), other.to_string());
                        return Err(Why::BothOutside { one, other });
                    };
                    leaving.entry(node.clone()).or_default().push(hearer.clone());
                }
                continue;
            };
            let mut peers = Vec::new();
            for other in silent {
                match other {
                    ResolvedMember::Node(sender, _) if senders_refuse && !unheard.hears(other, hearer) => {
                        leaving.entry(sender.clone()).or_default().push(hearer.clone());
                    }
                    _ => peers.push(other.peer()),
                }
            }
            peers.extend(self.terms.loopback.then(|| hearer.peer()));
            if !peers.is_empty() {
                let terms = Terms { direction: Direction::In, peers, ..self.terms.clone() };
                arriving.push(Rule::new(Role::Name(node.clone()), terms));
            }
        }
        let leaving = leaving.into_iter().map(|(node, deaf)| {
            let terms = Terms {
                direction: Direction::Out,
                peers: deaf.iter().map(ResolvedMember::peer).collect(),
                // Seen from the sending node, the receiver's own ports are the peer's.
                ports: self.terms.peer_ports.clone(),
                peer_ports: self.terms.ports.clone(),
                except: self.terms.except.at_the_other_end(),
                loopback: false,
                ..self.terms.clone()
            };
            Rule::new(Role::Name(node), terms)
        });
        let mut all: Vec<_> = arriving.into_iter().chain(leaving).collect();
        for rule in all.iter_mut().filter(|_| self.terms.has_all_addresses()) {
            rule.terms.add_all_addresses();
        }
        Ok(all)
    }

    /// Returns whether its rule on one node matches the RST or the ICMP error that its rule on another node sends.
    fn hits_answers(&self) -> bool {
        let terms = &self.terms;
        if !terms.action.answers() || !terms.ports.is_empty() || !terms.peer_ports.is_empty() {
            return false;
        }
        if terms.action == Action::Reset || terms.reject_with == Some(RejectWith::TcpReset) {
            return terms.flows != Flows::New;
        }
        matches!(terms.protocol, Protocol::Any | Protocol::Icmp)
    }

    /// Returns whether a term would mean other packets on the sending node.
    fn names_one_end(&self) -> bool {
        let is_one_sided =
            |one: &&Exception| !one.peers.is_empty() || !one.addresses.is_empty() || one.direction.is_some();
        self.terms.narrowing.process.is_some() || self.terms.except.all().iter().any(is_one_sided)
    }

    /// Returns which members cannot hear which others; never empty.
    fn unheard(&self, resolver: &MemberResolver<'_>) -> Result<Unheard<ResolvedMember>, Why> {
        let unheard = match &self.shape {
            Shape::Split { groups } => {
                let sides = groups_of(resolver, groups)?;
                everyone_placed(resolver, &sides, &[])?;
                Unheard::split(&distinct(sides)?)
            }
            Shape::Isolate { node, from } => {
                let alone = one(resolver, &Member::from(node.clone()))?;
                let mut others = match from.as_slice() {
                    [] if node.is_site() => resolver.all_hosts(node)?,
                    [] => resolver.everyone()?,
                    from => resolver.members(from)?,
                };
                others.retain(|other| !alone.contains(other));
                Unheard::split(&distinct(vec![("`node`".into(), alone), ("`from`".into(), others)])?)
            }
            Shape::Majority { minority, keep } => {
                let (minority, majority) = majority(resolver, minority, keep)?;
                Unheard::split(&distinct(vec![
                    ("the minority".into(), minority),
                    ("`keep`".into(), majority),
                ])?)
            }
            Shape::Bridge { node, groups } => {
                let bridge = one(resolver, &Member::from(node.clone()))?;
                let mut sides = groups_of(resolver, groups)?;
                everyone_placed(resolver, &sides, &bridge)?;
                sides.push(("`node`".into(), bridge));
                Unheard::split(&distinct(sides)?[..groups.len()])
            }
            Shape::Ring { nodes } => {
                if let Some(site) = self.shape.roles().find(|role| role.is_site()) {
                    return Err(Why::SiteInRing { role: site.clone() });
                }
                let order = if nodes.is_empty() { resolver.everyone()? } else { resolver.members(nodes)? };
                if order.len() < 3 {
                    return Err(Why::SmallRing { found: order.len() });
                }
                Unheard::ring(&order)
            }
            Shape::OneWay { from, to } => {
                let sides = vec![
                    ("`from`".to_owned(), resolver.members(from)?),
                    ("`to`".to_owned(), resolver.members(to)?),
                ];
                let sides = distinct(sides)?;
                Unheard::one_way(&sides[0], &sides[1])
            }
            Shape::Edge { between: [a, b] } => {
                let ends = [a, b].map(|end| Ok::<_, Why>((format!("`{end}`"), one(resolver, end)?)));
                Unheard::split(&distinct(ends.into_iter().collect::<Result<_, _>>()?)?)
            }
        };
        let is_ring = matches!(self.shape, Shape::Ring { .. });
        if unheard.is_empty() { Err(Why::CutsNoNode { is_ring }) } else { Ok(unheard) }
    }
}

/// A side with its name in messages, and its members.
type Side = (String, Vec<ResolvedMember>);

fn groups_of(resolver: &MemberResolver<'_>, groups: &[Vec<Member>]) -> Result<Vec<Side>, Why> {
    let named = (1..).zip(groups);
    named.map(|(number, group)| Ok((format!("group {number}"), resolver.members(group)?))).collect()
}

/// Returns the one node or host that a member means, or all members of its one site.
fn one(resolver: &MemberResolver<'_>, member: &Member) -> Result<Vec<ResolvedMember>, Why> {
    match resolver.members(std::slice::from_ref(member))?.as_slice() {
        all if matches!(member, Member::Node(role) if role.is_site()) => Ok(all.to_vec()),
        [only] => Ok(vec![only.clone()]),
        [] => Err(Why::EmptySide { side: format!("`{member}`") }),
        several => {
            let found: Vec<_> = several.iter().map(ToString::to_string).collect();
            Err(Why::NotOne { named: member.to_string(), found: found.join(" and ") })
        }
    }
}

/// Returns the sides, after checking that none is empty and that no member is on two of them.
fn distinct(sides: Vec<Side>) -> Result<Vec<Vec<ResolvedMember>>, Why> {
    for (index, (second, side)) in sides.iter().enumerate() {
        if side.is_empty() {
            return Err(Why::EmptySide { side: second.clone() });
        }
        for (first, earlier) in &sides[..index] {
            if let Some(who) = side.iter().find(|who| earlier.iter().any(|other| other.overlaps(who))) {
                let (first, second) = (first.clone(), second.clone());
                return Err(Why::TwoSides { who: who.to_string(), first, second });
            }
        }
    }
    Ok(sides.into_iter().map(|(_, side)| side).collect())
}

/// Checks that a complete shape names every node.
fn everyone_placed(
    resolver: &MemberResolver<'_>,
    sides: &[Side],
    bridge: &[ResolvedMember],
) -> Result<(), Why> {
    let everyone = resolver.everyone()?;
    let placed =
        |who: &ResolvedMember| sides.iter().any(|(_, side)| side.contains(who)) || bridge.contains(who);
    match everyone.into_iter().find(|who| !placed(who)) {
        Some(who) => Err(Why::LeftOut { who: who.to_string(), has_bridge: !bridge.is_empty() }),
        None => Ok(()),
    }
}

/// Returns the minority, and all others.
fn majority(
    resolver: &MemberResolver<'_>,
    minority: &[Member],
    keep: &[Member],
) -> Result<(Vec<ResolvedMember>, Vec<ResolvedMember>), Why> {
    let has_site = minority.iter().any(|member| matches!(member, Member::Node(role) if role.is_site()));
    let of_sites = if has_site { resolver.in_sites()? } else { Vec::new() };
    let everyone = resolver.everyone()?;
    let keep = resolver.members(keep)?;
    let minority = if minority.is_empty() {
        let mut rest: Vec<ResolvedMember> =
            everyone.iter().filter(|node| !keep.contains(node)).cloned().collect();
        rest.sort();
        rest.truncate((everyone.len() - 1) / 2);
        rest
    } else {
        resolver.members(minority)?
    };
    let nodes = minority.iter().filter(|host| everyone.contains(host)).count();
    if 2 * nodes >= everyone.len() {
        return Err(Why::NoMinority { minority: nodes, nodes: everyone.len() });
    }
    let of_sites = of_sites.into_iter().filter(|host| !everyone.contains(host));
    let others = everyone
        .iter()
        .cloned()
        .chain(of_sites)
        .filter(|node| !minority.contains(node) && !keep.contains(node));
    let majority = keep.iter().cloned().chain(others).collect();
    Ok((minority, majority))
}
