//! Describes what a rebuild reads of its tables on every server.

use super::failure::ReadFailure;
use super::parts::Parts;
use super::unread::read_failures;
use crate::sql::marks::{Mark, settings};
use crate::sql::parse::{TableName, Token, fingerprint, render, table_elements, tokenize};
use crate::sql::walk::split_list;
use crate::types::canonical::{Canonical, Digest};
use crate::types::finding::Finding;
use crate::types::identity::{Names, ServerUuid};
use serde::{Deserialize, Serialize, Serializer};
use std::collections::{BTreeMap, BTreeSet};

/// Something of the target, and the same of the candidate. It is stored as a list of two.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Deserialize)]
pub struct Both<T> {
    pub old: T,
    pub new: T,
}

impl<T> Both<T> {
    pub fn map<U>(self, change: impl Fn(T) -> U) -> Both<U> {
        Both { old: change(self.old), new: change(self.new) }
    }
}

impl<T: Serialize> Serialize for Both<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        [&self.old, &self.new].serialize(serializer)
    }
}

/// Asks for the target, for every table whose name begins with `<target>__`, and for `others`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SnapshotRequest {
    pub target: TableName,
    pub others: Vec<TableName>,
    /// Tables of the target's database whose parts are read too.
    pub parts_of: Vec<String>,
    /// Further tables that are read with their parts.
    pub sources: Vec<TableName>,
    /// Whether to look for detached parts of those tables too, for which a server lists a folder on each disk.
    pub with_detached: bool,
    /// A server that hangs must not delay the others by a whole read timeout.
    pub hurried: bool,
}

impl SnapshotRequest {
    /// With the parts of the target and of the candidate.
    pub fn of(names: &Names) -> Self {
        let target = TableName { database: names.database.clone(), table: names.target.clone() };
        let parts_of = vec![names.target.clone(), names.candidate.clone()];
        Self {
            target,
            others: Vec::new(),
            parts_of,
            sources: Vec::new(),
            with_detached: false,
            hurried: false,
        }
    }

    /// Reads only the definitions, also those of these other tables.
    pub fn without_parts(names: &Names, others: Vec<TableName>) -> Self {
        Self { others, parts_of: Vec::new(), ..Self::of(names) }
    }

    /// Reads these tables and views, with their parts.
    pub(crate) fn with_parts(tables: Vec<TableName>) -> Option<Self> {
        let target = tables.first()?.clone();
        let parts_of = vec![target.table.clone()];
        Some(Self {
            target,
            others: Vec::new(),
            parts_of,
            sources: tables,
            with_detached: false,
            hurried: false,
        })
    }

    /// Reads the same, and waits only briefly for a server that hangs.
    pub fn hurried(names: &Names, others: Vec<TableName>) -> Self {
        Self { hurried: true, ..Self::without_parts(names, others) }
    }
}

/// The servers that answered, in the order of the endpoints, and those that did not.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct TableSnapshot {
    pub servers: Vec<Server>,
    pub failures: Vec<(String, ReadFailure)>,
}

impl TableSnapshot {
    /// The time of the slowest clock.
    pub(crate) fn taken_ms(&self) -> u64 {
        self.servers.iter().map(|it| it.now_ms).min().unwrap_or(0)
    }

    /// It fails unless every server has answered.
    pub(crate) fn whole(self) -> Result<Self, Finding> {
        read_failures(&self.failures).map_or(Ok(self), Err)
    }

    /// These tables, on every server that has them.
    pub(crate) fn among<'a>(&'a self, names: &[TableName]) -> Vec<(&'a Server, &'a Table)> {
        let all = self.servers.iter().flat_map(|server| server.tables.iter().map(move |it| (server, it)));
        all.filter(|(_, table)| names.contains(&table.name)).collect()
    }

    /// Whether the table has none of these UUIDs on any replica of some group. Its Keeper path survives a DROP and a CREATE, and a
    /// single new replica only fetches the rows of the others.
    pub(crate) fn was_recreated(&self, name: &TableName, uuids: &BTreeSet<String>) -> bool {
        let mut is_known: BTreeMap<String, bool> = BTreeMap::new();
        for (server, table) in self.servers.iter().filter_map(|it| Some((it, it.named(name)?))) {
            *is_known.entry(server.group_of(table)).or_default() |= uuids.contains(&table.uuid);
        }
        is_known.values().any(|is_known| !is_known)
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Server {
    pub uuid: ServerUuid,
    /// Host and port.
    pub label: String,
    pub version: String,
    /// Its own clock, read before `running`.
    pub now_ms: u64,
    pub tables: Vec<Table>,
    /// The statements of rebuilds that it runs, also for another server, by query id, with the rows that each has written.
    /// A query of this target has the rows that it has read.
    pub running: BTreeMap<String, u64>,
}

impl Server {
    pub(crate) fn now_seconds(&self) -> u64 {
        self.now_ms / 1_000
    }

    pub(crate) fn table(&self, database: &str, name: &str) -> Option<&Table> {
        self.tables.iter().find(|it| it.name.database == database && it.name.table == name)
    }

    pub fn named(&self, name: &TableName) -> Option<&Table> {
        self.table(&name.database, &name.table)
    }

    /// What the replicas of a table have in common: the Keeper path, or else the table on this server.
    pub(crate) fn group_of(&self, table: &Table) -> String {
        table.keeper_path.clone().unwrap_or_else(|| format!("{}/{}", self.uuid, table.uuid))
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Table {
    pub name: TableName,
    pub uuid: String,
    pub engine: String,
    pub engine_full: String,
    pub create_query: String,
    /// With the name of an auxiliary Keeper and a colon before it. None if the table is not replicated.
    pub keeper_path: Option<String>,
    /// An ALTER of it goes through its database's log, to every server.
    pub in_replicated_database: bool,
    /// One of the partitions from which a user has detached parts, if the request asks for them.
    pub detached_partition: Option<String>,
    pub parts: Parts,
}

impl Table {
    /// A lightweight UPDATE needs this setting. It changes no part, and `system.mutations` does not list it.
    pub(crate) fn may_have_patches(&self) -> bool {
        self.parts.has_patches || settings(&self.engine_full).contains_key("enable_block_offset_column")
    }

    /// Whether merges keep the block number of each row, by the table's own setting or by a rebuild's.
    pub(crate) fn is_numbered(&self) -> bool {
        let own = Mark::Numbering.value_in(&self.engine_full);
        self.has(Mark::Numbering) || own.is_some_and(|own| own == "1" || own == "true")
    }

    pub fn has(&self, mark: Mark) -> bool {
        mark.is_in(&self.engine_full)
    }

    /// Columns, engine, keys and TTL, without comments, settings and the replica's name.
    pub(crate) fn definition(&self) -> Digest {
        let mut engine = tokenize(&self.engine_full).unwrap_or_default();
        engine.truncate(engine.iter().rposition(|it| it.is_word("SETTINGS")).unwrap_or(engine.len()));
        if self.keeper_path.is_some() && engine.len() > 4 {
            engine.drain(2..5);
        }
        let elements = table_elements(&self.create_query).unwrap_or_default();
        Canonical::new("rebuild-table/v1").text(&fingerprint(&engine)).text(&fingerprint(&elements)).digest()
    }

    /// The settings and comments in which two tables differ, named for a message.
    pub(crate) fn unequal_options(&self, other: &Self) -> BTreeSet<String> {
        self.options().symmetric_difference(&other.options()).map(|(name, _)| name.clone()).collect()
    }

    /// The definition with its settings and comments, apart from the settings that a rebuild gives a target.
    pub(crate) fn design(&self) -> Digest {
        let is_own = |(name, value): &(String, String)| {
            // An ALTER for the candidate finds the old table if it arrives after the EXCHANGE.
            let is_late =
                [Mark::Hold, Mark::Compact].iter().any(|it| name == it.setting() && value == it.value());
            !is_late && [Mark::Pause, Mark::Numbering].iter().all(|mark| mark.setting() != name)
        };
        let start = Canonical::new("rebuild-design/v1").bytes(self.definition().bytes());
        let add = |all: Canonical, (name, value): (String, String)| all.text(&name).text(&value);
        self.options().into_iter().filter(is_own).fold(start, add).digest()
    }

    fn options(&self) -> BTreeSet<(String, String)> {
        let tokens = tokenize(&self.create_query).unwrap_or_default();
        let comment = |pair: &[Token]| match pair {
            [word, Token::Text(text)] if word.is_word("COMMENT") => Some(text.clone()),
            _ => None,
        };
        let of_column = |column: &[Token]| {
            Some((
                format!("the comment of {}", render(column.get(..1)?)),
                column.windows(2).find_map(comment)?,
            ))
        };
        let elements = tokens.splitn(2, |it| *it == Token::Symbol('(')).nth(1).unwrap_or_default();
        let own = tokens.windows(2).last().and_then(comment).map(|text| ("the comment".to_owned(), text));
        split_list(elements)
            .into_iter()
            .filter_map(of_column)
            .chain(own)
            .chain(settings(&self.engine_full))
            .collect()
    }
}
