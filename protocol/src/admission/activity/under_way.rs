//! Lists the writes that can still add rows to a table, and waits for those that began before some moment (G-7, T-6, Y-4).

use super::writers::ID_BYTES_MAX;
use super::{ActivityAnswer, BackgroundWrite, Inlets, QueuedInsert, RunningQuery};
use crate::observation::inventory::Inventory;
use crate::observation::unread::read_failures;
use crate::sql::parse::TableName;
use crate::types::finding::Finding;
use crate::types::identity::ServerUuid;
use crate::types::text::printable;
use std::collections::BTreeSet;

/// One write on one server.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Writer<'a> {
    pub(crate) server: &'a ServerUuid,
    pub(crate) write: Write<'a>,
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum Write<'a> {
    Query(&'a RunningQuery),
    /// An asynchronous insert into the table itself, which waits for its flush.
    Queued(&'a QueuedInsert),
    Background(&'a BackgroundWrite),
}

impl Writer<'_> {
    /// It stays the same until the write has ended.
    pub(crate) fn key(&self) -> (ServerUuid, String) {
        let id = match self.write {
            Write::Query(query) => query.id.clone(),
            Write::Queued(insert) => format!("queued {}", insert.id),
            Write::Background(write) => {
                format!("{}.{} {}", write.table.database, write.table.table, write.id)
            }
        };
        (self.server.clone(), id)
    }

    /// Says what a person has to end.
    pub(crate) fn shown(&self, inventory: &Inventory) -> String {
        let what = match self.write {
            Write::Query(query) if query.user.is_empty() => {
                format!("query {}", printable(&query.id, ID_BYTES_MAX))
            }
            Write::Query(query) => {
                format!("query {} of user {}", printable(&query.id, ID_BYTES_MAX), query.user)
            }
            Write::Queued(insert) => {
                format!("the asynchronous insert {}", printable(&insert.id, ID_BYTES_MAX))
            }
            Write::Background(BackgroundWrite { table, is_kafka, .. }) => {
                format!(
                    "the {} of {}.{}",
                    if *is_kafka { "cycle" } else { "flush" },
                    table.database,
                    table.table
                )
            }
        };
        format!("{what} on {}", inventory.name_of_server(self.server))
    }
}

/// The writes that reach this table, also through other tables and views. It fails unless every replica has answered.
pub(crate) fn under_way(table: TableName, activity: &ActivityAnswer) -> Result<Vec<Writer<'_>>, Finding> {
    read_failures(&activity.failures).map_or(Ok(()), Err)?;
    let inlets = Inlets::of(table, &activity.replicas);
    let mut all = Vec::new();
    for its in &activity.replicas {
        let queries = its.queries.iter().filter(|query| inlets.entered_by(query).is_some()).map(Write::Query);
        let queued = its.queued.iter().filter(|insert| inlets.is_end(&insert.table)).map(Write::Queued);
        let background =
            its.background.iter().filter(|write| inlets.has(&write.table)).map(Write::Background);
        all.extend(
            queries.chain(queued).chain(background).map(|write| Writer { server: &its.server_uuid, write }),
        );
    }
    Ok(all)
}

/// The writes of the first look that have not ended yet. Later ones do not hold it up.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct Drain {
    awaited: Option<BTreeSet<(ServerUuid, String)>>,
}

impl Drain {
    /// Takes the writers of one look, and gives those that are still awaited.
    pub(crate) fn look<'a>(&mut self, now: impl IntoIterator<Item = Writer<'a>>) -> Vec<Writer<'a>> {
        let is_awaited = |it: &Writer<'_>| self.awaited.as_ref().is_none_or(|all| all.contains(&it.key()));
        let left = Vec::from_iter(now.into_iter().filter(is_awaited));
        self.awaited = Some(left.iter().map(Writer::key).collect());
        left
    }
}
