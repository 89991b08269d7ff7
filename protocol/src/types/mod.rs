//! Names, digests, codes, rules, findings and limits. Every other folder builds on these.

pub mod canonical;
pub(crate) mod cause;
pub mod code;
pub mod finding;
pub mod identity;
pub mod limits;
pub mod phase;
pub(crate) mod remedies;
pub mod rule;
#[doc(hidden)]
pub mod server_error;
pub(crate) mod text;
