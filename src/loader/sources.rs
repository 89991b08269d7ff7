//! Finds the tables that the query reads. It runs on one server, which may lag behind or hold only one shard of them.

use super::backlog::Backlog;
use super::copies::{Copies, differ_in_a_shard};
use super::reads::{behind, distributed, listed, merged, read_by};
use super::{Query, Target};
use crate::author::{Error, Result, Session, on_each_replica};
use crate::wait::Wait;
use publication_protocol::sql::engine::{Engine, EngineName};
use publication_protocol::sql::lexer::{Token, spanned};
use publication_protocol::sql::parse::TableName;
use publication_protocol::sql::quoting::literal;
use publication_protocol::sql::table::class::EngineClass::{
    Buffer, Dictionary, Distributed, Join, Local, Log, MaterializedView, Merge, MergeTree, Set, View,
};
use publication_protocol::sql::table::listed::ListedTable;
use publication_protocol::types::identity::RETIRED_INFIX;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

#[derive(Default)]
pub(crate) struct Sources {
    /// Each table, with the cluster of the Distributed table through which it is read, if any.
    tables: BTreeSet<(TableName, Option<String>)>,
    /// The tables of which the query reads one replica in each shard, with the cluster that has those shards.
    by_shard: BTreeSet<(TableName, String)>,
    /// It reads a dictionary, or a `Join` or `Set` table, whose rows may come from any table.
    has_lookups: bool,
    pub warnings: Vec<String>,
}

#[derive(Deserialize)]
struct Explained {
    explain: String,
}

impl Sources {
    /// Follows views and every other table that shows the rows of others. Refuses a query that would read only one server's
    /// share of a table.
    pub(crate) async fn find(session: &Session, target: &Target, query: &Query) -> Result<Self> {
        let (mut sources, mut seen, mut local) = (Self::default(), BTreeSet::new(), Vec::new());
        let mut pending = sources.follow(session, target, &query.statement.select()).await?;
        while let Some(table) = pending.pop() {
            if !seen.insert(table.full_name()) {
                continue;
            }
            let shown = format!("{}.{}", table.database, table.name);
            sources.has_lookups |= matches!(table.engine.class(), Dictionary | Join | Set);
            match table.engine.class() {
                View => pending.extend(sources.follow(session, target, &table.as_select).await?),
                Distributed => sources.add_distributed(&Engine::parse(&table.engine_full), &shown),
                Buffer
                    if table
                        .destination()
                        .is_some_and(|to| to.database == target.database && to.table == target.table) =>
                {
                    return Err(Error::Refused(format!(
                        "the query reads the Buffer table {shown}, whose next flush would insert its rows into {} a second time. Flush it with OPTIMIZE TABLE, and read the target instead",
                        target.shown()
                    )));
                }
                Buffer | MaterializedView | Merge => {
                    let behind = behind(session, &table).await?;
                    if behind.is_empty() {
                        sources.unknown(&format!("the tables behind {shown}"));
                    }
                    pending.extend(behind);
                }
                _ if stores_rows(&table.engine) => local.push(table),
                _ => {}
            }
        }
        for (table, _) in sources.by_shard.iter().filter(|(_, cluster)| *cluster == target.cluster) {
            check_replicas(session, target, table).await?;
        }
        let cluster = sources.tables.iter().find_map(|(_, cluster)| cluster.clone());
        for table in local {
            let has_copies = check_copies(session, target, &table, cluster.is_some()).await?;
            // A table that is joined to a Distributed table is read on each shard.
            sources.tables.extend(has_copies.then(|| (table.full_name(), cluster.clone())));
            sources.tables.insert((table.full_name(), None));
        }
        Ok(sources)
    }

    /// The target and its retained tables, as far as the query reads them.
    pub(crate) fn versions_of(&self, target: &Target) -> BTreeSet<&str> {
        let retired = format!("{}{RETIRED_INFIX}", target.table);
        let siblings = self.tables.iter().filter(|(it, _)| it.database == target.database);
        let names = siblings.map(|(it, _)| it.table.as_str());
        names.filter(|name| *name == target.table || name.starts_with(&retired)).collect()
    }

    pub(crate) fn include(&self, target: &Target) -> bool {
        self.tables.iter().any(|(it, _)| it.database == target.database && it.table == target.table)
    }

    /// Whether the query is known not to read the target.
    pub(crate) fn are_apart_from(&self, target: &Target) -> bool {
        !self.include(target) && !self.has_lookups && self.warnings.is_empty()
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
                let now = match backlogs(session, target, &table, cluster.as_deref()).await {
                    // The login of another cluster need not see its system tables.
                    Err(Error::Refused(_)) if cluster.as_ref().is_some_and(|it| *it != target.cluster) => {
                        self.unknown(&format!("the replicas of {shown}"));
                        break;
                    }
                    read => {
                        read.map_err(|error| error.within(&format!("cannot tell whether {shown} lags")))?
                    }
                };
                if let Some(Backlog { host, .. }) = now.iter().find(|it| it.read_only != 0) {
                    return Err(Error::Unavailable(format!(
                        "{shown} is read-only on {host}, so it may lack rows there. Check its Keeper session. If its replica was dropped, run SYSTEM RESTORE REPLICA there"
                    )));
                }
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

    /// Notes what one SELECT reads on other servers, and gives the tables that it reads on this one.
    async fn follow(&mut self, session: &Session, target: &Target, select: &str) -> Result<Vec<ListedTable>> {
        let is_lookup =
            |word: &String| ["dict", "joinget"].iter().any(|start| word.to_lowercase().starts_with(start));
        let calls_a_lookup = |pair: &[(Token, _)]| matches!(pair, [(Token::Word(word), _), (Token::Symbol('('), _)] if is_lookup(word));
        self.has_lookups |= spanned(select).windows(2).any(calls_a_lookup);
        let (mut tables, calls) = read_by(session, target, select).await?;
        for call in calls {
            match call.name.as_str() {
                "merge" => tables.extend(merged(session, &call, &target.database).await?),
                function => self.add_distributed(&call, &format!("{function}()")),
            }
        }
        Ok(tables)
    }

    fn add_distributed(&mut self, engine: &Engine, shown: &str) {
        match distributed(engine) {
            Some((cluster, local)) => {
                if engine.name != "clusterAllReplicas" {
                    self.by_shard.insert((local.clone(), cluster.clone()));
                }
                self.tables.insert((local, Some(cluster)));
            }
            None => self.unknown(&format!("the tables behind {shown}")),
        }
    }
}

/// Refuses a table that is read on one replica of each shard, if another replica has other rows.
async fn check_replicas(session: &Session, target: &Target, name: &TableName) -> Result<()> {
    if target.servers().count() == target.shards {
        return Ok(());
    }
    let is_it = format!("database = {} AND name = {}", literal(&name.database), literal(&name.table));
    let is_plain = |table: &ListedTable| stores_rows(&table.engine) && !table.engine.is_replicated();
    if !listed(session, &is_it).await?.iter().any(is_plain) {
        return Ok(());
    }
    let shown = format!("{}.{}", name.database, name.table);
    let differ = differ_in_a_shard(session, target, name).await;
    if differ.map_err(|error| error.within(&format!("cannot compare the copies of {shown}")))? {
        return Err(Error::Refused(format!(
            "the query reads {shown} on one replica of each shard, but it is not replicated, and other servers have other rows in it. Give it a replicated engine, or read the rows of all servers as clusterAllReplicas({}, {shown})",
            literal(&target.cluster)
        )));
    }
    Ok(())
}

fn stores_rows(engine: &str) -> bool {
    matches!(engine.class(), MergeTree | Log | Local | Join)
}

/// Refuses a table of which other servers have rows that this one lacks. Says whether they have copies of it.
async fn check_copies(
    session: &Session,
    target: &Target,
    table: &ListedTable,
    may_be_joined: bool,
) -> Result<bool> {
    let name = table.full_name();
    let copies = Copies::read(session, target, &name, &table.engine).await?;
    if !copies.may_have_rows_elsewhere() {
        return Ok(false);
    }
    let is_over = |over: &ListedTable| over.destination().as_ref() == Some(&name);
    let all = listed(session, "engine = 'Distributed'").await?;
    let over = all.into_iter().find(is_over).filter(|_| target.shards > 1);
    // A Distributed table says that the shards add up, even if they are equal.
    let elsewhere = match over.is_some() && !may_be_joined {
        true => "other shards have rows of it too".to_owned(),
        false => match copies.are_equal(session, target).await {
            Ok(true) => return Ok(true),
            Ok(false) => "other servers have other rows in it".to_owned(),
            Err(Error::Refused(why)) => format!("other servers have it too, and cannot be compared ({why})"),
            Err(error) => return Err(error.within(&format!("cannot compare the copies of {}", table.name))),
        },
    };
    let (shown, cluster) = (format!("{}.{}", name.database, name.table), literal(&target.cluster));
    let is_unreplicated = !table.engine.is_replicated() && target.servers().count() > target.shards;
    let remedy = match over {
        Some(over) => format!("Read the Distributed table {}.{} instead", over.database, over.name),
        None if is_unreplicated => format!(
            "Give it a replicated engine, or read the rows of all servers as clusterAllReplicas({cluster}, {shown})"
        ),
        None => format!("Read all shards through a Distributed table, or as cluster({cluster}, {shown})"),
    };
    let join = match may_be_joined {
        true => {
            ". Use GLOBAL JOIN or GLOBAL IN with it. If the matching rows of two Distributed tables are always on the same shard, add SETTINGS distributed_product_mode = 'local' instead"
        }
        false => "",
    };
    Err(Error::Refused(format!(
        "the query reads the local table {shown} on {}, but {elsewhere}. {remedy}{join}",
        session.label()
    )))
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

/// Of all servers of `cluster`, or else of the one that runs the query. Empty for a table that is not replicated.
async fn backlogs(
    session: &Session,
    target: &Target,
    table: &TableName,
    cluster: Option<&str>,
) -> Result<Vec<Backlog>> {
    let sql = on_each_replica(cluster.unwrap_or(&target.cluster), &Backlog::select(table));
    let mut all: Vec<Backlog> = session.rows(&sql, &[]).await?;
    all.retain(|it| cluster.is_some() || it.server == target.definition.server);
    Ok(all)
}
