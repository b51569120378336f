//! What a controller and its agents exchange for `netsplit paths`. The crate `netsplit-paths` lists and judges the paths.

mod attempt;
mod endpoint;
mod facts;
mod hba;
mod login;
mod note;

pub use attempt::{Arrival, Attempt, Credentials, Handshake, Outcome, PATIENCE, Tried};
pub use endpoint::Endpoint;
pub use facts::{
    CheckAnswer, ClientCertificate, LocalLogin, MachineFacts, Member, NodeStatus, PRIMARY_SLOTS,
    PasswordMatch, PatroniFacts, PatroniUser, PostgresFacts, ProxyChecks, RestAccess, STANDSTILL,
    ServerCheck, StoreClient, StoreMember, WalFacts,
};
pub use hba::{HbaLine, HbaLogin};
pub use login::{ClientLogin, ClientRoute, HostLogin, Password, PooledDatabase, Pooler, PoolerTls, Trust};
pub use note::{FailedLogin, Fingerprint, LoginKey};
