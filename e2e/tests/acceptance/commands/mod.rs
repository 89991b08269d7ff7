//! The commands that plan, inspect and diagnose.

mod asking;
pub mod cli;
pub mod doctor;
mod error_pages;
mod first_hour;
mod messages;
mod new_tables;
mod options;
mod planned;
pub mod receipts;
mod spellings;

use crate::case::Case;

pub const AREA: &[&[Case]] = &[
    asking::CASES,
    cli::CASES,
    doctor::CASES,
    error_pages::CASES,
    first_hour::CASES,
    messages::CASES,
    new_tables::CASES,
    options::CASES,
    planned::CASES,
    receipts::CASES,
    spellings::CASES,
];
