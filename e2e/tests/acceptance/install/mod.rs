//! Setting up the operator beside each ClickHouse installer.

pub mod init;
mod installers;

use crate::case::Case;

pub const AREA: &[&[Case]] = &[init::CASES, installers::CASES];
