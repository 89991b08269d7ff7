//! Decides how the rows of one table are copied into another, or refuses if the copy cannot be exact (Y-2, Y-5).
//!
//! A [`Method`] says where rows are read and where they are written. `input` has the rules that follow from that, `feed`,
//! `history`, `sharding` and `copies` have the data, and `lookup` finds cheaper checks for the keys of new rows.

pub mod copies;
pub mod feed;
pub mod history;
pub mod input;
pub mod lookup;
pub mod sharding;

use crate::admission::preflight::versions::line;
use crate::observation::rebuild::{Both, Table};
use crate::rebuild::candidate::dictionaries;
use crate::rebuild::candidate::filter;
use crate::rebuild::candidate::mapping::{Inserted, Mapping};
use crate::rebuild::chunks::memory::Writing;
use crate::rebuild::chunks::sources::{MOVING, prefix_of};
use crate::rebuild::chunks::unit::Unit;
use crate::rebuild::comparison::criteria::{Content, Criteria};
use crate::rebuild::comparison::division::{common_elements, leading_elements, unchanged_elements};
use crate::rebuild::comparison::identity::{Identities, Scan};
use crate::rebuild::table::expression::reads;
use crate::rebuild::table::side::{Family, Side, Structure};
use crate::rebuild::writers::Profile;
use crate::record::rebuild::Destination;
use crate::sql::lexer::quote_dollar_names;
use crate::sql::parse::TableName;
use crate::sql::quoting::identifier;
use crate::sql::table::column::Column;
use crate::sql::varying::is_clock;
use crate::sql::walk::functions;
use crate::types::canonical::Digest;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::ServerUuid;
use crate::types::rule::Rule;
use feed::{Feed, Merged};
use input::Input;
use sharding::Sharding;
use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU16;

/// Which rows of each part are copied. The rebalance of a CollapsingMergeTree needs two passes to keep the rows of a key in order
/// (Y-14).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Pass {
    #[default]
    All,
    /// The rows that belong on another shard.
    Moving,
    /// The rows that stay on their shard. They are copied once the method in `after` has copied the moving rows of their keys.
    Staying { after: Box<Method> },
}

impl Pass {
    pub(crate) fn earlier(&self) -> Option<&Method> {
        if let Self::Staying { after } = self { Some(after) } else { None }
    }
}

/// The parts of a TableRebuild's spec that decide how rows are copied.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Terms<'a> {
    pub(crate) dropped: &'a [String],
    pub(crate) expressions: &'a BTreeMap<String, String>,
    pub(crate) deduplicates: bool,
    pub(crate) runs_views: bool,
}

/// The plan for copying one table into another: how columns are mapped, which checks run, and what is compared.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Method {
    pub mapping: Mapping,
    pub unit: Unit,
    pub pass: Pass,
    /// The queries that search for rows which the new table would merge wrongly. The rebuild fails if one finds a row.
    pub(crate) scans: Vec<Scan>,
    /// SQL over a row of the new table that gives the id of the old partition from which the row came. Without it, no single partition
    /// can be copied again, only the whole table.
    pub old_partition: Option<String>,
    pub criteria: Criteria,
    pub(crate) warnings: Vec<String>,
    /// Where the rows come from.
    pub input: Input,
    /// Where they go.
    pub destination: Destination<Sharding>,
    /// Only the rows that match this condition from `spec.where` are read (Y-18).
    pub filter: Option<String>,
    pub dictionaries: BTreeSet<TableName>,
    /// How many threads each statement gets. With 0, the user's settings profile decides.
    pub threads: u64,
    pub writing: Writing,
    /// Only tests set this. It turns off the early checks for changed rows, to show that the final comparison finds them too.
    pub(crate) only_compares: bool,
    /// A server is older than 25.8, and cannot read `_part_offset` while it hides the rows of a lightweight DELETE. Queries that read
    /// offsets then filter by `_row_exists` themselves.
    pub skips_deleted_rows: bool,
    /// The settings of newer ClickHouse versions that statements also set explicitly. Each server has its own list, because it refuses
    /// a setting that it does not know.
    pub newer_settings: BTreeMap<ServerUuid, BTreeSet<String>>,
}

impl Method {
    pub(crate) fn adapt_to(
        &mut self,
        servers: &[Profile],
        newer_settings: &BTreeMap<ServerUuid, BTreeSet<String>>,
        threads: u64,
    ) {
        self.threads = threads;
        self.newer_settings.clone_from(newer_settings);
        self.skips_deleted_rows = servers.iter().any(|it| line(&it.version) < Some((25, 8)));
        // Older servers take the paths in the order in which a part stores them.
        let has_one_version = servers.windows(2).all(|two| two[0].version == two[1].version);
        let has_json = self.mapping.inserted.iter().any(Inserted::is_unchanged_json);
        let sorting = servers.first().filter(|_| has_json && has_one_version && !self.skips_deleted_rows);
        self.criteria.json_version = sorting.map(|it| {
            let digest = Digest::of_bytes(it.version.as_bytes());
            NonZeroU16::MIN | u16::from_be_bytes([digest.bytes()[0], digest.bytes()[1]])
        });
        self.views_mut().iter_mut().for_each(|view| view.adapt_to(servers, newer_settings, threads));
        if let Pass::Staying { after } = &mut self.pass {
            after.adapt_to(servers, newer_settings, threads);
        }
    }

    /// Decides how the copy writes. It tracks whole parts of the `unnumbered` tables, in which a merged part does not show when each
    /// row was inserted.
    pub(crate) fn plan_the_copy(&mut self, writing: Writing, unnumbered: &BTreeSet<&TableName>) {
        self.writing = writing;
        if self.unit == Unit::Block && unnumbered.contains(&self.mapping.old.name) {
            self.unit = Unit::Part;
        }
        self.views_mut().iter_mut().for_each(|view| view.plan_the_copy(writing, unnumbered));
        if let Pass::Staying { after } = &mut self.pass {
            after.plan_the_copy(writing, unnumbered);
        }
    }

    /// Checks and applies `spec.where`. It selects rows of the old table, or in a backfill rows of each view's source table (Y-18).
    pub(crate) fn select(&mut self, condition: Option<&String>) -> Result<(), Finding> {
        let Some(condition) = condition else { return Ok(()) };
        match self.input {
            Input::Kept(_) => {
                return self.views_mut().iter_mut().try_for_each(|view| view.select(Some(condition)));
            }
            Input::Target if self.destination.crosses_shards() => {
                return Err(filter::invalid(
                    "a rebalance moves every row; filter them with a rebuild of its own",
                ));
            }
            Input::Target | Input::Copies(_) | Input::View(_) => {}
        }
        let condition = quote_dollar_names(condition);
        filter::check(&condition, &self.mapping.old)?;
        self.filter = Some(condition);
        Ok(())
    }

    pub(crate) fn of(
        tables: Both<&Table>,
        structures: &Both<Structure>,
        terms: Terms<'_>,
    ) -> Result<Self, Finding> {
        let old = Side::of(tables.old, &structures.old, ErrorCode::TargetInvalid)?;
        let new = Side::of(tables.new, &structures.new, ErrorCode::CandidateInvalid)?;
        let mapping = Mapping::of(old, new, terms.dropped, terms.expressions)?;
        if !terms.runs_views {
            check_engines(&mapping)?;
        }
        let identities = Identities::of(&mapping, terms.deduplicates);
        let split_scans = identities.split_scans();
        let unit = if split_scans.is_none() { Unit::Partition } else { Unit::of(&mapping.old) };
        Ok(Self {
            scans: [split_scans.unwrap_or_default(), identities.join_scans()].concat(),
            old_partition: old_partition(&mapping).filter(|_| !identities.may_join_partitions()),
            criteria: Criteria::of(&mapping, terms.deduplicates, identities.may_join()),
            warnings: identities
                .warnings()
                .into_iter()
                .chain(in_todays_partition(&mapping))
                .chain(empty_key_column(&mapping).filter(|_| !terms.runs_views))
                .collect(),
            dictionaries: dictionaries::of(&mapping)?,
            mapping,
            unit,
            ..Self::default()
        })
    }

    /// The method of each view of a backfill, with that view.
    pub fn feeds(&self) -> impl Iterator<Item = (&Self, &Feed)> {
        self.each().filter_map(|method| Some((method, method.feed()?)))
    }

    /// Gives all methods in the order in which they copy: that of a rebalance's first pass, this one, and those of a backfill's views.
    pub(crate) fn each(&self) -> impl Iterator<Item = &Self> {
        let views = self.recomputation().into_iter().flat_map(|it| &it.views);
        self.pass.earlier().into_iter().chain([self]).chain(views)
    }

    /// The prefix of this method's partition ids in the Keeper record: `m/` for a rebalance's first pass, `0/` for the first view and
    /// so on, and otherwise empty.
    pub fn prefix(&self) -> &str {
        if self.pass == Pass::Moving { MOVING } else { self.feed().map_or("", |it| &it.prefix) }
    }

    /// Whether this method copies the partition that has this id in the Keeper record.
    pub(crate) fn has_partition(&self, partition: &str) -> bool {
        prefix_of(partition) == self.prefix()
    }

    pub(crate) fn of_partition(&self, id: &str) -> &Self {
        self.each().find(|it| it.has_partition(id)).unwrap_or(self)
    }

    /// Whether this method copies a plain MergeTree into a plain MergeTree, with no view in between.
    pub(crate) fn is_plain(&self) -> bool {
        let merges_rows = self.mapping.old.merges_rows() || self.mapping.new.merges_rows();
        !merges_rows && !self.runs_views()
    }

    /// Whether the two tables can be compared by adding up a checksum of each part, without FINAL or GROUP BY (Y-15).
    pub fn adds_up(&self) -> bool {
        self.is_plain()
            || (self.criteria.has_only_sums && self.unit == Unit::Part && self.keeps_rows_in_place())
    }

    /// Whether the final comparison of the tables would notice any wrong value in a row that survives merges and TTLs.
    pub(crate) fn compares_every_value(&self) -> bool {
        let Mapping { old, new, .. } = &self.mapping;
        let is_exact = match &self.criteria.content {
            Content::Row => [old, new].iter().all(|it| it.sign().is_none() && it.tombstone().is_none()),
            Content::Presence => false,
            // Checksums per part cannot see a key whose sums are all 0. That is harmless only in a SummingMergeTree, which removes such
            // a row anyway.
            Content::Aggregates(all) => {
                all.iter().all(|it| it.error == 0) && (new.family == Family::Summing || !self.adds_up())
            }
        };
        is_exact && self.criteria.columns_left_out.is_empty()
    }

    /// Whether the rows within one merged part of the old table all have different keys in the new table.
    pub(crate) fn has_unique_keys_in_merged_parts(&self) -> bool {
        let old = &self.mapping.old;
        old.merges_rows()
            && old.sign().is_none()
            && !self.criteria.may_join
            && self.unit != Unit::Partition
            && self.reads_the_target()
    }

    /// Whether each row has the same partition id in both tables.
    pub fn keeps_partitions(&self) -> bool {
        self.mapping.old.partition_key == self.mapping.new.partition_key
            && matches!(self.old_partition.as_deref(), Some("_partition_id" | "'all'"))
    }

    /// Like [`Self::each`], but leaves out a backfill's own method if `keepPartitions` is empty, because that method then copies
    /// nothing.
    pub(crate) fn each_in_use(&self) -> impl Iterator<Item = &Self> {
        self.each().filter(|it| it.recomputation().is_none_or(|it| !it.history.kept.is_empty()))
    }

    /// Whether the checks of the keys can run on each old partition separately, because none compares rows of different partitions.
    pub fn scans_each_partition_alone(&self) -> bool {
        let old = &self.mapping.old;
        let stays = |scan: &Scan| match scan {
            Scan::Hidden { .. } | Scan::Joined { .. } | Scan::Tied { .. } | Scan::Overflows { .. } => true,
            Scan::Split { key, .. } | Scan::Uncancelled { key, .. } | Scan::Reordered { key, .. } => {
                let key = Vec::from_iter(key.iter().map(|it| it.old.clone()));
                old.partition_key.iter().all(|element| old.follows_from(element, &key))
            }
            Scan::Unchained { .. } | Scan::Unordered { .. } | Scan::Shared { .. } => false,
        };
        // `old_partition` is `None` if rows of different old partitions can merge, so this also rules out such merges.
        self.old_partition.is_some() && self.keeps_rows_in_place() && self.scans.iter().all(stays)
    }

    /// Gives the leading elements of the old table's sorting key by whose ranges this scan can be split into smaller queries. All rows
    /// that the scan compares with each other fall into the same range.
    pub(crate) fn dividing_elements(&self, scan: &Scan, reads_the_candidate: bool) -> Vec<String> {
        let mapping = &self.mapping;
        match scan {
            _ if !self.reads_the_target() => Vec::new(),
            Scan::Hidden { .. } | Scan::Unordered { .. } => Vec::new(),
            Scan::Shared { indexed, .. } => leading_elements(&mapping.old, indexed),
            Scan::Joined { identity }
            | Scan::Tied { identity, .. }
            | Scan::Overflows { identity, .. }
            | Scan::Unchained { identity, .. } => leading_elements(&mapping.old, &identity.new),
            Scan::Split { key, .. } | Scan::Uncancelled { key, .. } | Scan::Reordered { key, .. } => {
                let key = Vec::from_iter(key.iter().map(|it| it.old.clone()));
                if reads_the_candidate {
                    common_elements(mapping, &key)
                } else {
                    unchanged_elements(mapping, &key)
                }
            }
        }
    }

    /// Whether the risk `UncheckedKeys` can skip the scans of the keys for rows that arrive after the main copy. It cannot in a backfill
    /// or a rebalance, or if whole partitions are copied at once, because earlier rows would go unscanned too.
    pub(crate) fn can_skip_scans(&self) -> bool {
        self.keeps_rows_in_place() && self.unit != Unit::Partition && !self.scans.is_empty()
    }

    /// Whether rows with the same new key are forbidden, and the final comparison of the tables is sure to find any.
    pub fn compares_joined_keys(&self) -> bool {
        // If the old table merges rows, a later update could hide the collision, because the comparison leaves out updated keys.
        self.keeps_rows_in_place()
            && !self.mapping.old.merges_rows()
            && !self.criteria.outlives_target
            // The comparison also leaves out the rows that expire soon.
            && self.criteria.expiry.new.is_empty()
            && self.scans.iter().any(|it| matches!(it, Scan::Joined { .. }))
    }

    /// Whether the comparison of the tables can miss a lost row, so that `system.query_log` must be searched for dropped parts too.
    pub(crate) fn needs_the_log(&self) -> bool {
        self.each_in_use().any(|it| it.criteria.needs_the_log)
    }

    /// Whether no merge changes the row count of either table.
    pub(crate) fn keeps_row_counts(&self) -> bool {
        self.is_plain() && self.mapping.old.expiry.is_empty() && self.mapping.new.expiry.is_empty()
    }

    /// Whether the candidate must get the rows in the order of their inserts, because its merges prefer the first or the last.
    pub fn is_ordered(&self) -> bool {
        match self.input {
            Input::View(_) => return self.mirrors(),
            Input::Target | Input::Copies(_) | Input::Kept(_) => {}
        }
        let new = &self.mapping.new;
        let is_summed = |it: &Column| new.surely_combines(it) && !it.data_type.contains("AggregateFunction(");
        let is_key = |it: &Column| new.follows_from(&identifier(&it.name), &new.identity());
        let needs_order = |it: &Column| it.is_stored() && !is_summed(it) && !is_key(it);
        self.mapping.old.merges_rows()
            && new.merges_rows()
            && self.unit != Unit::Partition
            && new.columns.iter().any(needs_order)
    }

    /// Whether this method backfills through a view between two ReplacingMergeTree tables that replace the same rows.
    pub fn mirrors(&self) -> bool {
        self.feed().is_some_and(|it| it.merged == Merged::Mirrored)
    }

    /// Whether this method backfills from a source table that has no checksum to compare, because its merges change every total.
    pub fn has_uncompared_source(&self) -> bool {
        self.feed().is_some_and(|it| matches!(it.merged, Merged::Mirrored | Merged::Otherwise))
    }

    /// Whether a rebalance skips a row if its destination shard already has one with the same key and version (Y-14).
    pub fn prefers_placed_rows(&self) -> bool {
        self.destination.crosses_shards()
            && self.mapping.old.family == Family::Replacing
            && self.criteria.regroups
    }

    /// The elements of the new table's sorting key, as SQL over a row of the old table.
    pub fn new_sorting_key(&self) -> Vec<String> {
        let new = &self.mapping.new;
        let direction = |at: usize| if new.descending.contains(&at) { " DESC" } else { "" };
        new.sorting_key.iter().enumerate().map(|(at, it)| self.mapping.on_old(it) + direction(at)).collect()
    }

    /// The elements of the candidate's partition key, as SQL over a row of the target.
    pub fn new_partition_key(&self) -> Vec<String> {
        self.mapping.new.partition_key.iter().map(|it| self.mapping.on_old(it)).collect()
    }

    /// The candidate's new key columns, each with its default as SQL over a row of the target.
    pub(crate) fn key_defaults(&self) -> Vec<(&str, String)> {
        let new = &self.mapping.new;
        let added = new.columns.iter().filter(|it| self.mapping.inserted(&it.name).is_none());
        let in_keys = added.filter(|it| new.merges_rows() && new.has_in_keys(it));
        in_keys.map(|it| (it.name.as_str(), self.mapping.on_old(&identifier(&it.name)))).collect()
    }

    /// The stored source columns that the copy reads. Empty for a backfill's own method if it keeps no old partition.
    pub(crate) fn copied_columns(&self) -> Vec<&Column> {
        match &self.input {
            Input::View(feed) => feed.inputs.iter().collect(),
            Input::Kept(it) if it.history.kept.is_empty() => Vec::new(),
            Input::Target | Input::Copies(_) | Input::Kept(_) => {
                let values = Vec::from_iter(self.mapping.inserted.iter().map(Inserted::value)).join(", ");
                reads(&values, &self.mapping.old.columns).into_iter().filter(|it| it.is_stored()).collect()
            }
        }
    }

    /// Whether a key may have a NULL, which IN would not find.
    pub fn has_nullable_key(&self) -> bool {
        let sides = [&self.mapping.old, &self.mapping.new];
        sides.iter().any(|side| {
            let keys = side.identity().join(", ");
            keys.to_lowercase().contains("null")
                || reads(&keys, &side.columns).iter().any(|it| it.data_type.contains("Nullable"))
        })
    }
}

pub(super) fn check_engines(mapping: &Mapping) -> Result<(), Finding> {
    let Mapping { old, new, .. } = mapping;
    let is_known = old.family == new.family
        || matches!(
            (old.family, new.family),
            (_, Family::Plain)
                | (Family::Plain, Family::Replacing)
                | (Family::Collapsing, Family::VersionedCollapsing)
        );
    if !is_known {
        let message = format!(
            "candidate: a rebuild cannot prove that a {}MergeTree has the rows of a {}MergeTree; stop the writers and use publish",
            new.family, old.family
        );
        return Err(Rule::Y5.blocks(ErrorCode::CandidateInvalid, message));
    }
    let was_a_key = |it: &&Column| mapping.origin(it).is_some_and(|origin| old.has_in_keys(origin));
    let is_summed_unasked =
        |it: &&Column| new.family == Family::Summing && new.arguments.is_empty() && new.combines(it);
    if let Some(Column { name, .. }) = new.columns.iter().filter(is_summed_unasked).find(was_a_key) {
        let message = format!(
            "candidate: column {name} leaves the keys, so merges would add up its values; drop it, or list the summed columns in SummingMergeTree((…))"
        );
        return Err(Rule::Y11.blocks(ErrorCode::CandidateInvalid, message));
    }
    Ok(())
}

/// Warns of a partition key that reads a new column whose default is the present time.
fn in_todays_partition(mapping: &Mapping) -> Option<String> {
    let is_stamped =
        |it: &&Column| functions(&mapping.on_old(&identifier(&it.name))).iter().any(|it| is_clock(it));
    let in_key = reads(&mapping.new.partition_key.join(", "), &mapping.new.columns);
    let Column { name, .. } = in_key.into_iter().find(is_stamped)?;
    Some(format!(
        "the new column {name} gets the time of the copy, so PARTITION BY puts all history into today's partition; give its value in spec.columns (--set {name}=…)"
    ))
}

/// Warns of a new key column for which nothing gives a value.
fn empty_key_column(mapping: &Mapping) -> Option<String> {
    let is_empty = |it: &&Column| {
        it.default.is_empty() && mapping.inserted(&it.name).is_none() && mapping.new.has_in_keys(it)
    };
    let Column { name, .. } = mapping.new.columns.iter().find(is_empty)?;
    Some(format!(
        "the new key column {name} will be 0 or empty in every copied row; give its value in spec.columns (--set {name}=…)"
    ))
}

fn old_partition(mapping: &Mapping) -> Option<String> {
    let key = &mapping.old.partition_key;
    let id = mapping.old.partition_id();
    if key.is_empty() {
        return Some(id);
    }
    let on_new = mapping.on_new(&id)?;
    Some(if on_new == id && *key == mapping.new.partition_key { "_partition_id".to_owned() } else { on_new })
}
