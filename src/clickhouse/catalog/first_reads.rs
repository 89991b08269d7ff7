//! Makes the reads with which admission and the last check begin, in as few requests as their order allows.

use super::replicas::{self, Depth};
use super::{ReplicaCatalog, activity, creations};
use crate::clickhouse::rows::CountRow;
use crate::clickhouse::sql;
use crate::clickhouse::stack::Stack;
use crate::clickhouse::transport::Endpoint;
use futures::future::OptionFuture;
use futures::join;
use publication_protocol::admission::activity::ActivityAnswer;
use publication_protocol::admission::age::Creations;
use publication_protocol::admission::preflight::PreflightAsk;
use publication_protocol::driver::ports::{Catalog, ExtraReads, FirstReads};
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::replicas::{ReplicaAnswer, ReplicasAnswer, ReplicasAsk};
use std::time::{Duration, Instant};

/// A count can take seconds, in which a write to the target would go unnoticed. The last writes are then read again.
const LAST_WRITES_VALID: Duration = Duration::from_millis(500);

impl ReplicaCatalog {
    /// Reads the running writes, then the tables, and then their rows together with their last writes.
    pub(super) async fn in_order(&self, ask: &ReplicasAsk, extra: &ExtraReads) -> FirstReads {
        let mut found =
            FirstReads { activity: self.activity_if_wanted(extra).await, ..FirstReads::default() };
        if !extra.creations {
            found.replicas = self.replicas(ask).await;
            return found;
        }
        let (each, failures) = self.connection.at_each(|endpoint| self.with_last_writes(endpoint, ask)).await;
        let (replicas, written): (Vec<_>, Vec<_>) = each.into_iter().unzip();
        let is_recent =
            |(_, asked): &(_, Instant)| failures.is_empty() && asked.elapsed() < LAST_WRITES_VALID;
        let written = written.into_iter().map(|it| it.filter(is_recent).map(|(tables, _)| tables));
        found.creations = written.collect::<Option<_>>().map(|tables| creations::of_all(tables, Vec::new()));
        found.replicas = ReplicasAnswer { replicas, failures };
        found
    }

    /// Also gives the time at which the last writes were asked for. If they cannot be read, a read of their own will say why.
    async fn with_last_writes(
        &self,
        endpoint: &Endpoint,
        ask: &ReplicasAsk,
    ) -> Result<(ReplicaAnswer, Option<(Creations, Instant)>), ReadFailure> {
        let reads = sql::creations::reads(&ask.database, &replicas::names(ask));
        let (of_tables, of_writes) = reads.split_at(2);
        let (look, tables) = join!(
            replicas::look(&self.connection, endpoint, ask, Depth::Whole),
            Stack::read(&self.connection, endpoint, of_tables),
        );
        let (look, asked) = (look?.1, Instant::now());
        let (counts, writes) = join!(
            self.count_in_stack(endpoint, ask, false),
            Stack::read(&self.connection, endpoint, of_writes)
        );
        let written = tables.and_then(|tables| creations::of_replica(tables.then(writes?)));
        Ok((self.replica(endpoint, ask, look, &counts?).await?, written.ok().map(|it| (it, asked))))
    }

    /// Reads all of that and the preflight, with one request for each server.
    pub(super) async fn all_at_once(
        &self,
        ask: &ReplicasAsk,
        extra: &ExtraReads,
        preflight: &PreflightAsk,
    ) -> FirstReads {
        let (activity, (replicas, failures), creations, preflight) = join!(
            self.activity_if_wanted(extra),
            self.connection.at_each(|endpoint| self.counted_at_once(endpoint, ask, extra)),
            self.creations_if_wanted(ask, extra),
            self.read_preflight(preflight),
        );
        FirstReads {
            activity,
            replicas: ReplicasAnswer { replicas, failures },
            creations,
            preflight: Some(preflight),
        }
    }

    async fn counted_at_once(
        &self,
        endpoint: &Endpoint,
        ask: &ReplicasAsk,
        extra: &ExtraReads,
    ) -> Result<ReplicaAnswer, ReadFailure> {
        let (look, counts) = join!(
            replicas::look(&self.connection, endpoint, ask, Depth::Whole),
            self.count_in_stack(endpoint, ask, extra.stored_rows),
        );
        self.replica(endpoint, ask, look?.1, &counts?).await
    }

    async fn count_in_stack(
        &self,
        endpoint: &Endpoint,
        ask: &ReplicasAsk,
        stored_rows: bool,
    ) -> Result<Vec<CountRow>, ReadFailure> {
        let name = ask.count_of.as_deref().unwrap_or_default();
        if stored_rows {
            let reads = [sql::stored_rows(&ask.database, &replicas::names(ask))];
            let of_each =
                Stack::read(&self.connection, endpoint, &reads).await?.rows::<(CountRow, (String,))>()?;
            return Ok(of_each
                .into_iter()
                .filter(|(_, (table,))| table == name)
                .map(|(count, _)| count)
                .collect());
        }
        match Stack::read(&self.connection, endpoint, &[sql::count(&ask.database, name)]).await {
            // The look says which table is missing.
            Err(ReadFailure::NoTable) => Ok(Vec::new()),
            counted => counted?.rows(),
        }
    }

    async fn activity_if_wanted(&self, extra: &ExtraReads) -> Option<ActivityAnswer> {
        OptionFuture::from(extra.activity.then(|| activity::read(&self.connection))).await
    }

    async fn creations_if_wanted(&self, ask: &ReplicasAsk, extra: &ExtraReads) -> Option<Creations> {
        let names = replicas::names(ask);
        let read = extra.creations.then(|| creations::read(&self.connection, &ask.database, &names));
        OptionFuture::from(read).await
    }
}
