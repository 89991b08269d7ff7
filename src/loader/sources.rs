//! Finds the tables that the query reads. It runs on one server, which may lag behind or hold only one shard of them.

use super::backlog::Backlog;
use super::target::{Replica, groups, replicas};
use super::{Error, Query, Result, Session, Target};
use crate::wait::Wait;
use publication_protocol::sql::engine::Engine;
use publication_protocol::sql::parse::TableName;
use publication_protocol::sql::quoting::literal;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Engines and table functions that read tables which the query does not name.
const OPAQUE: &[&str] = &[
    "Merge",
    "Buffer",
    "MaterializedView",
    "merge",
    "cluster",
    "clusterAllReplicas",
    "remote",
    "remoteSecure",
];

#[derive(Default)]
pub(crate) struct Sources {
    /// Each table, with the cluster of the Distributed table through which it is read, if any.
    tables: BTreeSet<(TableName, Option<String>)>,
    pub warnings: Vec<String>,
}

#[derive(Deserialize)]
struct Table {
    database: String,
    name: String,
    engine: String,
    engine_full: String,
    as_select: String,
}

#[derive(Deserialize)]
struct Explained {
    explain: String,
}

impl Sources {
    /// Follows views and Distributed tables. Refuses a query that would read one shard of a sharded table.
    pub(crate) async fn find(session: &Session, target: &Target, query: &Query) -> Result<Self> {
        let (mut sources, mut views) = (Self::default(), BTreeSet::new());
        let mut selects = vec![("the query".to_owned(), query.statement.select())];
        while let Some((reader, select)) = selects.pop() {
            let (tables, functions) = read_by(session, target, &select).await.unwrap_or_else(|_| {
                sources.unknown(&format!("the tables that {reader} reads"));
                Default::default()
            });
            for function in functions.iter().filter(|name| OPAQUE.contains(&name.as_str())) {
                sources.unknown(&format!("the tables behind {function}()"));
            }
            for Table { database, name, engine, engine_full, as_select } in tables {
                let shown = format!("{database}.{name}");
                if engine.ends_with("MergeTree") {
                    sources.tables.insert((TableName { database, table: name }, None));
                } else if let Some((cluster, local)) = distributed(&engine_full) {
                    sources.tables.insert((local, Some(cluster)));
                } else if engine == "Buffer" && flushes_into(&engine_full, target) {
                    return Err(Error::Refused(format!(
                        "the query reads the Buffer table {shown}, whose next flush would insert its rows into {} a second time. Flush it with OPTIMIZE TABLE, and read the target instead",
                        target.shown()
                    )));
                } else if engine == "View" && views.insert(shown.clone()) {
                    selects.push((format!("the view {shown}"), as_select));
                } else if engine == "Distributed" || OPAQUE.contains(&engine.as_str()) {
                    sources.unknown(&format!("the tables behind {shown}"));
                }
            }
        }
        for (table, _) in
            sources.tables.clone().iter().filter(|(_, cluster)| cluster.is_none() && target.shards > 1)
        {
            sources.check_shards(session, target, query, table).await?;
        }
        Ok(sources)
    }

    pub(crate) fn include(&self, target: &Target) -> bool {
        self.tables.iter().any(|(it, _)| it.database == target.database && it.table == target.table)
    }

    /// Waits until every replica that the query may read has the rows that were inserted before this call.
    pub(crate) async fn wait(
        &mut self,
        session: &Session,
        target: &Target,
        limit: Duration,
        tell: fn(&str),
    ) -> Result<()> {
        let mut wait = Wait::every_ms(250);
        for (table, cluster) in self.tables.clone() {
            let shown = format!("{}.{}", table.database, table.table);
            let (mut first, mut pulled, mut told) = (BTreeMap::new(), false, false);
            loop {
                let read = backlogs(session, target, &table, cluster.as_deref()).await;
                let Some(now) = read.ok().filter(|now| now.iter().all(|it| it.read_only == 0)) else {
                    self.unknown(&format!("the replicas of {shown}"));
                    break;
                };
                let mut lags =
                    |it: &Backlog| it.lacks_rows_of(first.entry(it.host.clone()).or_insert(it.clone()));
                let lagging: Vec<&Backlog> = now.iter().filter(|it| lags(it)).collect();
                // The pointer moves before the queue shows the entries, so the queue counts only in the next read.
                let Some(Backlog { host, .. }) = lagging.first() else {
                    if std::mem::replace(&mut pulled, true) || now.is_empty() {
                        break;
                    }
                    continue;
                };
                if wait.elapsed() > limit {
                    return Err(Error::Unavailable(format!(
                        "{shown} on {host} still lacks rows that its other replicas have, after {} s. See system.replication_queue there",
                        limit.as_secs()
                    )));
                }
                if !std::mem::replace(&mut told, true) {
                    tell(&format!("Waiting for {shown} to catch up on {host}."));
                }
                wait.pause().await;
            }
        }
        Ok(())
    }

    fn unknown(&mut self, what: &str) {
        self.warnings
            .push(format!("cannot tell whether {what} have all their rows where the query reads them"));
    }

    async fn check_shards(
        &mut self,
        session: &Session,
        target: &Target,
        query: &Query,
        table: &TableName,
    ) -> Result<()> {
        let mut copies = replicas(session, &target.cluster, &table.database, &table.table).await?;
        copies.retain(Replica::has_table);
        let is_elsewhere = |group: &Vec<usize>| {
            group.iter().all(|at| copies[*at].server != target.definition.server)
                && group.iter().any(|at| copies[*at].row_count > 0)
        };
        if !groups(&copies).iter().any(is_elsewhere) {
            return Ok(());
        }
        let shown = format!("{}.{}", table.database, table.table);
        let one_shard = format!(
            "the query reads {shown} on {} only, but other shards have rows of it too",
            session.label()
        );
        let all = tables(session, "engine = 'Distributed' ORDER BY database, name").await?;
        let Some(over) =
            all.iter().find(|it| distributed(&it.engine_full).is_some_and(|(_, local)| local == *table))
        else {
            self.warnings
                .push(format!("{one_shard}. Unless they are copies, read it through a Distributed table"));
            return Ok(());
        };
        // A table that is joined to a Distributed table is read on each shard. The plan of this server then lacks it.
        if let Some(cluster) = self.tables.iter().find_map(|(_, cluster)| cluster.clone()) {
            let settings = [
                ("prefer_localhost_replica", "0"),
                ("optimize_trivial_count_query", "0"),
                ("optimize_use_projections", "0"),
            ];
            let plan = explain(session, target, &query.statement.select(), &settings).await?;
            if !plan.iter().any(|step| step.ends_with(&format!("({shown})"))) {
                self.warnings.push(format!(
                    "the query reads the local table {shown}, so each shard sees only its own rows of it"
                ));
                self.tables.insert((table.clone(), Some(cluster)));
                return Ok(());
            }
        }
        Err(Error::Refused(format!(
            "{one_shard}. Read the Distributed table {}.{} instead",
            over.database, over.name
        )))
    }
}

fn flushes_into(engine_full: &str, target: &Target) -> bool {
    let engine = Engine::parse(engine_full);
    engine.text(0).as_ref() == Some(&target.database) && engine.text(1).as_ref() == Some(&target.table)
}

/// The cluster and the local table of a Distributed table, unless its database differs by replica.
fn distributed(engine_full: &str) -> Option<(String, TableName)> {
    let engine = Some(Engine::parse(engine_full)).filter(|engine| engine.name == "Distributed")?;
    let database = engine.text(1).filter(|database| !database.is_empty())?;
    Some((engine.text(0)?, TableName { database, table: engine.text(2)? }))
}

pub(super) async fn explain(
    session: &Session,
    target: &Target,
    what: &str,
    settings: &[(&str, &str)],
) -> Result<Vec<String>> {
    let settings = [&[("database", target.database.as_str())], settings].concat();
    let lines = session.rows::<Explained>(&format!("EXPLAIN {what}"), &settings).await?;
    Ok(lines.into_iter().map(|line| line.explain.trim_start().to_owned()).collect())
}

/// The tables and the table functions that one SELECT names, as the server resolves them.
async fn read_by(session: &Session, target: &Target, select: &str) -> Result<(Vec<Table>, BTreeSet<String>)> {
    let tree =
        explain(session, target, &format!("QUERY TREE {select}"), &[("allow_experimental_analyzer", "1")])
            .await?;
    let values = |node: &'static str, field: &'static str| {
        let values = tree.iter().filter_map(move |line| Some(line.strip_prefix(node)?.split_once(field)?.1));
        values.map(|value| value.split_once(", final: ").map_or(value, |(value, _)| value))
    };
    // Names are not quoted, so any dot may end that of the database.
    let splits = values("TABLE id: ", ", table_name: ").flat_map(|name| {
        name.match_indices('.').map(|(at, _)| (literal(&name[..at]), literal(&name[at + 1..])))
    });
    let conditions: BTreeSet<String> =
        splits.map(|(d, t)| format!("(database = {d} AND name = {t})")).collect();
    let found = match conditions.is_empty() {
        true => Vec::new(),
        false => tables(session, &Vec::from_iter(conditions).join(" OR ")).await?,
    };
    Ok((found, values("TABLE_FUNCTION id: ", ", table_function_name: ").map(str::to_owned).collect()))
}

async fn tables(session: &Session, condition: &str) -> Result<Vec<Table>> {
    let sql =
        format!("SELECT database, name, engine, engine_full, as_select FROM system.tables WHERE {condition}");
    session.rows(&sql, &[]).await
}

/// Of all servers of `cluster`, or else of the one that runs the query. Empty for a table that is not replicated.
async fn backlogs(
    session: &Session,
    target: &Target,
    table: &TableName,
    cluster: Option<&str>,
) -> Result<Vec<Backlog>> {
    let here = Backlog::select(table);
    let sql = format!(
        "SELECT * FROM clusterAllReplicas({}, view({here}))",
        literal(cluster.unwrap_or(&target.cluster))
    );
    let mut all: Vec<Backlog> = session.rows(&sql, &[]).await?;
    all.retain(|it| cluster.is_some() || it.server == target.definition.server);
    Ok(all)
}
