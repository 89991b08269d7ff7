//! Reads what only the servers' query logs show. A busy server logs millions of rows an hour, so no read repeats an earlier one (Y-8, Y-9).

use super::failure::done;
use super::port::{Logged, QueryLog, Tables};
use crate::admission::activity::{Inlets, altered};
use crate::driver::ports::Catalog;
use crate::observation::rebuild::TableSnapshot;
use crate::observation::unread::read_failures;
use crate::rebuild::changes::{void, void_all};
use crate::rebuild::method::Method;
use crate::rebuild::writers::query_log::{RefusedInserts, Seen, Writer};
use crate::record::rebuild::{Group, Origin, Rebuild};
use crate::sql::engine::EngineName;
use crate::sql::parse::TableName;
use crate::types::finding::Finding;
use futures_util::FutureExt;
use futures_util::future::join;
use std::collections::{BTreeMap, BTreeSet};

/// A writer counts for the pause for this long after its last insert.
pub(super) const WRITER_SECONDS: u64 = 3_600;
/// It counts for a change of the columns for this long, which covers a weekly job.
pub(super) const COLUMNS_SECONDS: u64 = 8 * 86_400;
/// A row can reach the log a little after the time that it has.
pub(super) const OVERLAP_SECONDS: u64 = 5;
/// A read that fails is tried with a quarter of the time, down to this.
const SPAN_SECONDS_MIN: u64 = 60;
const WRITERS_MAX: usize = 4_000;

/// A server keeps its last seconds of queries in memory.
pub(super) async fn flush(port: &impl QueryLog) -> Result<(), Finding> {
    let outcomes = port.flush_logs().await;
    outcomes.into_iter().try_for_each(|(server, outcome)| done("SYSTEM FLUSH LOGS", &server, outcome))
}

/// What the surveys have read so far.
#[derive(Debug, Clone, Default)]
pub(super) struct SurveyedLogs {
    tables: Vec<TableName>,
    /// How far back `writers` reaches.
    reach_seconds: u64,
    /// At the last survey, some server logged no queries.
    is_off: bool,
    until_seconds: u64,
    writers: Vec<(Writer, Seen)>,
}

impl SurveyedLogs {
    /// The inserts of the last `reach_seconds` that name one of the tables, unless a server logs no queries.
    pub(super) async fn writers(
        &mut self,
        port: &impl QueryLog,
        tables: Vec<TableName>,
        reach_seconds: u64,
        now_seconds: u64,
    ) -> Result<Option<Vec<Writer>>, Finding> {
        flush(port).await?;
        let oldest = now_seconds.saturating_sub(reach_seconds);
        let recent_ms = now_seconds.saturating_sub(WRITER_SECONDS) * 1_000;
        if self.tables != tables || self.reach_seconds != reach_seconds {
            *self = Self { tables, reach_seconds, is_off: self.is_off, ..Self::default() };
        }
        // Both reads share a request, unless the second is bound to fail.
        let (is_on, read) = match self.is_off {
            false => join(port.logs_queries(recent_ms), self.read(port, oldest, now_seconds).map(Some)).await,
            true => (port.logs_queries(recent_ms).await, None),
        };
        if !is_on? {
            *self = Self { is_off: true, ..Self::default() };
            return Ok(None);
        }
        self.is_off = false;
        match read {
            Some(read) => read?,
            None => self.read(port, oldest, now_seconds).await?,
        }
        Ok(Some(self.writers.iter().map(|(writer, seen)| Writer { seen: *seen, ..writer.clone() }).collect()))
    }

    async fn read(&mut self, port: &impl QueryLog, oldest: u64, now_seconds: u64) -> Result<(), Finding> {
        let mut from = oldest.max(self.until_seconds.saturating_sub(OVERLAP_SECONDS));
        // The last hour gets a read of its own, so that earlier writers take no room in its answer.
        let mut span = now_seconds.saturating_sub(from + WRITER_SECONDS).max(WRITER_SECONDS);
        loop {
            let until = Some(from + span).filter(|until| *until < now_seconds);
            match port.writers(&self.tables, from, until).await {
                Ok(found) => self.add(found, oldest),
                Err(why) if span.min(now_seconds.saturating_sub(from)) <= SPAN_SECONDS_MIN => {
                    return Err(why);
                }
                Err(_) => {
                    span = span.min(now_seconds - from) / 4;
                    continue;
                }
            }
            from = until.unwrap_or(now_seconds);
            self.until_seconds = from;
            if until.is_none() {
                return Ok(());
            }
        }
    }

    fn add(&mut self, mut found: Vec<(Writer, Seen)>, oldest_seconds: u64) {
        self.writers.retain(|(known, earlier)| match found.iter_mut().find(|(it, _)| it == known) {
            Some((_, seen)) => {
                seen.first_ms = seen.first_ms.min(earlier.first_ms);
                false
            }
            None => earlier.last_ms / 1_000 >= oldest_seconds,
        });
        self.writers.splice(..0, found);
        // If there are too many, those stay that a pause can harm.
        self.writers.sort_by_key(|(it, _)| {
            (
                !it.unwaited,
                !it.breaks_off,
                !it.ignores_view_errors,
                !it.may_repeat(),
                it.queues_all_shards,
                !it.workload.is_empty(),
            )
        });
        self.writers.truncate(WRITERS_MAX);
    }
}

/// How many inserts of each user were refused before some time.
#[derive(Debug, Clone, Default)]
pub(super) struct Refused {
    pub(super) by_user: BTreeMap<String, u64>,
    pub(super) until_ms: u64,
}

/// What the pauses have refused.
#[derive(Debug)]
pub(super) struct Refusals {
    pub(super) by_user: BTreeMap<String, u64>,
    /// The clients that got no error, each with the table that it wrote to.
    pub(super) lost: BTreeSet<String>,
}

impl Refused {
    /// Adds those that the pauses have refused since.
    pub(super) async fn until_now(
        &self,
        port: &(impl Tables + QueryLog),
        record: &Rebuild,
    ) -> Result<Refusals, Finding> {
        flush(port).await?;
        let workload = record.held.as_ref().map(|it| it.workload.as_str());
        let since_ms = self.until_ms.max(record.started_seconds * 1_000);
        let refused = port.refused_inserts(since_ms, workload).await?;
        let mut all = Refusals { by_user: self.by_user.clone(), lost: BTreeSet::new() };
        if refused.is_empty() {
            return Ok(all);
        }
        let activity = port.catalog().running_writes().await;
        read_failures(&activity.failures).map_or(Ok(()), Err)?;
        let inlets = Inlets::of(record.written_table(), &activity.replicas);
        for RefusedInserts { query, are_lost, count } in refused {
            let Some(into) = inlets.entered_by(&query) else { continue };
            let mut user = query.user;
            if are_lost {
                let clients = unaware_clients(port, &inlets, into, since_ms).await?;
                let clients =
                    Vec::from_iter(clients.iter().filter(|it| user.is_empty() || it.query.user == user));
                let lost = |name: String| format!("{name} into {}.{}", into.database, into.table);
                all.lost.extend(clients.iter().map(|client| lost(client.name())));
                match clients.first() {
                    None if user.is_empty() => all.lost.extend([lost("the server".to_owned())]),
                    None => all.lost.extend([lost(format!("user {user}"))]),
                    Some(first) if clients.iter().all(|it| it.query.user == first.query.user) => {
                        user.clone_from(&first.query.user);
                    }
                    Some(_) => {}
                }
            }
            *all.by_user.entry(user).or_default() += count;
        }
        Ok(all)
    }
}

/// The clients that have inserted into this table since then, and would get no error. The flush of their inserts does not name them.
async fn unaware_clients(
    port: &impl QueryLog,
    inlets: &Inlets,
    into: &TableName,
    since_ms: u64,
) -> Result<Vec<Writer>, Finding> {
    let from_seconds = (since_ms / 1_000).saturating_sub(OVERLAP_SECONDS);
    let writers = port.writers(std::slice::from_ref(into), from_seconds, None).await?;
    let is_unaware = |writer: &Writer| {
        (writer.unwaited || writer.ignores_view_errors)
            && !writer.query.user.is_empty()
            && inlets.entered_by(&writer.query) == Some(into)
    };
    Ok(writers.into_iter().map(|(writer, _)| writer).filter(is_unaware).collect())
}

/// What a statement may have spoilt. Each includes those before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Doubt {
    Candidate,
    Target,
    /// Rows have been copied that no comparison covers.
    Copy,
}

/// Finds the statements since this time whose effect a merge can hide from `system.parts`.
pub(super) async fn hidden_changes(
    port: &impl QueryLog,
    record: &Rebuild,
    snapshot: &TableSnapshot,
    since_ms: u64,
    doubt: Doubt,
) -> Result<Vec<Logged>, Finding> {
    flush(port).await?;
    let names = &record.names;
    let copies_the_target = match &record.flow.origin {
        Origin::Views(views) => !views.kept.is_empty(),
        Origin::Target | Origin::Copies => true,
    };
    let has_repeated_a_delete =
        record.groups.iter().flat_map(|it| it.copied.values()).any(|it| it.is_inferred);
    // Other engines are copied in whole parts, so the block numbers of an attached one do not matter.
    let mut tables =
        snapshot.servers.iter().flat_map(|it| &it.tables).filter(|it| record.uuids.old.contains(&it.uuid));
    let is_copied_by_blocks =
        tables.any(|it| ["MergeTree", "ReplacingMergeTree"].contains(&it.engine.without_replicated()));
    let is_hidden = |Logged { query, verb, .. }: &Logged| {
        let alters = |table: &String| {
            altered(query).is_some_and(|it| it.database == names.database && it.table == *table)
        };
        match verb.as_str() {
            _ if alters(&names.candidate) => true,
            _ if doubt == Doubt::Candidate || !copies_the_target => false,
            // It may have changed some parts, whose new names the DELETE seemed to explain.
            "KILL MUTATION" => doubt == Doubt::Copy && has_repeated_a_delete,
            "POLICY" => doubt == Doubt::Copy,
            "TO TABLE" | "RESTORE" => is_copied_by_blocks,
            "ATTACH PART" | "ATTACH PARTITION" => is_copied_by_blocks && alters(&names.target),
            // No merge hides that all blocks of a partition are gone.
            "DROP PARTITION" | "DETACH PARTITION" | "TRUNCATE" => false,
            _ => alters(&names.target),
        }
    };
    Ok(port.hidden_changes(names, since_ms).await?.into_iter().filter(is_hidden).collect())
}

/// Voids what this hidden change may have spoilt: the partitions of the target's parts that it names, or else everything.
pub(super) fn void_after(change: &Logged, groups: &mut [Group], method: &Method) {
    let is_of_target = altered(&change.query).is_some_and(|it| it == method.mapping.old.name);
    if is_of_target && change.verb.ends_with(" PART") && !change.partitions.is_empty() {
        void(groups, method, &change.partitions);
    } else {
        void_all(groups);
    }
}
