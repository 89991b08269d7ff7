//! The decisions of a table rebuild that need no server: how rows are copied into the new table, how the two tables are compared,
//! and what the switch does to clients that insert. `crate::driver::rebuild` runs the steps, and explains the project's words.
//! The *target* is the old, live table, and the *candidate* is the new one. Comments cite the rules Y-1 to Y-21 of `docs/protocol.md`.
//!
//! Each file imports only from those before it in this table, which `tests/layers.rs` checks. Start reading at `method`.
//!
//! | files | what they are about |
//! |---|---|
//! | `risk` | the risks that `spec.accept` can list |
//! | `block_numbers` | which tables keep the block number of each row through merges |
//! | `column`, `query`, `expression`, `aggregates` | columns, and the text of queries, expressions and aggregate functions |
//! | `side`, `narrow_sum` | one table's engine, keys and TTLs, and its sums that can overflow |
//! | `mapping`, `filter`, `dictionaries` | where each new column gets its value, and what `spec.where` and `spec.columns` may read |
//! | `redesign/` | the new table's definition |
//! | `query_log`, `kafka`, `refresh`, `inserts`, `writers` | who inserts, and what the pause and the new columns do to them |
//! | `workload` | making inserts wait during the switch |
//! | `threads`, `unit`, `chunk`, `memory`, `tails`, `sources` | how many threads the copy gets, and which rows of which table it takes next |
//! | `division`, `identity`, `criteria` | splitting large queries, finding rows that would merge wrongly, and what is compared |
//! | `sharding`, `copies`, `feed`, `history` | the data that describes a rebalance, a union or a backfill |
//! | `method` | the whole plan for a copy, which combines the above |
//! | `lookup` | cheaper checks for the keys of new rows |
//! | `changes`, `replay`, `bulk`, `expiry` | what mutations, merges and TTLs mean for rows that are already copied |
//! | `storage`, `crowding` | disk space, and limits on the number of parts |
//! | `backfill/`, `rebalance`, `replicate/` | turning a plan into a backfill through materialized views, a move between shards, or a union of plain copies |
#![allow(missing_docs)]

pub(crate) mod aggregates;
pub mod backfill;
pub(crate) mod block_numbers;
pub(crate) mod bulk;
pub(crate) mod changes;
pub mod chunk;
pub mod column;
pub mod copies;
pub mod criteria;
pub mod crowding;
pub(crate) mod dictionaries;
pub mod division;
pub(crate) mod expiry;
pub(crate) mod expression;
pub mod feed;
pub(crate) mod filter;
pub mod history;
pub mod identity;
mod inserts;
mod kafka;
pub mod lookup;
pub mod mapping;
pub mod memory;
pub mod method;
pub mod narrow_sum;
pub(crate) mod query;
pub mod query_log;
pub(crate) mod rebalance;
pub mod redesign;
pub mod refresh;
pub(crate) mod replay;
pub mod replicate;
pub mod risk;
pub mod sharding;
pub mod side;
pub mod sources;
pub mod storage;
pub(crate) mod tails;
pub mod threads;
pub mod unit;
pub mod workload;
pub mod writers;
