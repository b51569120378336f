//! A backend from the time before `Enforcer` had `lock_within`.

use netsplit_agent::backend::{
    BackendOptions, Cleared, CutError, CutNamespace, Enforcer, Interface, Meter, NamespaceLock, PreparedNode,
    RevertScope,
};
use netsplit_model::{
    cluster::Target,
    cut::{BackendChoice, CutId, CutStatus, UnsupportedRule},
    policy::{NodePlan, PlannedRule},
};

/// A backend that enforces nothing.
#[derive(Debug)]
pub(crate) struct Idle;

impl Enforcer for Idle {
    fn hooks_for(
        &self,
        _: BackendChoice,
        _: &PlannedRule,
        _: &[&Interface],
    ) -> Result<Vec<String>, UnsupportedRule> {
        Ok(Vec::new())
    }

    fn interfaces(&self) -> Result<Vec<Interface>, CutError> {
        Ok(Vec::new())
    }

    fn repeats_chance(&self) -> bool {
        false
    }

    fn is_idle(&self) -> bool {
        true
    }

    fn lock(&self, _: &[&Target]) -> Result<Box<dyn NamespaceLock>, CutError> {
        Ok(Box::new(Self))
    }

    fn status(&self) -> Result<Vec<CutStatus>, CutError> {
        Ok(Vec::new())
    }

    fn clear(&self, _: RevertScope) -> Result<Cleared, CutError> {
        Ok(Cleared::default())
    }

    fn meters(&self, _: &CutId) -> Result<Vec<Box<dyn Meter>>, CutError> {
        Ok(Vec::new())
    }
}

impl NamespaceLock for Idle {
    fn prepare<'lock>(
        &'lock self,
        node: &NodePlan,
        _: BackendOptions,
    ) -> Result<Box<dyn PreparedNode + 'lock>, CutError> {
        Err(CutError::NoCounter(node.target.clone()))
    }

    fn namespaces(&self) -> Result<Vec<Box<dyn CutNamespace + '_>>, CutError> {
        Ok(Vec::new())
    }
}
