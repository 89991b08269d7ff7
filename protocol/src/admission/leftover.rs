//! whether anybody may still need a candidate. Every doubt keeps the table.

use super::activity::{self, ActivityAnswer};
use super::refused_macro;
use crate::observation::generation::{GenerationIdentity, TableFact};
use crate::observation::inventory::Inventory;
use crate::observation::replicas::ReplicasAnswer;
use crate::record::{Ending, Recent, Retained, StoredRecord};
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::{CANDIDATE_INFIX, Names, PARTITION_INFIX, REPAIR_INFIX};
use crate::types::limits::RECENT_OPERATIONS_MAX;
use crate::types::rule::Rule;
use std::collections::BTreeSet;

/// A table that no object has named may be about to be submitted, so no request can ask for a lower age than this.
const UNSUBMITTED_SECONDS_MIN: u64 = 3_600;
/// Ages come from two clocks that count whole seconds.
const AGE_SLACK_SECONDS: u64 = 2;
/// Each prune takes a place in the record's history, which must go on listing the last publications.
const SINCE_PUBLICATION_MAX: usize = RECENT_OPERATIONS_MAX / 2;
/// `publish` may load a second table first, whose name is the candidate's with this ending.
const STAGING_SUFFIX: &str = "_rows";

/// A table with the name of a candidate, over all replicas that have it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Leftover {
    /// The table is the candidate.
    pub names: Names,
    /// A table that was not created `ON CLUSTER` has several.
    pub uuids: BTreeSet<String>,
    /// On all replicas together.
    pub bytes: u64,
    /// Since it was created or altered.
    pub age_seconds: u64,
    /// Since it was created or altered, or got its newest part.
    pub idle_seconds: u64,
}

/// An object or a request from SQL that names a table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mention {
    pub by: String,
    pub table: String,
    /// The age of the object, if the table is its candidate and it has failed without sending anything.
    pub failed_age_seconds: Option<u64>,
}

pub(crate) fn kept(why: impl Into<String>) -> Finding {
    Rule::R8.blocks(ErrorCode::UnsafeCleanupIdentity, why)
}

impl Leftover {
    /// The names of the publication that could have this table as its candidate.
    pub fn names_of(cluster: &str, database: &str, table: &str) -> Option<Names> {
        let splits = table.char_indices().map(|(at, _)| table.split_at(at));
        let mut splits =
            splits.filter(|(_, rest)| rest.starts_with(CANDIDATE_INFIX) || rest.starts_with(PARTITION_INFIX));
        splits.find_map(|(target, _)| Names::of_either(cluster, database, target, table).ok())
    }

    /// What the table's name, its age and the objects say.
    pub(crate) fn check_unwanted(&self, mentions: &[Mention], min_age_seconds: u64) -> Result<(), Finding> {
        let name = &self.names.candidate;
        let mentions = || mentions.iter().filter(|mention| mention.table == *name);
        if let Some(Mention { by, .. }) = mentions().find(|mention| mention.failed_age_seconds.is_none()) {
            return Err(kept(format!("{by} names it")));
        }
        if name.contains(REPAIR_INFIX) {
            return Err(kept("a repair set it aside, and it may have rows that were live; drop it yourself"));
        }
        if ["outdated_", "joining_"].iter().any(|own| name.contains(&format!("{CANDIDATE_INFIX}{own}"))) {
            return Err(kept(
                "it may have rows that a new replica took before it was up to date; drop it yourself",
            ));
        }
        // An object that is older than the table was about an earlier table of this name.
        let mut ages = mentions().filter_map(|mention| mention.failed_age_seconds);
        let submitted = ages.any(|age| age <= self.age_seconds.saturating_add(AGE_SLACK_SECONDS));
        if self.names.is_partial() && !submitted && !self.has_a_generated_name() {
            return Err(kept(
                "no failed publication names it, so it may be an ordinary table; no swap uses such a name, so you can drop it yourself",
            ));
        }
        if self.idle_seconds < min_age_seconds {
            return Err(kept("it is younger than the minimum age"));
        }
        if !submitted && self.idle_seconds < UNSUBMITTED_SECONDS_MIN {
            return Err(kept(
                "it changed in the last hour and no failed publication names it, so it may still be submitted",
            ));
        }
        Ok(())
    }

    /// The table's name without the ending of a staging table. The `query_id` of a load by `publish` begins with it.
    fn stem(&self) -> &str {
        self.names.candidate.strip_suffix(STAGING_SUFFIX).unwrap_or(&self.names.candidate)
    }

    /// Whether the suffix is one of `publish`, a date and 16 hexadecimal digits, or one of the dbt package or of T-4.
    fn has_a_generated_name(&self) -> bool {
        let is = |text: &str, digits, radix| text.len() == digits && text.chars().all(|c| c.is_digit(radix));
        let Some((_, suffix)) = self.stem().rsplit_once(PARTITION_INFIX) else { return false };
        match suffix.strip_prefix("dbt") {
            Some(run) => is(run.strip_suffix("_all").unwrap_or(run), 12, 16),
            None if is(suffix, 16, 16) => true,
            None => suffix.split_once('_').is_some_and(|(day, random)| is(day, 8, 10) && is(random, 16, 16)),
        }
    }

    /// The table on each replica, which must be the one that was listed.
    pub(crate) fn identities(
        &self,
        inventory: &Inventory,
        answer: &ReplicasAnswer,
    ) -> Result<Vec<Option<GenerationIdentity>>, Finding> {
        let mut identities = Vec::new();
        for replica in &inventory.replicas {
            let its = answer.replicas.iter().find(|its| its.server_uuid == replica.server_uuid);
            let (fact, on) =
                (its.and_then(|its| its.tables.get(&self.names.candidate)), inventory.name_of(replica));
            if let Some(found) = fact.and_then(refused_macro) {
                return Err(kept(format!(
                    "its Keeper path has {found}, so it cannot be renamed; drop it yourself"
                )));
            }
            identities.push(match fact {
                Some(TableFact::Absent) => None,
                Some(TableFact::Generation { identity, .. })
                    if self.uuids.contains(identity.uuid.as_str()) =>
                {
                    Some(identity.clone())
                }
                Some(TableFact::Generation { .. }) => {
                    return Err(kept(format!("on {on} it is not the table that was listed; list it again")));
                }
                _ => return Err(kept(format!("on {on} it is not a MergeTree table; drop it yourself"))),
            });
        }
        if identities.iter().all(Option::is_none) {
            // Another operation has just taken the name away, so the next listing lacks it.
            return Err(Rule::R8.waits(ErrorCode::UnsafeCleanupIdentity, "no replica has it any more"));
        }
        Ok(identities)
    }

    /// What the target's free record says. Tables count by identity too, because somebody may have renamed one by hand.
    pub(crate) fn check_unrecorded(
        &self,
        identities: &[Option<GenerationIdentity>],
        StoredRecord { record, version }: &StoredRecord,
        kube_uid: &str,
    ) -> Result<(), Finding> {
        let name = &self.names.candidate;
        let tables = || identities.iter().flatten();
        let is_it = |known: &GenerationIdentity| {
            tables().any(|table| table.uuid == known.uuid || table.replicates_with(known))
        };
        let generations = record.generations();
        if generations.iter().any(|old| old.name == *name || old.identities.iter().flatten().any(is_it)) {
            return Err(kept("it is a retained table"));
        }
        let history = record.recent_with_self(*version);
        let was_published = |recent: &Recent| recent.ending == Ending::Completed;
        // An abandoned operation may have left the live table under its candidate's name, unless it replaced partitions (T-1).
        let has_left_it = |ending: Ending| ending == Ending::Abandoned && self.names.is_partial();
        // A released operation may begin again, and the objects of another Kubernetes cluster cannot be seen.
        let is_over = |recent: &Recent| {
            (recent.ending == Ending::Released || has_left_it(recent.ending)) && recent.kube_uid == kube_uid
        };
        let is_left = record.payload.names.candidate == *name
            && history.last().is_some_and(|last| {
                last.operation == record.operation && has_left_it(last.ending) && is_over(last)
            });
        let bound = record.tables();
        if bound.iter().any(|own| own.predecessor.iter().any(is_it) || (is_it(&own.desired) && !is_left))
            || history
                .iter()
                .any(|it| was_published(it) && tables().any(|table| table.digest() == it.desired))
        {
            return Err(kept("the target's Keeper record has this table"));
        }
        let is_fenced = record.fences().iter().any(|fence| fence.name == *name);
        if ((record.all_names().contains(name) || is_fenced) && !is_left)
            || history.iter().any(|recent| recent.candidate == *name && !is_over(recent))
        {
            return Err(kept("the target's Keeper record names it"));
        }
        if history.iter().rev().position(was_published).is_some_and(|since| since >= SINCE_PUBLICATION_MAX) {
            return Err(kept(format!(
                "the target has had {SINCE_PUBLICATION_MAX} operations since its last publication; publish it first"
            )));
        }
        Ok(())
    }

    /// Whether this retired table is a copy that new servers have brought along of a table that the operator has dropped. An
    /// installer makes such a copy if the DROP runs before the server is in the cluster.
    pub(crate) fn check_brought_along(
        &self,
        identities: &[Option<GenerationIdentity>],
        are_new: &[bool],
        StoredRecord { record, version }: &StoredRecord,
    ) -> Result<(), Finding> {
        let mut on_older = identities.iter().zip(are_new).filter(|(_, is_new)| !**is_new).peekable();
        if on_older.peek().is_none() || on_older.any(|(table, _)| table.is_some()) {
            return Err(kept("a server that is not new has it"));
        }
        let tables = || identities.iter().flatten();
        let is_it = |known: &GenerationIdentity| {
            tables().any(|table| table.uuid == known.uuid || table.replicates_with(known))
        };
        let (bound, history) = (record.tables(), record.recent_with_self(*version));
        let is_retained =
            |old: &Retained| old.name == self.names.candidate || old.identities.iter().flatten().any(is_it);
        if record.generations().iter().any(is_retained) || bound.iter().any(|own| is_it(&own.desired)) {
            return Err(kept("it is a retained table, or the live one"));
        }
        let was_live = |table: &GenerationIdentity| {
            bound.iter().filter_map(|own| own.predecessor.as_ref()).any(|old| old.uuid == table.uuid)
                || history.iter().any(|it| it.ending == Ending::Completed && it.desired == table.digest())
        };
        if !tables().all(was_live) {
            return Err(kept("the target's Keeper record does not have it as an earlier table"));
        }
        Ok(())
    }

    /// No replica may show a writer. Writers to the target do not matter.
    pub(crate) fn check_idle(&self, inventory: &Inventory, answer: &ActivityAnswer) -> Result<(), Finding> {
        let mut queries = answer.replicas.iter().flat_map(|its| &its.queries);
        if queries.any(|query| [self.stem(), &format!("{}-copy", self.stem())].contains(&query.id.as_str())) {
            return Err(kept("publish is loading it"));
        }
        match activity::judge(&self.names, inventory, answer).into_iter().find(|it| !it.is_about(Rule::N3)) {
            Some(writer) if writer.is_about(Rule::N2) => Err(kept(writer.message)),
            other => other.map_or(Ok(()), Err),
        }
    }
}
