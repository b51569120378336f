//! Finds the machines on which a run makes its cut.

use std::{collections::BTreeSet, path::Path, time::Duration};

use super::{End, Flow, Layout, MapPool, MapTrial, Shape, Survey, Tier, flows::Flows};
use crate::{
    crew::search::{Cause, NoOutcome, TrialRun},
    folder::SWITCHOVERS,
};
use netsplit_base::{
    clock::sleep,
    errors::{Failure, in_a_line},
};
use netsplit_scenario::{
    LabNeeds,
    draft::{DraftAction, DraftStep, ScenarioDraft},
};
use netsplit_spec::{accept::Accept, cluster::Server, policy::Role};

/// How often a map tries to give the machines of a lab their first roles again. A new lab has them by chance.
const MOST_ALIGNMENTS: usize = 20;

/// How many new labs a run tries, to find one in which its connection has the direction of the survey.
const MOST_NEW_LABS: usize = 4;

pub(super) struct CutAim<'a> {
    pub(super) survey: &'a Survey,
    /// The directory of the map.
    pub(super) directory: &'a Path,
    pub(super) stop: &'a (dyn Fn() -> bool + Sync),
}

/// A cut on the machines of one moment.
pub(super) struct Aimed {
    pub(super) layout: Layout,
    pub(super) shape: Shape,
    /// Whether all connections of its flow go the other way now.
    pub(super) has_turned: bool,
    /// Who has opened the connections to a port that is cut from everyone, if roles do not decide that.
    pub(super) opened_by: Vec<String>,
}

impl CutAim<'_> {
    /// `earlier` is the number of runs that have shown what the cut does.
    pub(super) fn at(
        &self,
        pool: &mut dyn MapPool,
        trial: &MapTrial,
        earlier: usize,
    ) -> Result<Aimed, NoOutcome> {
        let (main, not_ready) =
            (LabNeeds::default(), |error: Failure| Cause::NotReady.with(in_a_line(&*error)));
        let mut new_labs = 0;
        loop {
            let layout = self.align(pool, &trial.directory)?;
            let (flow, action, cluster) = match (&trial.shape, pool.inventory(&main)) {
                (Shape::Flow(flow, action), Some(cluster)) if self.survey.can_turn(*flow) => {
                    (*flow, *action, cluster)
                }
                (shape, _) => {
                    let shape =
                        shape.rotated(if trial.tier == Tier::Failovers { earlier } else { 0 }, &layout);
                    return Ok(Aimed { layout, shape, has_turned: false, opened_by: Vec::new() });
                }
            };
            let open = Flows::new(cluster, &layout, None).open(&pool.connections().map_err(not_ready)?);
            let wanted = flow.for_run(earlier, &open, &layout);
            if wanted.is_some() || !pool.is_ours() || new_labs == MOST_NEW_LABS {
                let found = wanted.or_else(|| flow.among(&open, &layout));
                let flow = found.unwrap_or(flow);
                let opened_by = opened_by(flow, &open, &layout);
                return Ok(Aimed {
                    layout,
                    shape: Shape::Flow(flow, action),
                    has_turned: found.is_none(),
                    opened_by,
                });
            }
            pool.make(&main).map_err(not_ready)?;
            new_labs += 1;
        }
    }

    /// Waits until the machines have roles as in the survey, and returns them. A failover can have moved the lead to a machine with another
    /// site or other tags. Then Patroni is asked to move it back, or a lab is replaced.
    fn align(&self, pool: &mut dyn MapPool, id: &str) -> Result<Layout, NoOutcome> {
        let (main, wanted) = (LabNeeds::default(), &self.survey.machines);
        let not_ready = |error: Failure| Cause::NotReady.with(in_a_line(&*error));
        let mut has_switched = false;
        for attempt in 0..MOST_ALIGNMENTS {
            let now = pool.layout().map_err(not_ready)?.with_tags(&self.survey.seen_tags).reduced_to(wanted);
            if now.is_like(wanted) {
                return Ok(now);
            }
            let has_patroni = pool.inventory(&main).is_some_and(|it| it.profile().knows(Server::Patroni));
            let successor = now.successor_for(wanted);
            if (self.stop)() {
                break;
            } else if let Some(node) = successor
                && has_patroni
                && !has_switched
            {
                has_switched = true;
                let switchover =
                    DraftAction::Switchover { to: Some(Role::Name(node.name.clone())), name: None };
                let scenario = &ScenarioDraft {
                    title: "The lead goes back".to_owned(),
                    steps: vec![DraftStep::act(switchover, None)],
                    ..ScenarioDraft::default()
                };
                let (directory, id) = (&self.directory.join(SWITCHOVERS), &format!("{id}-{attempt}"));
                // The next look at the roles shows whether it worked.
                let _ = TrialRun { scenario, accept: &Accept::default(), directory, id }.on(pool, drop);
            } else if pool.is_lab() && (!has_patroni || attempt % 3 == 2) {
                has_switched = false;
                pool.make(&main).map_err(not_ready)?;
            } else {
                // Patroni names a synchronous standby some seconds after a failover.
                sleep(Duration::from_secs(2));
            }
        }
        let roles =
            wanted.0.iter().map(|it| [&[it.role.name().to_owned()], &it.tags[..]].concat().join(", "));
        let roles: Vec<_> =
            wanted.0.iter().zip(roles).map(|(it, role)| format!("{}: {role}", it.name)).collect();
        Err(Cause::NotReady.with(format!(
            "the machines have other roles or tags than when the map began ({}); bring those back and go on with the same `--out`, or begin a new map",
            roles.join("; ")
        )))
    }
}

fn opened_by(cut: Flow, open: &BTreeSet<Flow>, layout: &Layout) -> Vec<String> {
    let is_hit = |flow: &&Flow| flow.is_between_machines() && Flow { from: End::Everyone, ..**flow } == cut;
    open.iter().filter(is_hit).map(|flow| layout.end_in_words(flow.from)).collect()
}
