//! Plans the rebuilds whose rows do not simply go from the old table into the new one on the same shard. Each checks that its case is
//! safe, and then sets where the method reads rows and where it writes them.
//!
//! `backfill` computes the rows again with materialized views, `rebalance` moves them between shards, and `replicate` unites the plain
//! copies of the replicas.

pub mod backfill;
pub(crate) mod rebalance;
pub mod replicate;
