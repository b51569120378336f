//! What can lead packets around a cut, as far as this host sees it.

use netsplit_base::consequence::Consequence;
use netsplit_cut::backend::{has_had_nat, warn_of_doubts};
use netsplit_protocol::cut::CutStatus;
use netsplit_spec::{
    cluster::Inventory,
    document::in_a_row,
    proof::{CutDoubt, DoubtKind},
};

/// Returns a doubt for each way around these parts of a cut. If their nodes show none, it names the NAT of a lab.
pub(crate) fn doubts(parts: &[CutStatus], cluster: Option<&Inventory>) -> Vec<CutDoubt> {
    let mut all: Vec<_> = parts.iter().flat_map(warn_of_doubts).collect();
    if all.iter().all(|doubt| doubt.kind.consequence() == Consequence::Note) {
        all.extend(cluster.and_then(nat_in_a_lab));
    }
    all
}

/// netsplit gives a lab no NAT, so someone has changed a lab that has some. On other hosts, NAT is too common for a warning.
fn nat_in_a_lab(cluster: &Inventory) -> Option<CutDoubt> {
    cluster.lab.as_ref()?;
    let mut hosts = cluster.hosts();
    hosts.retain(|host| cluster.name_in_lab(&host.target).is_some() && has_had_nat(&host.target));
    if hosts.is_empty() {
        return None;
    }
    let names = in_a_row(hosts.iter().map(|host| host.name.as_str()), "and");
    Some(DoubtKind::NatInLab.saying(format!(
        "the lab has or had NAT on {names}, and translated connections can escape a rule; a new lab has none"
    )))
}
