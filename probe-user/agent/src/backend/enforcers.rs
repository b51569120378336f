//! The list of all backends, and the choice of one for a cut.

use super::{Enforcer, datapath::Ebpf, nft::Nft};
use netsplit_model::cut::BackendChoice;

/// All enforcers. One of them enforces a cut on all its nodes.
pub const ENFORCERS: [&dyn Enforcer; 2] = [&Ebpf, &Nft];

/// Returns the enforcer for this choice.
pub fn enforcer(choice: BackendChoice) -> &'static dyn Enforcer {
    match choice {
        BackendChoice::Nft => &Nft,
        BackendChoice::Auto if why_nft().is_some() => &Nft,
        BackendChoice::Xdp | BackendChoice::Tc | BackendChoice::Auto => &Ebpf,
    }
}

/// Returns why `auto` uses nft on this host, or `None` if it does not.
pub fn why_nft() -> Option<String> {
    Ebpf.missing()
}
