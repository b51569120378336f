//! What a controller and its agents exchange for `netsplit paths`. The crate `netsplit-paths` lists and judges the paths.

mod attempt;
mod endpoint;
mod facts;
mod hba;
mod login;

pub use attempt::{Attempt, Credentials, Handshake, Outcome, Tried};
pub use endpoint::Endpoint;
pub use facts::{
    CheckAnswer, ClientCertificate, Fingerprint, LocalLogin, MachineFacts, Member, NodeStatus, PatroniFacts,
    PostgresFacts, ProxyChecks, RestAccess, ServerCheck, StoreClient, StoreMember,
};
pub use hba::{HbaLine, HbaLogin};
pub use login::{ClientLogin, ClientRoute, ClientTls, Password, PooledDatabase, Pooler};
