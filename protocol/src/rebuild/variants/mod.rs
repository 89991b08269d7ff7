//! Plans the rebuilds in which a server does more than copy its old table into its new one. Each checks that its case is safe, and then
//! sets where the method reads rows and where it writes them.
//!
//! `backfill` computes the rows again with materialized views, `rebalance` moves them between shards, and `replicate` unites the separate
//! copies that the replicas have of a table which is not replicated. `new_query` lets a backfill change its views, and `conversion`
//! first gives a view without `TO` a table of its own.

pub mod backfill;
pub(crate) mod conversion;
pub(crate) mod new_query;
pub mod rebalance;
pub mod replicate;
