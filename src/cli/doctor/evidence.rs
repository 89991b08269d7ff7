//! N-8: which source the operator's probe chooses for DDL evidence.

use super::judge::plain;
use crate::clickhouse::{Connection, KeeperQueue, Unproven};
use crate::presentation::note::{Level, Note};
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::types::rule::Rule;

/// Runs the same probe. Both sources are safe, so the note never changes the verdict. A server that cannot be read has its own
/// check.
pub(super) async fn source(connection: &Connection) -> Option<Note> {
    const TABLE: &str = "read from system.distributed_ddl_queue, which is slow when the queue is long";
    let message = match KeeperQueue::default().probe(connection).await {
        Ok(path) => format!("read through system.zookeeper at {path}, which agrees with system.distributed_ddl_queue"),
        Err(Unproven::NothingToCompare) => {
            "read from system.distributed_ddl_queue until a publication in an Atomic database leaves an entry to compare with system.zookeeper".to_owned()
        }
        Err(Unproven::NotFound) => format!("{TABLE}; system.zookeeper does not show the same entries at a known path"),
        Err(Unproven::Unread(ReadFailure::AccessDenied)) => {
            format!("{TABLE}; for the faster source, GRANT SELECT ON system.* (it includes system.zookeeper)")
        }
        Err(Unproven::Unread(ReadFailure::Forbidden)) => {
            format!("{TABLE}; for the faster source, let the user set allow_unrestricted_reads_from_keeper")
        }
        Err(Unproven::Unread(_)) => return None,
    };
    Some(plain(Level::Ok, "DDL evidence", Rule::N8.id(), message, None))
}
