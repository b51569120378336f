//! The cluster under test, as its inventory describes it.

mod addresses;
mod endpoints;
mod haproxy;
mod hosts;
mod inventory;
mod kubernetes;
pub mod lab_setting;
mod machine;
mod misplaced;
mod node;
mod pair;
mod patroni;
mod protected;
pub(crate) mod site;
mod target;

pub use addresses::{PodAddresses, replace_addresses};
pub(crate) use endpoints::NOT_KEPT;
pub(crate) use endpoints::without_password;
pub use endpoints::{Certificates, Client, EtcdEndpoints, HaproxyEndpoints, Login, Observer, Postgres};
pub use haproxy::{BackendServer, HaproxyBackend, ServerTrait};
pub use haproxy::{HaproxyChecks, HaproxyConfig, HaproxyRoute, HaproxySection, HaproxyServer};
pub use hosts::{Host, HostRuns};
pub use inventory::{Healed, Inventory, InventoryError, healing_patience};
pub use kubernetes::{Kubernetes, Pod};
pub use machine::SSH_PORT;
pub use misplaced::Misplaced;
pub use node::{LogLocation, Node, Server};
pub use pair::{SiteChange, StandbySection};
pub use patroni::{
    dynamic::is_truthy,
    setup::{
        LabFacts, LocalConnection, PatroniSetup, Store, Timings, is_on, is_synchronous, merge, replayed_hosts,
    },
};
pub use protected::{Protected, ProtectedError};
pub use site::{Site, SiteMistake, Sites};
pub(crate) use target::endpoint_port;
pub use target::{SshHost, Target, TargetError, endpoint_address};
