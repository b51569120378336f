//! Tests of the defaults of `Enforcer::lock` and `Enforcer::lock_within`.

use std::time::Duration;

use netsplit_agent::backend::{Cleared, CutError, Enforcer, Interface, Meter, NamespaceLock, RevertScope};
use netsplit_model::{
    cluster::Target,
    cut::{BackendChoice, CutId, CutStatus, UnsupportedRule},
    policy::PlannedRule,
};

use crate::enforcer::Idle;

type Locked = Result<Box<dyn NamespaceLock>, CutError>;

/// Declares an enforcer with these methods for locks.
macro_rules! enforcer {
    ($name:ident { $($locks:item)* }) => {
        #[derive(Debug)]
        struct $name;

        impl Enforcer for $name {
            $($locks)*
            fn hooks_for(&self, _: BackendChoice, _: &PlannedRule, _: &[&Interface])
                -> Result<Vec<String>, UnsupportedRule> { Ok(Vec::new()) }
            fn interfaces(&self) -> Result<Vec<Interface>, CutError> { Ok(Vec::new()) }
            fn repeats_chance(&self) -> bool { false }
            fn is_idle(&self) -> bool { true }
            fn status(&self) -> Result<Vec<CutStatus>, CutError> { Ok(Vec::new()) }
            fn clear(&self, _: RevertScope) -> Result<Cleared, CutError> { Ok(Cleared::default()) }
            fn meters(&self, _: &CutId) -> Result<Vec<Box<dyn Meter>>, CutError> { Ok(Vec::new()) }
        }
    };
}

enforcer!(OnlyWithin {
    fn lock_within(&self, _: &[&Target], _: Duration) -> Locked {
        Ok(Box::new(Idle))
    }
});

enforcer!(Wrapper {
    fn lock(&self, targets: &[&Target]) -> Locked {
        Idle.lock_within(targets, Duration::ZERO)
    }
});

enforcer!(Neither {});

#[test]
fn one_of_the_two_methods_is_enough() {
    // `Idle` stands twice, because a call must leave nothing behind for the next one.
    for enforcer in [&Idle as &dyn Enforcer, &Idle, &OnlyWithin, &Wrapper] {
        assert!(enforcer.lock(&[]).is_ok(), "{enforcer:?}");
        assert!(enforcer.lock_within(&[], Duration::ZERO).is_ok(), "{enforcer:?}");
    }
}

#[test]
#[should_panic(expected = "Neither` must implement `lock_within` or `lock`")]
fn an_enforcer_with_neither_method_does_not_recurse_without_end() {
    let _ = Neither.lock(&[]);
}
