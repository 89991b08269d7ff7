//! Repairs, and the other ways out of a blocked publication.

pub mod automatic_repair;
mod lost_kubernetes;
mod repair_verdicts;
mod runbook;
