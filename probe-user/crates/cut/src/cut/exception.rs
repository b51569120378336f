//! The key `except` that a refusal suggests. It spares all that is protected: a key for less would lead to the next refusal.

use std::{
    collections::BTreeSet,
    net::{IpAddr, SocketAddr},
};

use crate::backend::{CutError, would_cut_protected};
use netsplit_host::addresses_of_any_scope;
use netsplit_protocol::agent::{RefusalReason, Refused};
use netsplit_spec::{
    cluster::{Protected, SSH_PORT},
    policy::Plan,
};

/// Turns an error into a refusal. `ssh` has the client's and the server's end of each SSH connection that the command needs. `own` has
/// the addresses of the nodes with a rule.
pub fn refusal_with_exception(
    error: CutError,
    ssh: &[(SocketAddr, SocketAddr)],
    protect: &[Protected],
    own: &[IpAddr],
) -> Refused {
    let said = match &error {
        CutError::OwnSession { .. } => {
            let ports: Vec<u16> = ssh.iter().map(|(_, server)| server.port()).collect();
            let Suggestion { key, limit } = Suggestion::sparing(&ports, None, protect, own);
            format!(
                "{error}; for the ports of SSH, that is the key `{key}`, which `--with` takes, too; or allow it with `netsplit apply --cut-own-session`{limit}"
            )
        }
        CutError::Protected { rule, address, packet } => {
            let Suggestion { key, limit } = Suggestion::sparing(&[], Some(*address), protect, own);
            would_cut_protected(*rule, address, packet, &key) + &limit
        }
        _ => return error.into(),
    };
    Refused::of(RefusalReason::Request, said)
}

/// Returns the addresses of a plan's nodes, which must be on this machine.
pub fn addresses_of_nodes(plan: &Plan) -> Vec<IpAddr> {
    let held = plan.nodes.iter().flat_map(|node| addresses_of_any_scope(&node.target));
    held.map(|(_, address)| address).collect()
}

/// What a message suggests for a rule.
struct Suggestion {
    key: String,
    /// A clause for the end of the message. It is empty, unless the key spares a node's own address on all ports.
    limit: String,
}

impl Suggestion {
    /// Spares these ports at both ends, the address that a rule has `hit`, and the list `protect`.
    ///
    /// `hit` can be the end of a tunnel, which is not in the list. The advice to protect less is only about the list.
    fn sparing(ports: &[u16], hit: Option<Protected>, protect: &[Protected], own: &[IpAddr]) -> Self {
        let all: Vec<&Protected> = hit.iter().chain(protect).collect();
        let mut ports: BTreeSet<u16> = ports.iter().copied().collect();
        let mut items = Vec::new();
        let mut limit = String::new();
        // A node is not its own peer, so an exception for `peers` would not spare its address.
        for &protected in all.iter().filter(|it| own.iter().any(|address| it.addresses.contains(address))) {
            if let Some(port) = protected.port {
                ports.insert(port);
                continue;
            }
            items.push(format!("{{ addresses = [\"{protected}\"] }}"));
            if limit.is_empty() && protect.contains(protected) {
                let ssh = Protected { port: Some(SSH_PORT), ..*protected };
                limit = format!(
                    "; the key spares all ports of {protected}, which can leave nothing to cut, so protect only `{ssh}` if you can"
                );
            }
        }
        if !ports.is_empty() {
            let ports = Vec::from_iter(&ports);
            items.push(format!("{{ ports = {ports:?} }}, {{ peer_ports = {ports:?} }}"));
        }
        for protected in all.iter().filter(|it| it.port.is_none_or(|port| !ports.contains(&port))) {
            items.push(protected.exception_items());
        }
        let mut seen = BTreeSet::new();
        items.retain(|item| seen.insert(item.clone()));
        Self { key: format!("except = [{}]", items.join(", ")), limit }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_key_for_a_protected_address_spares_each_of_them_once() {
        let protect: [Protected; 2] = ["10.9.0.12", "10.9.0.13:5432"].map(|it| it.parse().unwrap());
        let refusal = |protect: &[Protected], address| {
            let error = CutError::Protected { rule: 1, address, packet: "a packet".to_owned() };
            refusal_with_exception(error, &[], protect, &[]).said
        };
        let both = "`except = [{ peers = [\"10.9.0.13\"], ports = [5432] }, { peers = [\"10.9.0.13\"], peer_ports = [5432] }, \
                    { peers = [\"10.9.0.12\"] }]`";
        for (said, key) in [
            (refusal(&protect, protect[1]), both),
            (refusal(&protect[..1], protect[1]), both),
            (refusal(&protect[..1], protect[0]), "`except = [{ peers = [\"10.9.0.12\"] }]`"),
        ] {
            assert!(said.contains(key), "{said}");
        }
    }

    #[test]
    fn only_an_address_of_the_list_gets_the_advice_to_protect_less() {
        let address: Protected = "10.9.0.12".parse().unwrap();
        for (protect, has_advice) in [(vec![address], true), (Vec::new(), false)] {
            let error = CutError::Protected { rule: 1, address, packet: "a packet".to_owned() };
            let said = refusal_with_exception(error, &[], &protect, &[address.addresses.addr()]).said;
            assert_eq!(said.contains("protect only `10.9.0.12:22`"), has_advice, "{said}");
        }
    }

    #[test]
    fn the_key_spares_a_nodes_own_address_by_its_port_or_as_a_whole() {
        let protect = ["10.9.0.1:2222", "10.9.0.0/24:22", "10.9.0.12"].map(|it| it.parse().unwrap());
        let by_port = Suggestion::sparing(&[22], None, &protect, &["10.9.0.1".parse().unwrap()]);
        assert_eq!(
            by_port.key,
            "except = [{ ports = [22, 2222] }, { peer_ports = [22, 2222] }, { peers = [\"10.9.0.12\"] }]"
        );
        assert_eq!(by_port.limit, "");
        let whole =
            Suggestion::sparing(&[], Some(protect[2]), &[protect[2]], &["10.9.0.12".parse().unwrap()]);
        assert_eq!(whole.key, "except = [{ addresses = [\"10.9.0.12\"] }, { peers = [\"10.9.0.12\"] }]");
        let inside = Suggestion::sparing(&[], None, &protect[1..2], &["10.9.0.7".parse().unwrap()]);
        assert_eq!(inside.key, "except = [{ ports = [22] }, { peer_ports = [22] }]");
    }
}
