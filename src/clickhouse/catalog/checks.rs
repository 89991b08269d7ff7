//! reads the content version, and runs the queries of a check. Numbers only: the protocol judges.

use crate::clickhouse::ddl::partitions::names;
use crate::clickhouse::rows::rows;
use crate::clickhouse::sql;
use crate::clickhouse::transport::Endpoint;
use crate::clickhouse::transport::connection::Connection;
use crate::clickhouse::transport::long::QueryLimits;
use crate::clickhouse::transport::settings::NO_CONDITION_CACHE;
use futures::future::try_join_all;
use publication_protocol::admission::checks::{
    ContentAnswer, ContentAsk, Job, Measurement, Query, Reading, ReplicaContent, Scan, TableContent,
    Unmeasured,
};
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::sql::engine::EngineName;
use publication_protocol::sql::table::column::Column;
use publication_protocol::types::identity::ServerUuid;

rows! {
    /// [`sql::checks::content`]
    ContentRow of "the candidate's columns and parts" {
        found_tables: Vec<(String, String, String, u64)>,
        found_columns: Vec<(String, u64, String, String, String)>,
        keeper_path: String,
        content_version: String,
        other_tables: String,
        counted: u64,
        rows_in_parts: u64,
        kept_rows: u64,
    }
    /// [`sql::checks::engine`]
    EngineRow of "a table's engine" {
        found_engine: String,
    }
    /// [`sql::checks::scan`]
    ScanRow of "the result of a check" {
        scanned: u64,
        found: u64,
    }
}

impl ContentRow {
    fn table(&self, wanted: &str) -> Option<TableContent> {
        let (_, uuid, engine, rows) = self.found_tables.iter().find(|(name, ..)| name == wanted)?.clone();
        let mut columns: Vec<_> =
            self.found_columns.iter().filter(|(of, ..)| of == wanted).cloned().collect();
        columns.sort();
        let mut table = TableContent::default();
        (table.uuid, table.engine, table.rows) = (uuid, engine, rows);
        table.columns =
            columns.into_iter().map(|(_, _, name, of, kind)| Column::new(name, of, kind.into())).collect();
        Some(table)
    }
}

/// One query for each replica, at its own endpoint.
pub(super) async fn contents(connection: &Connection, ask: &ContentAsk) -> ContentAnswer {
    let mut answer = ContentAnswer::default();
    (answer.replicas, answer.failures) =
        connection.at_each(|endpoint| content(connection, endpoint, ask)).await;
    answer
}

async fn content(
    connection: &Connection,
    endpoint: &Endpoint,
    ask: &ContentAsk,
) -> Result<(ServerUuid, ReplicaContent), ReadFailure> {
    let mut content = ReplicaContent::default();
    if ask.is_unadmitted() {
        let (server, rows) = connection.read::<EngineRow>(endpoint, &sql::checks::engine(ask)).await?;
        content.table.engine = rows.into_iter().next().ok_or(ReadFailure::Malformed)?.found_engine;
        if content.table.engine.is_empty() {
            return Err(ReadFailure::NoTable);
        }
        if !content.table.engine.is_merge_tree() {
            return Ok((server, content));
        }
    }
    let (server, rows) = connection.read::<ContentRow>(endpoint, &sql::checks::content(ask)).await?;
    let [row] = <[_; 1]>::try_from(rows).map_err(|_| ReadFailure::Malformed)?;
    content.table = row.table(&ask.table).ok_or(ReadFailure::NoTable)?;
    // `total_rows` includes lightweight deletes until a merge removes them.
    content.table.rows = row.counted;
    content.rows_in_parts = row.rows_in_parts;
    content.kept_rows = row.kept_rows;
    content.target = row.table(&ask.target);
    (content.keeper_path, content.version, content.other_tables) =
        (row.keeper_path, row.content_version, row.other_tables);
    Ok((server, content))
}

/// Runs the queries of a job as the user of `login`. `connection` is the operator's, which knows each server's endpoint.
pub(crate) async fn measure(
    connection: &Connection,
    login: &Connection,
    job: &Job,
    limits: QueryLimits,
) -> Measurement {
    try_join_all(job.queries.iter().map(|query| async move {
        let reading = reading(connection, login, (&job.name, query), limits).await;
        reading.map_err(|failure| Unmeasured::Query(query.replica.clone(), failure))
    }))
    .await
}

async fn reading(
    connection: &Connection,
    login: &Connection,
    (check, query): (&str, &Query),
    limits: QueryLimits,
) -> Result<Reading, ReadFailure> {
    let endpoint = connection.endpoint_of(&query.server).await.ok_or(ReadFailure::Unavailable)?;
    let text = sql::checks::scan(&query.scan);
    let mut settings = vec![("log_comment", format!("publication check {check}"))];
    let (cache, off) = NO_CONDITION_CACHE;
    if !names(login, endpoint, &sql::partitions::changeable(&[cache], false)).await?.is_empty() {
        settings.push((cache, off.to_owned()));
    }
    if let Scan::Sql(_, candidate, target) = &query.scan {
        settings.push(("database", candidate.database.clone()));
        settings.push(("param_candidate", candidate.table.clone()));
        settings.push(("param_target", target.clone()));
    }
    match login.read_long::<ScanRow>(endpoint, &text, limits, settings).await?.as_slice() {
        [row] if ServerUuid::parse(&row.server).as_ref() == Some(&query.server) => {
            Ok((row.scanned, row.found))
        }
        [_] => Err(ReadFailure::WrongServer),
        _ => Err(ReadFailure::Malformed),
    }
}
