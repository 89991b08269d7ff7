//! What the servers report: topology, table identities, replication health and DDL evidence.

pub(crate) mod backlog;
pub mod database;
pub(crate) mod failure;
pub mod generation;
pub mod inventory;
pub(crate) mod members;
pub(crate) mod mutation;
pub(crate) mod no_generation;
pub(crate) mod others;
pub(crate) mod partitions;
pub(crate) mod parts;
pub mod queue;
pub(crate) mod rebuild;
pub(crate) mod unread;
