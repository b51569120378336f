//! What a controller and its agents exchange for `netsplit paths`. The crate `netsplit-paths` lists and judges the paths.

mod attempt;
mod endpoint;
mod facts;
mod hba;

pub use attempt::{Attempt, Credentials, Handshake, Outcome, Tried};
pub use endpoint::Endpoint;
pub use facts::{
    BrokenCheck, ClientCertificate, Fingerprint, LocalLogin, MachineFacts, Member, PatroniFacts,
    PostgresFacts, ProxyChecks, RestAccess, StoreClient, StoreMember,
};
pub use hba::{HbaLine, HbaLogin};
