//! Parsing and quoting of ClickHouse SQL.

pub mod aliases;
pub mod data_type;
pub(crate) mod distributed;
pub(crate) mod elements;
pub mod engine;
pub mod lexer;
pub mod local;
pub mod marks;
pub mod outer;
pub(crate) mod parentheses;
pub mod parse;
pub mod quoting;
pub mod refreshable;
pub mod secrets;
pub mod shape;
pub(crate) mod sharding_key;
pub mod table;
pub mod values;
pub mod varying;
pub mod walk;
pub mod zone;
