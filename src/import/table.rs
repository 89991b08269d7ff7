//! One table of an import: its names on both sides, and its copy on each shard.

use super::Ready;
use super::destination::Destination;
use super::fetches::Patience;
use super::progress::Progress;
use super::report::TableReport;
use super::rules::marks::Marks;
use super::rules::names;
use super::rules::object::Object;
use super::rules::slices::{Partition, Rules, SLICES_MAX, Sides};
use super::source::Source;
use crate::loader::Target;
use publication_protocol::sql::engine::EngineName;
use publication_protocol::sql::quoting::identifier;
use publication_protocol::sql::table::column::Column;
use publication_protocol::types::canonical::Canonical;
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use tokio::sync::OnceCell;

/// With these, a slice table keeps the rows that mark a key as deleted. A replica that is a merge behind has to fetch
/// the merged part when the slice is added, so that stays small.
const OF_SLICES: &[(&str, &str)] = &[
    ("allow_experimental_replacing_merge_with_cleanup", "0"),
    ("max_bytes_to_merge_at_max_space_in_pool", "1073741824"),
];

/// What all tables of a run share.
pub(super) struct Shared<'a> {
    pub source: Source,
    pub destination: &'a Destination,
    pub progress: &'a Progress,
    pub patience: Patience<'a>,
    /// A message may quote rows.
    pub with_values: bool,
    /// A partition of at most this size is not cut into slices.
    pub small_bytes: u64,
    /// The source's writers have not stopped yet.
    pub expects_writes: bool,
    /// They have stopped, and all their rows have arrived.
    pub is_quiet: bool,
    /// It is the size of all that the run has copied or compared.
    pub read_bytes: Cell<u64>,
}

impl Shared<'_> {
    /// Only a replicated table gives an insert its block number before it commits.
    pub(super) fn may_get_late_blocks(&self, table: &Object) -> bool {
        !self.is_quiet && table.engine.is_replicated()
    }
}

pub(super) struct Table {
    /// For a view without TO, this is its inner table. The report has the view's name.
    pub source: Object,
    pub name: String,
    /// These are the source's stored columns, as SQL.
    pub columns: String,
    /// It is the table that gets the rows in the end. For a view that is yet to be created, it is empty.
    pub live: String,
    /// It is the table of the new cluster that has the copy now: the working table, a candidate or the live one.
    pub copy: String,
    /// It describes the live table, once that exists.
    pub target: Option<Target>,
    /// These are the candidates of an inner table that are not published yet.
    pub batches: Vec<Ready>,
    /// The live inner table had these marks on its shards when each of its partitions equalled the source, as after a run that was stopped.
    pub published_in_part: Option<Vec<Marks>>,
    /// They are in the order of the shards. A table that is replicated over all shards has one.
    pub copies: Vec<ShardCopy>,
    pub report: RefCell<TableReport>,
}

/// A table's rows on one shard.
pub(super) struct ShardCopy {
    /// It is the position of the shard.
    pub shard: usize,
    /// It is none if the source lacks the table there. An inner table can have another name on each shard.
    pub source: Option<Object>,
    /// It is from the last pass.
    pub listing: Listing,
    pub partitions: RefCell<BTreeMap<String, Partition>>,
    /// Each is set once that slice table exists. The first slice needs none.
    pub slice_tables: [OnceCell<String>; SLICES_MAX],
}

/// The parts of both sides at one moment.
#[derive(Default, Clone)]
pub(super) struct Listing {
    pub source: Marks,
    /// There is one for each position of a slice.
    pub copies: [Marks; SLICES_MAX],
}

impl Listing {
    pub(super) fn of(&self, id: &str) -> Sides {
        Sides { source: self.source.of(id), copies: self.copies.iter().map(|it| it.of(id)).collect() }
    }
}

impl ShardCopy {
    pub(super) fn new(shard: usize, source: Option<Object>) -> Self {
        let (listing, partitions, slice_tables) = Default::default();
        Self { shard, source, listing, partitions, slice_tables }
    }

    pub(super) fn slice_tables(&self) -> impl Iterator<Item = &String> {
        self.slice_tables.iter().filter_map(OnceCell::get)
    }

    /// Takes the marks of `copy` and of the slice tables out of those of the new server.
    pub(super) fn listing(&self, source: Marks, copy: &str, new: &mut BTreeMap<String, Marks>) -> Listing {
        let copies = std::array::from_fn(|index| {
            let name =
                if index == 0 { Some(copy) } else { self.slice_tables[index].get().map(String::as_str) };
            name.and_then(|it| new.remove(it)).unwrap_or_default()
        });
        Listing { source, copies }
    }

    /// Gives the rows of these partitions that the last pass did not know to be in the copy.
    pub(super) fn unproved_rows(&self, ids: &[String]) -> u64 {
        let partitions = self.partitions.borrow();
        ids.iter()
            .filter_map(|id| Some(partitions.get(id)?.unproved(&self.listing.source.of(id)).rows()))
            .sum()
    }

    /// Gives the partitions that this listing does not show to be equal still.
    pub(super) fn open(&mut self, listing: Listing, rules: Rules) -> Vec<String> {
        let ids = BTreeSet::from_iter(listing.source.ids().chain(listing.copies[0].ids()));
        let (partitions, mut open) = (self.partitions.get_mut(), Vec::new());
        partitions.retain(|id, _| ids.contains(id));
        for id in ids {
            let (partition, now) = (partitions.entry(id.clone()).or_default(), listing.of(id));
            partition.review(&now, rules);
            open.extend((!partition.is_equal(&now.source)).then(|| id.clone()));
        }
        self.listing = listing;
        open
    }
}

impl Table {
    /// Its copy is the working table at first.
    pub(super) fn new(
        name: &str,
        source: Object,
        columns: &[&Column],
        live: String,
        copies: Vec<ShardCopy>,
    ) -> Self {
        let bytes = copies.iter().flat_map(|it| &it.source).map(|it| it.stored_bytes).sum();
        Self {
            source,
            name: name.to_owned(),
            columns: Vec::from_iter(columns.iter().map(|it| identifier(&it.name))).join(", "),
            live,
            copy: names::working(name),
            target: None,
            batches: Vec::new(),
            published_in_part: None,
            copies,
            report: RefCell::new(TableReport { bytes, ..TableReport::of(name) }),
        }
    }

    pub(super) fn is_live(&self) -> bool {
        self.copy == self.live
    }

    /// A view finds its inner table by the UUID, so that table is filled by partitions, and never swapped.
    pub(super) fn is_inner(&self) -> bool {
        self.source.name != self.name
    }

    /// Whether no merge can lower the number of its rows.
    pub(super) fn keeps_rows(&self) -> bool {
        self.source.is_log() || self.source.parsed_engine().keeps_rows()
    }

    /// The order of the rows of one key then decides what a merge keeps.
    pub(super) fn merges_rows(&self) -> bool {
        self.source.is_merge_tree() && self.source.engine.merges_rows()
    }

    /// Gives what follows the name in the CREATE of a slice table. Without it, the table's partitions are copied whole.
    pub(super) fn slice_definition(&self) -> Option<String> {
        self.target.as_ref()?.definition_with(OF_SLICES)
    }

    pub(super) fn rules(&self, shared: &Shared<'_>) -> Rules {
        let has_slices = !self.is_live() && self.slice_definition().is_some();
        Rules {
            small_bytes: if has_slices { shared.small_bytes } else { u64::MAX },
            expects_writes: shared.expects_writes,
            keeps_rows: !self.merges_rows(),
            may_lose_parts: !shared.is_quiet && !self.is_live(),
        }
    }

    /// Gives the copies of those shards whose source has the table, each with that table.
    pub(super) fn sources(&self) -> impl Iterator<Item = (&ShardCopy, &Object)> {
        self.copies.iter().filter_map(|it| Some((it, it.source.as_ref()?)))
    }

    /// Gives the rows of the table that has the copy now, as of the last pass.
    pub(super) fn copied_rows(&self) -> u64 {
        self.copies.iter().map(|it| it.listing.copies[0].rows()).sum()
    }

    /// Gives a digest that each write to the source changes.
    pub(super) fn source_digest(&self) -> String {
        let each = self.sources().map(|(copy, source)| (&source.uuid, copy.listing.source.last_writes()));
        each.fold(Canonical::new("import").text(&self.name), |all, (uuid, writes)| {
            all.text(uuid).text(&writes)
        })
        .digest()
        .to_string()
    }

    /// Starts again with another table of the new cluster.
    pub(super) fn move_to(&mut self, copy: String) {
        self.copy = copy;
        self.copies.iter_mut().for_each(|it| it.partitions.get_mut().clear());
    }
}
