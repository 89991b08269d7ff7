//! What the releases stored (`tests/fixtures`) still works.

mod features;
mod fixtures;
mod objects;
mod rebuilds;
mod receipts;
mod records;
mod resume;
mod servers;
mod words;

use crate::checkout::root;
use fixtures::{
    BACKFILLS, FEATURES, FIRST, IMPORTS, LEDGERS, REBUILDS, TAILS, UNIONS, assert_keeps, fixture, stored,
    stored_by, text,
};
