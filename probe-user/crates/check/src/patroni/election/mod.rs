//! Why no standby took over, or only late.

mod early_revert;
mod expired_key;
mod kept_key;
mod refused;

pub(crate) use early_revert::reverted_during_the_promotion;
pub(crate) use expired_key::key_had_to_expire;
pub(crate) use kept_key::key_was_kept;
pub(crate) use refused::{advise_more_lag, refusals};
