//! Creates the candidates of the rollups, and drops those that no set has used (Z-2, Z-7).

use super::plan::{refusal, request};
use super::snapshot;
use crate::admission::rollups::{Content, Filled, Job, computing, may_drop};
use crate::driver::intent::invariant;
use crate::driver::ports::ControlTable;
use crate::driver::rebuild::creation::{new_table, prepare};
use crate::driver::rebuild::failure::{self, result_of};
use crate::driver::rebuild::pair::{sync, table_on};
use crate::driver::rebuild::port::{Order, QUERY_PREFIX, Rows, Statement, Statements};
use crate::driver::rebuild::stop::POLL_MS;
use crate::driver::verdict::agreed;
use crate::observation::rebuild::{Server, SnapshotRequest, Table};
use crate::rebuild::candidate::redesign::Redesign;
use crate::record::StoredRecord;
use crate::sql::parse::TableName;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::{CANDIDATE_INFIX, FenceToken, Names, PARTITION_INFIX, RootId, target_key};
use crate::types::limits::DISPATCH_PERMIT_MS_MAX;
use crate::types::rule::Rule;
use crate::types::server_error::{MEMORY_LIMIT_EXCEEDED, QueryError};
use futures_util::future::try_join_all;
use std::collections::{BTreeMap, BTreeSet};

/// How long the replicas of a `Replicated` database get to create a table.
const CREATION_MS: u64 = 30_000;

/// The Keeper record of a rollup, as every replica reads it.
pub(super) async fn record_of(
    port: &impl Statements,
    (root, cluster): (RootId, &str),
    rollup: &TableName,
) -> Result<Option<StoredRecord>, Finding> {
    let read = port
        .control()
        .read_all(&target_key(root, cluster, &rollup.database, &rollup.table).to_string())
        .await;
    agreed(root, &read)
}

/// A job has no smaller chunks to try, so a lack of memory blocks it.
pub(super) fn refused(what: &str, server: &str, error: QueryError) -> Finding {
    if error != QueryError::Code(MEMORY_LIMIT_EXCEEDED) {
        return failure::refused(what, server, error);
    }
    let message =
        format!("{what} lacks memory on {server}; raise checks.maxMemoryBytes of the PublicationCluster");
    Rule::Y2.blocks(ErrorCode::CapabilityMissing, message)
}

/// Sends each statement once, to its server. The ids let a later job of this object find those that are still running.
pub(super) async fn send(
    port: &impl Statements,
    owner: &str,
    what: &str,
    statements: Vec<(&Server, Statement)>,
) -> Result<(), Finding> {
    if port.is_interrupted() {
        return Err(computing("the operator is stopping, or the PublicationCluster is suspended"));
    }
    let by_ms = port.now().boot_ms + DISPATCH_PERMIT_MS_MAX;
    let order = |(server, statement): &(&Server, Statement)| Order {
        server: server.uuid.clone(),
        query_id: format!("{QUERY_PREFIX}{}-{}", Job::tag(owner), FenceToken::draw(&port.random())),
        statement: statement.clone(),
        by_ms,
    };
    let outcomes = port.send(&Vec::from_iter(statements.iter().map(order))).await;
    statements.iter().zip(outcomes).try_for_each(|((server, _), outcome)| {
        result_of(outcome).map_err(|error| refused(what, &server.label, error))
    })
}

/// Gives each rollup an empty candidate with its definition, on every server.
pub(super) async fn create(
    port: &(impl Statements + Rows),
    job: &Job,
    rollups: &[&Names],
) -> Result<(), Finding> {
    let mut each = Vec::new();
    for names in rollups {
        each.push(create_one(port, job, names));
    }
    try_join_all(each).await.map(drop)
}

async fn create_one(port: &(impl Statements + Rows), job: &Job, names: &Names) -> Result<(), Finding> {
    let (candidate, refused) = (names.beside(&names.candidate), |why| refusal(&names.target_name(), why));
    let creation =
        prepare(port, &request(job, names.clone()), &Redesign::default()).await.map_err(refused)?;
    let ask = SnapshotRequest::without_parts(names, Vec::new());
    let snapshot = port.snapshot(&ask).await.whole()?;
    let (mut statements, mut is_passed_on) = (Vec::new(), false);
    for server in &snapshot.servers {
        let rollup = table_on(server, names, &names.target).map_err(refused)?;
        if !is_passed_on {
            statements.push((server, Statement::Create(new_table(&candidate, &creation, rollup)?)));
        }
        is_passed_on = rollup.in_replicated_database;
    }
    send(port, &job.owner.uid, "the CREATE of its candidate", statements).await.map_err(refused)?;
    let until_ms = port.now().boot_ms + CREATION_MS;
    if !is_passed_on {
        return Ok(());
    }
    loop {
        let snapshot = port.snapshot(&ask).await.whole()?;
        let Some(server) = snapshot.servers.iter().find(|server| server.named(&candidate).is_none()) else {
            return Ok(());
        };
        if port.now().boot_ms > until_ms {
            return Err(computing(&format!("waiting for {} to create {}", server.label, names.candidate)));
        }
        port.sleep(POLL_MS).await;
    }
}

/// Waits until every replica has the candidates' rows, counts them, and drops the candidates of the rollups that do not change.
pub(super) async fn finish(port: &impl Statements, job: &Job, rollups: &mut [Filled]) -> Result<(), Finding> {
    let candidate = |filled: &Filled| filled.names.beside(&filled.names.candidate);
    let created = rollups.iter().filter(|filled| !matches!(filled.content, Content::Restored(_)));
    let found = snapshot(port, &created.map(candidate).collect()).await?;
    for filled in rollups {
        let copies = found.among(&[candidate(filled)]);
        match &mut filled.content {
            Content::Unchanged => drop_on(port, &job.owner.uid, copies).await?,
            Content::Computed(rows) => {
                // The replica that was filled has all rows of its group.
                let mut by_group = BTreeMap::<String, u64>::new();
                for (server, table) in &copies {
                    let most = by_group.entry(server.group_of(table)).or_default();
                    *most = table.parts.rows().max(*most);
                }
                *rows = by_group.values().sum();
                sync(port, copies).await?;
            }
            Content::Restored(_) => {}
        }
    }
    Ok(())
}

/// Stops the statements of the jobs of the object with the UID `owner`, and drops their candidates unless a set has used them. Without
/// `only`, the status must have ended the object. Otherwise it must no longer list those, so that no other process can commit them (C-14).
pub async fn discard(
    port: &impl Statements,
    control: (RootId, &str),
    owner: &str,
    rollups: &[TableName],
    only: Option<&BTreeSet<String>>,
) -> Result<(), Finding> {
    let mut each = Vec::new();
    for rollup in rollups {
        each.push(discard_of(port, control, owner, rollup, only));
    }
    try_join_all(each).await.map(drop)
}

async fn discard_of(
    port: &impl Statements,
    control: (RootId, &str),
    owner: &str,
    rollup: &TableName,
    only: Option<&BTreeSet<String>>,
) -> Result<(), Finding> {
    let tag = Job::tag(owner);
    let ask = SnapshotRequest {
        parts_of: Vec::new(),
        ..SnapshotRequest::with_parts(vec![rollup.clone()]).ok_or_else(invariant)?
    };
    let snapshot = port.snapshot(&ask).await.whole()?;
    let is_own = |table: &&Table| {
        [CANDIDATE_INFIX, PARTITION_INFIX]
            .iter()
            .any(|infix| table.name.table.starts_with(&format!("{}{infix}{tag}", rollup.table)))
            && only.is_none_or(|names| names.contains(&table.name.table))
    };
    let tables = snapshot.servers.iter().flat_map(|server| &server.tables);
    let candidates = BTreeSet::from_iter(tables.filter(is_own).map(|table| table.name.clone()));
    if candidates.is_empty() {
        return Ok(());
    }
    let mut kills = Vec::new();
    for server in &snapshot.servers {
        let running = server.running.keys().filter(|id| id.starts_with(&format!("{QUERY_PREFIX}{tag}-")));
        kills.extend(running.map(|id| (server, Statement::Kill(id.clone()))));
    }
    // The DROP does not depend on it.
    _ = send(port, owner, "the end of an INSERT", kills).await;
    let stored = record_of(port, control, rollup).await?;
    for candidate in candidates {
        if stored.as_ref().is_none_or(|stored| may_drop(stored, &candidate.table)) {
            drop_on(port, owner, snapshot.among(&[candidate])).await?;
        }
    }
    Ok(())
}

async fn drop_on(
    port: &impl Statements,
    owner: &str,
    mut copies: Vec<(&Server, &Table)>,
) -> Result<(), Finding> {
    if copies.iter().any(|(_, table)| table.in_replicated_database) {
        copies.truncate(1);
    }
    let drops = copies.into_iter().map(|(server, table)| (server, Statement::Drop(table.name.clone())));
    send(port, owner, "the DROP of a rollup's candidate", drops.collect()).await
}
