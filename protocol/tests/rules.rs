//! The rules of the protocol, a folder for each feature: one program, because linking forty takes minutes.

mod placing;
mod support;

mod admission;
mod bootstrap;
mod checks;
mod cleanup;
mod control_table;
mod partitions;
mod placement;
mod preflight;
mod publication;
mod rebuilding;
mod receipts;
mod record;
mod recovery;
mod replicated_database;
mod reports;
mod retention;
mod sets;
mod shards;
mod verdicts;
