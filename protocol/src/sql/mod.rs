//! Parsing and quoting of ClickHouse SQL.

pub(crate) mod parse;
pub mod quoting;
