//! The Keeper record: its formats, who may hold it, and how it is read and written.

mod bad_reads;
mod codec;
mod compare_and_swap;
mod formats;
mod identity;
pub mod ownership;
mod phases;
mod properties;
mod rereads;
mod timeouts_and_verdicts;
