//! Prints changes as lines, if stdout is not a terminal.

use std::{collections::VecDeque, io};

use clap::ValueEnum;
use jiff::Timestamp;
use miette::{IntoDiagnostic, WrapErr};
use rustix::{
    event::{PollFd, PollFlags, Timespec, poll},
    io::Errno,
};
use schemars::JsonSchema;
use serde::Serialize;

use super::{
    Ending,
    feed::{Feed, now},
};
use crate::cli::{interrupt::Interrupt, output::say};
use netsplit_base::visible::visible;
use netsplit_history::Transition;
use netsplit_report::{
    Line, line_of,
    screen::{ClusterState, CutRow, Now, ScreenLook},
};

/// The longest delay in handling a signal or new events.
const TICK: Timespec = Timespec { tv_sec: 0, tv_nsec: 100_000_000 };

/// The largest number of lines that wait for a slow reader.
const WAITING: usize = 10_000;

/// How changes are printed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(super) enum Format {
    /// For people: a screen on a terminal, lines elsewhere.
    #[default]
    Table,
    /// For programs: one JSON object on each line, also on a terminal.
    Json,
}

/// A change in the cluster: one line of `watch --format json`.
#[derive(JsonSchema, Serialize)]
pub(in crate::cli) struct ChangeLine<'a> {
    /// The version of this format: `netsplit/change/1`.
    schema: &'static str,
    /// The date and time of the change, in the format of RFC 3339.
    #[schemars(with = "String", extend("format" = "date-time"))]
    wall: Timestamp,
    #[serde(flatten)]
    transition: &'a Transition,
    /// The change in words.
    text: String,
}

/// Prints changes until the reader goes away, a signal comes, or the watch is over.
pub(super) fn print(
    feed: &mut Feed,
    look: ScreenLook,
    format: Format,
    interrupt: &Interrupt,
    is_over: &mut dyn FnMut() -> bool,
) -> miette::Result<Ending> {
    let mut outlet = Outlet::default();
    let (mut begun, mut unenforced) = (false, Vec::new());
    loop {
        if interrupt.came() {
            return Ok(Ending::Interrupted);
        }
        let now = now();
        for transition in feed.take_in(&now) {
            let line = line_of(feed.seen.cluster().kind(), &transition);
            outlet.put(&match format {
                Format::Table => text(&transition, &line, look, &now),
                Format::Json => json(&transition, line, &now)?,
            });
        }
        if !begun && !feed.seen.is_first_look(now.boot) {
            begun = true;
            say(&look.words(&beginning(&feed.seen)));
        }
        let said = std::mem::replace(&mut unenforced, feed.seen.unenforced());
        unenforced.iter().filter(|place| !said.contains(place)).for_each(|place| say(&look.words(place)));
        let queued = outlet.waiting.len();
        let flowing = outlet.flow().into_diagnostic().wrap_err("changes cannot be printed");
        // The last lines are written, unless the reader takes no more.
        let has_written = outlet.waiting.len() < queued;
        if flowing? == Flow::Closed || !has_written && is_over() {
            return Ok(Ending::Over);
        }
    }
}

/// Describes the state at the start, because no change reports it.
fn beginning(seen: &ClusterState) -> String {
    let no_roles = seen.cluster().why_no_roles();
    let leader = match (seen.leader(), no_roles) {
        (_, Some(why)) => format!("who leads is unknown, because {why}"),
        _ if let Some(peers) = seen.peers() => format!("the peers are {peers}"),
        (Some(Some(holder)), _) => format!("{holder} leads"),
        (Some(None), _) => "no node leads".to_owned(),
        _ => "who leads is unknown".to_owned(),
    };
    let state = match seen.lacks().join("; ") {
        lacks if !lacks.is_empty() => lacks,
        _ if no_roles.is_some() => "cuts are shown".to_owned(),
        _ => "healthy".to_owned(),
    };
    let unknown = seen
        .cut_rows()
        .into_iter()
        .filter_map(|row| if let CutRow::Unknown(why) = row { Some(why) } else { None });
    let mut all: Vec<_> = [leader, state].into_iter().chain(unknown).collect();
    all.dedup();
    format!("watching {}: {}", seen.cluster().names().join(", "), all.join("; "))
}

fn text(transition: &Transition, line: &Line, look: ScreenLook, now: &Now) -> String {
    let time = now.wall_of(transition.at).timestamp().strftime("%Y-%m-%dT%H:%M:%S%.3fZ");
    let sign = look.tone_sign(line.tone);
    look.words(&format!("{time} {sign} {:8} {}", line.subject, line.text)).into_owned() + "\n"
}

fn json(transition: &Transition, line: Line, now: &Now) -> miette::Result<String> {
    let line = ChangeLine {
        schema: "netsplit/change/1",
        wall: now.wall_of(transition.at).timestamp(),
        transition,
        text: line.text,
    };
    Ok(serde_json::to_string(&line).into_diagnostic()? + "\n")
}

/// Whether the reader still has the pipe open.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Flow {
    Open,
    Closed,
}

/// Lines that wait to be written to stdout. If the reader is too slow, the oldest lines are dropped, so that the watch goes on.
#[derive(Debug, Default)]
struct Outlet {
    waiting: VecDeque<String>,
    /// How many bytes of the first line are written.
    written: usize,
}

impl Outlet {
    fn put(&mut self, line: &str) {
        if self.waiting.len() == WAITING {
            // Do not remove the first line, because a part of it may be written.
            self.waiting.remove(1);
            tracing::warn!("the changes are not read, and the oldest were dropped");
        }
        self.waiting.push_back(visible(line).into_owned());
    }

    /// Waits a moment, or until stdout accepts data, and writes the next lines.
    fn flow(&mut self) -> io::Result<Flow> {
        let stdout = io::stdout();
        // The kernel reports a closed pipe even if no event is requested.
        let wanted = if self.waiting.is_empty() { PollFlags::empty() } else { PollFlags::OUT };
        let mut fds = [PollFd::new(&stdout, wanted)];
        match poll(&mut fds, Some(&TICK)) {
            Err(Errno::INTR) => return Ok(Flow::Open),
            polled => polled?,
        };
        let state = fds[0].revents();
        if state.intersects(PollFlags::ERR | PollFlags::HUP | PollFlags::NVAL) {
            return Ok(Flow::Closed);
        }
        if !state.contains(PollFlags::OUT) {
            return Ok(Flow::Open);
        }
        let Some(first) = self.waiting.front() else { return Ok(Flow::Open) };
        match rustix::io::write(&stdout, &first.as_bytes()[self.written..]) {
            Ok(count) => self.written += count,
            Err(Errno::PIPE) => return Ok(Flow::Closed),
            Err(Errno::INTR | Errno::AGAIN) => {}
            Err(error) => return Err(error.into()),
        }
        if self.written == first.len() {
            self.waiting.pop_front();
            self.written = 0;
        }
        Ok(Flow::Open)
    }
}
