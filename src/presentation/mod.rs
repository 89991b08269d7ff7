//! How findings and results are shown. The commands share it with the plans that the operator writes.

pub(crate) mod audit;
pub(crate) mod label;
pub mod note;
pub mod pages;
pub(crate) mod text;
