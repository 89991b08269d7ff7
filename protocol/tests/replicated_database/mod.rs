//! Publications in a `Replicated` database.

pub mod log;
mod publication;
