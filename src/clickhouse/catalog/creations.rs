//! reads when a target and its candidate were created and last written to.

use crate::clickhouse::rows::rows;
use crate::clickhouse::sql::creations::{creations, last_writes};
use crate::clickhouse::transport::connection::Connection;
use publication_protocol::admission::age::{Creation, Creations};
use publication_protocol::admission::writes::LastWrite;

rows! {
    /// [`creations`]
    CreationRow of "system.zookeeper" {
        id: String,
        seconds: i64,
        created_by: i64,
    }
    /// [`last_writes`]
    WriteRow of "system.zookeeper" {
        id: String,
        keeper_path: String,
        partition_id: String,
        written_by: i64,
        committed_by: i64,
        block: i64,
        seconds: i64,
    }
}

impl WriteRow {
    fn into_write(self) -> LastWrite {
        LastWrite {
            group: if self.keeper_path.is_empty() { self.server + &self.id } else { self.keeper_path },
            uuid: self.id,
            partition: self.partition_id,
            transaction: (self.written_by > 0).then_some(self.written_by),
            commit: (self.committed_by > 0).then_some(self.committed_by),
            block: self.block,
            seconds: self.seconds,
        }
    }
}

pub(super) async fn read(connection: &Connection, database: &str, tables: &[&str]) -> Creations {
    let (created, written) = (creations(database, tables).here(), last_writes(database, tables).here());
    let ((rows, failures), (writes, unread)) = futures::join!(
        connection.at_each(|endpoint| connection.read_any::<CreationRow>(endpoint, &created)),
        connection.at_each(|endpoint| connection.read_any::<WriteRow>(endpoint, &written)),
    );
    let creation = |row: CreationRow| Creation {
        seconds: row.seconds,
        transaction: (row.created_by > 0).then_some(row.created_by),
        uuid: row.id,
    };
    Creations {
        tables: rows.into_iter().flatten().map(creation).collect(),
        writes: writes.into_iter().flatten().map(WriteRow::into_write).collect(),
        failures: if failures.is_empty() { unread } else { failures },
    }
}
