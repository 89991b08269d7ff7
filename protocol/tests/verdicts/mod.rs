//! What a person's verdict may change.

mod decisions;
mod evidence;
mod judgement;
mod late_statements;
mod races;
mod rebound;
