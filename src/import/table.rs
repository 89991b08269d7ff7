//! Keeps one table's copy equal to its source, partition by partition.

use super::Result;
use super::destination::Destination;
use super::endpoint::Endpoint;
use super::lock::{COPY, kill};
use super::progress::Progress;
use super::report::{State, TableReport};
use super::rules::marks::{Change, Mark, Marks};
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
const DROPPING: &[(&str, &str)] = &[("alter_sync", "2"), ("max_partition_size_to_drop", "0")];

/// What all tables of a run share.
pub(super) struct Shared<'a> {
    pub source: Source,
    pub destination: &'a Destination,
    pub progress: &'a Progress,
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
    pub source: Object,
    /// These are the source's stored columns.
    columns: Vec<String>,
    /// It is the table of the new cluster that has the copy now: the working table, a candidate or the live one.
    pub copy: String,
    /// It is the live table, once that exists.
    pub target: Option<Target>,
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
    pub(super) fn new(source: Object, columns: Vec<String>, copy: String) -> Self {
        let report = TableReport { bytes: source.stored_bytes, ..TableReport::of(&source.name) };
        Self {
            source,
            columns,
            copy,
            target: None,
            known: BTreeMap::new(),
            marks: Pair::default(),
            repeated: BTreeMap::new(),
            is_paused: false,
            report,
        }
    }

    pub(super) fn name(&self) -> &String {
        &self.source.name
    }

    pub(super) fn is_live(&self) -> bool {
        self.copy == self.source.name
    }

    pub(super) fn keeps_rows(&self) -> bool {
        self.source.parsed_engine().keeps_rows()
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
        let (mut open, keeps_rows) = (Vec::new(), self.keeps_rows());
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
        (self.report.rows, self.report.partitions) = (marks.left.rows(), marks.left.partitions());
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
        let names = Pair { left: source.name(self.name()), right: new.name(&self.copy) };
        let sides = Partitions::open(Pair { left: &source.site, right: &new.site }, names.each()).await?;
        let mut are_equal = true;
        for Open { id, rows, change } in open {
            let (begun, marks) = (Instant::now(), self.marks_of(shared, &id).await?);
            let was_copied = marks.right.rows() > 0;
            // A partition whose rows have all expired may be gone on one side, so a check looks at it too.
            let may_be_equal = change != Some(Change::Written) && (was_copied || mode != Mode::Copy);
            let likeness =
                if may_be_equal { self.compare(&sides, &id, mode).await? } else { Comparison::Different };
            // The source may have changed in what cannot be told, so being alike is not enough for a copy of unknown age.
            let known = match mode {
                _ if likeness == Comparison::Equal => Known::Equal(marks),
                Mode::Copy => self.copy_partition(shared, &sides, &id, marks).await?,
                Mode::Check | Mode::CheckPublished => return Ok(false),
            };
            if likeness == Comparison::Different && (was_copied || self.report.state == State::Copied) {
                self.repeated.insert(id.clone(), begun.elapsed());
            }
            are_equal &= matches!(known, Known::Equal(_));
            self.remember(id, known);
            shared.progress.advance(self.name(), rows);
        }
        self.report.seconds = self.repeated.values().sum::<Duration>().as_secs_f64();
        Ok(are_equal)
    }

    async fn compare(&mut self, sides: &Partitions<'_>, id: &str, mode: Mode) -> Result<Comparison> {
        self.report.compared_partitions += 1;
        let left_out = match (sides.compare(id).await?, mode) {
            (Comparison::EqualExcept { columns }, Mode::CheckPublished) => Some(columns),
            (Comparison::Different, Mode::CheckPublished) => sides.explain(id, 0).await?.ok(),
            (likeness, _) => return Ok(likeness),
        };
        self.report.not_compared.extend(left_out.iter().flatten().cloned());
        Ok(if left_out.is_some() { Comparison::Equal } else { Comparison::Different })
    }

    /// An INSERT that sorts a block by several columns can swap rows with one key, so the second copy is sorted before that.
    async fn copy_partition(
        &mut self,
        shared: &Shared<'_>,
        sides: &Partitions<'_>,
        id: &str,
        mut marks: Pair<Mark>,
    ) -> Result<Known> {
        let (before, keeps_rows) = (marks.left.clone(), self.keeps_rows());
        let may_swap_rows =
            self.merges_rows() && before.has_several_parts() && elements(&self.source.sorting_key).len() > 1;
        self.report.copied_partitions += usize::from(before.rows() > 0);
        for is_last in [false, true] {
            self.replace(shared, id, &marks, is_last && may_swap_rows).await?;
            marks = self.marks_of(shared, id).await?;
            if marks.left.change_since(&before, keeps_rows) == Change::Written {
                return Ok(Known::Outdated);
            }
            self.report.compared_partitions += 1;
            let compared = match sides.compare(id).await? {
                Comparison::Equal => Ok(Vec::new()),
                Comparison::EqualExcept { columns } if columns.is_empty() || is_last || !may_swap_rows => {
                    Ok(columns)
                }
                _ if is_last => {
                    sides.explain(id, if shared.with_values { SHOWN_ROWS } else { 0 }).await?.map_err(Some)
                }
                _ => Err(None),
            };
            let difference = match compared {
                Ok(left_out) => {
                    self.report.not_compared.extend(left_out);
                    return Ok(Known::Equal(Pair { left: before, right: marks.right }));
                }
                Err(difference) => difference,
            };
            if self.marks_of(shared, id).await?.left.change_since(&before, keeps_rows) != Change::None {
                return Ok(Known::Outdated);
            }
            self.report.difference = difference;
        }
        let name = self.name();
        Err(Refused(format!(
            "the partition {id} of {name} differs from the source after two copies, although the source did not change. \
             If its rows depend on merges, run OPTIMIZE TABLE {} PARTITION ID {} FINAL on the source and try again. Otherwise pass --skip {name}",
            identifier(name),
            literal(id)
        )))
    }

    /// If a proxy cuts the INSERT for being idle, the session keeps the next one busy.
    async fn replace(
        &self,
        shared: &Shared<'_>,
        id: &str,
        marks: &Pair<Mark>,
        is_sorted: bool,
    ) -> Result<()> {
        let (destination, puller) = (shared.destination, &shared.source.puller);
        let drop = format!(
            "ALTER TABLE {} DROP PARTITION ID {}",
            destination.servers.sibling(&self.copy),
            literal(id)
        );
        let (insert, mut has_rows) = (self.insert(shared, id, is_sorted).await?, marks.right.rows() > 0);
        let failed =
            |error: Error| error.within(&format!("cannot copy the partition {id} of {}", self.name()));
        loop {
            if has_rows {
                destination.endpoint.session().execute(&drop, DROPPING).await.map_err(failed)?;
            }
            let (query_id, had_heartbeat) = (destination.lock.query_id(COPY), puller.was_cut());
            let settings = [("query_id", query_id.as_str()), ("log_comment", self.name())];
            match puller.insert(&insert, &settings, shared.with_values).await {
                Err(Unavailable(_)) if puller.was_cut() && !had_heartbeat => {
                    kill(&destination.endpoint, &format!("query_id = {}", literal(&query_id))).await;
                    has_rows = true;
                }
                ended => return ended.map_err(failed),
            }
        }
    }

    /// It copies the stored rows as they are, because FINAL would drop the deleted and cancelling rows that later inserts need.
    async fn insert(&self, shared: &Shared<'_>, id: &str, is_sorted: bool) -> Result<String> {
        let (source, session) = (&shared.source, shared.destination.endpoint.session());
        let columns = Vec::from_iter(self.columns.iter().map(|it| identifier(it))).join(", ");
        let from = source.remote(&source.endpoint.database, self.name());
        let mut select = format!("SELECT {columns} FROM {from} WHERE _partition_id = {}", literal(id));
        // Only settings in the statement reach the source if they have their default values.
        let mut settings = format!(
            "{}, optimize_on_insert = 0, parallel_distributed_insert_select = 0, {}",
            source.settings,
            insert_settings(session, self.merges_rows()).await?
        );
        if self.merges_rows() {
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
        self.source.engine.merges_rows()
    }

    async fn marks_of(&self, shared: &Shared<'_>, id: &str) -> Result<Pair<Mark>> {
        let ends = Pair {
            left: (&shared.source.endpoint, self.name(), self.may_get_late_blocks(shared)),
            right: (&shared.destination.endpoint, &self.copy, false),
        };
        let read = async |(endpoint, table, is_open): (&Endpoint, &String, bool)| {
            Ok(endpoint
                .marks(&[table], Some(id), |_| is_open)
                .await?
                .remove(table)
                .unwrap_or_default()
                .of(id))
        };
        ends.at_once(read).await
    }
}
