//! What the releases stored, on a real API server and real ClickHouse servers.

mod crds;
#[path = "../../../../tests/released/fixtures.rs"]
mod fixtures;
mod objects;
mod upgrade;

use fixtures::{
    BACKFILLS, FEATURES, FIRST, GUARDS, IMPORTS, LEDGERS, REBUILDS, TAILS, UNIONS, assert_keeps, fixture,
    stored, stored_by, text,
};
use publication_e2e::paths::root;
