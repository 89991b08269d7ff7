//! Cuts the copy into INSERTs. `sources` lists the tables to read, `unit` says how progress is counted, and `chunk` chooses the next rows.
//! `tails` leaves the newest rows for last, and `threads` and `memory` keep a statement within the server's limits.

pub mod chunk;
pub mod memory;
pub mod sources;
pub(crate) mod tails;
pub mod threads;
pub mod unit;
