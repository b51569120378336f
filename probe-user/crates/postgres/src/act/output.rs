//! Parses Patroni's answer from the output of `patronictl`.
//!
//! Each command prints the answer in its own format (`patroni/ctl.py`, the same from 3.0 to 4.1):
//!
//! | Command | Patroni agreed | Patroni refused |
//! |---|---|---|
//! | `switchover`, `failover` | `2026-01-02 03:04:05.67890 BODY` | `Switchover failed, details: STATUS, BODY` |
//! | `restart` | `Success: restart on member NAME` | `Failed: restart for member NAME, status code=STATUS, (BODY)` |
//! | `reinit` | `Success: reinitialize for member NAME` | `Failed: reinitialize for member NAME, status code=…` |
//! | `pause`, `resume` | `Success: cluster management is paused` | `Failed: pause cluster management status code=…` |
//!
//! If `patronictl` fails before it has asked Patroni (`Error: …`), there is no answer. If `switchover` and `failover`
//! cannot reach Patroni, they write the request to the DCS, say so, and exit before the request has taken effect.

const FALLING_BACK: &str = "using Patroni api, falling back to DCS";

/// Returns the status and the body of the answer, or `None` if the output contains none.
pub(super) fn parse_answer(stdout: &str) -> Option<(u16, String)> {
    let mut rest = stdout;
    while !rest.is_empty() {
        let (line, behind) = rest.split_once('\n').unwrap_or((rest, ""));
        // A refusal is always the last output, and may have several lines.
        if let Some(answer) = parse_refusal(rest.trim_end()).or_else(|| parse_success(line)) {
            return Some(answer);
        }
        rest = behind;
    }
    None
}

/// Returns whether `patronictl` wrote the request to the DCS because it could not reach Patroni.
pub(super) fn went_through_dcs(text: &str) -> bool {
    text.contains(FALLING_BACK)
}

/// Parses a refusal, which begins at the start of the text.
fn parse_refusal(text: &str) -> Option<(u16, String)> {
    for start in ["Switchover failed, details: ", "Failover failed, details: "] {
        if let Some((status, body)) = text.strip_prefix(start).and_then(|text| text.split_once(", ")) {
            return Some((status.parse().ok()?, body.trim().to_owned()));
        }
    }
    let failed = text.strip_prefix("Failed: ")?;
    if failed.starts_with("another restart is already scheduled") {
        return Some((409, failed.to_owned()));
    }
    let (status, body) = failed.split_once("status code=")?.1.split_once(", (")?;
    Some((status.parse().ok()?, body.strip_suffix(')').unwrap_or(body).trim().to_owned()))
}

/// Parses a line that reports success, or that Patroni has accepted a request.
fn parse_success(line: &str) -> Option<(u16, String)> {
    if let Some(done) = line.strip_prefix("Success: ") {
        return Some((if done.contains(" scheduled ") { 202 } else { 200 }, done.to_owned()));
    }
    if line.contains(" members didn't recognized pause state ") {
        return Some((200, line.to_owned()));
    }
    let body = after_timestamp(line).filter(|body| !body.contains(FALLING_BACK))?;
    Some((if body.ends_with(" scheduled") { 202 } else { 200 }, body.to_owned()))
}

/// Returns the text after a timestamp such as `2026-01-02 03:04:05.67890 `. Log lines have a comma before the fraction.
fn after_timestamp(line: &str) -> Option<&str> {
    let shape = |pattern: &str, text: &str| {
        text.len() == pattern.len()
            && text.bytes().zip(pattern.bytes()).all(|(byte, wanted)| match wanted {
                b'0' => byte.is_ascii_digit(),
                other => byte == other,
            })
    };
    let (day, rest) = line.split_once(' ')?;
    let (time, body) = rest.split_once(' ')?;
    let (clock, fraction) = time.split_once('.')?;
    let digits = !fraction.is_empty() && fraction.bytes().all(|byte| byte.is_ascii_digit());
    (shape("0000-00-00", day) && shape("00:00:00", clock) && digits).then_some(body)
}

#[cfg(test)]
mod tests {
    use std::{fs, path::Path};

    use super::*;

    /// The outputs of real versions, for every situation that a scenario can cause.
    #[test]
    fn the_output_of_real_versions_is_parsed() {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("src/act/outputs");
        let mut lines = Vec::new();
        for version in ["3.0.2", "4.1.5"] {
            let mut files: Vec<_> = fs::read_dir(folder.join(version))
                .expect("outputs")
                .flatten()
                .map(|file| file.path())
                .collect();
            files.sort();
            for file in files {
                let text = fs::read_to_string(&file).expect("an output");
                let name = file.file_stem().unwrap_or_default().to_string_lossy();
                lines.push(match parse_answer(&text) {
                    Some((status, body)) => format!("{version} {name}: {status} {body}"),
                    None => format!("{version} {name}: –"),
                });
            }
        }
        insta::assert_snapshot!(lines.join("\n"));
    }

    #[test]
    fn rare_outputs_are_parsed() {
        for (text, expected) in [
            ("Success: restart scheduled on member pg1\n", Some((202, "restart scheduled on member pg1"))),
            (
                "Failed: another restart is already scheduled on member pg1\n",
                Some((409, "another restart is already scheduled on member pg1")),
            ),
            ("Failed: pause cluster management status code=503, (no\nway)\n", Some((503, "no\nway"))),
            ("2026-11-23 00:13:19.76853 Switchover scheduled\n", Some((202, "Switchover scheduled"))),
            (
                "pg2 members didn't recognized pause state after 10 seconds\n",
                Some((200, "pg2 members didn't recognized pause state after 10 seconds")),
            ),
            ("2026-11-23 00:13:19.76 Could not switchover using Patroni api, falling back to DCS\n", None),
            ("2026-11-23 00:12:10,739 - WARNING - Retrying\n", None),
            ("Switchover failed, details: soon, x\n", None),
            ("Error: This cluster has no leader\n", None),
            ("", None),
        ] {
            let expected = expected.map(|(status, body): (u16, &str)| (status, body.to_owned()));
            assert_eq!(parse_answer(text), expected, "{text}");
        }
    }
}
