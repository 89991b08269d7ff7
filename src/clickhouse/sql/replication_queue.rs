//! The read of the errors in a server's replication queues (B-8).

use super::{Inner, SERVER, literal};
use publication_protocol::sql::parse::TableName;

/// An entry often fails once or twice, for example while its part is being merged.
const TRIES_MIN: u32 = 3;

/// The server reduces each exception to its code. A replica that has only merges left has all its data, so those do not count.
pub(in crate::clickhouse) fn errors(of: Option<&TableName>) -> Inner {
    let only =
        of.map(|it| format!("database = {} AND table = {} AND ", literal(&it.database), literal(&it.table)));
    Inner::new(format!(
        "SELECT DISTINCT {SERVER}, toValidUTF8(database) AS db, toValidUTF8(table) AS name, \
         toUInt32OrZero(extract(last_exception, 'Code: ([0-9]+)')) AS code FROM system.replication_queue \
         WHERE {}type != 'MERGE_PARTS' AND num_tries >= {TRIES_MIN} AND code != 0 ORDER BY db, name, code",
        only.unwrap_or_default()
    ))
}
