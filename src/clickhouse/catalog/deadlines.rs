//! T-2: reads when the rows of a table's parts expire, and the deadlines that those parts store. The protocol judges.

use crate::clickhouse::rows::Read;
use crate::clickhouse::sql::partitions as sql;
use crate::clickhouse::transport::Endpoint;
use crate::clickhouse::transport::connection::Connection;
use crate::clickhouse::transport::long::QueryLimits;
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::partitions::{Expiry, PartDeadline};
use publication_protocol::sql::parse::TableName;
use publication_protocol::sql::table::ttl::Ttl;
use std::collections::BTreeMap;
use std::time::Duration;

const LIMITS: QueryLimits = QueryLimits { time: Duration::from_secs(300), memory_bytes: 0 };

/// [`sql::deadlines`]. The prefix keeps these names apart from the columns that a TTL reads.
#[derive(clickhouse::Row, serde::Deserialize)]
struct DeadlinesRow {
    #[serde(rename = "__publication_scanned")]
    scanned: Vec<(String, String, u8, i64, i64)>,
    #[serde(rename = "__publication_of_columns")]
    of_columns: Vec<(String, String, i64, i64)>,
    #[serde(rename = "__publication_of_rows")]
    of_rows: Vec<(String, i64, i64)>,
}

impl Read for DeadlinesRow {
    const OF: &'static str = "the TTLs of the candidate's parts";
    const LONG_ANSWER_BYTES_MAX: u64 = 64 << 20;
}

pub(super) async fn read(
    connection: &Connection,
    endpoint: &Endpoint,
    table: &TableName,
    ttls: &[&Ttl],
) -> Result<Vec<PartDeadline>, ReadFailure> {
    if ttls.is_empty() {
        return Ok(Vec::new());
    }
    // The server computes deadlines in its own time zone.
    let settings = vec![("session_timezone", String::new())];
    let rows = connection
        .read_long::<DeadlinesRow>(endpoint, &sql::deadlines(table, ttls), LIMITS, settings)
        .await?;
    let [row] = <[_; 1]>::try_from(rows).map_err(|_| ReadFailure::Malformed)?;
    let of_rows = BTreeMap::from_iter(
        row.of_rows.into_iter().map(|(part, first, last)| (part, Expiry { first, last })),
    );
    let of_columns = BTreeMap::from_iter(
        row.of_columns
            .into_iter()
            .map(|(part, column, first, last)| ((part, column), Expiry { first, last })),
    );
    let deadlines = row.scanned.into_iter().map(|(part, column, is_date, first, last)| {
        let column = Some(column).filter(|name| !name.is_empty());
        let stored = of_rows.get(&part).map(|of_rows| match &column {
            Some(column) => of_columns.get(&(part.clone(), column.clone())).copied().unwrap_or_default(),
            None => *of_rows,
        });
        PartDeadline { part, column, is_date: is_date != 0, due: Expiry { first, last }, stored }
    });
    Ok(deadlines.collect())
}
