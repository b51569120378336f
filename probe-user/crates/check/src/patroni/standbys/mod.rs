//! What Patroni adds to the reasons why writes reached no standby, or why a stream came back late.

mod late_stream;
mod unreplicated_writes;

pub(crate) use late_stream::slow_stream;
pub(crate) use unreplicated_writes::unreplicated;
