//! What the releases stored (`tests/fixtures`) still works.

#![allow(clippy::unwrap_used, clippy::panic)] // the whole target is tests

mod features;
mod fixtures;
mod objects;
mod rebuilds;
mod receipts;
mod records;
mod resume;
mod servers;
mod words;

use fixtures::{
    BACKFILLS, FEATURES, FIRST, LEDGERS, REBUILDS, assert_keeps, fixture, stored, stored_by, text,
};
