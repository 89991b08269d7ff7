//! Reads the settings that decide what a table's definition means. Each row has a name and a value (B-4).

use super::{Inner, literals};
use publication_protocol::admission::preflight::server_settings::{
    SESSION_ZONE, TIME_ZONE, TUPLE_SUMS, of_profiles,
};

pub(in crate::clickhouse) fn all() -> Inner {
    Inner::new(format!(
        "SELECT name, value FROM (SELECT name, value FROM system.merge_tree_settings WHERE name = '{TUPLE_SUMS}' \
         UNION ALL SELECT name, value FROM system.settings WHERE name IN ({}) \
         UNION ALL SELECT arrayJoin(['{TIME_ZONE}', '{SESSION_ZONE}']) AS name, \
         if(name = '{TIME_ZONE}', serverTimezone(), timezone()) AS value)",
        literals(of_profiles())
    ))
}
