//! Finds out whether any host would refuse its part of a cut, and changes nothing.

use netsplit_base::threads::at_once;
use netsplit_cut::cut::{check_way_to_host, refusal_with_exception};
use netsplit_protocol::{
    agent::{Refused, Request, TO_THE_END},
    cut::{CutRehearsal, PlannedHooks},
};

use super::parts::split;
use crate::members::{FleetMember, FleetMembers};

pub(super) fn rehearse(members: &FleetMembers, whole: &CutRehearsal) -> Result<(), Refused> {
    let answers = at_once(split(members, &whole.plan, &whole.protect, whole.cut_own_session)?, |part| {
        let member = &members.0[part.place];
        let part = CutRehearsal { plan: part.plan, protect: part.protect, ..whole.clone() };
        match &member.host {
            None => member.agent.rehearse_cut(&part),
            Some(host) => on_host(member, &part).map_err(|refused| refused.by_name(&host.host_name())),
        }
    });
    answers.into_iter().collect()
}

fn on_host(member: &FleetMember, part: &CutRehearsal) -> Result<(), Refused> {
    // To ask a pod, netsplit would have to add a container that stays.
    if part.plan.nodes.iter().any(|node| node.target.pod().is_some()) {
        return check_way_to_host(&part.plan, &[], &part.protect)
            .map_err(|error| refusal_with_exception(error, &[], &part.protect, &[]));
    }
    let CutRehearsal { plan, cut_own_session, protect, choice } = part.clone();
    member.ask::<()>(Request::CheckWayIn { plan, cut_own_session, protect }, TO_THE_END)?;
    let Some(choice) = choice else { return Ok(()) };
    part.plan.nodes.iter().try_for_each(|node| {
        member.ask::<Vec<PlannedHooks>>(Request::Preview { node: node.clone(), choice }, TO_THE_END).map(drop)
    })
}

#[cfg(test)]
mod tests {
    use std::{net::SocketAddr, sync::Arc};

    use super::*;
    use crate::{
        Fleet,
        fleet::{host_over_ssh::Host, tests::cut_of},
    };
    use netsplit_protocol::{
        agent::Agent,
        cut::{BackendChoice, CutRequest},
        events::EventSink,
    };
    use netsplit_spec::{
        cluster::Target,
        policy::{Direction, NodePlan, Plan, PlannedRule, PortRange, Protocol},
    };

    /// Returns a host with the client's and the server's end of its SSH connection. It also has an inner address.
    fn host(client: &str, server: &str) -> Host {
        let inner: SocketAddr = server.replace("10.0.", "10.1.").parse().unwrap();
        let way_in = vec![(client.parse().unwrap(), server.parse().unwrap())];
        Host { way_in, addresses: vec![inner.ip()], boot: server.to_owned(), ..Host::default() }
    }

    fn ssh(name: &str) -> Target {
        Target::Ssh(name.parse().unwrap())
    }

    /// db2 is reached through db1, and db3 through the inner address of db1.
    fn fleet_with_jump_host() -> Fleet {
        let hosts = [
            ("db1", host("192.0.2.9:50000", "10.0.0.1:22")),
            ("db2", host("10.0.0.1:50000", "10.0.0.2:22")),
            ("db3", host("10.1.0.1:50000", "10.1.0.3:2200")),
        ];
        let members = hosts.map(|(name, host)| FleetMember {
            host: Some(ssh(name)),
            agent: Arc::new(host),
            has_machines: true,
        });
        Fleet::new(members.into(), None, EventSink::discard())
    }

    #[test]
    fn a_cut_between_a_jump_host_and_a_host_behind_it_gets_the_fix_for_both() {
        let node = |host: &str, peer: &str| {
            let peers = vec![peer.parse().unwrap()];
            let rules = vec![PlannedRule { ports: Vec::new(), peers, ..PlannedRule::sample() }];
            NodePlan { node: host.to_owned(), target: ssh(host), rules }
        };
        let nodes = vec![node("db1", "10.0.0.2/32"), node("db2", "10.0.0.1/32")];
        let plan = Plan { description: String::new(), nodes };
        let protect = ["192.0.2.9:22", "10.9.9.9:5432", "10.9.9.8"].map(|it| it.parse().unwrap()).to_vec();
        let rehearsal = CutRehearsal { plan: plan.clone(), choice: None, cut_own_session: false, protect };
        let request = CutRequest { plan, protect: rehearsal.protect.clone(), ..cut_of([]) };
        let fleet = fleet_with_jump_host();
        for refused in
            [fleet.rehearse_cut(&rehearsal).unwrap_err(), fleet.cuts.prepare(&request).unwrap_err()]
        {
            assert!(refused.said.starts_with("db1: rule 1 would cut the SSH session"), "{refused}");
            let fix = "`except = [{ ports = [22, 2200] }, { peer_ports = [22, 2200] }, \
                       { peers = [\"10.9.9.9\"], ports = [5432] }, { peers = [\"10.9.9.9\"], peer_ports = [5432] }, \
                       { peers = [\"10.9.9.8\"] }]`";
            assert!(refused.said.contains(fix), "{refused}");
        }
    }

    #[test]
    fn the_fix_of_one_host_spares_the_protected_address_of_another() {
        let node = |host: &str| {
            let rule = PlannedRule { peers: vec!["10.1.0.0/24".parse().unwrap()], ..PlannedRule::sample() };
            NodePlan { node: host.to_owned(), target: ssh(host), rules: vec![rule] }
        };
        let plan = Plan { description: String::new(), nodes: vec![node("db2"), node("db3")] };
        let protect = vec!["10.1.0.3:5432".parse().unwrap()];
        for cut_own_session in [false, true] {
            let cut =
                CutRehearsal { plan: plan.clone(), choice: None, cut_own_session, protect: protect.clone() };
            let said = fleet_with_jump_host().rehearse_cut(&cut).unwrap_err().said;
            assert!(said.starts_with("db2: rule 1 would cut the protected address 10.1.0.3:5432"), "{said}");
            assert!(said.contains("`except = [{ ports = [5432] }, { peer_ports = [5432] }]`"), "{said}");
        }
    }

    #[test]
    fn a_rehearsal_refuses_what_a_host_would() {
        let fleet = fleet_with_jump_host();
        let (usual, port) = (PlannedRule::sample, || vec![PortRange { first: 22, last: 22 }]);
        let outward =
            PlannedRule { direction: Direction::Out, ports: Vec::new(), peer_ports: port(), ..usual() };
        for (host, rule, choice, refusal) in [
            ("db1", usual(), BackendChoice::Auto, None),
            ("db1", usual(), BackendChoice::Xdp, Some("db1: no XDP")),
            (
                "db2",
                PlannedRule { ports: port(), ..usual() },
                BackendChoice::Auto,
                Some("would cut the SSH session"),
            ),
            ("db1", outward.clone(), BackendChoice::Auto, Some("`tcp 10.0.0.1:50000 > 10.0.0.2:22 ack`")),
            (
                "db1",
                PlannedRule { peers: vec!["10.1.0.3/32".parse().unwrap()], ports: Vec::new(), ..usual() },
                BackendChoice::Auto,
                Some("`tcp 10.1.0.3:2200 > 10.1.0.1:50000 ack`"),
            ),
            (
                "db1",
                PlannedRule { peers: vec!["10.0.0.2/32".parse().unwrap()], ports: port(), ..usual() },
                BackendChoice::Auto,
                Some("protected address 10.0.0.2:22"),
            ),
            (
                "db2",
                PlannedRule { protocol: Protocol::Udp, ..usual() },
                BackendChoice::Auto,
                Some("db2: a tunnel"),
            ),
            ("db2", outward, BackendChoice::Auto, None),
        ] {
            let nodes = vec![NodePlan { node: host.to_owned(), target: ssh(host), rules: vec![rule] }];
            let plan = Plan { description: String::new(), nodes };
            let cut =
                CutRehearsal { plan, choice: Some(choice), cut_own_session: false, protect: Vec::new() };
            match (fleet.rehearse_cut(&cut), refusal) {
                (Ok(()), None) => {}
                (Err(refused), Some(words)) if refused.said.contains(words) => {}
                other => panic!("{cut:?}: {other:?}"),
            }
        }
    }
}
