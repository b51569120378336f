//! Chooses the faults from the turns of the run without a fault.

use std::{collections::HashSet, num::NonZeroUsize};

use super::{
    job::{Action, Aim, Fault, Job, Moment, Seen, UnderFault},
    turns::{Answer, Turn},
};

/// The further cases cut at most this many turns of a command, and of a service.
const MOST_TURNS: usize = 40;
const MOST_TURNS_OF_SERVICE: usize = 6;

/// How often a case runs again at most, if it misses its turn.
const REPEATS: usize = 2;

/// The cases that the user wants.
#[derive(Debug, clap::Args)]
#[command(next_help_heading = "Cases")]
pub(crate) struct Choice {
    /// Only these moments, and no further cases [default: all]
    #[arg(long, value_enum, value_delimiter = ',', conflicts_with = "after")]
    moment: Vec<Moment>,
    /// Only these actions [default: all]
    #[arg(long, value_enum, value_delimiter = ',')]
    action: Vec<Action>,
    /// Cut in every turn from the start, however many there are. A turn is a request with its answer, and takes up to twelve cases
    #[arg(long, conflicts_with_all = ["after", "turn"])]
    every_turn: bool,
    /// Cut only at the Nth request and its answer (a turn). By default, netsplit begins with the last request whose answer the program waits for
    #[arg(long, value_name = "N", conflicts_with = "after")]
    turn: Option<NonZeroUsize>,
}

#[derive(Debug)]
pub(crate) struct Plan {
    pub(crate) first: Vec<Planned>,
    /// These run if the first ones pass.
    pub(crate) further: Vec<Planned>,
    /// Whether the command has more kinds of requests than the further cases cut.
    pub(super) has_too_many_turns: bool,
}

/// A fault, with the number of its turn.
#[derive(Debug)]
pub(crate) struct Planned {
    pub(super) fault: Fault,
    pub(super) turn: Option<usize>,
    pub(super) is_further: bool,
    /// How often it may run again.
    pub(crate) repeats: usize,
    /// Whether the turn is meant as the last one, whichever number that has in another run.
    is_last: bool,
}

#[derive(Clone, Copy, PartialEq)]
struct Row {
    moment: Moment,
    /// The index of its turn.
    turn: Option<usize>,
}

impl Choice {
    /// Returns the cases row by row, or why there are none.
    pub(crate) fn plan(&self, job: &Job, baseline: &Seen) -> Result<Plan, String> {
        let turns = &baseline.turns;
        if let Some(turn) = self.turn.filter(|turn| turn.get() > turns.len()) {
            return Err(format!("the command has no turn {turn}: it has {}", turns.len()));
        }
        let first = self.first_rows(job, turns);
        let mut further = self.further_rows(job, turns);
        further.retain(|row| !first.contains(row));
        let cases = |rows: Vec<Row>, is_further| -> Vec<Planned> {
            rows.into_iter().flat_map(|row| self.cases(row, is_further, job, baseline)).collect()
        };
        let is_limited = self.moment.is_empty() && self.turn.is_none() && !self.every_turn && !job.is_service;
        let has_too_many_turns =
            is_limited && turns.iter().map(|turn| turn.outline).collect::<HashSet<_>>().len() > MOST_TURNS;
        let plan = Plan { first: cases(first, false), further: cases(further, true), has_too_many_turns };
        if plan.first.is_empty() {
            return Err("the command has none of these moments: `send` needs a request, `wait` an answer, and `head` and `read` a long answer; \
                `--only-open` has no `connect`; `--action close` needs `--moment done`, which has no `reject`"
                .to_owned());
        }
        Ok(plan)
    }

    fn first_rows(&self, job: &Job, turns: &[Turn]) -> Vec<Row> {
        if job.is_service {
            return vec![Row { moment: Moment::Running, turn: None }];
        }
        let moments = if self.moment.is_empty() {
            &[Moment::Connect, Moment::Send, Moment::Wait]
        } else {
            &self.moment[..]
        };
        let mut rows = Vec::new();
        if moments.contains(&Moment::Connect) && !job.only_open {
            rows.push(Row { moment: Moment::Connect, turn: None });
        }
        let wanted = Moment::IN_A_TURN.into_iter().filter(|moment| moments.contains(moment));
        for moment in wanted {
            let chosen = self.turn.map(|turn| turn.get() - 1).or_else(|| last_with(turns, moment));
            let indices = (0..turns.len()).filter(|index| self.every_turn || chosen == Some(*index));
            rows.extend(rows_with(moment, indices, turns));
        }
        rows.sort_by_key(|row| row.turn);
        rows
    }

    /// The moments at which programs hang most often come first.
    fn further_rows(&self, job: &Job, turns: &[Turn]) -> Vec<Row> {
        let indices = match self.turn {
            _ if !self.moment.is_empty() => return Vec::new(),
            Some(turn) => vec![turn.get() - 1],
            None if job.is_service => recurring(turns).take(MOST_TURNS_OF_SERVICE).collect(),
            None if self.every_turn => (0..turns.len()).collect(),
            None => sample(turns),
        };
        let mut rows = Vec::new();
        if !job.is_service && !job.only_open {
            rows.extend(rows_with(Moment::Connect, indices.iter().copied(), turns));
        }
        for moment in [Moment::Wait, Moment::Head, Moment::Read, Moment::Send, Moment::Done] {
            // The relay cannot read a request that it discards. So in a service it takes whichever comes next.
            let takes_any = job.is_service
                && (moment == Moment::Send
                    || indices.is_empty() && matches!(moment, Moment::Wait | Moment::Done));
            if !takes_any {
                rows.extend(rows_with(moment, indices.iter().copied(), turns));
            } else if last_with(turns, moment).is_some() {
                rows.push(Row { moment, turn: None });
            }
        }
        rows
    }

    fn cases(&self, row: Row, is_further: bool, job: &Job, baseline: &Seen) -> Vec<Planned> {
        let Row { moment, turn: index } = row;
        let actions: &[Action] = match moment {
            Moment::Done => &[Action::Drop, Action::Close, Action::Reset],
            // The relay finds a later connection by discarding its SYN, so a refusal would come late.
            Moment::Connect if is_further => &[Action::Drop],
            // On an open connection, reject is like drop. The moment `done` has a reset in each turn.
            _ if is_further && self.action.is_empty() => &[Action::Drop],
            _ => &[Action::Drop, Action::Reject, Action::Reset],
        };
        let turn = index.map(|index| &baseline.turns[index]);
        // A pool can give a request to another connection in each run.
        let is_unique = turn.is_some_and(|turn| turn.copies.similar == 1);
        let follows_request = baseline.connections > 1 && is_unique && moment != Moment::Send;
        let aim = if job.is_service || follows_request { Aim::Shape } else { Aim::Place };
        let similar = baseline
            .turns
            .iter()
            .filter(|other| !job.is_service && turn.is_some_and(|turn| turn.shape == other.shape));
        let known: Vec<_> = similar.map(|turn| turn.digest).collect();
        let chosen = actions.iter().filter(|action| self.action.is_empty() || self.action.contains(action));
        let case = |&action| Planned {
            fault: Fault {
                moment,
                action,
                turn: turn.cloned(),
                aim,
                known: known.clone(),
                is_repeated: false,
            },
            turn: index.map(|index| index + 1),
            is_further,
            repeats: if turn.is_some() && !job.is_service { REPEATS } else { 0 },
            is_last: index == last_with(&baseline.turns, moment),
        };
        chosen.map(case).collect()
    }
}

fn last_with(turns: &[Turn], moment: Moment) -> Option<usize> {
    let last = |is_goodbye| turns.iter().rposition(|turn| turn.has(moment) && turn.is_goodbye == is_goodbye);
    last(false).or_else(|| last(true))
}

fn rows_with(
    moment: Moment,
    indices: impl Iterator<Item = usize>,
    turns: &[Turn],
) -> impl Iterator<Item = Row> {
    indices.filter(move |index| turns[*index].has(moment)).map(move |index| Row { moment, turn: Some(index) })
}

/// Returns one turn for each shape of request that a service sends more than once, the latest first.
pub(super) fn recurring(turns: &[Turn]) -> impl Iterator<Item = usize> {
    let mut shapes = HashSet::new();
    // The run can have ended within the last answer.
    let whole = 0..turns.len().saturating_sub(1);
    whole.rev().filter(move |index| turns[*index].copies.similar > 1 && shapes.insert(&turns[*index].shape))
}

/// Returns the first turn of each outline, and then those nearest to the two ends of the run.
fn sample(turns: &[Turn]) -> Vec<usize> {
    let mut outlines = HashSet::new();
    let is_known: Vec<_> = turns.iter().map(|turn| !outlines.insert(turn.outline)).collect();
    let mut indices: Vec<_> = (0..turns.len()).collect();
    indices.sort_by_key(|&index| (is_known[index], index.min(turns.len() - 1 - index)));
    indices.truncate(MOST_TURNS);
    indices.sort_unstable();
    indices
}

impl Planned {
    /// Returns the fault for another run, if the command has ended in this one without meeting the fault. Pools and HTTP/2 divide
    /// their work differently each time, and a short timeout can fire while many cases start.
    pub(super) fn repeated(&self, seen: &Seen) -> Option<Fault> {
        let meant = self.fault.turn.as_ref()?;
        if self.repeats == 0 {
            return None;
        }
        if seen.exit_code? != 0 {
            return seen.under_fault.is_none().then(|| self.fault.clone());
        }
        let has_waited = |under: &UnderFault| meant.answer != Answer::Awaited || under.sockets > 0;
        if seen.under_fault.as_ref().is_some_and(has_waited) {
            return None;
        }
        let stands_for_it = |turn: &&Turn| {
            self.is_last && turn.is_goodbye == meant.is_goodbye
                || meant.copies.similar == 1 && turn.shape == meant.shape
        };
        let turn = seen.turns.iter().filter(stands_for_it).rfind(|turn| turn.has(self.fault.moment));
        Some(Fault {
            turn: Some(turn.unwrap_or(meant).clone()),
            aim: Aim::Place,
            is_repeated: true,
            ..self.fault.clone()
        })
    }
}

#[cfg(test)]
mod tests {
    use std::time::Instant;

    use super::*;
    use crate::client::turns::Turns;

    #[test]
    fn a_rare_request_in_a_long_run_is_cut() {
        let mut turns = Turns::default();
        turns.open(None);
        for id in 0..1000 {
            let table = if id == 500 { "rare" } else { "usual" };
            turns.sent(0, format!("select count(*) from {table} where id = {id}").as_bytes());
            turns.received(0, b"1", true, Instant::now());
        }
        let chosen = sample(&turns.to_cut());
        assert_eq!(chosen.len(), MOST_TURNS);
        assert!([0, 500, 999].iter().all(|index| chosen.contains(index)), "{chosen:?}");
    }
}
