//! Formats findings and results as text, for the commands and for the plans that the operator writes.

pub(crate) mod audit;
pub(crate) mod label;
pub mod note;
pub mod pages;
pub(crate) mod text;
