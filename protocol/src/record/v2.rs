//! Reads and writes record format 2, which stores identities per replica, a list of steps, and retained generations (O-1).
//!
//! A row is read into a [`Payload`] and an [`Extension`]. A compare-and-swap would lose the actions and fields of later versions,
//! so a row that has any is not converted. The reader gets [`RecordError::UnknownVersion`], and the row stays as it is.

use super::{
    Checked, Dispatch, ErrorNote, Extension, Fence, Owner, Payload, Recent, Record, RecordError, Repair,
    ReplicaTables, Retention, VerdictNote,
};
use crate::observation::database::ReplicatedDatabase;
use crate::observation::generation::GenerationIdentity;
use crate::observation::inventory::Inventory;
use crate::observation::queue::{Binding, Receipt};
use crate::types::canonical::Digest;
use crate::types::identity::{Action, CorrelationToken, Names, RootId, RowExpectation};
use crate::types::limits::RETAINED_MAX;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The value of `schema` in this format.
pub(crate) const SCHEMA: u32 = 2;

const NEEDS_NEWER_OPERATOR: RecordError = RecordError::UnknownVersion(SCHEMA as u64);

/// A position in [`Stored::generations`].
type GenerationIndex = usize;

/// Fields that a later version of the operator added.
type UnknownFields = BTreeMap<String, serde_json::Value>;

/// The JSON layout. Fields without a comment are those of [`Payload`]. Lists by replica follow the order of the inventory.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Stored {
    schema: u32,
    owner: Owner,
    root: RootId,
    names: Names,
    rows: RowExpectation,
    row_count: u64,
    plan_digest: Digest,
    inventory_digest: Digest,
    inventory: Inventory,
    #[serde(default, skip_serializing_if = "super::Others::is_empty")]
    others: super::Others,
    /// The database, if it is `Replicated` (P-6).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    database: Option<ReplicatedDatabase>,
    /// Each distinct generation once, in the order of its first use below.
    generations: Vec<GenerationIdentity>,
    /// By replica: what the target was; null where it was absent.
    predecessor: Vec<Option<GenerationIndex>>,
    /// By replica: what the target is to be.
    desired: Vec<GenerationIndex>,
    /// Every statement that was permitted, oldest first.
    steps: Vec<Step>,
    /// Replaced generations that are kept for a rollback, oldest first.
    retained: Vec<Retained>,
    #[serde(default, skip_serializing_if = "Retention::is_default")]
    retention: Retention,
    fenced: Vec<Fence>,
    recent: Vec<Recent>,
    verdicts: Vec<VerdictNote>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    earlier_verdicts: Vec<String>,
    prepared_ms: u64,
    updated_ms: u64,
    error: Option<ErrorNote>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    receipt: Option<Digest>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    checked: Option<Box<Checked>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    set: Option<Box<super::Membership>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    repair: Option<Box<Repair>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    placement: Option<Box<super::Placement>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    transition: Option<Box<super::Transition>>,
    #[serde(default, skip_serializing_if = "super::References::is_default")]
    references: super::References,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    partial: Option<Box<super::Partial>>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    spans: Vec<super::Span>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    absent: Option<Box<super::Absent>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    rebuild: Option<Box<super::rebuild::Rebuilt>>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    loads: Vec<super::Load>,
    #[serde(default, skip_serializing_if = "super::Overtaken::is_empty")]
    overtaken: super::Overtaken,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    watch: Option<Box<super::Watch>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    live: Option<super::Positions>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    late_writes: Option<super::LateWrites>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    lost_writer: Option<String>,
    #[serde(flatten)]
    unknown: UnknownFields,
}

/// A [`Dispatch`], or a step of a strategy that this operator does not have.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Step {
    epoch: u64,
    action: StepAction,
    token: CorrelationToken,
    from: String,
    to: Option<String>,
    at_ms: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    timeout_ms: Option<u64>,
    entry: Option<Binding>,
    receipt: Option<Receipt>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    cleared: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    hosts: Option<Vec<String>>,
    #[serde(flatten)]
    unknown: UnknownFields,
}

#[derive(Serialize, Deserialize)]
#[serde(untagged)]
enum StepAction {
    Known(Action),
    Unknown(String),
}

/// A replaced generation that stays under its retired name.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Retained {
    /// The operation that replaced it.
    operation: Digest,
    name: String,
    /// Wall clock after which it is dropped.
    until_ms: u64,
    /// By replica; null where the replica does not have it.
    identities: Vec<Option<GenerationIndex>>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    partitions: Vec<String>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    placed: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    rebuilt: bool,
    #[serde(default, rename = "rebalanced", skip_serializing_if = "std::ops::Not::not")]
    rows_moved: bool,
    #[serde(default, skip_serializing_if = "super::Keeping::is_default")]
    keeping: super::Keeping,
}

impl Stored {
    pub(super) fn of(Record { payload, extension, .. }: Record) -> Self {
        let mut by_replica = extension.by_replica;
        if by_replica.is_empty() {
            let same = ReplicaTables { predecessor: payload.predecessor, desired: payload.desired };
            by_replica = vec![same; payload.inventory.replicas.len()];
        }
        let mut generations = Vec::new();
        let mut index = |generation: &GenerationIdentity| intern(&mut generations, generation);
        let predecessor =
            by_replica.iter().map(|tables| tables.predecessor.as_ref().map(&mut index)).collect();
        let desired = by_replica.iter().map(|tables| index(&tables.desired)).collect();
        let retained = extension.retained.iter().map(|kept| Retained {
            operation: kept.operation,
            name: kept.name.clone(),
            partitions: kept.partitions.clone(),
            placed: kept.placed,
            rebuilt: kept.rebuilt,
            rows_moved: kept.rows_moved,
            keeping: kept.keeping.clone(),
            until_ms: kept.until_ms,
            identities: kept.identities.iter().map(|identity| identity.as_ref().map(&mut index)).collect(),
        });
        let retained = retained.collect();
        Self {
            schema: SCHEMA,
            owner: payload.owner,
            root: payload.root,
            names: payload.names,
            rows: payload.rows,
            row_count: payload.row_count,
            plan_digest: payload.plan_digest,
            inventory_digest: payload.inventory_digest,
            inventory: payload.inventory,
            others: extension.others,
            database: extension.database,
            generations,
            predecessor,
            desired,
            steps: payload.dispatches.into_iter().map(Step::from).collect(),
            retained,
            retention: extension.retention,
            fenced: payload.fenced,
            recent: payload.recent,
            verdicts: payload.verdicts,
            earlier_verdicts: payload.earlier_verdicts,
            prepared_ms: payload.prepared_ms,
            updated_ms: payload.updated_ms,
            error: payload.error,
            receipt: payload.receipt,
            checked: extension.checked,
            set: extension.set,
            repair: extension.repair,
            placement: extension.placement,
            transition: extension.transition,
            references: extension.references,
            partial: extension.partial,
            spans: extension.spans,
            absent: extension.absent,
            rebuild: extension.rebuild,
            loads: extension.loads,
            overtaken: extension.overtaken,
            watch: extension.watch,
            live: extension.live,
            late_writes: extension.late_writes,
            lost_writer: extension.lost_writer,
            unknown: UnknownFields::new(),
        }
    }
}

impl TryFrom<Stored> for (Payload, Extension) {
    type Error = RecordError;

    fn try_from(stored: Stored) -> Result<Self, RecordError> {
        stored.check()?;
        if !stored.unknown.is_empty() {
            return Err(NEEDS_NEWER_OPERATOR);
        }
        let generation = |index: GenerationIndex| stored.generations[index].clone();
        let tables = |(old, new): (&Option<GenerationIndex>, &GenerationIndex)| ReplicaTables {
            predecessor: old.map(generation),
            desired: generation(*new),
        };
        let mut by_replica: Vec<ReplicaTables> =
            stored.predecessor.iter().zip(&stored.desired).map(tables).collect();
        let first = by_replica.first().cloned().ok_or(RecordError::Malformed("inventory"))?;
        if by_replica.iter().any(|tables| tables.predecessor.is_some() != first.predecessor.is_some()) {
            return Err(NEEDS_NEWER_OPERATOR);
        }
        if by_replica.iter().all(|tables| *tables == first) {
            by_replica.clear();
        }
        let retained = stored.retained.into_iter().map(|kept| super::Retained {
            operation: kept.operation,
            name: kept.name,
            partitions: kept.partitions,
            placed: kept.placed,
            rebuilt: kept.rebuilt,
            rows_moved: kept.rows_moved,
            keeping: kept.keeping,
            until_ms: kept.until_ms,
            identities: kept.identities.into_iter().map(|index| index.map(generation)).collect(),
        });
        let extension = Extension {
            by_replica,
            others: stored.others,
            retained: retained.collect(),
            database: stored.database,
            retention: stored.retention,
            checked: stored.checked,
            set: stored.set,
            repair: stored.repair,
            placement: stored.placement,
            transition: stored.transition,
            references: stored.references,
            partial: stored.partial,
            spans: stored.spans,
            absent: stored.absent,
            rebuild: stored.rebuild,
            loads: stored.loads,
            overtaken: stored.overtaken,
            watch: stored.watch,
            live: stored.live,
            late_writes: stored.late_writes,
            lost_writer: stored.lost_writer,
        };
        let payload = Payload {
            schema: stored.schema,
            owner: stored.owner,
            root: stored.root,
            names: stored.names,
            rows: stored.rows,
            row_count: stored.row_count,
            plan_digest: stored.plan_digest,
            inventory_digest: stored.inventory_digest,
            inventory: stored.inventory,
            predecessor: first.predecessor,
            desired: first.desired,
            dispatches: stored.steps.into_iter().map(Dispatch::try_from).collect::<Result<_, _>>()?,
            fenced: stored.fenced,
            recent: stored.recent,
            verdicts: stored.verdicts,
            earlier_verdicts: stored.earlier_verdicts,
            prepared_ms: stored.prepared_ms,
            updated_ms: stored.updated_ms,
            error: stored.error,
            receipt: stored.receipt,
        };
        Ok((payload, extension))
    }
}

impl Stored {
    /// Every list by replica has one entry for each replica, and every index names a generation.
    fn check(&self) -> Result<(), RecordError> {
        if self.retained.len() > RETAINED_MAX {
            return Err(RecordError::Malformed("retained"));
        }
        let desired: Vec<_> = self.desired.iter().copied().map(Some).collect();
        let retained = self.retained.iter().map(|kept| &kept.identities);
        let is_valid = |by_replica: &Vec<Option<GenerationIndex>>| {
            by_replica.len() == self.inventory.replicas.len()
                && by_replica.iter().flatten().all(|index| *index < self.generations.len())
        };
        if [&self.predecessor, &desired].into_iter().chain(retained).all(is_valid) {
            Ok(())
        } else {
            Err(RecordError::Malformed("generations"))
        }
    }

    /// Fills the list of retained generations, for the size check. Each takes as much room as the desired one.
    pub(super) fn with_most_retained(mut self, name: &str) -> Self {
        let distinct: BTreeSet<GenerationIndex> = self.desired.iter().copied().collect();
        while self.retained.len() < RETAINED_MAX {
            for index in &distinct {
                self.generations.push(self.generations[*index].clone());
            }
            self.retained.push(Retained {
                operation: self.plan_digest,
                name: name.to_owned(),
                until_ms: u64::MAX,
                partitions: Vec::new(),
                placed: !self.others.is_empty(),
                rebuilt: self.rebuild.is_some(),
                rows_moved: self.rebuild.is_some() || self.retained.iter().any(|it| it.rows_moved),
                keeping: super::Keeping {
                    by_default: true,
                    has_late_writes: true,
                    rows_changed: self.rebuild.is_some(),
                    views_changed: self.rebuild.as_ref().is_some_and(|rebuilt| rebuilt.views_changed),
                    positions: self.watch.as_ref().map(|watch| watch.new.clone()),
                    replaced_by: Some(self.plan_digest),
                },
                identities: vec![self.generations.len().checked_sub(1); self.desired.len()],
            });
        }
        self
    }
}

impl From<Dispatch> for Step {
    fn from(dispatch: Dispatch) -> Self {
        let Dispatch { epoch, action, token, from, to, at_ms, timeout_ms, entry, receipt, cleared, hosts } =
            dispatch;
        let (action, unknown) = (StepAction::Known(action), UnknownFields::new());
        Self { epoch, action, token, from, to, at_ms, timeout_ms, entry, receipt, cleared, hosts, unknown }
    }
}

impl TryFrom<Step> for Dispatch {
    type Error = RecordError;

    fn try_from(step: Step) -> Result<Self, RecordError> {
        let Step {
            epoch,
            action,
            token,
            from,
            to,
            at_ms,
            timeout_ms,
            entry,
            receipt,
            cleared,
            hosts,
            unknown,
        } = step;
        match action {
            StepAction::Known(action) if unknown.is_empty() => {
                Ok(Self { epoch, action, token, from, to, at_ms, timeout_ms, entry, receipt, cleared, hosts })
            }
            StepAction::Known(_) | StepAction::Unknown(_) => Err(NEEDS_NEWER_OPERATOR),
        }
    }
}

fn intern(generations: &mut Vec<GenerationIdentity>, generation: &GenerationIdentity) -> GenerationIndex {
    generations.iter().position(|known| known == generation).unwrap_or_else(|| {
        generations.push(generation.clone());
        generations.len() - 1
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::size::{statement_bytes, widest_name};
    use crate::types::identity::ServerUuid;
    use crate::types::limits::{RECORD_V2_BYTES_MAX, REPLICAS_MAX};

    // proves: C-9
    #[test]
    fn a_generation_of_its_own_on_each_of_64_members_fits_the_limit() {
        let mut record = Record::sample();
        let payload = &mut record.payload;
        let replica = |n: usize| {
            let mut replica = payload.inventory.replicas[0].clone();
            replica.host = format!("chi-analytics-main-{n}-0.clickhouse.svc.cluster.local");
            replica.server_uuid = ServerUuid::parse(&format!("00000000-0000-0000-0001-{n:012}")).unwrap();
            replica
        };
        payload.inventory.replicas = (0..REPLICAS_MAX).map(replica).collect();
        payload.desired.zookeeper_path = format!("/clickhouse/tables/{}", "p".repeat(100));
        let mut stored = Stored::of(record.with_full_lists());
        stored.generations = vec![record.payload.desired; 2 * REPLICAS_MAX];
        stored.predecessor = (0..REPLICAS_MAX).map(Some).collect();
        stored.desired = (REPLICAS_MAX..2 * REPLICAS_MAX).collect();

        let full = stored.with_most_retained(&widest_name());
        assert_eq!((full.check(), full.generations.len()), (Ok(()), (2 + RETAINED_MAX) * REPLICAS_MAX));
        let bytes = statement_bytes(&serde_json::to_string(&full).unwrap());
        assert!(bytes <= RECORD_V2_BYTES_MAX, "{bytes} bytes");
    }
}
