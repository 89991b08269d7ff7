//! N-2, N-3: reads the writes in flight on each replica, without a Keeper request. Rows only: the protocol judges.

use crate::clickhouse::sql::activity as sql;
use crate::clickhouse::stack::Stack;
use crate::clickhouse::transport::Endpoint;
use crate::clickhouse::transport::connection::Connection;
use publication_protocol::admission::activity::{
    ActivityAnswer, BackgroundWrite, DDL_SETTINGS, Forwarder, QueryProgress, QueuedInsert, ReplicaActivity,
    RunningQuery,
};
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::sql::engine::EngineName;
use publication_protocol::sql::parse::TableName;
use publication_protocol::sql::table::class::EngineClass;

/// Database and table.
type Name = (String, String);

/// Which tables are searched for rows that wait in them, or that they have just got.
#[derive(Clone, Copy)]
pub(super) enum Extent<'a> {
    /// None, because the caller waits only for writes that are under way.
    Running,
    /// These for new rows, and all for waiting ones.
    Tables {
        database: &'a str,
        names: &'a [&'a str],
    },
    All,
}

/// Each replica at its own endpoint: through another replica, rights and settings may be those of another user.
pub(super) async fn read(connection: &Connection, extent: Extent<'_>) -> ActivityAnswer {
    let mut answer = ActivityAnswer::default();
    (answer.replicas, answer.failures) =
        connection.at_each(|endpoint| one(connection, endpoint, extent)).await;
    answer
}

/// A table that is dropped during the read has an empty definition too, and is gone from the next one.
async fn one(
    connection: &Connection,
    endpoint: &Endpoint,
    extent: Extent<'_>,
) -> Result<ReplicaActivity, ReadFailure> {
    let its = look(connection, endpoint, extent).await?;
    if its.hidden.is_empty() { Ok(its) } else { look(connection, endpoint, extent).await }
}

async fn look(
    connection: &Connection,
    endpoint: &Endpoint,
    extent: Extent<'_>,
) -> Result<ReplicaActivity, ReadFailure> {
    let reads = [sql::permissions_and_queries(), sql::queued(), sql::forwarders()];
    let mut stack = Stack::read(connection, endpoint, &reads).await?;
    let mut its = ReplicaActivity::idle(stack.server.clone());
    let (values, read_ms, queries): (Vec<u64>, u64, Vec<_>) =
        stack.rows()?.pop().ok_or(ReadFailure::Malformed)?;
    its.settings = DDL_SETTINGS
        .iter()
        .map(|(name, _)| (*name).to_owned())
        .zip(values.iter().map(u64::to_string))
        .collect();
    for (id, user, database, head, function, (elapsed_ms, is_flush, awaits_flush, sleep_ms, ignores_delay)) in
        queries
    {
        let progress = QueryProgress { elapsed_ms, read_ms, is_flush, awaits_flush, sleep_ms, ignores_delay };
        its.queries.push(RunningQuery { id, user, database, head, function, progress });
    }
    for (database, table, id) in stack.rows()? {
        its.queued.push(QueuedInsert { table: TableName { database, table }, id });
    }
    let (mut may_hold, mut has_views, mut has_kafka, mut buffers) = (false, false, false, Vec::new());
    for (database, table, engine, clause, is_hidden, uuid) in stack.rows::<(_, _, String, _, u8, String)>()? {
        may_hold |= engine.is_buffer() || engine.is_distributed();
        has_views |= engine.is_view();
        has_kafka |= engine.class() == EngineClass::Kafka;
        if !matches!(engine.class(), EngineClass::Kafka | EngineClass::LiveView | EngineClass::WindowView) {
            let name = TableName { database, table };
            buffers.extend(engine.is_buffer().then(|| name.clone()));
            its.hidden.extend((is_hidden != 0).then(|| name.clone()));
            its.forwarders.push(Forwarder::new(name, clause, &uuid));
        }
    }
    // Each of these goes through all tables, and finds nothing on a server without those engines.
    let just_written = match extent {
        Extent::Tables { database, names } if has_views => Some(sql::just_written(Some((database, names)))),
        Extent::All if has_views => Some(sql::just_written(None)),
        _ => None,
    };
    let (reads_holding, reads_written) =
        (may_hold && !matches!(extent, Extent::Running), just_written.is_some());
    let mut reads = Vec::from_iter(reads_holding.then(sql::holding));
    reads.extend(has_views.then(sql::triggers));
    reads.extend(just_written);
    reads.extend((!buffers.is_empty()).then(sql::buffer_flush));
    reads.extend((has_kafka && (may_hold || has_views)).then(sql::kafka_cycles));
    if !reads.is_empty() {
        let mut stack = Stack::read(connection, endpoint, &reads).await?;
        if reads_holding {
            its.holding = stack.rows()?.into_iter().map(named).collect();
        }
        if has_views {
            for (database, table, views) in stack.rows::<(_, _, Vec<Name>)>()? {
                let source = TableName { database, table };
                its.triggers.extend(views.into_iter().map(|view| (source.clone(), named(view))));
            }
        }
        if reads_written {
            let has_a_view = |table: &TableName| its.triggers.iter().any(|(source, _)| source == table);
            its.just_written = stack.rows()?.into_iter().map(named).filter(has_a_view).collect();
        }
        if !buffers.is_empty() && !stack.rows::<(String,)>()?.is_empty() {
            let flush = |table| BackgroundWrite { table, is_kafka: false, id: String::new() };
            its.background.extend(buffers.into_iter().map(flush));
        }
        if has_kafka {
            let cycle = |(database, table, id)| BackgroundWrite {
                table: TableName { database, table },
                is_kafka: true,
                id,
            };
            its.background.extend(stack.rows()?.into_iter().map(cycle));
        }
    }
    Ok(its)
}

fn named((database, table): Name) -> TableName {
    TableName { database, table }
}
