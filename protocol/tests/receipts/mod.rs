//! Audit receipts.

pub mod contents;
mod live;
mod schema;
mod tampered;
