//! Makes the reads with which admission and the last check begin, in as few requests as their order allows.

use super::activity::Extent;
use super::creations::Tables;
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
            FirstReads { activity: self.activity_if_wanted(ask, extra).await, ..FirstReads::default() };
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

    /// Also gives the time at which the read of the last writes was sent. If they cannot be read, a read of their own will say why.
    async fn with_last_writes(
        &self,
        endpoint: &Endpoint,
        ask: &ReplicasAsk,
    ) -> Result<(ReplicaAnswer, Option<(Creations, Instant)>), ReadFailure> {
        let names = replicas::names(ask);
        let (look, tables) = join!(
            replicas::look(&self.connection, endpoint, ask, Depth::Whole),
            Tables::read(&self.connection, endpoint, &ask.database, &names),
        );
        let look = look?.1;
        let writes = async { tables?.last_writes(&self.connection, endpoint).await };
        let (counts, written) = join!(self.count_at(endpoint, ask, false), writes);
        Ok((self.replica(endpoint, ask, look, &counts?).await?, written.ok()))
    }

    /// Reads all of that and the preflight, side by side.
    pub(super) async fn all_at_once(
        &self,
        ask: &ReplicasAsk,
        extra: &ExtraReads,
        preflight: &PreflightAsk,
    ) -> FirstReads {
        let (activity, (replicas, failures), creations, preflight) = join!(
            self.activity_if_wanted(ask, extra),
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
            self.count_at(endpoint, ask, extra.stored_rows),
        );
        self.replica(endpoint, ask, look?.1, &counts?).await
    }

    async fn count_at(
        &self,
        endpoint: &Endpoint,
        ask: &ReplicasAsk,
        stored_rows: bool,
    ) -> Result<Vec<CountRow>, ReadFailure> {
        let name = ask.count_of.as_deref().unwrap_or_default();
        if stored_rows {
            let reads = [sql::stored_rows(&ask.database, &replicas::names(ask))];
            let mut stack = Stack::read(&self.connection, endpoint, &reads).await?;
            let own = stack.rows::<(String, u64)>()?.into_iter().filter(|(table, _)| table == name);
            return Ok(own.map(|(_, rows)| CountRow { server: stack.server.to_string(), rows }).collect());
        }
        // The table may be slow or missing, so its count shares no request.
        match self.connection.read(endpoint, &sql::count(&ask.database, name).here()).await {
            // The look says which table is missing.
            Err(ReadFailure::NoTable) => Ok(Vec::new()),
            counted => Ok(counted?.1),
        }
    }

    async fn activity_if_wanted(&self, ask: &ReplicasAsk, extra: &ExtraReads) -> Option<ActivityAnswer> {
        let extent = Extent::Tables { database: &ask.database, names: &replicas::names(ask) };
        OptionFuture::from(extra.activity.then(|| activity::read(&self.connection, extent))).await
    }

    async fn creations_if_wanted(&self, ask: &ReplicasAsk, extra: &ExtraReads) -> Option<Creations> {
        let names = replicas::names(ask);
        let read = extra.creations.then(|| creations::read(&self.connection, &ask.database, &names));
        OptionFuture::from(read).await
    }
}
