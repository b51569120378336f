//! Why an application has not started, and the words for that.

use std::time::Duration;

use super::command::SUCCESS;
use netsplit_host::{JobEnd, NoResult};
use netsplit_protocol::agent::{RefusalReason, Refused};
use netsplit_spec::{
    application::{ApplicationOrder, ProbeBy},
    cluster::Target,
};

pub(super) enum NotStarted {
    CannotRun { key: &'static str, why: NoResult },
    SetupFailed(JobEnd),
    SetupLate(Duration),
    UrlTaken,
    StartEnded(JobEnd),
    NeverWorked(Duration),
}

impl NotStarted {
    /// `last_lines` are those of the command that is to blame.
    pub(super) fn refusal(
        &self,
        order: &ApplicationOrder,
        probe_error: Option<&str>,
        last_lines: &[String],
    ) -> Refused {
        let application = &order.application;
        let mut lines = vec![format!("the application `{}` {}", application.name, self.what())];
        if let Some(error) = probe_error {
            lines.push(format!("its last probe: {error}"));
        }
        let quoted = match self {
            _ if order.quotes_output => last_lines,
            Self::SetupFailed(JobEnd::Exit(exit)) | Self::StartEnded(JobEnd::Exit(exit)) => {
                exit.error_line(last_lines)
            }
            _ => &[],
        };
        if !quoted.is_empty() {
            lines.push("its last lines:".to_owned());
            lines.extend(quoted.iter().map(|line| format!("  {line}")));
        }
        if quoted.len() < last_lines.len() {
            lines.push("`--logs` would quote more of its output".to_owned());
        }
        lines.push(format!("fix: {} ({})", self.fix(order), application.file.display()));
        let reason = match self {
            Self::CannotRun { .. } => RefusalReason::Host,
            _ => RefusalReason::Request,
        };
        Refused::of(reason, lines.join("\n"))
    }

    fn what(&self) -> String {
        let how = |end: &JobEnd| match end {
            JobEnd::Exit(exit) => format!("ended with {exit}"),
            JobEnd::Unseen => "lost the shell that ran it".to_owned(),
        };
        match self {
            Self::CannotRun { key, why } => format!("did not start: `{key}` {why}"),
            Self::SetupFailed(end) => format!("did not start: `setup` {}", how(end)),
            Self::SetupLate(limit) => format!("did not start: `setup` {}", NoResult::Late(*limit)),
            Self::UrlTaken => "was not started: another program already answers at its `url`".to_owned(),
            Self::StartEnded(end) => format!("did not start: `start` {}", how(end)),
            Self::NeverWorked(limit) => {
                format!("fails without a fault: no probe succeeded within {} s", limit.as_secs_f64())
            }
        }
    }

    fn fix(&self, ApplicationOrder { application, place, .. }: &ApplicationOrder) -> String {
        let probe = if matches!(application.probe, Some(ProbeBy::Url(_))) { "url" } else { "probe" };
        match self {
            Self::CannotRun { .. } => format!("check that a shell can run on {place}, or change `from`"),
            Self::SetupFailed(_) => "correct `setup`; each run repeats it".to_owned(),
            Self::SetupLate(_) => {
                "move a command that keeps running to `start`, or raise `within`".to_owned()
            }
            Self::UrlTaken => {
                "end that program, choose another port, or remove `start` to probe that program".to_owned()
            }
            Self::StartEnded(SUCCESS) => "let `start` run the application in the foreground".to_owned(),
            Self::StartEnded(_) => "correct `start`".to_owned(),
            Self::NeverWorked(_) if application.start.is_some() => {
                format!(
                    "mend the application, or correct `{probe}`, or raise `within` if it needs longer to start"
                )
            }
            Self::NeverWorked(_) if *place == Target::Local => {
                format!("correct `{probe}`, start the application first, or add `start`")
            }
            Self::NeverWorked(_) => {
                format!(
                    "correct `{probe}`, or add `start`; the probe runs on {place}, which has its own localhost"
                )
            }
        }
    }
}
