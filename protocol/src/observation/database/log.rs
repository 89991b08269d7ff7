//! P-6: what the log of a `Replicated` database proves, as rows of the DDL queue.
//!
//! The replica that receives a statement adds the entry with a child `try`, and runs it first. Success replaces `try` with
//! `committed`. Only then do the others run it, in order, each moving its pointer. They retry until they succeed, so a committed
//! entry never fails. An entry that lost `try` without `committed` never runs anywhere.

use super::replicas::Standing;
use super::{DatabaseAnswer, DatabaseLog, LogEntry, entry_number};
use crate::observation::backlog::{Backlog, EntryState};
use crate::observation::failure::ReadFailure;
use crate::observation::inventory::{Inventory, Replica};
use crate::observation::queue::{Binding, ExceptionText, HostResult, QueueRow, QueueView, Receipt};
use crate::sql::lexer::quoted;

/// Every replica's result of an entry that was not committed: `UNFINISHED`. The log does not keep the actual error.
pub const NOT_COMMITTED: u32 = crate::types::server_error::UNFINISHED;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fate {
    Committed,
    Undecided,
    Abandoned,
}

impl LogEntry {
    fn fate(&self) -> Fate {
        let has = |child: &str| self.children.contains(child);
        // A server lists the children and then reads each, so a commit in between shows neither `try` nor `committed`.
        // The count exposes that. And a server that trims the log deletes `active` before `committed`.
        let complete = self.children.len() as u64 == self.child_count && has("active");
        if has("committed") {
            Fate::Committed
        } else if has("try") || !complete {
            Fate::Undecided
        } else {
            Fate::Abandoned
        }
    }
}

impl DatabaseAnswer {
    /// One row for each entry and replica. Their `cluster` is empty, as that of their statements is.
    pub fn rows(&self, inventory: &Inventory) -> Result<Vec<QueueRow>, ReadFailure> {
        let log = self.log.as_ref().map_err(|failure| *failure)?;
        let row = |entry: &LogEntry, replica: &Replica| {
            let (status, exception_code, exception_text) = match entry.fate() {
                Fate::Abandoned => ("Finished", Some(NOT_COMMITTED.into()), ExceptionText::Some),
                Fate::Committed if self.has_passed(log, replica, &entry.name) => {
                    ("Finished", Some(0), ExceptionText::Empty)
                }
                Fate::Committed | Fate::Undecided => ("Inactive", None, ExceptionText::Null),
            };
            QueueRow {
                entry: entry.name.clone(),
                token: entry.token.clone(),
                cluster: String::new(),
                query: quoted(&mut format!("{}\n", entry.query).chars(), '\n').unwrap_or_default(),
                host: Some(replica.host.clone()),
                port: Some(replica.port),
                status: Some(status.to_owned()),
                exception_code,
                exception_text,
            }
        };
        let rows =
            log.entries.iter().flat_map(|entry| inventory.replicas.iter().map(|replica| row(entry, replica)));
        Ok(rows.collect())
    }

    /// The entries that each replica has yet to apply.
    pub fn backlog(&self, inventory: &Inventory) -> Result<Vec<Backlog>, ReadFailure> {
        let log = self.log.as_ref().map_err(|failure| *failure)?;
        let mut backlog = Vec::new();
        for entry in log.entries.iter().filter(|entry| entry.fate() != Fate::Abandoned) {
            for server in
                inventory.replicas.iter().filter(|server| !self.has_passed(log, server, &entry.name))
            {
                let state = match self.standing(log, &server.server_uuid) {
                    Standing::Following(replica) if entry.running.contains(&replica.name) => {
                        EntryState::Active
                    }
                    Standing::Following(_) | Standing::Silent => EntryState::Inactive,
                    _ => EntryState::Unclear,
                };
                let (host, port) = (server.host.clone(), server.port);
                backlog.push(Backlog { entry: entry.name.clone(), host, port, state, age_s: entry.age_s });
            }
        }
        Ok(backlog)
    }

    /// The backlog from which to diagnose why `awaited` does not finish. A replica has a row for that entry only if it is to
    /// blame: not while it recovers, or while it waits for another replica to commit.
    pub fn backlog_for(&self, awaited: &str, inventory: &Inventory) -> Result<Vec<Backlog>, ReadFailure> {
        let log = self.log.as_ref().map_err(|failure| *failure)?;
        let entry = log.entries.iter().find(|entry| entry.name == awaited);
        let undecided = entry.filter(|entry| entry.fate() == Fate::Undecided);
        let mut backlog = self.backlog(inventory)?;
        for server in inventory.replicas.iter().filter(|server| !self.has_passed(log, server, awaited)) {
            let blameless = match self.standing(log, &server.server_uuid) {
                Standing::Recovering(_) => true,
                Standing::Following(replica) => {
                    undecided.is_some_and(|entry| !entry.running.contains(&replica.name))
                }
                _ => false,
            };
            let (host, port) = (server.host.clone(), server.port);
            if blameless {
                backlog.retain(|row| row.entry != awaited || row.host != host || row.port != port);
            } else if entry.is_none() {
                // The log was trimmed before this replica came to the entry.
                backlog.push(Backlog {
                    entry: awaited.to_owned(),
                    host,
                    port,
                    state: EntryState::Inactive,
                    age_s: 0,
                });
            }
        }
        Ok(backlog)
    }

    /// What became of an entry that the record is bound to, and that the log no longer has (`logs_to_keep`).
    ///
    /// It is over on every replica whose pointer has passed it. The tables then tell whether it ran.
    pub(crate) fn trimmed(&self, binding: &Binding, inventory: &Inventory) -> Option<QueueView> {
        let log = self.log.as_ref().ok()?;
        let number = entry_number(&binding.entry)?;
        // A log that has not come this far is another one, or was read too early.
        if log.replicas.iter().all(|replica| replica.pointer <= number) {
            return None;
        }
        let (replicas, binding) = (inventory.replicas.iter(), binding.clone());
        let passed = |server: &Replica| self.has_passed(log, server, &binding.entry);
        if replicas.clone().all(passed) {
            let receipt = Receipt::of(replicas.map(|server| (server.server_uuid.clone(), 0)).collect());
            return Some(QueueView::Terminal { binding, receipt });
        }
        let result =
            |server| if passed(server) { HostResult::TerminalSuccess } else { HostResult::InProgress };
        let hosts = replicas.map(|server| (server.server_uuid.clone(), result(server))).collect();
        Some(QueueView::InProgress { binding, hosts })
    }

    /// A replica moves its pointer before it renames its tables. After a crash in between it recovers, so the pointer counts
    /// only while the replica follows the log.
    fn has_passed(&self, log: &DatabaseLog, server: &Replica, entry: &str) -> bool {
        let Standing::Following(replica) = self.standing(log, &server.server_uuid) else { return false };
        entry_number(entry).is_some_and(|number| replica.pointer >= number)
    }
}
