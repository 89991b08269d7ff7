//! Tables that only some replicas hold.

pub mod publication;
mod transitions;
