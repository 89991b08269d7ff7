//! The swap of one whole table and its cleanup, with a fault at each step.

mod answers;
pub mod basics;
mod budgets;
mod crowd;
mod drift;
mod faults;
mod late;
mod names;
mod refusals;
mod requested;
mod scenarios;
mod speed;
mod stuck;

use crate::case::Case;

pub const AREA: &[&[Case]] = &[
    answers::CASES,
    basics::CASES,
    budgets::CASES,
    crowd::CASES,
    drift::CASES,
    faults::CASES,
    late::CASES,
    names::CASES,
    refusals::CASES,
    requested::CASES,
    scenarios::CASES,
    speed::CASES,
    stuck::CASES,
];
