//! The course of an application: it is set up, started, watched, and ended.

use std::{
    cell::Cell,
    future::pending,
    sync::mpsc::{self, RecvTimeoutError},
    time::Duration,
};

use reqwest::ClientBuilder;
use tokio::{
    sync::{mpsc::unbounded_channel, oneshot},
    time::sleep,
};

use super::{
    Route,
    command::{Running, SUCCESS},
    output::Listener,
    pool::{Pool, bearable},
    probe::{Outcome, Probe},
    refusal::NotStarted,
    sockets,
};
use crate::observe::{
    ObserveError, Reporter, StopSignal, Watcher, gaps::OwnTrouble, milliseconds, poll, timeout,
};
use netsplit_base::clock::BootInstant;
use netsplit_host::{JobEnd, JobShell};
use netsplit_protocol::{
    agent::{RefusalReason, Refused, StopCheck},
    events::{AppCommand, AppEnded, AppLateAnswer, AppLine, AppProbe, AppSockets, Source, Trouble},
};
use netsplit_spec::{
    application::{ApplicationOrder, ProbeBy},
    cluster::Inventory,
};

const GLANCE: Duration = Duration::from_millis(50);

/// How long `setup` may take, unless `within` is longer.
const LONGEST_SETUP: Duration = Duration::from_mins(10);

/// How long the probe of an application that netsplit does not start may fail, beside the time limit of one probe.
const ALREADY_RUNNING: Duration = Duration::from_secs(3);

/// How long a `start` without a probe has to last before the load begins.
const WITHOUT_PROBE: Duration = Duration::from_secs(1);

/// An application that starts. Dropping this ends it, unless it has started.
pub struct Starting {
    answer: mpsc::Receiver<Result<(), Refused>>,
    _waits: oneshot::Sender<()>,
}

impl Starting {
    /// Begins to start an application, which ends with the watch. `http` brings the settings for TLS and for names.
    pub fn begin(
        watcher: &mut Watcher,
        cluster: &Inventory,
        order: &ApplicationOrder,
        route: Route,
        http: ClientBuilder,
    ) -> Result<Self, ObserveError> {
        let application = &order.application;
        let shell = route.shell(cluster, order);
        let probe = application
            .probe
            .clone()
            .map(|by| Probe::new(by, application.timeout, shell.clone(), http, order.quotes_output));
        let probe = probe.transpose()?;
        if probe.is_some() {
            watcher.add_to_stalls(&application.name);
        }
        let reporter = watcher.reporter().clone();
        let life = Life {
            order: order.clone(),
            cluster: cluster.clone(),
            route,
            shell,
            probe,
            reporter,
            last_times: Cell::default(),
        };
        let (answers, answer) = mpsc::channel();
        let (waits, abandoned) = oneshot::channel();
        let (rounds, has_recovered) = oneshot::channel();
        watcher.rounds.insert(application.name.clone(), rounds);
        watcher.spawn(&order.place, move |stop| life.run(answers, abandoned, has_recovered, stop))?;
        Ok(Self { answer, _waits: waits })
    }

    /// Waits until the probe has succeeded, and the load runs.
    pub fn wait(self, stop: &StopCheck<'_>) -> Result<(), Refused> {
        while !stop() {
            match self.answer.recv_timeout(GLANCE) {
                Ok(answer) => return answer,
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => {
                    let why = "the observers ended while an application started";
                    return Err(Refused::of(RefusalReason::Host, why.to_owned()));
                }
            }
        }
        Err(Refused::of(RefusalReason::Interrupted, "interrupted".to_owned()))
    }
}

struct Life {
    order: ApplicationOrder,
    cluster: Inventory,
    route: Route,
    shell: JobShell,
    probe: Option<Probe>,
    reporter: Reporter,
    /// How long the last probes took.
    last_times: Cell<[Duration; 3]>,
}

/// The commands that were started. What `setup` leaves running lasts as long as the application.
#[derive(Default)]
struct Commands {
    setup: Option<Running>,
    start: Option<Running>,
    load: Option<Running>,
}

impl Commands {
    async fn end(self) {
        let all: Vec<_> = [self.load, self.start, self.setup].into_iter().flatten().collect();
        // What they print from now on is netsplit's doing.
        for command in &all {
            command.output.mute();
        }
        for command in all {
            command.terminate().await;
        }
    }
}

impl Life {
    async fn run(
        self,
        answers: mpsc::Sender<Result<(), Refused>>,
        abandoned: oneshot::Receiver<()>,
        has_recovered: oneshot::Receiver<()>,
        mut stop: StopSignal,
    ) {
        let mut commands = Commands::default();
        let work = async {
            let answer = tokio::select! {
                answer = self.start_all(&mut commands) => answer,
                _ = abandoned => return,
            };
            let has_started = answer.is_ok();
            if answers.send(answer).is_ok() && has_started {
                tokio::join!(
                    self.keep_probing(),
                    self.send_rounds(has_recovered),
                    self.watch_sockets(commands.start.as_ref()),
                    self.report_end(AppCommand::Start, commands.start.as_ref()),
                    self.report_end(AppCommand::Load, commands.load.as_ref()),
                    pending::<()>(),
                );
            }
        };
        tokio::select! {
            biased;
            () = stop.asked() => {}
            () = Box::pin(work) => {}
        }
        commands.end().await;
    }

    fn name(&self) -> String {
        self.order.application.name.clone()
    }

    async fn start_all(&self, commands: &mut Commands) -> Result<(), Refused> {
        let application = &self.order.application;
        if let Some(text) = &application.setup {
            let setup = commands.setup.insert(self.start("setup", text, None).await?);
            self.wait_for_setup(setup).await?;
        }
        if let Some(text) = &application.start {
            if self.url_answers().await {
                return Err(NotStarted::UrlTaken.refusal(&self.order, None, &[]));
            }
            commands.start = Some(self.start("start", text, Some(self.listener(AppCommand::Start))).await?);
        }
        self.wait_until_it_works(commands.start.as_ref()).await?;
        if let Some(text) = &application.load {
            commands.load = Some(self.start("load", text, Some(self.listener(AppCommand::Load))).await?);
        }
        Ok(())
    }

    async fn start(
        &self,
        key: &'static str,
        text: &str,
        listener: Option<Listener>,
    ) -> Result<Running, Refused> {
        let started = Running::start(&self.shell, text, listener).await;
        started.map_err(|why| NotStarted::CannotRun { key, why }.refusal(&self.order, None, &[]))
    }

    fn listener(&self, command: AppCommand) -> Listener {
        let (reporter, name) = (self.reporter.clone(), self.name());
        Box::new(move |text| {
            reporter.send(
                None,
                Source::Log,
                AppLine { application: name.clone(), command, text, left_out: 0, unquoted: None },
            );
        })
    }

    async fn wait_for_setup(&self, setup: &Running) -> Result<(), Refused> {
        let limit = self.order.application.within.max(LONGEST_SETUP);
        let failure = match timeout(limit, setup.shell_ended()).await {
            Ok(SUCCESS) => return Ok(()),
            Ok(end) => NotStarted::SetupFailed(end),
            Err(_) => NotStarted::SetupLate(limit),
        };
        Err(failure.refusal(&self.order, None, &setup.output.last_lines().await))
    }

    async fn url_answers(&self) -> bool {
        match &self.probe {
            Some(probe @ Probe { by: ProbeBy::Url(_), .. }) => {
                matches!(probe.ask().await, Outcome::Works | Outcome::Fails(_))
            }
            _ => false,
        }
    }

    async fn wait_until_it_works(&self, start: Option<&Running>) -> Result<(), Refused> {
        let application = &self.order.application;
        let mut error = None;
        let Some(start) = start else {
            let limit = application.within.min(ALREADY_RUNNING + application.timeout);
            let worked = self.first_success(limit, &mut error).await;
            return worked.map_err(|failure| failure.refusal(&self.order, error.as_deref(), &[]));
        };
        let works = async {
            if self.probe.is_none() {
                sleep(WITHOUT_PROBE).await;
            }
            self.first_success(application.within, &mut error).await
        };
        let worked = tokio::select! {
            biased;
            end = start.ended() => Err(NotStarted::StartEnded(end)),
            worked = works => worked,
        };
        let Err(failure) = worked else { return Ok(()) };
        Err(failure.refusal(&self.order, error.as_deref(), &start.output.last_lines().await))
    }

    /// Probes until that succeeds, and reports only the success.
    async fn first_success(
        &self,
        limit: Duration,
        last_error: &mut Option<String>,
    ) -> Result<(), NotStarted> {
        let Some(probe) = &self.probe else { return Ok(()) };
        let attempts = async {
            loop {
                let began = BootInstant::now();
                match probe.ask().await {
                    Outcome::Works => return self.report_probe(began, None),
                    Outcome::Fails(why) | Outcome::NoAnswer(why) | Outcome::OwnTrouble(why) => {
                        *last_error = Some(why);
                    }
                }
                sleep(probe.period()).await;
            }
        };
        timeout(limit, attempts).await.map_err(|_| NotStarted::NeverWorked(limit))
    }

    async fn keep_probing(&self) {
        let Some(probe) = &self.probe else { return };
        let mut own_trouble = OwnTrouble::new(&self.reporter, &self.name());
        // One request at a time stays open after its limit, to tell slow from down. More of them could exhaust a pool.
        let may_stay = Cell::new(matches!(probe.by, ProbeBy::Url(_)));
        let (late, mut open) = unbounded_channel();
        let probes = poll(probe.period(), async || {
            let began = BootInstant::now();
            let outcome = if may_stay.get() {
                let mut request = Box::pin(probe.ask_within(probe.longest()));
                timeout(probe.limit, &mut request).await.unwrap_or_else(|_| {
                    may_stay.set(false);
                    let _ = late.send((began, request));
                    Outcome::NoAnswer(Probe::late(probe.limit))
                })
            } else {
                probe.ask().await
            };
            let mut trouble = None;
            match outcome {
                Outcome::Works => self.report_probe(began, None),
                Outcome::Fails(why) | Outcome::NoAnswer(why) => self.report_probe(began, Some(why)),
                Outcome::OwnTrouble(why) => trouble = Some(format!("was not probed: {why}")),
            }
            own_trouble.attempted(began, trouble.as_deref());
        });
        let late_answers = async {
            while let Some((began, request)) = open.recv().await {
                if request.await == Outcome::Works {
                    self.reporter.send(
                        None,
                        Source::Client,
                        AppLateAnswer { application: self.name(), took_ms: milliseconds(began) },
                    );
                }
                may_stay.set(true);
            }
        };
        tokio::join!(probes, late_answers);
    }

    async fn send_rounds(&self, has_recovered: oneshot::Receiver<()>) {
        let application = &self.order.application;
        let Some(probe) = &self.probe else { return };
        if !application.gets_rounds(&self.cluster) {
            return;
        }
        let pool = Pool { application: self.name(), probe };
        let before = pool.before_the_fault().await;
        let (width, usual) = (before.requests, self.answer_time());
        self.reporter.send(None, Source::Client, before);
        if has_recovered.await.is_ok() {
            self.reporter.send(
                None,
                Source::Client,
                pool.after_the_recovery(
                    bearable(width, usual, self.answer_time(), probe.limit),
                    application.within,
                )
                .await,
            );
        }
    }

    fn answer_time(&self) -> Duration {
        self.last_times.get().into_iter().min().unwrap_or_default()
    }

    fn report_probe(&self, began: BootInstant, error: Option<String>) {
        let [_, second, third] = self.last_times.get();
        self.last_times.set([second, third, BootInstant::now().since(began)]);
        let probe = AppProbe { application: self.name(), took_ms: milliseconds(began), error };
        self.reporter.send(None, Source::Client, probe);
    }

    async fn watch_sockets(&self, start: Option<&Running>) {
        let Some(start) = start else { return };
        let report = |sockets, count| {
            self.reporter.send(
                None,
                Source::Client,
                AppSockets { application: self.name(), sockets, processes: Some(count) },
            );
        };
        sockets::watch(start, &self.cluster, &self.route.hosts, report).await;
    }

    async fn report_end(&self, command: AppCommand, running: Option<&Running>) {
        let Some(running) = running else { return };
        let application = self.name();
        match running.ended().await {
            JobEnd::Exit(exit) => {
                let last_lines = running.output.last_lines().await;
                self.reporter.send(None, Source::Client, AppEnded { application, command, exit, last_lines });
            }
            JobEnd::Unseen => {
                let words = format!(
                    "the shell that ran a command of `{application}` has ended; the command may have ended, too"
                );
                self.reporter.send(None, Source::Client, Trouble(words));
            }
        }
    }
}
