//! What one look at a replica says (B-2): every row is the answering server's own, or there is no evidence.

use crate::clickhouse::rows::{
    Attributed, CatalogRow, ClusterViewRow, CountRow, DatabaseRow, HealthRow, Held, LookRow, MutationRow,
    ReplicationRow,
};
use crate::clickhouse::sql;
use crate::clickhouse::stack::Stack;
use crate::clickhouse::transport::Endpoint;
use crate::clickhouse::transport::connection::Connection;
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::generation::{TableFact, identify};
use publication_protocol::observation::inventory::ClusterRow;
use publication_protocol::observation::replicas::{Health, ReplicaAnswer, ReplicasAsk};
use publication_protocol::types::identity::ServerUuid;
use std::collections::BTreeMap;

/// How much of a replica is read.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Depth {
    Whole,
    /// [`publication_protocol::driver::ports::Catalog::states`]
    States,
}

/// With the table whose health is wanted. An IN list must not be empty, and no table has an empty name.
pub(super) fn names(ask: &ReplicasAsk) -> Vec<&str> {
    let mut names = Vec::from_iter(ask.names.iter().map(String::as_str));
    let health_of = ask.health_of.as_deref().unwrap_or_default();
    names.extend((!names.contains(&health_of)).then_some(health_of));
    names
}

/// What [`sql::look`] gives, at the replica's own endpoint and for less.
pub(super) async fn look(
    connection: &Connection,
    endpoint: &Endpoint,
    ask: &ReplicasAsk,
    depth: Depth,
) -> Result<(ServerUuid, LookRow), ReadFailure> {
    let (database, names, health_of) = (ask.database.as_str(), names(ask), ask.health_of.as_deref());
    // Only the health costs Keeper requests.
    let replicas = if health_of.is_some() { sql::replication_and_health } else { sql::replication };
    let mut reads =
        vec![sql::cluster_rows(&ask.cluster), sql::tables(database, &names), replicas(database, &names)];
    if depth == Depth::Whole {
        reads.push(sql::database_engine(database));
        reads.extend(health_of.map(|name| sql::unfinished_mutations(database, name)));
    }
    let mut stack = Stack::read(connection, endpoint, &reads).await?;
    let (views, tables) = (stack.rows()?, stack.rows()?);
    let (replication, health) = match health_of {
        None => (stack.rows()?, Vec::new()),
        Some(name) => {
            let rows: Vec<(<ReplicationRow as Held>::Columns, <HealthRow as Held>::Columns)> =
                stack.rows()?;
            let own = rows.iter().filter(|(of, _)| ReplicationRow::from(of.clone()).table == name);
            let health = own.map(|(_, health)| health.clone()).collect();
            (rows.into_iter().map(|row| row.0).collect(), health)
        }
    };
    let (databases, mutations) = (stack.rows()?, stack.rows()?);
    let Stack { server, version, .. } = stack;
    let look = LookRow {
        server: server.to_string(),
        version,
        views,
        databases,
        tables,
        replication,
        health,
        mutations,
    };
    Ok((server, look))
}

/// One answer for each look, duplicates kept; counts are attributed by identity, never by order.
pub(in crate::clickhouse) fn answers(
    connection: &Connection,
    ask: &ReplicasAsk,
    looks: Vec<LookRow>,
    counts: &[CountRow],
) -> Result<Vec<ReplicaAnswer>, ReadFailure> {
    // A server that counted but gave no catalog came or went between two queries: no evidence.
    if counts.iter().any(|count| looks.iter().all(|look| look.server != count.server)) {
        return Err(ReadFailure::WrongServer);
    }
    let mut answers: Vec<ReplicaAnswer> =
        looks.into_iter().map(|look| answer(ask, look, counts)).collect::<Result<_, _>>()?;
    answers.iter_mut().for_each(|answer| connection.accept(&mut answer.view));
    Ok(answers)
}

fn answer(ask: &ReplicasAsk, look: LookRow, counts: &[CountRow]) -> Result<ReplicaAnswer, ReadFailure> {
    let LookRow { server, version, views, databases, tables, replication, health, mutations } = look;
    let views: Vec<ClusterViewRow> = own(&server, views)?;
    let databases: Vec<DatabaseRow> = own(&server, databases)?;
    let tables: Vec<CatalogRow> = own(&server, tables)?;
    let replication: Vec<ReplicationRow> = own(&server, replication)?;
    let health: Vec<HealthRow> = own(&server, health)?;
    let mutations: Vec<MutationRow> = own(&server, mutations)?;
    let fact = |name: &String| {
        tables.iter().find(|row| row.name == *name).map_or(TableFact::Absent, |row| {
            identify(&row.with(replication.iter().find(|row| row.table == *name)))
        })
    };
    let tables: BTreeMap<_, _> = ask.names.iter().map(|name| (name.clone(), fact(name))).collect();
    let unfinished_mutations = mutations.len() as u64;
    // P-1: a plain MergeTree table has no row in system.replicas. It is its own only replica.
    let plain =
        ask.health_of.as_ref().and_then(|name| tables.get(name)?.identity()).filter(|it| !it.is_replicated());
    let alone = plain.map(|_| Health {
        active_replicas: 1,
        total_replicas: 1,
        unfinished_mutations,
        ..Health::default()
    });
    Ok(ReplicaAnswer {
        server_uuid: ServerUuid::parse(&server).ok_or(ReadFailure::Malformed)?,
        server_version: version,
        view: views.iter().map(cluster_row).collect(),
        database_engine: databases.into_iter().next().map(|row| row.engine),
        tables,
        health: health.first().map(|row| judged(row, unfinished_mutations)).or(alone),
        count: counts.iter().find(|count| count.server == server).map(|count| count.rows),
    })
}

/// The rows that a look holds, each of them by the server that gave it. Those of a stack name none.
fn own<T: Held + Attributed + From<T::Columns>>(
    server: &str,
    held: Vec<T::Columns>,
) -> Result<Vec<T>, ReadFailure> {
    let rows: Vec<T> = held.into_iter().map(T::from).collect();
    if rows.iter().all(|row| [server, ""].contains(&row.server())) {
        Ok(rows)
    } else {
        Err(ReadFailure::WrongServer)
    }
}

pub(in crate::clickhouse) fn cluster_row(row: &ClusterViewRow) -> ClusterRow {
    ClusterRow {
        shard: row.shard_num,
        replica: row.replica_num,
        host: row.host_name.clone(),
        port: row.port,
        is_local: row.is_local != 0,
        internal_replication: Some(row.internal_replication != 0),
    }
}

fn judged(row: &HealthRow, unfinished_mutations: u64) -> Health {
    Health {
        readonly: row.is_readonly != 0,
        session_expired: row.is_session_expired != 0,
        queue_size: row.queue_size,
        lost_parts: row.lost_part_count,
        parts_to_check: row.parts_to_check,
        active_replicas: row.active_replicas,
        total_replicas: row.total_replicas,
        log_max_index: row.log_max_index,
        log_pointer: row.log_pointer,
        keeper_exception: row.keeper_exception != 0,
        unfinished_mutations,
    }
}
