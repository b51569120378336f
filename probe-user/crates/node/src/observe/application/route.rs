//! The variables that describe the cluster to an application's commands.

use std::{collections::BTreeMap, path::Path};

use netsplit_host::JobShell;
use netsplit_spec::{application::ApplicationOrder, cluster::Inventory, libpq::Host};

/// The way of applications to a cluster, as its kind of system writes it.
#[derive(Default)]
pub struct Route {
    pub variables: BTreeMap<String, String>,
    /// The variables of the operator that could lead an application to another cluster.
    pub not_inherited: Vec<&'static str>,
    pub hosts: Vec<Host>,
}

impl Route {
    pub(super) fn shell(&self, cluster: &Inventory, order: &ApplicationOrder) -> JobShell {
        let mut variables = cluster.nodes.first().map_or_default(|node| cluster.variables(node));
        for name in netsplit_host::OF_ONE_NODE {
            variables.remove(name);
        }
        let connect = cluster.client.as_ref().map(|client| client.connect.clone());
        variables.insert("NETSPLIT_CONNECT".to_owned(), connect.unwrap_or_default());
        variables.insert("NETSPLIT_CLIENT".to_owned(), order.application.name.clone());
        // Python would keep its lines in a buffer, and they would get a wrong time.
        variables.insert("PYTHONUNBUFFERED".to_owned(), "1".to_owned());
        variables.extend(self.variables.clone());
        JobShell {
            place: order.place.clone(),
            folder: order.application.file.parent().unwrap_or(Path::new("/")).to_owned(),
            variables,
            not_inherited: self.not_inherited.clone(),
        }
    }
}
