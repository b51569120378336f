//! `--logs` and `--no-logs`.

use netsplit_run::runner::Logs;

/// What a record keeps of logs and of output.
#[derive(Clone, Copy, Debug, clap::Args)]
pub(super) struct LogArgs {
    /// Also record logs of an unknown format, and the output of applications and commands. They can have your data. In a lab, this is the default.
    #[arg(long, conflicts_with = "no_logs")]
    logs: bool,
    /// Record no line of any log. Reports then quote none, and expectations about a log are not checked.
    #[arg(long)]
    no_logs: bool,
}

impl LogArgs {
    pub(super) fn choice(self) -> Logs {
        if self.no_logs {
            Logs::None
        } else if self.logs {
            Logs::All
        } else {
            Logs::Known
        }
    }
}
