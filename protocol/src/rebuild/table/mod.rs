//! Reads what ClickHouse shows of one table or view: its columns, engine, keys and TTLs, and the SQL text in them.
//! Nothing here knows a second table. `side` puts the rest together.

pub(crate) mod aggregates;
pub(crate) mod block_numbers;
pub mod column;
pub(crate) mod expression;
pub mod narrow_sum;
pub(crate) mod query;
pub mod side;
