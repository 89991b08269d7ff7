//! The decisions of a table rebuild that need no server: how rows are copied into the new table, how the two tables are compared,
//! and what the switch does to clients that insert. `crate::driver::rebuild` runs the steps, and explains the project's words.
//! The *target* is the old, live table, and the *candidate* is the new one. Comments cite the rules Y-1 to Y-20 of `docs/protocol.md`.
//!
//! Each file imports only from those before it in this table, which `tests/layers.rs` checks. Start reading at `method`.
//!
//! | files | what they are about |
//! |---|---|
//! | `risk` | the risks that `spec.accept` can list |
//! | `column`, `query`, `expression`, `aggregates` | columns, and the text of queries, expressions and aggregate functions |
//! | `side`, `narrow_sum` | one table's engine, keys and TTLs, and its sums that can overflow |
//! | `mapping`, `filter`, `dictionaries` | where each new column gets its value, and what `spec.where` and `spec.columns` may read |
//! | `redesign/` | the new table's definition |
//! | `query_log`, `kafka`, `refresh`, `inserts`, `writers` | who inserts, and what the pause and the new columns do to them |
//! | `workload` | making inserts wait during the switch |
//! | `threads`, `unit`, `chunk`, `tails`, `sources` | how many threads the copy gets, and which rows of which table it takes next |
//! | `division`, `identity`, `criteria` | splitting large queries, finding rows that would merge wrongly, and what is compared |
//! | `sharding`, `feed`, `history` | the data that describes a rebalance or a backfill |
//! | `method` | the whole plan for a copy, which combines the above |
//! | `lookup` | cheaper checks for the keys of new rows |
//! | `changes`, `replay`, `bulk`, `expiry` | what mutations, merges and TTLs mean for rows that are already copied |
//! | `storage`, `crowding` | disk space, and limits on the number of parts |
//! | `backfill/`, `rebalance` | turning a plan into a backfill through materialized views, or into a move between shards |
#![allow(missing_docs)]

pub(crate) mod aggregates;
pub(crate) mod backfill;
pub(crate) mod block_numbers;
pub(crate) mod bulk;
pub(crate) mod changes;
pub(crate) mod chunk;
pub(crate) mod column;
pub(crate) mod criteria;
pub(crate) mod crowding;
pub(crate) mod dictionaries;
pub(crate) mod division;
pub(crate) mod expiry;
pub(crate) mod expression;
pub(crate) mod feed;
pub(crate) mod filter;
pub(crate) mod history;
pub(crate) mod identity;
mod inserts;
mod kafka;
pub(crate) mod lookup;
pub(crate) mod mapping;
pub(crate) mod method;
pub(crate) mod narrow_sum;
pub(crate) mod query;
pub(crate) mod query_log;
pub(crate) mod rebalance;
pub(crate) mod redesign;
pub(crate) mod refresh;
pub(crate) mod replay;
pub(crate) mod risk;
pub(crate) mod sharding;
pub(crate) mod side;
pub(crate) mod sources;
pub(crate) mod storage;
pub(crate) mod tails;
pub(crate) mod threads;
pub(crate) mod unit;
pub(crate) mod workload;
pub(crate) mod writers;
