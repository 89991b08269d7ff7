//! Repairs and verdicts, for publications that stopped halfway.

mod old_table_lost;
mod page;
pub mod repair_automatic;
mod repair_command;
pub mod verdicts;
mod verdicts_beside;
mod ways_out;

use crate::case::Case;

pub const AREA: &[&[Case]] = &[
    old_table_lost::CASES,
    repair_automatic::CASES,
    repair_command::CASES,
    verdicts::CASES,
    verdicts_beside::CASES,
    ways_out::CASES,
];
