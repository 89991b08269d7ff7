//! The reads that an examination asks for, and their answers.

use crate::admission::activity::ActivityAnswer;
use crate::admission::age::Creations;
use crate::admission::checks::{ContentAnswer, ContentAsk};
use crate::admission::deletions::{Deletions, DeletionsAsk};
use crate::admission::distribution::{LayoutAnswer, LayoutAsk, Scan, ScanAnswer};
use crate::admission::lost_inserts::{LostInserts, LostInsertsAsk};
use crate::admission::preflight::{PreflightAnswer, PreflightAsk, RetainedSizes};
use crate::authority::read::AuthorityRead;
use crate::driver::ports::{Catalog, ControlTable};
use crate::observation::database::{DatabaseAnswer, DatabaseAsk};
use crate::observation::partitions::{PartitionAnswer, PartitionAsk};
use crate::observation::rebuild::{SnapshotRequest, TableSnapshot};
use crate::observation::replicas::{ReplicasAnswer, ReplicasAsk};
use crate::types::identity::Names;
use futures_util::future::join;
use std::collections::BTreeMap;

/// One call of the port method with the same name. It changes nothing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Read {
    Replicas(ReplicasAsk),
    Database(DatabaseAsk),
    /// [`ControlTable::read_all`] of another table's key.
    Record(String),
    Partitions(PartitionAsk),
    /// [`Catalog::partitions`] with the deadlines of the parts.
    Deadlines(PartitionAsk),
    Layouts(LayoutAsk),
    MisplacedRows(Vec<Scan>),
    Preflight(PreflightAsk),
    Contents(ContentAsk),
    Creations(Names),
    Deletions(DeletionsAsk),
    Snapshot(SnapshotRequest),
    Activity,
    /// [`Catalog::creations`] of these tables of a database.
    LastWrites(String, Vec<String>),
    /// The same for these names of an old table, together with [`Catalog::lost_inserts`].
    OldTable(Vec<String>, LostInsertsAsk),
    RetainedSizes(Names),
}

/// The result of a [`Read`].
#[derive(Debug)]
pub enum Answer {
    Replicas(ReplicasAnswer),
    Database(DatabaseAnswer),
    Record(String, AuthorityRead),
    Partitions(PartitionAnswer),
    Deadlines(PartitionAnswer),
    Layouts(LayoutAnswer),
    MisplacedRows(ScanAnswer),
    Preflight(PreflightAnswer),
    Contents(ContentAsk, ContentAnswer),
    Creations(Creations),
    OldTable(Creations, LostInserts),
    Deletions(Deletions),
    Snapshot(TableSnapshot),
    Activity(ActivityAnswer),
    RetainedSizes(RetainedSizes),
}

impl Read {
    /// Asks the servers.
    pub async fn perform(self, control: &impl ControlTable, catalog: &impl Catalog) -> Answer {
        match self {
            Self::Replicas(ask) => Answer::Replicas(catalog.replicas(&ask).await),
            Self::Database(ask) => Answer::Database(catalog.database(&ask).await),
            Self::Record(key) => {
                let read = control.read_all(&key).await;
                Answer::Record(key, read)
            }
            Self::Partitions(ask) => Answer::Partitions(catalog.partitions(&ask).await),
            Self::Deadlines(ask) => Answer::Deadlines(catalog.partitions(&ask).await),
            Self::Layouts(ask) => Answer::Layouts(catalog.layouts(&ask).await),
            Self::MisplacedRows(scans) => Answer::MisplacedRows(catalog.misplaced_rows(&scans).await),
            Self::Preflight(ask) => Answer::Preflight(catalog.preflight(&ask).await),
            Self::Creations(Names { database, target, candidate, .. }) => {
                Answer::Creations(catalog.creations(&database, &[&target, &candidate]).await)
            }
            Self::LastWrites(database, tables) => {
                let tables = Vec::from_iter(tables.iter().map(String::as_str));
                Answer::Creations(catalog.creations(&database, &tables).await)
            }
            Self::OldTable(tables, ask) => {
                let tables = Vec::from_iter(tables.iter().map(String::as_str));
                let (creations, lost) =
                    join(catalog.creations(&ask.target.database, &tables), catalog.lost_inserts(&ask)).await;
                Answer::OldTable(creations, lost)
            }
            Self::Deletions(ask) => Answer::Deletions(catalog.deletions(&ask).await),
            Self::Activity => Answer::Activity(catalog.running_writes().await),
            Self::RetainedSizes(names) => {
                Answer::RetainedSizes(catalog.retained_sizes(&names.database, &names.target).await)
            }
            Self::Snapshot(ask) => Answer::Snapshot(catalog.snapshot(&ask).await),
            Self::Contents(ask) => {
                let contents = catalog.contents(&ask).await;
                Answer::Contents(ask, contents)
            }
        }
    }
}

/// The answers that one examination has got so far. The last check begins with none.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Facts {
    /// The writes in flight. No step asks for them: the caller reads them beside the replicas.
    pub activity: Option<ActivityAnswer>,
    pub replicas: Option<ReplicasAnswer>,
    pub database: Option<DatabaseAnswer>,
    pub preflight: Option<PreflightAnswer>,
    pub(super) partitions: Option<PartitionAnswer>,
    pub(super) deadlines: Option<PartitionAnswer>,
    pub(super) layouts: Option<LayoutAnswer>,
    pub(crate) creations: Option<Creations>,
    pub(super) deletions: Option<Deletions>,
    /// The rows may have been counted before the replicas' health was read, so a count may be too low.
    pub(crate) are_unordered: bool,
    pub(super) misplaced_rows: Option<ScanAnswer>,
    pub(super) snapshot: Option<TableSnapshot>,
    pub(super) retained_sizes: Option<RetainedSizes>,
    records: BTreeMap<String, AuthorityRead>,
    contents: Vec<(ContentAsk, ContentAnswer)>,
}

impl Facts {
    /// Keeps an answer.
    pub fn add(&mut self, answer: Answer) {
        match answer {
            Answer::Replicas(replicas) => self.replicas = Some(replicas),
            Answer::Database(database) => self.database = Some(database),
            Answer::Record(key, read) => drop(self.records.insert(key, read)),
            Answer::Partitions(partitions) => self.partitions = Some(partitions),
            Answer::Deadlines(deadlines) => self.deadlines = Some(deadlines),
            Answer::Creations(creations) | Answer::OldTable(creations, _) => self.creations = Some(creations),
            Answer::Deletions(deletions) => self.deletions = Some(deletions),
            Answer::Snapshot(snapshot) => self.snapshot = Some(snapshot),
            Answer::Activity(activity) => self.activity = Some(activity),
            Answer::RetainedSizes(sizes) => self.retained_sizes = Some(sizes),
            Answer::Layouts(layouts) => self.layouts = Some(layouts),
            Answer::MisplacedRows(scanned) => self.misplaced_rows = Some(scanned),
            Answer::Preflight(preflight) => self.preflight = Some(preflight),
            Answer::Contents(ask, contents) => self.contents.push((ask, contents)),
        }
    }

    /// Has the content versions read again, because a query's result counts only if its tables did not change while it ran.
    pub fn forget_contents(&mut self) {
        self.records.clear();
        self.contents.clear();
    }

    pub(crate) fn record(&self, key: String) -> Result<&AuthorityRead, Read> {
        self.records.get(&key).ok_or(Read::Record(key))
    }

    pub(super) fn contents(&self, ask: ContentAsk) -> Result<&ContentAnswer, Read> {
        let known = self.contents.iter().find(|(asked, _)| *asked == ask);
        known.map(|(_, contents)| contents).ok_or(Read::Contents(ask))
    }
}
