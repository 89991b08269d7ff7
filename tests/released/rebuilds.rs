//! The rows in which release 0.1.2 kept a rebuild's progress.

use super::records::raw;
use super::{REBUILDS, assert_keeps, stored_by};
use publication_protocol::unstable::rebuild::Rebuild;
use std::collections::BTreeSet;

// proves: O-1
#[test]
fn a_rebuild_in_any_stage_opens_and_keeps_every_field() {
    let mut stages = BTreeSet::new();
    // The turn row only says which rebuild may pause.
    for row in stored_by(REBUILDS, "rebuilds").iter().map(raw).filter(|row| row.phase != "REBUILD_TURN") {
        let rebuild = Rebuild::decode(&row).unwrap_or_else(|error| panic!("{error:?}: {row:?}"));
        assert_eq!(<&str>::from(rebuild.stage), row.phase);
        let stored = serde_json::from_str(&row.payload).unwrap();
        assert_keeps(&row.phase, &stored, &serde_json::to_value(rebuild).unwrap());
        stages.insert(row.phase);
    }
    assert_eq!(stages.len(), 7, "{stages:?}");
}
