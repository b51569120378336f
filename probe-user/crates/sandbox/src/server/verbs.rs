//! Answers what netsplit's verbs ask of an agent. They see all cuts of the sandbox, and nothing of the machine.

use std::sync::Mutex;

use super::{SandboxState, cannot, cuts::status_of_sets};
use netsplit_base::threads::lock;
use netsplit_cut::backend::CutError;
use netsplit_protocol::agent::{
    Agent, Answer, CutNodes, OtherHosts, PutBack, Refused, Removed, Request, TO_THE_END,
};

pub(super) fn answer(
    state: &Mutex<SandboxState>,
    agent: &dyn Agent,
    request: Request,
    caller: Option<u32>,
) -> Result<Answer, Refused> {
    match request {
        Request::Status => {
            let SandboxState { nodes, cuts, .. } = &*lock(state);
            cuts.status(nodes, agent).map(Answer::Parts)
        }
        Request::Prepare(ref cut, _) => {
            lock(state).nodes.check_rules_for_local(&cut.plan, caller)?;
            agent.ask(request, TO_THE_END)
        }
        Request::Commit(id) => {
            let committed = agent.ask(Request::Commit(id.clone()), TO_THE_END)?;
            lock(state).cuts.note_begun(&id);
            Ok(committed)
        }
        Request::Revert(id, CutNodes::All) => {
            let SandboxState { nodes, cuts, .. } = &mut *lock(state);
            let ended = cuts.revert(&id, nodes, agent)?;
            if ended.is_empty() { Err(CutError::NoSuchCut(id).into()) } else { Ok(Answer::Parts(ended)) }
        }
        Request::Revert(id, CutNodes::At(targets)) if lock(state).cuts.is_in_sets(&id) => {
            let nodes = &mut lock(state).nodes;
            let mut ended = status_of_sets(nodes)?;
            ended.retain(|part| targets.contains(&part.target));
            for node in nodes.iter_mut().filter(|node| targets.contains(&node.target)) {
                node.table.end(&id).map_err(cannot("change a node's rules"))?;
            }
            Ok(Answer::Parts(ended))
        }
        Request::RevertAll { .. } => {
            let SandboxState { nodes, cuts, .. } = &mut *lock(state);
            Ok(Answer::Removed(Removed { ended: cuts.revert_all(nodes, agent)?, ..Removed::default() }))
        }
        Request::OtherHosts(_) => Ok(Answer::OtherHosts(OtherHosts::default())),
        Request::LeftBehind { .. } => Ok(Answer::PutBack(PutBack::default())),
        other => agent.ask(other, TO_THE_END),
    }
}
