//! Y: reads the tables of a rebuild on each server. Rows only: the protocol judges.

use crate::clickhouse::sql::rebuild as sql;
use crate::clickhouse::stack::Stack;
use crate::clickhouse::transport::Endpoint;
use crate::clickhouse::transport::connection::Connection;
use publication_protocol::ports::{ReadFailure, Silence};
use publication_protocol::sqltext::TableName;
use publication_protocol::unstable::rebuild::{Look, LookAsk, Part, Server, Table};
use std::collections::BTreeMap;
use std::time::Duration;

const HURRIED: Duration = Duration::from_secs(3);

pub(in crate::clickhouse) async fn look(connection: &Connection, ask: &LookAsk) -> Look {
    let limit = if ask.hurried { HURRIED } else { Duration::MAX };
    let bounded = |endpoint| async move {
        let found = tokio::time::timeout(limit, one(connection, endpoint, ask)).await;
        found.unwrap_or(Err(ReadFailure::NoAnswer(Silence::TimedOut)))
    };
    let (servers, failures) = connection.at_each(bounded).await;
    Look { servers, failures }
}

async fn one(connection: &Connection, endpoint: &Endpoint, ask: &LookAsk) -> Result<Server, ReadFailure> {
    let mut stack = Stack::read(connection, endpoint, &sql::look(ask)).await?;
    let (now_seconds,) = stack.rows()?.pop().ok_or(ReadFailure::Malformed)?;
    let running = stack.rows::<(String, u64)>()?.into_iter().collect();
    let tables: Vec<(String, String, String, String, String, String)> = stack.rows()?;
    let replicated: Vec<(String,)> = stack.rows()?;
    let paths: BTreeMap<String, String> = stack.rows::<(_, _)>()?.into_iter().collect();
    let parts: Vec<(String, String, u64, u64, u64, u64, u64)> = stack.rows()?;
    let mutating: Vec<(String,)> = stack.rows()?;
    let table = |(database, name, uuid, engine, engine_full, create_query): (String, String, _, _, _, _)| {
        let is_own = |table: &String| database == ask.target.database && *table == name;
        let (mut own, mut mutations) = (Vec::new(), BTreeMap::new());
        for (_, id, min_block, max_block, version, rows, bytes) in
            parts.iter().filter(|it| is_own(&it.0)).cloned()
        {
            // A lightweight update is a part in the partition `patch-<hash>-<id>`.
            let patched = id.strip_prefix("patch-").and_then(|rest| Some(rest.split_once('-')?.1));
            if patched.is_some() || version != min_block {
                let highest: &mut u64 = mutations.entry(patched.unwrap_or(&id).to_owned()).or_default();
                *highest = version.max(*highest);
            }
            // An empty part goes away at any time, unless a merge hands its mutation on.
            if patched.is_none() && rows > 0 {
                own.push(Part { partition: id, min_block, max_block, rows, bytes });
            }
        }
        Table {
            keeper_path: paths.get(&name).filter(|_| database == ask.target.database).cloned(),
            in_replicated_database: replicated.iter().any(|it| it.0 == database),
            mutating: mutating.iter().any(|it| is_own(&it.0)),
            name: TableName { database, table: name },
            uuid,
            engine,
            engine_full,
            create_query,
            parts: own,
            mutations,
        }
    };
    let (label, tables) = (endpoint.label().to_owned(), tables.into_iter().map(table).collect());
    Ok(Server { uuid: stack.server, label, now_seconds, tables, running })
}
