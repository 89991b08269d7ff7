//! N-9: reloads the dictionaries that read a published table, and finds the row policies that its retained table lacks.
//!
//! Both can be repeated at will, so they need no permit and leave nothing in the record.

use crate::clickhouse::rows::DefinitionRow;
use crate::clickhouse::sql::Inner;
use crate::clickhouse::stack::Stack;
use crate::clickhouse::transport::connection::Connection;
use crate::clickhouse::transport::{Answer, Endpoint, settings};
use crate::clickhouse::{catalog::preflight::definition, sql::aftermath as sql};
use futures::future::join_all;
use futures::join;
use publication_protocol::admission::preflight::aftermath::{Load, Need, readers_of};
use publication_protocol::admission::preflight::drop_limit::{RetainedSize, RetainedSizes};
use publication_protocol::admission::preflight::{ConfiguredDictionary, Definition};
use publication_protocol::admission::read_failure;
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::sql::parse::TableName;
use publication_protocol::sql::quoting::identifier;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::{Finding, Severity};
use publication_protocol::types::rule::Rule;
use publication_protocol::types::server_error::ACCESS_DENIED;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::time::Duration;

/// How long a pass waits for one dictionary. The server goes on loading it.
const RELOAD_WAIT: Duration = Duration::from_secs(60);

/// [`sql::loaded_dictionaries`]
#[derive(Deserialize)]
struct DictionaryRow {
    database: String,
    name: String,
    id: String,
    source: String,
    status: String,
    has_failed: u8,
    began_seconds_ago: u64,
    ended_seconds_ago: u64,
}

impl DictionaryRow {
    fn load(&self, definition: Option<&Definition>) -> Load {
        Load {
            began_seconds_ago: self.began_seconds_ago,
            is_running: self.status.ends_with("LOADING"),
            has_failed: self.has_failed != 0,
            is_incremental: definition
                .is_some_and(|it| it.create_query.to_uppercase().contains("UPDATE_FIELD")),
        }
    }
}

/// [`sql::policies`]
#[derive(Deserialize)]
struct PolicyRow {
    table: String,
    short_name: String,
    hides_rows: u8,
    to_all: u8,
    listed: Vec<String>,
}

/// What is left to do, with the endpoints that each finding concerns. Those about a dictionary with old rows are no warnings.
/// Every replica had the target's present rows `changed_seconds_ago`.
pub(crate) async fn settle(
    connection: &Connection,
    target: &TableName,
    retained: Option<&str>,
    changed_seconds_ago: u64,
) -> Vec<Finding> {
    let each = connection.endpoints().iter().map(|endpoint| async move {
        let uncovered = async {
            let Some(retained) = retained else { return Vec::new() };
            let unread = |_| {
                vec![format!(
                    "row policies of {} could not be read, and none covers {retained}",
                    target.table
                )]
            };
            policies(connection, endpoint, target, retained).await.unwrap_or_else(unread)
        };
        let (uncovered, reloaded) =
            join!(uncovered, reload(connection, endpoint, target, changed_seconds_ago));
        let mut left = reloaded.unwrap_or_else(|failure| {
            let why = read_failure(endpoint.label(), failure);
            vec![(why.severity, format!("dictionaries could not be listed: {}", why.message))]
        });
        left.extend(uncovered.into_iter().map(|text| (Severity::Warn, text)));
        left
    });
    let mut found: BTreeMap<(Severity, String), Vec<&str>> = BTreeMap::new();
    for (endpoint, left) in connection.endpoints().iter().zip(join_all(each).await) {
        left.into_iter().for_each(|one| found.entry(one).or_default().push(endpoint.label()));
    }
    let finding = |((severity, text), on): ((Severity, String), Vec<&str>)| {
        let message = format!("dependents: {text} (on {})", on.join(", "));
        Finding::new(severity, ErrorCode::DependentsPresent, Rule::N9.id(), message)
    };
    found.into_iter().map(finding).collect()
}

/// One after the other, because a dictionary may read another.
async fn reload(
    connection: &Connection,
    endpoint: &Endpoint,
    target: &TableName,
    changed_seconds_ago: u64,
) -> Result<Vec<(Severity, String)>, ReadFailure> {
    let mut stack = Stack::read(connection, endpoint, &[sql::loaded_dictionaries()]).await?;
    let (loaded,): (Vec<DictionaryRow>,) = stack.rows()?.pop().ok_or(ReadFailure::Malformed)?;
    if loaded.is_empty() {
        return Ok(Vec::new());
    }
    let definitions: Vec<DefinitionRow> =
        connection.read_any(endpoint, &sql::passing_definitions().here()).await?;
    let definitions: Vec<_> = definitions.into_iter().map(definition).collect();
    let configured = loaded.iter().filter(|row| row.database.is_empty());
    let configured: Vec<_> = configured
        .map(|row| ConfiguredDictionary { name: row.name.clone(), source: row.source.clone() })
        .collect();
    let readers = readers_of(target, &definitions, &configured);
    let mut changed = BTreeMap::from_iter(readers.iter().map(|name| (name, changed_seconds_ago)));
    let mut left = Vec::new();
    for name in &readers {
        let Some(row) = loaded.iter().find(|row| row.database == name.database && row.name == name.table)
        else {
            continue;
        };
        let load = row.load(definitions.iter().find(|it| it.name == *name));
        let need = load.need(changed.get(name).copied().unwrap_or_default());
        let ended_seconds_ago = if need == Need::Nothing { row.ended_seconds_ago } else { 0 };
        for reader in readers_of(name, &definitions, &configured) {
            changed.get_mut(&reader).into_iter().for_each(|ago| *ago = ended_seconds_ago.min(*ago));
        }
        let statement = sql::reload(name, &row.id);
        let (severity, why) = match need {
            Need::Nothing => continue,
            Need::Wait => (Severity::Wait, "it is still loading".to_owned()),
            Need::Reload => {
                match connection
                    .one_shot(endpoint, &statement, settings::plain_statement(), RELOAD_WAIT, None)
                    .await
                    .0
                    .answer
                {
                    Answer::Done { .. } => continue,
                    Answer::Exception(error) if error.code == ACCESS_DENIED => {
                        (Severity::Block, "the operator's user lacks a grant (see `grants`)".to_owned())
                    }
                    Answer::Exception(error) => {
                        (Severity::Block, format!("its reload failed with error {}", error.code))
                    }
                    Answer::NotSent | Answer::Broken => {
                        (Severity::Wait, "its reload got no answer in time".to_owned())
                    }
                }
            }
        };
        // One that has never loaded gives its readers an error, and no old rows.
        let (severity, state) = match row.status.as_str() {
            "FAILED" => (Severity::Warn, "is not loaded"),
            _ => (severity, "may have old rows"),
        };
        left.push((
            severity,
            format!("dictionary {} {state}, because {why}; run {}", name.table, statement.text()),
        ));
    }
    Ok(left)
}

/// A filter may quote the values of rows, so the policy that is printed has none: it hides every row from the same users.
async fn policies(
    connection: &Connection,
    endpoint: &Endpoint,
    target: &TableName,
    retained: &str,
) -> Result<Vec<String>, ReadFailure> {
    let read = [sql::policies(&target.database, &[&target.table, retained])];
    let rows: Vec<PolicyRow> = Stack::read(connection, endpoint, &read).await?.rows()?;
    let is_uncovered = |row: &&PolicyRow| {
        let has_namesake =
            rows.iter().any(|other| other.table == retained && other.short_name == row.short_name);
        row.hides_rows != 0 && !has_namesake && (row.to_all != 0 || !row.listed.is_empty())
    };
    let text = |row: &PolicyRow| {
        let mut to: Vec<String> = row.listed.iter().map(|name| identifier(name)).collect();
        if row.to_all != 0 {
            // A rollback counts the table's rows.
            to.insert(0, "ALL EXCEPT <the operator's user>".to_owned());
        }
        format!(
            "row policy {} does not protect the retained table {retained}; run CREATE ROW POLICY {} ON {}.{} AS RESTRICTIVE USING 0 TO {}",
            row.short_name,
            identifier(&row.short_name),
            identifier(&target.database),
            identifier(retained),
            to.join(", ")
        )
    };
    Ok(rows.iter().filter(is_uncovered).map(text).collect())
}

/// [`publication_protocol::driver::ports::Catalog::retained_sizes`]
pub(super) async fn retained_sizes(connection: &Connection, database: &str, target: &str) -> RetainedSizes {
    let reads = &sql::retained_sizes(database, target);
    let (tables, failures) = connection.at_each(|endpoint| sizes_at(connection, endpoint, reads)).await;
    RetainedSizes { tables: tables.concat(), failures }
}

async fn sizes_at(
    connection: &Connection,
    endpoint: &Endpoint,
    reads: &[Inner],
) -> Result<Vec<RetainedSize>, ReadFailure> {
    let mut stack = Stack::read(connection, endpoint, reads).await?;
    let tables: Vec<(String, u64, u64)> = stack.rows()?;
    let unaudited: Vec<(String,)> = stack.rows()?;
    // The profile's value comes first, and counts before the server's.
    let limits: Vec<(String, String)> = [stack.rows()?, stack.rows()?].concat();
    let limit = |setting: &str| {
        let mut values = limits.iter().filter(|(name, _)| name == setting);
        values.find_map(|(_, value)| value.parse::<u64>().ok()).unwrap_or_default()
    };
    let sized = |(table, whole, largest): (String, u64, u64)| RetainedSize {
        endpoint: endpoint.label().to_owned(),
        unaudited: unaudited.iter().any(|(name,)| *name == table),
        table,
        whole: (whole, limit("max_table_size_to_drop")),
        partition: (largest, limit("max_partition_size_to_drop")),
    };
    Ok(tables.into_iter().map(sized).collect())
}
