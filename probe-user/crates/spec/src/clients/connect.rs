//! Checks the connection strings of an inventory and of a scenario, before any host is asked.

use super::{DeclaredClient, Does};
use crate::{
    cluster::{Inventory, NOT_KEPT},
    libpq::Mistake,
};

impl Inventory {
    /// Returns the connection strings of this inventory that netsplit refuses, each with the reason.
    pub(crate) fn refused_connects(&self) -> Vec<(String, Mistake)> {
        let app = self.client.iter().map(|it| ("[client]".to_owned(), &it.connect, Does::Write));
        let reads = self.kubernetes.iter().filter_map(|it| it.reads.as_ref());
        let reads = reads.map(|connect| ("`reads` in [kubernetes]".to_owned(), connect, Does::Read));
        let declared = self.declared_clients();
        let all = app.chain(reads).chain(declared.iter().filter_map(DeclaredClient::own_connect));
        all.filter_map(|(of, connect, does)| Some((connect.clone(), self.refusal(&of, connect, does)?)))
            .collect()
    }

    fn refusal(&self, of: &str, connect: &str, does: Does) -> Option<Mistake> {
        // A run's copy of the inventory may have only a remark.
        if self.why_no_client().is_some() || connect == NOT_KEPT {
            return None;
        }
        let Mistake { why, fix } = (self.profile().check_connect)(connect, does)?;
        Some(Mistake { why: format!("the connection string of {of} cannot be used: {why}"), fix })
    }
}

impl DeclaredClient {
    /// Returns why netsplit refuses the client's `connect` on this cluster.
    pub fn refused_connect(&self, cluster: &Inventory) -> Option<Mistake> {
        let (of, connect, does) = self.own_connect()?;
        cluster.refusal(&of, connect, does)
    }

    fn own_connect(&self) -> Option<(String, &String, Does)> {
        Some((format!("the client `{}`", self.name), self.connect.as_ref()?, self.does))
    }
}
