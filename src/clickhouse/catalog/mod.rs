//! Reads what the protocol needs to know about the replicas and their tables. That takes several queries, which are no consistent
//! snapshot, so the protocol reads the Keeper record before and after them. Sections B and F of the protocol.

mod activity;
pub(crate) mod aftermath;
pub(crate) mod checks;
pub mod checkup;
mod copies;
mod creations;
mod deadlines;
mod deletions;
mod distribution;
mod first_reads;
pub(super) mod grants;
pub(crate) mod holdings;
pub(crate) mod leftovers;
pub(crate) mod logs;
mod lost_inserts;
mod partitions;
mod parts;
mod pause;
mod prefixes;
mod preflight;
pub(crate) mod presence;
pub mod probe;
pub(super) mod processes;
pub(super) mod rebuild;
pub(crate) mod remains;
mod replicas;
pub(crate) mod replication_queue;
pub(crate) mod survey;

use super::ddl::evidence::database_log;
use super::rows::{CatalogRow, CountRow, ExistsRow, LookRow, NameRow};
use super::sql;
use super::transport::Endpoint;
use super::transport::connection::Connection;
use crate::clickhouse::transport::ask::From;
use futures::future::{join_all, try_join_all};
use publication_protocol::admission::activity::ActivityAnswer;
use publication_protocol::admission::age::Creations;
use publication_protocol::admission::checks::{ContentAnswer, ContentAsk};
use publication_protocol::admission::deletions::{Deletions, DeletionsAsk};
use publication_protocol::admission::distribution::{LayoutAnswer, LayoutAsk, Scan, ScanAnswer};
use publication_protocol::admission::lost_inserts::{LostInserts, LostInsertsAsk};
use publication_protocol::admission::preflight::drop_limit::RetainedSizes;
use publication_protocol::admission::preflight::{PreflightAnswer, PreflightAsk};
use publication_protocol::authority::local::{LocalOutcome, SyncAsk};
use publication_protocol::driver::ports::{Catalog, ExtraReads, FirstReads};
use publication_protocol::observation::database::{DatabaseAnswer, DatabaseAsk};
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::generation::TableFact;
use publication_protocol::observation::partitions::{PartitionAnswer, PartitionAsk};
use publication_protocol::observation::rebuild::{SnapshotRequest, TableSnapshot};
use publication_protocol::observation::replicas::{ReplicaAnswer, ReplicasAnswer, ReplicasAsk, Scope};
use publication_protocol::observation::replication_queue::QueueError;
use publication_protocol::placement::{CopiesAnswer, CopiesAsk};
use publication_protocol::sql::marks::Mark;
use publication_protocol::sql::parse::TableName;
use publication_protocol::types::identity::ServerUuid;
use replicas::{Depth, answers};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The replicas' catalogs behind a connection.
#[derive(Debug, Clone)]
pub struct ReplicaCatalog {
    connection: Arc<Connection>,
}

impl ReplicaCatalog {
    /// Reads over this connection.
    pub fn new(connection: Arc<Connection>) -> Self {
        Self { connection }
    }

    /// The `Replicated` databases of every replica that answers.
    pub(crate) async fn replicated_databases(&self) -> BTreeSet<String> {
        database_log::names(&self.connection).await
    }

    pub(super) fn connection(&self) -> &Connection {
        &self.connection
    }

    /// B-2: through the first endpoint that answers. Once one does, its answer counts, good or bad: what keeps it
    /// from reading a replica would keep the next one too.
    async fn through_one(&self, ask: &ReplicasAsk) -> ReplicasAnswer {
        let mut answer = ReplicasAnswer::default();
        for endpoint in self.connection.endpoints() {
            let found = match self.connection.identify(endpoint).await {
                Ok(_) => self.everywhere(endpoint, ask).await,
                Err(failure) => {
                    answer.failures.push((endpoint.label().to_owned(), failure));
                    continue;
                }
            };
            match found {
                // An endpoint that was passed over is no failure: the replicas themselves have answered.
                Ok(replicas) => {
                    let failures = self.all_surely_absent(&ask.database, &replicas).await;
                    let replicas = if failures.is_empty() { replicas } else { Vec::new() };
                    return ReplicasAnswer { replicas, failures };
                }
                Err(failure) => {
                    let found = self.refused_by(endpoint, failure, ask).await;
                    let new =
                        |(label, _): &(String, _)| answer.failures.iter().all(|(known, _)| known != label);
                    let found: Vec<_> = found.into_iter().filter(new).collect();
                    answer.failures.extend(found);
                    return answer;
                }
            }
        }
        answer
    }

    /// What one replica refuses, the endpoint that asked it refuses in its stead: each is asked itself who it is. What none of
    /// them refuses to us is refused to the user by whom they ask each other.
    async fn refused_by(
        &self,
        asked: &Endpoint,
        failure: ReadFailure,
        ask: &ReplicasAsk,
    ) -> Vec<(String, ReadFailure)> {
        use ReadFailure::{AccessDenied, BetweenReplicas, Credentials, Forbidden, Lacks};
        let label = asked.label().to_owned();
        if !matches!(failure, AccessDenied | Credentials | Forbidden | Lacks(_)) {
            return vec![(label, failure)];
        }
        let mut each = self.each(ask, Depth::Whole).await.failures;
        let all_answer = each.is_empty();
        each.retain(|(_, its)| *its == failure);
        match failure {
            _ if !each.is_empty() => each,
            AccessDenied | Credentials if all_answer => vec![(label, BetweenReplicas)],
            _ => vec![(label, failure)],
        }
    }

    async fn each(&self, ask: &ReplicasAsk, depth: Depth) -> ReplicasAnswer {
        let (replicas, failures) = self.connection.at_each(|endpoint| self.one(endpoint, ask, depth)).await;
        ReplicasAnswer { replicas, failures }
    }

    async fn everywhere(
        &self,
        endpoint: &Endpoint,
        ask: &ReplicasAsk,
    ) -> Result<Vec<ReplicaAnswer>, ReadFailure> {
        let from = From::Cluster(endpoint, &ask.cluster);
        let health_of = ask.health_of.as_deref().unwrap_or_default();
        let look = sql::look(&ask.cluster, &ask.database, &replicas::names(ask), health_of);
        let looks = from.rows::<LookRow>(&self.connection, &look).await?;
        let counts = self.count(from, ask, &looks).await?;
        answers(&self.connection, ask, looks, &counts)
    }

    /// B-8: the rows are counted after the health was read, so a replica that had all its data counts all of it.
    async fn one(
        &self,
        endpoint: &Endpoint,
        ask: &ReplicasAsk,
        depth: Depth,
    ) -> Result<ReplicaAnswer, ReadFailure> {
        let (server, look) = replicas::look(&self.connection, endpoint, ask, depth).await?;
        let counts = self.count(From::Server(endpoint, &server), ask, std::slice::from_ref(&look)).await?;
        self.replica(endpoint, ask, look, &counts).await
    }

    async fn replica(
        &self,
        endpoint: &Endpoint,
        ask: &ReplicasAsk,
        look: LookRow,
        counts: &[CountRow],
    ) -> Result<ReplicaAnswer, ReadFailure> {
        let [replica] = <[_; 1]>::try_from(answers(&self.connection, ask, vec![look], counts)?)
            .map_err(|_| ReadFailure::Malformed)?;
        self.surely_absent(endpoint, &ask.database, &replica).await?;
        Ok(replica)
    }

    async fn count(
        &self,
        from: From<'_>,
        ask: &ReplicasAsk,
        looks: &[LookRow],
    ) -> Result<Vec<CountRow>, ReadFailure> {
        let Some(name) = &ask.count_of else { return Ok(Vec::new()) };
        // After a lightweight DELETE, count() reads the whole table. A rebuild's pause cannot wait for that.
        let mut tables = looks.iter().flat_map(|look| &look.tables).cloned().map(CatalogRow::from);
        let is_rebuilt = tables.any(|it| it.name == *name && it.engine_full.contains(&Mark::Hold.text()));
        let count = if is_rebuilt { sql::count_of_stored_rows } else { sql::count };
        match from.rows(&self.connection, &count(&ask.database, name)).await {
            // Somebody does not have the table: the identities say who.
            Err(ReadFailure::NoTable) => Ok(Vec::new()),
            other => other,
        }
    }

    /// B-6: what every replica has under these names, and under retired names of these targets; by replica. A name that
    /// is absent is surely so, not hidden.
    pub async fn borne(
        &self,
        database: &str,
        names: &[&str],
        targets: &[&str],
    ) -> Result<Vec<(ServerUuid, Vec<String>)>, (String, ReadFailure)> {
        let query = &sql::borne(database, names, targets);
        let looks = self.connection.endpoints().iter().map(|endpoint| async move {
            let found = self.borne_at(endpoint, (database, names), query).await;
            found.map_err(|failure| (endpoint.label().to_owned(), failure))
        });
        try_join_all(looks).await
    }

    async fn borne_at(
        &self,
        endpoint: &Endpoint,
        (database, names): (&str, &[&str]),
        query: &sql::Inner,
    ) -> Result<(ServerUuid, Vec<String>), ReadFailure> {
        let (server, _) = self.connection.identify(endpoint).await?;
        let rows = From::Server(endpoint, &server).rows::<NameRow>(&self.connection, query).await?;
        let found: Vec<String> = rows.into_iter().map(|row| row.name).collect();
        for name in names.iter().filter(|name| !found.iter().any(|f| f == *name)) {
            self.is_absent(endpoint, database, name).await?;
        }
        Ok((server, found))
    }

    /// [`Self::surely_absent`] at the endpoint of each replica that has one.
    async fn all_surely_absent(
        &self,
        database: &str,
        replicas: &[ReplicaAnswer],
    ) -> Vec<(String, ReadFailure)> {
        let mut failures = Vec::new();
        for replica in replicas.iter().filter(|replica| absent(replica).next().is_some()) {
            let Some(endpoint) = self.connection.endpoint_of(&replica.server_uuid).await else { continue };
            if let Err(failure) = self.surely_absent(endpoint, database, replica).await {
                failures.push((endpoint.label().to_owned(), failure));
            }
        }
        failures
    }

    /// Absence is evidence (in cleanup, in verdicts), and a catalog hides what the user may not see. So each
    /// absent name is asked for once more by a statement that checks the right to know.
    async fn surely_absent(
        &self,
        endpoint: &Endpoint,
        database: &str,
        replica: &ReplicaAnswer,
    ) -> Result<(), ReadFailure> {
        try_join_all(absent(replica).map(|name| self.is_absent(endpoint, database, name))).await.map(|_| ())
    }

    async fn is_absent(&self, endpoint: &Endpoint, database: &str, name: &str) -> Result<(), ReadFailure> {
        let rows = self.connection.read_any::<ExistsRow>(endpoint, &sql::exists(database, name)).await?;
        match rows.as_slice() {
            [ExistsRow { result: 0 }] => Ok(()),
            // It came into being between two looks: the next pass sees it.
            [ExistsRow { result: 1 }] => Err(ReadFailure::Unavailable),
            _ => Err(ReadFailure::Malformed),
        }
    }
}

impl Catalog for ReplicaCatalog {
    async fn replicas(&self, ask: &ReplicasAsk) -> ReplicasAnswer {
        match ask.scope {
            Scope::Cluster => self.through_one(ask).await,
            Scope::Each => self.each(ask, Depth::Whole).await,
        }
    }

    async fn first_reads(&self, ask: &ReplicasAsk, extra: &ExtraReads) -> FirstReads {
        match &extra.preflight {
            Some(preflight) => self.all_at_once(ask, extra, preflight).await,
            None => self.in_order(ask, extra).await,
        }
    }

    async fn retained_sizes(&self, database: &str, target: &str) -> RetainedSizes {
        aftermath::retained_sizes(self.connection(), database, target).await
    }

    async fn snapshot(&self, ask: &SnapshotRequest) -> TableSnapshot {
        rebuild::snapshot(&self.connection, ask).await
    }

    async fn creations(&self, database: &str, tables: &[&str]) -> Creations {
        creations::read(&self.connection, database, tables).await
    }

    async fn deletions(&self, ask: &DeletionsAsk) -> Deletions {
        deletions::read(&self.connection, ask).await
    }

    async fn lost_inserts(&self, ask: &LostInsertsAsk) -> LostInserts {
        lost_inserts::read(&self.connection, ask).await
    }

    async fn queue_errors(&self, table: &TableName) -> Vec<QueueError> {
        replication_queue::queue_errors(&self.connection, Some(table)).await
    }

    async fn states(&self, ask: &ReplicasAsk) -> ReplicasAnswer {
        match ask.scope {
            Scope::Cluster => self.through_one(ask).await,
            Scope::Each => self.each(ask, Depth::States).await,
        }
    }

    async fn preflight(&self, ask: &PreflightAsk) -> PreflightAnswer {
        self.read_preflight(ask).await
    }

    async fn layouts(&self, ask: &LayoutAsk) -> LayoutAnswer {
        distribution::layouts(&self.connection, ask).await
    }

    async fn misplaced_rows(&self, scans: &[Scan]) -> ScanAnswer {
        distribution::scans(&self.connection, scans).await
    }

    async fn activity(&self) -> ActivityAnswer {
        activity::read(&self.connection, activity::Extent::All).await
    }

    async fn running_writes(&self) -> ActivityAnswer {
        activity::read(&self.connection, activity::Extent::Running).await
    }

    async fn database(&self, ask: &DatabaseAsk) -> DatabaseAnswer {
        database_log::read(&self.connection, ask).await
    }

    async fn contents(&self, ask: &ContentAsk) -> ContentAnswer {
        checks::contents(&self.connection, ask).await
    }

    async fn copies(&self, ask: &CopiesAsk) -> CopiesAnswer {
        copies::read(&self.connection, ask).await
    }

    async fn partitions(&self, ask: &PartitionAsk) -> PartitionAnswer {
        partitions::read(&self.connection, ask).await
    }

    async fn sync(&self, asks: &[SyncAsk]) -> Vec<LocalOutcome> {
        join_all(asks.iter().map(|ask| super::ddl::local::sync(&self.connection, ask))).await
    }
}

fn absent(replica: &ReplicaAnswer) -> impl Iterator<Item = &str> {
    replica.tables.iter().filter(|(_, fact)| **fact == TableFact::Absent).map(|(name, _)| name.as_str())
}
