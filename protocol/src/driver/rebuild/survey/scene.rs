//! What a survey reads first: the two tables, and everything through which rows reach the target.

use crate::admission::activity::{ActivityAnswer, Inlets};
use crate::admission::distribution::LayoutAsk;
use crate::driver::ports::Catalog;
use crate::driver::rebuild::copier::replicas;
use crate::driver::rebuild::pair::Pair;
use crate::driver::rebuild::port::Tables;
use crate::driver::rebuild::request::Request;
use crate::observation::rebuild::TableSnapshot;
use crate::observation::unread::read_failures;
use crate::rebuild::method::sharding::Sharding;
use crate::record::rebuild::{Flow, QueryChange, StoredViews};
use crate::sql::parse::TableName;
use crate::types::canonical::Digest;
use crate::types::finding::Finding;
use std::collections::BTreeSet;

pub(super) struct Scene<'a, P> {
    pub(super) port: &'a P,
    pub(super) request: &'a Request,
    pub(super) activity: ActivityAnswer,
    pub(super) inlets: Inlets,
    /// It has the tables of `inlets` too.
    pub(super) snapshot: TableSnapshot,
    /// A backfill has its views by now, and a rebalance only the name of its Distributed table, or else of its target.
    pub(super) flow: Flow<StoredViews, TableName>,
}

impl<P> Scene<'_, P> {
    pub(super) fn pairs(&self) -> Result<Vec<Pair<'_>>, Finding> {
        Pair::all(&self.request.names, &self.snapshot)
    }

    pub(super) fn change_of(&self, view: &TableName) -> Option<&QueryChange> {
        self.flow.origin.views()?.changes.iter().find(|change| change.view == *view)
    }
}

impl<P: Tables> Scene<'_, P> {
    /// Reads where this Distributed table sends the target's rows. `refused` completes a text that continues "the table …".
    pub(super) async fn sharding(
        &self,
        distributed: &TableName,
        refused: impl FnOnce(String) -> Finding,
    ) -> Result<Sharding, Finding> {
        let names = &self.request.names;
        let inventory = replicas(self.port, names).await?;
        let ask = LayoutAsk {
            cluster: names.cluster.clone(),
            database: distributed.database.clone(),
            distributed: distributed.table.clone(),
            candidate: names.candidate.clone(),
        };
        let layouts = self.port.catalog().layouts(&ask).await;
        read_failures(&layouts.failures).map_or(Ok(()), Err)?;
        let over = |table: &TableName| Sharding::of(distributed, table, &inventory, &layouts);
        // The Distributed table of a view that has just got the target still names that view.
        let over_the_view =
            |why: String| self.request.inner_view.iter().find_map(|view| over(view).ok()).ok_or(why);
        over(&names.target_name()).or_else(over_the_view).map_err(refused)
    }

    pub(super) fn digest_of(&self, sharding: &Sharding) -> Result<Digest, Finding> {
        let copiers = Pair::first_of_groups(&self.pairs()?);
        Ok(sharding.digest(&copiers.iter().map(|it| (it.group().old, &it.server.uuid)).collect()))
    }
}

/// Makes a warning that names these tables, if there are any.
pub(super) fn listed(what: &str, tables: &BTreeSet<TableName>) -> Option<String> {
    let names = Vec::from_iter(tables.iter().map(|it| format!("{}.{}", it.database, it.table)));
    (!names.is_empty()).then(|| format!("{what}: {}", names.join(", ")))
}
