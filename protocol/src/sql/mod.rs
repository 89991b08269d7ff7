//! Parsing and quoting of ClickHouse SQL.

pub mod data_type;
pub(crate) mod distributed;
pub(crate) mod engine;
pub(crate) mod lexer;
pub(crate) mod local;
pub(crate) mod marks;
pub(crate) mod parentheses;
pub(crate) mod parse;
pub mod quoting;
pub(crate) mod shape;
pub(crate) mod sharding_key;
pub mod values;
