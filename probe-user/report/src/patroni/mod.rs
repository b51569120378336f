//! What only the reports of a Patroni cluster have. The frame reaches it through [`system`](crate::system).

pub(crate) mod changes;
pub(crate) mod facts;
pub(crate) mod lanes;
pub(crate) mod numbers;
pub(crate) mod screen;
