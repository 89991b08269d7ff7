//! The servers, Keeper and the network. Every statement is judged here, from the tables alone.

use crate::support::build::{self, TARGET};
use publication_protocol::authority::local::LocalOutcome;
use publication_protocol::authority::{Mutation, MutationOutcome};
use publication_protocol::observation::inventory::{Inventory, Replica};
use publication_protocol::record::{Record, VersionedRow};
use publication_protocol::sql::local::Local;
use publication_protocol::types::identity::ServerUuid;
use std::collections::{BTreeMap, BTreeSet};

pub const SERVERS: usize = 3;

/// The block number of one acknowledged insert.
pub type Block = i64;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Table {
    Guard,
    Replica,
}

#[derive(Debug, Clone, Default)]
pub struct Server {
    /// Makes its UUID.
    pub number: u32,
    pub down: bool,
    /// Down for good.
    pub gone: bool,
    /// All copies have one UUID, so at most one of these is a replica.
    pub tables: BTreeMap<String, Table>,
    pub blocks: BTreeSet<Block>,
    /// What had been acknowledged when its replica was created.
    pub must_have: BTreeSet<Block>,
    pub fetches_stopped: bool,
    /// Running inserts into its replica.
    pub inserts: Vec<u64>,
    /// The second pair of a RENAME that is still running, which locks the new name of its first.
    pub renaming: Option<[String; 3]>,
    pub detached: Vec<String>,
    /// A materialized view writes to the table.
    pub fed: bool,
    /// It has a view whose definition the operator cannot see.
    pub hides_a_view: bool,
    /// A materialized view reads from it.
    pub read: bool,
    /// The tables that the server lists as detached.
    pub hidden: Vec<String>,
}

impl Server {
    pub fn replica(&self) -> Option<&String> {
        self.tables.iter().find(|(_, table)| **table == Table::Replica).map(|(name, _)| name)
    }

    pub fn serves(&self) -> bool {
        self.tables.contains_key(TARGET)
    }
}

/// What the network holds back.
#[derive(Debug, Clone)]
pub enum Late {
    Write(Mutation),
    Statement(usize, Local),
}

#[derive(Debug, Default)]
pub struct Servers {
    pub all: Vec<Server>,
    /// The servers whose replica Keeper lists.
    pub registered: BTreeSet<usize>,
    pub row: Option<VersionedRow>,
    /// Acknowledged, and not lost with a server.
    pub acknowledged: BTreeSet<Block>,
    /// A sync does not wait for these.
    pub unawaited: BTreeSet<Block>,
    pub late: Vec<Late>,
    /// Every statement that a server was given.
    pub statements: Vec<(usize, Local)>,
    /// How many seconds every sync takes.
    pub lag_seconds: u64,
    pub counter: u64,
    pub violation: Option<String>,
}

impl Servers {
    /// The table is on every server, with two parts.
    pub fn new() -> Self {
        let server = |at: usize| Server {
            number: at as u32 + 1,
            tables: [(TARGET.to_owned(), Table::Replica)].into(),
            blocks: [1, 2].into(),
            ..Server::default()
        };
        let (all, registered) = ((0..SERVERS).map(server).collect(), (0..SERVERS).collect());
        Self { all, registered, acknowledged: [1, 2].into(), counter: 2, ..Self::default() }
    }

    pub fn uuid(&self, at: usize) -> ServerUuid {
        build::server(self.all[at].number)
    }

    pub fn find(&self, server: &ServerUuid) -> Option<usize> {
        (0..SERVERS).find(|at| self.uuid(*at) == *server && !self.all[*at].down)
    }

    pub fn inventory(&self) -> Inventory {
        let replica = |at: usize| Replica { server_uuid: self.uuid(at), ..build::replica(at as u32 + 1) };
        Inventory { cluster: "c".into(), replicas: (0..SERVERS).map(replica).collect() }
    }

    pub fn record(&self) -> Option<Record> {
        self.row.as_ref().map(|found| Record::decode(&found.row).expect("a valid record"))
    }

    pub fn serving(&self) -> Vec<usize> {
        (0..SERVERS).filter(|at| self.all[*at].serves() && !self.all[*at].gone).collect()
    }

    /// Tables under any other name than the live one.
    pub fn leftovers(&self) -> Vec<&String> {
        let names = self.all.iter().filter(|server| !server.gone).flat_map(|server| server.tables.keys());
        names.filter(|name| *name != TARGET).collect()
    }

    pub fn next(&mut self) -> u64 {
        self.counter += 1;
        self.counter
    }

    fn violate(&mut self, what: String) {
        self.violation.get_or_insert(what);
    }

    pub fn begin_insert(&mut self, at: usize) {
        if self.all[at].serves() && !self.all[at].down {
            let id = self.next();
            self.all[at].inserts.push(id);
        }
    }

    /// The oldest running insert commits, whatever name its table has by now.
    pub fn end_insert(&mut self, at: usize) {
        if !self.all[at].inserts.is_empty() {
            self.all[at].inserts.remove(0);
            let block = self.next() as Block;
            self.all[at].blocks.insert(block);
            self.acknowledged.insert(block);
        }
    }

    fn offered(&self, by: impl Fn(&Server) -> bool) -> BTreeSet<Block> {
        let replicas = self.registered.iter().map(|at| &self.all[*at]).filter(|server| by(server));
        replicas.flat_map(|server| server.blocks.iter().copied()).collect()
    }

    /// Fetches one part. False if there was none to fetch.
    pub fn fetch(&mut self, at: usize) -> bool {
        let offered = self.offered(|server| !server.down);
        let server = &mut self.all[at];
        let able = server.replica().is_some() && !server.down && !server.fetches_stopped;
        let next = offered.difference(&server.blocks).next().copied().filter(|_| able);
        next.is_some_and(|block| server.blocks.insert(block))
    }

    /// A replica waits for every part that a listed replica has, even one that is down.
    pub fn sync(&mut self, at: usize, name: &str) -> LocalOutcome {
        if self.all[at].tables.get(name) != Some(&Table::Replica) {
            return LocalOutcome::Failed(60);
        }
        while self.fetch(at) {}
        let listed = self.offered(|_| true);
        let lacks = listed.difference(&self.all[at].blocks).any(|block| !self.unawaited.contains(block));
        if lacks { LocalOutcome::Failed(159) } else { LocalOutcome::Done }
    }

    pub fn crash(&mut self, at: usize) {
        let server = &mut self.all[at];
        (server.down, server.inserts, server.renaming) = (true, Vec::new(), None);
    }

    /// The server never comes back, or comes back empty as another one. What only it had is lost.
    pub fn lose(&mut self, at: usize, rebuilt: bool) {
        self.crash(at);
        self.all[at].gone = true;
        if rebuilt {
            self.all[at] = Server { number: self.all[at].number + 10, ..Server::default() };
        }
        let left = self.offered(|server| !server.gone);
        self.acknowledged.retain(|block| left.contains(block));
    }

    pub fn write(&mut self, mutation: &Mutation) -> MutationOutcome {
        match (mutation, &mut self.row) {
            (Mutation::Insert(_), Some(_)) => return MutationOutcome::Conflict,
            (Mutation::Insert(row), None) => self.row = Some(VersionedRow { row: row.clone(), version: 0 }),
            (Mutation::Update { row, expected }, Some(found)) if found.version == expected.version => {
                *found = VersionedRow { row: row.clone(), version: found.version + 1 };
            }
            (Mutation::Update { .. }, _) => {}
        }
        MutationOutcome::Acknowledged
    }

    /// With `slowly`, a RENAME of two pairs stops between them.
    pub fn execute(&mut self, at: usize, statement: &Local, slowly: bool) -> LocalOutcome {
        if self.all[at].down {
            return LocalOutcome::Unknown;
        }
        self.statements.push((at, statement.clone()));
        let outcome =
            self.apply(at, statement, slowly).map_or_else(LocalOutcome::Failed, |()| LocalOutcome::Done);
        self.judge();
        outcome
    }

    fn apply(&mut self, at: usize, statement: &Local, slowly: bool) -> Result<(), u32> {
        match statement {
            Local::CreateGuard(name) | Local::CreateReplica(name, ..)
                if self.all[at].tables.contains_key(&name.table) =>
            {
                return Err(57);
            }
            Local::CreateGuard(name) => drop(self.all[at].tables.insert(name.table.clone(), Table::Guard)),
            Local::CreateReplica(name, ..) => {
                if self.all[at].replica().is_some() || !self.registered.insert(at) {
                    return Err(253);
                }
                self.all[at].tables.insert(name.table.clone(), Table::Replica);
                self.all[at].must_have = self.acknowledged.clone();
            }
            Local::Rename(pairs) => {
                self.finish_rename(at);
                let (first, second) = (&pairs[0], pairs.get(1));
                self.rename(at, &first.0.table, &first.1.table)?;
                if let Some((from, to)) = second {
                    self.all[at].renaming =
                        Some([first.1.table.clone(), from.table.clone(), to.table.clone()]);
                    if !slowly {
                        self.finish_rename(at);
                    }
                }
            }
            Local::DropSync(name) => {
                if self.all[at].renaming.as_ref().is_some_and(|locked| locked.contains(&name.table)) {
                    self.finish_rename(at);
                }
                if self.all[at].tables.remove(&name.table) == Some(Table::Replica) {
                    if name.table == TARGET || !self.all[at].inserts.is_empty() {
                        self.violate(format!(
                            "{} was dropped on server {at} while it was in use",
                            name.table
                        ));
                    }
                    self.all[at].blocks.clear();
                    self.registered.remove(&at);
                }
            }
            Local::DropReplica(replica, name) => {
                let of: usize = replica[1..].parse::<usize>().unwrap() - 1;
                let has_table = self.all[of].replica().is_some();
                if !self.all[at].tables.contains_key(&name.table) || (has_table && !self.all[of].down) {
                    return Err(305);
                }
                if has_table && !self.all[of].gone {
                    self.violate(format!(
                        "the replica of server {of} was taken out of Keeper while it was down"
                    ));
                }
                self.registered.remove(&of);
            }
            other => panic!("a transition sent {other:?}"),
        }
        Ok(())
    }

    pub fn finish_rename(&mut self, at: usize) {
        if let Some([_, from, to]) = self.all[at].renaming.take() {
            let _ = self.rename(at, &from, &to);
            self.judge();
        }
    }

    fn rename(&mut self, at: usize, from: &str, to: &str) -> Result<(), u32> {
        let tables = &mut self.all[at].tables;
        if tables.contains_key(to) {
            return Err(57);
        }
        let table = tables.remove(from).ok_or(60_u32)?;
        tables.insert(to.to_owned(), table);
        Ok(())
    }

    /// V-2, V-3: somebody serves the table, nobody serves it while filling, and no acknowledged row is gone.
    fn judge(&mut self) {
        let kept = self.offered(|server| !server.gone);
        if let Some(block) = self.acknowledged.difference(&kept).next() {
            self.violate(format!("the last copy of block {block} was dropped"));
        }
        let is_filling = |at: &usize| {
            let server = &self.all[*at];
            server.must_have.difference(&server.blocks).any(|block| self.acknowledged.contains(block))
        };
        if let Some(at) = self.serving().into_iter().find(is_filling) {
            self.violate(format!("server {at} serves the table before it has the data"));
        }
        if self.serving().is_empty() {
            self.violate("no server has the live table".to_owned());
        }
    }

    pub fn arrive(&mut self, late: &Late, slowly: bool) {
        match late {
            Late::Write(mutation) => drop(self.write(mutation)),
            Late::Statement(at, statement) => drop(self.execute(*at, statement, slowly)),
        }
    }
}
