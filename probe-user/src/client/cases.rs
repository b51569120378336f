//! Chooses the faults from the turns of the run without a fault.

use std::num::NonZeroUsize;

use clap::ValueEnum;

use super::{
    job::{Action, Fault, Job, Moment, Seen, UnderFault},
    turns::{Answer, Turn},
};

/// The cases that the user wants.
#[derive(Debug, clap::Args)]
#[command(next_help_heading = "Cases")]
pub(crate) struct Choice {
    /// Only these moments [default: all]
    #[arg(long, value_enum, value_delimiter = ',', conflicts_with = "after")]
    moment: Vec<Moment>,
    /// Only these actions [default: all]
    #[arg(long, value_enum, value_delimiter = ',')]
    action: Vec<Action>,
    /// Cut in every turn, also in the TLS handshake and the login. A turn is a request with its answer, and takes six runs
    #[arg(long, conflicts_with_all = ["after", "turn"])]
    every_turn: bool,
    /// Cut in this turn, counted from 1 [default: the last whose answer the program waits for]
    #[arg(long, value_name = "N", conflicts_with = "after")]
    turn: Option<NonZeroUsize>,
}

/// A fault, with the number of its turn.
#[derive(Debug)]
pub(crate) struct Planned {
    pub(super) fault: Fault,
    pub(super) turn: Option<usize>,
    /// Whether the turn is meant as the last one, whichever number that has in another run.
    is_last: bool,
}

fn has(turn: &Turn, moment: Moment) -> bool {
    if moment == Moment::Send { turn.request > 0 } else { turn.answer == Answer::Awaited }
}

impl Choice {
    /// Returns the cases row by row, or why there are none.
    pub(crate) fn cases(&self, job: &Job, baseline: &Seen, is_service: bool) -> Result<Vec<Planned>, String> {
        let turns = &baseline.turns;
        if let Some(turn) = self.turn.filter(|turn| turn.get() > turns.len()) {
            return Err(format!("the command has no turn {turn}: it has {}", turns.len()));
        }
        let last = |moment| turns.iter().rposition(|turn| has(turn, moment));
        let is_chosen = |&(moment, index): &(Moment, usize)| {
            let one = || self.turn.map(|turn| turn.get() - 1).or_else(|| last(moment));
            has(&turns[index], moment) && (self.every_turn || one() == Some(index))
        };
        let mut rows = vec![(if is_service { Moment::Running } else { Moment::Connect }, None)];
        if !is_service {
            let all = (0..turns.len()).flat_map(|index| [(Moment::Send, index), (Moment::Wait, index)]);
            rows.extend(all.filter(is_chosen).map(|(moment, index)| (moment, Some(index))));
        }
        rows.retain(|(moment, _)| {
            is_among(moment, &self.moment) && !(job.only_open && *moment == Moment::Connect)
        });
        if rows.is_empty() {
            let why = "`send` needs a request, `wait` needs an answer, and `--only-open` has no `connect`";
            return Err(format!("the command has none of these moments: {why}"));
        }
        let of_row = |(moment, index): (Moment, Option<usize>)| {
            let actions = Action::value_variants().iter().filter(|it| is_among(*it, &self.action));
            actions.map(move |&action| Planned {
                fault: Fault { moment, action, turn: index.map(|it| turns[it].clone()), is_repeated: false },
                turn: index.map(|index| index + 1),
                is_last: index == last(moment),
            })
        };
        Ok(rows.into_iter().flat_map(of_row).collect())
    }
}

fn is_among<T: PartialEq>(one: &T, chosen: &[T]) -> bool {
    chosen.is_empty() || chosen.contains(one)
}

impl Planned {
    /// Returns the fault for another run, if the command has succeeded in this one without meeting the fault. Pools and HTTP/2 divide
    /// their work differently each time.
    pub(super) fn repeated(&self, seen: &Seen) -> Option<Fault> {
        let meant = self.fault.turn.as_ref()?;
        let did_not_wait = |under: &UnderFault| meant.answer == Answer::Awaited && under.sockets == 0;
        let last = seen.turns.iter().rfind(|turn| self.is_last && has(turn, self.fault.moment));
        (seen.exit_code == Some(0) && seen.under_fault.as_ref().is_none_or(did_not_wait)).then(|| Fault {
            turn: Some(last.unwrap_or(meant).clone()),
            is_repeated: true,
            ..self.fault
        })
    }
}
