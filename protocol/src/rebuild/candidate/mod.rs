//! Decides what the new table is, and what goes into it: its definition (`redesign`), the value of each column (`mapping` and
//! `dictionaries`), and which rows it gets (`filter`).

pub mod dictionaries;
pub(crate) mod filter;
pub mod mapping;
pub mod redesign;
