//! Finds the box of one rollup, and fills its candidate: inside the box from the views, and around it from the stored rows (Z-3).

use super::RollupPorts;
use super::candidates::{refused, send};
use super::plan::{accepted, refusal};
use crate::admission::partitions::{PARTITIONS_MAX, shown as listed};
use crate::admission::rollups::{Job, cannot_follow};
use crate::driver::intent::invariant;
use crate::driver::rebuild::port::{Filling, RollupAsk, Statement};
use crate::driver::rebuild::survey::SurveyedRollup;
use crate::observation::rebuild::Server;
use crate::rebuild::rollup::{Bound, Change, Scope, Slice};
use crate::sql::parse::TableName;
use crate::sql::quoting::identifier;
use crate::types::finding::Finding;
use crate::types::identity::{Names, ServerUuid};
use crate::types::risk::Risk;
use crate::types::server_error::{MEMORY_LIMIT_EXCEEDED, OVERFLOW, QueryError};
use futures_util::future::join_all;
use std::collections::BTreeSet;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

pub(super) struct Filler<'a, P> {
    pub(super) port: &'a P,
    pub(super) job: &'a Job,
    pub(super) surveyed: &'a SurveyedRollup,
    pub(super) name: &'a TableName,
    pub(super) scope: Scope,
    pub(super) accepted: BTreeSet<Risk>,
    slices: AtomicU64,
}

impl<'a, P: RollupPorts> Filler<'a, P> {
    pub(super) fn new(
        port: &'a P,
        job: &'a Job,
        surveyed: &'a SurveyedRollup,
        changes: &[Change],
        now_ms: u64,
    ) -> Self {
        let name = &surveyed.rollup.table().name;
        let scope = Scope {
            rollup: surveyed.rollup.clone(),
            changes: changes.to_vec(),
            bounds: Vec::new(),
            cluster: None,
            slice: Slice::WHOLE,
            now_seconds: now_ms / 1_000,
        };
        Self { port, job, surveyed, name, scope, accepted: accepted(job, name), slices: AtomicU64::new(1) }
    }

    /// Gives `None` if the rollup does not change.
    pub(super) async fn fill(
        mut self,
        names: &Names,
        tell: &(impl Fn(&str) + Sync),
    ) -> Result<Option<Change>, Finding> {
        tell("finding the rows that change in");
        if !self.find_the_box().await? {
            return Ok(None);
        }
        let mut partitions = BTreeSet::new();
        if names.is_partial() {
            partitions = self.ask(RollupAsk::StoredPartitions).await?;
            self.check_number(&partitions)?;
        }
        tell("comparing the views with");
        self.compare().await?;
        let rollup = &self.scope.rollup;
        let has_ties = rollup.keeps_the_last_row()
            && rollup.question.tie.is_some()
            && !self.accepted.contains(&Risk::Deduplication);
        if has_ties && !self.ask(RollupAsk::Tie).await?.is_empty() {
            let why = "its views give different rows with one key and version, and the order of their inserts is unknown; give it a version column that tells them apart, or add Deduplication to spec.accept";
            return Err(cannot_follow(self.name, why).unless_accepted(Risk::Deduplication));
        }

        tell("computing");
        let candidate = names.beside(&names.candidate);
        for view in 0..self.surveyed.routes.len() {
            for slice in self.scope.slices(self.slices.load(Relaxed)) {
                self.insert(slice, &candidate, Filling::Results(view)).await?;
            }
        }
        if names.is_partial() {
            partitions.extend(self.ask(RollupAsk::PartitionsOf(candidate.clone())).await?);
            self.check_number(&partitions)?;
            if partitions.is_empty() {
                return Ok(None);
            }
        }
        let partitions = Vec::from_iter(partitions);
        if !self.scope.bounds.is_empty() {
            tell("copying the other rows of");
            self.insert(self.scope.clone(), &candidate, Filling::Others(partitions.clone())).await?;
        }
        Ok(Some(Change {
            table: self.name.clone(),
            replacement: candidate,
            partitions,
            bounds: self.scope.bounds,
        }))
    }

    /// The set has its own candidate for some partitions of this rollup. It stands if the box has no row in any other.
    pub(super) async fn check_covered(mut self) -> Result<(), Finding> {
        if !self.find_the_box().await? {
            return Ok(());
        }
        let own = self
            .job
            .tables
            .iter()
            .find(|table| table.names.target_name() == *self.name)
            .ok_or_else(invariant)?;
        let mut lacking =
            &self.ask(RollupAsk::StoredPartitions).await? | &self.ask(RollupAsk::ComputedPartitions).await?;
        lacking.retain(|id| !own.partitions.contains(id));
        if lacking.is_empty() {
            return Ok(());
        }
        let lacking = listed(&Vec::from_iter(lacking));
        Err(cannot_follow(
            self.name,
            format!(
                "the set names it without {lacking}, in which rows change; list those too, or take it out of the set"
            ),
        ))
    }

    /// Says whether the views give any result for the old or the new rows.
    async fn find_the_box(&mut self) -> Result<bool, Finding> {
        let is_changed = |source: &TableName| self.scope.changes.iter().any(|change| change.table == *source);
        if !self.surveyed.routes.iter().any(|route| is_changed(&route.source)) {
            return Ok(false);
        }
        let (elements, mut bounds) = (&self.scope.rollup.steady_elements, Vec::new());
        if !elements.is_empty() {
            let server = self.surveyed.copiers.first().ok_or_else(invariant)?;
            let each = elements.iter().enumerate().map(|(at, element)| format!("{element} AS __our_key{at}"));
            let table = format!("{}.{}", identifier(&self.name.database), identifier(&self.name.table));
            let query = format!("SELECT {} FROM {table}", Vec::from_iter(each).join(", "));
            let columns =
                self.port.output(&server.uuid, &query).await.map_err(|error| self.failed(server, error))?;
            bounds.extend(
                elements
                    .iter()
                    .zip(columns)
                    .filter_map(|(element, column)| Bound::of(element, &column.data_type)),
            );
        }
        let answers = Vec::from_iter(self.ask(RollupAsk::Extremes(bounds.clone())).await?);
        self.scope.bounds = Bound::widened(bounds, &answers);
        Ok(!answers.is_empty())
    }

    /// Asks one replica of each shard.
    pub(super) async fn ask(&self, ask: RollupAsk) -> Result<BTreeSet<String>, Finding> {
        let ask = &ask;
        let read =
            |server: ServerUuid, scope: Scope| async move { self.port.rollup(&server, &scope, ask).await };
        self.in_slices(&self.surveyed.copiers, &self.scope, read).await.map(BTreeSet::from_iter)
    }

    /// Runs a query on these servers, for one slice after the other. If one lacks memory, this and all later queries get smaller slices.
    pub(super) async fn in_slices<T, F: Future<Output = Result<Vec<T>, QueryError>>>(
        &self,
        servers: &[Server],
        scope: &Scope,
        read: impl Fn(ServerUuid, Scope) -> F,
    ) -> Result<Vec<T>, Finding> {
        'again: loop {
            let (count, mut all) = (self.slices.load(Relaxed), Vec::new());
            for slice in scope.slices(count) {
                let each =
                    Vec::from_iter(servers.iter().map(|server| read(server.uuid.clone(), slice.clone())));
                for (server, answer) in servers.iter().zip(join_all(each).await) {
                    if let (Err(QueryError::Code(MEMORY_LIMIT_EXCEEDED)), Some(more)) =
                        (&answer, scope.more_slices(count))
                    {
                        self.slices.store(more, Relaxed);
                        continue 'again;
                    }
                    all.extend(answer.map_err(|error| self.failed(server, error))?);
                }
            }
            return Ok(all);
        }
    }

    async fn insert(&self, scope: Scope, candidate: &TableName, rows: Filling) -> Result<(), Finding> {
        let statement = Statement::Fill { scope: Box::new(scope), candidate: candidate.clone(), rows };
        let statements = self.surveyed.copiers.iter().map(|server| (server, statement.clone()));
        let sent =
            send(self.port, &self.job.owner.uid, "the INSERT into its candidate", statements.collect()).await;
        sent.map_err(|why| refusal(self.name, why))
    }

    fn failed(&self, server: &Server, error: QueryError) -> Finding {
        let overflow =
            self.scope.rollup.method.feeds().next().filter(|_| error == QueryError::Code(OVERFLOW));
        refusal(
            self.name,
            overflow.map_or_else(|| refused("a query", &server.label, error), |(_, feed)| feed.overflow()),
        )
    }

    fn check_number(&self, partitions: &BTreeSet<String>) -> Result<(), Finding> {
        if partitions.len() <= PARTITIONS_MAX {
            return Ok(());
        }
        let why = format!(
            "rows change in more than {PARTITIONS_MAX} of its partitions; publish fewer partitions at once, or the whole table"
        );
        Err(cannot_follow(self.name, why))
    }
}
