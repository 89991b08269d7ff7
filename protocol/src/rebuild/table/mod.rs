//! Reads what ClickHouse shows of one table or view: its columns, engine, keys and TTLs, and the SQL text in them.
//! `side` combines these into one description of the old or the new table.

pub(crate) mod aggregates;
pub(crate) mod block_numbers;
pub(crate) mod expression;
pub mod narrow_sum;
pub(crate) mod query;
pub mod side;
