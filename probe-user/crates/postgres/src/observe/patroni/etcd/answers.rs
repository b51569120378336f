//! Reads the answers of etcd's v3 JSON gateway, and the frames of a watch.
//!
//! Keys and values are base64, 64-bit numbers are strings (the JSON mapping of proto3), and fields with their
//! default value are left out.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde::{Deserialize, Deserializer, de::Error as _};

/// The most bytes of an unfinished frame that are kept. Patroni's values have some hundred bytes.
const LONGEST_FRAME: usize = 4 * 1024 * 1024;

/// The unfinished part of a stream of frames. A chunk may contain several frames, or a part of one.
#[derive(Debug, Default)]
pub(super) struct Frames {
    pending: Vec<u8>,
}

impl Frames {
    pub(super) fn split(&mut self, chunk: &[u8]) -> Result<Vec<Frame>, serde_json::Error> {
        self.pending.extend_from_slice(chunk);
        let mut stream = serde_json::Deserializer::from_slice(&self.pending).into_iter();
        let (mut frames, mut whole) = (Vec::new(), 0);
        while let Some(frame) = stream.next() {
            match frame {
                Ok(frame) => frames.push(frame),
                Err(error) if error.is_eof() && self.pending.len() < LONGEST_FRAME => break,
                Err(error) => return Err(error),
            }
            whole = stream.byte_offset();
        }
        self.pending.drain(..whole);
        Ok(frames)
    }
}

/// The answer to a range request.
#[derive(Clone, Debug, Deserialize)]
pub(super) struct Range {
    pub(super) header: Header,
    #[serde(default)]
    pub(super) kvs: Vec<KeyValue>,
}

#[derive(Clone, Debug, Deserialize)]
pub(super) struct Header {
    #[serde(deserialize_with = "number")]
    pub(super) revision: i64,
    #[serde(default, deserialize_with = "number")]
    pub(super) raft_term: i64,
}

/// One frame of a watch: a result, or the reason for its end.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Frame {
    Result(WatchAnswer),
    Error(WatchError),
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct WatchAnswer {
    pub(super) canceled: bool,
    pub(super) cancel_reason: String,
    /// Above zero if etcd has already compacted the revisions that the watch asked for.
    #[serde(deserialize_with = "number")]
    pub(super) compact_revision: i64,
    pub(super) events: Vec<WatchEvent>,
}

#[derive(Clone, Debug, Deserialize)]
pub(super) struct WatchError {
    #[serde(default)]
    pub(super) message: String,
}

#[derive(Clone, Debug, Deserialize)]
pub(super) struct WatchEvent {
    #[serde(default, rename = "type")]
    pub(super) what: WatchEventType,
    pub(super) kv: KeyValue,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub(super) enum WatchEventType {
    #[default]
    Put,
    Delete,
}

#[derive(Clone, Debug, Deserialize)]
pub(super) struct KeyValue {
    #[serde(deserialize_with = "text")]
    pub(super) key: String,
    #[serde(default, deserialize_with = "text")]
    pub(super) value: String,
    #[serde(default, deserialize_with = "number")]
    pub(super) mod_revision: i64,
    /// The key's lease, or 0 if it has none.
    #[serde(default, deserialize_with = "number")]
    pub(super) lease: i64,
}

#[derive(Clone, Debug, Deserialize)]
pub(super) struct MemberList {
    #[serde(default)]
    pub(super) members: Vec<EtcdMember>,
}

/// A member of etcd.
#[derive(Clone, Debug, Deserialize)]
pub(crate) struct EtcdMember {
    /// Its name; empty until it has started.
    #[serde(default)]
    pub(crate) name: String,
    /// Its URLs for clients, as it advertises them.
    #[serde(default, rename = "clientURLs")]
    pub(crate) urls: Vec<String>,
    #[serde(default, rename = "peerURLs")]
    pub(crate) peer_urls: Vec<String>,
    /// A learner has no vote.
    #[serde(default, rename = "isLearner")]
    pub(crate) is_learner: bool,
}

/// The remaining time of a lease, in seconds.
#[derive(Clone, Debug, Deserialize)]
pub(super) struct LeaseAnswer {
    /// -1 if the lease has ended.
    #[serde(default, rename = "TTL", deserialize_with = "number")]
    pub(super) left: i64,
    #[serde(default, rename = "grantedTTL", deserialize_with = "number")]
    pub(super) granted: i64,
}

fn number<'de, D: Deserializer<'de>>(deserializer: D) -> Result<i64, D::Error> {
    #[derive(Deserialize)]
    #[serde(untagged)]
    enum Number {
        Text(String),
        Plain(i64),
    }
    match Number::deserialize(deserializer)? {
        Number::Text(text) => text.parse().map_err(D::Error::custom),
        Number::Plain(number) => Ok(number),
    }
}

fn text<'de, D: Deserializer<'de>>(deserializer: D) -> Result<String, D::Error> {
    let bytes = STANDARD.decode(String::deserialize(deserializer)?).map_err(D::Error::custom)?;
    // Patroni writes UTF-8. Another program's key in another encoding must not end the watch.
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const STREAM: &str = concat!(
        r#"{"result":{"header":{"cluster_id":"14841639068965178418","member_id":"10276657743932975437","#,
        r#""revision":"4","raft_term":"2"},"created":true}}"#,
        "\n",
        r#"{"result":{"header":{"revision":"5"},"events":[{"kv":{"key":"L3NlcnZpY2UvbGFiL2xlYWRlcg==","#,
        r#""create_revision":"5","mod_revision":"5","version":"1","value":"cGcx","lease":"7587"}}]}}"#,
        "\n",
        r#"{"result":{"header":{"revision":"6"},"events":[{"type":"DELETE","kv":{"#,
        r#""key":"L3NlcnZpY2UvbGFiL2xlYWRlcg==","mod_revision":"6"}}]}}"#,
        "\n",
        r#"{"result":{"header":{"revision":"7"},"canceled":true,"compact_revision":"7"}}"#,
        "\n",
        r#"{"error":{"grpc_code":14,"http_code":503,"message":"transport is closing"}}"#,
        "\n",
    );

    fn in_short(frames: &[Frame]) -> Vec<String> {
        let event = |event: &WatchEvent| {
            format!("{:?} {}={}@{}", event.what, event.kv.key, event.kv.value, event.kv.mod_revision)
        };
        frames
            .iter()
            .map(|frame| match frame {
                Frame::Error(error) => error.message.clone(),
                Frame::Result(answer) if answer.canceled => format!("compacted {}", answer.compact_revision),
                Frame::Result(answer) => answer.events.iter().map(event).collect(),
            })
            .collect()
    }

    const EXPECTED: [&str; 5] = [
        "",
        "Put /service/lab/leader=pg1@5",
        "Delete /service/lab/leader=@6",
        "compacted 7",
        "transport is closing",
    ];

    #[test]
    fn several_frames_in_one_chunk() {
        assert_eq!(in_short(&Frames::default().split(STREAM.as_bytes()).unwrap()), EXPECTED);
    }

    #[test]
    fn an_answer_that_is_not_json_is_an_error() {
        assert!(Frames::default().split(b"404 page not found").is_err());
    }

    proptest! {
        #[test]
        fn frames_do_not_depend_on_the_chunks(cuts in proptest::collection::vec(0..STREAM.len(), 0..20)) {
            let mut cuts = cuts;
            cuts.extend([0, STREAM.len()]);
            cuts.sort_unstable();
            let mut frames = Frames::default();
            let mut seen = Vec::new();
            for pair in cuts.windows(2) {
                seen.extend(frames.split(&STREAM.as_bytes()[pair[0]..pair[1]]).unwrap());
            }
            prop_assert_eq!(in_short(&seen), EXPECTED);
        }
    }

    #[test]
    fn a_range_of_keys_can_be_empty() {
        let range: Range = serde_json::from_str(
            r#"{"header":{"revision":"12"},"kvs":[{"key":"YQ==","value":"Yg==","mod_revision":"3"}],"count":"1"}"#,
        )
        .unwrap();
        assert_eq!(
            (range.header.revision, range.kvs[0].key.as_str(), range.kvs[0].value.as_str()),
            (12, "a", "b")
        );
        assert!(serde_json::from_str::<Range>(r#"{"header":{"revision":"1"}}"#).unwrap().kvs.is_empty());
        assert!(serde_json::from_str::<Range>(r#"{"error":"etcdserver: request timed out"}"#).is_err());
    }
}
