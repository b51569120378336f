//! Asks an application once whether it works.

use std::{
    io,
    time::{Duration, Instant},
};

use reqwest::{Client, ClientBuilder, Response, header::LOCATION};

use super::{
    command::{Running, SUCCESS},
    output::shortened,
};
use crate::observe::{timeout, tls_error};
use netsplit_base::errors::chain;
use netsplit_host::{JobEnd, JobShell};
use netsplit_spec::application::{ProbeBy, says_read_only};

/// An answer that is later than this counts as none.
const LATE: Duration = Duration::from_secs(10);

/// The longest quotation in an error, in characters.
const LONGEST_QUOTE: usize = 200;

/// How many bytes of a body are kept.
const MOST_BODY: usize = 1 << 20;

/// The fix for a certificate that the probe does not accept.
const UNVERIFIED: &str = "use a host that the certificate names, and name its authority as `cacert` in [tls] or in the variable \
    SSL_CERT_FILE; `insecure = true` in [tls] accepts every certificate";

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    Works,
    /// It has answered with an error.
    Fails(String),
    NoAnswer(String),
    /// netsplit could not ask.
    OwnTrouble(String),
}

pub(super) struct Probe {
    pub(super) by: ProbeBy,
    pub(super) limit: Duration,
    shell: JobShell,
    client: Client,
    /// Whether an error may have the body of an answer.
    quotes_output: bool,
}

impl Probe {
    pub(super) fn new(
        by: ProbeBy,
        limit: Duration,
        shell: JobShell,
        http: ClientBuilder,
        quotes_output: bool,
    ) -> reqwest::Result<Self> {
        let http = http.pool_max_idle_per_host(0).user_agent("netsplit");
        Ok(Self { by, limit, shell, client: http.build()?, quotes_output })
    }

    pub(super) fn period(&self) -> Duration {
        match self.by {
            ProbeBy::Url(_) => Duration::from_millis(200),
            ProbeBy::Command(_) => Duration::from_millis(250),
        }
    }

    /// Returns how long netsplit waits for an answer that is already late.
    pub(super) fn longest(&self) -> Duration {
        self.limit + LATE
    }

    pub(super) async fn ask(&self) -> Outcome {
        self.ask_within(self.limit).await
    }

    pub(super) async fn ask_within(&self, limit: Duration) -> Outcome {
        match &self.by {
            ProbeBy::Url(url) => self.get(url, limit).await,
            ProbeBy::Command(text) => self.run(text, limit).await,
        }
    }

    pub(super) fn late(limit: Duration) -> String {
        format!("no answer within {} s", (limit.as_secs_f64() * 100.0).round() / 100.0)
    }

    async fn get(&self, url: &str, limit: Duration) -> Outcome {
        let began = Instant::now();
        let mut response = match timeout(limit, self.client.get(url).send()).await {
            Ok(Ok(response)) => response,
            Ok(Err(error)) => return without_response(&error.without_url()),
            Err(_) => return Outcome::NoAnswer(Self::late(limit)),
        };
        let mut body = Vec::new();
        let read = timeout(limit.saturating_sub(began.elapsed()), read_body(&mut response, &mut body)).await;
        let status = response.status();
        if status.is_success() {
            return match read {
                Ok(Ok(())) => Outcome::Works,
                Ok(Err(_)) => Outcome::Fails(format!("status {}, but the body broke off", status.as_u16())),
                Err(_) => Outcome::NoAnswer(Self::late(limit)),
            };
        }
        let body = String::from_utf8_lossy(&body);
        let words = match response.headers().get(LOCATION) {
            // The advice depends on this fact.
            _ if !self.quotes_output && says_read_only(&body) => "the answer says `read-only`".to_owned(),
            _ if !self.quotes_output => status.canonical_reason().unwrap_or("an error").to_owned(),
            Some(target) if status.is_redirection() => {
                format!("a redirect to {}", String::from_utf8_lossy(target.as_bytes()))
            }
            _ if body.trim().is_empty() => status.canonical_reason().unwrap_or("no body").to_owned(),
            _ => body.split_whitespace().take(LONGEST_QUOTE).collect::<Vec<_>>().join(" "),
        };
        Outcome::Fails(format!("status {}: {}", status.as_u16(), shortened(&words, LONGEST_QUOTE)))
    }

    async fn run(&self, text: &str, limit: Duration) -> Outcome {
        let command = match Running::start(&self.shell, text, None).await {
            Ok(command) => command,
            Err(why) => return Outcome::OwnTrouble(format!("the command {why}")),
        };
        let outcome = match timeout(limit, command.shell_ended()).await {
            Ok(SUCCESS) => Outcome::Works,
            Ok(JobEnd::Exit(exit)) => Outcome::Fails(match command.output.last_lines().await.last() {
                Some(line) => format!("{} ({exit})", shortened(line, LONGEST_QUOTE)),
                None => exit.to_string(),
            }),
            Ok(JobEnd::Unseen) => Outcome::OwnTrouble("netsplit's shell ended before the command".to_owned()),
            Err(_) => Outcome::NoAnswer(Self::late(limit)),
        };
        command.kill();
        outcome
    }
}

/// Reads a body to its end, and keeps its beginning.
async fn read_body(response: &mut Response, kept: &mut Vec<u8>) -> reqwest::Result<()> {
    while let Some(chunk) = response.chunk().await? {
        if kept.len() < MOST_BODY {
            kept.extend_from_slice(&chunk);
        }
    }
    Ok(())
}

fn without_response(error: &reqwest::Error) -> Outcome {
    let cause = chain(error).last().map_or_default(ToString::to_string);
    let words = shortened(cause.split(" (os error").next().unwrap_or_default(), LONGEST_QUOTE);
    if let Some(rustls::Error::InvalidCertificate(_)) = tls_error(error) {
        return Outcome::NoAnswer(format!("{words}; {UNVERIFIED}"));
    }
    match chain(error).find_map(|cause| cause.downcast_ref::<io::Error>()?.raw_os_error()) {
        Some(libc::EMFILE | libc::ENFILE | libc::ENOMEM) => Outcome::OwnTrouble(words),
        _ => Outcome::NoAnswer(words),
    }
}
