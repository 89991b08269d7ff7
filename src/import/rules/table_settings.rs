//! Fits the settings of a table to the version of the new cluster.

use super::object::Object;
use publication_protocol::sql::engine::SETTINGS_FOR_COPIES;
use publication_protocol::sql::shape::Shape;
use std::collections::BTreeSet;

/// It changes only how queries are planned, and some servers write it into every definition.
const STATISTICS: &str = "auto_statistics_types";

/// Names of MergeTree settings.
#[derive(Debug, Default)]
pub(in crate::import) struct TableSettings {
    /// The new server has these.
    pub known: BTreeSet<String>,
    /// The source has these, and the new server is too old for them.
    pub newer: BTreeSet<String>,
}

impl TableSettings {
    /// Adds what the new server needs to accept the source's table, and removes what it lacks and no row depends on.
    pub(super) fn adapt(&self, shape: &mut Shape, table: &Object) {
        for setting in table.parsed_engine().settings_for_a_copy(&table.create_table_query) {
            if self.known.contains(setting) {
                shape.add_setting(setting, "1");
            }
        }
        for setting in SETTINGS_FOR_COPIES.into_iter().chain([STATISTICS]) {
            if self.newer.contains(setting) {
                shape.remove_setting(setting);
            }
        }
    }

    /// Gives a setting of this definition for which the new server would refuse it.
    pub(super) fn unknown(&self, definition: &str) -> Option<String> {
        Shape::parse(definition)?.settings().into_keys().find(|setting| self.newer.contains(setting))
    }
}
