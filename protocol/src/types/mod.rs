//! Names, digests, codes, rules, findings and limits. Every other folder builds on these.

pub mod canonical;
pub mod cause;
pub mod code;
pub mod finding;
pub mod identity;
pub mod limits;
pub mod phase;
pub mod remedies;
pub mod risk;
pub mod rule;
pub mod server_error;
pub mod text;
