//! Cuts the copy into INSERTs. `sources` lists the tables to read, `unit` says whether rows are taken by block, part or partition,
//! and `chunk` chooses the next ones. `tails` leaves the newest rows for last, and `threads` and `memory` keep a statement
//! within the server's limits.

pub mod chunk;
pub mod memory;
pub mod sources;
pub(crate) mod tails;
pub mod threads;
pub mod unit;
