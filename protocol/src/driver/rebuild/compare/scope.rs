//! Divides two merging tables into the scopes that are compared one by one, and sends the query for some of them.

use super::step::{Comparing, WHOLE_TABLE};
use crate::driver::rebuild::failure::{Failure, hidden_rows};
use crate::driver::rebuild::port::{Comparison, Merging, Reading, Rows, Statements};
use crate::driver::rebuild::reader::Reader;
use crate::observation::parts::{Ends, Part, Parts};
use crate::observation::rebuild::Both;
use crate::rebuild::chunks::chunk::{ByShard, Size};
use crate::rebuild::chunks::sources::moving;
use crate::rebuild::comparison::division::Keys;
use crate::rebuild::method::Method;
use crate::record::rebuild::Rebuild;
use crate::types::canonical::{Canonical, Digest};
use crate::types::finding::Finding;
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

/// A statement takes further partitions until it has so many rows, or so many parts. FINAL needs memory for each part.
const ROWS_MAX: u64 = 32 << 20;
const PARTS_MAX: usize = 256;
/// Under inserts, a part up to this size may merge all the time.
const SMALL_PART_BYTES: u64 = 16 << 20;
/// A row that expires this soon may be gone from one of the tables.
const EXPIRY_MARGIN_SECONDS: u64 = 3_600;

/// The rows that have one result: a partition that both tables have alike, or else the whole table.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Scope {
    /// The first of the linked groups.
    pub(super) group: usize,
    pub(super) partition: String,
    /// It is `None` for a query with FINAL. One that groups rows takes a share of the keys.
    pub(super) keys: Option<Keys>,
}

/// A scope, as one snapshot shows it.
#[derive(Debug, Clone)]
pub(super) struct Shown {
    pub(super) scope: Scope,
    /// The watermarks of each linked group.
    pub(super) copied: Arc<[Ends]>,
    /// It covers the watermarks, and the parts of both tables.
    pub(super) digest: Digest,
    pub(super) patches: u64,
    /// The partition and the blocks of the target's largest part, unless that part is small.
    pub(super) largest_part: Option<(String, Range<u64>)>,
    pub(super) size: Size,
    /// About how many of those rows have its keys.
    pub(super) own_rows: u64,
    pub(super) parts: usize,
    pub(super) candidate_rows: u64,
}

impl Scope {
    pub(super) fn has(&self, partition: &str) -> bool {
        self.only().is_none_or(|own| own == partition)
    }

    /// It is `None` for the whole table.
    pub(super) fn only(&self) -> Option<&str> {
        Some(self.partition.as_str()).filter(|id| *id != WHOLE_TABLE)
    }

    /// Whether its query counts all rows of each part. It does not if a range of keys or a filter skips some.
    pub(super) fn counts_rows(&self, method: &Method) -> bool {
        self.keys.as_ref().and_then(Keys::range).is_none() && method.filter.is_none()
    }

    fn parts<'a>(&self, all: &'a Parts) -> &'a [Part] {
        self.only().map_or(&all.list, |id| all.of(id))
    }
}

impl Shown {
    /// Gives each scope with all its keys, in the order of their groups.
    pub(super) fn undivided<P>(step: &Comparing<'_, '_, P>) -> Vec<Self> {
        let (record, method) = (&step.run.record, step.method);
        let mut all = Vec::new();
        let mut sets = Vec::from_iter((0..record.groups.len()).map(|group| read_together(record, group)));
        sets.dedup();
        for linked in sets.into_iter().filter(|_| !method.adds_up()) {
            let tables = step.copiers[linked.clone()].iter().flat_map(|it| [it.tables.old, it.tables.new]);
            let partitions = match record.flow.origin.views() {
                Some(views) => views.kept.clone(),
                None if method.keeps_partitions() => {
                    tables.flat_map(|it| it.parts.ends.keys().cloned()).collect()
                }
                None => [WHOLE_TABLE.to_owned()].into(),
            };
            for partition in partitions {
                all.push(Self::of(step, Scope { group: linked.start, partition, keys: None }));
            }
        }
        all
    }

    fn of<P>(step: &Comparing<'_, '_, P>, scope: Scope) -> Self {
        let only = scope.only();
        let mut digest = Canonical::new("rebuild-scope/v1");
        let (mut copied, mut parts, mut patches) = (Vec::new(), Both::<Vec<&Part>>::default(), 0);
        for at in read_together(&step.run.record, scope.group) {
            let (group, copier) = (&step.run.record.groups[at], &step.copiers[at]);
            let (old, new) = (&copier.tables.old.parts, copier.parts().new);
            let ends: Ends = match only {
                Some(id) => {
                    let keys =
                        [id.to_owned()].into_iter().chain(step.method.pass.earlier().map(|_| moving(id)));
                    keys.map(|key| (key.clone(), group.watermark(&key).end)).collect()
                }
                None => group.copied.iter().map(|(id, it)| (id.clone(), it.end)).collect(),
            };
            digest = digest.bytes(old.digest(only).bytes()).bytes(new.digest(only).bytes());
            digest = digest.number(ends.values().sum());
            let own = old.patches.iter().chain(&new.patches).filter(|(id, _)| scope.has(id));
            patches = own.fold(patches, |all: u64, (_, checksum)| all.wrapping_add(*checksum));
            parts.old.extend(scope.parts(old));
            parts.new.extend(scope.parts(new));
            copied.push(ends);
        }
        let small_bytes = step.run.request.threshold(SMALL_PART_BYTES);
        let largest = parts.old.iter().max_by_key(|part| part.bytes).filter(|part| part.bytes > small_bytes);
        let size = Size::of(parts.old.iter().chain(&parts.new).copied());
        Self {
            scope,
            copied: copied.into(),
            digest: digest.digest(),
            patches,
            largest_part: largest.map(|part| (part.partition.clone(), part.min_block..part.max_block + 1)),
            size,
            own_rows: size.rows,
            parts: parts.old.len() + parts.new.len(),
            candidate_rows: Size::of(parts.new.into_iter()).rows,
        }
    }
}

/// The groups that one query reads. The kept partitions of a backfill stay on their shards, even if its views link the groups.
fn read_together(record: &Rebuild, group: usize) -> Range<usize> {
    if record.flow.pools_rows() { record.linked(group) } else { group..group + 1 }
}

/// The first scope, and those after it that fit into the same query.
pub(super) fn first_batch<'a>(
    step: &Comparing<'_, '_, impl Statements>,
    due: &'a [&'a Shown],
) -> &'a [&'a Shown] {
    let (rows_max, halvings) = (step.run.request.threshold(ROWS_MAX), step.effort(None).halvings);
    let (mut rows, mut parts) = (0, 0);
    let fitting = due.iter().take_while(|it| {
        rows += it.size.rows;
        parts += it.parts;
        it.scope.keys == due[0].scope.keys && rows <= rows_max >> halvings && parts <= PARTS_MAX >> halvings
    });
    &due[..fitting.count().max(1)]
}

pub(super) async fn ask(
    step: &Comparing<'_, '_, impl Statements + Rows>,
    batch: &[&Shown],
) -> Result<Vec<Reading>, Failure> {
    let Scope { group, partition, keys } = &batch[0].scope;
    let mut copied = ByShard::new();
    for shown in batch {
        for (copier, ends) in step.copiers[*group..].iter().zip(shown.copied.iter()) {
            copied.entry(step.method.shard_of(&copier.server.uuid)).or_default().extend(ends.clone());
        }
    }
    let query = Merging {
        partitions: (partition != WHOLE_TABLE)
            .then(|| batch.iter().map(|it| it.scope.partition.clone()).collect()),
        copied,
        owners: step
            .copiers
            .iter()
            .filter(|it| it.owns_candidate)
            .map(|it| step.method.shard_of(&it.server.uuid))
            .collect(),
        keys: keys.clone(),
        alive_at_seconds: step.as_of_ms / 1_000 + EXPIRY_MARGIN_SECONDS,
    };
    let effort = step.effort(step.throttle(batch.iter().map(|it| it.size.bytes).sum()));
    let reader = Reader { port: step.run.port, method: step.method, server: step.copiers[*group].server };
    reader.compare(Comparison::Merged(query), effort).await
}

/// Counts the rows of the snapshot's parts that the query has not found. It fails if the query has seen only some rows of a part.
pub(super) fn unseen_rows<P>(
    step: &Comparing<'_, '_, P>,
    batch: &[&Shown],
    answer: &[Reading],
) -> Result<u64, Finding> {
    let seen = BTreeMap::from_iter(answer.iter().map(|it| ((&it.table, it.shard, &it.part), it.stored)));
    let mut unseen = 0;
    for at in read_together(&step.run.record, batch[0].scope.group) {
        let (group, copier) = (&step.run.record.groups[at], &step.copiers[at]);
        for table in [copier.tables.old].into_iter().chain(copier.owns_candidate.then_some(copier.tables.new))
        {
            let is_compared = |part: &&Part| {
                table.name == copier.tables.new.name || part.min_block < group.watermark(&part.partition).end
            };
            for part in batch.iter().flat_map(|it| it.scope.parts(&table.parts)).filter(is_compared) {
                match seen.get(&(&table.name.table, step.method.shard_of(&copier.server.uuid), &part.name)) {
                    Some(rows) if *rows < part.rows && batch[0].scope.counts_rows(step.method) => {
                        return Err(hidden_rows(&table.name));
                    }
                    Some(_) => {}
                    None => unseen += part.rows,
                }
            }
        }
    }
    Ok(unseen)
}
