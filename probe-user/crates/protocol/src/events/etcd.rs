//! What etcd says: who leads, until when, who the members are, and whether it answers.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{LaneState, Payload, State, kind::NOTHING};
use netsplit_spec::secrets::UNSEEN_LEADER;

/// The beginning of a time in which netsplit does not see the leader key. It ends with the next event about that key, or when etcd answers.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct LeaderUnseen {
    /// Whether Patroni answers, but perhaps from a member of etcd that lags.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub old_answers: bool,
}

impl Payload for LeaderUnseen {
    fn in_words(&self) -> String {
        let old =
            "etcd does not answer netsplit, and Patroni's answers may be old, so it is unknown who leads";
        if self.old_answers { old } else { UNSEEN_LEADER }.to_owned()
    }
}

/// The leader key in the DCS.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct LeaderKey {
    /// The member that holds the leader key.
    pub holder: String,
}

impl Payload for Option<LeaderKey> {
    const LANE: Option<&'static str> = Some("Leader key (DCS)");

    fn shown(&self) -> Option<LaneState> {
        Some(match self {
            Some(key) => LaneState::new(State::Lead, &key.holder),
            None => LaneState::new(State::Bad, "none"),
        })
    }

    fn in_words(&self) -> String {
        self.as_ref().map_or_else(|| NOTHING.to_owned(), |key| key.holder.clone())
    }
}

/// The etcd lease of the leader key.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct LeaderLease {
    /// The member that holds the leader key.
    pub holder: String,
    /// How long the leader key still lives if Patroni does not renew it, in whole seconds.
    pub left_s: u64,
    /// How long the leader key lives after a renewal, in whole seconds: Patroni's `ttl`.
    pub granted_s: u64,
}

impl Payload for Option<LeaderLease> {}

/// A term of Raft in which etcd has a leader.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct EtcdTerm {
    /// The number of the term. Each election raises it.
    pub term: u64,
    /// The machine whose member leads etcd, or its address if the inventory lacks it. `null` if no member said that it leads.
    pub leader: Option<String>,
}

impl Payload for EtcdTerm {
    fn in_words(&self) -> String {
        format!("{} leads etcd in term {}", self.leader.as_deref().unwrap_or("an unknown member"), self.term)
    }
}

/// The state of one member of etcd.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum StoreMember {
    /// The member says that another member leads etcd.
    Follows,
    /// The member says that it leads etcd.
    Leads,
    /// The member answers, but knows no leader.
    WithoutLeader,
    /// The member does not answer netsplit's observer.
    Silent,
}

impl Payload for StoreMember {}

/// The endpoints of etcd that netsplit has asked: those of the inventory, and those of further members.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct FailedEndpoints {
    /// Their number.
    pub count: usize,
}

impl Payload for FailedEndpoints {}

/// The `election-timeout` of a member of etcd.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct EtcdTimeout {
    /// The timeout, in milliseconds.
    pub election_ms: u64,
}

impl Payload for EtcdTimeout {
    fn in_words(&self) -> String {
        format!("election-timeout is {} ms", self.election_ms)
    }
}

/// The key of a member in the DCS, where Patroni writes the member's state.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct MemberKey {
    /// The member's role: `primary`, `replica`, ….
    pub role: String,
    /// The state of the member's PostgreSQL: `running`, `stopped`, ….
    pub state: String,
    /// PostgreSQL's timeline. `null` if the key does not contain it.
    pub timeline: Option<u32>,
    /// The state of the member's replication: `streaming`, `in archive recovery`, ….
    pub replication_state: Option<String>,
}

impl Payload for Option<MemberKey> {
    fn in_words(&self) -> String {
        self.as_ref().map_or_else(|| NOTHING.to_owned(), |key| format!("{}, {}", key.role, key.state))
    }
}

/// Whether etcd answers: `reachable`, or `unreachable: ` with the reason.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub enum EtcdState {
    /// etcd answers.
    Reachable,
    /// No endpoint of etcd answers. The text has the error of each endpoint.
    Unreachable(String),
}

const UNREACHABLE: &str = "unreachable: ";

impl From<String> for EtcdState {
    fn from(text: String) -> Self {
        match text.as_str() {
            "reachable" => Self::Reachable,
            other => Self::Unreachable(other.strip_prefix(UNREACHABLE).unwrap_or(other).to_owned()),
        }
    }
}

impl From<EtcdState> for String {
    fn from(state: EtcdState) -> Self {
        match state {
            EtcdState::Reachable => "reachable".to_owned(),
            EtcdState::Unreachable(why) => UNREACHABLE.to_owned() + &why,
        }
    }
}

impl Payload for EtcdState {
    const LANE: Option<&'static str> = Some("etcd (DCS)");

    fn shown(&self) -> Option<LaneState> {
        let state = if *self == Self::Reachable { State::Well } else { State::Bad };
        Some(LaneState::new(state, self.clone()))
    }
}
