//! Judges what clippy says about the eBPF programs, which only the BPF target compiles.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::failure::Failure;

/// The number of findings that are older than this check, by file and lint.
type Older = BTreeMap<String, BTreeMap<String, usize>>;

/// Fails if cargo's messages, in JSON, have a new finding.
pub(crate) fn judge(messages: &str) -> Result<(), Failure> {
    let older = toml::from_str(include_str!("ebpf-older.toml"))
        .map_err(|error| Failure::Failed(format!("cannot read ebpf-older.toml: {error}")))?;
    let new = new_findings(messages, &older);
    if new.is_empty() {
        return Ok(());
    }
    Err(Failure::Failed(format!("clippy has findings in the eBPF programs\n\n{}", new.concat())))
}

/// If a file has more findings of a lint than before, any of them can be the new one. So it returns all of those.
fn new_findings(messages: &str, older: &Older) -> Vec<String> {
    let lines: Vec<Value> = messages.lines().filter_map(|line| line.parse().ok()).collect();
    let mut found = BTreeMap::<_, Vec<_>>::new();
    for message in lines.iter().map(|line| &line["message"]) {
        let Some(file) = message["spans"][0]["file_name"].as_str() else { continue };
        let lint = message["code"]["code"].as_str().unwrap_or_default().trim_start_matches("clippy::");
        found.entry((file, lint)).or_default().push(message["rendered"].as_str().unwrap_or_default());
    }
    let mut new = Vec::new();
    for ((file, lint), texts) in found {
        let allowed = older.get(file).and_then(|lints| lints.get(lint)).copied().unwrap_or(0);
        if texts.len() > allowed {
            new.push(format!("{file}: {} new of {}\n{}", texts.len() - allowed, texts.len(), texts.concat()));
        }
    }
    new
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_older_finding_hides_no_other() {
        let finding = |file: &str, text: &str| {
            json!({"message": {"spans": [{"file_name": file}], "code": {"code": "cast"}, "rendered": text}})
                .to_string()
        };
        let older = toml::from_str("'a.rs'.cast = 1").unwrap();
        let messages = [finding("a.rs", "x"), "{}".into(), finding("a.rs", "y"), finding("b.rs", "z")];
        assert_eq!(new_findings(&messages[..2].join("\n"), &older), [""; 0]);
        assert_eq!(
            new_findings(&messages.join("\n"), &older),
            ["a.rs: 1 new of 2\nxy", "b.rs: 1 new of 1\nz"]
        );
    }
}
