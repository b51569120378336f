//! Prints lines on stderr, and on a terminal a progress bar below them.

use std::{
    io::{self, IsTerminal},
    path::Path,
    time::Duration,
};

use indicatif::{ProgressBar, ProgressStyle};

use crate::cli::output::{colors, painted, say, shown};
use netsplit_base::clock::BootInstant;
use netsplit_history::Transition;
use netsplit_report::{Line, Paint, Tone, is_main, line_of, signed};
use netsplit_run::runner::{RunListener, RunNotice};
use netsplit_scenario::Scenario;
use netsplit_spec::system::SystemKind;

/// The output on stderr.
pub(in crate::cli) struct ProgressOutput {
    /// `None` if stderr is not a terminal.
    bar: Option<ProgressBar>,
}

impl ProgressOutput {
    /// Starts the output. `template` is the bar's layout, and `length` its end value.
    pub(in crate::cli) fn begin(template: &str, length: Option<u64>) -> Self {
        let bar = io::stderr().is_terminal().then(|| {
            let style =
                ProgressStyle::with_template(template).unwrap_or_else(|_| ProgressStyle::default_spinner());
            let bar = length.map_or_else(ProgressBar::new_spinner, ProgressBar::new).with_style(style);
            bar.enable_steady_tick(Duration::from_millis(120));
            bar
        });
        Self { bar }
    }

    /// Prints a permanent line.
    pub(in crate::cli) fn say(&self, text: &str) {
        match &self.bar {
            Some(bar) => bar.println(shown(text)),
            None => say(text),
        }
    }

    /// Prints the warnings of a run that has ended, below its line.
    pub(in crate::cli) fn say_warnings(&self, run: Option<&netsplit_check::verdict::RunResult>) {
        for sentence in
            netsplit_report::warnings_in_words(run.iter().flat_map(|run| run.assessment().warnings()))
        {
            self.say(&format!("    {sentence}"));
        }
    }

    /// Prints a permanent line, with colors on a terminal.
    pub(in crate::cli) fn say_painted(&self, draw: impl Fn(Paint) -> String) {
        match &self.bar {
            Some(bar) => bar.println(painted(colors(&io::stderr()), draw)),
            None => say(&draw(Paint::Plain)),
        }
    }

    /// Prints a change in the cluster, with the time since `zero`. A change has no time as long as that is not known.
    pub(super) fn say_change(
        &self,
        indent: &str,
        zero: Option<BootInstant>,
        kind: SystemKind,
        transition: &Transition,
    ) {
        let Line { tone, subject, text, .. } = line_of(kind, transition);
        let at = zero.map_or_default(|zero| signed(transition.at.seconds_after(zero)) + " s");
        self.say_painted(|paint| {
            let (symbol, text) = (paint.tone(tone.symbol(), tone), paint.tone(&text, tone));
            format!("{indent}{at:>10}  {symbol} {subject}  {text}")
        });
    }

    /// Sets the text of the bar, if there is one.
    pub(in crate::cli) fn message(&self, text: &str) {
        if let Some(bar) = &self.bar {
            bar.set_message(shown(text));
        }
    }

    pub(in crate::cli) fn bar(&self) -> Option<&ProgressBar> {
        self.bar.as_ref()
    }
}

impl Drop for ProgressOutput {
    /// Removes the bar and keeps the printed lines.
    fn drop(&mut self) {
        if let Some(bar) = &self.bar {
            bar.finish_and_clear();
        }
    }
}

/// The main changes of a run, printed as they happen. On a terminal, the current step is below them.
pub(super) struct RunProgress {
    zero: Option<BootInstant>,
    kind: SystemKind,
    /// Whether it prints every change.
    verbose: bool,
    output: ProgressOutput,
}

impl RunProgress {
    pub(super) fn begin(scenario: &Scenario, kind: SystemKind, directory: &Path, verbose: bool) -> Self {
        let output = ProgressOutput::begin("{spinner} {elapsed:>4} {wide_msg}", None);
        output.say(&format!("{}: {}", scenario.id, scenario.title));
        for line in
            scenario.description.iter().filter(|_| verbose).flat_map(|description| description.lines())
        {
            output.say(&format!("  {}", line.trim()));
        }
        output.say(&format!("  recorded in {}", directory.display()));
        Self { zero: None, kind, verbose, output }
    }
}

impl RunListener for RunProgress {
    fn zero(&mut self, at: BootInstant) {
        self.zero = Some(at);
    }

    fn notice(&mut self, notice: RunNotice<'_>) {
        match notice {
            RunNotice::Phase(phase) | RunNotice::Waiting(phase) => {
                if self.output.bar().is_some() {
                    self.output.message(phase);
                } else {
                    self.output.say(&format!("{:10}  {} {phase}", "", Tone::Step.symbol()));
                }
            }
            RunNotice::Change(transition) if self.verbose || is_main(transition) => {
                self.output.say_change("", self.zero, self.kind, transition);
            }
            RunNotice::Unknown(what) => {
                self.output.say_painted(|paint| paint.tone(&format!("not measured: {what}"), Tone::Change));
            }
            RunNotice::Change(_) | RunNotice::Tick => {}
        }
    }
}
