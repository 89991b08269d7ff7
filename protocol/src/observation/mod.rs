//! What the servers report: topology, table identities, replication health and DDL evidence.

pub mod backlog;
pub mod database;
pub mod failure;
pub mod generation;
pub mod inventory;
pub mod mutation;
pub(crate) mod no_generation;
pub(crate) mod others;
pub mod partitions;
pub mod parts;
pub mod queue;
pub mod rebuild;
pub mod replicas;
pub mod replication_queue;
pub mod unread;
