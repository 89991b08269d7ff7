//! The decisions of `certify`: what it creates, which rows each server must have, and what a result means. Nothing here has I/O.

pub(super) mod feature;
pub(super) mod report;
pub(super) mod rows;
pub(super) mod status;
pub(super) mod verdict;
