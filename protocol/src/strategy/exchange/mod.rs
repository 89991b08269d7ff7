//! Publishes a whole table with one EXCHANGE, then renames the old table and drops it.

pub mod classify;
pub(crate) mod cleanup_health;
pub mod replica;
pub mod step;
