//! Operators that are killed, upgraded, cut off, or run side by side.

mod concurrent;
pub mod killed;
pub mod leader;
mod outages;
mod upgrade;

use crate::case::Case;

pub const AREA: &[&[Case]] =
    &[concurrent::CASES, killed::CASES, leader::CASES, outages::CASES, upgrade::CASES];
