//! The distributed DDL queue of the world: entries, who has run them, and what running them does to a replica's tables.

use super::build::{self, NEW, OLD, TARGET};
use super::world::Inner;
use publication_protocol::observation::backlog::{Backlog, EntryState};
use publication_protocol::observation::queue::{ExceptionText, QueueRow};
use publication_protocol::record::Record;
use publication_protocol::sql::parse::{Ddl, Statement};
use std::collections::{BTreeMap, BTreeSet};

/// When an entry is executed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Execution {
    /// By every replica that is up, as soon as it is queued.
    AtOnce,
    /// Only when the test says so.
    Manual,
}

#[derive(Debug, Clone)]
pub struct Entry {
    pub name: String,
    pub token: String,
    pub statement: Statement,
    /// Replicas when it was queued.
    pub hosts: Vec<u32>,
    pub codes: BTreeMap<u32, u32>,
    /// Retention removed it from what a scan shows.
    pub gone: bool,
    /// When it was queued.
    pub queued_ms: u64,
}

impl Inner {
    pub fn judge_entry(&mut self, token: &str, statement: &Statement) {
        let authorised = self.stored.iter().any(|row| {
            let record = Record::decode(&row.row).expect("decodable");
            record.last_dispatch().is_some_and(|d| {
                d.token.as_str() == token && record.statement(d) == *statement && d.receipt.is_none()
            }) && row.row.phase.ends_with("DISPATCHING")
        });
        if !authorised {
            self.violations.push(format!("{statement:?} was sent without a record of its dispatch"));
        }
        if let Ddl::DropIfExists { table } = &statement.ddl {
            let unproved = self.replicas.iter().any(|m| m.tables.get(TARGET) != Some(&NEW));
            if unproved || !table.table.contains("__retired_") {
                self.violations
                    .push(format!("drop of {} while not everybody serves the new one", table.table));
            }
        }
    }

    /// A new entry, whoever sent it.
    pub fn push_entry(&mut self, token: &str, statement: &Statement) {
        self.queue.push(Entry {
            name: build::entry_name(self.queue.len() as u64 + 1),
            token: token.to_owned(),
            statement: statement.clone(),
            hosts: self.replicas.iter().map(|m| m.number).collect(),
            codes: BTreeMap::new(),
            gone: self.invisible,
            queued_ms: self.now.boot_ms,
        });
    }

    /// Every replica that is up works through the queue, in order.
    pub fn execute_all(&mut self) {
        let up: Vec<u32> = self.replicas.iter().filter(|m| m.up).map(|m| m.number).collect();
        for number in up {
            for at in 0..self.queue.len() {
                self.execute(at, number);
            }
        }
    }

    /// One replica executes one entry, once.
    pub fn execute(&mut self, entry: usize, number: u32) {
        let queued = &self.queue[entry];
        if queued.codes.contains_key(&number) || !queued.hosts.contains(&number) {
            return;
        }
        let code = self.run(entry, number);
        self.queue[entry].codes.insert(number, code);
    }

    /// The effect alone: what a server does that is killed before it marks the entry finished.
    pub fn run(&mut self, entry: usize, number: u32) -> u32 {
        let (statement, token) = (self.queue[entry].statement.clone(), self.queue[entry].token.clone());
        if self.watch.is_some() {
            return self.run_watched(&token, &statement, number);
        }
        let serving: BTreeSet<bool> =
            self.replicas.iter().map(|m| m.tables.get(TARGET) == Some(&NEW)).collect();
        let replica = self.replicas.iter_mut().find(|m| m.number == number).expect("a member");
        if let Some(code) = replica.refusal(&token) {
            return code;
        }
        let (code, dropped) = execute_on(&mut replica.tables, &statement.ddl);
        if let Some(generation) = dropped
            && (generation != OLD || serving.contains(&false))
        {
            self.violations.push(format!("h{number} dropped generation {generation}, serving: {serving:?}"));
        }
        code
    }

    /// What a diagnosis reads: rows of every entry that is not finished.
    pub fn unfinished(&self) -> Vec<Backlog> {
        let open = |entry: &Entry, number: &u32| !entry.codes.contains_key(number) && !entry.gone;
        let row = |entry: &Entry, number: u32| {
            let begun = self.replicas.iter().any(|m| m.number == number && m.begun);
            Backlog {
                entry: entry.name.clone(),
                host: format!("h{number}"),
                port: 9000,
                state: if begun { EntryState::Active } else { EntryState::Inactive },
                age_s: 20,
            }
        };
        let own = self.queue.iter().flat_map(|entry| {
            entry.hosts.iter().filter(|number| open(entry, number)).map(|number| row(entry, *number))
        });
        own.chain(self.foreign.iter().cloned()).collect()
    }

    fn run_watched(&mut self, token: &str, statement: &Statement, number: u32) -> u32 {
        let at = self.replicas.iter().position(|m| m.number == number).expect("a member");
        if let Some(code) = self.replicas[at].refusal(token) {
            return code;
        }
        self.watched(|watch, inner| watch.runs(inner, number, token, &statement.ddl));
        execute_on(&mut self.replicas[at].tables, &statement.ddl).0
    }

    pub fn rows(&self, tokens: &[&str]) -> Vec<QueueRow> {
        let visible = |e: &&Entry| !e.gone && e.queued_ms + self.stale_ms <= self.now.boot_ms;
        let entries = self.queue.iter().filter(visible).filter(|e| tokens.contains(&e.token.as_str()));
        entries
            .flat_map(|entry| {
                entry.hosts.iter().map(|number| {
                    let code = entry.codes.get(number).copied();
                    QueueRow {
                        entry: entry.name.clone(),
                        token: entry.token.clone(),
                        cluster: entry.statement.cluster.clone(),
                        query: build::render(&entry.statement),
                        host: Some(format!("h{number}")),
                        port: Some(9000),
                        status: Some(if code.is_some() { "Finished" } else { "Inactive" }.into()),
                        exception_code: code.map(i64::from),
                        exception_text: match code {
                            None => ExceptionText::Null,
                            Some(0) => ExceptionText::Empty,
                            Some(_) => ExceptionText::Some,
                        },
                    }
                })
            })
            .collect()
    }
}

/// Code (60 no table, 57 exists, 0 done) and the generation that a drop removed.
pub fn execute_on(tables: &mut BTreeMap<String, u64>, ddl: &Ddl) -> (u32, Option<u64>) {
    match ddl {
        Ddl::Exchange { target, candidate } => {
            match (tables.get(&target.table).copied(), tables.get(&candidate.table).copied()) {
                (Some(a), Some(b)) => {
                    tables.insert(target.table.clone(), b);
                    tables.insert(candidate.table.clone(), a);
                    (0, None)
                }
                _ => (60, None),
            }
        }
        Ddl::Rename { to, .. } if tables.contains_key(&to.table) => (57, None),
        Ddl::Rename { from, to } => match tables.remove(&from.table) {
            Some(generation) => {
                tables.insert(to.table.clone(), generation);
                (0, None)
            }
            None => (60, None),
        },
        Ddl::DropIfExists { table } => (0, tables.remove(&table.table)),
        Ddl::CreateIfNotExists { .. } => (0, None),
    }
}
