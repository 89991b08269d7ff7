//! The right rows, from what the clients were told and what people have deleted. It knows nothing of chunks or sums.

use super::servers::Servers;
use super::table::CORRECTED;
use super::task::{SOURCE, Task, shard_of_server};
use crate::support::build::{NEW, OLD};
use std::collections::BTreeSet;

#[derive(Default)]
pub struct Oracle {
    pub task: Task,
    /// From the table whose rows are copied.
    pub deleted: BTreeSet<u64>,
    /// No view follows a DELETE. So a backfill may keep the rows that its source has lost since its last pause began.
    pub deleted_in_the_pause: BTreeSet<u64>,
}

impl Oracle {
    /// This replica has each acknowledged row of its shard once, and no other. A plain copy has those that were inserted into it.
    pub fn check_rows(
        &self,
        servers: &Servers,
        table: u64,
        at: usize,
        has_failed_audit: bool,
    ) -> Result<(), String> {
        let (task, clients) = (self.task, &servers.clients);
        let belongs_here = |id: u64| {
            if task.is_union() {
                let (server, into) = clients.addressed[&id];
                let is_of_shard = shard_of_server(server) == shard_of_server(at);
                return if table == OLD { (server, into) == (at, OLD) } else { is_of_shard };
            }
            let shard = if table == OLD { clients.destination(id) } else { Some(task.shard_of_row(id)) };
            task.keeps(id) && shard == Some(shard_of_server(at))
        };
        let is_deleted = |id: u64| self.deleted.contains(&id) && !(task.is_backfill() && table == OLD);
        let may_be_there = |id: &u64| {
            clients.half_written.contains(id)
                || (task.is_backfill() && self.deleted_in_the_pause.contains(id))
                || (has_failed_audit && self.deleted.contains(&(id % CORRECTED)))
        };
        let found = servers.tables.replica(table, at).ids(None);
        let is_wanted = |id: &u64| clients.acknowledged.contains(id) && belongs_here(*id) && !is_deleted(*id);
        let is_missing = |id: &&u64| is_wanted(id) && !may_be_there(id) && found.binary_search(id).is_err();
        let is_allowed = |id: &u64| is_wanted(id) || (may_be_there(id) && belongs_here(*id));
        let missing = Vec::from_iter(clients.acknowledged.iter().filter(is_missing));
        let surplus = Vec::from_iter(found.iter().filter(|id| !is_allowed(id)));
        let doubled = Vec::from_iter(found.windows(2).filter(|it| it[0] == it[1]).map(|it| it[0]));
        if missing.is_empty() && surplus.is_empty() && doubled.is_empty() {
            return Ok(());
        }
        Err(format!("server {at} lacks {missing:?}, has {doubled:?} twice, and should not have {surplus:?}"))
    }
}

/// A backfill may ask for `LostHistory` only if the target has a row that the source has lost, or will never get.
pub fn check_the_alarm(servers: &Servers) -> Result<(), String> {
    let only_in_the_target = &servers.tables.ids(OLD) - &servers.tables.ids(SOURCE);
    let running = BTreeSet::from_iter(servers.clients.inserts.iter().map(|it| it.id));
    if only_in_the_target.is_subset(&running) {
        return Err("the backfill reports lost history, and the source has every row".to_owned());
    }
    Ok(())
}

/// Without `LostHistory`, the new table has every row of the old one.
pub fn check_history(servers: &Servers) -> Result<(), String> {
    let lost = &servers.tables.ids(OLD) - &servers.tables.ids(NEW);
    if lost.is_empty() { Ok(()) } else { Err(format!("the backfill has lost {lost:?} without asking")) }
}
