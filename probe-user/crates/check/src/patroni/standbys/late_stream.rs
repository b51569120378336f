//! Patroni's settings for a stream that came back late. [`SlowStreams`] has the facts and the words.

use crate::{
    causes::{Advice, Cause, Run, STREAM_TIMEOUT, SlowStreams},
    patroni::command::{self, Varied},
};

const RECEIVER: &str = "postgresql.parameters.wal_receiver_timeout";
const SENDER: &str = "postgresql.parameters.wal_sender_timeout";

pub(crate) fn slow_stream(run: &Run<'_>) -> Option<Cause> {
    let streams = SlowStreams::find(run)?;
    Some(streams.cause(run).advising(advise_shorter_timeouts(run)))
}

fn advise_shorter_timeouts(run: &Run<'_>) -> Option<Advice> {
    let to = format!("{}s", STREAM_TIMEOUT.as_secs());
    let varied = Varied { key: RECEIVER, from: run.setting(RECEIVER).unwrap_or("60s"), to: &to };
    command::advice(run, &varied, &[format!("{SENDER}={to}")], &SlowStreams::effect())
}
