//! Runs the queries about one rollup on one replica of each shard (Z-3, Z-4).

use crate::driver::rebuild::port::{RollupAsk, RollupRows, Rows};
use crate::observation::rebuild::Server;
use crate::rebuild::rollup::{Bound, Mismatches, Question, Rollup, Scope, Slices};
use crate::sql::quoting::identifier;
use crate::types::identity::ServerUuid;
use crate::types::server_error::{MEMORY_LIMIT_EXCEEDED, QueryError};
use futures_util::future::join_all;
use std::collections::BTreeSet;

/// The server on which a query has failed, and its error.
pub(in crate::driver::rebuild) type Failed<'a> = (&'a Server, QueryError);

pub(in crate::driver::rebuild) struct Reads<'a, P> {
    port: &'a P,
    copiers: &'a [Server],
    pub(super) slices: Slices,
}

impl<'a, P: Rows + RollupRows> Reads<'a, P> {
    pub(in crate::driver::rebuild) fn new(port: &'a P, copiers: &'a [Server]) -> Self {
        Self { port, copiers, slices: Slices::default() }
    }

    pub(in crate::driver::rebuild) async fn ask(
        &self,
        scope: &Scope,
        ask: &RollupAsk,
    ) -> Result<BTreeSet<String>, Failed<'a>> {
        let read =
            |server: ServerUuid, scope: Scope| async move { self.port.rollup(&server, &scope, ask).await };
        self.each(scope, read).await.map(BTreeSet::from_iter)
    }

    pub(in crate::driver::rebuild) async fn mismatches(
        &self,
        scope: &Scope,
        question: &Question,
    ) -> Result<Vec<Mismatches>, Failed<'a>> {
        let read = |server: ServerUuid, scope: Scope| async move {
            self.port.mismatches(&server, &scope, question).await
        };
        self.each(scope, read).await
    }

    /// If the shards differ one by one, the scope gets the cluster and their union decides, because a rebalance moves only the source's
    /// rows. Without the grant for that, each shard's own result stands.
    pub(in crate::driver::rebuild) async fn first_mismatches(
        &self,
        scope: &mut Scope,
        cluster: &str,
        question: &Question,
    ) -> Result<Vec<Mismatches>, Failed<'a>> {
        let found = self.mismatches(scope, question).await?;
        if !found.is_empty() && self.copiers.len() > 1 && scope.cluster.is_none() {
            let across = Scope { cluster: Some(cluster.to_owned()), ..scope.clone() };
            if let Ok(found) = self.mismatches(&across, question).await {
                *scope = across;
                return Ok(found);
            }
        }
        Ok(found)
    }

    /// Gives an empty range for each element of the keys that can have one.
    pub(in crate::driver::rebuild) async fn bounds(&self, rollup: &Rollup) -> Result<Vec<Bound>, Failed<'a>> {
        let (elements, name) = (&rollup.steady_elements, &rollup.table().name);
        let Some(server) = self.copiers.first().filter(|_| !elements.is_empty()) else {
            return Ok(Vec::new());
        };
        let each = elements.iter().enumerate().map(|(at, element)| format!("{element} AS __our_key{at}"));
        let table = format!("{}.{}", identifier(&name.database), identifier(&name.table));
        let query = format!("SELECT {} FROM {table}", Vec::from_iter(each).join(", "));
        let columns = self.port.output(&server.uuid, &query).await.map_err(|error| (server, error))?;
        Ok(elements
            .iter()
            .zip(columns)
            .filter_map(|(element, column)| Bound::of(element, &column.data_type))
            .collect())
    }

    async fn each<T, F: Future<Output = Result<Vec<T>, QueryError>>>(
        &self,
        scope: &Scope,
        read: impl Fn(ServerUuid, Scope) -> F,
    ) -> Result<Vec<T>, Failed<'a>> {
        let servers =
            Vec::from_iter(self.copiers.iter().take(if scope.cluster.is_some() { 1 } else { usize::MAX }));
        let (servers, read) = (&servers, &read);
        let on_all = |slice: Scope| async move {
            let mut reads = Vec::new();
            for server in servers {
                reads.push(read(server.uuid.clone(), slice.clone()));
            }
            let mut all = Vec::new();
            for (server, answer) in servers.iter().zip(join_all(reads).await) {
                all.extend(answer.map_err(|error| (*server, error))?);
            }
            Ok(all)
        };
        let lacks_memory = |(_, error): &Failed<'a>| *error == QueryError::Code(MEMORY_LIMIT_EXCEEDED);
        self.slices.read(scope, lacks_memory, on_all).await
    }
}
