//! Keeps one table's copy equal to its source, partition by partition.

use super::Ready;
use super::Result;
use super::destination::Destination;
use super::fetches::Patience;
use super::lock::{COPY, kill};
use super::progress::Progress;
use super::report::{State, TableReport};
use super::rules::fit::Column;
use super::rules::marks::{Change, Mark, Marks};
use super::rules::names;
use super::rules::object::Object;
use super::source::Source;
use crate::author::Error::{self, Refused, Unavailable};
use crate::diff::{Comparison, Pair, Partitions, elements};
use crate::loader::{Target, insert_settings, spilling_settings};
use publication_protocol::sql::engine::EngineName;
use publication_protocol::sql::quoting::{identifier, literal};
use publication_protocol::types::canonical::Canonical;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

const SHOWN_ROWS: usize = 10;
/// A table's parts are listed for each batch of its partitions, so this bounds how often that happens.
const BATCHES_MAX: usize = 32;
/// A batch is tried again after each of these pauses, if a server is away or a connection fails.
const RETRY_SECONDS: [u64; 4] = [1, 2, 4, 8];
const DROPPING: &[(&str, &str)] = &[("alter_sync", "2"), ("max_partition_size_to_drop", "0")];

/// What all tables of a run share.
pub(super) struct Shared<'a> {
    pub source: Source,
    pub destination: &'a Destination,
    pub progress: &'a Progress,
    pub patience: Patience<'a>,
    /// A message may quote rows.
    pub with_values: bool,
    /// The source's writers have stopped, and all their rows have arrived.
    pub is_quiet: bool,
}

/// What a pass may do about a partition that is not known to be equal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Mode {
    Copy,
    /// It stops at the first partition that differs in any way.
    Check,
    /// The same for a table that was published from the source as it is now, so only merges can have changed it since.
    CheckPublished,
}

enum Known {
    /// The sides were equal while they had these marks.
    Equal(Pair<Mark>),
    /// The source was written to during the copy.
    Outdated,
}

/// A partition that a pass has to work on.
pub(super) struct Open {
    id: String,
    pub rows: u64,
    /// It is none if this run has not seen the partition yet.
    change: Option<Change>,
}

pub(super) struct Table {
    /// For a view without TO, this is its inner table. The report has the view's name.
    pub source: Object,
    /// These are the source's stored columns, as SQL.
    columns: String,
    /// It is the table that gets the rows in the end. For a view that is yet to be created, it is empty.
    pub live: String,
    /// It is the table of the new cluster that has the copy now: the working table, a candidate or the live one.
    pub copy: String,
    /// It describes the live table, once that exists.
    pub target: Option<Target>,
    /// These are the candidates of an inner table that are not published yet.
    pub batches: Vec<Ready>,
    /// The live inner table had these marks when each of its partitions equalled the source, as after a run that was stopped.
    pub published_in_part: Option<Marks>,
    known: BTreeMap<String, Known>,
    /// These are from the last pass.
    pub marks: Pair<Marks>,
    /// Each partition that had to be copied again has the time that this took.
    repeated: BTreeMap<String, Duration>,
    /// The source's writers have stopped.
    is_paused: bool,
    pub report: TableReport,
}

impl Table {
    /// Its copy is the working table at first.
    pub(super) fn new(name: &str, source: Object, columns: &[&Column], live: String) -> Self {
        let report = TableReport { bytes: source.stored_bytes, ..TableReport::of(name) };
        Self {
            source,
            columns: Vec::from_iter(columns.iter().map(|it| identifier(&it.name))).join(", "),
            live,
            copy: names::working(name),
            target: None,
            batches: Vec::new(),
            published_in_part: None,
            known: BTreeMap::new(),
            marks: Pair::default(),
            repeated: BTreeMap::new(),
            is_paused: false,
            report,
        }
    }

    pub(super) fn name(&self) -> &String {
        &self.report.table
    }

    pub(super) fn is_live(&self) -> bool {
        self.copy == self.live
    }

    /// A view finds its inner table by the UUID, so that table is filled by partitions, and never swapped.
    pub(super) fn is_inner(&self) -> bool {
        self.source.name != *self.name()
    }

    /// Whether no merge can lower the number of its rows.
    pub(super) fn keeps_rows(&self) -> bool {
        self.source.is_log() || self.source.parsed_engine().keeps_rows()
    }

    /// Only a replicated table gives an insert its block number before it commits.
    pub(super) fn may_get_late_blocks(&self, shared: &Shared<'_>) -> bool {
        !shared.is_quiet && self.source.engine.is_replicated()
    }

    /// Gives a digest that each write to the source changes.
    pub(super) fn source_digest(&self) -> String {
        Canonical::new("import")
            .text(self.name())
            .text(&self.source.uuid)
            .text(&self.marks.left.last_writes())
            .digest()
            .to_string()
    }

    /// Starts again with another table of the new cluster.
    pub(super) fn move_to(&mut self, copy: String) {
        self.copy = copy;
        self.known.clear();
    }

    /// Only the partitions that change from now on count for the pause.
    pub(super) fn begin_pause(&mut self) {
        self.is_paused = true;
        self.repeated.clear();
        self.report.seconds = 0.0;
    }

    /// Gives the partitions that these marks do not show to be equal still.
    pub(super) fn open(&mut self, marks: Pair<Marks>) -> Vec<Open> {
        let ids = BTreeSet::from_iter(
            marks.left.0.keys().chain(marks.right.0.keys()).chain(self.known.keys()).cloned(),
        );
        let (mut open, keeps_rows) = (Vec::new(), !self.merges_rows());
        for id in ids {
            let now = marks.each().map(|it| it.of(&id));
            let change = self.known.remove(&id).map(|known| match known {
                Known::Equal(was) => now
                    .left
                    .change_since(&was.left, keeps_rows)
                    .max(now.right.change_since(&was.right, keeps_rows)),
                Known::Outdated => Change::Written,
            });
            if change == Some(Change::None) {
                self.remember(id, Known::Equal(now));
            } else if now.both().iter().any(|it| it.rows() > 0) {
                self.known.extend((change == Some(Change::Written)).then(|| (id.clone(), Known::Outdated)));
                open.push(Open { id, rows: now.left.rows(), change });
            }
        }
        (self.report.rows, self.report.partitions) = (marks.left.rows(), marks.left.ids().count());
        self.marks = marks;
        open
    }

    fn remember(&mut self, id: String, mut known: Known) {
        if let Known::Equal(marks) = &mut known {
            marks.left.may_lose_parts = !self.is_paused && !self.is_live();
        }
        self.known.insert(id, known);
    }

    /// Tells whether all of these partitions were found or made equal.
    pub(super) async fn settle(&mut self, shared: &Shared<'_>, open: Vec<Open>, mode: Mode) -> Result<bool> {
        if open.is_empty() {
            return Ok(true);
        }
        shared.progress.advance(self.name(), 0);
        let (source, new) = (&shared.source.endpoint, &shared.destination.endpoint);
        let names = Pair { left: source.name(&self.source.name), right: new.name(&self.copy) };
        let sides = Partitions::open(Pair { left: &source.site, right: &new.site }, names.each()).await?;
        for batch in open.chunks(open.len().div_ceil(BATCHES_MAX)) {
            let mut pauses = RETRY_SECONDS.into_iter();
            loop {
                match (self.settle_batch(shared, &sides, batch, mode).await, pauses.next()) {
                    (Ok(true), _) => break,
                    (Err(Unavailable(why)), Some(seconds)) => {
                        (shared.patience.tell)(&format!(
                            "Trying {} again in {seconds} s: {why}",
                            self.name()
                        ));
                        tokio::time::sleep(Duration::from_secs(seconds)).await;
                    }
                    (ended, _) => return ended,
                }
            }
            shared.progress.advance(self.name(), batch.iter().map(|it| it.rows).sum());
        }
        self.report.seconds = self.repeated.values().sum::<Duration>().as_secs_f64();
        let are_equal = open.iter().all(|it| self.is_equal(&it.id));
        if mode != Mode::Copy && !are_equal {
            self.published_in_part = Some(self.marks.right.clone()).filter(|_| self.is_live());
        }
        Ok(are_equal)
    }

    fn is_equal(&self, id: &str) -> bool {
        matches!(self.known.get(id), Some(Known::Equal(_)))
    }

    /// Tells whether the pass goes on with this table.
    async fn settle_batch(
        &mut self,
        shared: &Shared<'_>,
        sides: &Partitions<'_>,
        batch: &[Open],
        mode: Mode,
    ) -> Result<bool> {
        let (begun, listed) = (Instant::now(), self.list(shared).await?);
        let (mut differing, mut repeated) = (Vec::new(), Vec::new());
        for Open { id, change, .. } in batch {
            if self.is_equal(id) {
                continue;
            }
            let marks = listed.each().map(|it| it.of(id));
            let was_copied = marks.right.rows() > 0;
            // A partition whose rows have all expired may be gone on one side, so a check looks at it too.
            let may_be_equal = *change != Some(Change::Written) && (was_copied || mode != Mode::Copy);
            let comparison =
                if may_be_equal { self.compare(sides, id, mode).await? } else { Comparison::Different };
            if comparison == Comparison::Different && (was_copied || self.report.state == State::Copied) {
                repeated.push(id);
            }
            // The source may have changed in what cannot be told, so being alike is not enough for a copy of unknown age.
            match mode {
                _ if comparison == Comparison::Equal => self.remember(id.clone(), Known::Equal(marks)),
                Mode::Copy => differing.push(id),
                // A later publication of partitions can still add this one.
                _ if self.is_inner() && self.is_live() && !was_copied => {}
                Mode::Check | Mode::CheckPublished => return Ok(false),
            }
        }
        self.copy_partitions(shared, sides, differing, &listed).await?;
        let share = begun.elapsed() / batch.len() as u32;
        self.repeated.extend(repeated.into_iter().map(|id| (id.clone(), share)));
        Ok(true)
    }

    async fn compare(&mut self, sides: &Partitions<'_>, id: &str, mode: Mode) -> Result<Comparison> {
        self.report.compared_partitions += 1;
        let left_out = match (sides.compare(id).await?, mode) {
            (Comparison::EqualExcept { columns }, Mode::CheckPublished) => Some(columns),
            (Comparison::Different, Mode::CheckPublished) => sides.explain(id, 0).await?.ok(),
            (likeness, _) => return Ok(likeness),
        };
        self.report.not_compared.extend(left_out.iter().flatten().cloned());
        self.report.is_rounded |= left_out.is_some();
        Ok(if left_out.is_some() { Comparison::Equal } else { Comparison::Different })
    }

    /// An INSERT that sorts a block by several columns can swap rows with one key, so the second copy is sorted before that.
    async fn copy_partitions(
        &mut self,
        shared: &Shared<'_>,
        sides: &Partitions<'_>,
        mut ids: Vec<&String>,
        before: &Pair<Marks>,
    ) -> Result<()> {
        let (keeps_rows, has_long_key) = (!self.merges_rows(), elements(&self.source.sorting_key).len() > 1);
        let may_swap_rows = |id: &str| !keeps_rows && has_long_key && before.left.of(id).has_several_parts();
        let change =
            |id: &str, now: &Pair<Marks>| now.left.of(id).change_since(&before.left.of(id), keeps_rows);
        self.report.copied_partitions += ids.iter().filter(|id| before.left.of(id).rows() > 0).count();
        for is_last in [false, true] {
            if ids.is_empty() {
                break;
            }
            for id in &ids {
                self.known.insert((*id).clone(), Known::Outdated);
                let has_rows = is_last || before.right.of(id).rows() > 0;
                self.replace(shared, id, has_rows, is_last && may_swap_rows(id)).await?;
            }
            let (after, mut differences) = (self.list(shared).await?, Vec::new());
            for id in ids.drain(..).filter(|id| change(id, &after) != Change::Written) {
                self.report.compared_partitions += 1;
                let comparison = sides.compare(id).await?;
                let is_exact = comparison == Comparison::Equal;
                let compared = match comparison {
                    Comparison::Equal => Ok(Vec::new()),
                    Comparison::EqualExcept { columns }
                        if columns.is_empty() || is_last || !may_swap_rows(id) =>
                    {
                        Ok(columns)
                    }
                    _ if is_last => sides
                        .explain(id, if shared.with_values { SHOWN_ROWS } else { 0 })
                        .await?
                        .map_err(Some),
                    _ => Err(None),
                };
                match compared {
                    Ok(left_out) => {
                        self.report.not_compared.extend(left_out);
                        self.report.is_rounded |= !is_exact;
                        self.remember(
                            id.clone(),
                            Known::Equal(Pair { left: before.left.of(id), right: after.right.of(id) }),
                        );
                    }
                    Err(difference) => differences.push((id, difference)),
                }
            }
            if !differences.is_empty() {
                let now = self.list(shared).await?;
                for (id, difference) in
                    differences.into_iter().rev().filter(|(id, _)| change(id, &now) == Change::None)
                {
                    ids.insert(0, id);
                    self.report.difference = difference;
                }
            }
        }
        let Some(id) = ids.first() else { return Ok(()) };
        let name = self.name();
        Err(Refused(format!(
            "the partition {id} of {name} differs from the source after two copies, although the source did not change. \
             If its rows depend on merges, run OPTIMIZE TABLE {} PARTITION ID {} FINAL on the source and try again. Otherwise pass --skip {name}",
            identifier(name),
            literal(id)
        )))
    }

    async fn replace(&self, shared: &Shared<'_>, id: &str, has_rows: bool, is_sorted: bool) -> Result<()> {
        let destination = shared.destination;
        let failed =
            |error: Error| error.within(&format!("cannot copy the partition {id} of {}", self.name()));
        if has_rows {
            let drop = format!(
                "ALTER TABLE {} DROP PARTITION ID {}",
                destination.servers.sibling(&self.copy),
                literal(id)
            );
            destination.endpoint.session().execute(&drop, DROPPING).await.map_err(failed)?;
        }
        let (insert, query_id) = (self.insert(shared, id, is_sorted).await?, destination.lock.query_id(COPY));
        let settings = [("query_id", query_id.as_str()), ("log_comment", self.name())];
        let inserted = shared.source.puller.insert(&insert, &settings, shared.with_values).await;
        if matches!(inserted, Err(Unavailable(_))) {
            // It goes on if only its connection was cut.
            kill(&destination.endpoint, &format!("query_id = {}", literal(&query_id))).await;
        }
        inserted.map_err(failed)
    }

    /// It copies the stored rows as they are, because FINAL would drop the deleted and cancelling rows that later inserts need.
    async fn insert(&self, shared: &Shared<'_>, id: &str, is_sorted: bool) -> Result<String> {
        let (source, session) = (&shared.source, shared.destination.endpoint.session());
        let (columns, from) = (&self.columns, source.remote(&source.endpoint.database, &self.source.name));
        let mut select = format!("SELECT {columns} FROM {from}");
        if !self.source.is_log() {
            select += &format!(" WHERE _partition_id = {}", literal(id));
        }
        // A Log table shows its rows in the order of their inserts.
        let is_ordered = self.merges_rows() || self.source.is_log();
        // Only settings in the statement reach the source if they have their default values.
        let mut settings = format!(
            "{}, optimize_on_insert = 0, parallel_distributed_insert_select = 0, {}",
            source.settings,
            insert_settings(session, is_ordered).await?
        );
        if is_ordered {
            settings += ", max_threads = 1";
        }
        if is_sorted {
            // The LIMIT keeps the sort on the new server, which numbers the rows as they arrive.
            let key = elements(&self.source.sorting_key).join(", ");
            select =
                format!("SELECT * FROM ({select} LIMIT {}) ORDER BY {key}, rowNumberInAllBlocks()", i64::MAX);
            settings.extend(
                spilling_settings(session).await?.iter().map(|(name, value)| format!(", {name} = {value}")),
            );
        }
        let into = shared.destination.servers.sibling(&self.copy);
        Ok(format!(
            "INSERT INTO {into} ({columns}) SETTINGS {settings} {select} SETTINGS {}",
            source.settings
        ))
    }

    /// The order of the rows of one key then decides what a merge keeps.
    fn merges_rows(&self) -> bool {
        self.source.is_merge_tree() && self.source.engine.merges_rows()
    }

    /// Reads the source's marks, which for a Log table come from its rows.
    pub(super) async fn source_marks(&self, shared: &Shared<'_>) -> Result<Marks> {
        let (source, table) = (&shared.source.endpoint, &self.source.name);
        match self.source.is_log() {
            true => source.marks_by_rows(table, &self.columns).await,
            false => source.marks_of(table, self.may_get_late_blocks(shared)).await,
        }
    }

    async fn list(&self, shared: &Shared<'_>) -> Result<Pair<Marks>> {
        let (left, right) = futures::try_join!(
            self.source_marks(shared),
            shared.destination.endpoint.marks_of(&self.copy, false)
        )?;
        Ok(Pair { left, right })
    }
}
