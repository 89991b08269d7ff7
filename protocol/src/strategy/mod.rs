//! Ways to publish a candidate. Each owns its statements, its proof and its cleanup.

pub(crate) mod exchange;
