//! Clients that share no code with netsplit's own: each write is a call of the system's own tool. They confirm the figures of a run.

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    sync::atomic::AtomicBool,
    thread,
    time::Duration,
};

use netsplit_base::clock::BootInstant;
use netsplit_check::verdict::RunResult;
use netsplit_history::{Figure, by_group, zero};
use netsplit_protocol::events::{ClientWrite, Event, WriteOutcome};
use netsplit_run::recorder::{EVENTS_FILE, read_events};
use netsplit_spec::clients::{APP, NEW_CONNECTIONS};

use crate::{
    fixture::{path_with_postgres, result},
    harness::at_once,
    scenario::poller::{every, then_over},
    second_try,
};

/// Each write starts several programs, and the cluster needs the processors, too.
const PACE: Duration = Duration::from_millis(400);

/// The longest time that two failed attempts of netsplit's client can explain, in seconds. Each has a limit of two.
const TWO_ATTEMPTS: f64 = 5.0;

/// A client that stays with a host until a write fails there, and then takes the next one.
pub(crate) struct Client {
    /// The file of its network namespace.
    pub(crate) network: PathBuf,
    pub(crate) hosts: Vec<String>,
    /// A script that writes `$ID` to `$HOST`, and soon gives up on a host that does not answer.
    pub(crate) write: &'static str,
}

impl Client {
    /// Runs a script for one of the hosts, and returns its output if it succeeds.
    pub(crate) fn call(&self, script: &str, host: usize, id: u64) -> Option<String> {
        let mut command = Command::new("nsenter");
        command.arg(format!("--net={}", self.network.display())).args(["sh", "-c", script]);
        command.env("HOST", &self.hosts[host]).env("ID", id.to_string()).env("PATH", path_with_postgres());
        let output = command.stdin(Stdio::null()).output().unwrap();
        output.status.success().then(|| String::from_utf8(output.stdout).unwrap())
    }
}

/// Writes the ids after `id`. `write` takes the number of a host and an id, and returns whether the host has acknowledged it.
pub(crate) fn write_until(
    over: &AtomicBool,
    hosts: usize,
    mut id: u64,
    write: impl Fn(usize, u64) -> bool,
) -> Vec<Write> {
    let (mut host, mut failed) = (0, vec![None; hosts]);
    let mut writes = Vec::<Write>::new();
    every(PACE, over, || {
        id += 1;
        let began = BootInstant::now();
        let is_acknowledged = write(host, id);
        let ended = BootInstant::now();
        if is_acknowledged {
            writes.push(Write { id, failed: failed[host], began, acknowledged: ended, next_failed: None });
        } else {
            if let Some(last) = writes.last_mut() {
                last.next_failed.get_or_insert(ended);
            }
            failed[host] = Some(began);
            host = (host + 1) % hosts;
        }
        None::<()>
    });
    writes
}

/// A write that was acknowledged.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Write {
    pub(crate) id: u64,
    /// When the last write began that failed on the same host.
    failed: Option<BootInstant>,
    pub(crate) began: BootInstant,
    pub(crate) acknowledged: BootInstant,
    /// When the next attempt ended, if it failed.
    next_failed: Option<BootInstant>,
}

/// Lets the clients write while `work` runs. Returns the acknowledged writes of each.
pub(crate) fn written_during<T>(clients: &[Client], work: impl FnOnce() -> T) -> (T, Vec<Vec<Write>>) {
    let over = AtomicBool::new(false);
    let write = |(client, number): (&Client, u64)| {
        write_until(&over, client.hosts.len(), number * 1_000_000, |host, id| {
            client.call(client.write, host, id).is_some()
        })
    };
    thread::scope(|scope| {
        let writes = scope.spawn(|| at_once(clients.iter().zip(1..), write));
        (then_over(&over, work), writes.join().unwrap())
    })
}

/// A run, to be compared with what independent clients met meanwhile.
pub(crate) struct Reported {
    pub(crate) result: RunResult,
    pub(crate) events: Vec<Event>,
    zero: BootInstant,
    /// The end of the last write of netsplit's client.
    pub(crate) end: BootInstant,
}

impl Reported {
    pub(crate) fn read(directory: &Path) -> Self {
        let result: RunResult = result(directory);
        let events = read_events(&directory.join(EVENTS_FILE)).unwrap();
        let zero = zero(&events).unwrap_or_else(|| panic!("no fault: {:?}", result.reason)).at;
        let end = events.iter().rfind(|event| event.write_by(APP).is_some()).unwrap().boot_ns;
        Self { result, events, zero, end }
    }

    /// Checks that the outage is exact, and is the longest pause of an application.
    pub(crate) fn confirm_outage(&self, writes: &[Write]) {
        self.confirm_pause(writes);
        let outage = &self.result.figures.outage;
        second_try::if_figure_is_spoiled(&self.result, outage, f64::INFINITY);
        assert!(!outage.at_least, "{outage:?}");
    }

    /// Compares the outage with the longest pause of an application.
    pub(crate) fn confirm_pause(&self, writes: &[Write]) {
        assert!(
            writes.first().is_some_and(|first| first.acknowledged < self.zero),
            "no write before the fault"
        );
        let times = writes.iter().map(|write| write.acknowledged.clamp(self.zero, self.end));
        let times: Vec<_> = times.chain([self.end]).collect();
        let pause = times.windows(2).map(|pair| pair[1].seconds_after(pair[0])).fold(0.0, f64::max);
        // While the client tried the other hosts, a write may have been possible already.
        let refused = writes.windows(2).filter_map(|pair| {
            Some(pair[1].failed?.min(self.end).seconds_after(pair[0].acknowledged.max(self.zero)))
        });
        let (least, step) = (refused.fold(0.0, f64::max), self.step(writes));
        self.assert_between(
            &self.result.figures.outage,
            least - 2.0 * step,
            pause + step + self.last_attempts(),
        );
    }

    /// Returns the longest time from the beginning of a write to the end of the next one, before the fault. The client knows no moment
    /// more exactly, and a span has two moments.
    fn step(&self, writes: &[Write]) -> f64 {
        let pairs = writes.windows(2).filter(|pair| pair[1].acknowledged < self.zero);
        pairs.map(|pair| pair[1].acknowledged.since(pair[0].began)).fold(PACE, Duration::max).as_secs_f64()
    }

    /// Returns the seconds that netsplit's client spent on the last two failed attempts of the longest pause. The cluster may have
    /// been back meanwhile: one attempt was under way, and the next one went to the node that is cut off.
    fn last_attempts(&self) -> f64 {
        let mut pauses = Vec::new();
        for group in by_group(&self.events) {
            for client in [APP, NEW_CONNECTIONS] {
                let writes: Vec<_> = writes_of(client, &group.events).collect();
                let acknowledged: Vec<_> = (0..writes.len())
                    .filter(|at| writes[*at].1.outcome == WriteOutcome::Acknowledged)
                    .collect();
                pauses.extend(acknowledged.windows(2).map(|pair| {
                    let (ended, write) = writes[pair[1]];
                    let since = |at: usize| ended.since(writes[at].0);
                    let attempts = since(pair[1].saturating_sub(3).max(pair[0]));
                    (since(pair[0]), attempts.saturating_sub(Duration::from_millis(write.took_ms)))
                }));
            }
        }
        pauses.iter().max().expect("two writes").1.as_secs_f64().min(TWO_ATTEMPTS)
    }

    /// Compares the split brain with the time in which the old leader and another node both acknowledged writes. Returns that time.
    pub(crate) fn confirm_split_brain(&self, old: &[Write], others: &[Vec<Write>]) -> f64 {
        let first = others.iter().flatten().min_by_key(|write| write.acknowledged).expect("a new leader");
        let latest = old.iter().rfind(|write| write.acknowledged <= self.end).unwrap();
        let least = latest.began.since(first.acknowledged).as_secs_f64();
        // On a busy machine, one call can take seconds. So a node may have been writable since the last attempt that failed before its
        // writes, and until the first one that failed after them. The observers end some time after the clients.
        let end = self.events.last().unwrap().boot_ns;
        let until = old.iter().filter_map(|write| write.next_failed).find(|at| *at > latest.acknowledged);
        let since = first.failed.expect("a standby refuses writes");
        let most = until.map_or(end, |until| until.min(end)).since(since).as_secs_f64();
        let error = 2.0 * self.step(old);
        self.assert_between(&self.result.figures.split_brain, least - error, most + error);
        least
    }

    /// Compares the split brain with the time in which two peers acknowledged writes that the other lacks. Each has the ids of the other.
    pub(crate) fn confirm_apart(&self, sides: [(&[Write], &BTreeSet<u64>); 2]) {
        let first = |(writes, of_other): (&[Write], &BTreeSet<u64>)| {
            writes.iter().find(|write| !of_other.contains(&write.id)).expect("the peers differ").acknowledged
        };
        let apart = self.end.seconds_after(first(sides[0]).max(first(sides[1])));
        let error = self.step(sides[0].0) + self.step(sides[1].0);
        assert!(apart > 2.0 * error, "{apart} ± {error} s");
        self.assert_between(&self.result.figures.split_brain, apart - error, apart + error);
    }

    /// Compares the diverged writes with those that netsplit's clients made since the sides were apart. `writes` are those of an independent
    /// client on one side, and `of_other` are the ids on the other.
    pub(crate) fn confirm_diverged(&self, writes: &[Write], of_other: &BTreeSet<u64>) {
        let first = writes.iter().position(|write| !of_other.contains(&write.id)).expect("the sides differ");
        let own = self.events.iter().filter_map(|event| Some((event.boot_ns, event.after::<ClientWrite>()?)));
        let is_later = |(ended, write): &(BootInstant, &ClientWrite)| {
            *ended > writes[first].acknowledged + Duration::from_millis(write.took_ms + 1)
        };
        let at_least =
            own.clone().filter(is_later).filter(|(_, it)| it.outcome == WriteOutcome::Acknowledged).count();
        let at_most = own
            .filter(|(ended, it)| *ended > writes[first - 1].began && it.outcome != WriteOutcome::Failed)
            .count();
        let figure = self.result.figures.diverged.as_ref().unwrap();
        let [least, most] = [at_least, at_most].map(|count| f64::from(u32::try_from(count).unwrap()));
        assert!(
            least > 10.0 && (least..=most).contains(&figure.value.unwrap()),
            "not {least} to {most}: {figure:?}"
        );
    }

    /// Compares the lost writes of a client on the old leader with those of an independent client there. Both are in one log, which the new
    /// leader has received up to some point. So a write after a lost one is lost, too, and one before a kept one is kept.
    pub(crate) fn confirm_lost(&self, old: &str, client: &str, writes: &[Write], kept: &BTreeSet<u64>) {
        let first_lost = writes.iter().position(|write| !kept.contains(&write.id));
        let first_lost = first_lost.unwrap_or_else(|| {
            panic!("none of {} writes was lost: {:?}", writes.len(), self.result.expectations)
        });
        let (received, missing) = (writes[first_lost - 1], writes[first_lost]);
        let (client_in_group, group) =
            client.split_once(':').map_or((client, None), |(it, group)| (it, Some(group)));
        let of_group =
            |group: &str| self.events.iter().filter_map(|it| it.seen_by(group.parse().unwrap())).collect();
        let events = group.map_or_else(|| self.events.clone(), of_group);
        let events: Vec<_> = events.into_iter().filter(|event| event.node.as_deref() == Some(old)).collect();
        let own = writes_of(client_in_group, &events)
            .filter(|(_, write)| write.outcome == WriteOutcome::Acknowledged);
        let own = own.map(|(ended, write)| (ended, Duration::from_millis(write.took_ms + 1)));
        let at_least = own.clone().filter(|(ended, took)| *ended > missing.acknowledged + *took).count();
        let at_most = own.filter(|(ended, _)| *ended > received.began).count();
        let reported = usize::try_from(self.lost_by(client)).unwrap();
        assert!(at_least > 0, "`{client}` wrote to the old leader, too");
        assert!((at_least..=at_most).contains(&reported), "{reported} lost, not {at_least} to {at_most}");
    }

    /// Fails unless the figure is known, and agrees with what independent clients measured.
    fn assert_between(&self, figure: &Figure, least: f64, most: f64) {
        let both = format!("independent clients allow {least:.2} to {most:.2} s: {figure:?}");
        eprintln!("{both}");
        if !figure.value.is_some_and(|value| (least..=most).contains(&value)) {
            second_try::if_figure_is_spoiled(&self.result, figure, most);
            panic!("{both}");
        }
    }

    /// Returns how many writes of a client a node has acknowledged since the fault.
    pub(crate) fn acknowledged_by(&self, node: &str, client: &str) -> u64 {
        let there =
            self.events.iter().filter(|it| it.boot_ns > self.zero && it.node.as_deref() == Some(node));
        let writes = there.filter_map(|event| event.write_by(client));
        writes.filter(|it| it.outcome == WriteOutcome::Acknowledged).count() as u64
    }

    pub(crate) fn lost_by(&self, client: &str) -> u64 {
        self.result.clients.iter().find(|one| one.name == client).unwrap().lost_writes.unwrap()
    }
}

/// Returns the writes of one of netsplit's clients, each with its end.
fn writes_of<'e>(
    client: &'e str,
    events: &'e [Event],
) -> impl Iterator<Item = (BootInstant, &'e ClientWrite)> + Clone {
    events.iter().filter_map(move |event| Some((event.boot_ns, event.write_by(client)?)))
}
