//! Clusters with several shards.

mod admission;
mod distribution;
pub mod records;
