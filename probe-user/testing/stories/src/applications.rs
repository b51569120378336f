//! The application `shop` in a made-up record.

use crate::Story;
use netsplit_protocol::events::{AppCommand, AppEnded, AppExit, AppLine, AppPlan, AppProbe, Source};
use netsplit_spec::cluster::Target;

const SHOP: &str = "shop";

impl Story {
    pub fn application(self) -> Self {
        let probe = Some("http://localhost:8080/".to_owned());
        let plan = AppPlan {
            application: SHOP.to_owned(),
            argument: "shop.toml".to_owned(),
            from: Target::Local,
            probe,
            timeout_ms: 2000,
            within_ms: Some(10_000),
        };
        self.tell(-9.0, "", Source::Scenario, plan)
    }

    /// Adds a probe every half second.
    pub fn probing(mut self, from: f64, to: f64, error: Option<&str>) -> Self {
        let mut at = from;
        while at < to {
            let probe =
                AppProbe { application: SHOP.to_owned(), took_ms: 10, error: error.map(str::to_owned) };
            self = self.tell(at, "", Source::Client, probe);
            at += 0.5;
        }
        self
    }

    pub fn printed(self, at: f64, text: &str) -> Self {
        let line = AppLine {
            application: SHOP.to_owned(),
            command: AppCommand::Start,
            text: text.to_owned(),
            left_out: 0,
            unquoted: None,
        };
        self.tell(at, "", Source::Log, line)
    }

    pub fn exited(self, at: f64, command: AppCommand) -> Self {
        let last_lines = vec!["aborted".to_owned()];
        self.tell(
            at,
            "",
            Source::Client,
            AppEnded { application: SHOP.to_owned(), command, exit: AppExit::Code(2), last_lines },
        )
    }
}
