//! The addresses that no cut may touch.

use miette::IntoDiagnostic;

use netsplit_protocol::cut::BackendChoice;
use netsplit_run::runner::Cutting;
use netsplit_spec::cluster::{Inventory, Protected};

/// Protected addresses.
#[derive(Debug, clap::Args)]
pub(super) struct ProtectArgs {
    /// Refuse rules that would cut packets between a node and these addresses: ADDR or ADDR/LENGTH, with or without :PORT. ADDR can be
    /// a node's own. The inventory's `protect` and the variable
    /// `NETSPLIT_PROTECT` add more
    #[arg(long, value_name = "ADDR[:PORT]", value_delimiter = ',')]
    protect: Vec<Protected>,
    /// Apply the cut even if it cuts protected addresses
    #[arg(long)]
    pub(super) cut_protected: bool,
}

impl ProtectArgs {
    /// Returns the addresses from the command line and the environment.
    fn named(&self) -> miette::Result<Vec<Protected>> {
        let mut all = Protected::from_environment().into_diagnostic().map_err(|error| {
            error.wrap_err(format!("the variable {} cannot be used", Protected::VARIABLE))
        })?;
        all.extend(&self.protect);
        Ok(all)
    }

    /// Returns the settings for the cuts of a run, with these addresses protected.
    pub(super) fn cutting(&self, choice: BackendChoice) -> miette::Result<Cutting> {
        Ok(Cutting { choice, protect: self.named()?, cut_protected: self.cut_protected })
    }

    /// Returns these addresses and the inventory's, or none if the operator allows cutting them.
    pub(super) fn all(&self, cluster: Option<&Inventory>) -> miette::Result<Vec<Protected>> {
        let mut all = self.named()?;
        all.extend(cluster.into_iter().flat_map(|cluster| &cluster.protect));
        if self.cut_protected {
            all.clear();
        }
        Ok(all)
    }
}
