//! What the releases stored (`tests/fixtures`) still works.

#[path = "../../protocol/tests/support/fake_catalog.rs"]
mod fake_catalog;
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
    BACKFILLS, FEATURES, FIRST, GUARDS, IMPORTS, LEDGERS, REBUILDS, TAILS, UNIONS, assert_keeps, fixture,
    stored, stored_by, text,
};
