//! Single checks of admission, on inputs that a whole run gives rarely.

mod absence;
mod changes;
mod rebuild;
mod retention;
mod tables;

use super::samples::*;
use super::{Admitted, Terms, admit};
use crate::observation::failure::ReadFailure;
use crate::observation::replicas::ReplicasAnswer;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::rule::Rule;

fn admitted(answer: &ReplicasAnswer) -> Result<Admitted, Vec<Finding>> {
    admit(&names(), ANY_ROWS, false, &Terms::default(), answer)
}

fn failures(count: usize) -> Vec<(String, ReadFailure)> {
    (0..count).map(|n| (format!("h{}:9000", 3 - n), ReadFailure::Unavailable)).collect()
}
