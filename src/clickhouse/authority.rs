//! C: the control table as a raw table. Judging what a mutation meant is the protocol's business, not this module's.

use super::control_table::ControlTableDefinition;
use super::rows::StoredRow;
use super::sql;
use super::transport::connection::Connection;
use super::transport::error::mutation_outcome;
use super::transport::settings;
use super::transport::sharing::SharedReads;
use super::transport::{Answer, Endpoint};
use futures::future::join_all;
use publication_protocol::authority::control_table::{BINDING_KEY, ControlTableSeen};
use publication_protocol::authority::read::AuthorityRead;
use publication_protocol::authority::{Mutation, MutationAnswer, MutationOutcome};
use publication_protocol::driver::ports::ControlTable;
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::record::{RawRow, VersionedRow};
use publication_protocol::types::identity::ServerUuid;
use rand::TryRng as _;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// ClickHouse's default `max_query_size`.
const DEFAULT_QUERY_BYTES_MAX: usize = 256 << 10;

/// By the records' keys.
static SHARED: SharedReads<String, Vec<StoredRow>> = SharedReads::new();

/// The control table behind a connection.
#[derive(Debug, Clone)]
pub struct Authority {
    connection: Arc<Connection>,
}

impl Authority {
    /// Reads and writes over this connection.
    pub fn new(connection: Arc<Connection>) -> Self {
        Self { connection }
    }

    /// Takes the answer to a part of [`sql::record`]. If that has no row, nothing says who answered, and the whole is read.
    async fn seen(
        &self,
        endpoint: &Endpoint,
        key: &str,
        short: Result<(ServerUuid, Vec<StoredRow>), ReadFailure>,
    ) -> Result<(ServerUuid, Seen), ReadFailure> {
        let database = self.connection.control_database();
        let (server, rows) = match short {
            Err(ReadFailure::Malformed) => {
                self.connection.read(endpoint, &sql::record(database, key)).await?
            }
            found => found?,
        };
        Ok((server, decode(rows, key, database)?))
    }

    /// The record and its control table, in a request that other passes may share.
    async fn stored(&self, endpoint: &Endpoint, key: &str) -> Result<(ServerUuid, Seen), ReadFailure> {
        let (connection, database) = (self.connection.as_ref(), self.connection.control_database());
        let read = |keys: BTreeSet<String>| async move {
            let query =
                sql::records_and_control_table(database, &Vec::from_iter(keys.iter().map(String::as_str)));
            connection.read(endpoint, &query).await
        };
        let found = SHARED.read((connection, endpoint), database, [key.to_owned()].into(), read).await;
        let is_own =
            |row: &&StoredRow| row.found != 1 || [key, BINDING_KEY].contains(&row.target_key.as_str());
        self.seen(
            endpoint,
            key,
            found.map(|(server, rows)| (server, rows.iter().filter(is_own).cloned().collect())),
        )
        .await
    }

    /// Like [`ControlTable::read_exact`], on whichever server the endpoint reaches. The read-back of a write shares no request (C-3).
    pub(super) async fn read_at(
        &self,
        endpoint: &Endpoint,
        key: &str,
    ) -> Option<(ServerUuid, Option<VersionedRow>)> {
        let query = sql::records_and_binding(self.connection.control_database(), &[key]);
        let found = self.seen(endpoint, key, self.connection.read(endpoint, &query).await).await;
        found.ok().map(|(server, seen)| (server, seen.row))
    }
}

/// What one replica shows of a record and of the control table that it is in.
struct Seen {
    row: Option<VersionedRow>,
    control_table: ControlTableSeen,
}

impl ControlTable for Authority {
    async fn read_all(&self, key: &str) -> AuthorityRead {
        let endpoints = self.connection.endpoints();
        let answers = join_all(endpoints.iter().map(|endpoint| self.stored(endpoint, key))).await;
        let mut read = AuthorityRead::default();
        for (endpoint, answer) in endpoints.iter().zip(answers) {
            match answer {
                Ok((server, seen)) => {
                    read.rows.push((server.clone(), seen.row));
                    read.control_tables.push((server, seen.control_table));
                }
                Err(failure) => read.failures.push((endpoint.label().to_owned(), failure)),
            }
        }
        read
    }

    async fn read_exact(&self, server: &ServerUuid, key: &str) -> Option<(ServerUuid, Option<VersionedRow>)> {
        self.read_at(self.connection.endpoint_of(server).await?, key).await
    }

    async fn mutate(&self, server: &ServerUuid, mutation: &Mutation) -> MutationAnswer {
        let statement = sql::mutation(self.connection.control_database(), mutation);
        mutate(&self.connection, server, mutation, &statement).await
    }
}

/// C-4: one mutation, once.
pub(super) async fn mutate(
    connection: &Connection,
    server: &ServerUuid,
    mutation: &Mutation,
    statement: &sql::Sql,
) -> MutationAnswer {
    // Without an endpoint or a query id of its own nothing is sent; "unknown" is the safe thing to say of it.
    let unsent = MutationAnswer { outcome: MutationOutcome::Unknown, transport_calls: 1 };
    let Some(endpoint) = connection.endpoint_of(server).await else { return unsent };
    let Some(query_id) = query_id() else { return unsent };
    let limit = connection.timeouts().mutation;
    let mut settings = settings::mutation(query_id);
    // Only the record of a rebuild can exceed the default.
    if statement.text().len() >= DEFAULT_QUERY_BYTES_MAX {
        settings.push(("max_query_size", (statement.text().len() + 1).to_string()));
    }
    let (sent, _) = connection.one_shot(endpoint, statement, settings, limit, None).await;
    MutationAnswer { outcome: outcome(mutation, sent.answer), transport_calls: sent.calls }
}

fn outcome(mutation: &Mutation, answer: Answer) -> MutationOutcome {
    match answer {
        Answer::Done { empty: true } => MutationOutcome::Acknowledged,
        Answer::Exception(error) => mutation_outcome(mutation, error),
        // A mutation's success has no body: something else has answered.
        Answer::Done { empty: false } | Answer::NotSent | Answer::Broken => MutationOutcome::Unknown,
    }
}

fn query_id() -> Option<String> {
    let mut bytes = [0_u8; 16];
    rand::rngs::SysRng.try_fill_bytes(&mut bytes).ok()?;
    Some(format!("chpub1-cas-{:032x}", u128::from_be_bytes(bytes)))
}

/// At most one row of each key and of each other kind.
fn decode(rows: Vec<StoredRow>, key: &str, database: &str) -> Result<Seen, ReadFailure> {
    let (mut witnesses, mut table, mut by_key) = (0, None, BTreeMap::new());
    for row in rows {
        let repeated = match row.found {
            0 => {
                witnesses += 1;
                witnesses > 1
            }
            1 if row.target_key == key || row.target_key == BINDING_KEY => {
                let version = u64::try_from(row.version).map_err(|_| ReadFailure::Malformed)?;
                let key = row.target_key.clone();
                by_key.insert(key, VersionedRow { row: raw(row), version }).is_some()
            }
            2 => table
                .replace(ControlTableDefinition::read(database, &row.payload).as_fact(database))
                .is_some(),
            _ => return Err(ReadFailure::Malformed),
        };
        if repeated {
            return Err(ReadFailure::Malformed);
        }
    }
    let binding = by_key.get(BINDING_KEY).cloned();
    Ok(Seen { row: by_key.remove(key), control_table: ControlTableSeen { table, binding } })
}

pub(super) fn raw(row: StoredRow) -> RawRow {
    RawRow {
        target_key: row.target_key,
        operation_id: row.operation_id,
        fence_token: row.fence_token,
        phase: row.phase,
        dispatch_epoch: row.dispatch_epoch,
        payload: row.payload,
        payload_sha256: row.payload_sha256,
    }
}
