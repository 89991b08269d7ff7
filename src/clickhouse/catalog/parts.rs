//! Y: the parts that one server lists for a snapshot.
//!
//! Replicas list nearly the same parts, and so do the snapshots of a rebuild and of its publication. The process keeps the facts of
//! such a part once. This is no cache: every snapshot reads every part, and only facts that are equal in every field are shared.

use crate::clickhouse::sql::rebuild::READ_OF_PARTS;
use crate::clickhouse::stack::LargeRead;
use parking_lot::Mutex;
use publication_protocol::observation::parts::{Part, PartFacts};
use publication_protocol::sql::parse::TableName;
use std::collections::{BTreeMap, HashSet};
use std::sync::{Arc, LazyLock};

static KNOWN: LazyLock<Mutex<HashSet<Arc<PartFacts>>>> = LazyLock::new(Mutex::default);

fn shared(facts: PartFacts) -> Arc<PartFacts> {
    let mut known = KNOWN.lock();
    if let Some(equal) = known.get(&facts) {
        return Arc::clone(equal);
    }
    let facts = Arc::new(facts);
    known.insert(Arc::clone(&facts));
    facts
}

/// Frees the facts that no part refers to any more.
pub(super) fn forget_unused() {
    KNOWN.lock().retain(|facts| Arc::strong_count(facts) > 1);
}

#[derive(Default)]
pub(super) struct PartRows {
    by_table: BTreeMap<TableName, Vec<(Part, u64)>>,
    /// A row could not be parsed, so a part is missing.
    pub(super) is_malformed: bool,
}

impl PartRows {
    /// The parts of this table, each with its `data_version`.
    pub(super) fn of(&self, table: &TableName) -> Vec<(Part, u64)> {
        self.by_table.get(table).cloned().unwrap_or_default()
    }
}

impl LargeRead for PartRows {
    const AT: Option<u8> = Some(READ_OF_PARTS);

    fn take_in(&mut self, json: &str) {
        let Ok((database, table, data_version, facts)) = serde_json::from_str(json) else {
            self.is_malformed = true;
            return;
        };
        let part = Part { facts: shared(facts) };
        self.by_table.entry(TableName { database, table }).or_default().push((part, data_version));
    }
}
