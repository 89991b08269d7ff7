//! Setting up the operator beside each ClickHouse installer.

mod apply;
pub mod init;
mod installers;
pub mod newcomer;

use crate::case::Case;

pub const AREA: &[&[Case]] = &[init::CASES, apply::CASES, installers::CASES];
