//! The key `except` that a refusal suggests. It spares all that is protected: a key for less would lead to the next refusal.

use std::{
    collections::BTreeSet,
    net::{IpAddr, SocketAddr},
};

use super::CutError;
use crate::backend::would_cut_protected;
use netsplit_model::{
    agent::{RefusalReason, Refused},
    cluster::{Protected, SSH_PORT},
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
            format!(
                "{error}; for the ports of SSH, that is the key `{}`, which `--with` takes, too; or allow it with `netsplit apply --cut-own-session`",
                key(&ports, protect, own)
            )
        }
        CutError::Protected { rule, address, packet } => {
            // The end of a tunnel is protected, although it is not in the list.
            let all = [&[*address], protect].concat();
            would_cut_protected(*rule, address, packet, &key(&[], &all, own))
        }
        _ => return error.into(),
    };
    Refused::of(RefusalReason::Request, said + &limit_of_key(protect, own))
}

/// Returns a clause for the end of a message, if the key spares a node's own address on all ports.
pub(super) fn limit_of_key(protect: &[Protected], own: &[IpAddr]) -> String {
    let whole = protect.iter().find(|it| it.port.is_none() && is_own(it, own));
    whole.map_or_default(|whole| {
        let ssh = Protected { port: Some(SSH_PORT), ..*whole };
        format!("; the key spares all ports of {whole}, which can leave nothing to cut, so protect only `{ssh}` if you can")
    })
}

fn is_own(protected: &Protected, own: &[IpAddr]) -> bool {
    own.iter().any(|&address| protected.addresses == address.into())
}

/// Returns the key that spares these ports at both ends, and the protected addresses.
pub(super) fn key(ports: &[u16], protect: &[Protected], own: &[IpAddr]) -> String {
    let mut ports: BTreeSet<u16> = ports.iter().copied().collect();
    let mut items = Vec::new();
    // A node is not its own peer, so an exception for `peers` would not spare its address.
    for protected in protect.iter().filter(|it| is_own(it, own)) {
        match protected.port {
            Some(port) => ports.extend([port]),
            None => items.push(format!("{{ addresses = [\"{protected}\"] }}")),
        }
    }
    if !ports.is_empty() {
        let ports = Vec::from_iter(&ports);
        items.push(format!("{{ ports = {ports:?} }}, {{ peer_ports = {ports:?} }}"));
    }
    for protected in protect.iter().filter(|it| it.port.is_none_or(|port| !ports.contains(&port))) {
        items.push(protected.exception_items());
    }
    let mut seen = BTreeSet::new();
    items.retain(|item| seen.insert(item.clone()));
    format!("except = [{}]", items.join(", "))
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
    fn the_key_spares_a_nodes_own_address_by_its_port_or_as_a_whole() {
        let protect = ["10.9.0.1:2222", "10.9.0.0/24:22", "10.9.0.12"].map(|it| it.parse().unwrap());
        assert_eq!(
            key(&[22], &protect, &["10.9.0.1".parse().unwrap()]),
            "except = [{ ports = [22, 2222] }, { peer_ports = [22, 2222] }, { peers = [\"10.9.0.12\"] }]"
        );
        assert_eq!(
            key(&[], &[protect[2], protect[2]], &["10.9.0.12".parse().unwrap()]),
            "except = [{ addresses = [\"10.9.0.12\"] }, { peers = [\"10.9.0.12\"] }]"
        );
    }
}
