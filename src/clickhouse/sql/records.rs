//! reads over all records of a control table, and over many published targets.

use super::{Inner, SERVER, control_table, literals};
use publication_protocol::authority::control_table::BINDING_KEY;
use publication_protocol::types::phase::Phase;
use publication_protocol::verdict::follow::MEMBERSHIP_KEY;
use std::collections::BTreeSet;

/// Every record's key and version, and whether it may have work for the upkeep. No payload is sent.
pub(in crate::clickhouse) fn record_keys(control_database: &str) -> Inner {
    let ended = literals(Phase::ALL.into_iter().filter(|phase| phase.is_final()).map(Phase::as_str));
    Inner::new(format!(
        "SELECT {SERVER}, target_key, toInt64(_version) AS version, \
         toUInt8(position(payload, '\"retention\":') > 0 OR position(payload, '\"twin\":') > 0 \
         OR position(payload, '\"retained\":[{{') > 0) AS retains, \
         toUInt8(phase NOT IN ({ended}) OR position(payload, '\"receipt\":null') > 0 \
         OR position(payload, '\"fenced\":[{{') > 0) AS open \
         FROM {} WHERE target_key NOT IN ({})",
        control_table(control_database),
        literals([BINDING_KEY, MEMBERSHIP_KEY])
    ))
}

/// The records with these keys. KeeperMap reads no other.
pub(in crate::clickhouse) fn records(control_database: &str, keys: &[&str]) -> Inner {
    Inner::new(format!(
        "SELECT {SERVER}, toUInt8(1) AS found, target_key, operation_id, fence_token, phase, dispatch_epoch, payload, \
         toString(payload_sha256) AS payload_sha256, toInt64(_version) AS version FROM {} WHERE target_key IN ({})",
        control_table(control_database),
        literals(keys.iter().copied())
    ))
}

/// Two plain lists, because system tables use only those to skip tables.
fn among(column: &str, targets: &[(&str, &str)]) -> String {
    let (databases, names): (BTreeSet<&str>, BTreeSet<&str>) = targets.iter().copied().unzip();
    format!("database IN ({}) AND {column} IN ({})", literals(databases), literals(names))
}

/// what these tables are. They are given by database and name.
pub(in crate::clickhouse) fn target_tables(targets: &[(&str, &str)]) -> Inner {
    super::tables_where(&among("name", targets))
}

/// Where they replicate. These columns cost no Keeper request.
pub(in crate::clickhouse) fn target_replication(targets: &[(&str, &str)]) -> Inner {
    super::replication_where(&among("table", targets))
}
