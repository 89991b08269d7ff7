//! Finds the box of one rollup, and fills its candidate: inside the box from the views, and around it from the stored rows (Z-3).

use super::candidates::{refused, send};
use super::plan::{accepted, refusal};
use super::{Failed, Reads, RollupPorts};
use crate::admission::partitions::{PARTITIONS_MAX, shown as listed};
use crate::admission::rollups::{Job, cannot_follow};
use crate::driver::intent::invariant;
use crate::driver::rebuild::port::{Filling, RollupAsk, Statement};
use crate::driver::rebuild::survey::SurveyedRollup;
use crate::rebuild::rollup::{Bound, Change, Scope};
use crate::sql::parse::TableName;
use crate::types::finding::Finding;
use crate::types::identity::Names;
use crate::types::risk::Risk;
use crate::types::server_error::{OVERFLOW, QueryError};
use std::collections::BTreeSet;

pub(super) struct Filler<'a, P> {
    pub(super) port: &'a P,
    pub(super) job: &'a Job,
    pub(super) surveyed: &'a SurveyedRollup,
    pub(super) name: &'a TableName,
    pub(super) scope: Scope,
    pub(super) accepted: BTreeSet<Risk>,
    pub(super) reads: Reads<'a, P>,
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
        let scope = Scope { changes: changes.to_vec(), ..Scope::whole(surveyed.rollup.clone(), now_ms) };
        let reads = Reads::new(port, &surveyed.copiers);
        Self { port, job, surveyed, name, scope, accepted: accepted(job, name), reads }
    }

    /// Gives `None` if the rollup does not change.
    pub(super) async fn fill(
        mut self,
        names: &Names,
        tell: &(impl Fn(&str) + Sync),
    ) -> Result<Option<Change>, Finding> {
        tell("finding the rows that change in");
        let needs_a_box = !self.follows_whole_sources().await?;
        if needs_a_box && !self.find_the_box().await? {
            return Ok(None);
        }
        let mut partitions = BTreeSet::new();
        if names.is_partial() {
            partitions = self.ask(RollupAsk::StoredPartitions).await?;
            self.check_number(&partitions)?;
        }
        if needs_a_box {
            tell("comparing the views with");
            self.compare().await?;
        }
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
            for slice in self.reads.slices.of(&self.scope) {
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

    /// Whether every source is replaced whole, and the rollup has exactly what its views give. A box would then keep no row, and
    /// finding it would run the views twice more.
    async fn follows_whole_sources(&self) -> Result<bool, Finding> {
        let is_whole = |source: &TableName| {
            let mut own = self.scope.changes.iter().filter(|change| change.table == *source);
            own.any(|change| change.partitions.is_empty() && change.bounds.is_empty())
        };
        if !self.surveyed.routes.iter().all(|route| is_whole(&route.source)) {
            return Ok(false);
        }
        let found = self.reads.mismatches(&self.scope, &self.scope.rollup.question).await;
        Ok(found.map_err(|failed| self.failed(failed))?.is_empty())
    }

    /// Says whether the views give any result for the old or the new rows.
    async fn find_the_box(&mut self) -> Result<bool, Finding> {
        let is_changed = |source: &TableName| self.scope.changes.iter().any(|change| change.table == *source);
        if !self.surveyed.routes.iter().any(|route| is_changed(&route.source)) {
            return Ok(false);
        }
        let bounds = self.reads.bounds(&self.scope.rollup).await.map_err(|failed| self.failed(failed))?;
        let answers = Vec::from_iter(self.ask(RollupAsk::Extremes(bounds.clone())).await?);
        self.scope.bounds = Bound::widened(bounds, &answers);
        Ok(!answers.is_empty())
    }

    /// Asks one replica of each shard.
    pub(super) async fn ask(&self, ask: RollupAsk) -> Result<BTreeSet<String>, Finding> {
        self.reads.ask(&self.scope, &ask).await.map_err(|failed| self.failed(failed))
    }

    async fn insert(&self, scope: Scope, candidate: &TableName, rows: Filling) -> Result<(), Finding> {
        let statement = Statement::Fill { scope: Box::new(scope), candidate: candidate.clone(), rows };
        let statements = self.surveyed.copiers.iter().map(|server| (server, statement.clone()));
        let sent =
            send(self.port, &self.job.owner.uid, "the INSERT into its candidate", statements.collect()).await;
        sent.map_err(|why| refusal(self.name, why))
    }

    pub(super) fn failed(&self, (server, error): Failed<'_>) -> Finding {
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
