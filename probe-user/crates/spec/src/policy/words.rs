//! The words of a policy: how its choices are written.

use std::fmt;

use super::{Action, Direction, Flows, Peer, Protocol, ShapeKind, parse::Keyword};

/// Defines a choice among a few words. An optional key's choice ends with its default, a required one with the help text.
macro_rules! words {
    ($type:ident: $($word:literal => $variant:ident),+ $(; $unsaid:expr)?) => {
        impl $type {
            /// Every choice with its word.
            pub const WORDS: &'static [(&'static str, Self)] = &[$(($word, Self::$variant)),+];
        }

        impl fmt::Display for $type {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.pad(match self {
                    $(Self::$variant => $word),+
                })
            }
        }

        $(impl Keyword for $type {
            const WORDS: &'static [(&'static str, Self)] = Self::WORDS;
            const UNSAID: Result<Self, &'static str> = $unsaid;
        })?
    };
}

words!(Direction: "in" => In, "out" => Out, "both" => Both; Ok(Self::In));
words!(Protocol: "tcp" => Tcp, "udp" => Udp, "icmp" => Icmp, "other" => Other, "any" => Any; Ok(Self::Tcp));
words!(Flows: "all" => All, "new" => New, "established" => Established; Ok(Self::All));
words!(Action: "drop" => Drop, "reject" => Reject, "reset" => Reset, "duplicate" => Duplicate, "corrupt" => Corrupt,
    "delay" => Delay, "throttle" => Throttle; Err("say what happens to packets: action = \"drop\", \"reject\" or \"reset\""));
words!(ShapeKind: "split" => Split, "isolate" => Isolate, "majority" => Majority, "bridge" => Bridge, "ring" => Ring,
    "one-way" => OneWay, "edge" => Edge);

impl fmt::Display for Peer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Node(role) => role.fmt(f),
            Self::Prefix(prefix) if prefix.prefix_len() == prefix.max_prefix_len() => prefix.addr().fmt(f),
            Self::Prefix(prefix) => prefix.fmt(f),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{
        super::{Namer, Role},
        *,
    };

    #[test]
    fn the_schema_explains_every_action() {
        let schema = crate::policy::schema::policy();
        let text = schema["$defs"]["rule"]["properties"]["action"]["description"].to_string();
        for (word, _) in Action::WORDS {
            assert!(text.contains(&format!("`{word}`")), "`terms` says nothing about `{word}`: {text}");
        }
    }

    #[test]
    fn words_are_the_same_in_policies_and_in_json() {
        fn same<T: fmt::Display + serde::Serialize>(words: &[(&str, T)]) {
            for (word, choice) in words {
                assert_eq!(choice.to_string(), *word);
                assert_eq!(serde_json::json!(choice), serde_json::json!(word));
            }
        }
        same(Direction::WORDS);
        same(Protocol::WORDS);
        same(Flows::WORDS);
        same(Action::WORDS);
        for word in Role::words(Namer::Policy) {
            assert_eq!(Role::known(word, Namer::Policy).expect("a role").to_string(), word);
        }
    }
}
