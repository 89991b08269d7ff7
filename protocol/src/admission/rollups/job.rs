//! Which rollups a publication must compute, in which order, and what comes of it (Z-1, Z-2).

use super::{Binding, cannot_follow};
use crate::admission::activity::ActivityAnswer;
use crate::admission::preflight::rights::DatabaseScope;
use crate::record::{Ending, Owner, Retained, StoredRecord};
use crate::sql::parse::TableName;
use crate::sql::table::graph::{destination, reachable};
use crate::types::canonical::{Canonical, Digest};
use crate::types::finding::Finding;
use crate::types::identity::{
    CANDIDATE_INFIX, Names, PARTITION_INFIX, RETIRED_INFIX, Random, RootId, is_inner_table,
};
use crate::types::risk::Risk;
use std::collections::BTreeSet;

/// A materialized view turns the inserts into `source` into rows of `rollup`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Link {
    pub source: TableName,
    pub rollup: TableName,
}

/// A table that the object asks to publish.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Replaced {
    pub names: Names,
    /// The name that the new rows have now. A rollback's table gets the candidate's name only later.
    pub present_name: String,
    /// It is empty for the whole table.
    pub partitions: Vec<String>,
    pub accepted: BTreeSet<Risk>,
}

/// All that is needed to compute the rollups of one publication or set.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Job {
    pub root: RootId,
    pub owner: Owner,
    /// The Secret of the `rebuildUser`.
    pub user: String,
    pub databases: Vec<DatabaseScope>,
    pub need_approval: Vec<DatabaseScope>,
    pub tables: Vec<Replaced>,
    pub links: BTreeSet<Link>,
    /// Each rollup with its candidate. One comes after the rollups that feed it.
    pub rollups: Vec<Names>,
    /// The rollups and candidates that the status has listed until now. The job drops no others, which a later job may own (Z-7).
    pub earlier: Vec<(TableName, String)>,
    /// The id of the set that this rollback undoes, whose rollups may still be retained (Z-6).
    pub restores: Option<Digest>,
}

/// The result of a [`Job`].
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Computed {
    pub links: BTreeSet<Link>,
    /// In the order of the job.
    pub rollups: Vec<Filled>,
    pub binding: Binding,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Filled {
    pub names: Names,
    /// It is empty for the whole table.
    pub partitions: Vec<String>,
    pub content: Content,
}

/// What takes the place of a rollup's rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, strum::IntoStaticStr)]
pub enum Content {
    /// Neither the old nor the new rows count in the rollup, so it has no candidate.
    Unchanged,
    /// The candidate has so many rows, over all shards.
    Computed(u64),
    /// The table that this operation has retained.
    Restored(Digest),
}

/// The operation that publishes a rollup. A rollback, and a process that has restarted, derive it from the set's id.
pub(crate) fn operation(set: Digest, rollup: &TableName) -> Digest {
    Canonical::new("rollup/v1").bytes(set.bytes()).text(&rollup.database).text(&rollup.table).digest()
}

/// Follows the rows of `target` through these views, and then through all views of the tables that they fill.
pub(crate) fn links(
    target: &TableName,
    views: &BTreeSet<TableName>,
    activity: &ActivityAnswer,
) -> Result<BTreeSet<Link>, Finding> {
    let forwarders = || activity.replicas.iter().flat_map(|replica| &replica.forwarders);
    let through = |source: &TableName, view: &TableName| {
        let rollups = forwarders().filter(|own| own.name == *view).filter_map(|own| destination(&own.clause));
        BTreeSet::from_iter(rollups.map(|rollup| Link { source: source.clone(), rollup }))
    };
    let triggers = BTreeSet::from_iter(activity.replicas.iter().flat_map(|replica| &replica.triggers));
    let views_of = |table: &TableName| {
        Vec::from_iter(triggers.iter().filter(|(source, _)| source == table).map(|(_, view)| view))
    };
    let all = reachable(views.iter().flat_map(|view| through(target, view)), |link| {
        views_of(&link.rollup).into_iter().flat_map(|view| through(&link.rollup, view)).collect()
    });
    let later = all.iter().flat_map(|link| views_of(&link.rollup));
    match views.iter().chain(later).find(|view| through(target, view).len() != 1) {
        Some(view) => {
            Err(cannot_follow(view, "it does not write to one table with the same name on every replica"))
        }
        None => Ok(all),
    }
}

/// Gives the rollups that are not among `tables`, each after those that feed it, and with a new candidate name.
pub(crate) fn order(
    tables: &[Replaced],
    links: &BTreeSet<Link>,
    owner: &Owner,
    random: &Random,
) -> Result<Vec<Names>, Finding> {
    let suffix = format!("{}{:.6}", Job::tag(&owner.uid), Digest::of_bytes(&random.0).to_string());
    let mut ordered = Vec::from_iter(tables.iter().map(|table| table.names.clone()));
    let mut open = BTreeSet::from_iter(links.iter().map(|link| &link.rollup));
    open.retain(|rollup| ordered.iter().all(|names| names.target_name() != **rollup));
    while let Some(&first) = open.first() {
        let sources = |rollup: &TableName| {
            Vec::from_iter(links.iter().filter(|link| link.rollup == *rollup).map(|link| &link.source))
        };
        let ready = open.iter().find(|rollup| sources(rollup).iter().all(|source| !open.contains(source)));
        let rollup = *ready.ok_or_else(|| cannot_follow(first, "its views form a cycle"))?;
        let is_whole = |names: &Names| !names.is_partial() && sources(rollup).contains(&&names.target_name());
        // A view finds its inner table by the UUID, so that table must stay (B-7).
        let is_swapped = ordered.iter().any(is_whole) && !is_inner_table(&rollup.table);
        let infix = if is_swapped { CANDIDATE_INFIX } else { PARTITION_INFIX };
        let candidate = format!("{}{infix}{suffix}", rollup.table);
        let names = Names::of_either(&ordered[0].cluster, &rollup.database, &rollup.table, &candidate);
        ordered.push(names.map_err(|error| cannot_follow(rollup, error))?);
        open.remove(rollup);
    }
    Ok(ordered.split_off(tables.len()))
}

/// Z-7: after an EXCHANGE, and in a rollback, the candidate's name holds a table that was live. A source of partitions is never live.
pub fn may_drop(StoredRecord { record, version }: &StoredRecord, name: &str) -> bool {
    let has_left_it = |ending: Ending| {
        ending == Ending::Released || (ending == Ending::Abandoned && record.payload.names.is_source(name))
    };
    (record.phase.is_final() || record.all_names().iter().all(|own| own != name))
        && record.generations().iter().all(|kept| kept.name != name)
        && record
            .recent_with_self(*version)
            .iter()
            .all(|recent| recent.candidate != name || has_left_it(recent.ending))
}

impl Job {
    /// What the undone publication has retained of the rollup. Admission then refuses it if the rollup has been written to since.
    /// For a whole table, that rule looks back only to the last publication, so there must be no later one.
    pub fn restorable(
        &self,
        names: &Names,
        StoredRecord { record, version }: &StoredRecord,
    ) -> Option<Retained> {
        let undone = operation(self.restores?, &names.target_name());
        let kept = record.generations().into_iter().find(|kept| kept.operation == undone)?;
        let mut history = record.recent_with_self(*version);
        history
            .retain(|recent| recent.ending == Ending::Completed && !recent.candidate.contains(RETIRED_INFIX));
        let is_last = history.last().is_some_and(|last| last.operation == undone);
        let fits = if names.is_partial() {
            !kept.partitions.is_empty()
        } else {
            kept.partitions.is_empty() && is_last
        };
        (fits && !kept.keeping.has_late_writes).then_some(kept)
    }

    /// How the suffix of each candidate of the object with this UID begins. The ids of its queries have it too.
    pub fn tag(uid: &str) -> String {
        format!("{:.10}", Canonical::new("rollups/v1").text(uid).digest().to_string())
    }
}
