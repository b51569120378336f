//! The picture with which a suite begins: a line for each test, with its outage on one scale, and with marks for its harm.

use maud::{Html, html};

use super::{
    document::Suite,
    run::SuiteRun,
    table::{decided_by, tone},
};
use crate::{
    Tone,
    document::{Block, Drawing, Text},
    page::shortened,
};
use netsplit_check::verdict::figures::{InWords, all_rows, rows};
use netsplit_history::{Accepted, FigureKind, Figures, Harm};
use netsplit_run::{
    map::lost_writes,
    suite::{ScenarioRecord, SuiteVerdict},
};

/// The widths of a title and of the longest bar on a terminal, in columns.
const TITLE_COLUMNS: usize = 64;
const BAR_COLUMNS: f64 = 16.0;

/// A scale that ends earlier would make a pause look like an outage.
const SHORTEST_SCALE_S: f64 = 10.0;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Mark {
    LostWrites,
    SplitBrain,
    OtherHarm,
}

impl Mark {
    const ALL: [Self; 3] = [Self::LostWrites, Self::SplitBrain, Self::OtherHarm];

    fn sign(self) -> Text {
        match self {
            Self::LostWrites => Text::from("✖").tone(Tone::Bad),
            Self::SplitBrain => Text::from("‼").tone(Tone::Bad),
            Self::OtherHarm => Text::from("▲").tone(Tone::Change),
        }
    }

    fn meaning(self) -> &'static str {
        match self {
            Self::LostWrites => "lost writes",
            Self::SplitBrain => "split brain",
            Self::OtherHarm => "other harm",
        }
    }

    fn is_in(self, figures: &Figures) -> bool {
        let mut harmful = all_rows(figures).filter(InWords::shows_harm).map(|row| row.kind);
        let is_split = |kind: FigureKind| kind.row().harm == Harm::SplitBrain;
        match self {
            Self::LostWrites => lost_writes(figures) > 0.0,
            Self::SplitBrain => harmful.any(is_split),
            Self::OtherHarm => harmful.any(|kind| kind != FigureKind::LostWrites && !is_split(kind)),
        }
    }
}

/// The worst of all runs of one test.
struct TestLine<'r> {
    test: &'r ScenarioRecord,
    outage_s: f64,
    outage: String,
    /// Whether the outage breaks its limit, or did not end by itself.
    needs_a_look: bool,
    marks: Vec<Mark>,
}

impl<'r> TestLine<'r> {
    fn new(suite: &Suite<'_>, test: &'r ScenarioRecord) -> Self {
        let runs: Vec<_> = suite.runs_of(test).flat_map(|run| &run.figures).collect();
        let seconds = |figures: &Figures| figures.outage.value.unwrap_or(-1.0);
        let longest = runs.iter().max_by(|one, other| seconds(one).total_cmp(&seconds(other)));
        Self {
            test,
            outage_s: longest.map_or(0.0, |figures| seconds(figures).max(0.0)),
            outage: longest.map_or_else(|| "–".to_owned(), |figures| rows(figures)[0].short()),
            needs_a_look: runs.iter().any(|run| run.outage.accepted == Accepted::No)
                || suite.runs_of(test).any(SuiteRun::needed_help),
            marks: Mark::ALL.into_iter().filter(|mark| runs.iter().any(|run| mark.is_in(run))).collect(),
        }
    }

    /// Returns its verdict, unless that is PASS.
    fn verdict(&self) -> Text {
        match self.test.verdict {
            SuiteVerdict::Pass => Text::default(),
            other => Text::from(other.to_string()).strong().tone(tone(other)),
        }
    }

    fn signs(&self) -> Text {
        Text::join(self.marks.iter().map(|mark| mark.sign()), " ")
    }
}

pub(super) fn picture(suite: &Suite<'_>) -> Option<Block> {
    let lines: Vec<_> = suite.result.scenarios.iter().map(|test| TestLine::new(suite, test)).collect();
    let scale_s = lines.iter().map(|line| line.outage_s).reduce(f64::max)?.max(SHORTEST_SCALE_S);
    let mut used = Mark::ALL.to_vec();
    used.retain(|mark| lines.iter().any(|line| line.marks.contains(mark)));
    let (on_page, in_terminal) = (on_page(&lines, &used, scale_s), in_terminal(&lines, &used, scale_s));
    Some(Block::Drawing(Drawing { on_page, in_terminal, in_markdown: Text::default() }))
}

fn on_page(lines: &[TestLine<'_>], used: &[Mark], scale_s: f64) -> Html {
    html! {
        figure.tests {
            ul.key aria-label="What the bars and marks mean" {
                li { span.outage-bar {} "clients could not write" }
                @if lines.iter().any(|line| line.needs_a_look) {
                    li { span.outage-bar.needs-a-look {} "too long, or not ended by the cluster" }
                }
                @for mark in used { li { (mark.sign()) " " (mark.meaning()) } }
            }
            ol { @for line in lines {
                @let meanings: Vec<_> = line.marks.iter().map(|mark| mark.meaning()).collect();
                li {
                    span title=(line.test.id) {
                        (line.verdict()) " " (Text::from(&line.test.title).link(decided_by(line.test)))
                    }
                    span.outage-bar.needs-a-look[line.needs_a_look]
                        style=(format!("width:{:.0}%", 100.0 * line.outage_s / scale_s)) {}
                    span.length { (line.outage) }
                    span title=(meanings.join(", ")) { (line.signs()) }
                }
            } }
        }
    }
}

#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "at most `BAR_COLUMNS`")]
fn in_terminal(lines: &[TestLine<'_>], used: &[Mark], scale_s: f64) -> Vec<Text> {
    let mut all = vec![Text::default()];
    for line in lines {
        let title = shortened(&line.test.title.replace('\n', " "), TITLE_COLUMNS);
        let mut bar = Text::from("█".repeat((BAR_COLUMNS * line.outage_s / scale_s).round() as usize));
        if line.needs_a_look {
            bar = bar.tone(Tone::Bad);
        }
        let start = Text::from(format!("  {title:<TITLE_COLUMNS$} {:>8}", line.outage));
        all.push(Text::join([start, bar, line.signs(), line.verdict()], " "));
    }
    let marks = used.iter().map(|mark| mark.sign() + " " + mark.meaning());
    all.push(
        Text::from("  ")
            + Text::join([Text::from("█ clients could not write")].into_iter().chain(marks), ", "),
    );
    all
}
