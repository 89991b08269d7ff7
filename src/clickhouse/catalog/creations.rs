//! reads when a target and its candidate were created.

use crate::clickhouse::rows::Read;
use crate::clickhouse::sql::creations::creations;
use crate::clickhouse::transport::connection::Connection;
use clickhouse::Row;
use publication_protocol::unstable::{Creation, Creations};
use serde::Deserialize;

/// [`creations`]
#[derive(Row, Deserialize)]
struct CreationRow {
    #[serde(rename = "server")]
    _server: String,
    id: String,
    seconds: i64,
    created_by: i64,
}

impl Read for CreationRow {
    const OF: &'static str = "system.zookeeper";
}

pub(super) async fn read(connection: &Connection, database: &str, tables: &[&str]) -> Creations {
    let sql = creations(database, tables).here();
    let (rows, failures) =
        connection.at_each(|endpoint| connection.read_any::<CreationRow>(endpoint, &sql)).await;
    let creation = |row: CreationRow| Creation {
        seconds: row.seconds,
        transaction: (row.created_by > 0).then_some(row.created_by),
        uuid: row.id,
    };
    Creations { tables: rows.into_iter().flatten().map(creation).collect(), failures }
}
